// sim_group.h - checks concurrency group limits against the simulated processes.
#ifndef TESTS_SIM_INVARIANTS_SIM_GROUP_H
#define TESTS_SIM_INVARIANTS_SIM_GROUP_H

struct definition;
struct sim_node;
struct sim_run;

void sim_group_started(struct sim_node *node, struct sim_run *run, const struct definition *definition);
void sim_group_stepped(struct sim_node *node); // records whether the node considers a running peer dead

#endif
