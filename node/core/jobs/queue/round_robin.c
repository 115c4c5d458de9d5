// round_robin.c - round-robin scheduling: after each time slice, a run goes to the back of the queue if
// another is waiting.
//
// A run that arrives exactly when a slice ends is queued ahead of the preempted run.
#include "node/core/jobs/queue/discipline_setting.h"

enum { SLICE_MS = 1000 };

static int64_t rank(const struct queue_entry *entry, const struct discipline_context *context)
{
    (void)entry;
    return (int64_t)context->ticket;
}

// Returns when `waiting` may preempt `running`: at the end of the time slice during which `waiting` joined
// the queue. As long as no other run is waiting, a run gets one slice after another.
static uint64_t yield_ms(const struct queue_entry *running, const struct queue_entry *waiting,
                         const struct discipline_context *context)
{
    uint64_t alone_ms = waiting->ready_ms - MIN_OF(waiting->ready_ms, running->since_ms);
    uint64_t slices = (alone_ms + context->span_ms - 1) / context->span_ms;
    return running->since_ms + MAX_OF(slices, UINT64_C(1)) * context->span_ms;
}

const struct discipline round_robin_discipline = {.name = "round-robin",
                                                  .span_ms = SLICE_MS,
                                                  .preempts_default = true,
                                                  .rotates = true,
                                                  .rank = rank,
                                                  .yield_ms = yield_ms};
