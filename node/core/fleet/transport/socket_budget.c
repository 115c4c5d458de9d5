#include "node/core/fleet/transport/socket_budget.h"

#include "gossip/overload.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"

static bool is_idle(const struct net *net, const struct link *link)
{
    return net->self->now_ms - MAX_OF(link->used_ms, link->received_ms) >= SOCKET_BUDGET_IDLE_MS &&
           link->unread_size < LIMIT_STREAM_BURST_SIZE;
}

static size_t total_count(const struct net *net)
{
    return MAX_OF(net->sockets.count, (size_t)LIMIT_STREAM_COUNT_MIN);
}

size_t socket_share(const struct net *net)
{
    return MIN_OF(total_count(net) / 8, (size_t)SOCKET_BUDGET_SHARE_MAX);
}

size_t socket_link_count_max(const struct net *net)
{
    return total_count(net) - 4 * socket_share(net);
}

enum link_pool socket_dial_pool(const struct net *net, const struct node_id *node)
{
    return fleet_is_worker(net->fleet, node) ? LINK_DIALING_WORKER : LINK_DIALING_PEER;
}

enum link_pool socket_open_pool(const struct net *net, const struct node_id *node)
{
    return node_id_is_zero(node) || fleet_is_worker(net->fleet, node) ? LINK_WORKER : LINK_PEER;
}

static bool can_redial(const struct net *net, const struct link *link)
{
    return !link->is_kept && !fleet_is_home_link(net->fleet, &link->node) &&
           !fleet_is_outbound_only(net->fleet, &link->node);
}

// Returns the link of the pool that is needed least, or NULL. `spared` is never chosen.
static struct link *find_least_needed(const struct net *net, enum link_pool pool, const struct link *spared)
{
    struct link *oldest = NULL;
    size_t count = 0;
    LINKS_FOR_POOL (link, &net->links, pool) {
        // A node's role may have changed since its link was last used.
        if (link->is_reading || link == spared ||
            (pool == LINK_WORKER && socket_open_pool(net, &link->node) != pool))
            continue;
        if (is_idle(net, link) && can_redial(net, link))
            return link;
        oldest = oldest ? oldest : link;
        if (++count == SOCKET_BUDGET_SEARCH_COUNT)
            break;
    }
    return oldest;
}

// Returns the pool that must give up a socket if `pool` grows by `extra`, or LINK_NO_POOL.
static enum link_pool find_full_pool(const struct net *net, enum link_pool pool, size_t extra)
{
    const struct link_list *pools = net->links.pools;
    const size_t peers = pools[LINK_PEER].count + pools[LINK_DIALING_PEER].count;
    const size_t workers = pools[LINK_WORKER].count + pools[LINK_DIALING_WORKER].count;
    if (pool == LINK_PEER && peers + extra > socket_link_count_max(net) - SOCKET_BUDGET_WORKER_COUNT)
        return LINK_PEER;
    return peers + workers + extra > socket_link_count_max(net) ? LINK_WORKER : LINK_NO_POOL;
}

static struct link *displace(struct net *net, struct link *link)
{
    if (link && (link->place.pool == LINK_WORKER || !can_redial(net, link)))
        net->sockets.full_ms = net->self->now_ms;
    return link;
}

bool socket_reserve(struct net *net, const struct node_id *node, struct link **ret_victim)
{
    const struct link_list *dials = &net->links.pools[socket_dial_pool(net, node)];
    if (dials->count >= SOCKET_BUDGET_DIAL_COUNT) {
        if (net->self->now_ms - dials->oldest->opened_ms <
            SOCKET_BUDGET_DIAL_MS + overload_backoff_ms(net->fleet->gossip))
            return false;
        *ret_victim = dials->oldest;
        return true;
    }
    const enum link_pool pool = socket_open_pool(net, node), full = find_full_pool(net, pool, 1);
    struct link *victim = find_least_needed(net, full, NULL);
    if (full == pool && (!victim || !is_idle(net, victim)))
        return false;
    *ret_victim = displace(net, victim);
    return true;
}

struct link *socket_find_excess(struct net *net, const struct link *link)
{
    return displace(net, find_least_needed(net, find_full_pool(net, link->place.pool, 0), link));
}

bool socket_is_fleet_large(const struct net *net)
{
    return net->self->directory.nodes.count > SOCKET_BUDGET_LARGE_COUNT;
}

bool socket_expects_crowd(const struct net *net)
{
    return socket_is_fleet_large(net) || fleet_is_worker(net->fleet, &net->self->id);
}

bool socket_was_peer_busy(const struct net *net, const struct link *link)
{
    return link->is_connected && !link->received_ms &&
           net->self->now_ms - link->opened_ms <
               LIMIT_HANDSHAKE_MS + overload_backoff_ms(net->fleet->gossip) &&
           socket_expects_crowd(net);
}

static bool is_recent(const struct net *net, uint64_t at_ms)
{
    enum { OVERLOAD_MS = 30 * 1000 };
    return at_ms && net->self->now_ms - at_ms < OVERLOAD_MS;
}

uint8_t socket_overload(const struct net *net)
{
    return (is_recent(net, net->callers.refused_ms) ? MESSAGE_LACKS_TIME : 0) |
           (is_recent(net, net->sockets.full_ms) ? MESSAGE_LACKS_SOCKETS : 0);
}
