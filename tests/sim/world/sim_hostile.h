// sim_hostile.h - arbitrary messages from an authenticated malicious node, and connections from
// unauthenticated hosts.
#ifndef TESTS_SIM_WORLD_SIM_HOSTILE_H
#define TESTS_SIM_WORLD_SIM_HOSTILE_H

#include "tests/sim/world/sim_node.h"

enum sim_hostile_record { // message type that carries a forged record
    SIM_HOSTILE_KEEP = 0x80,
    SIM_HOSTILE_PROVISIONAL,
    SIM_HOSTILE_RECORDS,
    SIM_HOSTILE_REPLY,
    SIM_HOSTILE_WHAT_COUNT,
};

// Sends a message of type `what` with body `bytes`. If `what` is SIM_HOSTILE_KEEP or above, signs and sends a
// record instead: the first byte is its kind and the rest its body. Oversized records are not sent.
void sim_hostile_send(struct sim_node *attacker, const struct node_id *to, uint8_t what, struct bytes bytes);
// Opens an idle connection to the node. `source` 0 uses the first node's address; others use nearby
// addresses.
void sim_hostile_connect(struct sim_node *node, uint8_t source);

#endif
