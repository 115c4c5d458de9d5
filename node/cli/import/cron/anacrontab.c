#include "node/cli/import/cron/anacrontab.h"

#include <stdio.h>
#include <string.h>

#include "node/calendar/calendar_arithmetic.h"
#include "node/cli/output/arena_text.h"
#include "proto/base/time_units.h"

#define SPOOL  "/var/spool/anacron"
#define BLANKS " \t"

enum {
    START_MINUTE = 7 * 60 + 30,
    DAY_MINUTES = 24 * 60,
    DAY_OF_EVERY_MONTH = 28,
};

// Parser state: the settings that apply to the current line.
struct parser {
    struct import_result *imported;
    const char *user;
    struct import_result_job common; // template job that collects the environment variables set so far
    const char *shell, *hours;
    const char *lost_variable; // a variable that could not be set, or NULL
    uint64_t start_minute, random_minutes;
};

// ---- settings ----

static bool read_hours(struct parser *parser, const char *value)
{
    uint64_t first;
    if (!strchr(value, '-') ||
        !arena_text_number(arena_text_trim(&parser->imported->arena, value, strcspn(value, "-")), 23, &first))
        return false;
    parser->start_minute = first * 60 + 1; // cronie starts anacron at one minute past each hour
    parser->hours = value;
    return true;
}

// Applies a NAME=value line. Returns NULL, or the reason why the setting has no effect. An environment
// variable keeps the quotes and blanks in its value.
static const char *read_setting(struct parser *parser, const char *name, const char *value)
{
    const char *word = arena_text_trim(&parser->imported->arena, value, strlen(value));
    if (strcmp(name, "START_HOURS_RANGE") == 0)
        return read_hours(parser, word) ? NULL : "expected a range of hours such as 3-22";
    if (strcmp(name, "RANDOM_DELAY") == 0)
        return arena_text_number(word, DAY_MINUTES, &parser->random_minutes)
                   ? NULL
                   : "expected a number of minutes, up to one day";
    if (strcmp(name, "SHELL") == 0)
        parser->shell = value;
    if (!import_result_set_variable(&parser->common, name, value)) {
        parser->lost_variable = name;
        return "this variable cannot be set for a job";
    }
    if (strcmp(name, "MAILTO") == 0 && !arena_text_is_among(word, "root \"\"") && *word)
        return "output is stored, not mailed (`katydid logs`); use `katydid notify add` for failure alerts";
    return NULL;
}

// ---- schedule ----

// Returns the day on which anacron last ran the job. If unknown, returns 2023-01-01, which starts a week, a
// month and a year.
static int64_t last_day(const struct parser *parser, const char *name)
{
    struct arena *arena = &parser->imported->arena;
    const char *text;
    uint64_t date;
    if (parser->imported->machine.is_local && strcmp(parser->user, "root") == 0 &&
        !arena_text_read_file(arena, arena_text_format(arena, SPOOL "/%s", name), &text) &&
        arena_text_number(arena_text_trim(arena, text, strlen(text)), 21991231, &date) && date > 19700101 &&
        date / 100 % 100 - 1 < 12 && date % 100 - 1 < 31)
        return calendar_days_of((struct calendar_date){(int32_t)(date / 10000), (int32_t)(date / 100 % 100),
                                                       (int32_t)(date % 100)});
    return calendar_days_of((struct calendar_date){2023, 1, 1});
}

// Returns the three day fields of a cron expression for `period`, or NULL if cron cannot express the period.
static const char *days_of(struct arena *arena, const char *period, int64_t day)
{
    static const char *const WEEKDAYS[] = {"SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"};
    const struct calendar_date date = calendar_date_of(day);
    int of_month = MIN_OF(date.day, DAY_OF_EVERY_MONTH);
    if (arena_text_is_among(period, "1 @daily"))
        return "* * *";
    if (arena_text_is_among(period, "7 @weekly"))
        return arena_text_format(arena, "* * %s", WEEKDAYS[calendar_weekday_of(day)]);
    if (strcmp(period, "@monthly") == 0)
        return arena_text_format(arena, "%d * *", of_month);
    return arena_text_is_among(period, "@yearly @annually")
               ? arena_text_format(arena, "%d %d *", of_month, (int)date.month)
               : NULL;
}

static const char *set_time(struct import_result_job *job, const char *period, int minute, int64_t day)
{
    const char *days = days_of(job->arena, period, day);
    uint64_t day_count;
    if (days)
        return import_result_add_trigger(
            job, (struct definition_trigger){.kind = DEFINITION_CRON,
                                             .expression = arena_text_format(
                                                 job->arena, "%d %d %s", minute % 60, minute / 60, days)});
    if (!arena_text_number(period, (uint64_t)(LIMIT_PERIOD_MS_MAX / DAY_MS), &day_count) || day_count == 0)
        return "the period must be 1 to 3660 days, @daily, @weekly, @monthly or @yearly";
    import_result_note(
        job, "a job that runs every %s days follows UTC, so daylight saving time shifts its local start time",
        period);
    return import_result_add_trigger(
        job, (struct definition_trigger){.kind = DEFINITION_EVERY,
                                         .period_ms = day_count * DAY_MS,
                                         .anchor_ms = day * DAY_MS + minute * MINUTE_MS});
}

// ---- jobs ----

static void set_anacron_defaults(const struct parser *parser, struct import_result_job *job)
{
    struct definition *definition = &job->definition;
    definition->environment = parser->common.definition.environment;
    definition->environment_count = parser->common.definition.environment_count;
    definition->directory = "/";
    definition->jitter_ms = parser->random_minutes * MINUTE_MS;
    definition->catch_up_within_ms = IMPORT_RESULT_CATCH_UP_MS;
    definition->background = DEFINITION_BACKGROUND_KEEP;
    definition->wait_limit_ms = DEFINITION_WAIT_LIMIT_MS_MAX;
    definition->group.limit = 1;
    snprintf(definition->group.name, sizeof definition->group.name, "%.55s.anacron", job->machine->name);
    import_result_set_condition(job, CONDITIONS_MAINS, NULL);
    if (parser->hours)
        import_result_note(job, "missed runs are caught up at any time of day, not only during the hours %s",
                           parser->hours);
}

static void import_job(const struct parser *parser, struct import_result_job *job, const char *line)
{
    const char *period = arena_text_next_word(job->arena, &line),
               *delay = arena_text_next_word(job->arena, &line),
               *name = arena_text_next_word(job->arena, &line);
    const char *why = import_result_set_user(job, parser->user);
    uint64_t minutes = 0;
    if (!*line || strchr(name, '/') || !arena_text_number(delay, INT32_MAX, &minutes))
        why = "expected a period, a delay in minutes, a name and a command; anacron also ignores this line";
    if (!why && parser->lost_variable)
        why = import_result_explain_variable(job, parser->lost_variable);
    if (!why)
        why = set_time(job, period, (int)((parser->start_minute + minutes) % DAY_MINUTES),
                       last_day(parser, name));
    if (!why) {
        import_result_set_shell(job, parser->shell, line);
        set_anacron_defaults(parser, job);
    }
    bool is_root = strcmp(parser->user, "root") == 0;
    (void)import_result_end(parser->imported, job,
                            arena_text_format(job->arena, "%s%sanacron.%s",
                                              is_root ? "" : arena_text_name(job->arena, parser->user, false),
                                              is_root ? "" : ".", name),
                            why);
}

static void import_line(struct parser *parser, const char *source, const char *line)
{
    struct import_result_job job = import_result_begin(parser->imported, source);
    size_t name_size = strcspn(line, BLANKS "=");
    const char *equals = line + name_size + strspn(line + name_size, BLANKS);
    if (!name_size || *equals != '=') {
        import_job(parser, &job, line);
        return;
    }
    const char *why = read_setting(parser, arena_text_trim(job.arena, line, name_size), equals + 1);
    if (why)
        (void)import_result_end(parser->imported, &job, "", why);
}

const char *anacrontab_import(struct import_result *imported, const char *path, const char *user)
{
    struct arena *arena = &imported->arena;
    struct parser parser = {.imported = imported,
                            .user = user,
                            .common = import_result_begin(imported, path),
                            .shell = "/bin/sh",
                            .start_minute = START_MINUTE};
    const char *text, *why = arena_text_read_file(arena, path, &text);
    if (why)
        return arena_text_format(arena, "%s: %s", path, why);
    for (size_t number = 1, more; *text; number += 1 + more) {
        struct buffer joined = {0};
        const char *line = arena_text_next_line(arena, &text);
        for (more = 0; arena_text_ends_with(line, "\\") && *text;
             more++, line = arena_text_next_line(arena, &text))
            buffer_add(&joined, line, strlen(line) - 1);
        buffer_add_text(&joined, line);
        line = arena_text_from_buffer(arena, &joined);
        line += strspn(line, BLANKS);
        if (*line && *line != '#')
            import_line(&parser, arena_text_format(arena, "%s:%zu: %s", path, number, line), line);
    }
    if (imported->job_count)
        import_result_advise(imported,
                             "after `katydid apply`, comment out these lines in %s or they will run twice; "
                             "leave anacron installed, or /etc/crontab will run cron.daily again",
                             path);
    return NULL;
}
