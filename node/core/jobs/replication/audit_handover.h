// audit_handover.h - gets the changes that an attached worker accepts from a client into the audit log of a
// peer.
//
// Such a record takes effect at once, also while the worker is cut off. The job table may never bring it to a
// peer: by then it can be superseded, void or beyond its key's share. So the worker keeps a copy on disk
// until its home has logged it, and refuses a key's work when that key's copies take too much space.
//
// The records travel in MESSAGE_AUDIT, one page at a time. The peer returns the range without items once they
// are durable.
#ifndef NODE_CORE_JOBS_REPLICATION_AUDIT_HANDOVER_H
#define NODE_CORE_JOBS_REPLICATION_AUDIT_HANDOVER_H

#include "node/core/fleet/state/timer_queue.h"
#include "node/ledger/audit_entry.h"

#define AUDIT_HANDOVER_META_PREFIX "handover/"

struct audit_handover {
    struct net *net;
    struct audit_copy *copies; // owned; on a worker
    size_t copy_count, copy_capacity;
    size_t sent_count; // the first copies, which await their receipt
    struct timeout timer;
    struct audit_receipt *receipts; // owned; on a peer, those that wait for the disk
    size_t receipt_count, receipt_capacity;
};

void audit_handover_deinit(struct audit_handover *handover);
void audit_handover_load(struct audit_handover *handover, struct bytes record); // the value of a meta key

// Returns true if a client's record must be refused, because no further copy of its signer fits.
bool audit_handover_is_full(const struct audit_handover *handover, struct bytes record);
// Keeps a client's record that was accepted, if it needs a handover. Returns the ticket of that write, or 0.
uint64_t audit_handover_add(struct audit_handover *handover, struct bytes record);

// Handles MESSAGE_AUDIT from or on a worker. Returns false if it is malformed.
bool audit_handover_on_message(struct audit_handover *handover, const struct node_id *from,
                               struct bytes body);
void audit_handover_on_stored(struct audit_handover *handover); // call after EVENT_STORED

#endif
