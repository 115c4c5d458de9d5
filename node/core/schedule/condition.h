// condition.h - an attempt that the runner held back, because a condition of its job does not hold
// (proto/conditions.h).
//
//   in waiting --> START --> "not now" --> in waiting again, for a moment --> START ...
//                                |
//                                +-- its wait is over --> skipped, with the last reading
//
// Nothing of it is in the runner's journal, so it stays the same attempt under the same claim, and holds no
// slot between two looks. The longer it has waited, the rarer they are.
//
// The wait is over after the job's wait_limit, at once without one, and shortly before the next due time of
// its trigger, which takes its place: nothing piles up. Where the job wants every due time (`busy: queue` or
// `allow`), and of what no calendar brings again, SCHEDULE_QUEUE_MAX may wait, in no certain order.
#ifndef NODE_CORE_SCHEDULE_CONDITION_H
#define NODE_CORE_SCHEDULE_CONDITION_H

#include <stdint.h>

struct job;
struct jobs_pending;
struct run;
struct schedule;

enum {
    CONDITION_LOOK_MS_MIN = 1000,
    CONDITION_LOOK_MS_MAX = 15000,
    CONDITION_LATE_MS = 5000, // the last look may be so late, for it too has to have its turn
};

// Wall time from which the wait of one that is being started counts.
int64_t condition_ready_ms(const struct schedule *schedule, const struct jobs_pending *pending);
// Puts the attempt back in waiting or ends it. This node may start it; `run` is the caller's to let go.
void condition_hold(struct schedule *schedule, struct job *job, const struct run *run, const char *reading);

#endif
