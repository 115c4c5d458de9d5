#include "node/ledger/kept_sets.h"

#include <stdlib.h>

#include "node/ledger/attempt_table.h"
#include "proto/base/hash_index.h"
#include "proto/base/sorted_array.h"
#include "proto/record/parameters.h"

enum { NEWEST_COUNT = LIMIT_LEDGER_ITEM_COUNT_MAX }; // so many results can wait for one flush

struct kept_set {
    uint64_t tag;
    struct buffer record; // owned
};

struct kept_sets {
    struct kept_set *items; // owned, oldest first
    size_t count, capacity;
};

static void prune(struct kept_sets *sets, const struct attempt_table *table)
{
    CLEANUP(hash_index_deinit) struct hash_index named = {0};
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++)
        hash_index_put(&named, table->items[i].root.parameters, 1);
    for (size_t i = 0; i < sets->count; i++)
        if (i + NEWEST_COUNT >= sets->count || hash_index_get(&named, sets->items[i].tag))
            sets->items[count++] = sets->items[i];
        else
            buffer_deinit(&sets->items[i].record);
    sets->count = count;
}

void kept_sets_add(struct kept_sets **sets, const struct attempt_table *table, struct bytes record)
{
    struct kept_set added = {.tag = parameters_tag(record)};
    if (!added.tag)
        return;
    if (!*sets)
        *sets = base_alloc(1, sizeof **sets);
    struct kept_sets *all = *sets;
    const struct kept_set *known = FIND_BY(all->items, all->count, tag, &added.tag);
    if (known) {
        added = *known;
        SORTED_REMOVE(all->items, all->count, (size_t)(known - all->items));
    }
    if (!known || (parameters_is_redacted(buffer_view(&added.record)) && !parameters_is_redacted(record))) {
        buffer_clear(&added.record);
        buffer_add(&added.record, record.data, record.size);
    }
    *APPEND(all->items, all->count, all->capacity) = added;
    if (!known && all->count % NEWEST_COUNT == 0)
        prune(all, table);
}

struct bytes kept_sets_find(const struct kept_sets *sets, uint64_t tag)
{
    const struct kept_set *set = sets ? FIND_BY(sets->items, sets->count, tag, &tag) : NULL;
    return set ? buffer_view(&set->record) : (struct bytes){0};
}

void kept_sets_free(struct kept_sets *sets)
{
    if (!sets)
        return;
    for (size_t i = 0; i < sets->count; i++)
        buffer_deinit(&sets->items[i].record);
    free(sets->items);
    free(sets);
}
