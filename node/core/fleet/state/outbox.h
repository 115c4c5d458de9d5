// outbox.h - FIFO queue of the effects that the core wants the I/O layer to perform.
//
// Adding an effect makes a deep copy, so callers may pass pointers to temporary data. An effect returned by
// outbox_next() is valid until the next call of outbox_next() or outbox_deinit().
#ifndef NODE_CORE_FLEET_STATE_OUTBOX_H
#define NODE_CORE_FLEET_STATE_OUTBOX_H

#include "node/core/effect.h"
#include "proto/base/base.h"
#include "proto/base/bytes.h"

struct outbox_entry;

struct outbox {
    struct outbox_entry *first, *last; // owned
    struct outbox_entry *out;          // owned; the entry last returned by outbox_next()
    uint64_t ticket;                   // sequence number of the most recently queued disk write
};

void outbox_deinit(struct outbox *outbox);
// Removes and returns the oldest effect. Returns false if the queue is empty.
bool outbox_next(struct outbox *outbox, struct effect *ret_effect);

// Queues a disk write and returns its ticket, a sequence number for tracking durability.
uint64_t outbox_write(struct outbox *outbox, const struct effect_write *write);
// Queues a mandatory write to the meta table and returns its ticket. An empty value deletes the key.
uint64_t outbox_write_meta(struct outbox *outbox, const char *key, struct bytes value);
// The same for the key that consists of `prefix`, of at most NAME_SIZE bytes, and the name of a job.
void outbox_write_job_meta(struct outbox *outbox, const char *prefix, const char *job, struct bytes value);
uint64_t outbox_write_number(struct outbox *outbox, const char *key, uint64_t number); // the same for a u64
void outbox_query(struct outbox *outbox, const struct effect_query *query);            // for disk_read.h only
void outbox_frame(struct outbox *outbox, const struct frame *frame);
void outbox_reply(struct outbox *outbox, uint64_t client, const struct control_reply *reply);
void outbox_datagram(struct outbox *outbox, const struct address *to, struct bytes data);
// Queues an EFFECT_STREAM_* effect. `to` is used only for OPEN (otherwise NULL), and `data` only for SEND.
// Takes the memory of `data`, which may be NULL, and leaves it empty.
void outbox_stream(struct outbox *outbox, enum effect_kind kind, uint64_t stream, const struct address *to,
                   struct buffer *data);
void outbox_notice(struct outbox *outbox, enum effect_level level, const char *format, ...) PRINTF_LIKE(3, 4);
void outbox_exit(struct outbox *outbox);    // stops the agent after this node has left the fleet
void outbox_restart(struct outbox *outbox); // restarts the network process from the state on disk

#endif
