#include "node/ledger/failure_receipts.h"

#include <stdlib.h>

#include "node/ledger/occurrence_id.h"
#include "proto/base/limits.h"
#include "proto/base/sorted_array.h"

struct receipt {
    struct hash occurrence;
    uint32_t attempt;
    struct hash secret;
};

struct receipts {
    struct receipt *items; // owned, in order of arrival
    size_t count, capacity;
};

void receipts_add(struct receipts **receipts, const struct ledger_occurrence *occurrence, uint32_t attempt,
                  const struct hash *receipt)
{
    if (hash_is_zero(receipt))
        return;
    if (!*receipts)
        *receipts = base_alloc(1, sizeof **receipts);
    struct receipts *set = *receipts;
    if (FIND_BY(set->items, set->count, secret, receipt))
        return;
    if (set->count == RECEIPTS_COUNT_MAX)
        SORTED_REMOVE(set->items, set->count, 0);
    *APPEND(set->items, set->count, set->capacity) =
        (struct receipt){occurrence_id_of(occurrence).hash, attempt, *receipt};
}

size_t receipts_list(const struct receipts *receipts, const struct hash *occurrence, struct hash *out,
                     size_t capacity)
{
    size_t count = 0;
    for (uint32_t attempt = LIMIT_ATTEMPT_MAX; receipts && attempt > 0; attempt--)
        for (size_t i = 0; i < receipts->count && count < capacity; i++)
            if (receipts->items[i].attempt == attempt &&
                hash_equal(&receipts->items[i].occurrence, occurrence))
                out[count++] = receipts->items[i].secret;
    return count;
}

void receipts_free(struct receipts *receipts)
{
    if (receipts)
        free(receipts->items);
    free(receipts);
}
