// fifo.c - first come, first served.
#include "node/core/queue/discipline.h"

static int64_t rank(const struct queue_entry *entry, const struct discipline_moment *moment)
{
    (void)moment;
    return entry->wish.came_ms;
}

const struct discipline fifo_discipline = {.name = "fifo", .rank = rank};
