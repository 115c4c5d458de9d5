// table_sync.h - anti-entropy for the job table, directory, custom events and authority log.
//
// Fetches records that are too large for a rumor. When pings show that two nodes differ, repairs what gossip
// missed by set reconciliation (crdt/set_reconcile.h), which transfers little more than the difference.
// Records with an unknown signer wait until the records that authorize the signer arrive. The ledger is
// synced separately, by replication/anti_entropy.h.
#ifndef NODE_CORE_FLEET_TRANSPORT_TABLE_SYNC_H
#define NODE_CORE_FLEET_TRANSPORT_TABLE_SYNC_H

#include "gossip/gossip.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct net;

enum {
    SYNC_WAITING_COUNT_MAX = BOUND(512, 16), // limit on records that wait for their signer to become known
    SYNC_RETRY_MS = 1000,                    // minimum interval between requests to one peer
    // A message with this many new job-table records counts as a bulk transfer
    SYNC_BULK_COUNT = BOUND(16, 2),
    SYNC_RETURN_MS = 5000,    // time for a sync to begin after this node has started or woken up
    SYNC_QUIET_MS = 2000,     // a reconciliation is over after this long without a message
    SYNC_WAIT_MS_MAX = 30000, // no run waits longer for one
    SYNC_BULK_MS = 150,       // how long a bulk transfer suppresses table sync with other peers
};

struct sync_waiting {
    struct node_id from;
    struct buffer envelope; // owned
    uint64_t requested_ms;  // time at which the sender was asked for the missing records, or 0
    bool is_listed; // the record came in a peer's member list, so this node does not gossip it further
};

struct sync {
    struct sync_waiting *waiting; // owned
    size_t waiting_count, waiting_capacity;
    bool is_retrying;           // the waiting records are being retried, so none may be added
    struct node_id bulk_sender; // the peer that is sending us the table in bulk
    uint64_t bulk_until_ms;     // time until which the bulk transfer counts as active
    uint64_t began_ms,
        continued_ms;      // monotonic times of the first and last message of the latest reconciliation
    uint64_t repair_bytes; // repair bytes sent since startup
};

void sync_deinit(struct sync *sync);

// Starts reconciling the data set `what` with `node`. Called when that node's fingerprint of the set has
// persistently differed from ours.
void sync_repair(struct net *net, const struct node_id *node, enum gossip_what what);
// Requests the directory and member list from the first node that replies after startup.
void sync_on_first_peer(struct net *net, const struct node_id *node);
// Records that `from` is sending us many job-table records at once, which briefly suspends table sync with
// other peers. Set `is_new` if other peers may be missing the records too.
void sync_on_bulk(struct net *net, const struct node_id *from, bool is_new);
// Fetches a record that is too large to be gossiped, so that only its id was announced. Does nothing if this
// node already has the record.
void sync_announced(struct net *net, const struct node_id *from, const struct hash *id);

// Sends records to a peer. Returns false if its link is too congested to take them all.
bool sync_push(struct net *net, const struct node_id *to, const struct bytes *records, size_t count);
// Sends a definition or event, unless `to` is an attached worker that it does not concern.
void sync_send(struct net *net, const struct node_id *to, const struct hash *id);
void sync_send_proof(struct net *net, const struct node_id *to,
                     const struct node_id *node); // of its membership
// Call before sending `record`. If an attached worker needs it, sends the proof of the record's signer,
// unless that is `*last`, which starts as zero and is updated.
void sync_prove_signer(struct net *net, const struct node_id *to, struct bytes record, struct node_id *last);
// Sends an attached worker the outlines of the replaced versions that the results in `record` name. Its view
// has only the current ones.
void sync_prove_versions(struct net *net, const struct node_id *to, struct bytes record);
// Queues a record whose signer or invite is unknown, and asks the sender for the records that it depends on.
void sync_wait(struct net *net, const struct node_id *from, struct bytes envelope);
// Removes entry `at` from the records that wait for their signer to become known. Called once the record has
// been accepted or rejected.
void sync_drop_waiting(struct sync *sync, size_t at);
// Discards the records from `from` that still wait for their signer to become known. Called when `from` is no
// longer trusted.
void sync_forget(struct net *net, const struct node_id *from);

// Returns true for a membership record (kinds 0x30-0x32), which goes to gossip instead of ingest/ingest.h.
bool sync_is_membership(struct bytes envelope);
// Verifies and applies a membership record, or queues it if its signer is unknown. `from` is NULL for a
// record from disk. `vouched_ms` is the time since the signer was last seen alive, according to the sender,
// or GOSSIP_NOT_VOUCHED.
void sync_member_record(struct net *net, struct bytes envelope, const struct node_id *from,
                        uint64_t vouched_ms);

// Returns true if this node is catching up on the time around the Unix time `at_ms`. The rest of the sync may
// then bring a pause or cancellation of something from that time, or something that has to go first.
// `arrived_ms` is the monotonic time at which this node learned of it.
bool sync_may_concern(const struct net *net, int64_t at_ms, uint64_t arrived_ms);
// Returns the monotonic time by which a sync should have begun after this node was last in a minority, or 0.
uint64_t sync_rejoin_end_ms(const struct net *net);

// Message handlers. Each returns false if the message is malformed.
bool sync_on_want(struct net *net, const struct node_id *from, struct bytes body);
bool sync_on_authority(struct net *net, const struct node_id *from, struct bytes body);
bool sync_reconcile(struct net *net, const struct node_id *from, struct bytes body);
bool sync_on_members_want(struct net *net, const struct node_id *from, struct bytes body);
bool sync_members(struct net *net, const struct node_id *from, struct bytes body);

#endif
