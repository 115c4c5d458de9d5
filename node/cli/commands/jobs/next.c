// the `next` command: lists upcoming due times. `next EXPR` needs no agent and uses this machine's time zone
// files. `next JOB` uses the job's verified definition. An argument that is a valid job name is treated as
// one; no cron expression is a valid name.
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "node/calendar/calendar_trigger.h"
#include "node/calendar/due_times.h"
#include "node/calendar/instant.h"
#include "node/calendar/text/dst_note.h"
#include "node/calendar/text/explain.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/cli/client/session.h"
#include "node/cli/client/trigger_view.h"
#include "node/cli/commands.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/jobfile/job_time.h"
#include "node/cli/options/option.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/table_grid.h"
#include "node/os/clock.h"

enum {
    NEXT_COUNT_DEFAULT = 10,
    NEXT_COUNT_MAX = 10000,
};

struct period {
    int64_t after_ms; // list due times later than this
    uint32_t count;
};

static int read_range(const struct command_line *line, const struct zone *zone, struct period *ret)
{
    struct typed_time_context context = {zone, clock_wall_ms(), TYPED_TIME_FUTURE};
    *ret = (struct period){context.now_ms, NEXT_COUNT_DEFAULT};
    RETURN_IF_ERROR(option_count(line, "count", NEXT_COUNT_MAX, &ret->count));
    RETURN_IF_ERROR(option_time(line, "from", &context, &ret->after_ms));
    ret->after_ms -= command_line_has(line, "from"); // makes --from inclusive
    return COMMAND_DONE;
}

static struct print_text describe_offset(int32_t offset_s)
{
    int32_t size = offset_s < 0 ? -offset_s : offset_s;
    return print_format("UTC%c%02d:%02d", offset_s < 0 ? '-' : '+', (int)(size / 3600),
                        (int)(size / 60 % 60));
}

// Returns how a daylight saving time (DST) change affected this due time, if at all.
static struct dst_note find_note(const struct preview *preview, int64_t due_ms)
{
    struct dst_note note = {.kind = DST_NOTE_NONE};
    for (size_t i = 0; i < preview->due_count && note.kind == DST_NOTE_NONE; i++)
        if (due_is(preview->dues[i], due_ms))
            note = trigger_dst_note(due_trigger(preview->dues[i]), due_ms);
    return note;
}

// Writes the DST note for a due time: how it was affected, or else any change of UTC offset since the
// previous due time.
static void describe_dst(const struct preview *preview, int64_t before_ms, int64_t due_ms,
                         char out[DST_NOTE_TEXT_SIZE])
{
    struct zone_period period = zone_period_at(preview->zone.zone, due_ms / 1000);
    struct dst_note note = find_note(preview, due_ms);
    bool has_changed = period.start_s > before_ms / 1000 && period.start_s != ZONE_INSTANT_MIN &&
                       period.utc_offset_s != period.before_s;
    out[0] = '\0';
    if (note.kind != DST_NOTE_NONE)
        dst_note_print(&note, out);
    else if (has_changed)
        snprintf(out, DST_NOTE_TEXT_SIZE, "clock changed from %.16s to %.16s",
                 describe_offset(period.before_s).text, describe_offset(period.utc_offset_s).text);
}

// Adds one due time to the table. If times are shown in a zone (`display`) other than the job's, any note
// about daylight saving time says which zone it refers to.
static void add_row(struct grid *grid, const struct preview *preview, const struct zone_file *display,
                    int64_t before_ms, int64_t due_ms)
{
    const struct print_text mark = preview_mark(preview, display->zone, due_ms, clock_wall_ms());
    char utc[INSTANT_TEXT_SIZE], dst[DST_NOTE_TEXT_SIZE];
    char note[sizeof mark + ZONE_FILE_NAME_SIZE + sizeof ": " + sizeof dst];
    bool is_other = strcmp(display->name, preview->zone.name) != 0;
    instant_print(due_ms, utc);
    describe_dst(preview, before_ms, due_ms, dst);
    snprintf(note, sizeof note, "%s%s%s%s%s", mark.text, mark.text[0] && dst[0] ? " " : "",
             is_other && dst[0] ? preview->zone.name : "", is_other && dst[0] ? ": " : "", dst);
    grid_add(grid, local_time_long(display->zone, due_ms).text);
    grid_add(grid, utc);
    grid_add(grid, print_relative(due_ms, clock_wall_ms()).text);
    grid_add_colour(grid, note, TERMINAL_YELLOW);
}

static void print_times(const struct preview *preview, const struct zone_file *display,
                        const struct period *range, bool has_events)
{
    const struct print_text heading = print_format("LOCAL (%s)", display->name);
    const char *headings[] = {heading.text, "UTC", "WHEN", ""};
    CLEANUP(grid_deinit) struct grid grid = {0};
    grid_init(&grid, headings, COUNT_OF(headings));
    json_auto_t *times = json_array();
    bool will_run = false;
    int64_t before_ms = range->after_ms, due_ms;
    for (uint32_t i = 0; i < range->count && preview_next(preview, before_ms, &due_ms); i++) {
        RESULT_ADD(times, document_time(due_ms), add_row(&grid, preview, display, before_ms, due_ms));
        will_run |= !preview_blackout_end_ms(preview, due_ms);
        before_ms = due_ms;
    }
    RESULT_SHOW(json_incref(times), grid_print_or(&grid, has_events ? NULL : "never again"));
    if (!has_events && grid_row_count(&grid) && grid_row_count(&grid) < range->count)
        print_line("there are no further due times");
    if (grid_row_count(&grid) && !will_run)
        print_line("%s", preview_outside(preview, display->zone, before_ms).text);
}

static int fail_usage(const struct command_line *line, int outcome, const struct trigger_error *error)
{
    if (outcome == PREVIEW_BAD_ZONE)
        return print_usage("--zone %s: %s", command_line_find(line, "zone"), error->text);
    if (error->column)
        return print_usage("cron, column %zu: %s", error->column, error->text);
    return print_usage("cron: %s", error->text);
}

static int print_preview(const struct command_line *line, const struct preview *preview,
                         const struct zone_file *display, bool has_events)
{
    struct period range;
    RETURN_IF_ERROR(read_range(line, display->zone, &range));
    print_times(preview, display, &range, has_events);
    return COMMAND_DONE;
}

// Returns true if the cron expression uses H, the value hashed from the job name (as in H, H/15 or H(0-29)).
// An H inside a name such as THU does not count.
static bool has_hash(const char *expression)
{
    for (const char *at = expression; *at; at++)
        if ((*at == 'H' || *at == 'h') && (at == expression || !isalpha((unsigned char)at[-1])))
            return expression[0] != '@';
    return false;
}

static void warn_of_day_fields(const char *expression)
{
    struct cron cron;
    struct trigger_error error;
    const char *warning =
        cron_parse(expression, "", &cron, &error) ? explain_day_fields_warning(&cron) : NULL;
    if (warning)
        print_notice("%s", warning);
}

static int next_of_expression(const struct command_line *line, const char *expression)
{
    struct preview preview;
    struct preview_error error;
    int outcome = preview_open_cron(expression, command_line_find(line, "zone"), &preview, &error);
    if (outcome)
        return fail_usage(line, outcome, &error.error);
    if (has_hash(expression))
        print_notice("H is derived from the job's name and differs per job; `katydid next JOB` shows a job's "
                     "actual times");
    warn_of_day_fields(expression);
    int status = print_preview(line, &preview, &preview.zone, false);
    preview_close(&preview);
    return status;
}

// Prints the triggers whose times cannot be computed in advance, such as events.
static void print_event_triggers(const struct definition *definition, const struct zone *zone)
{
    bool is_first = due_count_calendars(definition) == 0;
    for (size_t i = 0; i < definition->trigger_count; i++) {
        char words[EXPLAIN_TEXT_SIZE] = "";
        if (due_has_calendar(&definition->triggers[i]))
            continue;
        trigger_view_explain(definition, i, zone, words);
        print_line("%s%s", is_first ? "" : "or ", words);
        is_first = false;
    }
}

static int next_of_definition(const struct command_line *line, const struct definition *definition,
                              const char *job)
{
    struct preview preview;
    struct preview_error error;
    struct zone_file display;
    if (preview_open_definition(definition, job_time_zone_name(definition), &preview, &error))
        return print_failure("%s: zone %s: %s", name_short_job(job), definition->zone, error.error.text);
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (definition->triggers[i].kind == DEFINITION_CRON)
            warn_of_day_fields(definition->triggers[i].expression);
    int status = job_time_open_zone(line, definition, &display);
    if (status == COMMAND_DONE)
        status = print_preview(line, &preview, &display,
                               due_count_calendars(definition) < definition->trigger_count);
    if (status == COMMAND_DONE)
        RESULT_HINT(print_event_triggers(definition, preview.zone.zone));
    preview_close(&preview);
    return status;
}

static int next_of_job(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    RETURN_IF_ERROR(session_open_job(line, NULL, &session));
    if (session.view.row->paused)
        print_notice("%s is paused: it does not start at these times", name_short_job(session.view.job));
    return next_of_definition(line, &session.view.signed_.definition, session.view.job);
}

int commands_next(const struct command_line *line)
{
    const char *typed = command_line_argument(line, 0);
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    return name_split_job(typed, namespace_name, name) ? next_of_job(line) : next_of_expression(line, typed);
}
