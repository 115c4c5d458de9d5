// retired_joins.c - finds the keys that a join left behind when its schedule was replaced or deleted, from
// the history of its upstream jobs.
//
// The list of open keys (triggers/sources/stored_joins.h) has only those that a running replica has seen
// open. The upstream jobs' records show the others, whenever they were written. The node that cleans up after
// the schedule queries the fleet for each upstream job in turn, and groups the results by key. The keys
// become causes (retired_causes.c), which get a skip record unless the join has a record for them.
#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/calendar/calendar_trigger.h"
#include "node/calendar/join_window.h"
#include "node/calendar/trigger_error.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/jobs.h"
#include "node/core/reconcile/inquiry_rule.h"
#include "node/core/reconcile/retired_schedules.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/local_cause.h"
#include "node/core/triggers/sources/open_joins.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"

#include <stdio.h>
#include <string.h>

struct found_key {
    struct upstream_key key;
    struct hash cause;
    int64_t opened_ms; // wall time at which the first result ended
    int64_t first_ms;  // the same for the upstream job that is being read, or 0
    int64_t last_ms;   // wall time at which the last upstream job got its first result
    uint32_t fitting;  // bit set of the upstream jobs that have a result with the awaited outcome
    bool has_own_task; // an upstream job on every node has a task with this key on this node
};

struct search {              // the inquiry's detail
    char job[NAME_JOB_SIZE]; // the job that is being read: each upstream job, and then the join's own
    uint8_t upstream;        // its index
    int64_t known_ms[LIMIT_UPSTREAM_COUNT_MAX]; // per upstream job: the wall time before which runs may be
                                                // deleted
    struct found_key *keys;                     // the inquiry's list, sorted by cause
    size_t count, capacity;
};

static int compare_with_cause(const void *element, const void *cause)
{
    return memcmp(&((const struct found_key *)element)->cause, cause, HASH_SIZE);
}

static struct found_key *get_key(struct search *search, const struct upstream_trigger *of,
                                 const struct upstream_result *result)
{
    const struct upstream_key key = upstream_key_of(of, result);
    const struct hash cause = upstream_join_cause(of, &key);
    size_t at = 0;
    if (!sorted_find(SORTED(search->keys, search->count, compare_with_cause), &cause, &at))
        *SORTED_INSERT(search->keys, search->count, search->capacity, at) =
            (struct found_key){.key = key, .cause = cause, .opened_ms = INT64_MAX};
    return &search->keys[at];
}

// Groups the results of the current upstream job by key. The history must be sorted.
static void add_results(struct ingest *ingest, struct retired_item *item, const struct upstream_trigger *of,
                        const struct history *history, struct search *search)
{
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
        struct found_key *key = get_key(search, of, &result);
        key->has_own_task |= follows_task;
        if (!upstream_fits(of->trigger, result.status) || result.ended_ms > item->until_ms ||
            (!run && attempts_is_provisional(row->reason)))
            continue;
        key->fitting |= 1U << search->upstream;
        key->opened_ms = MIN_OF(key->opened_ms, result.ended_ms);
        key->first_ms = key->first_ms ? MIN_OF(key->first_ms, result.ended_ms) : result.ended_ms;
    }
}

// Returns true if an upstream job certainly has no result for the key, and the join answers for that key.
static bool is_open(const struct ingest *ingest, const struct search *search,
                    const struct upstream_trigger *of, const struct found_key *key)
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

static void add_causes(struct ingest *ingest, const struct retired_view *view, const struct search *search,
                       const struct upstream_trigger *of)
{
    const struct retired_item *item = view->item;
    const struct job *former = &view->job;
    const uint32_t all = (uint32_t)((UINT64_C(1) << of->trigger->job_count) - 1);
    const int64_t since_ms = concerned_since_ms(ingest, item, former);
    const bool may_be_local = item->is_per_node && !of->window &&
                              local_cause_find_origin(ingest->jobs, former, of->trigger, &ingest->self->id);
    for (const struct found_key *key = search->keys; key < search->keys + search->count; key++) {
        if (key->opened_ms < since_ms || (may_be_local && !key->key.root.time_ms && !key->has_own_task))
            continue;
        const struct attempts_key run = cause_key(ingest->sources, former, of->index, &key->cause);
        struct inquiry_cause cause = {.root = key->key.root, .at_ms = key->last_ms};
        if (is_open(ingest, search, of, key)) {
            cause.at_ms = item->until_ms;
            cause.since_ms = key->opened_ms;
        } else if (key->fitting != all || key->last_ms <= item->since_ms) {
            continue; // a complete key counts too, in case no node was there to start its run
        }
        retired_causes_add(ingest, view, &run, cause);
    }
}

// Drops the keys that have run, which are most, so that they need no inquiry of their own.
static void drop_started(struct search *search, const struct ledger_occurrence *of,
                         const struct history *history)
{
    for (size_t i = 0, at; i < history->count; i++)
        if (history->items[i].run_count && node_id_equal(&history->items[i].key.target, &of->target) &&
            sorted_find(SORTED(search->keys, search->count, compare_with_cause), &history->items[i].key.cause,
                        &at))
            search->keys[at].fitting = 0;
}

static enum inquiry_next_step ask(struct api *api, struct inquiry *inquiry, struct inquiry_query *query)
{
    CLEANUP(retired_view_deinit) struct retired_view view = {0};
    if (retired_view_init(&view, api->ingest, &inquiry->subject) ||
        view.item->is_closed[inquiry->subject.trigger])
        return INQUIRY_SETTLED;
    if (!inquiry->step && inquiry_next(api->self, INQUIRY_CAUSE, view.job.name, NULL))
        return INQUIRY_WAIT; // another version of the job may be about to record the same keys
    struct search *search = inquiry->detail =
        inquiry->detail ? inquiry->detail : base_alloc(1, sizeof *search);
    const struct definition_trigger *trigger = &view.definition.triggers[inquiry->subject.trigger];
    snprintf(search->job, sizeof search->job, "%s",
             search->upstream < trigger->job_count ? trigger->jobs[search->upstream] : view.job.name);
    query->filter = inquiry_page(inquiry, search->job, view.item->until_ms);
    return INQUIRY_ASK;
}

static void end_upstream(const struct api *api, struct search *search, const struct answer *answer)
{
    for (size_t i = 0; i < search->count; i++) {
        search->keys[i].last_ms = MAX_OF(search->keys[i].last_ms, search->keys[i].first_ms);
        search->keys[i].first_ms = 0;
    }
    search->known_ms[search->upstream++] =
        MAX_OF(jobs_retention(api->jobs, search->job).since_ms, answer->history_end.deleted_ms + 1);
}

static enum inquiry_next_step judge(struct api *api, struct inquiry *inquiry, struct answer *answer)
{
    CLEANUP(retired_view_deinit) struct retired_view view = {0};
    struct search *search = inquiry->detail;
    struct trigger *window = NULL;
    if (retired_view_init(&view, api->ingest, &inquiry->subject))
        return INQUIRY_SETTLED;
    const struct definition_trigger *trigger = &view.definition.triggers[inquiry->subject.trigger];
    if (window_is_set(trigger) &&
        window_compile(&view.definition, trigger, view.zone, &window, &(struct trigger_error){0}))
        return INQUIRY_SETTLED;
    const struct upstream_trigger of = {view.job.name, trigger, inquiry->subject.trigger, window,
                                        view.item->since_ms};
    const bool is_upstream = search->upstream < trigger->job_count,
               has_more = inquiry_turn_page(inquiry, &answer->history);
    if (is_upstream)
        add_results(api->ingest, view.item, &of, &answer->history, search);
    else
        drop_started(search, &inquiry->subject, &answer->history);
    inquiry->list = search->keys;
    if (!has_more && is_upstream)
        end_upstream(api, search, answer);
    else if (!has_more && search->count)
        add_causes(api->ingest, &view, search, &of);
    trigger_free(window);
    return has_more || is_upstream ? INQUIRY_ASK : INQUIRY_SETTLED;
}

const struct inquiry_rule ENDED_JOIN_RULE = {ask,
                                             judge,
                                             .patience_count = 1,
                                             .parallel_count = 1,
                                             .wait_min_ms = 2000,
                                             .wait_max_ms = RETIRED_NEXT_MS};
