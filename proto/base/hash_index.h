// hash_index.h - maps 64-bit hashes to positive numbers, with uthash. Entries are never removed.
#ifndef PROTO_BASE_HASH_INDEX_H
#define PROTO_BASE_HASH_INDEX_H

#include "proto/base/arena.h"

struct hash_index {                   // empty when zeroed
    struct hash_index_entry *entries; // in the arena
    struct arena arena;
    size_t count;
};

void hash_index_deinit(struct hash_index *index);                           // leaves it empty
size_t hash_index_get(const struct hash_index *index, uint64_t hash);       // returns 0 if the hash is absent
void hash_index_put(struct hash_index *index, uint64_t hash, size_t value); // unless the hash is present

#endif
