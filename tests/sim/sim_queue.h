// sim_queue.h - the rules of the run queue, held against what the simulated processes really do.
#ifndef TESTS_SIM_SIM_QUEUE_H
#define TESTS_SIM_SIM_QUEUE_H

struct definition;
struct sim_node;
struct sim_run;

void sim_queue_started(struct sim_node *node, const struct sim_run *run, const struct definition *definition);
void sim_queue_frozen(struct sim_node *node, const struct sim_run *run); // its runner is told to
void sim_queue_stepped(struct sim_node *node);

#endif
