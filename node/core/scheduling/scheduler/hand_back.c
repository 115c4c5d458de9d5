#include "node/core/scheduling/scheduler/hand_back.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/local/runner_frame.h"
#include "proto/record/definition.h"

#include <string.h>

static bool may_hand_back(const struct schedule *schedule, const struct job *job)
{
    return job && job->row && !job->spec.is_at_most_once &&
           (job->spec.fanout_kind == SPREAD_TASKS || job->spec.fanout_kind == SPREAD_SHARDS) &&
           jobs_definition(schedule->jobs, job)->on_lost == DEFINITION_ON_LOST_RERUN;
}

// Takes the attempts that could run elsewhere out of the queue. An owner places them again, and an executor
// closes them.
static void move_waiting(struct schedule *schedule, struct job *job)
{
    for (size_t i = job->pending.count; i-- > 0;) {
        struct jobs_pending *pending = &job->pending.items[i];
        const struct attempts_row *due = attempts_find(&job->attempts, &pending->key);
        if (!due || run_target_of(&pending->key.target) == RUN_ONE_NODE)
            continue;
        if (job->ownership.is_executor && attempts_find_assigned(due)) {
            (void)jobs_remove_pending(schedule->jobs, job, i);
            schedule_close_attempt(
                schedule, job, due, attempts_find_assigned(due),
                &(struct ledger_result){.status = LEDGER_LOST, .reason = REASON_CONST(HANDED_BACK)});
            i = MIN_OF(i, job->pending.count);
        } else if (pending->entry) {
            jobs_leave_queue(schedule->jobs, job, pending);
        }
    }
    schedule_job(schedule, job);
}

static void hand_back(struct schedule *schedule)
{
    JOBS_FOR_EACH (i, schedule->jobs) {
        struct job *job = schedule->jobs->items[i];
        if (job->pending.count && job->row && !job->spec.is_at_most_once)
            move_waiting(schedule, job);
    }
    for (size_t i = 0; i < schedule->runs->count; i++) {
        const struct run *run = schedule->runs->items[i];
        if (run->progress.state == ATTEMPT_RUNNING &&
            may_hand_back(schedule, jobs_find_incarnation(schedule->jobs, run->job, run->incarnation)))
            outbox_frame(&schedule->self->outbox, &(struct frame){.kind = FRAME_HAND_BACK, .run = run->id});
    }
}

void hand_back_review(struct schedule *schedule, struct bytes why)
{
    struct self *self = schedule->self;
    const bool was_aside = self->aside.packed[0];
    self->aside = (struct reason){0};
    if (why.size)
        memcpy(self->aside.packed, why.data, MIN_OF(why.size, sizeof self->aside.packed - 1));
    self->drained = self->is_drain_ordered || why.size;
    if (!self->is_ready)
        return;
    if (was_aside == (why.size > 0)) {
        if (was_aside) // the owners have had a heartbeat's time to learn it, and send no task here again
            hand_back(schedule);
        return;
    }
    if (why.size)
        event_log_add(self, NULL, NULL, REASON_STEPPED_ASIDE, self->aside.packed);
    else if (!self->drained)
        event_log_add(self, NULL, NULL, REASON_LOG_UNDRAINED);
    fleet_renew(schedule->fleet);
    fleet_dirty(schedule->fleet);
}
