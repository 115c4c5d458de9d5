#include "node/core/fleet/state/verified_records.h"

#include "proto/base/ids.h"

#include <string.h>

void verified_records_init(struct verified_records *cache, struct bytes secret)
{
    const struct hash key = hash_tagged("katydid-verified-1", secret);
    memcpy(cache->key, key.b, sizeof cache->key);
}

uint64_t verified_records_tag(const struct verified_records *cache, struct bytes envelope)
{
    return short_hash(cache->key, envelope);
}

void verified_records_add(struct verified_records *cache, struct bytes envelope)
{
    uint64_t tag = verified_records_tag(cache, envelope);
    cache->tags[tag % VERIFIED_RECORDS_COUNT] = tag;
}

bool verified_records_has(const struct verified_records *cache, struct bytes envelope)
{
    uint64_t tag = verified_records_tag(cache, envelope);
    return tag && cache->tags[tag % VERIFIED_RECORDS_COUNT] == tag;
}
