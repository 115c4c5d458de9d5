// ids.h - identifier, key and hash types, and the hash functions that derive them.
//
// Every id is a hash of the thing it identifies, so replicas agree on ids without coordination. Each kind has
// its own struct type so that the compiler catches mix-ups.
#ifndef PROTO_BASE_IDS_H
#define PROTO_BASE_IDS_H

#include <string.h>

#include "proto/base/bytes.h"

enum {
    NODE_ID_SIZE = 16,
    RUN_ID_SIZE = 16,
    HASH_SIZE = 32,
    PUBLIC_KEY_SIZE = 32,
    SECRET_KEY_SIZE = 64, // libsodium's Ed25519 format: seed and public key
    SIGNATURE_SIZE = 64,
};

struct hash {
    uint8_t b[HASH_SIZE];
};

// Identifies a node, operator or root: the first 16 bytes of the tagged hash of its public key.
struct node_id {
    uint8_t b[NODE_ID_SIZE];
};

struct record_id { // hash of a record's signed bytes
    struct hash hash;
};

// The first 16 bytes of a record id, used in long lists. Finding a second record with the same prefix is
// infeasible.
struct record_prefix {
    uint8_t b[16];
};

struct fleet_id { // record id of the genesis record
    struct hash hash;
};

struct occurrence_id { // identifies one due time of one job
    struct hash hash;
};

struct run_id { // identifies one attempt of an occurrence on one node
    uint8_t b[RUN_ID_SIZE];
};

struct public_key {
    uint8_t b[PUBLIC_KEY_SIZE];
};

struct secret_key {
    uint8_t b[SECRET_KEY_SIZE];
};

struct signature {
    uint8_t b[SIGNATURE_SIZE];
};

// Incremental BLAKE2b-256. hasher_start() first hashes a domain separation tag, including its NUL.
struct hasher {
    alignas(64) uint8_t opaque[384];
};
void hasher_start(struct hasher *hasher, const char *tag);
void hasher_add(struct hasher *hasher, const void *data, size_t size);
void hasher_add_u64(struct hasher *hasher, uint64_t value);
// Hashes a string with a length prefix, so that adjacent strings are unambiguous.
void hasher_add_text(struct hasher *hasher, const char *text);
struct hash hasher_finish(struct hasher *hasher);
// Returns the tagged BLAKE2b-256 of a single byte string.
struct hash hash_tagged(const char *tag, struct bytes data);

// Returns SipHash-2-4 of `bytes`: a fast keyed hash whose output an attacker cannot choose.
uint64_t short_hash(const uint8_t key[16], struct bytes bytes);

struct node_id node_id_of(const struct public_key *key);

// The comparisons below are inline because they are tiny and used in hot loops.
static inline bool node_id_equal(const struct node_id *a, const struct node_id *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

static inline bool node_id_is_zero(const struct node_id *id)
{
    return node_id_equal(id, &(const struct node_id){{0}});
}

bool node_id_is_among(const struct node_id *id, const struct node_id *list, size_t count);

static inline bool hash_equal(const struct hash *a, const struct hash *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

static inline bool hash_is_zero(const struct hash *hash)
{
    return hash_equal(hash, &(const struct hash){{0}});
}

static inline bool public_key_equal(const struct public_key *a, const struct public_key *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

static inline bool run_id_equal(const struct run_id *a, const struct run_id *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

// Compares two ids like memcmp. Ids are hashes, so the first byte almost always decides.
static inline int id_compare(const void *a, const void *b, size_t size)
{
    int order = *(const uint8_t *)a - *(const uint8_t *)b;
    return order ? order : memcmp(a, b, size);
}

#endif
