// link_monitor.h - notices links that have died silently, and keeps needed links open.
//
// TCP takes many seconds to notice that a route, a NAT mapping or an address is gone, and a relayed link has
// no connection of its own. If a request gets no reply, the link is therefore pinged. If the ping gets no
// reply either, the link is stalled: new messages are queued, and a search for another path starts (paths.h).
// A stalled link that receives data works again. Messages that were written to a dead link are lost.
//
// A pong also confirms that everything sent before the ping has arrived. Relayed links use this for flow
// control, and to hand over to a direct link without reordering messages.
//
// Direct links between nodes that can dial each other get no keepalives and close when idle. Keepalives are
// sent on links that carry relayed links, and by an outbound-only node (reachability.h). If either end is
// slow, only the links to home relays get keepalives (keepalive.h).
#ifndef NODE_CORE_FLEET_TRANSPORT_LINK_MONITOR_H
#define NODE_CORE_FLEET_TRANSPORT_LINK_MONITOR_H

#include "proto/peer/message.h"

struct link;
struct net;

enum {
    LINK_MONITOR_FRESH_MS = 1000, // a link that has received data within this time is assumed to work
    LINK_MONITOR_REPLY_MS = 500,  // time without a reply after which the link is pinged
    LINK_MONITOR_STORE_MS = 2500, // the same for MESSAGE_STORE, whose reply waits for the disk
    LINK_MONITOR_STALL_MS = 1000, // time without a pong after which the link is stalled
    // The same for a link with a backlog, and the time after which a stalled relayed link is closed
    LINK_MONITOR_SILENT_MS = 10000,
    LINK_MONITOR_KEEP_MS = 600 * 1000, // how long an unused link stays open if it was hard to establish
};

// Call after writing a message of `size` bytes to the link.
void link_monitor_on_sent(struct net *net, struct link *link, enum message_type type, size_t size);
void link_monitor_on_received(struct net *net, struct link *link); // call when any data arrives on the link
void link_monitor_on_open(struct net *net, const struct link *opened); // checks the other links to its node
void link_monitor_on_ping(struct net *net, struct link *link);
void link_monitor_on_pong(struct net *net, struct link *link);
void link_monitor_check(struct net *net, const struct node_id *node); // pings its link, or searches for one
void link_monitor_watch(struct net *net, struct link *link); // call when the link is added, and when it opens
// Checks by the monotonic time `at_ms` whether the link needs a ping, has stalled or must be closed.
void link_monitor_wake(struct net *net, struct link *link, uint64_t at_ms);
// Starts a review, which chooses the links that get keepalives and tests reachability. It is repeated every
// second for as long as necessary.
void link_monitor_review_soon(struct net *net);

#endif
