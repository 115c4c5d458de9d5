// audit_queue.h - keeps what clients hand to a worker until a peer's audit log has it.
//
// A worker acts on a run request, event, pause or deletion at once, even offline. By the time that the record
// reaches a peer's tables, it can be void, expired or beyond its key's share, and the key can delete the
// history of the runs. So the worker stores a copy, and a peer logs that whatever its tables say. Source: the
// transactional outbox pattern.
//
// The queue is also the worker's audit gate. While a key's share is full, the peer logs its records but does
// not release them. The worker refuses a key that has such a record, or too many that wait.
#ifndef NODE_CORE_REQUESTS_INGEST_AUDIT_QUEUE_H
#define NODE_CORE_REQUESTS_INGEST_AUDIT_QUEUE_H

#include "node/core/fleet/state/timer_queue.h"
#include "node/ledger/audit_entry.h"

#define AUDIT_QUEUE_META_PREFIX "audit-queue/" // and the record's sequence number, in 15 decimal digits

struct audit_queue {
    struct net *net;
    struct audit_queue_item *items; // owned; oldest first
    size_t count, capacity;
    uint64_t next_sequence;
    struct node_id peer; // whose receipt is awaited, or zero
    struct timeout send_timer, probe_timer;
    struct audit_queue_receipt *receipts; // owned; on a peer, those that wait for the disk, one per worker
    size_t receipt_count, receipt_capacity;
};

void audit_queue_deinit(struct audit_queue *queue);
void audit_queue_load(struct audit_queue *queue, uint64_t sequence, struct bytes record);
// Queues a record that this worker has accepted from a client. Call before the record's own write.
void audit_queue_add(struct audit_queue *queue, struct bytes record);
// Returns the least urgency that a new event or other record of the key needs to be accepted here.
enum audit_urgency audit_queue_urgency_min(const struct audit_queue *queue, const struct node_id *key,
                                           bool is_event);
bool audit_queue_refuses_work(const struct audit_queue *queue, const struct node_id *key); // of either kind
void audit_queue_follow_fleet(struct audit_queue *queue); // call when members or roles have changed
void audit_queue_settled(struct audit_queue *queue);      // call when writes have become durable
// These handle MESSAGE_AUDIT_UPLOAD and MESSAGE_AUDIT_RECEIPT. They return false if it is malformed.
bool audit_queue_on_upload(struct audit_queue *queue, const struct node_id *from, struct bytes body);
bool audit_queue_on_receipt(struct audit_queue *queue, struct bytes body);

#endif
