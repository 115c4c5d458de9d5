// sim_clone.h - cloned nodes: two machines share one key until one of them rejoins as a new node.
//
// The product decides which machine keeps the identity, and the other becomes passive. Until then both act as
// the node and start jobs, and the checker tolerates the resulting duplicates (sim_check.c).
#ifndef TESTS_SIM_WORLD_SIM_CLONE_H
#define TESTS_SIM_WORLD_SIM_CLONE_H

#include "proto/base/ids.h"

struct sim;
struct sim_node;

// Gives a powered-off machine the key, disk and journal of another. It keeps its own address.
void sim_clone_make(struct sim_node *copy, struct sim_node *of);
// Simulates `join --new-identity`: erases the machine and restarts it as node `number` (sim_fleet_record_of).
void sim_clone_rejoin(struct sim_node *node, size_t number);

// Checks after every step that a passive clone stays passive across restarts.
void sim_clone_stepped(struct sim_node *node);
bool sim_clone_is_passive(const struct sim_node *node); // passive, or has left in order to rejoin
// Returns whether the node and its clone may both be active. That ends once they have been up and connected
// for a minute, or earlier if one becomes passive.
bool sim_clone_is_unsettled(const struct sim_node *node);
// Returns the active machine with this node id (the first, if two are active), or NULL if the id is unknown.
struct sim_node *sim_clone_find(const struct sim *sim, const struct node_id *id);

#endif
