// sim_connectivity.h - a timeline of which nodes were running and which could really reach each other.
//
// It is taken from the simulated machines and wires, never from what the nodes believe. Two nodes are linked
// if either can open a TCP connection to the other. They are connected if they are linked, or if both are
// linked to a third node that works. A node works if its network process is running and it is not starved,
// not without TCP, and not on a network that loses TCP segments. All times are true times.
#ifndef TESTS_SIM_INVARIANTS_SIM_CONNECTIVITY_H
#define TESTS_SIM_INVARIANTS_SIM_CONNECTIVITY_H

#include "proto/base/base.h"

struct sim;
struct sim_node;

enum { SIM_CONNECTIVITY_NODES_MAX = 63 };

struct sim_topology { // the masks have bit i set for node i
    uint64_t since_ms;
    uint64_t running;                            // the agent is running, however badly
    uint64_t working;                            // a subset of `running`
    uint64_t linked[SIM_CONNECTIVITY_NODES_MAX]; // for each working node, the working nodes linked to it
    uint64_t break_count; // process exits and broken connections so far, which may fall between two samples
    bool is_fault;        // something that worked before stopped working at since_ms
};

struct sim_connectivity {
    struct sim_topology *items; // owned; one per change, oldest first
    size_t count, capacity;
};

// Starts recording. While running nodes are not all connected, this also calls sim_check_disturbed().
void sim_connectivity_start(struct sim *sim);

// Each of these is about the whole time from `from_ms` to `until_ms`.
bool sim_connectivity_has_fault(const struct sim *sim, uint64_t from_ms, uint64_t until_ms);
// Return the nodes that were connected to every running node, or to more than half of them.
uint64_t sim_connectivity_to_all(const struct sim *sim, uint64_t from_ms, uint64_t until_ms);
uint64_t sim_connectivity_to_most(const struct sim *sim, uint64_t from_ms, uint64_t until_ms);
// Returns whether all nodes of the fleet were working and connected to each other.
bool sim_connectivity_is_whole(const struct sim *sim, uint64_t from_ms, uint64_t until_ms);

// Returns whether every node would be connected to every other if all were working, as the wires are now.
bool sim_connectivity_can_be_whole(const struct sim *sim);

// Returns whether an injected fault, now or in the last minute, may keep `node` from hearing `peer`. Needs no
// timeline, and works in fleets of any size.
bool sim_connectivity_may_miss(const struct sim_node *node, const struct sim_node *peer);

#endif
