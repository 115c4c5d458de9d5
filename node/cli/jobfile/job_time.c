#include "node/cli/jobfile/job_time.h"

#include <stdio.h>
#include <string.h>

#include "node/calendar/calendar_trigger.h"
#include "node/calendar/due_times.h"
#include "node/calendar/instant.h"
#include "node/calendar/text/dst_note.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/cli/output/print.h"

bool job_time_has_zone(const struct definition *definition)
{
    return strcmp(definition->zone, "UTC") != 0 || definition->blackout_count || due_needs_zone(definition) ||
           due_count_kind(definition, DEFINITION_AT);
}

const char *job_time_zone_name(const struct definition *definition)
{
    // This machine's time zone; cached, because a file may have thousands of jobs
    static struct zone_file own;
    if (job_time_has_zone(definition))
        return definition->zone;
    if (!own.zone)
        own = zone_file_local();
    return own.name;
}

int job_time_open_zone(const struct command_line *line, const struct definition *definition,
                       struct zone_file *ret_zone)
{
    const char *typed = command_line_find(line, "zone");
    char why[ZONE_FILE_WHY_SIZE];
    if (typed || !definition)
        return zone_file_open_typed(typed, ret_zone, why) ? COMMAND_DONE
                                                          : print_usage("--zone %s: %s", typed, why);
    if (!zone_file_open_typed(job_time_zone_name(definition), ret_zone, why)) {
        *ret_zone = zone_file_local();
        print_notice("zone %s: %s; showing times in %s", definition->zone, why, ret_zone->name);
    } else if (strcmp(definition->zone, "local") == 0) {
        print_notice("zone local: each node uses its own time zone; showing times in %s", ret_zone->name);
    }
    return COMMAND_DONE;
}

enum fit { // how a cron trigger treats a local time at a DST change
    FIT_NONE,
    FIT_MOVED,   // the clock skips this time; the job is due right after the change instead
    FIT_DROPPED, // the clock skips this time, and the job does not run for it
    FIT_FIRST,   // this time occurs twice; the job is due the first time
    FIT_SECOND,  // this time occurs twice; the job is due the second time
    FIT_BOTH,    // this time occurs twice; the job is due both times
};

static enum fit fit_of_gap(const struct trigger *trigger, const struct trigger *on_wall,
                           const struct typed_time *time)
{
    if (!trigger_is_due(on_wall, time->local_s * 1000))
        return FIT_NONE;
    return trigger_is_due(trigger, time->ms) && trigger_dst_note(trigger, time->ms).kind == DST_NOTE_MOVED
               ? FIT_MOVED
               : FIT_DROPPED;
}

static enum fit fit_of_overlap(const struct trigger *trigger, int64_t first_ms, int64_t second_ms)
{
    bool is_first = trigger_is_due(trigger, first_ms), is_second = trigger_is_due(trigger, second_ms);
    if (is_first)
        return is_second ? FIT_BOTH : FIT_FIRST;
    return is_second ? FIT_SECOND : FIT_NONE;
}

// Returns how a daylight saving change affects the first cron trigger that matches `time`. Each expression is
// also evaluated in UTC, to see whether it would match without daylight saving.
static enum fit find_fit(const struct definition *definition, const struct zone *zone,
                         const struct typed_time *time)
{
    enum fit fit = FIT_NONE;
    int64_t second_ms = zone_local_at(zone, time->local_s).second_s * 1000;
    for (size_t i = 0; fit == FIT_NONE && i < definition->trigger_count; i++) {
        struct due *due = NULL, *on_wall = NULL;
        struct trigger_error error;
        if (definition->triggers[i].kind == DEFINITION_CRON && !due_open(definition, i, zone, &due, &error) &&
            !due_open(definition, i, zone_utc(), &on_wall, &error))
            fit = time->kind == ZONE_GAP ? fit_of_gap(due_trigger(due), due_trigger(on_wall), time)
                                         : fit_of_overlap(due_trigger(due), time->ms, second_ms);
        due_free(due);
        due_free(on_wall);
    }
    return fit;
}

static const char *describe(const struct definition *definition, const struct zone *zone,
                            const struct typed_time *time)
{
    switch (find_fit(definition, zone, time)) {
    case FIT_MOVED:
        return "it is due right after the jump (gap: run-after)";
    case FIT_DROPPED:
        return definition->gap == DEFINITION_GAP_SKIP
                   ? "that run is skipped (gap: skip)"
                   : "it runs hourly by elapsed time, so no run is skipped";
    case FIT_FIRST:
        return "it is due the first time only (overlap: once)";
    case FIT_SECOND:
        return "it is due the second time only";
    case FIT_BOTH:
        return "it is due both times";
    case FIT_NONE:
        break;
    }
    return time->kind == ZONE_GAP ? "it would not be due at that time of day"
                                  : "it is not due at either time";
}

void job_time_note(const struct definition *definition, const struct zone_file *zone,
                   const struct typed_time *time, char ret_text[JOB_TIME_NOTE_SIZE])
{
    char second[INSTANT_TEXT_SIZE] = "", note[TYPED_TIME_NOTE_SIZE];
    typed_time_note(time, zone->zone, note);
    bool is_of_job =
        definition && (strcmp(definition->zone, zone->name) == 0 || strcmp(definition->zone, "local") == 0);
    if (time->kind == ZONE_OVERLAP)
        instant_print_local(zone_local_at(zone->zone, time->local_s).second_s * 1000, zone->zone, second);
    snprintf(ret_text, JOB_TIME_NOTE_SIZE, "%s%s%s%s%s", note, second[0] ? ", the second is " : "", second,
             note[0] && is_of_job ? "; " : "",
             note[0] && is_of_job ? describe(definition, zone->zone, time) : "");
}
