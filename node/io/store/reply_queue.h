// reply_queue.h - queue of replies from the store thread to the event loop. Each entry owns its memory.
//
// An eventfd is readable while the queue is not empty. Adding a row blocks when the loop falls behind, so a
// large result is never in memory all at once. Write acknowledgements never block.
#ifndef NODE_IO_STORE_REPLY_QUEUE_H
#define NODE_IO_STORE_REPLY_QUEUE_H

#include <uv.h>

#include "node/io/store/decoded_record.h"

enum {
    DELIVERY_COUNT_MAX = 128, // queue length at which adding a row blocks
    DELIVERY_BYTES_MAX = 1024 * 1024,
};

struct delivery;

struct delivery_queue {
    uv_mutex_t lock;
    uv_cond_t taken;
    struct delivery *first, *last; // owned
    struct delivery *out;          // owned; the entry last returned by delivery_next
    size_t count;
    size_t bytes;
    int descriptor;
    bool closing;
};

void delivery_init(struct delivery_queue *queue);
void delivery_deinit(struct delivery_queue *queue);

// Queues an event, which must not contain pointers.
void delivery_add(struct delivery_queue *queue, const struct event *event);
// Queues a row, blocking while the queue is full. Returns false if the queue is closing. Takes a reference to
// `packet`, which the row points into; if `packet` is NULL, copies the row's data.
bool delivery_add_row(struct delivery_queue *queue, uint64_t query, const struct event_row *row,
                      struct packet *packet);
// Pops the next event, or returns false. The event's data is valid until the next call.
bool delivery_next(struct delivery_queue *queue, struct event *ret_event);
// Rejects further rows and wakes a blocked producer.
void delivery_close(struct delivery_queue *queue);

#endif
