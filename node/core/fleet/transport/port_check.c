#include "node/core/fleet/transport/port_check.h"

#include "gossip/failure_detector.h"
#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"

static void check(void *context, struct timeout *timer)
{
    struct net *net = context;
    const struct node_id *node = &net->port_check.node;
    struct address address;
    (void)timer;
    if (!links_find_node(net, node) && links_address(net, node, &address) &&
        closed_port_is_telling(net->fleet->gossip, gossip_find(net->fleet->gossip, node), &address))
        links_test(net, node, &address);
}

void port_check_on_closed(struct net *net, uint64_t id, enum event_stream_end end)
{
    const struct link *link = links_find(net, id);
    if (!link || fleet_is_out(net->fleet))
        return;
    if (end == EVENT_END_REFUSED)
        closed_port_on_refused(net->fleet->gossip, &link->node, &link->dialed);
    const bool was_active = link->record_ms && net->self->now_ms - link->record_ms < PORT_CHECK_ACTIVE_MS;
    if (!was_active || link->place.pool != LINK_PEER)
        return;
    if (end == EVENT_END_HUNG_UP)
        closed_port_on_hang_up(net->fleet->gossip, &link->node);
    if (gossip_members(net->fleet->gossip)->count > DETECTOR_LARGE_COUNT)
        return;
    net->port_check.node = link->node;
    timer_start(&net->timers, &net->port_check.timer, net->self->now_ms + PORT_CHECK_DELAY_MS, check, net);
}
