#include "node/io/store/signer_flood_quota.h"

#include <stdlib.h>
#include <string.h>

#include "node/io/store/series.h"
#include "node/ledger/run_kind.h"

enum { MINUTE_LONG = -1 }; // special minute number under which items that span more than a minute are counted

void quota_deinit(struct quota *quota)
{
    free(quota->entries);
    *quota = (struct quota){0};
}

static uint64_t key_of(const struct node_id *signer, const struct series *series, uint64_t count_max)
{
    bool is_long = series->last_ms - series->first.due_ms > QUOTA_SPAN_MS;
    struct hasher hasher;
    uint64_t key;
    hasher_start(&hasher, "katydid-quota");
    hasher_add(&hasher, signer->b, sizeof signer->b);
    hasher_add_u64(&hasher, count_max);
    hasher_add_text(&hasher, series->first.job);
    hasher_add_u64(&hasher, (uint64_t)(is_long ? MINUTE_LONG : series->last_ms / QUOTA_SPAN_MS));
    const struct hash hash = hasher_finish(&hasher);
    memcpy(&key, hash.b, sizeof key);
    return key;
}

static struct quota_entry *find_entry(struct quota *quota, uint64_t key)
{
    struct quota_entry *first =
        &quota->entries[key % (QUOTA_ENTRY_COUNT / QUOTA_WAY_COUNT) * QUOTA_WAY_COUNT];
    struct quota_entry *lowest = first;
    for (struct quota_entry *entry = first; entry < first + QUOTA_WAY_COUNT; entry++) {
        if (entry->key == key)
            return entry;
        if (entry->count < lowest->count)
            lowest = entry;
    }
    *lowest = (struct quota_entry){.key = key};
    return lowest;
}

bool quota_consume(struct quota *quota, const struct node_id *signer, const struct series *series)
{
    if (!quota->entries)
        quota->entries = base_alloc(QUOTA_ENTRY_COUNT, sizeof *quota->entries);
    if (++quota->item_count >= QUOTA_DECAY_COUNT) {
        quota->item_count = 0;
        for (size_t i = 0; i < QUOTA_ENTRY_COUNT; i++)
            quota->entries[i].count /= 2;
    }
    const struct node_id *target = &series->first.target;
    const uint64_t count_max = run_target_of(target) != RUN_ANY_NODE && !node_id_equal(target, signer)
                                   ? QUOTA_TASK_COUNT_MAX
                                   : QUOTA_COUNT_MAX;
    struct quota_entry *entry = find_entry(quota, key_of(signer, series, count_max));
    bool is_allowed = entry->count < count_max;
    entry->count += is_allowed;
    return is_allowed;
}
