// connection_limit.h - admits callers at a pace that this node can serve, and lets none lock out the others.
//
// Connections that have not begun a handshake are limited to one share of the sockets (socket_budget.h), and
// to a quarter of that per source (an IPv4 address or IPv6 /64). Above a limit one is closed, preferring
// addresses where no node is known and then the oldest, since a real caller speaks at once.
//
// A caller that has shown that it knows the fleet id waits in a queue. The queue is served at a fixed rate,
// which falls while the event loop runs late (gossip/overload.h). If it is full, the newcomer is turned away
// and backs off (paths.h), so work that has begun is finished. One source may fill the queue, as a NAT does,
// but then gives way to other sources. Peers, recognized by their address, have a rate of their own and do
// not wait.
//
// Open links are limited per node. Source of the fairness rule: Pan et al., "CHOKe" (2000).
#ifndef NODE_CORE_FLEET_TRANSPORT_CONNECTION_LIMIT_H
#define NODE_CORE_FLEET_TRANSPORT_CONNECTION_LIMIT_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/bytes.h"
#include "proto/base/rate_limiter.h"

struct link;
struct net;

enum {
    CONNECTION_LIMIT_PER_NODE = 4,
    CONNECTION_LIMIT_HANDSHAKE_US = 2000, // 500 handshakes per second
    CONNECTION_LIMIT_BURST_COUNT = 32,
    CONNECTION_LIMIT_SESSION_US = 500, // the same for a worker's first datagram session
    CONNECTION_LIMIT_TURN_MS = 10,     // interval at which the queue is served
    CONNECTION_LIMIT_WAIT_MS = 2000,   // longest expected wait; well below the caller's LIMIT_HANDSHAKE_MS
};

struct connection_limit {
    struct rate_limiter queue_rate, peer_rate, session_rate;
    struct timeout timer; // serves the queue
    uint64_t *sources;    // owned; sorted marks of the members' addresses, built only under load
    size_t source_count, source_capacity;
    uint64_t sources_until_ms;
    uint64_t refused_ms; // when a caller that knew the fleet id was last turned away, or 0
};

void connection_limit_deinit(struct connection_limit *limit);
// Closes a connection, possibly `link`, if too many have not begun a handshake. Call after accepting `link`,
// whose `peer` address must be set.
void connection_limit_accepted(struct net *net, struct link *link);
// Answers the first handshake message of a direct link, now or in its turn. `is_worker` is the caller's own
// word. Returns false if the link must be closed.
bool connection_limit_called(struct net *net, struct link *link, bool is_worker);
// Closes another link if there are now too many. Call after the inbound `link` has opened.
void connection_limit_authenticated(struct net *net, const struct link *link);
// Returns false if the datagram must be dropped, because it needs a key agreement with a worker and too many
// others have. The worker repeats it.
bool connection_limit_admits_datagram(struct net *net, struct bytes packet);

#endif
