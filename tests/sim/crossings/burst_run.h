// burst_run.h - a burst run: one job gets causes faster than it can run them, so that a backlog builds up.
//
// Any 72 consecutive seeds cross every kind of trigger with every fault (burst_model.h). The seed also
// chooses the placement, the runs that fail once, manual runs between the other causes, and whether and when
// the job is cancelled.
#ifndef TESTS_SIM_CROSSINGS_BURST_RUN_H
#define TESTS_SIM_CROSSINGS_BURST_RUN_H

#include "tests/sim/random/sim_world.h"

struct sim_world_result burst_run(uint64_t seed);

#endif
