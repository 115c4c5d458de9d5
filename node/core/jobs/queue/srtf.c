// srtf.c - shortest remaining time first (SRTF): a run is preempted by one that needs less time to finish.
// Waiting and frozen runs age as under sjf.
#include "node/core/jobs/queue/discipline_setting.h"

// Time spent running is not waiting, so it is added to the due time. Only whole steps are added, which keeps
// runs with equal remaining times in order of arrival.
static int64_t rank(const struct queue_entry *entry, const struct discipline_context *context)
{
    const uint64_t ran_ms = queue_entry_spent_ms(entry, QUEUE_RUNNING, context->now_ms);
    return entry->params.due_ms + (int64_t)(ran_ms - ran_ms % context->span_ms) +
           queue_entry_handicap_ms(queue_entry_left_ms(entry, context->now_ms), context->span_ms);
}

// Returns 0 (preempt now) if `waiting` needs less time to finish than `running` and also ranks ahead of it.
// Otherwise returns the time at which the two must be compared again: when `running` exceeds its estimate, or
// when its rank next drops.
static uint64_t yield_ms(const struct queue_entry *running, const struct queue_entry *waiting,
                         const struct discipline_context *context)
{
    const uint64_t now_ms = context->now_ms, overrun_ms = queue_entry_overrun_ms(running, now_ms);
    const uint64_t ran_ms = queue_entry_spent_ms(running, QUEUE_RUNNING, now_ms);
    if (queue_entry_left_ms(waiting, now_ms) >= queue_entry_left_ms(running, now_ms))
        return overrun_ms;
    if (waiting->key.rank < rank(running, context))
        return 0;
    return MIN_OF(overrun_ms, now_ms + context->span_ms - ran_ms % context->span_ms);
}

static int64_t victim_rank(const struct queue_entry *running, const struct discipline_context *context)
{
    return (int64_t)queue_entry_left_ms(running, context->now_ms);
}

const struct discipline srtf_discipline = {.name = "srtf",
                                           .span_ms = DISCIPLINE_HALVING_MS,
                                           .preempts_default = true,
                                           .rank = rank,
                                           .yield_ms = yield_ms,
                                           .victim_rank = victim_rank};
