// queue_dispatch.h - the dispatcher: starts, freezes and thaws runs as the run queue
// (queue/run_queue.h) decides.
//
// It runs last in each step, so everything that became due (up to SCHEDULE_STEP_JOBS jobs) or ended at the
// same instant is in the queue before the discipline chooses. The discipline is the one this node was started
// with, else the one last set by the fleet's root key, else the default.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_QUEUE_DISPATCH_H
#define NODE_CORE_SCHEDULING_SCHEDULER_QUEUE_DISPATCH_H

#include "proto/base/base.h"

struct schedule;

enum {
    // Maximum number of runs started, frozen or resumed while handling one event
    DISPATCH_STEP_COUNT = BOUND(1024, 2),
    DISPATCH_FORECAST_MS = 100, // minimum interval between start-time forecasts
};

struct dispatch {
    bool has_own_discipline;
    bool needs_forecast;  // some waiting entries have no predicted start yet
    uint64_t held_ms;     // monotonic time since which runs_await_disk() has held back the next starts, or 0
    uint64_t generation;  // of the authority log when the fleet's queue discipline was last read from it
    uint64_t forecast_ms; // earliest monotonic time at which start times are predicted again
};

// Initializes the run queue. `discipline` is this node's own setting, or NULL for the fleet's.
void dispatch_init(struct schedule *schedule, const char *discipline);
// Starts, freezes and resumes runs as the queue decides. Called after every event.
void dispatch_run(struct schedule *schedule);

#endif
