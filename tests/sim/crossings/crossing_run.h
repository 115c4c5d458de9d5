// crossing_run.h - a crossing run: four nodes run the jobs of one case (crossing_case.h) for five rounds.
//
// The case describes the first job. The seed chooses the rest: where the downstream jobs run, which job is
// disturbed and when, and in which run and task the command misbehaves. `status` is asked throughout, and at
// the end the history is compared with the reference model (crossing_check.h).
#ifndef TESTS_SIM_CROSSINGS_CROSSING_RUN_H
#define TESTS_SIM_CROSSINGS_CROSSING_RUN_H

#include "tests/sim/random/sim_world.h"

struct sim_world_result crossing_run(uint64_t seed);

#endif
