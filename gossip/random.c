#include "gossip/random.h"

#include "proto/base/bytes.h"

#include <sodium.h>
#include <string.h>

static_assert(RANDOM_SEED_SIZE == crypto_stream_chacha20_KEYBYTES, "the seed is used as the ChaCha20 key");

void random_init(struct random *random, const uint8_t seed[RANDOM_SEED_SIZE])
{
    *random = (struct random){.used = sizeof random->pool};
    memcpy(random->key, seed, sizeof random->key);
}

static void refill(struct random *random)
{
    uint8_t nonce[crypto_stream_chacha20_NONCEBYTES];
    bytes_store(random->block, nonce, sizeof nonce);
    crypto_stream_chacha20(random->pool, sizeof random->pool, nonce, random->key);
    random->block++;
    random->used = 0;
}

uint64_t random_u64(struct random *random)
{
    if (random->used == sizeof random->pool)
        refill(random);
    uint64_t value = bytes_load(random->pool + random->used, sizeof value);
    random->used += sizeof value;
    return value;
}

void random_fill(struct random *random, void *out, size_t size)
{
    for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
        uint64_t value = random_u64(random);
        memcpy((char *)out + at, &value, MIN_OF(size - at, sizeof value));
    }
}

uint64_t random_below(struct random *random, uint64_t bound)
{
    if (!bound)
        return 0;
    uint64_t surplus = UINT64_MAX % bound; // the top values are rejected to avoid modulo bias
    uint64_t value;
    do
        value = random_u64(random);
    while (value >= UINT64_MAX - surplus);
    return value % bound;
}

uint64_t random_slot(struct random *random, uint64_t seen, size_t slots)
{
    return seen < slots ? seen : random_below(random, seen + 1);
}
