// definition_cache.h - LRU cache of verified job definitions or secret records, keyed by record id.
//
// The cache is bounded in bytes. An evicted definition is requested again (NEED). Its signature need not be
// checked a second time, because its id, the hash of the signed bytes, matches the rollback guard.
#ifndef NODE_RUNNER_TRUST_DEFINITION_CACHE_H
#define NODE_RUNNER_TRUST_DEFINITION_CACHE_H

#include "proto/record/definition.h"
#include "proto/record/signed_envelope.h"

enum { DEFINITION_CACHE_SIZE_MAX = BOUND(4 * 1024 * 1024, 1024) };

struct definition_cache_entry {
    struct hash id;
    struct node_id signer;
    struct definition_cache_entry *next_in_slot;
    struct definition_cache_entry *newer, *older; // LRU list
    size_t size;
    uint8_t body[]; // protobuf, as signed
};

struct definition_cache {
    struct definition_cache_entry **slots; // owned
    struct definition_cache_entry *newest, *oldest;
    size_t bytes;
};

void definition_cache_deinit(struct definition_cache *cache); // safe on a zeroed struct
// Adds a copy of the body of a verified envelope, evicting old entries as needed.
void definition_cache_add(struct definition_cache *cache, const struct hash *id,
                          const struct envelope *envelope);
// Returns the entry and marks it as recently used, or returns NULL. The entry is valid until the next add.
const struct definition_cache_entry *definition_cache_find(struct definition_cache *cache,
                                                           const struct hash *id);
// Like definition_cache_find, and also decodes the definition. `ret` points into both `arena` and the entry.
const struct definition_cache_entry *definition_cache_decode(struct definition_cache *cache,
                                                             const struct hash *id, struct arena *arena,
                                                             struct definition *ret);

#endif
