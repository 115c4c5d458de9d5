// condition_wait.h - retries an attempt that the runner held back because a start condition
// (proto/record/conditions_format.h) is false.
//
//     pending --> START --> "not now" --> pending again, briefly --> START ...
//                               |
//                               +-- wait has expired --> skipped, with the last sensor reading
//
// The runner's journal has no entry for a held attempt, so it remains the same attempt under the same claim,
// and holds no slot between checks. The checks become less frequent the longer it waits.
//
// The wait expires after the job's wait_limit (immediately if there is none), or shortly before the trigger's
// next due time, so attempts do not pile up. With `busy: queue` or `allow`, and for non-calendar triggers, up
// to SCHEDULE_QUEUE_MAX attempts may wait, in no particular order.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_CONDITION_WAIT_H
#define NODE_CORE_SCHEDULING_SCHEDULER_CONDITION_WAIT_H

#include <stdint.h>

struct job;

struct reason;
struct run;
struct schedule;

enum {
    CONDITION_POLL_MS_MIN = 1000,
    CONDITION_POLL_MS_MAX = 15000,
    // Extra time allowed for the last check of a job's start conditions, because each check has to wait its
    // turn in the run queue.
    CONDITION_LATE_MS = 5000,
};

// Handles an attempt that the runner did not start because a start condition is false: schedules another
// check, or records the attempt as skipped. This node must be allowed to start the job. The caller frees
// `run`.
void condition_hold(struct schedule *schedule, struct job *job, const struct run *run, const char *reading);
// Finds a run of the job that has waited for CONDITION_LATE_MS because its key has used up its share of
// condition commands. Returns the wall time at which the wait began, or 0.
int64_t condition_find_problem(const struct schedule *schedule, const struct job *job, struct reason *ret);

#endif
