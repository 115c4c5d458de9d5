#include "gossip/indirect_probe_relay.h"

#include "gossip/failure_detector.h"
#include "gossip/packet_builder.h"
#include "gossip/state.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>

// How long a failure reply (NACK) is held back while our suspicion is being signed
enum { SIGNATURE_MS = 1000 };

void relay_deinit(struct relays *relays)
{
    free(relays->items);
    *relays = (struct relays){0};
}

static void relay_report(struct gossip *gossip, const struct relay *relay, enum packet_type type,
                         struct bytes suspicion)
{
    struct packet_builder_target to = {.node = relay->requester, .address = relay->reply_address};
    struct packet report = {.type = type, .sequence = relay->reply_sequence};
    packet_builder_send(gossip, &to, &report, suspicion);
}

// Returns the timeout of a ping sent on behalf of another node. It is never below the target's normal
// timeout, so that the requester cannot make us suspect a healthy member by asking for a short timeout.
static uint64_t timeout_ms(const struct gossip *gossip, const struct members_node *node, uint64_t wait_ms)
{
    wait_ms = MIN_OF(MAX_OF(wait_ms, (uint64_t)PROBE_INDIRECT_MS_MIN), gossip->interval_ms) * 4 / 5;
    return node ? MAX_OF(wait_ms, probe_timeout_ms(&gossip->probe, node)) : wait_ms;
}

void relay_begin(struct gossip *gossip, const struct node_id *requester, const struct address *address,
                 const struct packet *request)
{
    struct relays *relays = &gossip->relays;
    struct relay relay = {
        .requester = *requester,
        .reply_address = *address,
        .reply_sequence = request->sequence,
        .target = request->target,
        .ping = {.sent_ms = gossip->now_ms, .sent_wall_ms = gossip->wall_ms},
    };
    struct members_node *node = members_find(&gossip->members, &request->target);
    relay.deadline_ms = gossip->now_ms + timeout_ms(gossip, node, request->wait_ms);
    if (!node || members_is_self(&gossip->members, node) || !members_address(node, &relay.ping.pinged) ||
        relays->count == RELAY_COUNT_MAX) {
        relay_report(gossip, &relay, PACKET_NACK, (struct bytes){0});
        return;
    }
    relay.sequence = probe_next_sequence(&gossip->probe);
    *APPEND(relays->items, relays->count, relays->capacity) = relay;
    struct packet_builder_target to = {.node = relay.target, .address = relay.ping.pinged};
    packet_builder_ping(gossip, &to, relay.sequence);
}

bool relay_acked(struct gossip *gossip, const struct node_id *from, uint32_t sequence,
                 struct probe_success *ret_ping)
{
    struct relays *relays = &gossip->relays;
    for (size_t i = 0; i < relays->count; i++) {
        if (relays->items[i].sequence != sequence || !node_id_equal(&relays->items[i].target, from))
            continue;
        *ret_ping = relays->items[i].ping;
        relay_report(gossip, &relays->items[i], PACKET_RELAYED, (struct bytes){0});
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
        relay_report(gossip, &relays->items[i], PACKET_NACK, envelope);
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
    const struct members_node *node = members_find(&gossip->members, &relay->target);
    struct bytes suspicion = node ? find_accusation(gossip, node) : (struct bytes){0};
    if (node && !suspicion.size && !relay->is_signing && node->answered && members_is_live(node)) {
        relay->is_signing = true;
        relay->deadline_ms = gossip->now_ms + SIGNATURE_MS;
        detector_sign_suspicion(gossip, node);
        return false;
    }
    relay_report(gossip, relay, PACKET_NACK, suspicion);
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
