// weighted.c - the least resource demand over priority first: T = sum R / P.
//
// Each R is a share of what the node has, or bytes of memory would outweigh all else. Priority 0 comes last.
#include "node/core/queue/discipline.h"

static int64_t rank(const struct queue_entry *entry, const struct discipline_moment *moment)
{
    uint64_t fine = moment->share_ppm * 100000; // so that no two quotients that differ become one
    return (int64_t)(entry->wish.priority ? fine / entry->wish.priority : fine + (UINT64_C(1) << 62));
}

const struct discipline weighted_discipline = {.name = "weighted", .rank = rank};
