// reply_queue.h - queue of replies from the store thread to the event loop. Each entry owns its memory.
//
// An eventfd is readable once the queue is full or has an event other than a row (but see `is_corked`),
// until it is empty. Adding a row blocks when the loop falls behind, so a large result is never in memory all
// at once. Write acknowledgements never block.
#ifndef NODE_IO_STORE_REPLY_QUEUE_H
#define NODE_IO_STORE_REPLY_QUEUE_H

#include <uv.h>

#include "node/io/store/decoded_record.h"

enum {
    REPLY_QUEUE_COUNT_MAX = 128, // queue length at which adding a row blocks
    REPLY_QUEUE_BYTES_MAX = 1024 * 1024,
};

struct reply_queue_entry;

struct reply_queue {
    uv_mutex_t lock;
    uv_cond_t has_space;
    struct reply_queue_entry *first, *last; // owned
    struct reply_queue_entry *out;          // owned; the entry last returned by reply_queue_next
    size_t count;
    size_t bytes;
    int descriptor;
    bool is_signalled; // the eventfd counter is nonzero
    bool is_corked;    // set by the store thread while a further event follows at once
    bool closing;
};

void reply_queue_init(struct reply_queue *queue);
void reply_queue_deinit(struct reply_queue *queue);

// Queues an event, which must not contain pointers.
void reply_queue_add(struct reply_queue *queue, const struct event *event);
// Queues a row, blocking while the queue is full. Returns false if the queue is closing. Takes a reference to
// `record`, which the row points into; if `record` is NULL, copies the row's data.
bool reply_queue_add_row(struct reply_queue *queue, uint64_t query, const struct event_row *row,
                         struct decoded_record *record);
// Pops the next event, or returns false. The event's data is valid until the next call.
bool reply_queue_next(struct reply_queue *queue, struct event *ret_event);
// Rejects further rows and wakes a blocked producer.
void reply_queue_close(struct reply_queue *queue);

#endif
