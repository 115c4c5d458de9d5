// unstarted_runs.c - records the expired events and run requests that no owner is responsible for.
//
// That is the case if all nodes of a job that runs on every node were offline or replaced by an edit, or if
// an edit has added or removed `--spread all` after a run request (job/run_version.h). The job's first
// replica then has a skip record written for each such cause that has none (unrecorded_causes.c). A request
// that names its nodes gets a record for each task instead, because the other nodes owe nothing.
//
// A cause that expired while this node was offline may be known nowhere else, whatever the kind of job. So
// every node asks about those when it returns.

#include "crdt/directory_node.h"
#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/core/scheduling/backlog/backlog_review.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/triggers/event_trigger.h"
#include "node/core/scheduling/triggers/manual_runs.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/sorted_array.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>

enum {
    LATE_MS =
        120 * 1000, // a cause that is examined this long after its expiry has been dropped by other nodes
    TURN_MS = 10,   // per peer and query; all returning peers together send 100 queries a second
};

struct unrecorded {
    uint64_t job_index; // must be the first member
    uint64_t cause_count;
};

struct pass {
    struct ingest *ingest;
    uint64_t turn_ms;               // delay of the next query that this node cannot answer itself
    struct share_accounts examined; // see inquiry_admit()
    struct unrecorded *unrecorded;  // owned; sorted. The jobs with causes that were not examined.
    size_t unrecorded_count, unrecorded_capacity;
};

struct expired {
    struct attempts_key key;
    int64_t at_ms, expires_ms; // wall times of the event or request
    bool is_overtaken;         // by an edit of the placement
    bool lacks_nodes;          // no node owes a task in it
};

// Returns true if this node did not see the wall time `expires_ms` pass.
static bool is_unseen(const struct ingest *ingest, int64_t expires_ms)
{
    return expires_ms < ingest->self->wall_ms - LATE_MS ||
           inquiry_was_offline(ingest, &ingest->self->id, expires_ms);
}

static struct inquiry_cause describe(const struct ingest *ingest, const struct job *job,
                                     const struct expired *cause)
{
    return (struct inquiry_cause){.root = cause_root(ingest->sources, job, &cause->key),
                                  .at_ms = cause->at_ms,
                                  .since_ms = cause->at_ms,
                                  .expires_ms = cause->expires_ms,
                                  .status = LEDGER_MISSED,
                                  .condition = INQUIRY_IF_NOWHERE,
                                  .origin = is_unseen(ingest, cause->expires_ms) ? INQUIRY_UNSEEN
                                                                                 : INQUIRY_EXPIRED};
}

// Returns the delay of an inquiry. After an outage, edits and records have yet to arrive.
static uint64_t take_turn(struct pass *pass, const struct job *job, const struct inquiry_cause *cause)
{
    if (cause->origin != INQUIRY_UNSEEN)
        return 0;
    if (job->evidence.replica_ms)
        return EVIDENCE_SYNC_MS;
    pass->turn_ms += TURN_MS * gossip_members(pass->ingest->fleet->gossip)->count;
    return EVIDENCE_SYNC_MS + pass->turn_ms;
}

static void inquire(struct pass *pass, const struct job *job, const struct expired *expired)
{
    struct ingest *ingest = pass->ingest;
    const struct ledger_occurrence run = jobs_occurrence(job, &expired->key);
    struct inquiry_cause cause = describe(ingest, job, expired);
    if (attempts_is_handled(&job->attempts, &expired->key))
        return;
    if (fleet_is_worker(ingest->fleet, &ingest->self->id))
        cause.condition = INQUIRY_IF_NOT_HERE;
    const struct reason reason =
        expired->lacks_nodes
            ? task_nodes_explain(ingest->jobs, job)
            : reason_make(expired->is_overtaken ? REASON_VERSION_UNUSABLE : REASON_EXPIRED_WHILE_OFFLINE);
    inquiry_open_cause(ingest->self, &run, &cause, reason.packed, take_turn(pass, job, &cause));
    inquiry_charge(ingest->self, inquiry_find(ingest->self, INQUIRY_CAUSE, &run), &job->spec.signer);
}

// Opens the inquiries for which this peer is responsible. If all nodes of a per-node job were offline, they
// are not ranked, because one that has just returned lacks the cause.
static void examine(struct pass *pass, const struct job *job, struct expired cause)
{
    const struct ingest *ingest = pass->ingest;
    AUTO_FREE struct node_id *absent = NULL;
    size_t count = 0, capacity = 0;
    struct owner_rank rank = {0};
    const bool is_late = is_unseen(ingest, cause.expires_ms);
    cause.lacks_nodes = job->spec.is_per_node && task_nodes_are_gone(ingest->jobs, job, cause.at_ms);
    const bool is_shared =
        !cause.is_overtaken && !cause.lacks_nodes && run_target_of(&cause.key.target) == RUN_ANY_NODE;
    for (const struct directory_node *node = NULL;
         !is_late && job->spec.is_per_node &&
         (node = task_nodes_next(ingest->jobs, job, cause.at_ms, node));) {
        if (!inquiry_was_offline(ingest, &node->id, cause.expires_ms)) {
            count = 0;
            break;
        }
        *APPEND(absent, count, capacity) = node->id;
    }
    if (!is_late)
        owner_rank(ingest->jobs, job, absent, count, &rank);
    if (!is_late && !node_id_equal(&rank.nodes[0], &ingest->self->id))
        return;
    cause.is_overtaken &= !count; // the outage is the better explanation
    if (is_late || count || !is_shared)
        inquire(pass, job, &cause);
}

// Examines the tasks that the request's nodes cannot record themselves.
static void examine_tasks(struct pass *pass, const struct job *job, const struct run_request *request,
                          struct expired task)
{
    for (size_t i = 0; i < request->target_count; i++) {
        task.key.target = request->targets[i];
        task.is_overtaken = !jobs_runs_on(pass->ingest->jobs, job, &task.key.target);
        if (task.is_overtaken || inquiry_was_offline(pass->ingest, &task.key.target, task.expires_ms))
            examine(pass, job, task);
    }
}

// Examines a request that is about to be pruned, and so can no longer reach the owner by table sync.
static void examine_stranded(const struct ingest *ingest, const struct job *job,
                             const struct run_request *request, struct attempts_key key)
{
    key.target = jobs_target(ingest->jobs, job);
    if (!fleet_is_worker(ingest->fleet, &ingest->self->id) ||
        (jobs_may_own(ingest->jobs, job, &ingest->self->id) &&
         recovery_targets_self(ingest->schedule, request) &&
         cause_reaches_node(ingest->jobs, job, stamp_wall_ms(request->stamp))))
        backlog_review_unclaimed(ingest->schedule, job,
                                 &(struct backlog_row){.key = key,
                                                       .stamp = request->stamp,
                                                       .expired = REASON_CONST(NO_NODE_FOR_REQUEST)});
}

static void count_unrecorded(struct pass *pass, const struct job *job)
{
    const struct unrecorded added = {.job_index = job->index};
    size_t at;
    if (!sorted_find(SORTED(pass->unrecorded, pass->unrecorded_count, sorted_by_uint64), &added.job_index,
                     &at))
        *SORTED_INSERT(pass->unrecorded, pass->unrecorded_count, pass->unrecorded_capacity, at) = added;
    pass->unrecorded[at].cause_count++;
}

static void examine_request(struct pass *pass, const struct table_run_request *row)
{
    const struct ingest *ingest = pass->ingest;
    const struct run_request *request = &row->body;
    char name[NAME_JOB_SIZE];
    name_join_job(request->namespace_name, request->name, name);
    const struct job *job = jobs_find_incarnation(ingest->jobs, name, request->incarnation);
    const bool is_stranded = row->record->expires_ms <= ingest->self->wall_ms;
    if (is_stranded)
        manual_runs_record_deleted(ingest->schedule, row);
    if (!job || !job->row || request->action != RUN_REQUEST_RUN || table_run_request_is_denied(row))
        return;
    const struct node_id signer = table_record_signer(row->record);
    if (job->spec.quarantine == QUARANTINE_BY_KEY || jobs_holds_requests(ingest->jobs, job, &signer)) {
        count_unrecorded(pass, job);
        return;
    }
    JOBS_WORK_ON(ingest->jobs, job);
    const struct expired cause = {{.trigger = OCCURRENCE_RUN_REQUEST, .cause = row->record->id.hash},
                                  MAX_OF(stamp_wall_ms(request->stamp), request->not_before_ms),
                                  request->not_after_ms,
                                  .is_overtaken = run_version_is_overtaken(ingest->jobs, job, request)};
    if (transient_is_job(name) && is_unseen(ingest, cause.expires_ms)) // `status` lists it without a record
        return;
    if (fleet_is_worker(ingest->fleet, &ingest->self->id) || !(cause.is_overtaken || job->spec.is_per_node)) {
        if (is_stranded)
            examine_stranded(ingest, job, request, cause.key);
    } else if (!cause.is_overtaken && request->target_count && !transient_is_job(name)) {
        examine_tasks(pass, job, request, cause);
    } else {
        examine(pass, job, cause);
    }
}

static bool is_due(const struct ingest *ingest, const struct job *job, uint16_t index,
                   const struct event_set_item *event)
{
    const struct definition *definition = jobs_definition(ingest->jobs, job);
    const struct definition_trigger *trigger = trigger_by_number(definition, index);
    return trigger->kind == DEFINITION_EVENT && event->stamp > jobs_since(job, index) &&
           event_trigger_matches(ingest->self, definition, trigger, event) &&
           !blackout_reason(job, index, stamp_wall_ms(event->stamp)) &&
           !event_trigger_is_debounced(ingest->jobs, job, index, event, 0);
}

// Examines this node's own task, which is all that a worker can record.
static void examine_own(struct pass *pass, const struct job *job, struct expired cause)
{
    const struct ingest *ingest = pass->ingest;
    const int64_t since_ms = MAX_OF(cause_earliest_ms(ingest->jobs, job),
                                    stamp_wall_ms(jobs_definition(ingest->jobs, job)->nodes_since));
    cause.key.target = jobs_target(ingest->jobs, job);
    if (is_unseen(ingest, cause.expires_ms) && jobs_may_own(ingest->jobs, job, &ingest->self->id) &&
        cause.at_ms >= since_ms)
        inquire(pass, job, &cause);
}

static void examine_event(struct pass *pass, const struct job *job, const struct event_set_item *event)
{
    const struct ingest *ingest = pass->ingest;
    const bool is_worker = fleet_is_worker(ingest->fleet, &ingest->self->id),
               is_late = is_unseen(ingest, event->expires_ms);
    if (!job || !job->row)
        return;
    if (job->spec.quarantine == QUARANTINE_BY_KEY) {
        count_unrecorded(pass, job);
        return;
    }
    if (!job->spec.is_per_node && !is_late)
        return;
    JOBS_WORK_ON(ingest->jobs, job);
    struct expired cause = {
        {.cause = event->id.hash}, stamp_wall_ms(event->stamp), .expires_ms = event->expires_ms};
    for (; cause.key.trigger < job->trigger_count; cause.key.trigger++) {
        cause.key.schedule_version = job->triggers[cause.key.trigger].schedule_version;
        if (!is_due(ingest, job, cause.key.trigger, event))
            continue;
        if (!inquiry_admit(ingest->self, &pass->examined, &job->spec.signer)) {
            count_unrecorded(pass, job);
            return;
        }
        const struct ledger_occurrence run = jobs_occurrence(job, &cause.key);
        run_record_on_expiry(ingest->self, job, &run, is_late ? EVIDENCE_SYNC_MS : 0);
        inquiry_charge(ingest->self, inquiry_find(ingest->self, INQUIRY_EXPIRED_RUN, &run),
                       &job->spec.signer);
        if (!is_worker)
            examine(pass, job, cause);
        if (is_worker || job->spec.is_per_node)
            examine_own(pass, job, cause);
    }
}

void unstarted_runs_survey(struct ingest *ingest, int64_t since_ms, int64_t until_ms)
{
    struct pass pass = {.ingest = ingest};
    for (const struct table_run_request *row = NULL;
         (row = table_next_expiring(&ingest->self->table, since_ms, until_ms, row));)
        examine_request(&pass, row);
    for (size_t i = 0; i < ingest->self->events.count; i++) {
        const struct event_set_item *event = ingest->self->events.items[i];
        if (event->expires_ms <= since_ms || event->expires_ms > until_ms)
            continue;
        if (event->is_webhook) // it bears the name of its job
            examine_event(&pass, jobs_find(ingest->jobs, event->name), event);
        else
            NAME_INDEX_FOR_EACH (k, event_trigger_listeners(ingest->schedule), event->name)
                examine_event(&pass, ingest->jobs->by_index[k], event);
    }
    for (size_t i = 0; i < pass.unrecorded_count; i++)
        event_log_add(ingest->self, ingest->jobs->by_index[pass.unrecorded[i].job_index], NULL,
                      REASON_LOG_EXPIRED_UNRECORDED, pass.unrecorded[i].cause_count);
    free(pass.unrecorded);
    share_deinit(&pass.examined);
}
