#include "node/core/triggers/sources/member_change_hash.h"

#include "proto/record/definition.h"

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

const char *member_change_text(uint8_t change)
{
    static const char *const texts[] = {[DEFINITION_MEMBER_JOIN] = "join",
                                        [DEFINITION_MEMBER_LEAVE] = "leave",
                                        [DEFINITION_MEMBER_DEAD] = "dead"};
    return TEXT_AT(texts, change, "");
}
