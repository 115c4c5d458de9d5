// placement.h - on which node an attempt is to run, as its owner sees it.
//
// Of the nodes that may run the job, and that an order or a rolling part names if it does, the best is: one
// that is not suspected; under `retry_on: other` one where it has not failed; one that has a slot free; the
// one with the fewest other parts of the same due time; the one that the job prefers; the owner itself,
// unless it is a part; the first by rendezvous hashing. Under `spread: N` a node has at most one part. The
// preferred node is waited for: it never counts as full, and of what waits there only parts go elsewhere.
#ifndef NODE_CORE_JOB_PLACEMENT_H
#define NODE_CORE_JOB_PLACEMENT_H

#include "proto/ids.h"
#include "proto/reason.h"

struct job;
struct jobs;

struct placement_wish {
    const struct known_key *key;
    const struct node_id *declined; // they have just said no: any other is better
    size_t declined_count;
    bool is_relief; // the owner could run it, but is busy: only another node with a slot free will do
};

// Is there more to it than that the owner runs it?
bool placement_is_needed(const struct jobs *jobs, const struct job *job, const struct known_key *key,
                         uint32_t attempt);
// False: no node will do.
bool placement_choose(struct jobs *jobs, const struct job *job, const struct placement_wish *wish,
                      struct node_id *ret_node);
// Returns why the occurrence cannot be placed on any node.
struct reason placement_explain(const struct jobs *jobs, const struct job *job, const struct known_key *key);
// May an order that names nodes be carried out on this one? True of all that no such order made due.
bool placement_is_ordered(const struct jobs *jobs, const struct known_key *key, const struct node_id *node);

#endif
