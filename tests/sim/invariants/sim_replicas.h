// sim_replicas.h - checks that the ledger records of a job have reached all of the job's replicas (rule 12).
#ifndef TESTS_SIM_INVARIANTS_SIM_REPLICAS_H
#define TESTS_SIM_INVARIANTS_SIM_REPLICAS_H

#include "tests/sim/world/sim_node.h"

enum { SIM_REPLICAS_WITHIN_MS = 30 * 1000 }; // newer records may still be in transit

// Fails the simulation if a replica is missing a record that `node` has for any incarnation of `job`
// ("main/NAME").
void sim_replicas_check(struct sim *sim, const struct sim_node *node, const char *job);

#endif
