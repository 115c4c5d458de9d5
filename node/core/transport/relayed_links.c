// relayed_links.c - detours: opens a link through a third node when the direct path fails.
#include "node/core/transport/links.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/random.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/state/self.h"
#include "node/core/transport/net.h"

struct link *links_detour(struct net *net, const struct link *shape)
{
    assert(!node_id_equal(&shape->via, &shape->far) && !node_id_equal(&shape->via, &net->self->id));
    struct link *link = links_add(net, links_next_id(net), !shape->is_inbound);
    link->node = shape->node;
    link->far = shape->far;
    link->via = shape->via;
    link->channel = shape->is_inbound ? shape->channel : link->id;
    link->is_connected = true;
    links_write(net, link);
    return link;
}

size_t links_count_detours(const struct net *net)
{
    size_t count = 0;
    for (size_t i = 0; i < net->links.count; i++)
        count += links_is_detour(net->links.items[i]);
    return count;
}

// Returns true if a relayed link to the node was recently opened or has recently received data.
static bool has_live_detour(const struct net *net, const struct node_id *node)
{
    for (size_t i = 0; i < net->links.count; i++) {
        const struct link *link = net->links.items[i];
        if (links_is_detour(link) && node_id_equal(&link->far, node) &&
            net->self->now_ms - MAX_OF(link->opened_ms, link->received_ms) < LINKS_DETOUR_RETRY_MS)
            return true;
    }
    return false;
}

// Picks the relay at random from the nodes that are online. Returns false if there is none.
static bool choose_via(struct net *net, const struct node_id *node, struct node_id *ret_via)
{
    size_t count = 0;
    const struct members *members = gossip_members(net->fleet->gossip);
    for (size_t i = 0; i < members->count; i++) {
        const struct node_id *id = &members->nodes[i]->id;
        if (members_is_self(members, members->nodes[i]) || node_id_equal(id, node) ||
            !fleet_is_counted(net->fleet, id))
            continue;
        if (!random_below(&net->self->random, ++count))
            *ret_via = *id;
    }
    return count > 0;
}

void links_try_detour(struct net *net, const struct node_id *node)
{
    struct node_id via;
    if (has_live_detour(net, node) || links_count_detours(net) >= LINKS_DETOUR_COUNT_MAX ||
        !choose_via(net, node, &via))
        return;
    links_detour(net, &(struct link){.node = *node, .far = *node, .via = via});
}
