// sjf.c - shortest job first (SJF), which minimizes the mean waiting time without preemption. Waiting runs
// age (queue_entry_handicap_ms), so that short runs cannot starve a long one.
#include "node/core/jobs/queue/discipline_setting.h"

static int64_t rank(const struct queue_entry *entry, const struct discipline_context *context)
{
    return entry->params.due_ms + queue_entry_handicap_ms(entry->params.length_ms, context->span_ms);
}

const struct discipline sjf_discipline = {.name = "sjf", .span_ms = DISCIPLINE_HALVING_MS, .rank = rank};
