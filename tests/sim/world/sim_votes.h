// sim_votes.h - at-most-once jobs in the simulator: voter lists and the invariant.
#ifndef TESTS_SIM_WORLD_SIM_VOTES_H
#define TESTS_SIM_WORLD_SIM_VOTES_H

#include "proto/record/ballot.h"
#include "tests/sim/world/sim_node.h"

// Signs a voter list as the next entry of the authority log of `at`, which must be up. Bit i of `voters`
// stands for node i.
struct sim_record sim_votes_sign_list(const struct sim_node *at, uint64_t voters, bool is_forced);
// Notes that the latest start used `ballot`. Fails the simulation if the task has started before, unless that
// was an earlier attempt that failed.
void sim_votes_started(struct sim *sim, const struct ballot *ballot);

#endif
