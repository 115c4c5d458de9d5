// gossip_receive.c - decodes incoming gossip packets and dispatches their contents.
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
        !relay_acked(gossip, &peer->node, ack->sequence, &info.ping))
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
    uint64_t sent_ms;
    struct members_node *node = members_find(&gossip->members, &peer->node);
    if (!probe_stream_acked(&gossip->probe, &peer->node, ack->sequence, &sent_ms) || !node)
        return;
    if (node->state == MEMBERS_DEAD)
        mismatch_restart(&gossip->mismatch);
    detector_stream_acked(gossip, node, sent_ms);
    mismatch_compare(gossip, &peer->node, ack->is_full ? &ack->summary : NULL);
}

static void handle_relayed(struct gossip *gossip, const struct packet_builder_target *peer,
                           const struct packet *relayed)
{
    struct node_id target;
    if (!probe_relayed(&gossip->probe, &peer->node, relayed->sequence, &target))
        return;
    gossip->failures = 0;
    struct members_node *node = members_find(&gossip->members, &target);
    if (node)
        detector_vouched(gossip, node, &peer->node, 0);
}

static void handle_nack(struct gossip *gossip, const struct packet_builder_target *peer,
                        const struct packet *nack)
{
    struct packet_item item = {0};
    struct bytes items = nack->items;
    bool is_signed = packet_next_item(&items, &item) && item.class == RUMOR_SUSPICION;
    probe_nacked(&gossip->probe, &peer->node, nack->sequence, is_signed ? item.data : (struct bytes){0});
}

void gossip_receive_stream(struct gossip *gossip, const struct node_id *from, struct bytes bytes)
{
    struct packet_builder_target peer = {.node = *from, .over_stream = true};
    struct packet packet;
    if (packet_decode(bytes, &packet) != 0 || node_id_equal(from, &gossip->members.self))
        return;
    if (packet.type == PACKET_PING)
        handle_ping(gossip, &peer, &packet);
    else if (packet.type == PACKET_ACK)
        handle_stream_ack(gossip, &peer, &packet);
    else
        return;
    handle_items(gossip, from, packet.items);
}

void gossip_receive(struct gossip *gossip, const struct node_id *from, const struct address *address,
                    struct bytes bytes)
{
    struct packet_builder_target peer = {.node = *from, .address = *address};
    struct packet packet;
    struct members_node *node = members_find(&gossip->members, from);
    if (packet_decode(bytes, &packet) != 0 || node_id_equal(from, &gossip->members.self))
        return;
    if (node)
        node->source = *address;
    switch (packet.type) {
    case PACKET_PING:
        handle_ping(gossip, &peer, &packet);
        break;
    case PACKET_ACK:
        handle_ack(gossip, &peer, &packet);
        break;
    case PACKET_PING_REQ:
        relay_begin(gossip, from, address, &packet);
        break;
    case PACKET_RELAYED:
        handle_relayed(gossip, &peer, &packet);
        break;
    case PACKET_NACK:
        handle_nack(gossip, &peer, &packet);
        // A suspicion that arrives in a NACK (the reply that an indirect ping failed) is not applied here. It
        // is applied later, and only if the whole probe fails.
        return;
    case PACKET_RUMORS:
        break;
    }
    handle_items(gossip, from, packet.items);
}
