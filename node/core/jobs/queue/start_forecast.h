// start_forecast.h - predicts when queued runs will start and end, assuming that no more arrive.
//
// It simulates a copy of the queue with the real scheduling code and each run's expected duration. Only the
// first FORECAST_COUNT_MAX waiting entries are simulated, or fewer if there are many different demands. Long
// simulations use growing time slices, leave out extra turns, and are marked as guesses.
#ifndef NODE_CORE_JOBS_QUEUE_START_FORECAST_H
#define NODE_CORE_JOBS_QUEUE_START_FORECAST_H

#include "node/core/jobs/queue/run_queue.h"

enum { FORECAST_COUNT_MAX = BOUND(1024, 2) };

struct forecast_item {
    struct queue_entry *entry;        // the entry in the real queue
    const struct queue_entry *behind; // entry whose end or preemption lets this one run next, or NULL
    uint64_t start_ms;                // predicted monotonic start, or 0 if already started or unknown
    uint64_t end_ms;                  // predicted monotonic end, or 0 if unknown
    bool has_resumed;                 // private: `behind` is final
    bool is_guess;                    // the prediction depends on an unknown duration
};

struct forecast {
    struct forecast_item *items; // owned; running entries first, then the others in queue order
    size_t count;
};

void forecast_init(struct forecast *forecast, const struct queue *queue, uint64_t now_ms);
void forecast_deinit(struct forecast *forecast);

#endif
