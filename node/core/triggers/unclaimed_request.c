#include "node/core/triggers/unclaimed_request.h"

#include "crdt/hlc_stamp.h"
#include "node/core/job/jobs.h"
#include "node/core/scheduler/failover_recovery.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/run_cause.h"
#include "proto/record/change_records.h"

void unclaimed_request_inquire(struct schedule *schedule, const struct job *job,
                               const struct attempts_key *key, const struct run_request *request)
{
    if (job->spec.is_per_node)
        return;
    const bool is_cancelled = recovery_cancels_cause(schedule, job, request->stamp);
    const struct ledger_occurrence run = jobs_occurrence(job, key);
    const struct inquiry_cause cause = {.root = cause_root(schedule->sources, job, key),
                                        .at_ms = stamp_wall_ms(request->stamp),
                                        .since_ms = stamp_wall_ms(request->stamp),
                                        .status = is_cancelled ? LEDGER_CANCELLED : LEDGER_MISSED,
                                        .condition = INQUIRY_IF_NOWHERE,
                                        .origin = INQUIRY_REQUESTED};
    inquiry_open_cause(schedule->self, &run, &cause,
                       is_cancelled ? REASON_CONST(CANCELLED_BEFORE_START)
                                    : REASON_CONST(NO_NODE_FOR_REQUEST),
                       (uint64_t)MAX_OF(request->not_after_ms - schedule->self->wall_ms, 0));
}
