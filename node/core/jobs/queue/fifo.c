// fifo.c - first come, first served.
#include "node/core/jobs/queue/discipline_setting.h"

static int64_t rank(const struct queue_entry *entry, const struct discipline_context *context)
{
    (void)context;
    return entry->params.due_ms;
}

const struct discipline fifo_discipline = {.name = "fifo", .rank = rank};
