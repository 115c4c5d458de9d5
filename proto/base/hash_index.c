#include "proto/base/hash_index.h"

#define uthash_malloc(size)          base_alloc(1, size)
#define uthash_fatal(message)        abort()
#define HASH_FUNCTION(key, size, to) ((to) = (unsigned)*(key)) // the keys are hashes already
#include <uthash.h>

struct hash_index_entry {
    uint64_t hash;
    size_t value;
    UT_hash_handle hh;
};

void hash_index_deinit(struct hash_index *index)
{
    HASH_CLEAR(hh, index->entries);
    arena_deinit(&index->arena);
    index->count = 0;
}

size_t hash_index_get(const struct hash_index *index, uint64_t hash)
{
    const struct hash_index_entry *entry;
    HASH_FIND(hh, index->entries, &hash, sizeof hash, entry);
    return entry ? entry->value : 0;
}

void hash_index_put(struct hash_index *index, uint64_t hash, size_t value)
{
    assert(value > 0);
    if (hash_index_get(index, hash))
        return;
    index->arena.ceiling = SIZE_MAX;
    struct hash_index_entry *entry = arena_alloc(&index->arena, 1, sizeof *entry);
    *entry = (struct hash_index_entry){.hash = hash, .value = value};
    HASH_ADD(hh, index->entries, hash, sizeof hash, entry);
    index->count++;
}
