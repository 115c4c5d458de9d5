// overdue.h - finds runs that should have started or ended by now. Part of alerts/health_check.h.
//
// A run is overdue once the job's grace has passed since the run could have started, and it is still
//
//     unclaimed  no node has claimed or skipped its due time
//     waiting    for a slot, a group, a condition, the previous run or the other upstream jobs of a join
//     frozen     by the run queue; only the time spent frozen counts
//     skipped    for any reason that nobody asked for, and no run has ended since
//     running    but by default a run may also use up its time limit, or a day if it has none
//
// The grace of an unclaimed, waiting or skipped run starts again whenever another run or task of the job
// ends, so a backlog that is being worked off is not overdue. Nothing is overdue while the clock is not
// trusted, or shortly after this node has started or woken up. See docs/reference/health-rules.md.
#ifndef NODE_CORE_SCHEDULING_ALERTS_OVERDUE_H
#define NODE_CORE_SCHEDULING_ALERTS_OVERDUE_H

#include "proto/reason/reason.h"

struct job;
struct schedule;

enum {
    // The default grace is the schedule's period within these bounds, plus the job's wait limit if it sets
    // one, plus OVERDUE_DURATION_COUNT times its usual duration
    OVERDUE_GRACE_MS_MIN = 600 * 1000,
    OVERDUE_GRACE_MS_MAX = 3600 * 1000,
    OVERDUE_DURATION_COUNT = 3,
    OVERDUE_REPLICA_MS = 30 * 1000, // a replica waits this much longer, because records take time to arrive
    OVERDUE_SETTLE_MS = 30 * 1000,  // time for catching up after a start, unless the job's grace is shorter
};

struct overdue_view { // what this node knows about the job
    bool is_owner;
    bool has_offline_tasks; // also examine the tasks that offline nodes owe to a job on every node
    // Records are complete from this wall time on. With INT64_MAX, only the runs on this node are examined.
    int64_t since_ms;
};

struct overdue {
    int64_t since_ms; // wall time at which the run could have started
    struct reason reason;
    bool has_hung_run; // this or another overdue run is executing, or frozen, on this node
};

// Finds the oldest overdue run of a job that is not paused. Returns false if there is none.
bool overdue_find(const struct schedule *schedule, const struct job *job, const struct overdue_view *view,
                  struct overdue *ret);

#endif
