#include "node/core/membership/fleet.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "gossip/claims.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/self/self.h"
#include "proto/arena.h"
#include "proto/bytes.h"
#include "proto/envelope.h"
#include "proto/ids.h"
#include "proto/member.h"

#include <string.h>

static void take_member(struct fleet *fleet, const struct envelope *envelope,
                        const struct gossip_record *record)
{
    struct arena arena = {0};
    struct member_alive alive;
    struct member_leave leave;
    struct member_suspicion suspicion;
    if (envelope->kind == ENVELOPE_ALIVE && !member_alive_decode(envelope->body, &arena, &alive))
        (void)gossip_add_alive(fleet->gossip, record, &alive);
    else if (envelope->kind == ENVELOPE_LEAVE && !member_leave_decode(envelope->body, &arena, &leave))
        (void)gossip_add_leave(fleet->gossip, record, &leave);
    else if (envelope->kind == ENVELOPE_SUSPICION &&
             !member_suspicion_decode(envelope->body, &arena, &suspicion))
        (void)gossip_add_suspicion(fleet->gossip, record, &suspicion);
    else
        fleet->self->rejected++;
    arena_deinit(&arena);
}

// Older than what we hold: whoever sent it is told so, and that is all, be it signed or not.
static bool is_stale(const struct members_node *member, const struct envelope *envelope)
{
    struct arena arena = {0};
    struct member_alive alive;
    bool is_stale = member->record.size && envelope->kind == ENVELOPE_ALIVE &&
                    member_alive_decode(envelope->body, &arena, &alive) == 0 &&
                    claims_compare(alive.generation, alive.incarnation, member) < 0;
    arena_deinit(&arena);
    return is_stale;
}

// Signatures cost more than all else when a fleet starts, as members tell each other whole lists. Nearly all
// in them is what we hold, and so is what was stored here.
static bool is_verified(const struct gossip_record *record, const struct members_node *member,
                        const struct envelope *envelope)
{
    return node_id_is_zero(&record->from) ||
           (member &&
            (bytes_equal(buffer_view(&member->record), envelope->whole) || is_stale(member, envelope)));
}

// In a list, what was replaced here since needs no second look; but its signer is to hear of that.
static bool is_former(const struct gossip_record *record, const struct members_node *member,
                      const struct envelope *envelope)
{
    return record->is_repair && member && !node_id_equal(&record->from, &envelope->signer) &&
           memcmp(&member->former, &envelope->signature, sizeof member->former) == 0;
}

bool fleet_take_record(struct fleet *fleet, struct bytes bytes, struct gossip_record *record)
{
    struct envelope envelope;
    if (envelope_parse(bytes, &envelope)) {
        fleet->self->rejected++;
        return true;
    }
    const struct directory_node *node = directory_find(&fleet->self->directory, &envelope.signer);
    const struct members_node *member = gossip_find(fleet->gossip, &envelope.signer);
    if (!node || is_former(record, member, &envelope))
        return node;
    record->signer = envelope.signer;
    record->envelope = bytes;
    if (record->is_repair && !node_id_is_zero(&record->from) && !node->is_revoked &&
        gossip_holds(fleet->gossip, record))
        return true;
    bool is_known = is_verified(record, member, &envelope);
    fleet->self->effort.signatures += !is_known;
    if (node->is_revoked ||
        (!is_known && envelope_verify(&envelope, &fleet->self->fleet, &node->key, NULL))) {
        fleet->self->rejected++;
        return true;
    }
    take_member(fleet, &envelope, record);
    return true;
}

void fleet_load_member(struct fleet *fleet, struct bytes envelope)
{
    struct buffer *kept = APPEND(fleet->stored, fleet->stored_count, fleet->stored_capacity);
    *kept = (struct buffer){0};
    buffer_add(kept, envelope.data, envelope.size);
}
