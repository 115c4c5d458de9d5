#include "gossip/closed_port.h"

#include "gossip/failure_detector.h"
#include "gossip/member_claims.h"
#include "gossip/state.h"

static bool is_eligible(const struct gossip *gossip, const struct members_node *node)
{
    return members_is_counted(node) && !node->is_worker && !node->is_outbound_only &&
           monitors_pace(&gossip->members, node) == PROFILE_LAN &&
           features_has(&node->features, FEATURES_HELD_PORT);
}

static bool is_peer(const struct gossip *gossip, const struct node_id *id)
{
    return !members_find(&gossip->members, id)->is_worker;
}

bool closed_port_is_telling(const struct gossip *gossip, const struct members_node *node,
                            const struct address *address)
{
    return node && is_eligible(gossip, node) && is_peer(gossip, &gossip->members.self) &&
           address_equal(&node->reached, address) &&
           address_is_among(address, node->addresses, node->address_count);
}

bool closed_port_has_refused(const struct members_node *node)
{
    return node && node->port.generation == node->generation &&
           node->port.first_ms > MAX_OF(node->evidence_ms, node->confirmed_ms + CLOSED_PORT_NEW_MS);
}

uint32_t closed_port_reason(const struct gossip *gossip, const struct members_node *node)
{
    const bool is_closed =
        closed_port_has_refused(node) && gossip->now_ms - node->port.last_ms < CLOSED_PORT_FRESH_MS;
    return is_closed ? CLOSED_PORT_REASON : 0;
}

static bool needs_witness(const struct members_node *node, const struct node_id *id)
{
    const struct closed_port *port = &node->port;
    return node->accusation_count && port->witness_count < CLOSED_PORT_WITNESS_COUNT &&
           (!port->witness_count || !node_id_equal(&port->first_witness, id));
}

// Adds this node's report to a signed suspicion, if it has found the port closed.
static void testify(struct gossip *gossip, struct members_node *node)
{
    if (node->accusing || !needs_witness(node, &gossip->members.self) || !closed_port_reason(gossip, node))
        return;
    node->accusing = true;
    detector_sign_suspicion(gossip, node);
}

void closed_port_on_refused(struct gossip *gossip, const struct node_id *id, const struct address *address)
{
    struct members_node *node = members_find(&gossip->members, id);
    if (!closed_port_is_telling(gossip, node, address))
        return;
    if (!node->port.first_ms || node->port.generation != node->generation) {
        node->port.generation = node->generation;
        node->port.first_ms = gossip->now_ms;
        detector_check(gossip, node, NULL);
    }
    node->port.last_ms = gossip->now_ms;
    testify(gossip, node);
}

void closed_port_on_hang_up(struct gossip *gossip, const struct node_id *id)
{
    struct members_node *node = members_find(&gossip->members, id);
    if (node)
        node->port.hung_up_ms = gossip->now_ms;
}

static void add_witness(struct gossip *gossip, struct members_node *node, const struct node_id *id)
{
    node->port.confirmed_ms = gossip->now_ms;
    if (node->port.witness_count++)
        return;
    node->port.first_witness = *id;
    // The probe dials the member if it gets no ack.
    if (!closed_port_reason(gossip, node) &&
        random_below(&gossip->random, gossip->members.count) < CLOSED_PORT_CHECKER_COUNT)
        detector_check(gossip, node, NULL);
}

int closed_port_add_suspicion(struct gossip *gossip, const struct claims_claim *claim,
                              const struct member_suspicion *suspicion)
{
    struct members_node *node = members_find(&gossip->members, &suspicion->target);
    if (node && !node->accusation_count)
        node->port.witness_count = 0;
    int outcome = claims_add_suspicion(&gossip->members, claim, suspicion, gossip->now_ms);
    if (!node || (outcome && outcome != CLAIMS_KNOWN) || !is_eligible(gossip, node))
        return outcome;
    if (suspicion->reason == CLOSED_PORT_REASON && is_peer(gossip, &claim->signer) &&
        needs_witness(node, &claim->signer)) {
        add_witness(gossip, node, &claim->signer);
        outcome = 0;
    }
    if (!outcome)
        testify(gossip, node);
    return outcome;
}

uint64_t closed_port_end_ms(const struct gossip *gossip, const struct members_node *node)
{
    const bool is_confirmed = node->accusation_count && node->port.witness_count == CLOSED_PORT_WITNESS_COUNT;
    const bool has_hung_up = node->state_ms < node->port.hung_up_ms + CLOSED_PORT_FRESH_MS;
    if (!is_confirmed || !has_hung_up || !node->confirmed || node->route.has_link ||
        node->evidence_ms >= node->state_ms)
        return UINT64_MAX;
    return node->port.confirmed_ms + CLOSED_PORT_REFUTE_MS + overload_backoff_ms(gossip);
}
