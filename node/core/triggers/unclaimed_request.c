#include "node/core/triggers/unclaimed_request.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/core/backlog/backlog.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner_ranking.h"
#include "node/core/scheduler/failover_recovery.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/ledger/occurrence_id.h"
#include "proto/record/change_records.h"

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
                                        .origin = INQUIRY_REQUESTED};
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
