#include "gossip/indirect_probe_relay.h"

#include "gossip/failure_detector.h"
#include "gossip/member_claims.h"
#include "gossip/packet_builder.h"
#include "gossip/state.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

// How long a failure reply (NACK) is held back while our suspicion is being signed
enum { SIGNATURE_MS = 1000 };

void relay_deinit(struct relays *relays)
{
    free(relays->items);
    *relays = (struct relays){0};
}

// --- the requester and the target ---

static struct packet_fingerprint keyed_hash(const char *tag, const struct hash *key, struct bytes data)
{
    struct hasher hasher;
    struct packet_fingerprint result;
    hasher_start(&hasher, tag);
    hasher_add(&hasher, key->b, sizeof key->b);
    hasher_add(&hasher, data.data, data.size);
    const struct hash hash = hasher_finish(&hasher);
    memcpy(result.b, hash.b, sizeof result.b);
    return result;
}

static struct packet_fingerprint nonce_of(const struct gossip *gossip, uint32_t sequence)
{
    uint8_t number[sizeof sequence];
    bytes_store(sequence, number, sizeof number);
    return keyed_hash("katydid-probe-nonce-1", &gossip->nonce_key, bytes_of(number, sizeof number));
}

static bool compute_proof(const struct gossip *gossip, const struct node_id *peer, bool is_target,
                          const uint8_t nonce[PACKET_FINGERPRINT_SIZE], struct packet_fingerprint *ret_proof)
{
    struct hash key;
    if (!gossip->pair_key || !gossip->pair_key(gossip->pair_key_context, peer, is_target, &key))
        return false;
    *ret_proof = keyed_hash("katydid-probe-proof-1", &key, bytes_of(nonce, PACKET_FINGERPRINT_SIZE));
    return true;
}

void relay_request(struct gossip *gossip, const struct probe_action *action)
{
    CLEANUP(buffer_deinit) struct buffer items = {0};
    const struct members_node *helper = members_find(&gossip->members, &action->helper);
    const struct members_node *target = members_find(&gossip->members, &action->target);
    const struct packet_fingerprint nonce = nonce_of(gossip, action->sequence);
    struct packet_builder_target to;
    if (!helper || !target || !packet_builder_route(gossip, helper, &to))
        return;
    packet_add_item(&items, PACKET_CHALLENGE, bytes_of(nonce.b, sizeof nonce.b));
    struct packet request = {.type = PACKET_PING_REQ,
                             .sequence = action->sequence,
                             .target = action->target,
                             .wait_ms = action->wait_ms,
                             .items = buffer_view(&items)};
    // A suspicion goes along, because the target may have no other way to learn of it and refute it.
    packet_builder_send(gossip, &to, &request,
                        target->accusation_count ? buffer_view(&target->accusations[0].envelope)
                                                 : (struct bytes){0});
}

bool relay_prove(const struct gossip *gossip, const struct packet *ping, struct packet_fingerprint *ret_proof)
{
    struct bytes challenge;
    struct node_id requester;
    if (!packet_find_item(ping->items, PACKET_CHALLENGE, &challenge) ||
        challenge.size != PACKET_FINGERPRINT_SIZE + sizeof requester.b)
        return false;
    memcpy(requester.b, challenge.data + PACKET_FINGERPRINT_SIZE, sizeof requester.b);
    return compute_proof(gossip, &requester, true, challenge.data, ret_proof);
}

bool relay_is_proven(const struct gossip *gossip, const struct node_id *target, const struct packet *relayed)
{
    const struct packet_fingerprint nonce = nonce_of(gossip, relayed->sequence);
    struct packet_fingerprint expected;
    struct bytes proof;
    return packet_find_item(relayed->items, PACKET_PROOF, &proof) &&
           compute_proof(gossip, target, false, nonce.b, &expected) &&
           bytes_equal(proof, bytes_of(expected.b, sizeof expected.b));
}

// --- the helper ---

static void send_nack(struct gossip *gossip, const struct relay *relay, struct bytes suspicion)
{
    struct packet nack = {.type = PACKET_NACK, .sequence = relay->reply_sequence};
    if (!relay->is_search)
        packet_builder_send(gossip, &relay->requester, &nack, suspicion);
}

// Reports the target's ack. The report includes our digest, because a dependent rarely pings its relay and
// would otherwise be slow to notice a rumor that it missed.
static void send_relayed(struct gossip *gossip, const struct relay *relay, const struct packet *ack)
{
    CLEANUP(buffer_deinit) struct buffer items = {0};
    const struct packet_summary summary = packet_builder_summary(gossip, &relay->requester.node);
    const struct packet_fingerprint digest = packet_summary_digest(&summary);
    const struct members_node *target = members_find(&gossip->members, &relay->target);
    struct bytes proof;
    if (packet_find_item(ack->items, PACKET_PROOF, &proof) && proof.size == PACKET_FINGERPRINT_SIZE)
        packet_add_item(&items, PACKET_PROOF, proof);
    packet_add_item(&items, PACKET_DIGEST, bytes_of(digest.b, sizeof digest.b));
    struct packet report = {
        .type = PACKET_RELAYED, .sequence = relay->reply_sequence, .items = buffer_view(&items)};
    packet_builder_send(gossip, &relay->requester, &report, (struct bytes){0});
    if (relay->is_doubted && target && target->state == MEMBERS_ALIVE)
        packet_builder_send_alive(gossip, &relay->requester, target);
}

// Returns the timeout of a ping sent on behalf of another node. It is never below the target's normal
// timeout, so that the requester cannot make us suspect a healthy member by asking for a short timeout.
static uint64_t timeout_ms(const struct gossip *gossip, const struct members_node *node, uint64_t wait_ms)
{
    const uint64_t limit_ms = probe_limit_ms(&gossip->probe, node);
    wait_ms = wait_ms ? MAX_OF(wait_ms, (uint64_t)PROBE_INDIRECT_MS_MIN) : limit_ms;
    wait_ms = MAX_OF(MIN_OF(wait_ms, limit_ms) * 4 / 5, probe_timeout_ms(&gossip->probe, node));
    bool is_stream = routes_kind_of(&gossip->members, node) == ROUTES_STREAM;
    return wait_ms + (is_stream ? routes_stream_delay_ms(&gossip->members.routes, gossip->now_ms) : 0);
}

static void ping_target(struct gossip *gossip, const struct relay *relay, const struct members_node *node,
                        const struct packet *request)
{
    CLEANUP(buffer_deinit) struct buffer challenge = {0};
    struct bytes nonce;
    if (packet_find_item(request->items, PACKET_CHALLENGE, &nonce) && nonce.size == PACKET_FINGERPRINT_SIZE) {
        buffer_add(&challenge, nonce.data, nonce.size);
        buffer_add(&challenge, relay->requester.node.b, sizeof relay->requester.node.b);
    }
    struct packet_builder_target to = {.node = relay->target,
                                       .address = relay->ping.pinged,
                                       .over_stream = routes_kind_of(&gossip->members, node) == ROUTES_STREAM,
                                       .challenge = buffer_view(&challenge)};
    packet_builder_ping(gossip, &to, relay->sequence);
}

void relay_begin(struct gossip *gossip, const struct packet_builder_target *requester,
                 const struct packet *request)
{
    struct relays *relays = &gossip->relays;
    struct bytes suspicion;
    struct relay relay = {
        .requester = *requester,
        .reply_sequence = request->sequence,
        .target = request->target,
        .ping = {.sent_ms = gossip->now_ms, .sent_wall_ms = gossip->wall_ms},
        .is_search = !request->wait_ms,
        .is_doubted = packet_find_item(request->items, RUMOR_SUSPICION, &suspicion),
    };
    if (members_find(&gossip->members, &gossip->members.self)->is_worker)
        return; // the requester would refuse the reply
    struct members_node *node = members_find(&gossip->members, &request->target);
    const struct members_node *sender = members_find(&gossip->members, &requester->node);
    relay.is_search |= sender && sender->is_attached; // it has no use for a signed suspicion
    if (!node || node->is_attached || (sender && !members_may_know(sender, node)) ||
        members_is_self(&gossip->members, node) || !members_address(node, &relay.ping.pinged) ||
        relays->count == RELAY_COUNT_MAX) {
        send_nack(gossip, &relay, (struct bytes){0});
        return;
    }
    relay.deadline_ms = gossip->now_ms + timeout_ms(gossip, node, request->wait_ms);
    relay.sequence = probe_next_sequence(&gossip->probe);
    *APPEND(relays->items, relays->count, relays->capacity) = relay;
    ping_target(gossip, &relay, node, request);
}

void relay_pass_suspicion(struct gossip *gossip, const struct member_suspicion *suspicion,
                          struct bytes envelope)
{
    struct members_node *node = members_find(&gossip->members, &suspicion->target);
    if (node && members_is_trusted(node) &&
        claims_compare(suspicion->generation, suspicion->incarnation, node) == 0)
        packet_builder_send_item(gossip, node, RUMOR_SUSPICION, envelope);
}

bool relay_acked(struct gossip *gossip, const struct node_id *from, const struct packet *ack,
                 struct probe_success *ret_ping)
{
    struct relays *relays = &gossip->relays;
    for (size_t i = 0; i < relays->count; i++) {
        if (relays->items[i].sequence != ack->sequence || !node_id_equal(&relays->items[i].target, from))
            continue;
        *ret_ping = relays->items[i].ping;
        send_relayed(gossip, &relays->items[i], ack);
        SORTED_REMOVE(relays->items, relays->count, i);
        return true;
    }
    return false;
}

void relay_signed(struct gossip *gossip, const struct node_id *target, struct bytes envelope)
{
    struct relays *relays = &gossip->relays;
    for (size_t i = 0; i < relays->count;) {
        if (!relays->items[i].is_signing || !node_id_equal(&relays->items[i].target, target)) {
            i++;
            continue;
        }
        send_nack(gossip, &relays->items[i], envelope);
        SORTED_REMOVE(relays->items, relays->count, i);
    }
}

// Returns a signed statement that the target may be dead (a suspicion): our own if we have one, otherwise a
// random one from another member. Returns empty bytes if there is none.
static struct bytes find_accusation(struct gossip *gossip, const struct members_node *node)
{
    const struct members_accusation *found = members_find_accusation(node, &gossip->members.self);
    if (!found && node->accusation_count)
        found = &node->accusations[random_below(&gossip->random, node->accusation_count)];
    return found ? buffer_view(&found->envelope) : (struct bytes){0};
}

// Handles the timeout of a ping that this node sent on behalf of another node. Returns true if the failure
// reply (NACK) was sent, or false if it must wait until our suspicion of the target is signed.
static bool relay_nack(struct gossip *gossip, struct relay *relay)
{
    struct members_node *node = members_find(&gossip->members, &relay->target);
    struct bytes suspicion = node ? find_accusation(gossip, node) : (struct bytes){0};
    // Only its monitors probe a slow member, and they cannot accuse it if they have restarted since it
    // failed.
    if (node && node->profile != PROFILE_LAN && members_is_trusted(node) && !relay->is_search)
        detector_check(gossip, node, NULL);
    // A member that we reach only through a relay was not expected to answer this ping.
    bool is_witness = node && node->answered && members_is_live(node) &&
                      routes_kind_of(&gossip->members, node) != ROUTES_RELAY;
    if (is_witness && !suspicion.size && !relay->is_signing && !relay->is_search) {
        relay->is_signing = true;
        relay->deadline_ms = gossip->now_ms + SIGNATURE_MS;
        detector_sign_suspicion(gossip, node);
        return false;
    }
    send_nack(gossip, relay, suspicion);
    return true;
}

void relay_tick(struct gossip *gossip)
{
    struct relays *relays = &gossip->relays;
    for (size_t i = 0; i < relays->count;) {
        if (relays->items[i].deadline_ms <= gossip->now_ms && relay_nack(gossip, &relays->items[i]))
            SORTED_REMOVE(relays->items, relays->count, i);
        else
            i++;
    }
}

uint64_t relay_deadline_ms(const struct relays *relays)
{
    uint64_t deadline_ms = UINT64_MAX;
    for (size_t i = 0; i < relays->count; i++)
        deadline_ms = MIN_OF(deadline_ms, relays->items[i].deadline_ms);
    return deadline_ms;
}

void relay_cancel_all(struct relays *relays)
{
    relays->count = 0;
}
