// sim_input.h - events on their way to a node's core, and how a stopped or slow process reads them.
//
// A slow process (sim_node.input_ms) reads in rounds, as libuv does. A round takes what was waiting when it
// began, but at most 32 datagrams, so under load a datagram waits longer than data on a stream. Output of
// jobs waits one more round, because its pipes arrive with a frame. Timers and the disk are not slowed down.
#ifndef TESTS_SIM_WORLD_SIM_INPUT_H
#define TESTS_SIM_WORLD_SIM_INPUT_H

#include "proto/base/base.h"

struct sim_node;
struct sim_delivery; // an event in transit to the core

struct sim_input {
    struct sim_delivery **held; // owned; events that have arrived and are unread, oldest first
    size_t count, capacity;
    size_t next, end;      // the rest of the current round, as indexes of `held`
    size_t datagram_count; // read in the current round
    bool is_reading;       // the next read of a slow process is scheduled
};

void sim_input_drop(struct sim_input *input); // when the process ends
void sim_input_thaw(struct sim_node *node);   // reads what has arrived during a pause

#endif
