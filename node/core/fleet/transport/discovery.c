#include "node/core/fleet/transport/discovery.h"

#include "gossip/bootstrap_introducers.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/random.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/datagram_peers.h"
#include "node/core/fleet/transport/net.h"
#include "proto/base/backoff.h"

static const struct backoff BEACON = {DISCOVERY_WAIT_MS_MIN, DISCOVERY_WAIT_MS_MAX};

// Returns true if no peer answers although the directory lists some that have not left or been expelled.
static bool is_alone(const struct net *net)
{
    const struct peers *peers = &net->peers;
    bool has_others = false;
    for (size_t i = 0; i < peers->count && !has_others; i++)
        has_others = fleet_state_of(net->fleet, &peers->items[i]->datagram.id) != FLEET_LEFT;
    bool has_no_members = gossip_members(net->fleet->gossip)->all_count <= 1;
    return has_others && (has_no_members || gossip_is_alone(net->fleet->gossip));
}

// --- timing ---

static timer_callback send_beacons;

static void start_over(struct net *net, uint64_t delay_ms)
{
    net->discovery.wait_ms = DISCOVERY_WAIT_MS_MIN;
    delay_ms += DISCOVERY_FIRST_MS + random_below(&net->self->random, DISCOVERY_FIRST_MS);
    timer_start(&net->timers, &net->discovery.timer, net->self->now_ms + delay_ms, send_beacons, net);
}

void discovery_reset(struct net *net)
{
    if (net->self->is_loaded)
        start_over(net, 0);
}

void discovery_start(struct net *net)
{
    beacon_key(&net->self->fleet, net->discovery.key);
    // Delay the beacon further while the whole fleet is starting up. Hundreds of starting nodes are slow to
    // reply, and every one of them would answer each beacon.
    start_over(net, bootstrap_left_ms(net->fleet->gossip) / 2);
}

void discovery_lost(struct net *net)
{
    if (is_alone(net))
        discovery_reset(net);
}

// --- beacons ---

static void send_beacon(struct net *net, const struct address *address, bool is_isolated)
{
    struct datagram_nonce nonce;
    CLEANUP(buffer_deinit) struct buffer packet = {0};
    const struct beacon beacon = {net->self->id, is_isolated};
    random_fill(&net->self->random, &nonce, sizeof nonce);
    beacon_seal(&beacon, net->discovery.key, &nonce, &packet);
    net->self->metrics.sent_bytes[METRICS_MEMBERSHIP] += packet.size;
    outbox_datagram(&net->self->outbox, address, buffer_view(&packet));
}

void discovery_beacon(struct net *net, const struct address *address)
{
    send_beacon(net, address, is_alone(net));
}

// Collects the ports that peers last used, or our own port if no peer is known. Returns their number.
static size_t find_ports(const struct net *net, uint16_t ports[DISCOVERY_PORT_COUNT_MAX])
{
    const struct members *members = gossip_members(net->fleet->gossip);
    size_t count = 0;
    for (size_t i = 0; i < members->count && count < DISCOVERY_PORT_COUNT_MAX; i++) {
        const struct members_node *node = members->nodes[i];
        bool is_skipped = !node->address_count || members_is_self(members, node);
        for (size_t k = 0; k < count; k++)
            is_skipped |= !is_skipped && ports[k] == node->addresses[0].port;
        if (!is_skipped)
            ports[count++] = node->addresses[0].port;
    }
    if (!count && net->self->address_count)
        ports[count++] = net->self->addresses[0].port;
    return count;
}

void discovery_broadcast(struct net *net, bool is_isolated)
{
    uint16_t ports[DISCOVERY_PORT_COUNT_MAX];
    size_t count = find_ports(net, ports);
    for (size_t i = 0; i < count; i++)
        send_beacon(net, &(struct address){.port = ports[i]}, is_isolated); // no IP address means broadcast
}

// Sends beacons to the peers' former addresses in round-robin order. A different fleet node may be there now.
static void try_old_addresses(struct net *net)
{
    const struct members *members = gossip_members(net->fleet->gossip);
    for (size_t i = 0; i < DISCOVERY_ADDRESS_COUNT && i < members->count; i++) {
        const struct members_node *node = members->nodes[net->discovery.next_address % members->count];
        size_t turn = net->discovery.next_address++ / members->count;
        if (node->address_count && !members_is_self(members, node))
            discovery_beacon(net, &node->addresses[turn % node->address_count]);
    }
}

// Returns true if a peer is dead or has never been heard from. Such a peer may still be running, but able to
// reach only part of the fleet.
static bool has_missing_peer(const struct net *net)
{
    const struct peers *peers = &net->peers;
    for (size_t i = 0; i < peers->count; i++) {
        enum fleet_state state = fleet_state_of(net->fleet, &peers->items[i]->datagram.id);
        if (state == FLEET_DEAD || state == FLEET_UNHEARD)
            return true;
    }
    return false;
}

// Returns true if a live peer has not answered since this node moved. It may have moved too.
static bool has_peer_behind(const struct members *members)
{
    for (size_t i = 0; i < members->count; i++)
        if (members->nodes[i]->is_behind && members_is_counted(members->nodes[i]))
            return true;
    return false;
}

// Returns true if a peer was lost recently. It may have changed its address and be looking for us too.
static bool has_recent_loss(const struct net *net)
{
    // For a while after startup, act as if a peer had been lost, because nodes may have joined while this one
    // was down.
    if (net->self->now_ms - net->self->booted_ms < DISCOVERY_RECENT_MS)
        return true;
    const struct members *members = gossip_members(net->fleet->gossip);
    for (size_t i = 0; i < members->count && members->in_state[MEMBERS_DEAD]; i++)
        if (members->nodes[i]->state == MEMBERS_DEAD &&
            net->self->now_ms - members->nodes[i]->state_ms < DISCOVERY_RECENT_MS)
            return true;
    return false;
}

// Sends beacons if a peer cannot be reached.
static void send_beacons(void *context, struct timeout *timer)
{
    struct net *net = context;
    struct discovery *discovery = &net->discovery;
    const struct members *members = gossip_members(net->fleet->gossip);
    bool is_isolated = is_alone(net);
    discovery->alone_ms = !is_isolated ? 0 : discovery->alone_ms ? discovery->alone_ms : net->self->now_ms;
    size_t live_count = members_live_count(members);
    if (is_isolated ||
        // A node that knows no peers sends beacons too, because it may belong to a larger fleet: it may have
        // been restored from an old backup or be a clone (clone/clone_detection.h).
        live_count <= 1) {
        // A worker's peers are more likely busy than elsewhere, and all other workers would receive its
        // broadcast.
        if (!fleet_is_attached(net->fleet, &net->self->id) || discovery->wait_ms >= DISCOVERY_LATE_WAIT_MS)
            discovery_broadcast(net, is_isolated);
        if (is_isolated)
            try_old_addresses(net);
        timer_start(&net->timers, timer, net->self->now_ms + discovery->wait_ms, send_beacons, net);
        discovery->wait_ms = backoff_next_ms(&BEACON, discovery->wait_ms);
        return;
    }
    bool is_complete = fleet_is_attached(net->fleet, &net->self->id) || !has_missing_peer(net);
    const bool is_first = discovery->wait_ms == DISCOVERY_WAIT_MS_MIN;
    discovery->wait_ms = backoff_next_ms(&BEACON, discovery->wait_ms);
    if ((!is_complete && !random_below(&net->self->random, live_count)) ||
        (is_first && has_peer_behind(members)))
        discovery_broadcast(net, false);
    const bool is_urgent = !is_complete && net->self->profile == PROFILE_LAN && has_recent_loss(net);
    timer_start(&net->timers, timer,
                net->self->now_ms + (is_urgent ? DISCOVERY_LATE_WAIT_MS : DISCOVERY_WAIT_MS_MAX),
                send_beacons, net);
}

static bool expects_company(const struct net *net)
{
    for (size_t i = 0; i < net->peers.count; i++) {
        const struct node_id *id = &net->peers.items[i]->datagram.id;
        if (fleet_state_of(net->fleet, id) != FLEET_LEFT && !fleet_may_sleep(net->fleet, id))
            return true;
    }
    return false;
}

bool discovery_has_failed(const struct net *net)
{
    uint64_t alone_ms = net->discovery.alone_ms;
    return alone_ms && net->self->now_ms - alone_ms >= DISCOVERY_WARN_MS && is_alone(net) &&
           expects_company(net);
}

// --- unexpected listeners ---

// Contacts the node that has `key` at `address`, unless it is online. Returns false if there is no such node.
// A node that has registered a copy of another node's key is listed at that node's address too. It could
// achieve the same by advertising the address.
static bool contact_holder(struct net *net, const struct address *address, const struct public_key *key)
{
    bool is_known = false;
    for (size_t i = 0; i < net->peers.count; i++) {
        const struct datagram_peer *peer = &net->peers.items[i]->datagram;
        if (!public_key_equal(&peer->key, key))
            continue;
        is_known = true;
        if (!fleet_is_counted(net->fleet, &peer->id))
            gossip_add_contact(net->fleet->gossip, &peer->id, address);
    }
    return is_known;
}

bool discovery_on_key(struct net *net, const struct address *address, const struct public_key *key)
{
    return !fleet_is_out(net->fleet) && !contact_holder(net, address, key) &&
           net->self->now_ms >= net->discovery.ask_ms;
}

void discovery_on_proof_end(struct net *net, const struct address *address, const struct public_key *key)
{
    struct discovery *discovery = &net->discovery;
    if (contact_holder(net, address, key)) {
        discovery->ask_wait_ms = 0;
        discovery->unproven = (struct address){0};
        return;
    }
    char text[ADDRESS_TEXT_SIZE];
    address_print(address, text);
    if (!discovery->ask_wait_ms)
        outbox_notice(&net->self->outbox, EFFECT_WARNING,
                      "the agent at %s has not proven that it is a peer of this fleet; if it should be one, "
                      "run `katydid rejoin %s`",
                      text, text);
    discovery->unproven = *address;
    discovery->ask_wait_ms = backoff_next_ms(&BEACON, discovery->ask_wait_ms);
    // The delay is random, so that one listener cannot take every turn.
    discovery->ask_ms = net->self->now_ms + random_below(&net->self->random, discovery->ask_wait_ms);
}

void discovery_try(struct net *net, const struct address *address)
{
    net->discovery.ask_ms = net->paths.identify_ms = 0;
    discovery_beacon(net, address);
}
