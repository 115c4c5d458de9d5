#include "gossip/reconnect.h"

#include "gossip/bootstrap_introducers.h"
#include "gossip/failure_detector.h"
#include "gossip/state.h"

// A hidden node or attached worker is rarely contacted, so once it has lost every peer that accepts
// connections, it probes one of those per interval. contact_dead() would spend most of its rare probes on
// other hidden nodes.
static void contact_dialable(struct gossip *gossip)
{
    struct members_node *chosen = NULL;
    if (!gossip->home.is_active && !monitors_is_hidden(gossip_find(gossip, &gossip->members.self)))
        return;
    for (size_t i = 0, seen = 0; i < gossip->members.count; i++) {
        struct members_node *node = gossip->members.nodes[i];
        if (node->is_outbound_only || node->is_worker || node->state == MEMBERS_LEFT)
            continue;
        if (members_is_live(node))
            return;
        if (!random_below(&gossip->random, ++seen))
            chosen = node;
    }
    if (chosen)
        detector_check(gossip, chosen, NULL);
}

// Occasionally probes a random dead member, so that each gets about one probe per interval of its profile
// from the whole fleet.
static void contact_dead(struct gossip *gossip)
{
    size_t dead = gossip->members.in_state[MEMBERS_DEAD];
    if (!dead || !node_id_is_zero(&gossip->home.id) ||
        random_below(&gossip->random, members_live_count(&gossip->members)) >= dead)
        return;
    uint64_t chosen = random_below(&gossip->random, dead);
    for (size_t i = 0; i < gossip->members.count; i++) {
        struct members_node *node = gossip->members.nodes[i];
        if (node->state != MEMBERS_DEAD || chosen-- > 0)
            continue;
        bool is_long_dead = gossip->now_ms - node->state_ms > DETECTOR_LONG_DEAD_MS;
        const bool is_leaf = monitors_is_leaf(&gossip->members, gossip_find(gossip, &gossip->members.self));
        const uint64_t one_in = (is_long_dead || is_leaf ? 10 : 1) *
                                profile_interval_ms(monitors_pace(&gossip->members, node)) /
                                gossip->interval_ms;
        if (one_in == 1 || !random_below(&gossip->random, one_in))
            detector_check(gossip, node, NULL);
        return;
    }
}

static bool is_reached(const struct gossip *gossip, const struct address *address)
{
    for (size_t i = 0; i < gossip->members.count; i++) {
        const struct members_node *node = gossip->members.nodes[i];
        if (members_is_counted(node) && address_equal(&node->reached, address))
            return true;
    }
    return false;
}

// Returns true if datagrams have had time to find the node at a seed address, and have not. Probes fall back
// to a stream too, but only for members whose address is known and that have not left.
static bool is_unidentified(struct gossip *gossip, const struct address *seed)
{
    const struct members *members = &gossip->members;
    const size_t live_count = members_live_count(members);
    // If all peers that this node knows have left, they may have successors.
    const bool misses_peer = live_count + members->in_state[MEMBERS_LEFT] < gossip->admitted_count ||
                             (live_count == 1 && !random_below(&gossip->random, 10));
    if (gossip->now_ms < gossip->started_ms + ROUTES_NO_DATAGRAM_MS || !misses_peer)
        return false;
    for (size_t i = 0; i < members->count; i++)
        if (members->nodes[i]->state != MEMBERS_LEFT &&
            address_is_among(seed, members->nodes[i]->addresses, members->nodes[i]->address_count))
            return false;
    return true;
}

// Returns true if this node is alone, or has started recently and has not heard of every admitted node. The
// members that it has found may then be cut off from the rest too.
static bool needs_seeds(const struct gossip *gossip)
{
    bool is_incomplete = gossip->members.count < gossip->admitted_count && !bootstrap_left_ms(gossip) &&
                         gossip->now_ms - gossip->started_ms < DETECTOR_SEED_SEARCH_MS;
    return is_incomplete || members_live_count(&gossip->members) == 1;
}

// Contacts the next seed address: in every interval if needed, else occasionally, to detect an unnoticed
// partition.
static void contact_seed(struct gossip *gossip)
{
    if (!gossip->seed_count || (!needs_seeds(gossip) && random_below(&gossip->random, 10)))
        return;
    const struct address *seed = &gossip->seeds[gossip->seed_next++ % gossip->seed_count];
    if (!is_reached(gossip, seed))
        outputs_add(&gossip->outbox, &(struct gossip_output){.kind = GOSSIP_CONTACT,
                                                             .address = *seed,
                                                             .over_stream = is_unidentified(gossip, seed)});
}

void reconnect_round(struct gossip *gossip)
{
    contact_dead(gossip);
    contact_dialable(gossip);
    contact_seed(gossip);
    roster_contact_dead(gossip);
}
