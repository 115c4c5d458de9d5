// sim_group.h - checks concurrency group limits against the simulated processes.
#ifndef TESTS_SIM_INVARIANTS_SIM_GROUP_H
#define TESTS_SIM_INVARIANTS_SIM_GROUP_H

struct definition;
struct sim_node;
struct sim_run;

void sim_group_started(struct sim_node *node, struct sim_run *run, const struct definition *definition);
// Records whether an injected fault has made the node consider a running peer dead.
void sim_group_stepped(struct sim_node *node);

#endif
