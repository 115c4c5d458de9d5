#include "node/ledger/join_tombstone.h"

#include <string.h>

void tombstone_encode(const struct tombstone *tombstone, struct buffer *out)
{
    buffer_add_u32(out, tombstone->incarnation);
    buffer_add(out, &tombstone->cause, sizeof tombstone->cause);
    buffer_add_u64(out, (uint64_t)tombstone->key_ms);
    buffer_add(out, &tombstone->signer, sizeof tombstone->signer);
    buffer_add_u32(out, tombstone->keep_count);
    buffer_add(out, tombstone->job, strlen(tombstone->job) + 1);
}

bool tombstone_decode(struct bytes encoded, struct tombstone *ret)
{
    struct reader reader = reader_of(encoded);
    struct tombstone tombstone = {.incarnation = reader_u32(&reader)};
    reader_copy(&reader, &tombstone.cause, sizeof tombstone.cause);
    tombstone.key_ms = (int64_t)reader_u64(&reader);
    reader_copy(&reader, &tombstone.signer, sizeof tombstone.signer);
    tombstone.keep_count = reader_u32(&reader);
    if (reader.failed || !reader.rest.size || reader.rest.data[reader.rest.size - 1])
        return false;
    tombstone.job = (const char *)reader.rest.data;
    *ret = tombstone;
    return true;
}

void tombstone_answer_encode(const struct tombstone_answer *answer, struct buffer *out)
{
    buffer_add_u8(out, answer->has_run);
    buffer_add_u64(out, (uint64_t)answer->oldest_ms);
    buffer_add_u64(out, (uint64_t)answer->newest_ms);
    buffer_add_u64(out, (uint64_t)answer->low_water_ms);
}

struct tombstone_answer tombstone_answer_decode(struct bytes encoded)
{
    struct reader reader = reader_of(encoded);
    struct tombstone_answer answer = {.has_run = reader_u8(&reader)};
    answer.oldest_ms = (int64_t)reader_u64(&reader);
    answer.newest_ms = (int64_t)reader_u64(&reader);
    answer.low_water_ms = (int64_t)reader_u64(&reader);
    return answer;
}
