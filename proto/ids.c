#include "proto/ids.h"

#include <sodium.h>
#include <string.h>

_Static_assert(sizeof(struct hasher) >= sizeof(crypto_generichash_state), "room for the hash state");

static crypto_generichash_state *hasher_state(struct hasher *hasher)
{
    return (crypto_generichash_state *)(void *)hasher->opaque;
}

void hasher_start(struct hasher *hasher, const char *tag)
{
    crypto_generichash_init(hasher_state(hasher), NULL, 0, HASH_SIZE);
    hasher_add(hasher, tag, strlen(tag) + 1);
}

void hasher_add(struct hasher *hasher, const void *data, size_t size)
{
    if (size)
        crypto_generichash_update(hasher_state(hasher), data, size);
}

void hasher_add_u64(struct hasher *hasher, uint64_t value)
{
    uint8_t bytes[8];
    for (int i = 0; i < 8; i++)
        bytes[i] = (uint8_t)(value >> (8 * i));
    hasher_add(hasher, bytes, sizeof bytes);
}

void hasher_add_text(struct hasher *hasher, const char *text)
{
    hasher_add_u64(hasher, strlen(text));
    hasher_add(hasher, text, strlen(text));
}

struct hash hasher_finish(struct hasher *hasher)
{
    struct hash hash;
    crypto_generichash_final(hasher_state(hasher), hash.b, sizeof hash.b);
    return hash;
}

uint64_t short_hash(const uint8_t key[16], struct bytes bytes)
{
    uint8_t hash[crypto_shorthash_BYTES];
    struct reader reader;
    _Static_assert(crypto_shorthash_KEYBYTES == 16 && sizeof hash == 8, "SipHash-2-4");
    crypto_shorthash(hash, bytes.data, bytes.size, key);
    reader_init(&reader, bytes_of(hash, sizeof hash));
    return reader_u64(&reader);
}

struct node_id node_id_of(const struct public_key *key)
{
    struct hasher hasher;
    struct node_id id;
    hasher_start(&hasher, "katydid-key-1");
    hasher_add(&hasher, key->b, sizeof key->b);
    struct hash hash = hasher_finish(&hasher);
    memcpy(id.b, hash.b, sizeof id.b);
    return id;
}
