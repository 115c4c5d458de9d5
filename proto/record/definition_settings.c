// definition_settings.c - what a definition's settings mean, with the defaults applied.
#include "proto/base/text.h"
#include "proto/record/definition.h"
#include "proto/record/features.h"
#include "proto/record/transient_job.h"
#include <string.h>

const char *definition_find_unmet_need(const struct definition *definition)
{
    const struct features features = features_of_build();
    return features_find_missing(&features, definition);
}

bool definition_is_service(const struct definition *definition)
{
    return definition->trigger_count && definition->triggers[0].restarts;
}

bool definition_is_ensured(const struct definition *definition)
{
    return definition->trigger_count && definition->triggers[0].kind == DEFINITION_ENSURE;
}

bool definition_has_releases(const struct definition *definition)
{
    return definition_is_service(definition) || definition_is_ensured(definition);
}

const struct definition_trigger *definition_find_stream(const struct definition *definition)
{
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (definition->triggers[i].kind == DEFINITION_STREAM)
            return &definition->triggers[i];
    return NULL;
}

int64_t definition_time_limit_ms(const struct definition *definition)
{
    if (definition->time_limit_ms)
        return (int64_t)definition->time_limit_ms;
    return definition_is_service(definition) ? DEFINITION_TIME_LIMIT_MS_NONE
                                             : DEFINITION_TIME_LIMIT_MS_DEFAULT;
}

uint32_t definition_parallel_count(const struct definition *definition)
{
    if (definition->max_parallel)
        return definition->max_parallel;
    return definition->busy == DEFINITION_BUSY_ALLOW ? LIMIT_PARALLEL_COUNT_MAX : 1;
}

int64_t definition_catch_up_ms(const struct definition *definition, int64_t period_ms)
{
    if (definition->catch_up == DEFINITION_CATCH_UP_NONE)
        return 0;
    if (definition->catch_up_within_ms)
        return (int64_t)definition->catch_up_within_ms;
    return definition->catch_up == DEFINITION_CATCH_UP_ALL
               ? DEFINITION_CATCH_UP_ALL_MS_DEFAULT
               : MIN_OF(period_ms, DEFINITION_CATCH_UP_MS_DEFAULT);
}

int64_t definition_upstream_window_ms(const struct definition *definition)
{
    // A run on every node awaits offline nodes for this long, and a rate would pile up results for as long.
    const bool is_bounded = definition->catch_up == DEFINITION_CATCH_UP_NONE ||
                            definition->catch_up_within_ms || definition->spread == DEFINITION_SPREAD_ALL ||
                            (definition->rate && definition->rate != DEFINITION_RATE_NONE);
    return is_bounded ? definition_catch_up_ms(definition, INT64_MAX) : DEFINITION_CATCH_UP_ALL_MS_DEFAULT;
}

uint32_t definition_rate(const struct definition *definition, const struct definition_trigger *trigger)
{
    if (definition->rate)
        return definition->rate;
    const bool is_open_to_nodes = trigger->kind == DEFINITION_EVENT &&
                                  trigger->from != DEFINITION_FROM_OPERATORS &&
                                  trigger != definition_webhook_trigger(definition);
    return is_open_to_nodes || trigger->kind == DEFINITION_MEMBER ? definition_default_rate(trigger)
                                                                  : DEFINITION_RATE_NONE;
}

uint32_t definition_rate_parts(const struct definition *definition)
{
    uint64_t total = 0;
    for (size_t i = 0; i < definition->trigger_count; i++)
        total += definition->triggers[i].kind >= DEFINITION_EVENT ? definition->rate : 0;
    return total && definition->rate != DEFINITION_RATE_NONE ? (uint32_t)((total - 1) / LIMIT_RATE_MAX) + 1
                                                             : 1;
}

uint32_t definition_default_rate(const struct definition_trigger *trigger)
{
    if (!trigger->throttle_ms)
        return DEFINITION_RATE_DEFAULT;
    return (uint32_t)(3600 * UINT64_C(1000) / MAX_OF(trigger->throttle_ms, UINT64_C(1000))) + 1;
}

const struct definition_trigger *definition_webhook_trigger(const struct definition *definition)
{
    for (size_t i = definition->webhook_position;
         definition->webhook.gateways && i < definition->trigger_count; i++)
        if (definition->triggers[i].kind == DEFINITION_EVENT)
            return &definition->triggers[i];
    return NULL;
}

struct hash definition_hash_token(const char *token)
{
    return hash_tagged("katydid-webhook-token-1", bytes_of_text(token));
}

bool definition_allows_name(const struct definition *definition, const char *node)
{
    for (size_t i = 0; i < definition->not_node_count; i++)
        if (strcmp(definition->not_nodes[i], node) == 0)
            return false;
    return !definition->node[0] || strcmp(definition->node, node) == 0;
}

bool definition_allows_workers(const struct definition *definition)
{
    for (size_t i = 0; definition->workers && i < definition->trigger_count; i++)
        if (definition->triggers[i].kind == DEFINITION_ALERT)
            return false;
    return definition->workers == DEFINITION_WORKERS_YES;
}

bool definition_selects(const struct definition *definition, const char *name, const struct labels *labels,
                        bool is_worker)
{
    return (!is_worker || definition_allows_workers(definition)) &&
           labels_cover(labels, &definition->where) && definition_allows_name(definition, name) &&
           label_selectors_allow(definition->selectors, definition->selector_count, name, labels);
}

bool definition_lets_any_peer_own(const struct definition *definition)
{
    return definition_allows_workers(definition) && !definition->node[0] &&
           definition->spread != DEFINITION_SPREAD_ALL;
}

bool definition_chooses_nodes(const struct definition *definition)
{
    return definition->node[0] || definition->where.count || definition->not_node_count ||
           definition->selector_count || definition->prefer[0] || definition->workers;
}

uint32_t definition_priority(const struct definition *definition)
{
    return definition->priority ? definition->priority - 1 : DEFINITION_PRIORITY_DEFAULT;
}

const char *definition_channel_name(const char *job)
{
    return text_after(job, DEFINITION_CHANNELS "/");
}

bool definition_needs_rollouts(const struct definition *definition)
{
    return definition->check || definition->stages.kind || definition->rolls_back;
}

bool definition_may_fall_back(const struct definition *current, const struct definition *fallback)
{
    if (definition_is_service(current) ? !definition_is_service(fallback)
                                       : !definition_is_ensured(current) || !definition_is_ensured(fallback))
        return false;
    const struct trigger_id own = trigger_id_at(current, 0), other = trigger_id_at(fallback, 0);
    return current->incarnation == fallback->incarnation && current->spread == fallback->spread &&
           own.number == other.number && own.schedule_version == other.schedule_version;
}

const char *definition_check_line(const struct definition *definition)
{
    // A final command delays the result, so only a check shows that the service has lasted through its trial.
    return !definition->check && definition->finally && definition_is_service(definition) ? ":"
                                                                                          : definition->check;
}

int64_t definition_check_limit_ms(const struct definition *definition)
{
    return definition->check_limit_ms ? (int64_t)definition->check_limit_ms : DEFINITION_CHECK_MS_DEFAULT;
}

uint64_t definition_finally_limit_ms(const struct definition *definition)
{
    if (!definition->finally)
        return 0;
    return definition->finally_limit_ms ? definition->finally_limit_ms : DEFINITION_FINALLY_MS_DEFAULT;
}

bool definition_lets_finish(const struct definition *current, const struct hash *id,
                            struct definition_due due, int64_t wall_ms)
{
    if (transient_is_job(current->name)) // one-off work is never edited
        return false;
    if (!hash_is_zero(&current->fallback) || (current->release && definition_is_service(current)))
        return hash_equal(&current->fallback, id);
    for (size_t i = 0; i < current->replaced_count; i++) {
        const int64_t edit_ms = current->replaced[i].until_ms;
        if (hash_equal(&current->replaced[i].id, id))
            return due.at_ms <= edit_ms && edit_ms <= wall_ms + LIMIT_STAMP_AHEAD_MS &&
                   (due.is_signed || edit_ms >= wall_ms - LIMIT_REPLACED_UNSIGNED_MS);
    }
    return false;
}

size_t definition_list_replaced(const struct definition *before, const struct hash *id, int64_t until_ms,
                                struct definition_replaced out[LIMIT_REPLACED_COUNT_MAX])
{
    size_t count = 0;
    out[count++] = (struct definition_replaced){*id, until_ms};
    for (size_t i = 0; i < before->replaced_count && count < LIMIT_REPLACED_COUNT_MAX; i++)
        if (before->replaced[i].until_ms > until_ms - LIMIT_ROLLOUT_MS_MAX) // no run waits longer
            out[count++] = (struct definition_replaced){before->replaced[i].id,
                                                        MIN_OF(before->replaced[i].until_ms, until_ms)};
    return count;
}

bool definition_has_each(const struct definition *definition)
{
    return definition->each.job != NULL;
}

uint32_t definition_item_count_max(const struct definition *definition)
{
    return definition->each.count_max ? definition->each.count_max : LIMIT_ITEM_COUNT_MAX;
}

static struct hash definition_hash(const char *tag, const struct definition *definition)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    definition_encode(definition, &body);
    return hash_tagged(tag, buffer_view(&body));
}

void definition_set_version(struct definition *definition, const struct definition *of)
{
    definition->incarnation = of->incarnation;
    definition->version = of->version;
    definition->stamp = of->stamp;
    definition->edited_from = of->edited_from;
    definition->nodes_since = of->nodes_since;
    definition->selections = of->selections;
    definition->selection_count = of->selection_count;
    definition->settles = of->settles;
    definition->settle_count = of->settle_count;
    definition->replaced = of->replaced;
    definition->replaced_count = of->replaced_count;
    definition->schedule_version = of->schedule_version;
    definition->since = of->since;
    definition->trigger_ids = of->trigger_ids;
    definition->trigger_id_count = of->trigger_id_count;
    definition->relaxed_since = of->relaxed_since;
    definition->webhook_position = of->webhook_position;
    definition->drops = of->drops;
    definition->drop_count = of->drop_count;
    definition->retry_since = of->retry_since;
    definition->release = of->release;
    definition->fallback = of->fallback;
    definition->source = of->source;
    definition->files.changes = of->files.changes;
    definition->authority_number = of->authority_number;
}

struct hash definition_content(const struct definition *definition)
{
    struct definition content = *definition;
    definition_set_version(&content, &(struct definition){0});
    return definition_hash("katydid-content-1", &content);
}

struct hash definition_schedule(const struct definition *definition)
{
    struct definition schedule = {
        .triggers = definition->triggers,
        .trigger_count = definition->trigger_count,
        .webhook.gateways = definition->webhook.gateways,
        .zone = definition->zone,
        .gap = definition->gap,
        .overlap = definition->overlap,
        .not_before_ms = definition->not_before_ms,
        .not_after_ms = definition->not_after_ms,
        .due_count = definition->due_count,
        .blackouts = definition->blackouts,
        .blackout_count = definition->blackout_count,
        .spread = definition->spread,
        .fanout = {.kind = definition->fanout.kind, .count = definition->fanout.count},
    };
    return definition_hash("katydid-schedule-1", &schedule);
}

struct hash definition_interface(const struct definition *definition)
{
    struct definition_trigger triggers[LIMIT_TRIGGER_COUNT_MAX];
    struct definition interface = {.triggers = triggers,
                                   .inputs = definition->inputs,
                                   .input_count = definition->input_count,
                                   .each = definition->each,
                                   .files.takes_upstream = definition->files.takes_upstream};
    memcpy(interface.node, definition->node, sizeof interface.node);
    for (size_t i = 0; i < definition->trigger_count; i++) {
        struct definition_trigger trigger = definition->triggers[i];
        trigger.quiet_ms = trigger.throttle_ms = 0;
        if (trigger.kind > DEFINITION_AT)
            triggers[interface.trigger_count++] = trigger;
    }
    return definition_hash("katydid-interface-1", &interface);
}

struct hash definition_pin(const struct definition *definition)
{
    return hash_tagged("katydid-pin-1", bytes_of_text(definition->node));
}
