#include "node/cli/jobfile/job_trigger_syntax.h"

#include <stddef.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "node/calendar/ascii.h"
#include "node/calendar/due_times.h"
#include "node/calendar/join_window.h"
#include "node/calendar/shorthand.h"
#include "node/calendar/text/wall_time.h"
#include "node/calendar/trigger_error.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/jobfile/job_field.h"
#include "node/cli/jobfile/yaml_writer.h"
#include "node/cli/nearest.h"
#include "node/cli/output/arena_text.h"

enum {
    SIGNING_MS = 30 * 1000, // the longest expected time between reading a job and signing it
    PHASE_SPAN_MS = 60 * 1000,
    // The start offsets of interval jobs are rounded to this step, so that the agent can start several jobs
    // in one timer wake-up. A wake-up costs about a fifth as much as a run.
    PHASE_STEP_MS = 10,
    TIME_OF_DAY_SIZE_MAX = 80,
};

bool job_trigger_fail(struct job_reading *reading, struct job_file_position place,
                      const struct trigger_error *error)
{
    if (!place.line && error->column)
        return job_file_fail(reading->value.error, place, "column %zu: %s", error->column, error->text);
    place.column += error->column ? error->column - 1 : 0;
    return job_file_fail(reading->value.error, place, "%s", error->text);
}

// ---- every ----

static int64_t phase_ms(const struct definition *definition, uint64_t period_ms)
{
    static const struct node_id everywhere; // a zero node id, so that the offset is the same on all nodes
    char job[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, job);
    return due_offset_ms(MIN_OF(period_ms, PHASE_SPAN_MS), job, &everywhere) / PHASE_STEP_MS * PHASE_STEP_MS;
}

// Chooses the time from which an `every` trigger counts its intervals: now, minus an offset derived from the
// job's name. The jobs of one file then start at different instants, and none waits longer than its period
// for the first run.
static void choose_anchor(struct job_reading *reading)
{
    reading->trigger->anchor_ms =
        reading->context->now_ms / 1000 * 1000 - phase_ms(reading->definition, reading->trigger->period_ms);
}

bool job_trigger_has_chosen_anchor(const struct definition *definition,
                                   const struct definition_trigger *trigger)
{
    int64_t read_ms = trigger->anchor_ms + phase_ms(definition, trigger->period_ms);
    const uint64_t since = trigger_id_at(definition, (size_t)(trigger - definition->triggers)).since;
    int64_t until_signed_ms = stamp_wall_ms(since) - read_ms;
    return !trigger->from_end && read_ms % 1000 == 0 && until_signed_ms >= 0 && until_signed_ms < SIGNING_MS;
}

bool job_trigger_check_every(struct job_reading *reading, const struct job_file_node *node)
{
    const struct job_file_node *anchor = job_file_find(node, "anchor");
    if (anchor && reading->trigger->from_end)
        return job_reading_fail(reading, anchor, "an anchor conflicts with `from: end`; choose one");
    if (anchor || reading->trigger->from_end)
        reading->job->anchored |= 1u << reading->definition->trigger_count;
    else
        choose_anchor(reading);
    return true;
}

void job_trigger_print_anchor(struct buffer *out, const void *record)
{
    const struct definition_trigger *trigger = record;
    if (!trigger->from_end && trigger->anchor_ms != JOB_TRIGGER_NO_ANCHOR)
        yaml_writer_instant(out, trigger->anchor_ms);
}

// ---- cron, daily, weekly, at ----

// "@every 5m" and "@reboot" are accepted as cron expressions but become triggers of other kinds.
bool job_trigger_read_cron(struct job_reading *reading, const struct job_file_node *node)
{
    static const char *const SHORTHANDS[] = {"hourly",  "daily",  "midnight", "weekly",
                                             "monthly", "yearly", "annually", "reboot"};
    struct definition_trigger *trigger = reading->trigger;
    struct trigger_error error;
    const char *text;
    if (!job_value_text(&reading->value, node, LIMIT_CRON_SIZE_MAX, &text))
        return false;
    const char *meant = text[0] == '@' ? NULL : nearest_find(text, SHORTHANDS, COUNT_OF(SHORTHANDS));
    if (meant)
        return job_reading_fail(reading, node, "`%s`: did you mean @%s?", text, meant);
    text = arena_text(reading->value.arena, bytes_of(text, ascii_trimmed_size(text))); // strip trailing space
    switch (shorthand_read(text, &trigger->period_ms, &error)) {
    case SHORTHAND_EVERY:
        trigger->kind = DEFINITION_EVERY;
        choose_anchor(reading);
        return true;
    case SHORTHAND_BOOT:
        trigger->kind = DEFINITION_BOOT;
        return true;
    case SHORTHAND_REFUSED:
        return job_trigger_fail(reading, node->place, &error);
    default:
        trigger->expression = text;
        reading->job->needs_zone = true;
        return true;
    }
}

// Stores a `daily` or `weekly` trigger as the equivalent cron expression.
static bool set_time_of_day(struct job_reading *reading, int64_t second, const char *days)
{
    struct arena *arena = reading->value.arena;
    const char *seconds = second % 60 ? arena_text_format(arena, "%d ", (int)(second % 60)) : "";
    reading->trigger->expression = arena_text_format(arena, "%s%d %d * * %s", seconds,
                                                     (int)(second / 60 % 60), (int)(second / 3600), days);
    reading->job->needs_zone = true;
    return true;
}

bool job_trigger_read_daily(struct job_reading *reading, const struct job_file_node *node)
{
    const char *text;
    int64_t second;
    if (!job_value_text(&reading->value, node, TIME_OF_DAY_SIZE_MAX, &text))
        return false;
    if (!typed_time_parse_clock(text, &second))
        return job_reading_fail(reading, node, "`%s`: expected a time of day like 02:30 or 18:00", text);
    return set_time_of_day(reading, second, "*");
}

bool job_trigger_read_weekly(struct job_reading *reading, const struct job_file_node *node)
{
    char days[TIME_OF_DAY_SIZE_MAX + 1];
    const char *text;
    int64_t second;
    if (!job_value_text(&reading->value, node, TIME_OF_DAY_SIZE_MAX, &text))
        return false;
    const char *clock = text + strcspn(text, " ");
    if (!wall_time_read_weekdays(text, days) || !typed_time_parse_clock(clock + strspn(clock, " "), &second))
        return job_reading_fail(
            reading, node, "`%s`: expected days and a time like \"sun 02:30\" or \"mon-fri 07:00\"", text);
    return set_time_of_day(reading, second, days);
}

// Parses the `expires` key of an `at` trigger. That trigger is the one added last, because keys are read in
// table order and `expires` directly follows `at`.
bool job_trigger_read_expires(struct job_reading *reading, const struct job_file_node *node)
{
    size_t count = reading->definition->trigger_count;
    if (!count || reading->triggers[count - 1].kind != DEFINITION_AT)
        return job_reading_fail(reading, node, "this limit requires `at`");
    return job_value_duration(&reading->value, node, &reading->triggers[count - 1].expires_ms);
}

void job_trigger_print_expires(struct buffer *out, const void *record)
{
    const struct definition *definition = record;
    uint64_t expires_ms = 0;
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (definition->triggers[i].kind == DEFINITION_AT)
            expires_ms = definition->triggers[i].expires_ms;
    if (expires_ms)
        yaml_writer_duration(out, expires_ms);
}

// ---- event, file, boot, after ----

static const struct job_field SOURCE = {JOB_FIELD_WORD, DEFINITION_FROM_ANY,
                                        offsetof(struct definition_trigger, from),
                                        sizeof(enum definition_from)};

bool job_trigger_read_source(struct job_reading *reading, const struct job_file_node *node)
{
    reading->trigger->from = DEFINITION_FROM_NODES;
    return node->kind == JOB_FILE_MAP ? job_value_labels(&reading->value, node, &reading->trigger->where)
                                      : job_field_read(reading, &SOURCE, JOB_TRIGGER_SOURCES, node);
}

void job_trigger_print_source(struct buffer *out, const void *record)
{
    const struct definition_trigger *trigger = record;
    if (trigger->where.count)
        yaml_writer_labels(out, &trigger->where);
    else
        job_field_print(out, &SOURCE, JOB_TRIGGER_SOURCES, trigger, false);
}

bool job_trigger_check_file(struct job_reading *reading, const struct job_file_node *node)
{
    const struct job_file_node *match = job_file_find(node, "match");
    return !match || !strchr(match->text, '/') ||
           job_reading_fail(reading, match, "`%.60s`: expected a file name pattern without /", match->text);
}

bool job_trigger_read_boot(struct job_reading *reading, const struct job_file_node *node)
{
    return (node->text && strcmp(node->text, "true") == 0) ||
           job_reading_fail(reading, node, "expected `true` or {delay: 30s}");
}

void job_trigger_print_boot(struct buffer *out, const void *record)
{
    (void)record;
    buffer_add_text(out, "true");
}

// Returns the part of the scalar `node` from `first` up to `end`, as a node at the same place.
static struct job_file_node part_of(struct job_reading *reading, const struct job_file_node *node,
                                    const char *first, const char *end)
{
    struct job_file_node part = *node;
    first += strspn(first, " ");
    part.text = arena_text(reading->value.arena, bytes_of(first, end > first ? (size_t)(end - first) : 0));
    return part;
}

static bool read_window_instants(struct job_reading *reading, const struct job_file_node *node,
                                 const char *list)
{
    static const struct job_field INSTANTS = {.kind = JOB_FIELD_INSTANTS, .max = LIMIT_INSTANT_COUNT_MAX};
    struct job_file_node *items = job_file_list(reading->value.arena);
    items->place = node->place;
    for (const char *end = list; *end; list = end + 1) {
        struct job_file_node *item = job_file_scalar(reading->value.arena, "");
        end = list + strcspn(list, ",");
        *item = part_of(reading, node, list, end);
        job_file_append(reading->value.arena, items, item);
    }
    return job_field_read(reading, &INSTANTS, NULL, items);
}

static bool read_window_length(struct job_reading *reading, const struct job_file_node *node,
                               const char *from)
{
    const char *end = node->text + strlen(node->text);
    const struct job_file_node length = part_of(reading, node, node->text, from ? from : end);
    const struct job_file_node anchor = part_of(reading, node, from ? from + strlen(" from ") : end, end);
    if (!job_value_duration(&reading->value, &length, &reading->trigger->period_ms))
        return false;
    if (reading->trigger->period_ms < LIMIT_PERIOD_MS_MIN)
        return job_reading_fail(reading, node, "`%.60s`: this window is too short", node->text);
    return !from || job_reading_instant(reading, &anchor, &reading->trigger->anchor_ms);
}

static bool read_window_cron(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition_trigger *trigger = reading->trigger;
    const char *of = strstr(node->text, " of ");
    char namespace_name[NAME_SIZE], name[NAME_SIZE], job[NAME_JOB_SIZE];
    struct trigger_error error;
    struct cron cron;
    trigger->expression = of ? part_of(reading, node, node->text, of).text : node->text;
    reading->job->needs_zone = true;
    if (!cron_parse(trigger->expression, "main/job", &cron, &error))
        return job_trigger_fail(reading, node->place, &error);
    if (!of)
        return true;
    if (!name_split_job(job_reading_full_name(reading, of + strlen(" of ")), namespace_name, name))
        return job_reading_fail(reading, node, "`%.60s`: expected a job name after `of`", node->text);
    name_join_job(namespace_name, name, job);
    trigger->name = arena_text(reading->value.arena, bytes_of_text(job));
    return true;
}

// Reads "02:30", "DUR [from TIME]", "at TIME, ..." or "EXPR [of JOB]", where JOB is hashed for each H.
bool job_trigger_read_window(struct job_reading *reading, const struct job_file_node *node)
{
    const char *text;
    int64_t second;
    if (!job_value_text(&reading->value, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    const char *from = strstr(text, " from ");
    if (strchr(text, ':') && typed_time_parse_clock(text, &second))
        return set_time_of_day(reading, second, "*");
    if (strncmp(text, "at ", 3) == 0)
        return read_window_instants(reading, node, text + 2);
    if (from || (text[0] != '@' && !strchr(text, ' ')))
        return read_window_length(reading, node, from);
    return read_window_cron(reading, node);
}

void job_trigger_print_window(struct buffer *out, const void *record)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    if (!window_is_set(record))
        return;
    window_print(record, &text);
    yaml_writer_value(out, (const char *)text.data);
}

bool job_trigger_check_after(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition_trigger *trigger = reading->trigger;
    if (!job_file_find(node, "job") == !job_file_find(node, "jobs"))
        return job_reading_fail(reading, node, "expected exactly one of `job` and `jobs`");
    if (!job_file_find(node, "wait"))
        trigger->all = trigger->job_count > 1;
    if (job_file_find(node, "window") && !trigger->all)
        return job_reading_fail(reading, node,
                                "a window applies only when waiting for all of several upstream jobs");
    return true;
}

void job_trigger_print_wait(struct buffer *out, const void *record)
{
    const struct definition_trigger *trigger = record;
    if (trigger->job_count > 1)
        buffer_add_text(out, trigger->all ? "all" : "any");
}

// ---- blackouts ----

static bool read_single_blackout(struct job_reading *reading, const struct job_file_node *from,
                                 const struct job_file_node *until, struct definition_blackout *ret)
{
    int64_t until_ms;
    if (!job_reading_instant(reading, from, &ret->from_ms) || !job_reading_instant(reading, until, &until_ms))
        return false;
    ret->length_ms = (uint64_t)(until_ms - ret->from_ms);
    return (until_ms > ret->from_ms && ret->length_ms <= LIMIT_PERIOD_MS_MAX) ||
           job_reading_fail(reading, until, "`%.40s`: the end must be after the start, by at most ten years",
                            until->text);
}

static bool read_recurring_blackout(struct job_reading *reading, const struct job_file_node *node,
                                    struct definition_blackout *ret)
{
    struct preview preview = {0};
    struct preview_error error;
    if (!job_value_text(&reading->value, job_file_find(node, "cron"), LIMIT_CRON_SIZE_MAX,
                        &ret->expression) ||
        !job_value_duration(&reading->value, job_file_find(node, "for"), &ret->length_ms))
        return false;
    if (preview_open_cron(ret->expression, "UTC", &preview, &error))
        return job_reading_fail(reading, node, "column %zu: %s", error.error.column, error.error.text);
    preview_close(&preview);
    return true;
}

bool job_trigger_check_blackout(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    struct definition_blackout blackout = {0};
    const struct job_file_node *from = job_file_find(node, "from"), *until = job_file_find(node, "until");
    bool is_recurring = job_file_find(node, "cron") && job_file_find(node, "for");
    if (node->count != 2 || (!is_recurring && !(from && until)))
        return job_reading_fail(reading, node,
                                "expected \"EXPR for DUR\", \"TIME until TIME\", {cron: EXPR, for: DUR} or "
                                "{from: TIME, until: TIME}");
    if (definition->blackout_count == LIMIT_BLACKOUT_COUNT_MAX)
        return job_reading_fail(reading, node, "more than %d blackouts", LIMIT_BLACKOUT_COUNT_MAX);
    if (!(is_recurring ? read_recurring_blackout(reading, node, &blackout)
                       : read_single_blackout(reading, from, until, &blackout)))
        return false;
    definition->blackouts = job_file_extend(reading->value.arena, definition->blackouts,
                                            &definition->blackout_count, &blackout, sizeof blackout);
    reading->job->needs_zone = true;
    return true;
}

void job_trigger_print_blackouts(struct buffer *out, const void *record)
{
    const struct definition *definition = record;
    for (size_t i = 0; i < definition->blackout_count; i++) {
        const struct definition_blackout *blackout = &definition->blackouts[i];
        buffer_add_format(out, "%s{%s: ", i ? ", " : "[", blackout->expression ? "cron" : "from");
        if (blackout->expression) {
            yaml_writer_value(out, blackout->expression);
            buffer_add_text(out, ", for: ");
            yaml_writer_duration(out, blackout->length_ms);
        } else {
            yaml_writer_instant(out, blackout->from_ms);
            buffer_add_text(out, ", until: ");
            yaml_writer_instant(out, blackout->from_ms + (int64_t)blackout->length_ms);
        }
        buffer_add_text(out, i + 1 == definition->blackout_count ? "}]" : "}");
    }
}
