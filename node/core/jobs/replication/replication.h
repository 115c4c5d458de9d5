// replication.h - ledger replication: sends each new record to its replicas until they acknowledge it.
//
// A locally signed record is sent at once to the replicas of the jobs that it mentions. It stays in memory
// until it is durable locally and on every replica. If the local disk has failed, it stays and is sent to any
// node that connects. Older and missed records are handled by anti_entropy.h. Records from peers arrive
// through ingest/ledger_receive.h.
//
// The nodes of a job that runs on every node write their records at the same moment. If they are more than a
// replica can accept at once, they take turns: a node without a link dials after a delay that follows from
// its id.
#ifndef NODE_CORE_JOBS_REPLICATION_REPLICATION_H
#define NODE_CORE_JOBS_REPLICATION_REPLICATION_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct ledger;
struct owner_rank;

enum {
    // Maximum number of recipients of one record, which may cover several jobs with different replicas.
    REPLICATION_HOLDER_MAX = 16,
    // If more records await acknowledgement, the oldest is dropped; anti-entropy will deliver it later
    REPLICATION_WAITING_COUNT_MAX = BOUND(4096, 4),
    REPLICATION_OUTPUT_SIZE_MAX = 16 * 1024 * 1024, // the same for the bytes of output among them
    REPLICATION_RETRY_MS = 3000, // delay before resending an unacknowledged record; doubles each time
    REPLICATION_TURN_MS = 3,     // the turns are spread over this time per node of the job
    REPLICATION_RETRY_MS_MAX = 5 * 60 * 1000,
    // Maximum number of records from one peer that may be waiting to be written to this node's disk.
    REPLICATION_UNSETTLED_COUNT_MAX = BOUND(1024, 4),
    REPLICATION_UNSETTLED_SIZE_MAX = BOUND(3 * 1024 * 1024, 4096),
};

struct replication_holder {
    struct node_id id;
    bool is_deferred; // sending was deferred because the link was congested
};

struct replication_item { // a local record that is being replicated
    struct hash id;
    struct buffer envelope;             // owned
    struct replication_holder *holders; // owned
    size_t holder_count;                // recipients that have not acknowledged; 0 if there is no other node
    uint64_t ticket;                    // ticket of the local write
    // Monotonic time at which the record was last sent, and the delay before it is sent again
    uint64_t sent_ms, retry_ms;
    // A caller is waiting for this record to be stored (replication_is_stored), so it is dropped last if the
    // list overflows.
    bool is_awaited;
    bool awaits_turn; // until `retry_ms` has passed, the record is sent only over links that are open
};

struct replication_receipt { // a peer's record to acknowledge once it is durable here
    struct hash id;
    size_t size;
    uint64_t ticket;
    bool is_silent; // the record came by anti-entropy, so the peer expects no acknowledgement
};

struct replication_sender {               // a node that is owed acknowledgements
    struct node_id id;                    // must be the first member
    struct replication_receipt *receipts; // owned
    size_t count, capacity;
    size_t size; // of their records, in bytes
};

struct replication {
    struct replication_item *items; // owned, oldest first
    size_t count, capacity;
    size_t output_size;                 // of the items that are output, in bytes
    struct replication_sender *senders; // owned; sorted by id
    size_t sender_count, sender_capacity;
    struct timeout timer; // the next resend of any item
};

// Returns false if too many of the node's records are still waiting to be written to our disk and
// acknowledged.
bool replication_has_capacity(const struct replication *state, const struct node_id *from);
void replication_add_receipt(struct replication *state, const struct node_id *from,
                             const struct replication_receipt *receipt);
// Drops all items and receipts. The struct stays usable.
void replication_deinit(struct replication *replication);

// Starts replicating a locally signed record about `jobs`. Call directly after writing it.
void replication_record(struct ledger *ledger, const struct hash *id, struct bytes envelope,
                        const char *const *jobs, size_t job_count);
// Replicates a record to additional nodes, skipping those to which it is already being sent.
void replication_record_at(struct ledger *ledger, const struct hash *id, struct bytes envelope,
                           const struct node_id *holders, size_t holder_count);
// Notes that the caller will wait for the record just written, using replication_is_stored(). Such a record
// is dropped last if too many await acknowledgement.
void replication_await(struct ledger *ledger, const struct hash *id);
// Returns true if the disk writes with sequence numbers `first_ticket` to `last_ticket` are durable on this
// node and on every online replica that has a working disk and is not stalled. Otherwise sets *ret_awaited to
// a node that has not stored them yet, which may be this one.
bool replication_is_stored(const struct ledger *ledger, uint64_t first_ticket, uint64_t last_ticket,
                           struct node_id *ret_awaited);
// Returns true if any local record has not been acknowledged by an online replica.
bool replication_is_pending(const struct ledger *ledger);
// Sends node `to` every record that still awaits an acknowledgement, even if `to` is not a replica of the
// record's jobs.
void replication_send_all(struct ledger *ledger, const struct node_id *to);

// Finds the current replicas of a job, even a deleted one. Returns false if the job table has no such name.
bool replication_find_replicas(struct ledger *ledger, const char *name, struct owner_rank *ret_rank);
// Lists the peers that must receive a record about `job`, and returns their number. These are the job's
// replicas, and its owner or the node that is taking it over. A node that is taking over must receive this
// node's results before this node's reply to the takeover request.
size_t replication_find_holders(struct ledger *ledger, const char *job,
                                struct node_id holders[REPLICATION_HOLDER_MAX]);
// Returns how long a record of the job waits before this node dials a replica for it, in ms; usually 0.
uint64_t replication_turn_ms(struct ledger *ledger, const char *name);
// Adds `id` to `holders` unless it is already listed or is this node. Returns false if the array is full.
bool replication_add_holder(const struct ledger *ledger, const struct node_id *id,
                            struct node_id holders[REPLICATION_HOLDER_MAX], size_t *count);

// Sends ledger records, batched into as few messages as possible. Returns false if not all could be sent.
// A worker gets only those that it may read (job/worker_scope.h).
bool replication_send(struct ledger *ledger, const struct node_id *to, const struct bytes *envelopes,
                      size_t count);
// Like replication_send(), for records that a task of the recipient needs, so a worker gets them too.
bool replication_send_needed(struct ledger *ledger, const struct node_id *to, const struct bytes *envelopes,
                             size_t count);
// Handles a newly opened link to `node`: resends the records that the node has not acknowledged, and sends it
// those that have no other recipient.
void replication_connected(struct ledger *ledger, const struct node_id *node);
// Sends deferred records, oldest first, after a congested link has drained.
void replication_drained(struct ledger *ledger);
// Acknowledges the peers' records that have become durable, with one message per peer.
void replication_settled(struct ledger *ledger);
// Handles a peer's acknowledgment: a list of record ids. Returns false if the message is malformed.
bool replication_acknowledged(struct ledger *ledger, const struct node_id *from, struct bytes body);

#endif
