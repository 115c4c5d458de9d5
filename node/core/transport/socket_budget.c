#include "node/core/transport/socket_budget.h"

#include "gossip/overload.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/state/self.h"
#include "node/core/transport/connection_limit.h"
#include "node/core/transport/net.h"

static bool is_idle(const struct net *net, const struct link *link)
{
    return net->self->now_ms - MAX_OF(link->used_ms, link->received_ms) >= SOCKET_BUDGET_IDLE_MS &&
           link->unread_size < LIMIT_STREAM_BURST_SIZE;
}

struct link *socket_find_least_needed(const struct net *net, bool is_inbound_only, const struct link *spared)
{
    struct link *oldest = NULL, *dialable = NULL;
    for (size_t i = 0; i < net->links.count; i++) {
        struct link *link = net->links.items[i];
        if (!link->is_open || link->is_reading || link == spared || links_is_relayed(link) ||
            (is_inbound_only && !link->is_inbound))
            continue;
        if (!oldest || link->used_ms < oldest->used_ms)
            oldest = link;
        if ((!dialable || link->used_ms < dialable->used_ms) && is_idle(net, link) && !link->is_kept &&
            !fleet_is_outbound_only(net->fleet, &link->node))
            dialable = link;
    }
    return dialable ? dialable : oldest;
}

size_t socket_count(const struct net *net)
{
    size_t count = 0;
    for (size_t i = 0; i < net->links.count; i++)
        count += !links_is_relayed(net->links.items[i]);
    return count;
}

bool socket_may_dial(const struct net *net, struct link **ret_victim)
{
    struct link *victim = NULL;
    size_t dial_count = 0;
    for (size_t i = 0; i < net->links.count; i++) {
        struct link *link = net->links.items[i];
        if (links_is_dialing(link) && !link->is_test &&
            (!dial_count++ || link->opened_ms < victim->opened_ms))
            victim = link;
    }
    if (victim && dial_count >= SOCKET_BUDGET_DIAL_COUNT) {
        if (net->self->now_ms - victim->opened_ms <
            SOCKET_BUDGET_DIAL_MS + overload_backoff_ms(net->fleet->gossip))
            return false;
    } else if (socket_count(net) >= SOCKET_BUDGET_COUNT) {
        victim = socket_find_least_needed(net, false, NULL);
        if (!victim || !is_idle(net, victim))
            return false;
    } else {
        victim = NULL;
    }
    *ret_victim = victim;
    return true;
}

bool socket_is_fleet_large(const struct net *net)
{
    return net->self->directory.nodes.count > CONNECTION_LIMIT_UNAUTH;
}

bool socket_was_peer_busy(const struct net *net, const struct link *link)
{
    return link->is_connected && !link->received_ms &&
           net->self->now_ms - link->opened_ms <
               LIMIT_HANDSHAKE_MS + overload_backoff_ms(net->fleet->gossip) &&
           socket_is_fleet_large(net);
}
