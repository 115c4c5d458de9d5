// outputs.h - FIFO queue of gossip outputs waiting for the caller.
#ifndef GOSSIP_OUTPUTS_H
#define GOSSIP_OUTPUTS_H

#include "gossip/gossip.h"

struct outputs_entry {
    struct gossip_output output;
    struct buffer data; // owned; backs output.data
};

struct outputs {
    struct outputs_entry *entries; // owned
    size_t count;
    size_t capacity;
    size_t next;
    struct buffer current; // owned; data of the output returned last
};

void outputs_deinit(struct outputs *outbox);
// Appends an output, copying output->data.
void outputs_add(struct outputs *outbox, const struct gossip_output *output);
bool outputs_next(struct outputs *outbox, struct gossip_output *ret_output);

#endif
