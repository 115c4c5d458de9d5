// ingest.h - the entry point for signed records from the disk, a local client or a peer.
//
// A record first goes to the authority log, the directory or the job table, which verifies it. It is then
// written to disk, sent to the runner (which verifies it again), and applied to the jobs that it affects
// (job_compile.h). Ledger records enter through ledger_receive.h, and membership records through
// membership/fleet_membership.h.
#ifndef NODE_CORE_REQUESTS_INGEST_INGEST_H
#define NODE_CORE_REQUESTS_INGEST_INGEST_H

#include "node/core/effect.h"
#include "node/core/fleet/state/ingest_outcome.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/ingest/audit_queue.h"
#include "node/core/requests/ingest/held_records.h"
#include "node/core/requests/ingest/refused_records.h"
#include "node/core/requests/query/node_metrics.h"
#include "proto/base/bytes.h"
#include "proto/base/rate_limiter.h"

struct ingest {
    struct self *self;
    struct fleet *fleet;
    struct net *net;
    struct jobs *jobs;
    struct ledger *ledger;
    struct answers *answers;
    struct trigger_sources *sources;
    struct runs *runs;
    struct schedule *schedule;
    struct takeovers *takeovers;
    struct audit_queue audit_queue;
    struct held_records held;
    struct refused_records refused;
    struct timeout sweep_timer;      // of ingest/withdrawals.c
    struct timeout reload_timer;     // after revocations, expulsions or demotions were undone
    struct timeout quarantine_timer; // of ingest/key_quarantine.c
    bool owes_retry;                 // a record has been accepted since the waiting ones were last retried
    struct timeout retry_timer;      // causes a step when that retry may happen
    struct rate_limiter retry_rate;

    struct node_metrics report;
    struct peer_query_incoming *queries; // owned
    size_t query_count, query_capacity;
};

// Verifies, stores and applies one signed record. Returns 0 if the record is new and accepted; otherwise an
// ingest_outcome, with the reason in *ret_result.
int ingest_record(struct ingest *ingest, struct bytes envelope, enum ingest_origin origin,
                  struct ingest_result *ret_result);
// Updates the in-memory jobs and run requests to match the job table, and deletes from disk the records that
// the table has dropped. Call after ingesting a batch of records.
void ingest_apply_changes(struct ingest *ingest);
// Restarts the network process, which loads all records again, and logs `cause`.
void ingest_reload(struct ingest *ingest, enum effect_level level, const char *cause);
void ingest_drop_record(struct ingest *ingest, const struct hash *id, uint64_t stamp); // from the disk
// Retries records that were waiting for a missing dependency (transport/table_sync.h), then calls
// ingest_apply_changes.
void ingest_retry(struct ingest *ingest);
// Does a retry that is owed, if retries have not used up about a quarter of the time: each checks the
// signature of every waiting record again. Call in each step.
void ingest_retry_in_turn(struct ingest *ingest);

// Ingests one record from a peer, for the authority log, the node directory or the job table, and gossips it
// if it is new. Returns as ingest_record().
int ingest_peer_record(struct ingest *ingest, const struct node_id *from, struct bytes envelope);
// Verifies, stores and applies a list of signed records from a peer. Returns false if the list is malformed.
bool ingest_peer_list(struct ingest *ingest, const struct node_id *from, struct bytes body);
// Ingests the membership proof that an unknown node presents, as the caller or as the listener.
void ingest_peer_introduction(struct ingest *ingest, struct bytes payload);
// Ingests only the authority entries of the list. Returns how many the log did not take, and stops at
// `refused_max`.
size_t ingest_peer_authority(struct ingest *ingest, struct bytes payload, size_t refused_max);

#endif
