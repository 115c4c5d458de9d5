#include "gossip/packet_builder.h"

#include "gossip/bootstrap_introducers.h"
#include "gossip/state.h"
#include "proto/record/signed_envelope.h"

#include <stdlib.h>
#include <string.h>

enum {
    CORRECTION_MS = 200, // minimum interval between our replies to outdated records from one member
    // About this many nodes send a member's new record to its old address, in case a second machine with the
    // same key is still running there
    WARNER_COUNT = 8,
    HOME_SEND_COUNT = 2, // how often an attached worker sends its own record to its home
};

struct draft {
    struct gossip *gossip;
    struct packet_builder_target to;
    struct packet packet;
    size_t size_max;     // size limit of the packet, or 0 until it is chosen for the receiver
    struct buffer items; // owned
};

struct packet_summary packet_builder_summary(const struct gossip *gossip, const struct node_id *to)
{
    const struct members_node *worker =
        gossip_find(gossip, gossip->home.is_active ? &gossip->members.self : to);
    struct packet_summary summary = gossip->summary;
    summary.members = members_fingerprint(&gossip->members);
    if (!worker || !(gossip->home.is_active || worker->is_attached))
        return summary;
    bytes_store(gossip->members.peers_digest + members_version_digest(worker), summary.members.b,
                sizeof summary.members.b);
    if (worker->is_attached)
        summary.table = worker->worker.view;
    return summary;
}

bool packet_builder_route(const struct gossip *gossip, const struct members_node *node,
                          struct packet_builder_target *ret_target)
{
    struct packet_builder_target target = {
        .node = node->id, .over_stream = routes_kind_of(&gossip->members, node) == ROUTES_STREAM};
    if (!members_address(node, &target.address))
        return false;
    *ret_target = target;
    return true;
}

static uint8_t vouch_of(const struct gossip *gossip, const struct node_id *about)
{
    const struct members_node *node = members_find(&gossip->members, about);
    uint64_t age_ms = node ? gossip_vouch_ms(gossip, node) : GOSSIP_NOT_VOUCHED;
    if (age_ms == GOSSIP_NOT_VOUCHED || age_ms / PACKET_BUILDER_VOUCH_UNIT_MS >= PACKET_BUILDER_NOT_VOUCHED)
        return PACKET_BUILDER_NOT_VOUCHED;
    return (uint8_t)(age_ms / PACKET_BUILDER_VOUCH_UNIT_MS);
}

// Returns the size limit for a packet. Acks and repeated pings are kept small, because some paths silently
// drop large packets and failure detection must still work there.
static size_t choose_size_max(const struct draft *draft)
{
    const struct members_node *node = members_find(&draft->gossip->members, &draft->to.node);
    bool is_small = draft->to.is_small || draft->packet.type == PACKET_ACK || (node && node->small_mtu_ms);
    return is_small && !draft->to.over_stream ? PACKET_SMALL_SIZE_MAX : PACKET_SIZE_MAX;
}

static size_t draft_space(struct draft *draft)
{
    if (!draft->size_max)
        draft->size_max = choose_size_max(draft);
    return draft->size_max - PACKET_HEADER_SIZE_MAX - draft->items.size;
}

// Returns true if this ping should be padded to full size to test the path MTU.
static bool needs_mtu_probe(const struct draft *draft, const struct members_node *node)
{
    bool is_due =
        node && (node->is_mtu_test || (node->small_mtu_ms && draft->gossip->now_ms >= node->small_mtu_ms));
    return is_due && !draft->to.is_small && !draft->to.over_stream;
}

static void draft_pad(struct draft *draft)
{
    static const uint8_t zeros[PACKET_SIZE_MAX];
    size_t space = draft_space(draft);
    if (space > PACKET_ITEM_OVERHEAD_SIZE)
        packet_add_item(&draft->items, PACKET_PADDING, bytes_of(zeros, space - PACKET_ITEM_OVERHEAD_SIZE));
}

// Appends an item, or silently omits it if it does not fit.
static void draft_add(struct draft *draft, uint8_t class, struct bytes data)
{
    if (PACKET_ITEM_OVERHEAD_SIZE + data.size <= draft_space(draft))
        packet_add_item(&draft->items, class, data);
}

static void draft_add_load(struct draft *draft)
{
    if (draft->gossip->load)
        draft_add(draft, PACKET_PADDING, bytes_of(&draft->gossip->load, 1));
}

static void draft_add_roster(struct draft *draft, const struct members_node *to)
{
    const uint64_t digest = gossip_find(draft->gossip, &draft->gossip->members.self)->roster.digest;
    uint8_t data[sizeof digest];
    bytes_store(digest, data, sizeof data);
    if (digest && !(to && to->is_worker))
        draft_add(draft, PACKET_ROSTER, bytes_of(data, sizeof data));
}

// The slow profiles wait long enough anyway, and would pay for the bytes.
static void draft_add_patience(struct draft *draft, const struct members_node *to)
{
    const uint64_t patience_ms = roster_patience_ms(draft->gossip);
    uint8_t data[sizeof(uint16_t)];
    bytes_store(patience_ms, data, sizeof data);
    if (patience_ms && to && to->is_attached && to->profile == PROFILE_LAN)
        draft_add(draft, PACKET_PATIENCE, bytes_of(data, sizeof data));
}

static void draft_add_dependence(struct draft *draft)
{
    const struct members_node *node = members_find(&draft->gossip->members, &draft->to.node);
    if (node && node->route.is_relay)
        draft_add(draft, PACKET_DEPENDS, (struct bytes){0});
}

static void draft_add_alive(struct draft *draft, const struct node_id *about, struct bytes envelope)
{
    CLEANUP(buffer_deinit) struct buffer item = {0};
    buffer_add_u8(&item, vouch_of(draft->gossip, about));
    buffer_add(&item, envelope.data, envelope.size);
    draft_add(draft, RUMOR_ALIVE, buffer_view(&item));
}

static void draft_put(void *context, const struct rumor *rumor)
{
    struct node_id about;
    memcpy(about.b, rumor->key.b, sizeof about.b);
    if (rumor->class == RUMOR_ALIVE)
        draft_add_alive(context, &about, buffer_view(&rumor->data));
    else
        draft_add(context, rumor->class, buffer_view(&rumor->data));
}

static size_t draft_add_rumors(struct draft *draft, bool is_continued)
{
    struct gossip *gossip = draft->gossip;
    struct rumor_plan plan = {
        .to = draft->to.node,
        .space_bytes = draft_space(draft),
        .is_own_only = monitors_is_leaf(&gossip->members, gossip_find(gossip, &gossip->members.self)),
        .is_continued = is_continued,
        .sends_needed = gossip->home.is_active ? HOME_SEND_COUNT
                                               : rumor_sends_needed(members_live_count(&gossip->members)),
    };
    return rumor_pick(&gossip->rumors, &plan, draft_put, draft);
}

static void draft_send(struct draft *draft)
{
    CLEANUP(buffer_deinit) struct buffer wire = {0};
    draft->packet.items = buffer_view(&draft->items);
    packet_encode(&draft->packet, &wire);
    if (draft->packet.type == PACKET_PING && !draft->to.over_stream && wire.size > PACKET_SMALL_SIZE_MAX)
        probe_mark_large(&draft->gossip->probe, draft->packet.sequence);
    outputs_add(&draft->gossip->outbox, &(struct gossip_output){.kind = GOSSIP_SEND,
                                                                .node = draft->to.node,
                                                                .address = draft->to.address,
                                                                .over_stream = draft->to.over_stream,
                                                                .is_elsewhere = draft->to.is_elsewhere,
                                                                .data = buffer_view(&wire)});
    buffer_deinit(&draft->items);
}

// Returns true if rumors may be sent to the member: it has acknowledged a ping at its address, or a trusted
// member reports that it is alive. An unverified address only gets pings, and so does a member that is
// reached only through a relay.
static bool accepts_rumors(const struct members *members, const struct members_node *node)
{
    enum routes_kind route = routes_kind_of(members, node);
    return members_is_live(node) && !members_is_self(members, node) && route != ROUTES_RELAY &&
           (node->reached.ip_size || (node->confirmed && (!node->answered || route == ROUTES_STREAM)));
}

// An attached worker gets no random gossip, and sends its rumors to its home only.
static bool is_partner(const struct gossip *gossip, const struct members_node *node)
{
    return gossip->home.is_active ? node_id_equal(&node->id, &gossip->home.id) : !node->is_attached;
}

// Adds queued gossip messages (rumors) to the packet. If the receiver is suspected of being dead, also adds
// the suspicion so that the receiver can refute it. Rumors normally go only to verified addresses, but a peer
// that is authenticated over a stream needs none.
static void draft_piggyback(struct draft *draft, const struct members_node *node)
{
    if (node->accusation_count)
        draft_add(draft, RUMOR_SUSPICION, buffer_view(&node->accusations[0].envelope));
    const struct members *members = &draft->gossip->members;
    bool is_usable = accepts_rumors(members, node) && routes_kind_of(members, node) == ROUTES_DATAGRAM;
    if (is_partner(draft->gossip, node) && (draft->to.over_stream ? members_is_live(node) : is_usable))
        draft_add_rumors(draft, false);
}

// Peers do not probe an attached worker, so it reports what it has measured itself.
static void draft_add_clock(struct draft *draft, const struct members_node *to)
{
    uint8_t data[sizeof(int32_t)];
    if (!draft->gossip->home.is_active || !to || !to->clock.known ||
        (uint64_t)llabs(to->clock.offset_ms) < 1000 + to->clock.uncertainty_ms)
        return;
    const int64_t offset_s = (to->clock.offset_ms + (to->clock.offset_ms < 0 ? -500 : 500)) / -1000;
    bytes_store((uint32_t)MIN_OF(MAX_OF(offset_s, INT32_MIN), INT32_MAX), data, sizeof data);
    draft_add(draft, PACKET_CLOCK, bytes_of(data, sizeof data));
}

void packet_builder_ping(struct gossip *gossip, const struct packet_builder_target *target, uint32_t sequence)
{
    const struct members_node *node = members_find(&gossip->members, &target->node);
    const struct members_node *self = members_find(&gossip->members, &gossip->members.self);
    struct packet_summary summary = packet_builder_summary(gossip, &target->node);
    struct draft draft = {.gossip = gossip,
                          .to = *target,
                          .packet = {.type = PACKET_PING, .sequence = sequence, .summary = summary}};
    const bool is_stranger = !node || !node->answered || node->is_behind;
    // A slow member gets the digests in full, so that it need not wait for its own next probe to compare
    // them.
    draft.packet.is_full = is_stranger || node->profile != PROFILE_LAN;
    draft.packet.digest = packet_summary_digest(&summary);
    bool is_mtu_probe = needs_mtu_probe(&draft, node);
    if (is_mtu_probe)
        draft.size_max = PACKET_SIZE_MAX;
    draft_add_load(&draft);
    draft_add_roster(&draft, node);
    draft_add_dependence(&draft);
    draft_add_clock(&draft, node);
    if (target->challenge.size)
        draft_add(&draft, PACKET_CHALLENGE, target->challenge);
    // Include our alive record, because the peer may not know this node or its address.
    if (is_stranger && self->record.size)
        draft_add_alive(&draft, &self->id, buffer_view(&self->record));
    if (node)
        draft_piggyback(&draft, node);
    if (is_mtu_probe)
        draft_pad(&draft);
    draft_send(&draft);
}

static bool is_equal_summary(const struct packet *ping, const struct packet_summary *ours)
{
    struct packet_fingerprint digest = packet_summary_digest(ours);
    struct packet_fingerprint theirs = ping->is_full ? packet_summary_digest(&ping->summary) : ping->digest;
    return packet_fingerprint_equal(&digest, &theirs);
}

void packet_builder_ack(struct gossip *gossip, const struct packet_builder_target *target,
                        const struct packet *ping)
{
    const struct members_node *node = members_find(&gossip->members, &target->node);
    struct packet_summary summary = packet_builder_summary(gossip, &target->node);
    struct draft draft = {.gossip = gossip,
                          .to = *target,
                          .packet = {.type = PACKET_ACK, .sequence = ping->sequence, .summary = summary}};
    draft.packet.is_full = !is_equal_summary(ping, &summary);
    draft.packet.wall_ms = (uint64_t)MAX_OF(gossip->wall_ms, 0) & UINT64_C(0x7fffffffffff);
    draft.packet.is_doubted = !members_find(&gossip->members, &gossip->members.self)->clock_trusted;
    draft_add_load(&draft);
    draft_add_roster(&draft, node);
    draft_add_dependence(&draft);
    draft_add_patience(&draft, node);
    struct packet_fingerprint proof;
    if (relay_prove(gossip, ping, &proof))
        draft_add(&draft, PACKET_PROOF, bytes_of(proof.b, sizeof proof.b));
    // The ping may come from a clone (a second machine with the same key), which gossip does not reach.
    // Include the newest record signed with that key, so that a clone can detect the other machine.
    bool sends_claim = node && node->record.size && draft.packet.is_full;
    if (sends_claim && target->over_stream)
        draft_add_alive(&draft, &node->id, buffer_view(&node->record));
    if (node)
        draft_piggyback(&draft, node);
    draft_send(&draft);
    if (sends_claim && !target->over_stream &&
        !address_is_among(&target->address, node->addresses, node->address_count))
        packet_builder_correct(gossip, &target->node, node);
}

void packet_builder_send(struct gossip *gossip, const struct packet_builder_target *target,
                         const struct packet *packet, struct bytes suspicion)
{
    struct draft draft = {.gossip = gossip, .to = *target, .packet = *packet};
    buffer_add(&draft.items, packet->items.data, packet->items.size);
    if (packet->type == PACKET_PING_REQ)
        draft_add_dependence(&draft);
    if (suspicion.size)
        draft_add(&draft, RUMOR_SUSPICION, suspicion);
    draft_send(&draft);
}

static void send_item(struct gossip *gossip, const struct packet_builder_target *target, uint8_t class,
                      struct bytes envelope)
{
    struct draft draft = {.gossip = gossip, .to = *target, .packet = {.type = PACKET_RUMORS}};
    if (class == RUMOR_ALIVE) {
        struct envelope parsed;
        if (envelope_parse(envelope, &parsed) != 0)
            return;
        draft_add_alive(&draft, &parsed.signer, envelope);
    } else {
        draft_add(&draft, class, envelope);
    }
    draft_send(&draft);
}

void packet_builder_send_alive(struct gossip *gossip, const struct packet_builder_target *target,
                               const struct members_node *about)
{
    send_item(gossip, target, RUMOR_ALIVE, buffer_view(&about->record));
}

void packet_builder_send_item(struct gossip *gossip, struct members_node *node, uint8_t class,
                              struct bytes envelope)
{
    struct packet_builder_target target;
    if (packet_builder_route(gossip, node, &target))
        send_item(gossip, &target, class, envelope);
}

// Sends the newest record of member `about` to peer `to`. A peer that holds an outdated record about itself
// may be a second machine with the same key, so in that case the record goes to the address that the peer's
// packet came from.
void packet_builder_correct(struct gossip *gossip, const struct node_id *to, const struct members_node *about)
{
    struct members_node *node = members_find(&gossip->members, to);
    if (!node || members_is_self(&gossip->members, node) || !about->record.size ||
        !members_may_know(node, about) ||
        (node->corrected_ms && gossip->now_ms < node->corrected_ms + CORRECTION_MS))
        return;
    struct packet_builder_target target = {.node = node->id, .address = node->source};
    bool use_source = node == about && node->source.ip_size;
    node->corrected_ms = gossip->now_ms;
    if (use_source || packet_builder_route(gossip, node, &target))
        send_item(gossip, &target, about->state == MEMBERS_LEFT ? RUMOR_LEAVE : RUMOR_ALIVE,
                  buffer_view(&about->record));
}

void packet_builder_warn(struct gossip *gossip, const struct members_node *node, const struct address *before)
{
    const struct packet_builder_target target = {.node = node->id, .address = *before, .is_elsewhere = true};
    if (random_below(&gossip->random, members_live_count(&gossip->members)) < WARNER_COUNT)
        send_item(gossip, &target, RUMOR_ALIVE, buffer_view(&node->record));
}

void packet_builder_accuse(struct gossip *gossip, const struct node_id *to, const struct members_node *about)
{
    struct members_node *node = members_find(&gossip->members, to);
    for (size_t i = 0; node && members_may_know(node, about) && i < about->accusation_count; i++)
        packet_builder_send_item(gossip, node, RUMOR_SUSPICION, buffer_view(&about->accusations[i].envelope));
}

static_assert((int)BOOTSTRAP_COUNT <= (int)GOSSIP_FAN_OUT, "one round must reach all introducers");

static size_t choose_introducers(const struct gossip *gossip, struct members_node *chosen[GOSSIP_FAN_OUT])
{
    size_t count = 0;
    for (size_t i = 0; i < BOOTSTRAP_COUNT; i++) {
        struct members_node *node = bootstrap_introducer(gossip, i);
        if (accepts_rumors(&gossip->members, node) && (!count || chosen[0] != node))
            chosen[count++] = node;
    }
    return count;
}

static bool gets_random_gossip(const struct gossip *gossip, const struct members_node *node)
{
    return accepts_rumors(&gossip->members, node) && is_partner(gossip, node) &&
           (gossip->home.is_active || !monitors_is_leaf(&gossip->members, node));
}

// Tries to pick the members of a round by rejection sampling, which spares a large fleet a pass over all.
static bool draw_members(struct gossip *gossip, struct members_node *chosen[GOSSIP_FAN_OUT])
{
    enum { LARGE_COUNT = 128, DRAW_COUNT = 4 * GOSSIP_FAN_OUT };
    size_t count = 0;
    for (int i = 0; gossip->members.count >= LARGE_COUNT && i < DRAW_COUNT && count < GOSSIP_FAN_OUT; i++) {
        size_t first = 0;
        chosen[count] = gossip->members.nodes[random_below(&gossip->random, gossip->members.count)];
        while (chosen[first] != chosen[count])
            first++;
        count += first == count && gets_random_gossip(gossip, chosen[count]);
    }
    return count == GOSSIP_FAN_OUT;
}

// Picks up to GOSSIP_FAN_OUT random members that may receive rumors, and returns how many.
static size_t choose_members(struct gossip *gossip, struct members_node *chosen[GOSSIP_FAN_OUT])
{
    size_t seen = 0;
    if (draw_members(gossip, chosen))
        return GOSSIP_FAN_OUT;
    for (size_t i = 0; i < gossip->members.count; i++) {
        struct members_node *node = gossip->members.nodes[i];
        if (!gets_random_gossip(gossip, node))
            continue;
        uint64_t place = random_slot(&gossip->random, seen++, GOSSIP_FAN_OUT);
        if (place < GOSSIP_FAN_OUT)
            chosen[place] = node;
    }
    return MIN_OF(seen, (size_t)GOSSIP_FAN_OUT);
}

// Sends rumors to one member. Returns true if the packet limit was reached, so more may be waiting.
static bool send_rumors(struct gossip *gossip, const struct members_node *node)
{
    for (size_t i = 0; i < PACKET_BUILDER_PACKET_COUNT_MAX; i++) {
        struct draft draft = {.gossip = gossip, .packet = {.type = PACKET_RUMORS}};
        bool has_address = packet_builder_route(gossip, node, &draft.to);
        if (!has_address || !draft_add_rumors(&draft, i > 0)) {
            buffer_deinit(&draft.items);
            return false;
        }
        draft_send(&draft);
    }
    return true;
}

// Returns true for the rumors that every attached worker gets: those about peers, and the authority log.
static bool concerns_workers(const struct gossip *gossip, const struct rumor *rumor)
{
    struct node_id id;
    memcpy(id.b, rumor->key.b, sizeof id.b);
    const struct members_node *about = rumor->class < RUMOR_APP ? gossip_find(gossip, &id) : NULL;
    return about ? !about->is_worker : rumor->is_vital;
}

// Sends a member the rumors that are newer than those forwarded to it before. What does not fit into
// PACKET_BUILDER_FORWARD_COUNT_MAX packets is left to random gossip and anti-entropy.
static void forward_rumors(struct gossip *gossip, struct members_node *node)
{
    struct draft draft = {.gossip = gossip, .packet = {.type = PACKET_RUMORS}};
    size_t sent = 0;
    if (!packet_builder_route(gossip, node, &draft.to))
        return;
    for (size_t i = 0; i < gossip->rumors.count && sent < PACKET_BUILDER_FORWARD_COUNT_MAX; i++) {
        const struct rumor *rumor = gossip->rumors.index[i];
        if (rumor->serial <= node->route.rumor_serial || !rumor_is_for(rumor, &node->id) ||
            (node->is_attached && !concerns_workers(gossip, rumor)))
            continue;
        if (draft.items.size && rumor_wire_size(rumor) > draft_space(&draft)) {
            draft_send(&draft);
            sent++;
        }
        draft_put(&draft, rumor);
    }
    if (draft.items.size)
        draft_send(&draft);
    node->route.rumor_serial = gossip->rumors.serial;
}

static void forward_to_workers(struct gossip *gossip)
{
    bool has_new = false;
    for (size_t i = 0; gossip->roster.enrolled_count && i < gossip->rumors.count; i++)
        has_new |= gossip->rumors.index[i]->serial > gossip->roster.rumor_serial &&
                   concerns_workers(gossip, gossip->rumors.index[i]);
    gossip->roster.rumor_serial = gossip->rumors.serial;
    for (size_t i = 0; has_new && i < gossip->members.all_count; i++)
        if (roster_is_own(gossip, gossip->members.all[i]))
            forward_rumors(gossip, gossip->members.all[i]);
}

static void forward_all(struct gossip *gossip)
{
    forward_to_workers(gossip);
    for (size_t i = 0; i < gossip->members.count; i++) {
        struct members_node *node = gossip->members.nodes[i];
        if ((node->route.is_relay || node->route.is_dependent || node->monitors.turn_ms) &&
            accepts_rumors(&gossip->members, node))
            forward_rumors(gossip, node);
    }
}

bool packet_builder_round(struct gossip *gossip)
{
    struct members_node *chosen[GOSSIP_FAN_OUT];
    bool has_more = false;
    forward_all(gossip);
    size_t count =
        bootstrap_left_ms(gossip) ? choose_introducers(gossip, chosen) : choose_members(gossip, chosen);
    for (size_t i = 0; i < count; i++)
        has_more = send_rumors(gossip, chosen[i]) || has_more;
    return has_more;
}

void packet_builder_flood(struct gossip *gossip)
{
    struct members_node *chosen[GOSSIP_FAN_OUT];
    if (gossip->unsent_count >= PACKET_BUILDER_FLOOD_COUNT)
        gossip->flood_rounds = PACKET_BUILDER_FLOOD_ROUNDS;
    gossip->unsent_count = 0;
    size_t count = gossip->flood_rounds ? choose_members(gossip, chosen) : 0;
    for (size_t i = 0; i < count; i++)
        outputs_add(
            &gossip->outbox,
            &(struct gossip_output){.kind = GOSSIP_DIFFERS, .node = chosen[i]->id, .what = GOSSIP_TABLE});
    gossip->flood_rounds -= gossip->flood_rounds > 0;
}
