// ids.h - the names machines give to things: keys, hashes and the ids cut from them.
//
// Every id is the hash of what it names, so two replicas that name the same thing give the same id
// and nobody hands out numbers. Types differ so that the compiler tells them apart.
#ifndef PROTO_IDS_H
#define PROTO_IDS_H

#include <string.h>

#include "proto/bytes.h"

enum {
    NODE_ID_SIZE = 16,
    RUN_ID_SIZE = 16,
    HASH_SIZE = 32,
    PUBLIC_KEY_SIZE = 32,
    SECRET_KEY_SIZE = 64, // Ed25519 as libsodium stores it: seed and public key
    SIGNATURE_SIZE = 64,
};

struct hash {
    uint8_t b[HASH_SIZE];
};

// A signer: a node, an operator or a root. The first 16 bytes of the tagged hash of its public key.
struct node_id {
    uint8_t b[NODE_ID_SIZE];
};

struct record_id { // of a signed record: hash of its signed bytes
    struct hash hash;
};

// The beginning of a record id, where many records are named: nobody finds another record that begins alike.
struct record_prefix {
    uint8_t b[16];
};

struct fleet_id { // the record id of genesis
    struct hash hash;
};

struct occurrence_id { // one due time of one job
    struct hash hash;
};

struct run_id { // one attempt of an occurrence on one node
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

// A BLAKE2b-256 over parts: start with a tag (its zero byte is part of it), add, finish.
struct hasher {
    _Alignas(64) uint8_t opaque[384];
};
void hasher_start(struct hasher *hasher, const char *tag);
void hasher_add(struct hasher *hasher, const void *data, size_t size);
void hasher_add_u64(struct hasher *hasher, uint64_t value);
void hasher_add_text(struct hasher *hasher, const char *text); // length first, so parts cannot run together
struct hash hasher_finish(struct hasher *hasher);
// The same of one part.
struct hash hash_tagged(const char *tag, struct bytes part);

// SipHash-2-4 under a random key: where a hash is worked out by the million and nobody may choose it.
uint64_t short_hash(const uint8_t key[16], struct bytes bytes);

struct node_id node_id_of(const struct public_key *key);

// Inline: each is two or three instructions, and asked in every loop over members and records.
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

static inline bool run_id_equal(const struct run_id *a, const struct run_id *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

// As memcmp orders ids of any kind. They are hashes: nearly always the first byte decides.
static inline int id_compare(const void *a, const void *b, size_t size)
{
    int order = *(const uint8_t *)a - *(const uint8_t *)b;
    return order ? order : memcmp(a, b, size);
}

#endif
