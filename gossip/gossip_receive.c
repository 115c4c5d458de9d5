// gossip_receive.c - decodes incoming gossip packets and dispatches their contents.
#include "gossip/clock_sampling.h"
#include "gossip/failure_detector.h"
#include "gossip/packet_builder.h"
#include "gossip/state.h"
#include "proto/record/signed_envelope.h"

enum { SEEN_MS = 5000 };

// Returns true if the same item arrived within the last SEEN_MS; otherwise remembers it. This avoids
// verifying a rumor once per sender. Entries expire so that a rumor that could not be applied at first gets
// another chance.
static bool was_seen(struct gossip *gossip, const struct packet_item *item)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-seen-1");
    hasher_add(&hasher, &item->class, 1);
    hasher_add(&hasher, item->data.data, item->data.size);
    struct hash digest = hasher_finish(&hasher);
    uint64_t hash = bytes_load(digest.b, sizeof hash);
    struct state_seen *seen = &gossip->seen[hash % COUNT_OF(gossip->seen)];
    if (seen->hash == hash && seen->until_ms > gossip->now_ms)
        return true;
    *seen = (struct state_seen){hash, gossip->now_ms + SEEN_MS};
    return false;
}

static void deliver(struct gossip *gossip, const struct node_id *from, const struct packet_item *item,
                    uint64_t vouched_ms)
{
    if (was_seen(gossip, item))
        return;
    outputs_add(&gossip->outbox, &(struct gossip_output){.kind = GOSSIP_DELIVER,
                                                         .node = *from,
                                                         .data = item->data,
                                                         .class = item->class,
                                                         .vouched_ms = vouched_ms});
}

// Handles an alive record, which is prefixed with how long ago the sender last heard from that member. A
// record that is already stored is not verified again.
static void handle_alive(struct gossip *gossip, const struct node_id *from, const struct packet_item *item)
{
    struct envelope envelope;
    struct reader reader = reader_of(item->data);
    uint8_t units = reader_u8(&reader);
    if (envelope_parse(reader.rest, &envelope) != 0 || envelope.kind != ENVELOPE_ALIVE)
        return;
    uint64_t age_ms = units == PACKET_BUILDER_NOT_VOUCHED ? GOSSIP_NOT_VOUCHED
                                                          : (uint64_t)units * PACKET_BUILDER_VOUCH_UNIT_MS;
    struct members_node *node = members_find(&gossip->members, &envelope.signer);
    if (!node || !bytes_equal(buffer_view(&node->record), envelope.raw)) {
        struct packet_item claim = {RUMOR_ALIVE, envelope.raw};
        deliver(gossip, from, &claim, age_ms);
        return;
    }
    struct hash key = rumor_key(&node->id, NULL);
    rumor_received(&gossip->rumors, RUMOR_ALIVE, &key);
    if (age_ms != GOSSIP_NOT_VOUCHED)
        detector_vouched(gossip, node, from, age_ms);
}

static void handle_items(struct gossip *gossip, const struct node_id *from, struct bytes items)
{
    struct packet_item item;
    while (packet_next_item(&items, &item)) {
        if (item.class == RUMOR_ALIVE)
            handle_alive(gossip, from, &item);
        else if (item.class == RUMOR_LEAVE || item.class == RUMOR_SUSPICION || item.class >= RUMOR_APP)
            deliver(gossip, from, &item, GOSSIP_NOT_VOUCHED);
        else if (item.class == PACKET_PADDING && item.data.size == 1 && item.data.data[0])
            gossip_set_peer_slots(gossip, from, item.data.data[0] - 1);
    }
}

static void handle_ping(struct gossip *gossip, const struct packet_builder_target *peer,
                        const struct packet *ping)
{
    packet_builder_ack(gossip, peer, ping);
    if (ping->is_full)
        mismatch_compare(gossip, &peer->node, &ping->summary);
    struct members_node *node = members_find(&gossip->members, &peer->node);
    if (node)
        detector_on_packet(gossip, node);
    bool is_doubtful = node && (node->is_behind || !members_is_live(node));
    if (is_doubtful && node->state != MEMBERS_LEFT)
        // We considered this member dead, or it has not answered since our address changed. Its ping suggests
        // that it is reachable, so probe it now.
        detector_check(gossip, node, peer->over_stream ? NULL : &peer->address);
    if (peer->over_stream)
        probe_stream(&gossip->probe, &peer->node, gossip->now_ms);
}

static void handle_ack(struct gossip *gossip, const struct packet_builder_target *peer,
                       const struct packet *ack)
{
    struct detector_ack info = {.peer_wall_ms = (int64_t)ack->wall_ms, .is_doubted = ack->is_doubted};
    if (!probe_acked(&gossip->probe, &peer->node, ack->sequence, &info.ping) &&
        !relay_acked(gossip, &peer->node, ack, &info.ping))
        return; // the ack matches no pending ping
    struct members_node *node = members_find(&gossip->members, &peer->node);
    if (node && node->state == MEMBERS_DEAD)
        // A member that was considered dead has answered. A partition may have healed, so sync without delay.
        mismatch_restart(&gossip->mismatch);
    if (node)
        detector_acked(gossip, node, &info);
    mismatch_compare(gossip, &peer->node, ack->is_full ? &ack->summary : NULL);
}

static void handle_stream_ack(struct gossip *gossip, const struct packet_builder_target *peer,
                              const struct packet *ack)
{
    struct probe_success ping = {0};
    struct members_node *node = members_find(&gossip->members, &peer->node);
    bool is_awaited = probe_find(&gossip->probe, ack->sequence) != NULL;
    if ((!probe_stream_acked(&gossip->probe, &peer->node, ack->sequence, &ping.sent_ms) &&
         !relay_acked(gossip, &peer->node, ack, &ping)) ||
        !node)
        return;
    if (node->state == MEMBERS_DEAD)
        mismatch_restart(&gossip->mismatch);
    detector_stream_acked(gossip, node, ping.sent_ms, is_awaited);
    // A slow member behind NAT answers no datagrams, so this is the only way to measure its clock.
    const uint64_t trip_ms = gossip->now_ms - ping.sent_ms;
    ping.sent_wall_ms = gossip->wall_ms - (int64_t)trip_ms;
    if (node->profile != PROFILE_LAN && trip_ms <= probe_limit_ms(&gossip->probe, node))
        clock_sampling_on_ack(gossip, node,
                              &(struct detector_ack){ping, (int64_t)ack->wall_ms, ack->is_doubted});
    mismatch_compare(gossip, &peer->node, ack->is_full ? &ack->summary : NULL);
}

static void handle_relayed(struct gossip *gossip, const struct packet_builder_target *peer,
                           const struct packet *relayed)
{
    const struct probe_pending *pending = probe_find(&gossip->probe, relayed->sequence);
    struct members_node *node = pending ? members_find(&gossip->members, &pending->target) : NULL;
    struct members_node *helper = members_find(&gossip->members, &peer->node);
    struct node_id target;
    struct bytes digest;
    if (!node || !helper || helper == node)
        return;
    helper->evidence_ms = gossip->now_ms;
    if (relay_is_proven(gossip, &node->id, relayed)) {
        uint64_t sent_ms = pending->sent_ms;
        probe_proven(&gossip->probe, relayed->sequence);
        detector_relayed(gossip, node, &helper->id, sent_ms);
    } else if (!node->answered && probe_relayed(&gossip->probe, &helper->id, relayed->sequence, &target)) {
        // A member that has never answered may not have our key yet, so the helper's word has to do.
        gossip->failures = 0;
        detector_vouched(gossip, node, &helper->id, 0);
    }
    if (helper->route.is_relay && packet_find_item(relayed->items, PACKET_DIGEST, &digest))
        mismatch_compare_digest(gossip, &helper->id, digest);
}

static void handle_nack(struct gossip *gossip, const struct packet_builder_target *peer,
                        const struct packet *nack)
{
    struct bytes suspicion = {0};
    (void)packet_find_item(nack->items, RUMOR_SUSPICION, &suspicion);
    probe_nacked(&gossip->probe, &peer->node, nack->sequence, suspicion);
}

// A ping or ack of an attached worker is a heartbeat. The worker compares the digests.
static void handle_worker_packet(struct gossip *gossip, const struct packet_builder_target *peer,
                                 struct members_node *node, const struct packet *packet)
{
    handle_items(gossip, &peer->node, packet->items);
    if (packet->type == PACKET_PING || packet->type == PACKET_ACK)
        roster_on_heartbeat(gossip, node, peer->over_stream);
    if (packet->type == PACKET_PING) {
        roster_read_clock(gossip, node, packet->items);
        packet_builder_ack(gossip, peer, packet);
    }
    if (packet->type == PACKET_PING_REQ)
        relay_begin(gossip, peer, packet);
}

// Returns the sender of a packet, or NULL. An attached worker is added, so that it never passes for a peer.
static struct members_node *get_sender(struct gossip *gossip, const struct node_id *id)
{
    struct members *members = &gossip->members;
    struct members_node *node = members_find(members, id);
    if (node || !members->role_of || members->role_of(members->role_context, id) != MEMBERS_ATTACHED)
        return node;
    node = members_add(members, id, gossip->now_ms);
    if (node)
        roster_on_change(gossip, node);
    return node;
}

static void handle_packet(struct gossip *gossip, const struct packet_builder_target *peer, struct bytes bytes)
{
    struct packet packet;
    struct bytes unused;
    struct members_node *node = get_sender(gossip, &peer->node);
    if (packet_decode(bytes, &packet) != 0 || node_id_equal(&peer->node, &gossip->members.self))
        return;
    if (!peer->over_stream)
        gossip->members.routes.datagram_ms = gossip->now_ms;
    if (node && !peer->over_stream)
        node->source = peer->address;
    if (node && node->is_attached) {
        handle_worker_packet(gossip, peer, node, &packet);
        return;
    }
    if (node && (packet.type == PACKET_PING || packet.type == PACKET_ACK))
        roster_compare(gossip, node, packet.items);
    if (node && (packet.type == PACKET_PING || packet.type == PACKET_ACK || packet.type == PACKET_PING_REQ))
        node->route.is_dependent = packet_find_item(packet.items, PACKET_DEPENDS, &unused);
    switch (packet.type) {
    case PACKET_PING:
        handle_ping(gossip, peer, &packet);
        break;
    case PACKET_ACK:
        home_peer_read_patience(gossip, packet.items);
        (peer->over_stream ? handle_stream_ack : handle_ack)(gossip, peer, &packet);
        break;
    case PACKET_PING_REQ:
        relay_begin(gossip, peer, &packet);
        break;
    case PACKET_RELAYED:
        handle_relayed(gossip, peer, &packet);
        break;
    case PACKET_NACK:
        handle_nack(gossip, peer, &packet);
        // A suspicion that arrives in a NACK (the reply that an indirect ping failed) is not applied here. It
        // is applied later, and only if the whole probe fails.
        return;
    case PACKET_RUMORS:
        break;
    }
    handle_items(gossip, &peer->node, packet.items);
}

void gossip_stream_active(struct gossip *gossip, const struct node_id *from, const struct node_id *via)
{
    struct members_node *node = members_find(&gossip->members, from);
    if (!node || members_is_self(&gossip->members, node))
        return;
    if (node_id_is_zero(via))
        node->evidence_ms = gossip->members.routes.stream_ms = gossip->now_ms;
    node->route.has_link |= node_id_is_zero(via); // the member may not have been listed when it opened
    node->route.link_via = *via;
}

void gossip_set_linked(struct gossip *gossip, const struct node_id *id, bool has_link)
{
    struct members_node *node = members_find(&gossip->members, id);
    if (!node)
        return;
    node->route.has_link = has_link;
    // A slow probe takes seconds to try the link, and a node that has just started would go on alone.
    if (has_link && node->profile != PROFILE_LAN && !node->confirmed && members_is_live(node)) {
        detector_check(gossip, node, NULL);
        probe_stream(&gossip->probe, id, gossip->now_ms);
    }
}

void gossip_receive_stream(struct gossip *gossip, const struct node_id *from, struct bytes packet)
{
    handle_packet(gossip, &(struct packet_builder_target){.node = *from, .over_stream = true}, packet);
}

void gossip_receive(struct gossip *gossip, const struct node_id *from, const struct address *address,
                    struct bytes packet)
{
    handle_packet(gossip, &(struct packet_builder_target){.node = *from, .address = *address}, packet);
}
