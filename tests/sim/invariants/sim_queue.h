// sim_queue.h - checks the run queue's invariants against the simulated processes.
#ifndef TESTS_SIM_INVARIANTS_SIM_QUEUE_H
#define TESTS_SIM_INVARIANTS_SIM_QUEUE_H

struct definition;
struct sim_node;
struct sim_run;

void sim_queue_started(struct sim_node *node, const struct sim_run *run, const struct definition *definition);
// Called when the runner receives a request to freeze a run
void sim_queue_frozen(struct sim_node *node, const struct sim_run *run);
void sim_queue_stepped(struct sim_node *node);

#endif
