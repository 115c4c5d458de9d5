// watch_tree.h - subscribes to the runs of all nodes over a bounded number of links.
//
// A watching node subscribes to at most WATCH_TREE_DIRECT_COUNT nodes itself. In a larger fleet, each peer
// among those also subscribes to up to MESSAGE_WATCHED_MAX further nodes and forwards their updates. Nodes
// that fit nowhere are reported as dropped updates, upon which clients query again. So are the outcomes
// that a peer receives from attached workers, if those are too many to subscribe to (worker_are_many()).
#ifndef NODE_CORE_REQUESTS_API_WATCH_TREE_H
#define NODE_CORE_REQUESTS_API_WATCH_TREE_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct api;

enum {
    WATCH_TREE_DIRECT_COUNT = BOUND(64, 2),
    WATCH_TREE_REBUILD_MS = 2000, // changes of members within this time are handled together
};

// Renews the subscriptions to all nodes, or ends them if `lease_ms` is 0.
void watch_tree_renew(struct api *api, uint32_t lease_ms);
void watch_tree_renew_node(struct api *api,
                           const struct node_id *id); // call when the node's state has changed
// Returns true if `via` was asked to forward the updates of `origin`. A zero `via` stands for a direct link.
bool watch_tree_expects(const struct api *api, const struct node_id *origin, const struct node_id *via);
// Handles MESSAGE_WATCH. Returns false if it is malformed.
bool watch_tree_subscribe(struct api *api, const struct node_id *from, struct bytes body);

#endif
