// forecast.h - when the runs in a queue will start and end, if nothing more comes.
//
// A copy of the queue is played forward, each run taking its length: the prediction is made by the very code
// that it predicts. It looks at the first FORECAST_COUNT_MAX in line, fewer where there are hundreds of
// different demands. Where round robin would go on for long it takes longer and longer slices, and guesses.
#ifndef NODE_CORE_QUEUE_FORECAST_H
#define NODE_CORE_QUEUE_FORECAST_H

#include "node/core/queue/queue.h"

enum { FORECAST_COUNT_MAX = 1024 };

struct forecast_item {
    struct queue_entry *entry;        // of the queue
    const struct queue_entry *behind; // whose end or freezing gives it its next turn; NULL: nobody's
    uint64_t start_ms;                // monotonic; 0: it has started, or there is no telling
    uint64_t end_ms;                  // 0: there is no telling
    bool is_guess;                    // it rests on a length that nobody knows
};

struct forecast {
    struct forecast_item *items; // owned: those that run, then the others as they stand in line
    size_t count;
};

void forecast_init(struct forecast *forecast, const struct queue *queue, uint64_t now_ms);
void forecast_deinit(struct forecast *forecast);

#endif
