#include "node/io/json/job_json.h"

#include "node/calendar/join_window.h"
#include "node/calendar/text/job_text.h"
#include "node/io/json/field_json.h"
#include "node/io/json/rollout_json.h"
#include "proto/local/control_protocol.h"
#include "proto/record/parameters.h"
#include "proto/record/signed_envelope.h"

static void describe_calendar(struct object out, const struct definition_trigger *trigger)
{
    bool is_every = trigger->kind == DEFINITION_EVERY && !trigger->restarts;
    if (object_has(out, trigger->kind == DEFINITION_CRON))
        object_text(out, "cron", trigger->expression);
    if (object_has(out, trigger->kind == DEFINITION_AT))
        object_times(out, "at", trigger->instants_ms, trigger->instant_count);
    if (object_has(out, is_every))
        object_count(out, "every_ms", trigger->period_ms);
    if (object_has(out, is_every && trigger->from_end))
        object_text(out, "from", "end");
    if (object_has(out, is_every && !trigger->from_end))
        object_time(out, "anchor", trigger->anchor_ms);
    if (object_has(out, trigger->expires_ms))
        object_count(out, "expires_ms", trigger->expires_ms);
}

static void describe_trigger(struct object out, const void *item)
{
    const struct definition_trigger *trigger = item;
    describe_calendar(out, trigger);
    if (object_has(out, trigger->kind == DEFINITION_EVENT)) {
        object_job(out, "event", trigger->name);
        object_text(out, "from", definition_from_names[trigger->from]);
    }
    if (object_has(out, trigger->kind == DEFINITION_AFTER)) {
        object_jobs(out, "after", trigger->jobs, trigger->job_count);
        object_enum(out, "outcome", OBJECT_WORDS(definition_outcomes), trigger->outcome);
        object_text(out, "wait", trigger->all ? "all" : "any");
        CLEANUP(buffer_deinit) struct buffer window = {0};
        if (window_is_set(trigger))
            window_print(trigger, &window);
        object_text_or_null(out, "window", window.size ? (const char *)window.data : "");
    }
    if (object_has(out, trigger->restarts))
        object_text(out, "restart", "always");
    if (object_has(out, trigger->kind == DEFINITION_STREAM))
        object_text(out, "stream", trigger->command);
    if (object_has(out, trigger->kind == DEFINITION_ENSURE))
        object_bool(out, "ensure", true);
    if (object_has(out, trigger->kind == DEFINITION_BOOT))
        object_count(out, "boot_delay_ms", trigger->delay_ms);
    if (object_has(out, trigger->kind == DEFINITION_MEMBER))
        object_flags(out, "member", definition_member_changes, trigger->changes);
    if (object_has(out, trigger->kind == DEFINITION_ALERT)) {
        object_flags(out, "alert", definition_subjects, trigger->changes);
        object_texts(out, "jobs", trigger->jobs, trigger->job_count);
        object_count(out, "after_ms", trigger->delay_ms);
    }
    if (object_has(out, trigger->kind == DEFINITION_FILE)) {
        object_text(out, "file", trigger->path);
        if (trigger->name)
            object_text(out, "match", trigger->name);
        object_flags(out, "on", definition_file_changes, trigger->changes);
    }
    if (object_has(out, trigger->where.count))
        object_labels(out, "where", &trigger->where);
    if (object_has(out, trigger->node[0]))
        object_text(out, "node", trigger->node);
    if (object_has(out, trigger->quiet_ms))
        object_count(out, "quiet_for_ms", trigger->quiet_ms);
    if (object_has(out, trigger->throttle_ms))
        object_count(out, "throttle_ms", trigger->throttle_ms);
}

static void describe_parameter(struct object out, const void *item)
{
    const struct parameter *parameter = item;
    object_text(out, "name", parameter->name);
    object_text(out, "default", parameter->default_value);
    object_text_or_null(out, "description", parameter->description ? parameter->description : "");
    object_texts(out, "values", parameter->choices, parameter->choice_count);
    object_bool(out, "any_value", parameter->is_raw);
}

static void describe_definition(struct object out, const struct definition *definition)
{
    const struct spread *spread = definition->stages.kind ? &definition->stages : &definition->fanout;
    object_text(out, "namespace", definition->namespace_name);
    object_list(out, "triggers", OBJECT_ARRAY(definition->triggers, definition->trigger_count),
                describe_trigger);
    object_list(out, "params", OBJECT_ARRAY(definition->parameters, definition->parameter_count),
                describe_parameter);
    object_text(out, "zone", definition->zone);
    object_labels(out, "where", &definition->where);
    object_text_or_null(out, "node", definition->node);
    object_texts(out, "not_node", definition->not_nodes, definition->not_node_count);
    object_text_or_null(out, "prefer", definition->prefer);
    object_text(out, "guarantee",
                definition->guarantee == DEFINITION_AT_MOST_ONCE ? "at-most-once" : "at-least-once");
    object_bool(out, "workers", definition_allows_workers(definition));
    object_count(out, "attached_bytes", definition->files.attached.size_bytes);
    object_text(out, "spread", job_text_spread(definition).text);
    const struct object each = object_child_if(out, "each", definition_has_each(definition));
    object_text(each, "job", definition->each.job);
    object_text(each, "key", definition->each.key);
    object_bool(each, "raw", definition->each.is_raw);
    object_count(each, "max", definition_item_count_max(definition));
    const struct object rolling = object_child_if(out, "rolling", spread->kind == SPREAD_ROLLING);
    object_count(rolling, "canary", spread->canary_count);
    object_count_if(rolling, "batch", !spread->batch_percent, MAX_OF(spread->batch_count, 1U));
    object_count_if(rolling, "batch_percent", spread->batch_percent, spread->batch_percent);
    object_count(rolling, "wait_ms", spread->wait_ms);
    object_count(rolling, "max_failures_percent", spread->failed_percent);
}

static void describe_control_stream(struct object out, const void *item)
{
    const struct control_stream *it = item;
    CONTROL_STREAM_FIELDS(KEY)
}

static void describe_state(struct object out, const struct control_job *it)
{
    static const char *const health_state_words[] = {
        [HEALTH_UNKNOWN] = "unknown", [HEALTH_OK] = "ok",          [HEALTH_RETRYING] = "retrying",
        [HEALTH_PAUSED] = "paused",   [HEALTH_ASLEEP] = "asleep",  [HEALTH_OVERDUE] = "overdue",
        [HEALTH_FAILED] = "failed",   [HEALTH_PROBLEM] = "problem"};
    CONTROL_JOB_FIELDS(KEY)
    object_time(out, "next", it->paused ? 0 : it->next_ms);
    if (object_has(out, it->next_time_count))
        object_times(out, "next_times", it->next_times_ms, it->next_time_count);
    const struct object last = object_child_if(out, "last", it->last_due_ms);
    object_time(last, "due", it->last_due_ms);
    object_outcome(last, "outcome", it->last_status);
    if (object_has(last, it->is_last_incomplete))
        object_bool(last, "incomplete", true);
    if (object_has(last, it->last_task_count)) {
        object_reason(last, "reason", it->last_reason);
        object_count(last, "task_count", it->last_task_count);
        object_count(last, "tasks_ok", it->last_ok_count);
        object_count(last, "tasks_failed", it->last_failed_count);
        object_count(last, "tasks_offline", it->last_offline_count);
    }
    if (object_has(out, it->stream_count))
        object_list(out, "streams", OBJECT_ARRAY(it->streams, it->stream_count), describe_control_stream);
    rollout_json_describe(out, &it->rollout);
    object_bool(out, "needs_attention", health_is_bad(it->health));
    if (object_is_requested(out, "signed_definition"))
        object_base64(out, "signed_definition", it->definition);
    if (object_is_requested(out, "signed_pauses"))
        object_blobs(out, "signed_pauses", it->pauses, it->pause_count);
    if (object_is_requested(out, "signed_conflicts"))
        object_blobs(out, "signed_conflicts", it->conflicts, it->conflict_count);
}

void job_json_describe(struct object out, const void *item)
{
    const struct control_job *job = item;
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct definition definition = {0};
    bool is_defined = job->definition.size && envelope_parse(job->definition, &envelope) == 0 &&
                      definition_decode(envelope.body, &arena, &definition) == 0;
    object_job(out, "name", job->job);
    object_count(out, "incarnation", is_defined ? definition.incarnation : job->incarnation);
    object_count(out, "version", is_defined ? definition.version : job->version);
    object_bool(out, "paused", job->paused);
    if (object_has(out, is_defined)) {
        describe_definition(out, &definition);
        describe_state(out, job);
    }
}
