// node_chain.h - finds the jobs whose tasks on one node lead to a task of a dependent job on that node.
//
// If two jobs run on every node, each node follows its own upstream task. A job that the node does not run,
// or that runs once per fleet, ends such a chain, because its run is followed as a whole.
#ifndef NODE_CORE_JOBS_JOB_NODE_CHAIN_H
#define NODE_CORE_JOBS_JOB_NODE_CHAIN_H

#include "proto/base/ids.h"

struct definition_trigger;
struct job;
struct jobs;

struct node_chain {           // starts zeroed
    const struct job **items; // owned array of borrowed jobs, nearest first, each once
    size_t count, capacity;
};

void node_chain_deinit(struct node_chain *chain);
// Adds the per-node jobs that `trigger` of `job` follows on `node`, directly or through any number of others.
// A breadth-first search, which also ends if the dependencies have a cycle.
void node_chain_add(struct node_chain *chain, const struct jobs *jobs, const struct job *job,
                    const struct definition_trigger *trigger, const struct node_id *node);
bool node_chain_has(const struct node_chain *chain, const struct job *job);

#endif
