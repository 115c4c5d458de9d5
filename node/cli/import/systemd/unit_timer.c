#include "node/cli/import/systemd/unit_timer.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "node/calendar/calendar_arithmetic.h"
#include "node/calendar/cron.h"
#include "node/cli/import/systemd/on_calendar.h"
#include "node/cli/import/systemd/unit_condition.h"
#include "node/cli/import/systemd/unit_value.h"
#include "node/cli/output/arena_text.h"
#include "node/os/clock.h"
#include "proto/base/text.h"

static const char PASSED[] = "all of its scheduled times have passed";

// One OnCalendar=, compiled.
struct event {
    struct on_calendar calendar;
    struct cron cron;
    struct zone_file zone;
    const char *zone_name;
};

// ---- OnCalendar= values that are restricted to certain years ----

// Returns the start of `year` in the time zone of the OnCalendar= value.
static int64_t year_start_ms(const struct event *event, int year)
{
    struct cron yearly;
    struct trigger_error error;
    int64_t start_ms = (calendar_days_of((struct calendar_date){year, 1, 1}) - 2) * CALENDAR_DAY_S * 1000;
    if (cron_parse("@yearly", "", &yearly, &error))
        (void)cron_next(&yearly, event->zone.zone, (struct trigger_rules){0}, start_ms, &start_ms);
    return start_ms;
}

// Lists the future times that match the OnCalendar= value and returns their count. A count above
// LIMIT_INSTANT_COUNT_MAX means that there are too many.
static size_t list_instants(const struct event *event, int64_t instants_ms[LIMIT_INSTANT_COUNT_MAX + 1])
{
    const struct trigger_rules rules = {.skip_in_gap = true};
    size_t count = 0;
    for (int year = ON_CALENDAR_YEAR_MIN; year <= ON_CALENDAR_YEAR_MAX; year++) {
        if (!event->calendar.years[year])
            continue;
        int64_t at_ms = MAX_OF(year_start_ms(event, year) - 1, clock_wall_ms()),
                end_ms = year_start_ms(event, year + 1);
        while (count <= LIMIT_INSTANT_COUNT_MAX &&
               cron_next(&event->cron, event->zone.zone, rules, at_ms, &at_ms) && at_ms < end_ms)
            instants_ms[count++] = at_ms;
    }
    return count;
}

// Adds an `at` trigger that fires at the given times. Returns NULL, or an error message if the job would
// exceed LIMIT_INSTANT_COUNT_MAX. The limit covers all its `at` triggers together, because a job file prints
// them as one list.
static const char *add_instants(struct import_result_job *job, const int64_t *instants_ms, size_t count)
{
    size_t total = count;
    for (size_t i = 0; i < job->definition.trigger_count; i++)
        total += job->definition.triggers[i].instant_count;
    if (total > LIMIT_INSTANT_COUNT_MAX)
        return "too many one-time runs for a job";
    int64_t *kept_ms = arena_alloc(job->arena, count, sizeof *kept_ms);
    memcpy(kept_ms, instants_ms, count * sizeof *kept_ms);
    return import_result_add_trigger(
        job,
        (struct definition_trigger){.kind = DEFINITION_AT, .instants_ms = kept_ms, .instant_count = count});
}

// Limits the job to the years of an OnCalendar= value by setting not_before and not_after. This works only if
// the years are consecutive and the job has no other trigger.
static const char *bound_years(struct import_result_job *job, const struct event *event, bool is_alone)
{
    const bool *years = event->calendar.years;
    int first = ON_CALENDAR_YEAR_MIN, last = ON_CALENDAR_YEAR_MAX;
    while (!years[first] || year_start_ms(event, first + 1) <= clock_wall_ms())
        first++;
    while (!years[last])
        last--;
    if (!is_alone || memchr(years + first, false, (size_t)(last - first) * sizeof *years))
        return "a job can be limited to years only if they are consecutive and it has no other schedule";
    job->definition.not_before_ms = year_start_ms(event, first);
    job->definition.not_after_ms = year_start_ms(event, last + 1) - 1000;
    return NULL;
}

// ---- events ----

// Returns true if `name` is a local zone abbreviation such as CET or CEST. systemd treats it as a fixed
// offset, not as a zone.
static bool is_local_abbreviation(const char *name)
{
    tzset();
    return strcmp(name, "UTC") != 0 && (strcasecmp(name, tzname[0]) == 0 || strcasecmp(name, tzname[1]) == 0);
}

static const char *open_event(struct import_result_job *job, struct event *event)
{
    struct trigger_error error;
    char why[ZONE_FILE_WHY_SIZE];
    if (is_local_abbreviation(event->calendar.zone))
        return "use a full time zone name, like Europe/Berlin, or leave it out";
    event->zone_name = *event->calendar.zone ? arena_text_format(job->arena, "%s", event->calendar.zone)
                                             : job->machine->zone;
    if (!zone_file_open_typed(event->zone_name, &event->zone, why))
        return arena_text_format(job->arena, "%s", why);
    if (!cron_parse(event->calendar.expression, "", &event->cron, &error))
        return arena_text_format(job->arena, "%s", error.text);
    return NULL;
}

static const char *add_expression(struct import_result_job *job, const struct event *event)
{
    for (size_t i = 0; i < job->definition.trigger_count; i++)
        if (job->definition.triggers[i].expression && strcmp(job->definition.zone, event->zone_name) != 0)
            return arena_text_format(job->arena, "a job can have only one time zone, and this one uses %s",
                                     job->definition.zone);
    job->definition.zone = event->zone_name;
    job->definition.gap = DEFINITION_GAP_SKIP;
    return import_result_add_trigger(
        job, (struct definition_trigger){
                 .kind = DEFINITION_CRON,
                 .expression = arena_text_format(job->arena, "%s", event->calendar.expression)});
}

// Adds the trigger for one OnCalendar= value. Returns NULL, or an error message.
static const char *add_event(struct import_result_job *job, const char *text, bool is_alone)
{
    struct event event;
    int64_t instants_ms[LIMIT_INSTANT_COUNT_MAX + 1];
    const char *why =
        text ? on_calendar_read(text, &event.calendar) : "it has a specifier that only systemd can expand";
    if (!why && !event.calendar.expression[0])
        return event.calendar.at_ms > clock_wall_ms() ? add_instants(job, &event.calendar.at_ms, 1) : PASSED;
    if (why || (why = open_event(job, &event)))
        return why;
    if (!event.calendar.has_years)
        return add_expression(job, &event);
    size_t count = list_instants(&event, instants_ms);
    if (count <= LIMIT_INSTANT_COUNT_MAX)
        return count ? add_instants(job, instants_ms, count) : PASSED;
    why = bound_years(job, &event, is_alone);
    return why ? why : add_expression(job, &event);
}

// ---- spans ----

static const char *add_span(struct import_result_job *job, const char *key, const char *text)
{
    uint64_t span_ms;
    if (!text || !unit_value_span(text, &span_ms))
        return "not a valid time span";
    if (!text_starts_with(key, "OnUnit"))
        return import_result_add_trigger(
            job, (struct definition_trigger){.kind = DEFINITION_BOOT, .delay_ms = span_ms});
    if (span_ms < LIMIT_PERIOD_MS_MIN)
        return "the minimum interval of a job is one second";
    bool from_end = strcmp(key, "OnUnitInactiveSec") == 0;
    if (!from_end)
        import_result_note(job,
                           "%s=%s now runs at fixed times: a boot or manual run does not shift the next one",
                           key, text);
    return import_result_add_trigger(
        job,
        (struct definition_trigger){.kind = DEFINITION_EVERY, .period_ms = span_ms, .from_end = from_end});
}

static bool is_time(const char *key)
{
    return arena_text_is_among(
        key, "OnCalendar OnBootSec OnStartupSec OnActiveSec OnUnitActiveSec OnUnitInactiveSec");
}

static void add_times(struct import_result_job *job, struct unit_file *timer)
{
    size_t count = 0, following_count = 0;
    for (const struct unit_file_setting *setting = timer->settings; setting; setting = setting->next) {
        count += is_time(setting->key);
        following_count += is_time(setting->key) && text_starts_with(setting->key, "OnUnit");
    }
    for (struct unit_file_setting *setting = timer->settings; setting; setting = setting->next) {
        if (!is_time(setting->key))
            continue;
        const char *text = unit_file_expand(timer, setting->value);
        const char *why = strcmp(setting->key, "OnCalendar") == 0 ? add_event(job, text, count == 1)
                                                                  : add_span(job, setting->key, text);
        setting->is_used = true;
        if (why)
            import_result_note_dropped(job, "%s=%s: %s", setting->key, setting->value, why);
    }
    if (count && count == following_count)
        import_result_note(job, "the timer fired only after something else had started its service; the job "
                                "runs without waiting for that");
}

// Adds the time span of the setting `key` to the job's jitter.
static void add_jitter(struct import_result_job *job, struct unit_file *timer, const char *key)
{
    struct unit_file_setting *setting = unit_file_find(timer, key);
    const uint64_t left_ms = LIMIT_JITTER_MS_MAX - job->definition.jitter_ms;
    uint64_t delay_ms = 0;
    if (!setting)
        return;
    setting->is_used = unit_value_span(setting->value, &delay_ms);
    if (delay_ms > left_ms)
        import_result_note_dropped(job, "%s=%s: the delay is limited to one day", key, setting->value);
    job->definition.jitter_ms += MIN_OF(delay_ms, left_ms);
}

void unit_timer_set(struct import_result_job *job, struct unit_file *timer)
{
    bool has_calendar = unit_file_find(timer, "OnCalendar") != NULL;
    bool is_persistent = unit_file_is_on(timer, "Persistent") && has_calendar;
    add_times(job, timer);
    add_jitter(job, timer, "RandomizedDelaySec");
    if (has_calendar) // systemd applies the offset to OnCalendar= only
        add_jitter(job, timer, "RandomizedOffsetSec");
    (void)unit_file_find(timer, "AccuracySec");
    job->definition.catch_up = is_persistent ? DEFINITION_CATCH_UP_LAST : DEFINITION_CATCH_UP_NONE;
    job->definition.catch_up_within_ms = is_persistent ? IMPORT_RESULT_CATCH_UP_MS : 0;
    // Treat the timer's Assert...= settings as conditions. A failed assertion keeps the timer from starting
    // at all, so the job should skip its run rather than fail.
    for (struct unit_file_setting *setting = timer->settings; setting; setting = setting->next)
        if (text_starts_with(setting->key, "Assert"))
            setting->key = arena_text_format(job->arena, "Condition%s", setting->key + strlen("Assert"));
    unit_condition_add(job, timer);
}
