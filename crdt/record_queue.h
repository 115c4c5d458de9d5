// record_queue.h - a FIFO queue of record ids.
#ifndef CRDT_RECORD_QUEUE_H
#define CRDT_RECORD_QUEUE_H

#include "proto/base/ids.h"

struct record_queue {      // a zeroed struct is an empty queue
    struct record_id *ids; // owned
    size_t count, capacity, next;
};

void record_queue_deinit(struct record_queue *queue);
void record_queue_add(struct record_queue *queue, const struct record_id *id);
// Removes the oldest id. Returns false if the queue is empty.
bool record_queue_pop(struct record_queue *queue, struct record_id *ret_id) WARN_UNUSED;

#endif
