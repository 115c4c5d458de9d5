// recall.h - brings the authority log to nodes that the thief of a key may have turned away from the fleet.
//
// A node that believes itself or the caller to be expelled refuses links, and so would never learn that the
// expulsion is void. Once a key that could expel has been revoked or voided, each peer therefore dials the
// offline nodes in turn, with exponential backoff between the rounds. Such a link carries only root-signed
// entries, so even an expelled node may open it.
#ifndef NODE_CORE_ROUTING_HANDLERS_RECALL_H
#define NODE_CORE_ROUTING_HANDLERS_RECALL_H

#include "proto/base/ids.h"

struct net;

struct recall {
    uint64_t generation;        // of the authority log, when the rounds began
    uint64_t next_ms, pause_ms; // monotonic time of the next call, and the last pause between rounds
    struct node_id last;        // the node that was dialled last in this round, or zero
};

// Call about once a second. Dials at most one node.
void recall_tick(struct recall *recall, struct net *net);

#endif
