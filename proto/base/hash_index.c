#include "proto/base/hash_index.h"

#include <stdlib.h>

enum { CAPACITY_MIN = 16 }; // a power of two

struct hash_index_slot {
    uint64_t hash;
    size_t value; // 0 marks an empty slot
};

void hash_index_deinit(struct hash_index *index)
{
    free(index->slots);
    *index = (struct hash_index){0};
}

static struct hash_index_slot *find_slot(const struct hash_index *index, uint64_t hash)
{
    size_t at = (size_t)hash & (index->capacity - 1);
    while (index->slots[at].value && index->slots[at].hash != hash)
        at = (at + 1) & (index->capacity - 1);
    return &index->slots[at];
}

size_t hash_index_get(const struct hash_index *index, uint64_t hash)
{
    return index->count ? find_slot(index, hash)->value : 0;
}

static void grow(struct hash_index *index)
{
    const struct hash_index old = *index;
    index->capacity = MAX_OF(2 * old.capacity, (size_t)CAPACITY_MIN);
    index->slots = base_alloc(index->capacity, sizeof *index->slots);
    for (size_t i = 0; i < old.capacity; i++)
        if (old.slots[i].value)
            *find_slot(index, old.slots[i].hash) = old.slots[i];
    free(old.slots);
}

void hash_index_put(struct hash_index *index, uint64_t hash, size_t value)
{
    assert(value > 0);
    if (index->count >= index->capacity / 2)
        grow(index);
    struct hash_index_slot *slot = find_slot(index, hash);
    index->count += !slot->value;
    *slot = (struct hash_index_slot){hash, value};
}
