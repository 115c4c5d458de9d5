// sim_rogue.h - a node in a stranger's hands: it sends random traffic of every kind, with valid keys.
//
// Most of the traffic is well formed and names real jobs, due times, runs and nodes. The node's own agent
// keeps running, and the traffic bypasses its checks.
#ifndef TESTS_SIM_WORLD_SIM_ROGUE_H
#define TESTS_SIM_WORLD_SIM_ROGUE_H

#include "proto/peer/message.h"
#include "tests/sim/world/sim_node.h"

// Sends one random message, datagram or signed record to `to`. Every job's period must divide a minute.
void sim_rogue_send(struct sim_node *rogue, const struct sim_node *to);
// Writes a false reply to the query with this number and type.
void sim_rogue_reply(struct sim_node *rogue, uint64_t number, uint8_t type, struct buffer *out);

#endif
