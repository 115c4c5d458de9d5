#include "node/ledger/definition_validator.h"

#include <string.h>

#include "node/calendar/due_times.h"
#include "node/calendar/join_window.h"
#include "node/ledger/guarantee.h"
#include "proto/record/step_values.h"

static bool check_join(const struct definition *definition, const struct definition_trigger *trigger,
                       struct trigger_error *ret_error)
{
    struct trigger *window = NULL;
    for (size_t i = 0; i < trigger->job_count; i++)
        if (strpbrk(trigger->jobs[i], "*?"))
            return trigger_error_set(
                ret_error, 0, "waiting for all upstream jobs requires exact job names, but `%s` is a pattern",
                trigger->jobs[i]);
    if (window_is_set(trigger) && window_compile(definition, trigger, zone_utc(), &window, ret_error))
        return false;
    trigger_free(window);
    return true;
}

bool validator_check_trigger(const struct definition *definition, size_t index,
                             struct trigger_error *ret_error)
{
    const struct definition_trigger *trigger = &definition->triggers[index];
    if (trigger->kind == DEFINITION_AFTER && trigger->all)
        return check_join(definition, trigger, ret_error);
    struct definition plain = *definition;
    struct due *due = NULL;
    plain.blackout_count = 0; // validator_find_conflict() checks them once for all triggers
    const int outcome = due_open(&plain, index, zone_utc(), &due, ret_error);
    due_free(due);
    return outcome != DUE_REFUSED;
}

static const char *check_command(const struct definition *definition)
{
    if (!definition->argument_count && !definition->shell && !definition->script)
        return "no command: set run, shell or script";
    if (definition->argument_count && definition->shell)
        return "run and shell cannot be used together";
    if (definition_is_service(definition) && definition->retry_times)
        return "`restart: always` repeats a failed command by itself; remove `retry`";
    return NULL;
}

static bool has_local_trigger(const struct definition *definition)
{
    return due_count_kind(definition, DEFINITION_BOOT) || due_count_kind(definition, DEFINITION_FILE);
}

static const char *check_ensure(const struct definition *definition)
{
    if (definition->trigger_count > 1 && due_count_kind(definition, DEFINITION_ENSURE))
        return "a job with `ensure` cannot have another trigger";
    if (definition_is_ensured(definition) &&
        (definition->fanout.kind || definition->spread != DEFINITION_SPREAD_ALL))
        return "with `ensure` each node runs the job by itself, so `shards` and `spread` do not apply";
    if (definition->rolls_back && !definition_is_ensured(definition))
        return "`rollback` requires `ensure`; a service always goes back to its last good version";
    return NULL;
}

static const char *check_fanout(const struct definition *definition)
{
    const enum spread_kind kind = definition->fanout.kind;
    const bool has_releases = definition_has_releases(definition);
    if (definition->stages.kind && (definition->stages.kind != SPREAD_ROLLING || !has_releases ||
                                    definition->spread != DEFINITION_SPREAD_ALL))
        return "only a service on all nodes or a job with `ensure` gets its versions in stages";
    if (!kind)
        return NULL;
    if (definition_has_each(definition) && definition->guarantee == DEFINITION_AT_MOST_ONCE)
        return "a job with `each` cannot be at-most-once; `on_lost: report` keeps lost tasks from being "
               "repeated";
    if (kind != SPREAD_SHARDS && kind != SPREAD_TASKS && definition->node[0])
        return "the job runs on several nodes, but `node` names one node; select them with `where`";
    if (has_local_trigger(definition) || due_count_kind(definition, DEFINITION_MEMBER))
        return "a boot, file or member trigger cannot start a sharded, multi-node or rolling run; move the "
               "trigger to another job and depend on that job";
    if (kind != SPREAD_TASKS && strcmp(definition->zone, "local") == 0)
        return "`zone: local` gives each node its own due times, but a sharded, multi-node or rolling run "
               "needs the same times on all nodes; name a zone";
    if (definition_find_stream(definition) && kind == SPREAD_ROLLING)
        return "an edit of a job with `stream` reaches all nodes at once; `rolling` needs `restart` or "
               "`ensure`";
    if (definition_find_stream(definition) || definition_is_service(definition))
        return "a job with `stream` or `restart` cannot split its runs into tasks; use `spread: all`";
    return NULL;
}

static const char *check_placement(const struct definition *definition)
{
    if (definition->node[0] && !definition_allows_name(definition, definition->node))
        return "`node` names a node that `not_node` excludes; remove one of them";
    if (definition->node[0] || definition->spread == DEFINITION_SPREAD_ALL)
        return NULL;
    if (strcmp(definition->zone, "local") == 0)
        return "`zone: local` needs `spread: all` or `node`, to determine which node's zone applies";
    if (definition_find_stream(definition))
        return "a stream needs `spread: all` or `node`, to determine where its command runs";
    if (has_local_trigger(definition))
        return "a boot or file trigger needs `spread: all` or `node`, because it is local to a node";
    return NULL;
}

struct reason validator_find_conflict(const struct definition *definition)
{
    const struct reason obstacle = guarantee_find_obstacle(definition);
    if (obstacle.packed[0])
        return obstacle;
    // Nodes see events in different orders, so they would disagree on which runs are within the count.
    if (definition->due_count && !due_count_calendars(definition))
        return reason_make(REASON_COUNT_WITHOUT_SCHEDULE);
    const char *const problems[] = {check_command(definition), check_ensure(definition),
                                    check_fanout(definition), check_placement(definition)};
    for (size_t i = 0; i < COUNT_OF(problems); i++)
        if (problems[i])
            return reason_make(REASON_DEFINITION_INVALID, problems[i]);
    struct trigger_error error;
    struct due *limits = NULL;
    if (due_open_limits(definition, zone_utc(), &limits, &error) == DUE_REFUSED)
        return reason_make(REASON_DEFINITION_INVALID, error.text);
    due_free(limits);
    return (struct reason){0};
}

struct reason validator_check(const struct definition *definition)
{
    struct trigger_error error;
    if (definition_find_unmet_need(definition))
        return (struct reason){0};
    if (definition->incarnation == INT64_MAX)
        return reason_make(REASON_DEFINITION_INVALID,
                           "its record was crafted so that it cannot be "
                           "deleted; `katydid key revoke` removes it with its signer's key");
    if (definition->version == INT64_MAX)
        return reason_make(REASON_DEFINITION_INVALID, "its version number is the highest possible");
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (!validator_check_trigger(definition, i, &error))
            return reason_make(REASON_TRIGGER_INVALID, i + 1, error.text);
    return validator_find_conflict(definition);
}

const char *validator_find_unused(const struct definition *definition)
{
    const bool is_bound = definition->node[0] || definition->spread == DEFINITION_SPREAD_ALL ||
                          definition->fanout.kind == SPREAD_ROLLING;
    const bool has_events =
        definition_find_stream(definition) || due_count_kind(definition, DEFINITION_EVENT);
    if (definition->prefer[0] && is_bound)
        return "`prefer` has no effect with `node`, `spread: all` or `rolling`; remove it";
    if (definition->prefer[0] && !definition_allows_name(definition, definition->prefer))
        return "`prefer` names a node that `not_node` excludes; remove one of them";
    if (definition->retry_on && !definition->retry_times)
        return "`retry_on: other` has no effect without retries; add `retry`";
    if (definition->retry_on && is_bound)
        return "`retry_on: other` conflicts with `node`, `spread: all` and `rolling`, which tie a run to its "
               "node";
    if (definition->rate && !has_events && !due_count_kind(definition, DEFINITION_AFTER) &&
        !due_count_kind(definition, DEFINITION_MEMBER))
        return "setting `rate` requires an event, stream, after or member trigger";
    if (definition->event_input && !has_events)
        return "`stdin: event` requires an event trigger or a stream";
    return NULL;
}

struct reason validator_check_list(const struct definition *definition, const struct values_list *list)
{
    const struct definition_each *each = &definition->each;
    const uint32_t limit = definition_item_count_max(definition);
    if (!list->content.size_bytes)
        return reason_make(REASON_LIST_MISSING, each->job, each->key);
    return list->count > limit ? reason_make(REASON_LIST_TOO_LONG, each->key, each->job, list->count, limit)
                               : (struct reason){0};
}
