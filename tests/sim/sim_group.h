// sim_group.h - the rule of groups, held against what the simulated processes really do.
#ifndef TESTS_SIM_SIM_GROUP_H
#define TESTS_SIM_SIM_GROUP_H

struct definition;
struct sim_node;
struct sim_run;

void sim_group_started(struct sim_node *node, struct sim_run *run, const struct definition *definition);
void sim_group_stepped(struct sim_node *node); // notes whom it takes for gone

#endif
