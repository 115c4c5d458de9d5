// address_change.h - reacts to address changes of this node or a peer (transport/discovery.h).
#ifndef NODE_CORE_ROUTING_HANDLERS_ADDRESS_CHANGE_H
#define NODE_CORE_ROUTING_HANDLERS_ADDRESS_CHANGE_H

#include "proto/base/bytes.h"

struct address;
struct core;

// Handles a discovery beacon, the datagram with which a node announces its address. A beacon that cannot be
// decrypted is dropped. If the sender is known, this node replies with a session request, which authenticates
// the sender and tells it our address. An unknown sender gets a beacon in return. A beacon with this
// node's own key comes from a clone or is an echo of our own (clone_detection.h).
void discovery_on_beacon(struct core *core, const struct address *from, struct bytes packet);
// Handles a change of this node's addresses: closes all links if an old address is gone, and announces the
// new addresses.
void discovery_moved(struct core *core, const struct address *addresses, size_t count);

#endif
