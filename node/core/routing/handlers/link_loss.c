#include "node/core/routing/handlers/link_loss.h"

#include "node/core/core_state.h"
#include "node/core/fleet/transport/link_monitor.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/requests/api/peer_reply.h"

void links_closed(struct core *core, uint64_t id)
{
    struct link *link = links_find(&core->net, id);
    if (!link)
        return;
    struct node_id node = link->node;
    links_forget(&core->net, link);
    if (link->is_open &&
        node_id_equal(&node, gossip_home(core->fleet.gossip))) { // it may have restarted or died
        gossip_check(core->fleet.gossip, &node);
        link_monitor_review_soon(&core->net);
    }
    // After a failed attempt the queries are still queued, and another path may deliver them.
    if (link->is_open && !node_id_is_zero(&node) && !links_is_open(&core->net, &node))
        peer_reply_disconnected(&core->api, &node);
}

void links_drop(struct core *core, const struct node_id *node)
{
    LINKS_FOR_NODE (link, &core->net.links, LINK_BY_RELAY, *node)
        links_close(&core->net, link);
    LINKS_FOR_NODE (link, &core->net.links, LINK_BY_NODE, *node)
        links_close(&core->net, link);
    paths_reset(&core->net, node);
    peer_reply_disconnected(&core->api, node);
}

void links_drop_all(struct core *core)
{
    while (core->net.links.count) {
        struct link *link = core->net.links.items[core->net.links.count - 1];
        const struct node_id node = link->node;
        if (node_id_is_zero(&node))
            links_close(&core->net, link);
        else
            links_drop(core, &node);
    }
    for (size_t i = 0; i < core->net.paths.count; i++)
        paths_reset(&core->net, &core->net.paths.items[i]->node);
}
