// crossing_check.h - compares the history of a crossing run with the reference model.
//
// The central rule: if the model expects a run that did not happen, then within the grace `status` exits 1
// and names the job. The same holds for a run that failed, hung or was late. sim_rule.h lists the other
// rules.
#ifndef TESTS_SIM_CROSSINGS_CROSSING_CHECK_H
#define TESTS_SIM_CROSSINGS_CROSSING_CHECK_H

#include "tests/sim/crossings/crossing_world.h"

// Returns the end of the last grace of a task that has not ended as it should, or 0 if there is none.
int64_t crossing_last_deadline_ms(const struct crossing_history *history);
// Fails the simulation at the first rule that is broken. `node` is asked for the history of each job.
void crossing_check(struct crossing_world *world, struct sim_node *node);

#endif
