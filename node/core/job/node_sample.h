// node_sample.h - a few nodes that stand for the many of a job that runs on every node.
//
// A replica holds a task of each node for every run. If each node read those to learn which runs there were,
// as all do after a partition, the replica's work would be quadratic. Any other node holds one task per run.
#ifndef NODE_CORE_JOB_NODE_SAMPLE_H
#define NODE_CORE_JOB_NODE_SAMPLE_H

#include "proto/base/base.h"

struct job;
struct jobs;
struct owner_rank;

enum { SAMPLE_POPULATION_MIN = BOUND(64, 4) }; // a job on at most this many nodes is not sampled

// Returns the number of online nodes that run the job, or 0 unless it runs on every matching node.
size_t sample_population(struct jobs *jobs, const struct job *job);
// Chooses three of the job's online nodes at random, other than this node, workers and replicas. If possible,
// one has lately come back into contact. Returns false if the job has too few nodes.
bool sample_choose(struct jobs *jobs, const struct job *job, struct owner_rank *ret_sample);

#endif
