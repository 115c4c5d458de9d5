#include "node/core/scheduling/triggers/unclaimed_request.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/time_units.h"
#include "proto/record/change_records.h"
#include "proto/record/transient_job.h"

static void inquire(struct schedule *schedule, const struct job *job, const struct attempts_key *key,
                    const struct run_request *request, const char *reason)
{
    const bool is_cancelled = recovery_cancels_cause(schedule, job, request->stamp);
    const struct ledger_occurrence run = jobs_occurrence(job, key);
    const struct inquiry_cause cause = {.root = cause_root(schedule->sources, job, key),
                                        .at_ms = stamp_wall_ms(request->stamp),
                                        .since_ms = stamp_wall_ms(request->stamp),
                                        .status = is_cancelled ? LEDGER_CANCELLED : LEDGER_MISSED,
                                        .condition = INQUIRY_IF_NOWHERE,
                                        .origin = INQUIRY_UNCLAIMED};
    inquiry_open_cause(schedule->self, &run, &cause,
                       is_cancelled ? REASON_CONST(CANCELLED_BEFORE_START) : reason,
                       (uint64_t)MAX_OF(request->not_after_ms - schedule->self->wall_ms, 0));
}

void unclaimed_request_inquire(struct schedule *schedule, const struct job *job,
                               const struct attempts_key *key, const struct run_request *request)
{
    if (!job->spec.is_per_node)
        inquire(schedule, job, key, request, REASON_CONST(NO_NODE_FOR_REQUEST));
}

// Every node of a per-node job is responsible for its own task, so the first replica stands in for an owner.
static bool records_whole_runs(const struct schedule *schedule, const struct job *job)
{
    struct owner_rank rank = {0};
    if (!job->spec.is_per_node)
        return backlog_is_responsible(job);
    owner_rank(schedule->jobs, job, NULL, 0, &rank);
    return rank.count && node_id_equal(&rank.nodes[0], &schedule->self->id);
}

void unclaimed_request_inquire_overtaken(struct schedule *schedule, const struct job *job,
                                         const struct table_run_request *row)
{
    const struct attempts_key key = {.trigger = OCCURRENCE_RUN_REQUEST, .cause = row->record->id.hash};
    if (!attempts_is_known(&job->attempts, &key) && records_whole_runs(schedule, job))
        inquire(schedule, job, &key, &row->body, REASON_CONST(VERSION_UNUSABLE));
}

void unclaimed_request_inquire_deleted(struct schedule *schedule, const struct table_run_request *row)
{
    struct ledger_occurrence run = {.incarnation = row->body.incarnation,
                                    .trigger = OCCURRENCE_RUN_REQUEST,
                                    .cause = row->record->id.hash};
    recovery_request_job(&row->body, run.job);
    const struct table_job *job = jobs_row(schedule->jobs, run.job);
    const int64_t at_ms = stamp_wall_ms(row->body.stamp);
    const struct inquiry_cause cause = {.at_ms = at_ms,
                                        .since_ms = at_ms,
                                        .status = LEDGER_CANCELLED,
                                        .condition = INQUIRY_IF_NOWHERE,
                                        .origin = INQUIRY_UNCLAIMED};
    if (schedule->self->is_ready && row->body.action == RUN_REQUEST_RUN && job &&
        job->incarnation > run.incarnation && !table_run_request_is_denied(row) &&
        !fleet_is_worker(schedule->fleet, &schedule->self->id))
        inquiry_open_cause(schedule->self, &run, &cause, REASON_CONST(JOB_DELETED),
                           inquiry_stagger_ms(schedule->self, EVIDENCE_SYNC_MS));
}

// Returns the inquiry about a request that is about to be pruned, or NULL if it needs none. A worker can
// record only its own runs.
static struct inquiry *inquire_pruned(struct schedule *schedule, const struct table_run_request *row)
{
    const struct self *self = schedule->self;
    const struct run_request *request = &row->body;
    struct attempts_key key = {.trigger = OCCURRENCE_RUN_REQUEST, .cause = row->record->id.hash};
    char name[NAME_JOB_SIZE];
    recovery_request_job(request, name);
    const struct job deleted = {.name = name, .incarnation = request->incarnation},
                     *found = jobs_find_incarnation(schedule->jobs, name, request->incarnation),
                     *job = found ? found : &deleted;
    if (request->action != RUN_REQUEST_RUN || table_run_request_is_denied(row) || transient_is_job(name))
        return NULL;
    if (fleet_is_worker(schedule->fleet, &self->id)) {
        if (!job->row || !jobs_may_own(schedule->jobs, job, &self->id) ||
            !recovery_targets_self(schedule, request) ||
            stamp_wall_ms(request->stamp) < cause_earliest_ms(schedule->jobs, job))
            return NULL;
        key.target = jobs_target(schedule->jobs, job);
    }
    if (row->record->expires_ms <= self->wall_ms - (int64_t)(self->now_ms - schedule->fleet->returned_ms))
        inquire(schedule, job, &key, request, REASON_CONST(NO_NODE_FOR_REQUEST));
    const struct ledger_occurrence run = jobs_occurrence(job, &key);
    return inquiry_find(self, INQUIRY_CAUSE, &run);
}

void unclaimed_request_set_aside(struct schedule *schedule, int64_t until_ms)
{
    struct table *table = &schedule->self->table;
    const int64_t expired_ms = until_ms - until_ms % HOUR_MS - DAY_MS; // as in table_prune()
    for (const struct table_run_request *last = NULL, *row;
         (row = table_next_expiring(table, 0, expired_ms, last));) {
        const struct record_id id = row->record->id;
        struct inquiry *inquiry = inquire_pruned(schedule, row);
        struct reconcile_item dropped;
        if (!inquiry) {
            last = row;
            continue;
        }
        table_forget(table, &id);
        if (table_pop_dropped(table, &dropped))
            ((struct inquiry_cause *)inquiry->detail)->request_stamp = dropped.stamp;
    }
}
