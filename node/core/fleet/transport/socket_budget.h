// socket_budget.h - divides this node's sockets, and decides which link gives up its own when none is left.
//
// The number of sockets follows the descriptor limit. Four equal shares are set aside: for callers that have
// not spoken, for handshakes (both in connection_limit.h), for tests, and for sockets that are closing. Links
// and dials get the rest. Those of peers may use all of it but a small reserve, and those of workers whatever
// peers leave, so a worker never displaces a peer.
//
// Senders need not know the limit. A dial takes the socket of the least recently used idle link, or else
// waits (paths.h). Links that cannot simply be dialled again, such as those of outbound-only nodes, are
// closed last.
#ifndef NODE_CORE_FLEET_TRANSPORT_SOCKET_BUDGET_H
#define NODE_CORE_FLEET_TRANSPORT_SOCKET_BUDGET_H

#include "node/core/fleet/transport/link_table.h"

struct net;

enum {
    SOCKET_BUDGET_SHARE_MAX = 512,
    SOCKET_BUDGET_WORKER_COUNT = 32, // the reserve for workers
    SOCKET_BUDGET_IDLE_MS = 500,     // a link gives way to a dial after this long without traffic
    // Dials in progress, to peers and to workers each. Those to unreachable nodes must not displace all
    // links.
    SOCKET_BUDGET_DIAL_COUNT = 96,
    SOCKET_BUDGET_DIAL_MS = 1500,               // a dial gives way to another after this long
    SOCKET_BUDGET_SEARCH_COUNT = BOUND(128, 2), // least recently used links among which one is chosen
    SOCKET_BUDGET_LARGE_COUNT = 64,             // nodes that any node can accept at the same moment
};

struct socket_budget {
    size_t count;     // from struct event_boot; LIMIT_STREAM_COUNT_MIN applies if that is more
    uint64_t full_ms; // when a node that depends on its link last lost it for lack of sockets, or 0
};

size_t socket_share(const struct net *net);          // the size of one of the four shares; at least 64
size_t socket_link_count_max(const struct net *net); // sockets for links and dials
// Return the pool of a dial to `node`, and of an open, direct link with it. A joining node has the zero id.
enum link_pool socket_dial_pool(const struct net *net, const struct node_id *node);
enum link_pool socket_open_pool(const struct net *net, const struct node_id *node);
// Returns whether this node may dial `node` now. If so, the caller first closes *ret_victim unless that is
// NULL.
bool socket_reserve(struct net *net, const struct node_id *node, struct link **ret_victim);
// Returns the link that the caller must close because the direct `link` has opened, or NULL.
struct link *socket_find_excess(struct net *net, const struct link *link);
// Returns the flags of enum message_overload for the last 30 s.
uint8_t socket_overload(const struct net *net);
// Returns whether the fleet has more nodes than one of them can accept at the same moment.
bool socket_is_fleet_large(const struct net *net);
// Returns whether it has, or this node is a worker and cannot tell.
bool socket_expects_crowd(const struct net *net);
// Returns whether the peer has probably hung up on the closed `link` because too many nodes were dialling it.
bool socket_was_peer_busy(const struct net *net, const struct link *link);

#endif
