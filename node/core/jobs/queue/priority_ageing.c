// priority_ageing.c - priority scheduling, with ageing to prevent starvation.
//
// A waiting run gains one priority point for each fixed interval (step) that it waits. All runs gain points
// at the same rate, so their order never changes while they wait, and one extra point is worth the same as
// arriving one step earlier. Priorities range from 0 to 100, so no run is overtaken by one that arrives 100
// steps later.
#include "node/core/jobs/queue/discipline_setting.h"

enum { AGEING_MS = 30000 };

static int64_t rank(const struct queue_entry *entry, const struct discipline_context *context)
{
    return entry->params.due_ms - (int64_t)(entry->params.priority * context->span_ms);
}

// Returns when `waiting` may preempt `running`. It may do so only if its priority is strictly higher; points
// gained by waiting do not count.
static uint64_t yield_ms(const struct queue_entry *running, const struct queue_entry *waiting,
                         const struct discipline_context *context)
{
    bool is_above = waiting->params.priority > running->params.priority;
    return is_above && waiting->key.rank < rank(running, context) ? 0 : UINT64_MAX;
}

const struct discipline priority_discipline = {
    .name = "priority", .span_ms = AGEING_MS, .rank = rank, .yield_ms = yield_ms};
