// socket_budget.h - decides which link gives up its socket when a node has more peers than sockets.
//
// Senders therefore need not know the limit. A dial takes the socket of the least recently used idle link, or
// else waits (paths.h). Links that cannot simply be dialled again, such as those of outbound-only nodes, are
// closed last.
#ifndef NODE_CORE_TRANSPORT_SOCKET_BUDGET_H
#define NODE_CORE_TRANSPORT_SOCKET_BUDGET_H

#include "proto/base/base.h"

struct link;
struct net;

enum {
    SOCKET_BUDGET_COUNT = 224,   // below LIMIT_STREAM_COUNT_MAX, because closing a socket takes a moment
    SOCKET_BUDGET_IDLE_MS = 500, // a link gives way to a dial after this long without traffic
    SOCKET_BUDGET_DIAL_COUNT =
        96,                       // dials in progress; those to unreachable nodes must not displace all links
    SOCKET_BUDGET_DIAL_MS = 1500, // a dial gives way to another after this long
};

size_t socket_count(const struct net *net); // direct links, open or not
// Returns the open, direct link that is needed least, or NULL. `spared` is never chosen.
struct link *socket_find_least_needed(const struct net *net, bool is_inbound_only, const struct link *spared);
// Returns whether this node may dial now. If so, sets *ret_victim to a link that must be closed first, or
// NULL.
bool socket_may_dial(const struct net *net, struct link **ret_victim);
// Returns whether the fleet has more nodes than one of them can accept at the same moment.
bool socket_is_fleet_large(const struct net *net);
// Returns whether the peer has probably hung up on the closed `link` because too many nodes were dialling it.
bool socket_was_peer_busy(const struct net *net, const struct link *link);

#endif
