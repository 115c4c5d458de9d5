#include "node/core/fleet/membership/fleet_membership.h"

#include "crdt/authority_log.h"
#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "gossip/indirect_probe_relay.h"
#include "gossip/member_claims.h"
#include "gossip/members.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"

#include <stdio.h>
#include <string.h>

// --- announcements by this node ---

// Returns true if the other nodes may treat this process as a continuation of the previous one. A node whose
// database was just repaired with losses, or was behind its peers' generation, must catch up first.
static bool is_resumed(const struct self *self)
{
    enum { RECENT_LOSS_MS = 60 * 1000 };
    return self->is_resumed && self->announced == self->generation &&
           self->clock.system_ms - self->store_space.lost_ms > RECENT_LOSS_MS;
}

struct member_alive fleet_describe_self(const struct fleet *fleet, uint64_t incarnation)
{
    struct authority_log_head head = authority_log_get_head(&fleet->self->authority);
    struct member_alive alive = {.generation = fleet->self->announced,
                                 .incarnation = incarnation,
                                 .addresses = fleet->self->addresses,
                                 .address_count = fleet->self->address_count,
                                 .home = *gossip_home(fleet->gossip),
                                 .profile = fleet->self->profile,
                                 .slots = fleet->self->slots,
                                 .capacity = fleet->self->capacity,
                                 .accepts_work = fleet_takes_work(fleet),
                                 .is_resumed = is_resumed(fleet->self),
                                 .clock_trusted = clock_is_trusted(fleet->self),
                                 .is_outbound_only = fleet->is_outbound_only,
                                 .clock_synced = fleet->self->clock.is_synchronised,
                                 .clock_error_ms = clock_error_ms(fleet->self),
                                 .authority_number = head.number,
                                 .authority_head = head.id.hash,
                                 .confined = fleet->self->confined,
                                 .storage = (enum member_storage)fleet->self->storage,
                                 .stall = fleet->stall.state,
                                 .voter = fleet->voter,
                                 .features = fleet->self->features,
                                 .active_ms = fleet->self->now_ms - fleet->clone.active_ms};
    if (fleet->clone.seen_ms)
        alive.clone = fleet->clone.address;
    memcpy(alive.instance, fleet->self->instance, sizeof alive.instance);
    snprintf(alive.version, sizeof alive.version, "%s", fleet->self->version);
    memcpy(alive.zone_data, fleet->self->zones.version, sizeof alive.zone_data);
    alive.zones = fleet->self->zones.announced;
    features_set_tag(&alive.features, FEATURES_DRAINED_TAG, fleet->self->drained);
    member_alive_fit(&alive);
    return alive;
}

struct gossip_record fleet_sign(struct fleet *fleet, enum envelope_kind kind, struct buffer *body,
                                struct buffer *out)
{
    envelope_sign(&fleet->self->signer, kind, buffer_view(body), out);
    buffer_deinit(body);
    return (struct gossip_record){
        .signer = fleet->self->id, .envelope = buffer_view(out), .vouched_ms = GOSSIP_NOT_VOUCHED};
}

void fleet_sign_self(struct fleet *fleet, struct buffer *out)
{
    const struct members_node *self = gossip_find(fleet->gossip, &fleet->self->id);
    const struct member_alive alive = fleet_describe_self(fleet, self->incarnation);
    struct buffer body = {0};
    member_alive_encode(&alive, &body);
    (void)fleet_sign(fleet, ENVELOPE_ALIVE, &body, out);
}

void fleet_spread(struct fleet *fleet, const struct record_id *id, struct bytes envelope,
                  const struct node_id *from)
{
    struct rumor_input rumor = {
        .key = id->hash, .urgent = true, .is_vital = envelope.data[0] == ENVELOPE_AUTHORITY};
    bool fits = envelope.size <= MIN_OF((size_t)LIMIT_RUMOR_RECORD_SIZE_MAX, (size_t)RUMOR_SIZE_MAX);
    rumor.class = fits ? FLEET_CLASS_RECORD : FLEET_CLASS_ID;
    rumor.data = fits ? envelope : bytes_of(id->hash.b, sizeof id->hash.b);
    if (from)
        rumor.from = *from;
    // Gossip the record only if this node has peers. A node that joins later requests all records anyway.
    if (fleet_is_attached(fleet, &fleet->self->id))
        fleet->has_upload |= !from;
    else if (gossip_members(fleet->gossip)->all_count > 1)
        (void)gossip_spread(fleet->gossip, &rumor);
}

void fleet_write_member(struct fleet *fleet, const struct node_id *id, enum effect_write_class class,
                        struct bytes record)
{
    char key[8 + 2 * NODE_ID_SIZE] = "member/";
    hex_encode(id->b, sizeof id->b, key + 7);
    const struct effect_write write = {.kind = EFFECT_WRITE_META,
                                       .class = class,
                                       .key = key,
                                       .value = record,
                                       .can_wait = record.size && record.data[0] == ENVELOPE_ALIVE &&
                                                   fleet_is_starting(fleet)};
    outbox_write(&fleet->self->outbox, &write);
}

void fleet_leave(struct fleet *fleet)
{
    const struct members_node *self = gossip_find(fleet->gossip, &fleet->self->id);
    const struct member_leave leave = {.generation = fleet->self->announced,
                                       .incarnation = self->incarnation + 1};
    struct buffer body = {0}, envelope = {0};
    member_leave_encode(&leave, &body);
    const struct gossip_record record = fleet_sign(fleet, ENVELOPE_LEAVE, &body, &envelope);
    (void)gossip_add_leave(fleet->gossip, &record, &leave);
    buffer_deinit(&envelope);
}

void fleet_set_free_slots(struct fleet *fleet, size_t count)
{
    fleet->free_slots = (uint8_t)MIN_OF(count, (size_t)UINT8_MAX);
    gossip_set_free_slots(fleet->gossip, count);
}

void fleet_dirty(struct fleet *fleet)
{
    fleet->is_dirty = true;
}

void fleet_renew_later(struct fleet *fleet)
{
    if (fleet->gossip)
        gossip_renew_later(fleet->gossip);
}

void fleet_renew(struct fleet *fleet)
{
    if (fleet->gossip)
        gossip_renew(fleet->gossip);
}

// --- records from other nodes ---

static void add_alive(struct fleet *fleet, const struct gossip_record *record,
                      const struct member_alive *alive)
{
    const struct members_node *member = gossip_find(fleet->gossip, &record->signer);
    const bool is_same_process = member && member->contact_ms && member->generation == alive->generation;
    if (gossip_add_alive(fleet->gossip, record, alive) == 0 && is_same_process)
        contact_history_on_refutation(fleet, &record->signer);
}

// A worker's suspicion of another node decides nothing. If that node is a worker too, this node probes it,
// because a few peers would otherwise take long to notice the failure of one among many workers.
static void add_suspicion(struct fleet *fleet, const struct gossip_record *record,
                          const struct member_suspicion *suspicion)
{
    const struct node_id *self = &fleet->self->id;
    const bool is_allowed =
        worker_rule_from(fleet, &record->signer, WORKER_SIGNED_RECORD, ENVELOPE_SUSPICION) == WORKER_ALLOWED;
    if (fleet_is_attached(fleet, &record->signer) || fleet_is_attached(fleet, &suspicion->target))
        return;
    if (node_id_equal(&suspicion->target, self)) {
        if (gossip_add_suspicion(fleet->gossip, record, suspicion) == 0 && is_allowed)
            contact_history_on_refutation(fleet, self);
    } else if (is_allowed || node_id_equal(&record->signer, self)) {
        (void)gossip_add_suspicion(fleet->gossip, record, suspicion);
    } else if (!fleet_is_worker(fleet, self)) {
        relay_pass_suspicion(fleet->gossip, suspicion, record->envelope);
        if (fleet_is_worker(fleet, &suspicion->target))
            gossip_check(fleet->gossip, &suspicion->target);
    }
}

static void add_member(struct fleet *fleet, const struct envelope *envelope,
                       const struct gossip_record *record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct member_alive alive;
    struct member_leave leave;
    struct member_suspicion suspicion;
    if (envelope->kind == ENVELOPE_ALIVE && !member_alive_decode(envelope->body, &arena, &alive))
        add_alive(fleet, record, &alive);
    else if (envelope->kind == ENVELOPE_LEAVE && !member_leave_decode(envelope->body, &arena, &leave))
        (void)gossip_add_leave(fleet->gossip, record, &leave);
    else if (envelope->kind == ENVELOPE_SUSPICION &&
             !member_suspicion_decode(envelope->body, &arena, &suspicion))
        add_suspicion(fleet, record, &suspicion);
    else
        fleet->self->rejected++;
}

// Returns true if a member's alive record is older than the one we hold. Its signature need not be verified,
// because our only reaction is to send back the newer record.
static bool is_stale(const struct members_node *member, const struct envelope *envelope)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct member_alive alive;
    return member->record.size && envelope->kind == ENVELOPE_ALIVE &&
           member_alive_decode(envelope->body, &arena, &alive) == 0 &&
           claims_compare(alive.generation, alive.incarnation, member) < 0;
}

// Returns true if a peer's suspicion is of an earlier version of its target, which has refuted it. The
// reaction is the same as to a stale alive record. A partition leaves hundreds of these.
static bool is_refuted(const struct fleet *fleet, const struct envelope *envelope)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct member_suspicion suspicion;
    if (envelope->kind != ENVELOPE_SUSPICION || fleet_is_worker(fleet, &envelope->signer) ||
        member_suspicion_decode(envelope->body, &arena, &suspicion) ||
        node_id_equal(&suspicion.target, &fleet->self->id))
        return false;
    const struct members_node *target = gossip_find(fleet->gossip, &suspicion.target);
    return target && target->record.size &&
           claims_compare(suspicion.generation, suspicion.incarnation, target) < 0;
}

// Returns true if a membership record's signature need not be verified: the record comes from our disk, or is
// identical to or older than the one we hold. This matters when a whole fleet starts, as nodes then exchange
// full member lists and verifying them would take most of the CPU time.
static bool is_verified(const struct gossip_record *record, const struct members_node *member,
                        const struct envelope *envelope)
{
    return node_id_is_zero(&record->from) ||
           (member &&
            (bytes_equal(buffer_view(&member->record), envelope->raw) || is_stale(member, envelope)));
}

// Returns true if a record received while syncing member lists can be ignored because we already hold a newer
// one. Returns false if the outdated record came from the very node that it describes, because that node must
// be sent the newer one.
static bool is_former(const struct gossip_record *record, const struct members_node *member,
                      const struct envelope *envelope)
{
    return record->is_repair && member && !node_id_equal(&record->from, &envelope->signer) &&
           memcmp(&member->former, &envelope->signature, sizeof member->former) == 0;
}

bool fleet_add_record(struct fleet *fleet, struct bytes bytes, struct gossip_record *record)
{
    struct envelope envelope;
    if (envelope_parse(bytes, &envelope)) {
        fleet->self->rejected++;
        return true;
    }
    const struct directory_node *node = directory_find(&fleet->self->directory, &envelope.signer);
    const struct members_node *member = gossip_find(fleet->gossip, &envelope.signer);
    if (!node || fleet_is_stranger(fleet, &node->id) || is_former(record, member, &envelope))
        return node;
    record->signer = envelope.signer;
    record->envelope = bytes;
    if (record->is_repair && !node_id_is_zero(&record->from) && !node->is_revoked &&
        gossip_has_record(fleet->gossip, record))
        return true;
    bool is_trusted = is_verified(record, member, &envelope) || is_refuted(fleet, &envelope);
    fleet->self->effort.signatures += !is_trusted;
    if (node->is_revoked ||
        (!is_trusted && envelope_verify(&envelope, &fleet->self->fleet, &node->key, NULL)))
        fleet->self->rejected += !node_id_is_zero(&record->from);
    else
        add_member(fleet, &envelope, record);
    return true;
}

void fleet_load_member(struct fleet *fleet, struct bytes envelope)
{
    struct buffer *kept = APPEND(fleet->stored, fleet->stored_count, fleet->stored_capacity);
    *kept = (struct buffer){0};
    buffer_add(kept, envelope.data, envelope.size);
}

void fleet_add_seeds(struct fleet *fleet, const struct address *seeds, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct address dropped;
        char text[ADDRESS_TEXT_SIZE];
        if (!gossip_add_seed(fleet->gossip, &seeds[i], &dropped))
            continue;
        address_print(&dropped, text);
        outbox_notice(
            &fleet->self->outbox, EFFECT_WARNING,
            "no longer trying %s, the oldest of %d seed addresses; `katydid rejoin %s` adds it again", text,
            GOSSIP_SEED_COUNT_MAX, text);
    }
}
