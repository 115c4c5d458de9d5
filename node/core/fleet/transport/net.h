// net.h - this node's transport state: datagram sessions, links, table sync, discovery and join sessions.
//
// The transport modules only send. Incoming data is dispatched by handlers/, which may call into all other
// modules.
#ifndef NODE_CORE_FLEET_TRANSPORT_NET_H
#define NODE_CORE_FLEET_TRANSPORT_NET_H

#include "node/core/fleet/membership/join_sessions.h"
#include "node/core/fleet/state/timer_queue.h"
#include "node/core/fleet/transport/connection_limit.h"
#include "node/core/fleet/transport/datagram_peers.h"
#include "node/core/fleet/transport/discovery.h"
#include "node/core/fleet/transport/keepalive.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/paths.h"
#include "node/core/fleet/transport/port_check.h"
#include "node/core/fleet/transport/reachability.h"
#include "node/core/fleet/transport/socket_budget.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/fleet/workers/view_sync.h"
#include "node/core/fleet/workers/worker_view.h"

struct net {
    struct self *self;
    struct fleet *fleet;
    // These timers also run while the node starts, and do not wait behind those of jobs in `self->timers`.
    struct timer_queue timers;
    struct peers peers;
    struct links links;
    struct socket_budget sockets;
    struct connection_limit callers;
    struct paths paths;
    struct port_check port_check;
    struct reachability reachability;
    struct keepalive keepalive;
    struct sync sync;
    struct worker_views views;
    struct view_sync view_sync;
    struct discovery discovery;
    struct join_server joins;
};

#endif
