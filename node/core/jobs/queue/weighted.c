// weighted.c - weighted scheduling: the run with the lowest ratio of resource demand to priority starts
// first.
//
// The ratio is T = sum R / P, where P is the priority and each R is the demand for one resource. R is a
// fraction of the node's capacity, so that memory in bytes does not dominate. Runs with priority 0 go last,
// ordered by their demand.
#include "node/core/jobs/queue/discipline_setting.h"

static int64_t rank(const struct queue_entry *entry, const struct discipline_context *context)
{
    // Rounding only once, at the end, keeps equal ratios equal, so that arrival order breaks the tie.
    int64_t fine = (int64_t)(1e11 * context->share / MAX_OF(entry->params.priority, 1) + 0.5);
    return entry->params.priority ? fine : fine + (INT64_C(1) << 62);
}

const struct discipline weighted_discipline = {.name = "weighted", .rank = rank};
