// srtf.c - shortest remaining time first (SRTF): a run is preempted by one that needs less time to finish.
#include "node/core/queue/discipline_setting.h"

static int64_t rank(const struct queue_entry *entry, const struct discipline_context *context)
{
    return (int64_t)queue_entry_left_ms(entry, context->now_ms);
}

// Returns 0 (preempt now) if `waiting` needs less time to finish than `running`. Otherwise returns the time
// at which `running` exceeds its estimate, since its remaining time then grows and the two must be compared
// again.
static uint64_t yield_ms(const struct queue_entry *running, const struct queue_entry *waiting,
                         const struct discipline_context *context)
{
    return waiting->key.rank < rank(running, context) ? 0 : queue_entry_overrun_ms(running, context->now_ms);
}

const struct discipline srtf_discipline = {
    .name = "srtf", .preempts_default = true, .rank = rank, .yield_ms = yield_ms};
