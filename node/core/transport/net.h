// net.h - this node's transport state: datagram sessions, links, table sync, discovery and join sessions.
//
// The transport modules only send. Incoming data is dispatched by handlers/, which may call into all other
// modules.
#ifndef NODE_CORE_TRANSPORT_NET_H
#define NODE_CORE_TRANSPORT_NET_H

#include "node/core/join/join_sessions.h"
#include "node/core/state/timer_queue.h"
#include "node/core/transport/connection_limit.h"
#include "node/core/transport/datagram_peers.h"
#include "node/core/transport/discovery.h"
#include "node/core/transport/keepalive.h"
#include "node/core/transport/links.h"
#include "node/core/transport/paths.h"
#include "node/core/transport/port_check.h"
#include "node/core/transport/reachability.h"
#include "node/core/transport/socket_budget.h"
#include "node/core/transport/table_sync.h"
#include "node/core/workers/view_sync.h"
#include "node/core/workers/worker_view.h"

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
