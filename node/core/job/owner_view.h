// owner_view.h - who may own and keep jobs, as far as no job bears on it: worked out once, not for each job.
//
// A change of membership makes this node rank all its jobs anew. What costs most of that (who is counted,
// takes work, trusts its clock, came back a moment ago) is the same for all of them.
#ifndef NODE_CORE_JOB_OWNER_VIEW_H
#define NODE_CORE_JOB_OWNER_VIEW_H

#include "gossip/rendezvous.h"
#include "proto/ids.h"

struct jobs;

struct owner_view_node { // counted: heard, not dead, no doubt about its key
    const struct directory_node *entry;
    struct rendezvous_node rank;
    const struct member_zones *zones; // that it does not know
    uint32_t clock_error_ms;
    bool trusts_clock;
    bool takes_work;
    bool keeps;        // its disk is not broken
    bool is_returning; // it came back a moment ago: it keeps, and owns only where nobody else may
};

struct owner_view {
    struct owner_view_node *nodes; // owned, by id; what they point to is borrowed
    size_t count, capacity;
    const struct owner_view_node *own; // among them; NULL: this node does not count
    // What it was made of: where that is the same, so is the view.
    struct owner_view_key {
        uint64_t now_ms, members, directory, returned_ms, clock_error_ms;
        uint64_t takes_work, trusts_clock, keeps;
    } key;
};

// A hash over all that gossip tells of the nodes and that bears on the jobs of anybody. Members change all
// the time; as long as this stays, no job needs a look.
struct hash owner_view_print(const struct jobs *jobs);
// The view at this moment. Use it at once.
const struct owner_view *owner_view_get(struct jobs *jobs);

#endif
