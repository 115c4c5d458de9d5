// round_robin.c - each runs for a slice, and then goes to the end of the line if anybody waits.
//
// What comes at the instant when a slice ends gets in line before the run whose slice it was.
#include "node/core/queue/discipline.h"

enum { SLICE_MS = 1000 };

static int64_t rank(const struct queue_entry *entry, const struct discipline_moment *moment)
{
    (void)entry;
    return (int64_t)moment->ticket;
}

// While nobody waits one slice follows the other.
static uint64_t yield_ms(const struct queue_entry *running, const struct queue_entry *waiting,
                         const struct discipline_moment *moment)
{
    uint64_t alone_ms = waiting->ready_ms - MIN_OF(waiting->ready_ms, running->since_ms);
    uint64_t slices = (alone_ms + moment->span_ms - 1) / moment->span_ms;
    return running->since_ms + MAX_OF(slices, UINT64_C(1)) * moment->span_ms;
}

const struct discipline round_robin_discipline = {
    .name = "round-robin", .span_ms = SLICE_MS, .freezes_unasked = true, .rank = rank, .yield_ms = yield_ms};
