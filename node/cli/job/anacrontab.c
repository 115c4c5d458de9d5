#include "node/cli/job/anacrontab.h"

#include <stdio.h>
#include <string.h>

#include "node/cli/job/wording.h"
#include "node/core/calendar/calendar.h"

#define SPOOL     "/var/spool/anacron"
#define BLANKS    " \t"
#define MINUTE_MS (60 * 1000LL)
#define DAY_MS    (CALENDAR_DAY_S * 1000LL)

enum {
    START_MINUTE = 7 * 60 + 30,
    DAY_MINUTES = 24 * 60,
    DAY_OF_EVERY_MONTH = 28,
};

// What the settings above a line have said.
struct reading {
    struct carried *carried;
    const char *user;
    struct carried_job common; // holds the variables
    const char *shell, *hours;
    uint64_t start_minute, random_minutes;
};

// ---- settings ----

static bool read_hours(struct reading *reading, const char *value)
{
    uint64_t first;
    if (!strchr(value, '-') ||
        !wording_number(wording_trim(&reading->carried->arena, value, strcspn(value, "-")), 23, &first))
        return false;
    reading->start_minute = first * 60 + 1; // cronie looks at one minute past each hour
    reading->hours = value;
    return true;
}

// NULL, or why it has no effect. Quotes and blanks are part of a value.
static const char *read_setting(struct reading *reading, const char *name, const char *value)
{
    const char *word = wording_trim(&reading->carried->arena, value, strlen(value));
    if (strcmp(name, "START_HOURS_RANGE") == 0)
        return read_hours(reading, word) ? NULL : "hours like 3-22 belong here";
    if (strcmp(name, "RANDOM_DELAY") == 0)
        return wording_number(word, DAY_MINUTES, &reading->random_minutes)
                   ? NULL
                   : "minutes belong here, up to a day";
    if (strcmp(name, "SHELL") == 0)
        reading->shell = value;
    if (!carried_set_variable(&reading->common, name, value))
        return "a job cannot have this variable";
    if (strcmp(name, "MAILTO") == 0 && !wording_is_among(word, "root \"\"") && *word)
        return "output is kept, not mailed (`katydid logs`); `katydid notify add` tells of failures";
    return NULL;
}

// ---- when ----

// The day on which anacron last ran it; where that is not known, a Sunday that is the first of January.
static int64_t last_day(const struct reading *reading, const char *name)
{
    struct arena *arena = &reading->carried->arena;
    const char *text;
    uint64_t date;
    if (reading->carried->machine.is_here && strcmp(reading->user, "root") == 0 &&
        !wording_read_file(arena, wording_format(arena, SPOOL "/%s", name), &text) &&
        wording_number(wording_trim(arena, text, strlen(text)), 21991231, &date) && date > 19700101 &&
        date / 100 % 100 - 1 < 12 && date % 100 - 1 < 31)
        return calendar_days_of((struct calendar_date){(int32_t)(date / 10000), (int32_t)(date / 100 % 100),
                                                       (int32_t)(date % 100)});
    return calendar_days_of((struct calendar_date){2023, 1, 1});
}

// The day fields of an expression; NULL: the calendar has no such period.
static const char *days_of(struct arena *arena, const char *period, int64_t day)
{
    static const char *const WEEKDAYS[] = {"SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"};
    const struct calendar_date date = calendar_date_of(day);
    int of_month = MIN_OF(date.day, DAY_OF_EVERY_MONTH);
    if (wording_is_among(period, "1 @daily"))
        return "* * *";
    if (wording_is_among(period, "7 @weekly"))
        return wording_format(arena, "* * %s", WEEKDAYS[calendar_weekday_of(day)]);
    if (strcmp(period, "@monthly") == 0)
        return wording_format(arena, "%d * *", of_month);
    return wording_is_among(period, "@yearly @annually")
               ? wording_format(arena, "%d %d *", of_month, (int)date.month)
               : NULL;
}

static const char *set_time(struct carried_job *job, const char *period, int minute, int64_t day)
{
    const char *days = days_of(job->arena, period, day);
    uint64_t day_count;
    if (days)
        return carried_add_trigger(
            job, (struct definition_trigger){
                     .kind = DEFINITION_CRON,
                     .expression = wording_format(job->arena, "%d %d %s", minute % 60, minute / 60, days)});
    if (!wording_number(period, (uint64_t)(LIMIT_PERIOD_MS_MAX / DAY_MS), &day_count) || day_count == 0)
        return "the period is neither 1 to 3660 days nor @daily, @weekly, @monthly or @yearly";
    carried_remark(job, "a period of %s days keeps its time of day in UTC", period);
    return carried_add_trigger(job,
                               (struct definition_trigger){.kind = DEFINITION_EVERY,
                                                           .period_ms = day_count * DAY_MS,
                                                           .anchor_ms = day * DAY_MS + minute * MINUTE_MS});
}

// ---- jobs ----

static void set_habits(const struct reading *reading, struct carried_job *job)
{
    struct definition *definition = &job->definition;
    definition->environment = reading->common.definition.environment;
    definition->environment_count = reading->common.definition.environment_count;
    definition->directory = "/";
    definition->jitter_ms = reading->random_minutes * MINUTE_MS;
    definition->catch_up_within_ms = CARRIED_CATCH_UP_MS;
    definition->background = DEFINITION_BACKGROUND_KEEP;
    definition->wait_limit_ms = DEFINITION_WAIT_LIMIT_MS_MAX;
    definition->group.limit = 1;
    snprintf(definition->group.name, sizeof definition->group.name, "%.55s.anacron", job->machine->name);
    carried_set_condition(job, CONDITIONS_MAINS, NULL);
    if (reading->hours)
        carried_remark(job, "what was missed is caught up at any hour, not only in %s", reading->hours);
}

static void take_job(const struct reading *reading, struct carried_job *job, const char *line)
{
    const char *period = wording_take_word(job->arena, &line), *delay = wording_take_word(job->arena, &line),
               *name = wording_take_word(job->arena, &line);
    const char *why = carried_set_user(job, reading->user);
    uint64_t minutes = 0;
    if (!*line || strchr(name, '/') || !wording_number(delay, INT32_MAX, &minutes))
        why = "a line has a period, a delay in minutes, a name and a command; anacron passes it over as well";
    if (!why)
        why = set_time(job, period, (int)((reading->start_minute + minutes) % DAY_MINUTES),
                       last_day(reading, name));
    if (!why) {
        carried_set_shell(job, reading->shell, line);
        set_habits(reading, job);
    }
    bool is_root = strcmp(reading->user, "root") == 0;
    (void)carried_end(reading->carried, job,
                      wording_format(job->arena, "%s%sanacron.%s",
                                     is_root ? "" : wording_name(job->arena, reading->user, false),
                                     is_root ? "" : ".", name),
                      why);
}

static void take_line(struct reading *reading, const char *source, const char *line)
{
    struct carried_job job = carried_begin(reading->carried, source);
    size_t name_size = strcspn(line, BLANKS "=");
    const char *equals = line + name_size + strspn(line + name_size, BLANKS);
    if (!name_size || *equals != '=') {
        take_job(reading, &job, line);
        return;
    }
    const char *why = read_setting(reading, wording_trim(job.arena, line, name_size), equals + 1);
    if (why)
        (void)carried_end(reading->carried, &job, "", why);
}

const char *anacrontab_import(struct carried *carried, const char *path, const char *user)
{
    struct arena *arena = &carried->arena;
    struct reading reading = {.carried = carried,
                              .user = user,
                              .common = carried_begin(carried, path),
                              .shell = "/bin/sh",
                              .start_minute = START_MINUTE};
    const char *text, *why = wording_read_file(arena, path, &text);
    if (why)
        return wording_format(arena, "%s: %s", path, why);
    for (size_t number = 1, more; *text; number += 1 + more) {
        struct buffer whole = {0};
        const char *line = wording_take_line(arena, &text);
        for (more = 0; wording_ends(line, "\\") && *text; more++, line = wording_take_line(arena, &text))
            buffer_add(&whole, line, strlen(line) - 1);
        buffer_add_text(&whole, line);
        line = wording_of(arena, &whole);
        line += strspn(line, BLANKS);
        if (*line && *line != '#')
            take_line(&reading, wording_format(arena, "%s:%zu: %s", path, number, line), line);
    }
    if (carried->job_count)
        carried_advise(carried,
                       "after apply, put a # before these lines in %s or they run twice; leave anacron "
                       "installed, for without it /etc/crontab runs cron.daily again",
                       path);
    return NULL;
}
