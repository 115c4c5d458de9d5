// sjf.c - shortest job first: the least mean waiting time of all orders that freeze nothing.
#include "node/core/queue/discipline.h"

static int64_t rank(const struct queue_entry *entry, const struct discipline_moment *moment)
{
    (void)moment;
    return (int64_t)entry->wish.length_ms;
}

const struct discipline sjf_discipline = {.name = "sjf", .rank = rank};
