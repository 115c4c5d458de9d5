// srtf.c - shortest remaining time first: what needs longer yet than a newcomer is frozen for it.
#include "node/core/queue/discipline.h"

static int64_t rank(const struct queue_entry *entry, const struct discipline_moment *moment)
{
    return (int64_t)queue_entry_left_ms(entry, moment->now_ms);
}

// What is left of a run grows when it outruns its length: so the question is put again.
static uint64_t yield_ms(const struct queue_entry *running, const struct queue_entry *waiting,
                         const struct discipline_moment *moment)
{
    return waiting->key.rank < rank(running, moment) ? 0 : queue_entry_outrun_ms(running, moment->now_ms);
}

const struct discipline srtf_discipline = {
    .name = "srtf", .freezes_unasked = true, .rank = rank, .yield_ms = yield_ms};
