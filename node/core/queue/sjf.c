// sjf.c - shortest job first (SJF), which minimizes the mean waiting time without preemption.
#include "node/core/queue/discipline_setting.h"

static int64_t rank(const struct queue_entry *entry, const struct discipline_context *context)
{
    (void)context;
    return (int64_t)entry->params.length_ms;
}

const struct discipline sjf_discipline = {.name = "sjf", .rank = rank};
