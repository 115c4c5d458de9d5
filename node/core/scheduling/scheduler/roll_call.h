// roll_call.h - checks that the nodes of a rollout's next batch are awake, before their tasks are claimed.
//
// A task that is lost counts as failed, because it may have broken its node. But a device that has just
// fallen asleep looks online for seconds or minutes, and so does its link. Each node must therefore answer a
// ping first. One that does not gets no claim, and remains to be done like a node that is known to be
// offline. Nothing is recorded, so a new owner just calls again.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_ROLL_CALL_H
#define NODE_CORE_SCHEDULING_SCHEDULER_ROLL_CALL_H

#include "proto/base/ids.h"

struct net;

struct roll_call {        // summary of one pass over the batch; starts zeroed. Times are monotonic.
    uint64_t first_ms;    // earliest answer, or 0
    uint64_t progress_ms; // latest answer or wait for a socket
    uint64_t called_ms;   // latest call that has no answer, or 0
};

// Calls the node, or continues to, and adds its state to `call`.
void roll_call_add(struct roll_call *call, struct net *net, const struct node_id *node);
// Returns the time of the next pass, or 0 if the batch is to start with the nodes that have answered.
uint64_t roll_call_next_ms(const struct roll_call *call, uint64_t now_ms);
// Ends the call of the node if it has answered. Returns false if it has not.
bool roll_call_consume(struct net *net, const struct node_id *node);

#endif
