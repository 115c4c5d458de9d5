// net.h - everything this node has open towards others: datagrams, links, what is being fetched or sought.
//
// Here is how things are said. What comes in is taken up by inbox/, which sees all rooms.
#ifndef NODE_CORE_TRANSPORT_NET_H
#define NODE_CORE_TRANSPORT_NET_H

#include "node/core/transport/discovery.h"
#include "node/core/transport/door_guests.h"
#include "node/core/transport/links.h"
#include "node/core/transport/peers.h"
#include "node/core/transport/sync.h"

struct net {
    struct self *self;
    struct fleet *fleet;
    struct peers peers;
    struct links links;
    struct sync sync;
    struct discovery discovery;
    struct door door;
};

#endif
