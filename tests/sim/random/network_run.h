// network_run.h - the second kind of random run: a mostly idle fleet of 4 to 10 nodes on an awkward network.
//
// The network has lasting conditions: firewalls, NAT, a star, missing wires or no UDP. They stay until the
// end, including the final checks. Idle periods, which outlast links and firewall state, alternate with
// episodes of one to three faults. Clocks and disks are sound, so the strict rules of sim_failover.h apply.
#ifndef TESTS_SIM_RANDOM_NETWORK_RUN_H
#define TESTS_SIM_RANDOM_NETWORK_RUN_H

#include "tests/sim/random/random_run.h"

enum { NETWORK_NODES_MIN = SIM_WORLD_NODES_MIN, NETWORK_NODES_MAX = 10, NETWORK_REQUESTS_MAX = 32 };

struct network_request { // a manual run or an event
    const char *job;
    struct hash cause;
    uint64_t at_ms; // true time of signing
};

struct network_run {
    struct random_run *world;
    uint64_t missing_wires[RANDOM_NODES_MAX]; // for each node, the nodes that it never reaches
    uint64_t without_udp;                     // bit i stands for node i
    struct network_request requests[NETWORK_REQUESTS_MAX];
    size_t request_count;
};

// Creates world->sim, executes the run and checks it.
void network_run(struct random_run *world, uint64_t seed, int64_t start_wall_ms);

// network_faults.c
void network_choose_conditions(struct network_run *run); // the machines must be switched on
void network_inject_fault(struct network_run *run);      // may run the simulation for some seconds
void network_end_faults(struct network_run *run);        // leaves only the lasting conditions

#endif
