// port_check.h - finds the closed ports that shorten a suspicion (gossip/closed_port.h).
//
// Any dial may find one. A replica also dials a peer that was sending it records and has hung up, so that it
// need not wait for the next probe. In a large fleet it does not, because links close there for lack of
// sockets too.
#ifndef NODE_CORE_FLEET_TRANSPORT_PORT_CHECK_H
#define NODE_CORE_FLEET_TRANSPORT_PORT_CHECK_H

#include "node/core/event.h"
#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/ids.h"

struct net;

enum {
    PORT_CHECK_DELAY_MS = 50,         // a dying agent may close its links before its port
    PORT_CHECK_ACTIVE_MS = 50 * 1000, // age of the link's last record; an older link may have closed as idle
};

struct port_check {
    struct node_id node; // the last that hung up
    struct timeout timer;
};

// Call when the other end or the network has closed the connection of link `id`, before the link is removed.
void port_check_on_closed(struct net *net, uint64_t id, enum event_stream_end end);

#endif
