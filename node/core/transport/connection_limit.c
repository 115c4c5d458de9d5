#include "node/core/transport/connection_limit.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/transport/links.h"
#include "node/core/transport/net.h"
#include "node/core/transport/socket_budget.h"
#include "proto/base/address.h"
#include "proto/base/ids.h"

#include <string.h>

enum { SOURCE_SIZE_MAX = 8 }; // bytes in the network prefix of an IPv6 address

static bool is_unauthenticated(const struct link *link)
{
    return link->is_inbound && !link->is_open && !links_is_relayed(link);
}

static bool is_same_source(const struct address *one, const struct address *other)
{
    return one->ip_size == other->ip_size &&
           memcmp(one->ip, other->ip, MIN_OF((size_t)one->ip_size, (size_t)SOURCE_SIZE_MAX)) == 0;
}

static bool is_from_member(const struct net *net, const struct address *peer)
{
    const struct members *members = gossip_members(net->fleet->gossip);
    for (size_t i = 0; i < members->count; i++)
        for (size_t k = 0; k < members->nodes[i]->address_count; k++)
            if (is_same_source(&members->nodes[i]->addresses[k], peer))
                return true;
    return false;
}

static bool evicts_first(const struct link *one, const struct link *other)
{
    if (one->is_from_member != other->is_from_member)
        return other->is_from_member;
    return one->id < other->id; // ids of accepted links increase, so the lower is older
}

// Closes one unauthenticated link if there are more than `limit` from `source`, or in total if `source` is
// NULL.
static void evict_one(struct net *net, const struct address *source, size_t limit)
{
    struct link *first = NULL;
    size_t count = 0;
    for (size_t i = 0; i < net->links.count; i++) {
        struct link *link = net->links.items[i];
        if (!is_unauthenticated(link) || (source && !is_same_source(&link->peer, source)))
            continue;
        count++;
        if (!first || evicts_first(link, first))
            first = link;
    }
    if (count > limit)
        links_close(net, first);
}

void connection_limit_accepted(struct net *net, struct link *link)
{
    const struct address source = link->peer;
    link->is_from_member = is_from_member(net, &source);
    evict_one(net, &source, CONNECTION_LIMIT_UNAUTH_PER_SOURCE);
    evict_one(net, NULL, CONNECTION_LIMIT_UNAUTH);
    struct link *victim =
        socket_count(net) > SOCKET_BUDGET_COUNT ? socket_find_least_needed(net, false, NULL) : NULL;
    if (victim)
        links_close(net, victim);
}

void connection_limit_authenticated(struct net *net, const struct link *link)
{
    struct link *oldest_of_node = NULL;
    size_t of_node = 0, count = 0;
    for (size_t i = 0; i < net->links.count; i++) {
        struct link *other = net->links.items[i];
        if (!other->is_inbound || !other->is_open)
            continue;
        count += !links_is_relayed(other);
        if (!node_id_equal(&other->node, &link->node))
            continue;
        of_node++;
        if (other != link && (!oldest_of_node || other->used_ms < oldest_of_node->used_ms))
            oldest_of_node = other;
    }
    if (of_node > CONNECTION_LIMIT_PER_NODE)
        links_close(net, oldest_of_node);
    else if (count > CONNECTION_LIMIT_AUTH)
        links_close(net, socket_find_least_needed(net, true, link));
}
