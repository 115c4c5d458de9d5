// sim_loss.h - finds the running nodes that datagram loss has made seem dead.
//
// A loss rate alone separates no nodes, because probes are repeated, relayed and sent over TCP. Two nodes
// count as separated only while the network has just dropped several datagrams between them, and one of them
// really takes the other for dead. The drops grant the exemption, and the node's opinion narrows it
// (sim_exemption.h).
#ifndef TESTS_SIM_INVARIANTS_SIM_LOSS_H
#define TESTS_SIM_INVARIANTS_SIM_LOSS_H

#include "proto/base/base.h"

struct sim;
struct sim_node;

// Records that the loss rate has cost a datagram that would otherwise have been carried.
void sim_loss_dropped(struct sim *sim, size_t from, size_t to);
void sim_loss_stepped(const struct sim_node *node);
// Returns the last true time at which loss separated the node from any other, or 0.
uint64_t sim_loss_separated_ms(const struct sim *sim, size_t node);

#endif
