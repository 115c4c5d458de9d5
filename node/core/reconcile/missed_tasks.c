// missed_tasks.c - records this node's missed tasks of jobs that run on every node.
//
// An event or run request may expire while a node is offline or cut off. That node never sees it, and only
// the other nodes' tasks show that there was a run. After contact is restored, the node therefore reads each
// job's runs from its replicas, and writes a skip record for each task that it can no longer start.
// From then on the task counts for the job's health like any other. For a job on many nodes, a sample
// of them takes the place of the replicas (job/node_sample.h).

#include "crdt/event_set.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/deliveries/inbox_upkeep.h"
#include "node/core/event.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/executor_placement.h"
#include "node/core/job/jobs.h"
#include "node/core/job/run_version.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/reconcile/inquiry_rule.h"
#include "node/core/runs/run_tally.h"
#include "node/core/state/self.h"
#include "node/core/triggers/event_trigger.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"

enum {
    RETRY_MS = 60 * 1000, // least delay before a pass is repeated because a replica did not answer
    // A pass begins once one in this many peers has come back into contact. In a large fleet, the return of
    // one node thus costs its own queries only.
    PEER_SHARE = 8,
};

// Returns true if this node has started, woken up or regained contact with peers since the last pass began.
static bool has_returned(const struct ingest *ingest)
{
    const struct members *members = gossip_members(ingest->fleet->gossip);
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++)
        count += !members_is_self(members, members->nodes[i]) &&
                 members->nodes[i]->confirmed_ms > ingest->self->inquiries.survey.returned_ms;
    return ingest->fleet->returned_ms > ingest->self->inquiries.survey.returned_ms ||
           count * PEER_SHARE >= members->count;
}

static bool is_own(const struct ingest *ingest, const struct job *job)
{
    return job && job->row && job->spec.is_per_node && !transient_is_job(job->name) &&
           jobs_runs_on(ingest->jobs, job, &ingest->self->id);
}

void missed_tasks_survey(struct ingest *ingest)
{
    if (!has_returned(ingest))
        return;
    ingest->self->inquiries.survey.returned_ms = ingest->self->now_ms;
    JOBS_FOR_EACH (i, ingest->jobs) {
        if (!is_own(ingest, ingest->jobs->items[i]))
            continue;
        const struct ledger_occurrence subject = inquiry_about(ingest->jobs->items[i]->name);
        inquiry_open(ingest->self, INQUIRY_OWN_TASKS, &subject, INQUIRY_SYNC_MS, 0);
    }
}

// Returns true if the task was for an event or run request that has expired. So has an event whose trigger is
// gone.
static bool has_expired(const struct ingest *ingest, const struct job *job, const struct history_item *task)
{
    const struct attempts_key *key = &task->key;
    if (run_kind_of_key(key) == RUN_MANUAL)
        return !jobs_find_request(ingest->jobs, &key->cause) ||
               ingest->self->wall_ms > tally_deadline_ms(ingest, task);
    if (run_kind_of_key(key) != RUN_EVENT ||
        run_version_trigger_kind(ingest->jobs, job, key) != DEFINITION_EVENT)
        return false;
    const struct event_set_item *event = event_set_find(&ingest->self->events, &key->cause);
    return !event || event->expires_ms <= ingest->self->wall_ms || !run_version_is_of_schedule(job, key);
}

static void note_missed(struct ingest *ingest, const struct job *job, const struct history_item *task)
{
    const bool is_retry = !hash_equal(&task->root.cause, &task->key.cause); // its root is older
    const struct ledger_occurrence run = jobs_occurrence(job, &task->key);
    const struct inquiry_cause cause = {
        .root = task->root,
        .at_ms = task->root.time_ms && !is_retry ? task->root.time_ms : history_time_ms(task),
        .since_ms = history_time_ms(task),
        .expires_ms = MIN_OF(history_time_ms(task), ingest->self->wall_ms), // at the earliest
        .status = LEDGER_MISSED,
        .condition = INQUIRY_IF_NOT_HERE,
        .origin = INQUIRY_EXPIRED};
    inquiry_open_cause(ingest->self, &run, &cause, REASON_CONST(EXPIRED_WHILE_OFFLINE), 0);
}

// Returns true if the row records an expired run (unstarted_runs.c) and lacks a task that this node owed, or
// if it is such a task that another node may have recorded.
static bool lacks_own_task(const struct ingest *ingest, const struct job *job, const struct history_item *run)
{
    if (reason_code(run->reason) != REASON_EXPIRED_WHILE_OFFLINE)
        return false;
    if (node_id_equal(&run->key.target, &ingest->self->id))
        return ledger_root_is_targeted(&run->root);
    return run_target_of(&run->key.target) == RUN_ANY_NODE &&
           !FIND_BY(run + 1, run->task_count, key.target, &ingest->self->id) &&
           cause_earliest_ms(ingest->jobs, job) <= run->root.time_ms &&
           placement_allows(ingest->jobs, &run->key, &ingest->self->id);
}

// Returns true if the page has a caused run in which this node took no part before its return. Its absence
// may then reach further back.
static bool examine_page(struct ingest *ingest, struct answer *answer, const struct job *job,
                         const struct inquiry *inquiry)
{
    const int64_t returned_ms =
        ingest->self->wall_ms - (int64_t)(ingest->self->now_ms - inquiry->woken_ms) - INQUIRY_SYNC_MS;
    struct history *history = &answer->history;
    bool is_any_over = false, has_caused = false, was_present = false, was_absent = false;
    for (size_t i = 0; i < history->count; i++) {
        const struct history_item *row = &history->items[i];
        is_any_over = is_any_over || has_expired(ingest, job, row);
        has_caused |= !row->key.due_ms;
        // The pass that wrote such a record may have been cut short
        was_absent |= node_id_equal(&row->key.target, &ingest->self->id) &&
                      reason_code(row->reason) == REASON_EXPIRED_WHILE_OFFLINE;
        was_present |= !row->key.due_ms && node_id_equal(&row->key.target, &ingest->self->id) &&
                       history_time_ms(row) < returned_ms && history_time_ms(row) >= inquiry->page_ms;
    }
    if (is_any_over) // grouping adds a row for each run, so it is avoided where possible
        tally_group_own(ingest, answer);
    for (size_t i = 0; is_any_over && i < history->count; i++) {
        const struct history_item *row = &history->items[i];
        struct history_item task = *row;
        task.key.target = ingest->self->id;
        const bool is_absent = row->is_derived ? node_id_equal(&row->key.target, &ingest->self->id)
                                               : lacks_own_task(ingest, job, row);
        if (is_absent && task.incarnation == job->incarnation &&
            history_time_ms(row) > answer->history_end.deleted_ms && has_expired(ingest, job, &task)) {
            note_missed(ingest, job, &task);
            // Nodes whose throttles are out of step lack each other's runs on every page
            was_absent |= !event_trigger_throttle_ms(ingest->jobs, job, &task.key);
        }
    }
    return was_absent || (has_caused && !was_present);
}

static enum inquiry_next_step ask(struct ingest *ingest, struct inquiry *inquiry, struct inquiry_query *query)
{
    const struct job *job = jobs_find(ingest->jobs, inquiry->subject.job);
    if (!is_own(ingest, job))
        return INQUIRY_SETTLED;
    if (inbox_upkeep_has_open(&ingest->sources->deliveries, job))
        return INQUIRY_WAIT;
    *query = (struct inquiry_query){inquiry_page(inquiry, job->name, ingest->self->wall_ms), QUERY_REPLICAS};
    query->filter.since_ms = cause_earliest_ms(ingest->jobs, job);
    return INQUIRY_ASK;
}

static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    const struct job *job = jobs_find(ingest->jobs, answer->job);
    const bool has_more = inquiry_turn_page(inquiry, &answer->history);
    if (is_own(ingest, job) && examine_page(ingest, answer, job, inquiry) && has_more)
        return INQUIRY_ASK;
    return answer->unreachable_count ? INQUIRY_WAIT : INQUIRY_SETTLED;
}

const struct inquiry_rule OWN_TASKS_RULE = {ask,
                                            judge,
                                            .parallel_count = 1,
                                            .interval_ms = 1000,
                                            .wait_min_ms = RETRY_MS,
                                            .wait_max_ms = EVIDENCE_WAIT_MS};
