// missed_tasks.c - records this node's missed tasks of jobs that run on every node.
//
// An event or run request may expire while a node is offline or cut off. That node never sees it, and only
// the other nodes' tasks show that there was a run. After contact is restored, the node therefore reads each
// job's latest runs from its replicas, and writes a skip record for each task that it can no longer start.
// From then on the task counts for the job's health like any other. For a job on many nodes, a sample
// of them takes the place of the replicas (job/node_sample.h).
#include "node/core/api/api.h"

#include "crdt/event_set.h"
#include "crdt/job_table.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/job/executor_placement.h"
#include "node/core/job/job_outcomes.h"
#include "node/core/job/jobs.h"
#include "node/core/job/node_sample.h"
#include "node/core/job/run_version.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/query/history_query.h"
#include "node/core/query/pending_answer.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/run/skip_writer.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/ledger/occurrence_id.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"

#include <stdio.h>

static answer_callback on_history;

enum {
    SYNC_MS = 15 * 1000,  // time for unexpired events and requests to arrive after a return
    RETRY_MS = 60 * 1000, // least delay before a pass is repeated because a replica did not answer
    // A pass begins once one in this many peers has come back into contact. In a large fleet, the return of
    // one node thus costs its own queries only.
    PEER_SHARE = 8,
    // The number of tasks that are read per job: this many per node, within bounds
    TASKS_PER_NODE = BOUND(16, 2),
    TASK_COUNT_MIN = BOUND(128, 2),
    TASK_COUNT_MAX = BOUND(1000, 8),
};

// Returns true if this node has started, woken up or regained contact with peers since the last pass began.
static bool has_returned(const struct api *api)
{
    const struct members *members = gossip_members(api->fleet->gossip);
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++)
        count += !members_is_self(members, members->nodes[i]) &&
                 members->nodes[i]->confirmed_ms > api->missed.returned_ms;
    return api->fleet->returned_ms > api->missed.returned_ms || count * PEER_SHARE >= members->count;
}

static bool is_own(const struct api *api, const struct job *job)
{
    return job && job->row && job->spec.is_per_node && !transient_is_job(job->name) &&
           jobs_runs_on(api->jobs, job, &api->self->id);
}

static uint32_t task_limit(const struct api *api)
{
    if (sample_population(api->jobs, jobs_find(api->jobs, api->missed.job)) > SAMPLE_POPULATION_MIN)
        return OWNER_REPLICA_COUNT * TASKS_PER_NODE;
    const size_t count = TASKS_PER_NODE * gossip_members(api->fleet->gossip)->count;
    return (uint32_t)MIN_OF(MAX_OF(count, (size_t)TASK_COUNT_MIN), (size_t)TASK_COUNT_MAX);
}

// Queries the pass's next job, or ends the pass.
static void query_next(struct api *api)
{
    struct api_missed *missed = &api->missed;
    size_t at = jobs_count_up_to(api->jobs, missed->job);
    while (at < api->jobs->count && !is_own(api, api->jobs->items[at]))
        at++;
    if (at == api->jobs->count) {
        const uint64_t now_ms = api->self->now_ms;
        missed->next_ms = missed->is_incomplete ? now_ms + RETRY_MS + (now_ms - missed->returned_ms) / 4 : 0;
        missed->is_incomplete = false;
        missed->job[0] = '\0';
        return;
    }
    snprintf(missed->job, sizeof missed->job, "%s", api->jobs->items[at]->name);
    missed->is_querying = true;
    const struct effect_query filter = {.kind = EFFECT_QUERY_RUNS,
                                        .job = missed->job,
                                        .until_ms = api->self->wall_ms,
                                        .limit = task_limit(api)};
    query_start(api->ingest, filter, QUERY_REPLICAS, on_history, api);
}

void api_missed_tick(struct api *api)
{
    struct api_missed *missed = &api->missed;
    const uint64_t now_ms = api->self->now_ms;
    if (!api->self->is_ready || missed->is_querying || !fleet_is_settled(api->fleet) ||
        fleet_is_out(api->fleet) || api->self->storage == EVENT_STORAGE_FAILED)
        return;
    if (!missed->job[0] && fleet_scan_is_due(api->fleet, &missed->check_ms) && has_returned(api)) {
        missed->returned_ms = now_ms;
        if (missed->next_ms <= now_ms || missed->next_ms > now_ms + SYNC_MS)
            missed->next_ms = now_ms + SYNC_MS;
    }
    if (missed->next_ms && now_ms >= missed->next_ms)
        query_next(api);
}

// Returns true if the task was for an event or run request that has expired. An event that an edit of the
// triggers has overtaken is left to reconcile/retired_causes.h for as long as it is known.
static bool has_expired(const struct api *api, const struct job *job, const struct history_item *task)
{
    const struct attempts_key *key = &task->key;
    if (key->trigger == OCCURRENCE_RUN_REQUEST && !key->due_ms)
        return !table_find_run_request(&api->self->table, &(struct record_id){key->cause}) ||
               api->self->wall_ms > api_run_deadline_ms(api, task);
    if (!attempts_is_event(key) || run_version_trigger_kind(api->jobs, job, key) != DEFINITION_EVENT)
        return false;
    const struct event_set_item *event = event_set_find(&api->self->events, &key->cause);
    return !event || (event->expires_ms <= api->self->wall_ms && run_version_is_of_schedule(job, key));
}

// Returns true if one of this node's skip records with a count covers the event (triggers/dropped_causes.h).
static bool is_counted(const struct history *history, const struct history_item *task)
{
    for (const struct history_item *row = history->items; row < history->items + history->count; row++)
        if (hash_is_zero(&row->key.cause) && node_id_equal(&row->key.target, &task->key.target) &&
            row->key.schedule_version == task->key.schedule_version &&
            row->key.trigger == task->key.trigger && row->key.due_ms <= task->root.time_ms &&
            task->root.time_ms <= row->last_due_ms)
            return true;
    return false;
}

// The record stays out of the attempt table, so the task still starts if its event was merely slow to arrive.
static void write_missed(struct api *api, struct job *job, const struct history_item *task)
{
    const bool is_retry = !hash_equal(&task->root.cause, &task->key.cause); // its root is older
    const struct ledger_skip skip = {.occurrence = jobs_occurrence(job, &task->key),
                                     .root = task->root,
                                     .triggered_ms = task->root.time_ms && !is_retry ? task->root.time_ms
                                                                                     : history_time_ms(task),
                                     .count = 1,
                                     .status = LEDGER_MISSED,
                                     .reason = REASON_CONST(EXPIRED_WHILE_OFFLINE)};
    skip_write(api->runs, job, skip, (struct skip_options){.is_inferred = true});
}

// Returns true if the row records a run that expired while all its nodes were offline (unstarted_runs.c),
// and lacks a task that this node owed.
static bool lacks_own_task(const struct api *api, const struct job *job, const struct history_item *run)
{
    return node_id_is_zero(&run->key.target) && reason_code(run->reason) == REASON_EXPIRED_WHILE_OFFLINE &&
           !FIND_BY(run + 1, run->task_count, key.target, &api->self->id) &&
           cause_earliest_ms(api->jobs, job) <= run->root.time_ms &&
           placement_allows(api->jobs, &run->key, &api->self->id);
}

static void record_missed(struct api *api, struct answer *answer, struct job *job)
{
    struct history *history = &answer->history;
    const uint32_t limit = task_limit(api);
    history_sort(history);
    // Beyond the limit and below the low-water mark, the replies may lack the record of a task that ran
    const int64_t since_ms = MAX_OF(history->count >= limit ? history_time_ms(&history->items[limit - 1]) : 0,
                                    answer->history_end.deleted_ms);
    bool is_any_over = false; // grouping adds a row for each node and run, so it is avoided where possible
    for (size_t i = 0; i < history->count; i++)
        is_any_over = is_any_over || has_expired(api, job, &history->items[i]);
    if (!is_any_over)
        return;
    api_group_history(api, answer, history, NULL);
    for (const struct history_item *row = history->items; row < history->items + history->count; row++) {
        struct history_item task = *row;
        task.key.target = api->self->id;
        const bool is_absent =
            row->is_derived ? node_id_equal(&row->key.target, &api->self->id) : lacks_own_task(api, job, row);
        if (is_absent && task.incarnation == job->incarnation && history_time_ms(row) > since_ms &&
            !attempts_is_known(&job->attempts, &task.key) && has_expired(api, job, &task) &&
            !is_counted(history, &task))
            write_missed(api, job, &task);
    }
}

static void on_history(void *context, struct answer *answer)
{
    struct api *api = context;
    struct job *job = jobs_find(api->jobs, answer->job);
    api->missed.is_querying = false;
    api->missed.is_incomplete |= answer->unreachable_count > 0;
    if (is_own(api, job))
        record_missed(api, answer, job);
}
