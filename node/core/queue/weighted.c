// weighted.c - the least resource demand over priority first: T = sum R / P.
//
// Each R is a share of what the node has, or bytes of memory would outweigh all else. Priority 0 comes last,
// and there too the least demand first.
#include "node/core/queue/discipline.h"

static int64_t rank(const struct queue_entry *entry, const struct discipline_moment *moment)
{
    // Rounded once and at the end, so that equal quotients stay equal, and the one that came first goes
    // first.
    int64_t fine = (int64_t)(1e11 * moment->share / MAX_OF(entry->wish.priority, 1) + 0.5);
    return entry->wish.priority ? fine : fine + (INT64_C(1) << 62);
}

const struct discipline weighted_discipline = {.name = "weighted", .rank = rank};
