// audit_log.h - replicates the audit log (ledger/audit_entry.h) among peers, and serves it to clients.
//
// A peer logs each record that it stores, so it lacks only those that were replaced before they reached it.
// It pulls these from other peers by anti-entropy: when it becomes a peer, a few times a day, when a
// client asks, and from a peer that returns, since its records may be void by then. Workers keep no log. A
// former peer keeps it, and all jobs, until the machine's owner erases them: if a signed record could do
// that, a stolen key could erase its trail.
#ifndef NODE_CORE_JOBS_REPLICATION_AUDIT_LOG_H
#define NODE_CORE_JOBS_REPLICATION_AUDIT_LOG_H

#include "node/core/fleet/state/timer_queue.h"
#include "node/ledger/audit_entry.h"
#include "proto/local/control_protocol.h"

struct audit_log {
    struct net *net;
    bool is_kept;           // AUDIT_META is set: this node is a peer, or a former one that has erased nothing
    struct node_id partner; // of the present or last pull
    struct node_id turn;    // the last partner that was chosen from the ring
    struct audit_key cursor;   // how far that has come
    size_t pull_count;         // left in this round, including the present one; 0 between rounds
    size_t page_count;         // of the present pull
    struct node_id silent;     // a peer whose last pulls have failed; each round ends with it
    size_t failure_count;      // of those pulls, or 0 if there is no such peer
    struct node_id unverified; // a peer that has sent entries of a key that is unknown here, or zero
    bool has_compared_all;     // a round with all peers has begun
    uint64_t return_count;     // of the contact history at that time
    struct node_id *returned;  // owned; the peers that come first, because they have been out of contact
    size_t returned_count, returned_capacity;
    struct timeout timer, client_timer;
    struct audit_query *queries; // owned; those that wait for the disk
    size_t query_count, query_capacity;
    uint64_t *clients; // owned; those that wait for the round
    size_t client_count, client_capacity;
};

void audit_log_deinit(struct audit_log *log);
void audit_log_follow_role(struct audit_log *log);            // call when the directory has changed
void audit_log_erase(struct audit_log *log, uint64_t client); // CONTROL_ERASE
void audit_log_on_return(struct audit_log *log, const struct node_id *id); // call when a node is alive again
// Returns the online peer from which several pulls in a row have failed, or NULL.
const struct node_id *audit_log_find_silent(const struct audit_log *log);
void audit_log_on_request(struct audit_log *log, uint64_t client,
                          const struct control_request *request); // CONTROL_AUDIT
// These handle MESSAGE_AUDIT_WANT and MESSAGE_AUDIT. They return false if it is malformed.
bool audit_log_on_want(struct audit_log *log, const struct node_id *from, struct bytes body);
bool audit_log_on_entries(struct audit_log *log, const struct node_id *from, struct bytes body);

#endif
