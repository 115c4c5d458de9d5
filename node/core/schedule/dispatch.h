// dispatch.h - the dispatcher: carries out the moves of the run queue (queue/queue.h).
//
// It is the last to act in a step, so what became due (up to SCHEDULE_STEP_JOBS jobs) or ended at one instant
// is in the queue before the discipline chooses. That is this node's own if it was started with one, else the
// one that the fleet's root key set last, else the default.
#ifndef NODE_CORE_SCHEDULE_DISPATCH_H
#define NODE_CORE_SCHEDULE_DISPATCH_H

#include "proto/base.h"

struct schedule;

enum {
    DISPATCH_STEP_COUNT = 1024,           // moves in one step
    DISPATCH_FORECAST_MS = 100,           // between two forecasts for those that came
    DISPATCH_FROZEN_MS_MAX = 3600 * 1000, // frozen for so long at a stretch, it goes on to its end
};

struct dispatch {
    bool has_own_discipline;
    bool has_newcomers;   // some that wait have no prediction
    size_t entry_count;   // of the authority log, when its setting was read
    uint64_t forecast_ms; // monotonic: none before
};

// `discipline`: this node's own; NULL: none.
void dispatch_begin(struct schedule *schedule, const char *discipline);
void dispatch_run(struct schedule *schedule);        // after every event
void dispatch_keep_house(struct schedule *schedule); // each second

#endif
