// owner_view_cache.h - cached per-node inputs to owner ranking that do not depend on the job.
//
// A membership change makes this node recompute the owners of all jobs. The most expensive inputs are the
// same for every job, so they are computed once: whether a node is a live member, accepts work, trusts its
// clock or has just come back online.
#ifndef NODE_CORE_JOBS_JOB_OWNER_VIEW_CACHE_H
#define NODE_CORE_JOBS_JOB_OWNER_VIEW_CACHE_H

#include "gossip/rendezvous.h"
#include "proto/base/ids.h"
#include "proto/record/member_records.h"

struct jobs;

// A node that takes part in the ranking: it has been heard from, is not dead, and has a valid key
struct owner_view_node {
    struct rendezvous_node rank; // must be the first member, for sorted_by_node()
    const struct directory_node *entry;
    const struct member_zones *zones; // the time zones that the node lacks
    bool is_drained_peer;             // of version 1.2 or later
    const struct features *features;
    uint32_t clock_error_ms;
    enum member_stall stall;
    enum profile profile;
    bool trusts_clock;
    bool takes_work;
    bool can_store;    // the node's disk has not failed
    bool is_returning; // just back online: acts as a replica, and owns jobs only as a last resort
};

struct owner_view {
    struct owner_view_node *nodes; // owned, sorted by id; the pointers inside are borrowed
    size_t count, capacity;
    // This node's entry, or NULL if this node does not take part in the ranking
    const struct owner_view_node *own;
    uint64_t returned_ms; // when this node itself came back
    uint64_t until_ms;    // monotonic time at which the first node stops being `is_returning`
    // Cache key: the view is rebuilt when any of these inputs changes.
    struct owner_view_key {
        uint64_t members, directory, returned_ms, clock_error_ms;
        uint64_t takes_work, trusts_clock, can_store, stall;
    } key;
};

// Returns a hash of all node state that affects ownership. Membership changes often, but jobs need re-ranking
// only when this hash changes. Without `has_workers`, the hash is for the jobs that cannot run on
// workers, and nothing that a worker does changes it.
struct hash owner_view_hash(const struct jobs *jobs, bool has_workers);
// Returns the cached list of the nodes that take part in owner ranking, rebuilding it if it is out of date.
// The next call may invalidate the result.
const struct owner_view *owner_view_get(struct jobs *jobs);
// The same for only the peers and this node, at a cost that does not depend on the number of workers.
const struct owner_view *owner_view_peers(struct jobs *jobs);
// Computes the entry of one node. Returns false if `entry` is NULL or takes no part in the ranking.
bool owner_view_describe(struct jobs *jobs, const struct directory_node *entry,
                         struct owner_view_node *ret_node);
const struct owner_view_node *owner_view_find(const struct owner_view *view, const struct node_id *id);

#endif
