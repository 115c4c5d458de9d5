// sim_propagation.h - decides which nodes should know a run's result, from the times at which nodes were up
// together.
//
// A node may correctly repeat a run if it was never up together with the executor or with a node that had the
// result. The simulator records the lifetime of every network process and evaluates these on demand.
#ifndef TESTS_SIM_INVARIANTS_SIM_PROPAGATION_H
#define TESTS_SIM_INVARIANTS_SIM_PROPAGATION_H

#include "proto/base/base.h"

struct sim;
struct sim_node;
struct sim_start;

struct sim_span { // lifetime of one network process
    size_t node;
    uint64_t from_ms, until_ms; // true time; until_ms is UINT64_MAX while it runs
};

struct sim_propagation {
    struct sim_span *spans; // owned; sorted by from_ms
    size_t count, capacity;
};

void sim_propagation_deinit(struct sim_propagation *propagation);
void sim_propagation_up(struct sim *sim, const struct sim_node *node);
void sim_propagation_down(struct sim *sim, const struct sim_node *node);

// Returns whether the node was down long enough after `since_ms` for others to declare it dead.
bool sim_propagation_was_down(const struct sim *sim, size_t node, uint64_t since_ms);
// Returns whether the node has had time to receive the run's result, from the executor or from a running node
// that has it. Ignores partitions.
bool sim_propagation_end(const struct sim *sim, const struct sim_start *start, size_t node);

#endif
