#include "gossip/routes.h"

#include "gossip/members.h"
#include "gossip/random.h"

static bool can_relay(const struct members *members, const struct members_node *relay)
{
    return relay && members_is_live(relay) && !members_is_self(members, relay) &&
           routes_kind_of(members, relay) != ROUTES_RELAY;
}

enum routes_kind routes_kind_of(const struct members *members, const struct members_node *node)
{
    const enum profile pace = MAX_OF(members->monitors.profile, members->monitors.fastest_other);
    const uint64_t quiet_ms = ROUTES_NO_DATAGRAM_MS * profile_interval_ms(pace) / 1000;
    bool is_blocked = members->routes.stream_ms > members->routes.datagram_ms + quiet_ms;
    if (monitors_is_hidden(node))
        return node->route.has_link ? ROUTES_STREAM : ROUTES_RELAY;
    if (node->route.stream_misses == ROUTES_MISS_COUNT)
        return ROUTES_RELAY;
    return is_blocked || node->route.datagram_misses == ROUTES_MISS_COUNT ? ROUTES_STREAM : ROUTES_DATAGRAM;
}

const struct members_node *routes_find_relay(const struct members *members, const struct members_node *node)
{
    const struct node_id *const candidates[] = {&node->route.relay, &members->routes.last_relay};
    for (size_t i = 0; monitors_is_hidden(node) && i < node->monitors.count; i++) {
        const struct members_node *monitor = members_find(members, &node->monitors.ids[i]);
        if (can_relay(members, monitor) && monitor->state == MEMBERS_ALIVE)
            return monitor;
    }
    for (size_t i = 0; i < COUNT_OF(candidates); i++) {
        const struct members_node *relay = members_find(members, candidates[i]);
        if (relay != node && can_relay(members, relay))
            return relay;
    }
    return NULL;
}

bool routes_needs_stream(const struct members *members, const struct members_node *node)
{
    if (routes_kind_of(members, node) == ROUTES_RELAY)
        node = routes_find_relay(members, node);
    return node && routes_kind_of(members, node) == ROUTES_STREAM;
}

bool routes_can_help(const struct members *members, const struct members_node *helper,
                     const struct members_node *target)
{
    return helper != target && members_is_witness(helper) && !members_is_self(members, helper) &&
           routes_kind_of(members, helper) != ROUTES_RELAY;
}

struct choice {
    const struct members *members;
    const struct members_node *target;
    struct random *random;
    struct node_id *helpers;
    size_t count;
};

// Adds up to `slots` random helpers to those already chosen.
static void add_helpers(struct choice *choice, size_t slots, bool relays_only)
{
    size_t seen = 0;
    for (size_t i = 0; slots && i < choice->members->count; i++) {
        const struct members_node *node = choice->members->nodes[i];
        bool is_verified = node->reached.ip_size || routes_kind_of(choice->members, node) == ROUTES_STREAM;
        if (!(relays_only ? node->route.is_relay : is_verified && !monitors_is_leaf(choice->members, node)) ||
            !routes_can_help(choice->members, node, choice->target) ||
            node_id_is_among(&node->id, choice->helpers, choice->count))
            continue;
        uint64_t place = random_slot(choice->random, seen++, slots);
        if (place < slots)
            choice->helpers[choice->count + place] = node->id;
    }
    choice->count += MIN_OF(seen, slots);
}

size_t routes_choose_helpers(const struct members *members, const struct members_node *target,
                             struct random *random, struct node_id *helpers, size_t capacity)
{
    struct choice choice = {members, target, random, helpers, 0};
    const struct members_node *relay = routes_find_relay(members, target);
    assert(capacity > 0);
    if (relay)
        helpers[choice.count++] = relay->id;
    add_helpers(&choice, members->routes.has_relay && choice.count < capacity, true);
    add_helpers(&choice, capacity - choice.count, false);
    return choice.count;
}

void routes_recount(struct members *members)
{
    members->routes.has_relay = false;
    for (size_t i = 0; i < members->count; i++)
        members->nodes[i]->route.is_relay = false;
    for (size_t i = 0; i < members->count; i++) {
        const struct members_node *node = members->nodes[i];
        bool is_relayed = node->state != MEMBERS_LEFT && !monitors_is_hidden(node) &&
                          routes_kind_of(members, node) == ROUTES_RELAY;
        struct members_node *relay = is_relayed ? members_find(members, &node->route.relay) : NULL;
        if (relay)
            relay->route.is_relay = members->routes.has_relay = true;
    }
}

static uint8_t count_miss(uint8_t misses, bool is_miss)
{
    return is_miss ? (uint8_t)MIN_OF(misses + 1, (int)ROUTES_MISS_COUNT) : 0;
}

bool routes_answered(struct members *members, struct members_node *node, enum routes_kind kind,
                     const struct node_id *relay)
{
    struct routes_member *route = &node->route;
    if (monitors_is_hidden(node))
        return false;
    bool was_relayed = routes_kind_of(members, node) == ROUTES_RELAY;
    bool keeps_relay = kind == ROUTES_RELAY && node_id_equal(&route->relay, relay);
    route->datagram_misses = count_miss(route->datagram_misses, kind != ROUTES_DATAGRAM);
    route->stream_misses = count_miss(route->stream_misses, kind == ROUTES_RELAY);
    if (kind == ROUTES_RELAY)
        route->relay = members->routes.last_relay = *relay;
    enum routes_kind current = routes_kind_of(members, node);
    if (was_relayed ? !keeps_relay : current == ROUTES_RELAY)
        routes_recount(members);
    return kind != ROUTES_DATAGRAM && route->datagram_misses < ROUTES_MISS_COUNT;
}

void routes_stream_works(struct members *members, struct members_node *node)
{
    bool was_relayed = routes_kind_of(members, node) == ROUTES_RELAY;
    node->route.stream_misses = 0;
    if (was_relayed)
        routes_recount(members);
}

bool routes_is_lossy(const struct routes *routes, uint64_t now_ms)
{
    return routes->loss_ms && now_ms < routes->loss_ms + ROUTES_LOSS_MS;
}

static uint64_t decayed_ms(const struct routes *routes, uint64_t now_ms)
{
    uint64_t halvings = (now_ms - routes->slowest_at_ms) / ROUTES_STREAM_HALF_LIFE_MS;
    return routes->slowest_ms >> MIN_OF(halvings, UINT64_C(63));
}

void routes_add_stream_delay(struct routes *routes, uint64_t delay_ms, uint64_t now_ms)
{
    routes->sample_count += routes->sample_count < ROUTES_STREAM_SAMPLE_COUNT;
    if (delay_ms >= ROUTES_RETRANSMIT_MS)
        routes->loss_ms = now_ms;
    if (delay_ms < decayed_ms(routes, now_ms))
        return;
    routes->slowest_ms = MIN_OF(delay_ms, (uint64_t)ROUTES_STREAM_DELAY_MS_MAX);
    routes->slowest_at_ms = now_ms;
}

uint64_t routes_stream_delay_ms(const struct routes *routes, uint64_t now_ms)
{
    uint64_t least_ms = routes->sample_count < ROUTES_STREAM_SAMPLE_COUNT ? ROUTES_STREAM_INITIAL_MS : 0;
    return MAX_OF(decayed_ms(routes, now_ms), least_ms);
}
