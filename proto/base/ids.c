#include "proto/base/ids.h"

#include <sodium.h>

static_assert(sizeof(struct hasher) >= sizeof(crypto_generichash_state),
              "struct hasher must hold the hash state");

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
    bytes_store(value, bytes, sizeof bytes);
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

struct hash hash_tagged(const char *tag, struct bytes data)
{
    struct hasher hasher;
    hasher_start(&hasher, tag);
    hasher_add(&hasher, data.data, data.size);
    return hasher_finish(&hasher);
}

uint64_t short_hash(const uint8_t key[16], struct bytes bytes)
{
    uint8_t hash[crypto_shorthash_BYTES];
    static_assert(crypto_shorthash_KEYBYTES == 16 && sizeof hash == 8, "SipHash-2-4");
    crypto_shorthash(hash, bytes.data, bytes.size, key);
    return bytes_load(hash, sizeof hash);
}

struct node_id node_id_of(const struct public_key *key)
{
    struct node_id id;
    struct hash hash = hash_tagged("katydid-key-1", bytes_of(key->b, sizeof key->b));
    memcpy(id.b, hash.b, sizeof id.b);
    return id;
}

bool node_id_is_among(const struct node_id *id, const struct node_id *list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (node_id_equal(&list[i], id))
            return true;
    return false;
}
