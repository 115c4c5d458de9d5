// priority.c - the highest priority first, with ageing so that nothing starves.
//
// All age alike, by a point a step, so two entries never change places: a point more is the same as having
// come a step earlier. Nothing is passed by what comes a hundred steps after it.
#include "node/core/queue/discipline.h"

enum { AGEING_MS = 30000 };

static int64_t rank(const struct queue_entry *entry, const struct discipline_moment *moment)
{
    return entry->wish.came_ms - (int64_t)(entry->wish.priority * moment->span_ms);
}

// Age alone is no reason to freeze what is as important.
static uint64_t yield_ms(const struct queue_entry *running, const struct queue_entry *waiting,
                         const struct discipline_moment *moment)
{
    bool is_above = waiting->wish.priority > running->wish.priority;
    return is_above && waiting->key.rank < rank(running, moment) ? 0 : UINT64_MAX;
}

const struct discipline priority_discipline = {
    .name = "priority", .span_ms = AGEING_MS, .rank = rank, .yield_ms = yield_ms};
