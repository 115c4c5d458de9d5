#include "node/core/jobs/causes/member_change_hash.h"

#include "proto/record/definition.h"

#include <string.h>

struct hash member_change_cause(const struct frame_member *change)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-member-1");
    hasher_add_u64(&hasher, change->change);
    hasher_add(&hasher, change->node.b, sizeof change->node.b);
    hasher_add_u64(&hasher, change->generation);
    hasher_add_u64(&hasher, change->incarnation);
    return hasher_finish(&hasher);
}

void member_change_encode(const struct frame_member *change, uint8_t out[MEMBER_CHANGE_SIZE])
{
    CLEANUP(buffer_deinit) struct buffer record = {0};
    buffer_add(&record, change->node.b, sizeof change->node.b);
    buffer_add_u8(&record, change->change);
    buffer_add_u64(&record, change->generation);
    buffer_add_u64(&record, change->incarnation);
    assert(record.size == MEMBER_CHANGE_SIZE);
    memcpy(out, record.data, MEMBER_CHANGE_SIZE);
}

bool member_change_decode(struct bytes record, const struct hash *cause, struct frame_member *ret)
{
    if (record.size != MEMBER_CHANGE_SIZE)
        return false;
    struct reader reader = {.rest = bytes_of(record.data + NODE_ID_SIZE, record.size - NODE_ID_SIZE)};
    memcpy(ret->node.b, record.data, NODE_ID_SIZE);
    ret->change = reader_u8(&reader);
    ret->generation = reader_u64(&reader);
    ret->incarnation = reader_u64(&reader);
    if (!member_change_text(ret->change)[0])
        return false;
    const struct hash hash = member_change_cause(ret);
    return hash_equal(&hash, cause);
}

const char *member_change_text(uint8_t change)
{
    static const char *const texts[] = {[DEFINITION_MEMBER_JOIN] = "join",
                                        [DEFINITION_MEMBER_LEAVE] = "leave",
                                        [DEFINITION_MEMBER_DEAD] = "dead"};
    return TEXT_AT(texts, change, "");
}
