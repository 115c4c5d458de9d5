#include "node/core/transport/discovery.h"

#include "gossip/gossip.h"
#include "gossip/introducer.h"
#include "gossip/members.h"
#include "gossip/random.h"
#include "node/core/membership/fleet.h"
#include "node/core/self/outbox.h"
#include "node/core/self/self.h"
#include "node/core/transport/net.h"
#include "node/core/transport/peers.h"

// Nobody answers, and there is somebody who should, be it that only the records tell of it: who left or was
// expelled need not.
static bool is_alone(const struct net *net)
{
    const struct peers *peers = &net->peers;
    bool has_others = false;
    for (size_t i = 0; i < peers->count && !has_others; i++)
        has_others = fleet_state_of(net->fleet, &peers->items[i]->datagram.id) != FLEET_LEFT;
    bool knows_nobody = gossip_members(net->fleet->gossip)->count <= 1;
    return has_others && (knows_nobody || gossip_is_alone(net->fleet->gossip));
}

// --- when ---

void discovery_call_soon(struct net *net)
{
    struct discovery *discovery = &net->discovery;
    discovery->wait_ms = DISCOVERY_WAIT_MS_MIN;
    uint64_t due_ms =
        net->self->now_ms + DISCOVERY_FIRST_MS + random_below(&net->self->random, DISCOVERY_FIRST_MS);
    discovery->due_ms = MIN_OF(discovery->due_ms, due_ms);
}

void discovery_start(struct net *net)
{
    beacon_key(&net->self->fleet, net->discovery.key);
    net->discovery.due_ms = UINT64_MAX;
    discovery_call_soon(net);
    // Hundreds that start together are slow to answer, and each beacon is answered by all who hear it.
    net->discovery.due_ms += introducer_left_ms(net->fleet->gossip) / 2;
}

void discovery_lost(struct net *net)
{
    if (is_alone(net))
        discovery_call_soon(net);
}

uint64_t discovery_deadline_ms(const struct net *net)
{
    return net->self->is_loaded ? net->discovery.due_ms : UINT64_MAX;
}

// --- beacons ---

static void call(struct net *net, const struct address *address, bool is_lonely)
{
    struct datagram_nonce nonce;
    CLEANUP(buffer_deinit) struct buffer packet = {0};
    const struct beacon beacon = {net->self->id, is_lonely};
    random_fill(&net->self->random, &nonce, sizeof nonce);
    beacon_seal(&beacon, net->discovery.key, &nonce, &packet);
    net->self->meter.sent_bytes[METER_MEMBERSHIP] += packet.size;
    outbox_datagram(&net->self->outbox, address, buffer_view(&packet));
}

void discovery_call(struct net *net, const struct address *address)
{
    call(net, address, is_alone(net));
}

// The others listen on the ports they had; who has never talked to any tries its own.
static size_t find_ports(const struct net *net, uint16_t ports[DISCOVERY_PORT_COUNT_MAX])
{
    const struct members *members = gossip_members(net->fleet->gossip);
    size_t count = 0;
    for (size_t i = 0; i < members->count && count < DISCOVERY_PORT_COUNT_MAX; i++) {
        const struct members_node *node = members->nodes[i];
        bool is_known = !node->address_count || members_is_self(members, node);
        for (size_t k = 0; k < count; k++)
            is_known |= !is_known && ports[k] == node->addresses[0].port;
        if (!is_known)
            ports[count++] = node->addresses[0].port;
    }
    if (!count && net->self->address_count)
        ports[count++] = net->self->addresses[0].port;
    return count;
}

static void call_links(struct net *net, bool is_lonely)
{
    uint16_t ports[DISCOVERY_PORT_COUNT_MAX];
    size_t count = find_ports(net, ports);
    for (size_t i = 0; i < count; i++)
        call(net, &(struct address){.port = ports[i]}, is_lonely); // everybody
}

// One after another, of all members; who is there now may be another than who was.
static void call_places(struct net *net)
{
    const struct members *members = gossip_members(net->fleet->gossip);
    for (size_t i = 0; i < DISCOVERY_PLACE_COUNT && i < members->count; i++) {
        const struct members_node *node = members->nodes[net->discovery.place % members->count];
        size_t turn = net->discovery.place++ / members->count;
        if (node->address_count && !members_is_self(members, node))
            discovery_call(net, &node->addresses[turn % node->address_count]);
    }
}

void discovery_call_links(struct net *net)
{
    call_links(net, false);
}

// Dead, or known by its records alone: it may have come when it could reach some of the others only.
static bool misses_some(const struct net *net)
{
    const struct peers *peers = &net->peers;
    for (size_t i = 0; i < peers->count; i++) {
        enum fleet_state state = fleet_state_of(net->fleet, &peers->items[i]->datagram.id);
        if (state == FLEET_DEAD || state == FLEET_UNHEARD)
            return true;
    }
    return false;
}

// They may have moved, and look for us as we do for them.
static bool has_lost_some_lately(const struct net *net)
{
    if (net->self->now_ms - net->self->booted_ms < DISCOVERY_LATELY_MS) // or who came since was never there
        return true;
    const struct members *members = gossip_members(net->fleet->gossip);
    for (size_t i = 0; i < members->count && members->in_state[MEMBERS_DEAD]; i++)
        if (members->nodes[i]->state == MEMBERS_DEAD &&
            net->self->now_ms - members->nodes[i]->state_ms < DISCOVERY_LATELY_MS)
            return true;
    return false;
}

void discovery_tick(struct net *net)
{
    struct discovery *discovery = &net->discovery;
    const struct members *members = gossip_members(net->fleet->gossip);
    if (net->self->now_ms < discovery->due_ms)
        return;
    bool is_lonely = is_alone(net);
    discovery->alone_ms = !is_lonely ? 0 : discovery->alone_ms ? discovery->alone_ms : net->self->now_ms;
    size_t live_count = members_live_count(members);
    if (is_lonely || live_count <= 1) { // who misses nobody may have an old disk, or a copy (inbox/twin.h)
        call_links(net, is_lonely);
        if (is_lonely)
            call_places(net);
        discovery->due_ms = net->self->now_ms + discovery->wait_ms;
        discovery->wait_ms = MIN_OF(2 * discovery->wait_ms, (uint64_t)DISCOVERY_WAIT_MS_MAX);
        return;
    }
    bool is_whole = !misses_some(net);
    if (!is_whole && !random_below(&net->self->random, live_count))
        call_links(net, false);
    discovery->due_ms = net->self->now_ms + (!is_whole && has_lost_some_lately(net) ? DISCOVERY_LATE_WAIT_MS
                                                                                    : DISCOVERY_WAIT_MS_MAX);
}

bool discovery_needs_person(const struct net *net)
{
    uint64_t alone_ms = net->discovery.alone_ms;
    return alone_ms && net->self->now_ms - alone_ms >= DISCOVERY_COMPLAIN_MS && is_alone(net);
}
