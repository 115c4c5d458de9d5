// sim_show.h - dumps the state of every node to stderr, for debugging a failure.
#ifndef TESTS_SIM_WORLD_SIM_SHOW_H
#define TESTS_SIM_WORLD_SIM_SHOW_H

struct event_row;
struct sim;
struct sim_node;

void sim_show(struct sim *sim);
void sim_show_item(const struct sim_node *node,
                   const struct event_row *row); // logs a ledger item as it is stored

#endif
