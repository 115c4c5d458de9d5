// connection_limit.h - limits inbound connections, so that no client can lock out the others.
//
// Unauthenticated connections are limited per source (an IPv4 address or IPv6 /64) and in total. Above a
// limit one is closed, preferring addresses where no fleet node is known and then the oldest, since a real
// handshake is quick. Authenticated connections are limited per node and in total; the least recently used is
// closed. Relayed links need no socket and count only per node. For outbound connections and the total, see
// socket_budget.h.
#ifndef NODE_CORE_TRANSPORT_CONNECTION_LIMIT_H
#define NODE_CORE_TRANSPORT_CONNECTION_LIMIT_H

struct link;
struct net;

enum {
    CONNECTION_LIMIT_UNAUTH = 64,
    CONNECTION_LIMIT_UNAUTH_PER_SOURCE = 16,
    CONNECTION_LIMIT_PER_NODE = 4,
    CONNECTION_LIMIT_AUTH = 128,
};

// Closes a connection if there are now too many unauthenticated ones. Call after accepting `link`, whose
// `peer` address must be set.
void connection_limit_accepted(struct net *net, struct link *link);
// Closes a connection if there are now too many authenticated ones. Call after `link` has completed its
// handshake.
void connection_limit_authenticated(struct net *net, const struct link *link);

#endif
