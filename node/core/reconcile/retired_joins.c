#include "node/core/reconcile/retired_joins.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/calendar/calendar_trigger.h"
#include "node/calendar/join_window.h"
#include "node/calendar/trigger_error.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/jobs.h"
#include "node/core/reconcile/retired_schedules.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/local_cause.h"
#include "node/core/triggers/sources/open_joins.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/ledger/history_display_rows.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

const char *retired_joins_next(struct ingest *ingest, struct retired_item *item, const struct job *former)
{
    struct retired_joins *search = &item->joins;
    for (; search->trigger < item->trigger_count; search->trigger++) {
        const struct definition_trigger *trigger = &former->former->triggers[search->trigger];
        if (trigger->kind == DEFINITION_AFTER && trigger->all && search->upstream < trigger->job_count &&
            (search->upstream || !retired_causes_is_join_continued(ingest, former, search->trigger)))
            return trigger->jobs[search->upstream];
    }
    return NULL;
}

static int compare_with_cause(const void *element, const void *cause)
{
    return memcmp(&((const struct retired_joins_key *)element)->cause, cause, HASH_SIZE);
}

static struct retired_joins_key *get_key(struct retired_joins *search, const struct upstream_trigger *of,
                                         const struct upstream_result *result)
{
    const struct upstream_key key = upstream_key_of(of, result);
    const struct hash cause = upstream_join_cause(of, &key);
    size_t at = 0;
    if (!sorted_find(SORTED(search->keys, search->count, compare_with_cause), &cause, &at))
        *SORTED_INSERT(search->keys, search->count, search->capacity, at) =
            (struct retired_joins_key){.key = key, .cause = cause, .opened_ms = INT64_MAX};
    return &search->keys[at];
}

// Groups the results of the current upstream job by key. The history must be sorted.
static void add_results(struct ingest *ingest, struct retired_item *item, const struct upstream_trigger *of,
                        const struct history *history)
{
    struct retired_joins *search = &item->joins;
    const char *name = of->trigger->jobs[search->upstream];
    const struct job *job = jobs_find(ingest->jobs, name);
    const struct definition *definition = job && job->row ? jobs_definition(ingest->jobs, job) : NULL;
    const bool follows_task = item->is_per_node && definition && job->spec.is_per_node &&
                              jobs_runs_on(ingest->jobs, job, &ingest->self->id);
    const struct node_id target = follows_task ? ingest->self->id : (struct node_id){{0}};
    for (size_t i = history->count; i-- > 0;) {
        const struct history_item *row = &history->items[i];
        if (!node_id_equal(&row->key.target, &target) || strcmp(row->job, name) != 0)
            continue;
        const struct history_run *run = history_deciding_run(row);
        const struct upstream_result result = {
            .root = ledger_root_of(&row->root, row->key.due_ms),
            .status = run_task_of_history(definition, row, item->until_ms).status,
            .ended_ms = run && run->ended_ms ? run->ended_ms : row->at_ms};
        struct retired_joins_key *key = get_key(search, of, &result);
        key->has_own_task |= follows_task;
        if (!upstream_fits(of->trigger, result.status) || result.ended_ms > item->until_ms ||
            (!run && attempts_is_provisional(row->reason)) || key->fitting >> search->upstream & 1)
            continue;
        key->fitting |= 1U << search->upstream;
        key->opened_ms = MIN_OF(key->opened_ms, result.ended_ms);
        key->last_ms = MAX_OF(key->last_ms, result.ended_ms);
    }
    search->known_ms[search->upstream] =
        retired_causes_known_since_ms(ingest, name, history, RETIRED_JOINS_RUN_COUNT);
}

// Returns true if an upstream job certainly has no result for the key, and the join answers for that key.
static bool is_open(const struct ingest *ingest, const struct retired_joins *search,
                    const struct upstream_trigger *of, const struct retired_joins_key *key)
{
    const int64_t began_ms = key->key.root.time_ms ? key->key.root.time_ms : key->opened_ms;
    for (size_t i = 0; key->fitting && i < of->trigger->job_count; i++)
        if (!(key->fitting >> i & 1) && search->known_ms[i] <= began_ms &&
            joins_is_own_key(ingest->sources, of, &key->key, key->opened_ms, i))
            return true;
    return false;
}

// Returns the wall time before which the results concerned only other nodes, or 0.
static int64_t concerned_since_ms(const struct ingest *ingest, const struct retired_item *item,
                                  const struct job *former)
{
    const struct directory_node *self = directory_find(&ingest->self->directory, &ingest->self->id);
    if (!item->is_per_node || !self)
        return 0;
    const int64_t since_ms = MAX_OF(MAX_OF(item->since_ms, stamp_wall_ms(former->former->nodes_since)),
                                    directory_node_joined_ms(self));
    return since_ms > stamp_wall_ms(former->former->since) ? since_ms : 0;
}

static void add_causes(struct ingest *ingest, struct retired_item *item, const struct job *former,
                       const struct upstream_trigger *of)
{
    const struct retired_joins *search = &item->joins;
    const uint32_t all = (uint32_t)((UINT64_C(1) << of->trigger->job_count) - 1);
    const int64_t since_ms = concerned_since_ms(ingest, item, former);
    const bool may_be_local = item->is_per_node && !of->window &&
                              local_cause_find_origin(ingest->jobs, former, of->trigger, &ingest->self->id);
    for (const struct retired_joins_key *key = search->keys; key < search->keys + search->count; key++) {
        if (key->opened_ms < since_ms || (may_be_local && !key->key.root.time_ms && !key->has_own_task))
            continue;
        struct retired_cause cause = {.key = cause_key(ingest->sources, former, of->index, &key->cause),
                                      .root = key->key.root,
                                      .at_ms = key->last_ms};
        if (is_open(ingest, search, of, key)) {
            cause.at_ms = item->until_ms;
            cause.opened_ms = key->opened_ms;
        } else if (key->fitting != all ||
                   key->last_ms <= MAX_OF(item->since_ms, item->until_ms - RETIRED_MISSED_MS)) {
            continue; // a complete key counts too, in case no node was there to start its run
        }
        retired_causes_add(ingest, item, cause);
    }
}

void retired_joins_add(struct ingest *ingest, struct retired_item *item, const struct job *former,
                       const struct zone *zone, const struct history *history)
{
    struct retired_joins *search = &item->joins;
    const struct definition_trigger *trigger = &former->former->triggers[search->trigger];
    struct trigger *window = NULL;
    const bool is_valid = !window_is_set(trigger) ||
                          !window_compile(former->former, trigger, zone, &window, &(struct trigger_error){0});
    const struct upstream_trigger of = {item->job, trigger, search->trigger, window, item->since_ms};
    if (is_valid)
        add_results(ingest, item, &of, history);
    if (++search->upstream == trigger->job_count) {
        if (search->count)
            add_causes(ingest, item, former, &of);
        free(search->keys);
        *search = (struct retired_joins){.trigger = (uint16_t)(search->trigger + 1)};
    }
    trigger_free(window);
}
