#include "node/cli/job/job_yaml.h"

#include <stdio.h>
#include <string.h>

#include "node/cli/job/job_plain.h"
#include "node/cli/job/job_spread.h"
#include "node/cli/job/job_trigger.h"
#include "node/cli/job/yaml_writer.h"
#include "node/cli/output/print.h"
#include "node/core/calendar/due.h"
#include "node/core/calendar/duration.h"

#define NO_ANCHOR INT64_MIN

// ---- when: triggers, zone and what bends due times ----

static void add_period(struct buffer *out, const struct definition_trigger *trigger)
{
    char text[DURATION_TEXT_SIZE];
    duration_print(trigger->period_ms, text);
    if (!trigger->from_end && trigger->anchor_ms == NO_ANCHOR) {
        yaml_writer_value(out, text);
        return;
    }
    buffer_add_text(out, "{period: ");
    yaml_writer_value(out, text);
    buffer_add_text(out, trigger->from_end ? ", from: end" : ", anchor: ");
    if (!trigger->from_end)
        yaml_writer_instant(out, trigger->anchor_ms);
    buffer_add_text(out, "}");
}

static void add_instants(struct buffer *out, const struct definition *definition)
{
    uint64_t expires_ms = 0;
    size_t shown = 0;
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        for (size_t k = 0; trigger->kind == DEFINITION_AT && k < trigger->instant_count; k++) {
            if (shown == 0)
                yaml_writer_key(out, "at");
            buffer_add_text(out, shown++ ? ", " : "[");
            yaml_writer_instant(out, trigger->instants_ms[k]);
            expires_ms = trigger->expires_ms;
        }
    }
    if (shown)
        buffer_add_text(out, "]\n");
    yaml_writer_duration(out, "expires", expires_ms);
}

static void add_expression(struct buffer *out, const struct definition_trigger *trigger)
{
    yaml_writer_value(out, trigger->expression);
}

static void add_event(struct buffer *out, const struct definition_trigger *trigger)
{
    size_t shown = 0;
    yaml_writer_text_entry(out, &shown, "name", trigger->name);
    if (trigger->where.count)
        yaml_writer_labels_entry(out, &shown, "from", &trigger->where);
    else if (trigger->from != DEFINITION_FROM_OPERATORS)
        yaml_writer_text_entry(out, &shown, "from", definition_from_words[trigger->from]);
    yaml_writer_span_entry(out, &shown, "quiet_for", trigger->quiet_ms);
    yaml_writer_span_entry(out, &shown, "throttle", trigger->throttle_ms);
    buffer_add_text(out, "}");
}

static void add_file(struct buffer *out, const struct definition_trigger *trigger)
{
    size_t shown = 0;
    yaml_writer_text_entry(out, &shown, "path", trigger->path);
    yaml_writer_text_entry(out, &shown, "match", trigger->name);
    yaml_writer_bits_entry(out, &shown, trigger->changes, definition_file_changes);
    yaml_writer_span_entry(out, &shown, "quiet_for", trigger->quiet_ms);
    yaml_writer_span_entry(out, &shown, "throttle", trigger->throttle_ms);
    buffer_add_text(out, "}");
}

static void add_after(struct buffer *out, const struct definition_trigger *trigger)
{
    size_t shown = 0;
    yaml_writer_entry(out, &shown, "jobs");
    yaml_writer_values(out, trigger->jobs, trigger->job_count);
    yaml_writer_text_entry(out, &shown, "outcome", definition_outcomes[trigger->outcome]);
    if (trigger->job_count > 1)
        yaml_writer_text_entry(out, &shown, "wait", trigger->all ? "all" : "any");
    yaml_writer_text_entry(out, &shown, "match", trigger->latest ? "latest" : NULL);
    buffer_add_text(out, "}");
}

static void add_boot(struct buffer *out, const struct definition_trigger *trigger)
{
    size_t shown = 0;
    yaml_writer_span_entry(out, &shown, "delay", trigger->delay_ms);
    buffer_add_text(out, shown ? "}" : "true");
}

static void add_member(struct buffer *out, const struct definition_trigger *trigger)
{
    size_t shown = 0;
    yaml_writer_bits_entry(out, &shown, trigger->changes, definition_member_changes);
    yaml_writer_labels_entry(out, &shown, "where", &trigger->where);
    yaml_writer_text_entry(out, &shown, "node", trigger->node);
    buffer_add_text(out, "}");
}

static void add_news(struct buffer *out, const struct definition_trigger *trigger)
{
    size_t shown = 0;
    yaml_writer_bits_entry(out, &shown, trigger->changes, definition_subjects);
    if (trigger->job_count) {
        yaml_writer_entry(out, &shown, "jobs");
        yaml_writer_values(out, trigger->jobs, trigger->job_count);
    }
    yaml_writer_span_entry(out, &shown, "after", trigger->delay_ms);
    buffer_add_text(out, "}");
}

// All triggers of one kind: one, or a list of them.
static void add_triggers(struct buffer *out, const struct definition *definition,
                         enum definition_trigger_kind kind)
{
    static void (*const PRINT[])(struct buffer *, const struct definition_trigger *) = {
        [DEFINITION_CRON] = add_expression, [DEFINITION_EVERY] = add_period, [DEFINITION_EVENT] = add_event,
        [DEFINITION_AFTER] = add_after,     [DEFINITION_BOOT] = add_boot,    [DEFINITION_MEMBER] = add_member,
        [DEFINITION_FILE] = add_file,       [DEFINITION_NEWS] = add_news,
    };
    size_t count = due_count_kind(definition, kind), shown = 0;
    if (!count)
        return;
    yaml_writer_key(out, job_trigger_name(kind));
    for (size_t i = 0; i < definition->trigger_count; i++) {
        if (definition->triggers[i].kind != kind)
            continue;
        if (count > 1)
            buffer_add_text(out, shown++ ? ", " : "[");
        PRINT[kind](out, &definition->triggers[i]);
    }
    buffer_add_text(out, count > 1 ? "]\n" : "\n");
}

static void add_instant_key(struct buffer *out, const char *key, int64_t at_ms)
{
    if (!at_ms)
        return;
    yaml_writer_key(out, key);
    yaml_writer_instant(out, at_ms);
    buffer_add_text(out, "\n");
}

static void add_blackouts(struct buffer *out, const struct definition *definition)
{
    if (!definition->blackout_count)
        return;
    yaml_writer_key(out, "blackout");
    for (size_t i = 0; i < definition->blackout_count; i++) {
        const struct definition_blackout *blackout = &definition->blackouts[i];
        size_t shown = 0;
        buffer_add_text(out, i ? ", " : "[");
        yaml_writer_text_entry(out, &shown, "cron", blackout->expression);
        if (blackout->expression) {
            yaml_writer_span_entry(out, &shown, "for", blackout->length_ms);
        } else {
            yaml_writer_entry(out, &shown, "from");
            yaml_writer_instant(out, blackout->from_ms);
            yaml_writer_entry(out, &shown, "until");
            yaml_writer_instant(out, blackout->from_ms + (int64_t)blackout->length_ms);
        }
        buffer_add_text(out, "}");
    }
    buffer_add_text(out, "]\n");
}

static void add_catch_up(struct buffer *out, const struct definition *definition)
{
    size_t shown = 0;
    if (!definition->catch_up_within_ms && !definition->catch_up_spread_ms) {
        yaml_writer_text(out, "catch_up",
                         definition->catch_up ? definition_catch_ups[definition->catch_up] : NULL);
        return;
    }
    yaml_writer_key(out, "catch_up");
    yaml_writer_text_entry(out, &shown, "run", definition_catch_ups[definition->catch_up]);
    yaml_writer_span_entry(out, &shown, "within", definition->catch_up_within_ms);
    yaml_writer_span_entry(out, &shown, "spread", definition->catch_up_spread_ms);
    buffer_add_text(out, "}\n");
}

static void add_schedule(struct buffer *out, const struct definition *definition)
{
    add_triggers(out, definition, DEFINITION_CRON);
    add_triggers(out, definition, DEFINITION_EVERY);
    add_instants(out, definition);
    for (int kind = DEFINITION_EVENT; kind <= DEFINITION_NEWS; kind++)
        add_triggers(out, definition, (enum definition_trigger_kind)kind);
    yaml_writer_text(out, "zone", definition->zone);
    job_plain_print(out, definition, JOB_PLAIN_WHEN);
    add_catch_up(out, definition);
    add_instant_key(out, "not_before", definition->not_before_ms);
    add_instant_key(out, "not_after", definition->not_after_ms);
    yaml_writer_number(out, "count", definition->due_count);
    add_blackouts(out, definition);
}

// ---- what, where and how ----

static void add_pairs(struct buffer *out, const struct definition *definition)
{
    if (definition->environment_count)
        buffer_add_text(out, "    env:\n");
    for (size_t i = 0; i < definition->environment_count; i++) {
        buffer_add_text(out, "      ");
        yaml_writer_value(out, definition->environment[i].key);
        buffer_add_text(out, ": ");
        yaml_writer_value(out, definition->environment[i].value);
        buffer_add_text(out, "\n");
    }
}

static void add_labels(struct buffer *out, const struct labels *labels)
{
    if (!labels->count)
        return;
    yaml_writer_key(out, "where");
    yaml_writer_labels(out, labels);
    buffer_add_text(out, "\n");
}

static void add_not_nodes(struct buffer *out, const struct definition *definition)
{
    if (!definition->not_node_count)
        return;
    yaml_writer_key(out, "not_node");
    yaml_writer_values(out, definition->not_nodes, definition->not_node_count);
    buffer_add_text(out, "\n");
}

static void add_demand(struct buffer *out, const struct resources *demand)
{
    size_t shown = 0;
    if (!demand->count)
        return;
    yaml_writer_key(out, "demand");
    for (size_t i = 0; i < demand->count; i++) {
        char amount[RESOURCES_TEXT_ROOM];
        resources_print(&demand->items[i], false, amount);
        yaml_writer_entry(out, &shown, demand->items[i].name);
        buffer_add_text(out, amount);
    }
    buffer_add_text(out, "}\n");
}

static void add_when(struct buffer *out, const struct conditions *when)
{
    size_t shown = 0;
    if (!when->count)
        return;
    yaml_writer_key(out, "when");
    for (size_t i = 0; i < when->count; i++) {
        const struct conditions_item *item = &when->items[i];
        char room[CONDITIONS_NUMBER_ROOM];
        yaml_writer_entry(out, &shown, conditions_keys[item->kind - 1]);
        if (item->text)
            yaml_writer_value(out, item->text);
        else
            buffer_add_text(out, conditions_print(item, room));
    }
    buffer_add_text(out, "}\n");
}

static void add_arguments(struct buffer *out, const struct definition *definition)
{
    if (!definition->argument_count)
        return;
    yaml_writer_key(out, "run");
    yaml_writer_values(out, definition->argv, definition->argument_count);
    buffer_add_text(out, "\n");
}

static void add_input(struct buffer *out, const struct definition *definition)
{
    const char *text = definition->standard_input;
    if (definition->event_input || !text || strcmp(text, "event") != 0)
        yaml_writer_text(out, "stdin", definition->event_input ? "event" : text);
    else
        buffer_add_text(out, "    stdin: {text: event}\n");
}

static void add_retry(struct buffer *out, const struct definition *definition)
{
    size_t shown = 0;
    if (!definition->retry_times && !definition->retry_delay_ms && !definition->retry_growth_milli &&
        !definition->retry_is_linear && !definition->retry_jitter_ms)
        return;
    yaml_writer_key(out, "retry");
    yaml_writer_entry(out, &shown, "times");
    buffer_add_format(out, "%u", (unsigned)definition->retry_times);
    yaml_writer_span_entry(out, &shown, "delay", definition->retry_delay_ms);
    if (definition->retry_growth_milli) // 32 bits have ten digits, so none is rounded away
        buffer_add_format(out, ", growth: %.10g", definition->retry_growth_milli / 1000.0);
    if (definition->retry_is_linear)
        buffer_add_text(out, ", growth: linear");
    yaml_writer_span_entry(out, &shown, "jitter", definition->retry_jitter_ms);
    buffer_add_text(out, "}\n");
}

static void add_group(struct buffer *out, const struct definition_group *group)
{
    size_t shown = 0;
    if (group->limit <= 1 && !group->per[0]) {
        yaml_writer_text(out, "group", group->name);
        return;
    }
    yaml_writer_key(out, "group");
    yaml_writer_text_entry(out, &shown, "name", group->name);
    yaml_writer_entry(out, &shown, "limit");
    buffer_add_format(out, "%u", (unsigned)group->limit);
    yaml_writer_text_entry(out, &shown, "per", group->per);
    buffer_add_text(out, "}\n");
}

static void add_keep(struct buffer *out, const struct definition *definition)
{
    size_t shown = 0;
    if (!definition->keep_ms && !definition->keep_runs)
        return;
    yaml_writer_key(out, "keep");
    yaml_writer_span_entry(out, &shown, "for", definition->keep_ms);
    if (definition->keep_runs) {
        yaml_writer_entry(out, &shown, "runs");
        buffer_add_format(out, "%u", (unsigned)definition->keep_runs);
    }
    buffer_add_text(out, "}\n");
}

bool job_yaml_can_print(const struct definition *definition)
{
    struct buffer body = {0};
    struct arena arena = {0};
    struct definition signed_ = *definition, again;
    signed_.life = signed_.version = 1;
    definition_encode(&signed_, &body);
    bool is_fine = body.size < LIMIT_DEFINITION_SIZE_MAX - 1024 &&
                   definition_decode(buffer_view(&body), &arena, &again) == 0;
    buffer_deinit(&body);
    arena_deinit(&arena);
    return is_fine;
}

void job_yaml_print(const struct definition *definition, const char *name, struct buffer *out)
{
    buffer_add_text(out, "  ");
    yaml_writer_value(out, name);
    buffer_add_text(out, ":\n");
    job_plain_print(out, definition, JOB_PLAIN_FIRST);
    add_schedule(out, definition);
    add_arguments(out, definition);
    yaml_writer_lines(out, "shell", definition->shell);
    job_plain_print(out, definition, JOB_PLAIN_WHO);
    add_pairs(out, definition);
    add_input(out, definition);
    add_labels(out, &definition->where);
    add_not_nodes(out, definition);
    add_when(out, &definition->when);
    job_spread_print(out, definition);
    job_plain_print(out, definition, JOB_PLAIN_HOW);
    add_demand(out, &definition->demand);
    add_group(out, &definition->group);
    add_retry(out, definition);
    add_keep(out, definition);
}

void job_yaml_print_brief(const struct definition *definition, const char *name, struct buffer *out)
{
    struct definition_trigger triggers[LIMIT_TRIGGER_COUNT_MAX];
    struct definition brief = *definition;
    brief.triggers = triggers;
    for (size_t i = 0; i < definition->trigger_count; i++) {
        triggers[i] = definition->triggers[i];
        // Where due times are counted, they have to stay the same ones.
        if (triggers[i].kind == DEFINITION_EVERY && !definition->due_count &&
            job_trigger_has_chosen_anchor(definition, &triggers[i]))
            triggers[i].anchor_ms = NO_ANCHOR;
    }
    job_yaml_print(&brief, name, out);
}

void job_yaml_print_file(struct bytes jobs, bool has_jobs)
{
    printf("katydid: 1\njobs:%s\n", has_jobs ? "" : " {}");
    if (jobs.size)
        fwrite(jobs.data, 1, jobs.size, stdout);
}
