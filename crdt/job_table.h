// job_table.h - the replicated job table (a CRDT): job definitions, secrets, pauses, resumes, deletions and
// run requests.
//
// Every node holds the same set of signed records. Each is verified and authorized (crdt/permission_check.h)
// on entry; crdt/table_job_merge.h derives a job's state from its records. Merging is set union and never
// reads a clock, so equal records and equal authority logs give identical tables in any arrival order.
//
// A record for which table_add() returns 0 is new and should be gossiped. The fingerprint and the
// anti-entropy view cover live records only; tables with equal fingerprints behave the same. Records from
// unknown signers are not stored: fetch the sender's authority log, then request them again.
//
// The table owns all its memory. Job pointers are valid until table_prune or table_deinit. Pointers to
// records, run requests and definitions are valid until the table next changes.
#ifndef CRDT_JOB_TABLE_H
#define CRDT_JOB_TABLE_H

#include "crdt/record_queue.h"
#include "crdt/set_reconcile.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_shares.h"

#define TABLE_OLD_MS (35LL * 24 * 3600 * 1000) // for which a superseded record is kept

struct table_run_request {
    struct tree_node by_id; // must be the first member
    struct tree_node by_job, by_expiry;
    struct table_record *record;
    struct run_request body; // decoded body of `record`
    struct arena arena;
};

enum {
    TABLE_PRUNE_COUNT = BOUND(512, 2),
    // Names of existing and deleted jobs. A tombstone never expires, because a node that returns after any
    // length of time would otherwise bring the job back.
    TABLE_NAME_COUNT_MAX = 10 * LIMIT_JOB_COUNT_MAX,
};

struct table {
    struct tree records;            // struct table_record, by record id
    struct tree jobs;               // struct table_job, by name; the secrets follow the jobs
    struct tree requests;           // struct table_run_request, by record id
    struct tree requests_by_job;    // the live ones, by job name, action and record id
    struct tree requests_by_expiry; // and by `not_after_ms` and record id
    size_t existing_count;          // entries of `jobs` that are not deleted
    size_t job_count_max;           // LIMIT_JOB_COUNT_MAX, except in tests
    size_t job_record_count_max;    // TABLE_JOB_RECORD_COUNT_MAX, except in tests
    struct table_shares shares;
    struct fingerprint live;
    uint64_t generation;        // incremented when the records in effect, or their permissions, change
    uint64_t secret_generation; // like `generation`, for secrets only
    int64_t pruned_ms;         // wall time of the last pruning; records that had expired by then are rejected
    int64_t voided_ms;         // of the first pruning after a record last became void, or 0
    bool has_voided;           // that pruning is yet to come
    int64_t prunable_ms;       // wall time before which no job has anything to prune
    struct table_job *pruning; // next job for table_prune() to examine, or NULL once it has examined all jobs
    // The batch of records whose shared signature was verified last. It is cached because such records
    // usually arrive together.
    struct envelope_group verified;
    struct table_job *changed_first, *changed_last;
    struct record_queue changed_run_requests;
    struct reconcile_item *dropped; // owned
    size_t dropped_count, dropped_capacity;
    struct table_job_cache *decoded; // owned; cache of decoded definitions, filled on lookup
    struct reconcile_item *listed;   // cached result of table_live()
    size_t listed_count, listed_capacity;
    size_t sorted_count; // length of the sorted prefix of `listed`; the rest was appended since
    // Fingerprint of the records in the cached list `listed`. The list is out of date if this differs from
    // `live`, the fingerprint of the table.
    struct fingerprint listed_sum;
    struct table_job **named; // owned; cached result of table_named_jobs()
    size_t named_count, named_capacity;
    uint64_t named_generation;
};

enum {
    TABLE_KNOWN = 1,      // the record is already in the table
    TABLE_SUPERSEDED,     // accepted but already superseded: store the record, but do not gossip it
    TABLE_SIGNER_UNKNOWN, // not stored: fetch the sender's authority log, then retry
    TABLE_LOG_BEHIND,     // not stored: signed under a newer authority log; fetch the log, then retry
    TABLE_OUT_OF_SCOPE,   // the signer does not have permission to sign this record
    TABLE_VOID,   // The signer's key is revoked, and the revocation does not list this record as still valid
    TABLE_FORGED, // the signature is invalid
    TABLE_MALFORMED,
    TABLE_WRONG_KIND, // the record is not of a kind that the job table stores
    TABLE_EXPIRED,    // the record has expired and is pruned on all nodes
    TABLE_FULL,
    TABLE_SHARE_USED_UP,
    // The remaining outcomes come only from table_submit:
    TABLE_AHEAD,           // the stamp is more than LIMIT_STAMP_AHEAD_MS ahead of the local clock
    TABLE_NO_JOB,          // the job to pause or delete does not exist
    TABLE_STALE,           // the job has changed since the client read it
    TABLE_WOULD_RESUME,    // the edit starts a new incarnation, which would end the job's pauses
    TABLE_TOO_MANY_PAUSES, // the job already has LIMIT_OPEN_PAUSE_COUNT_MAX pauses that no resume has ended
    TABLE_PAUSED_TOO_OFTEN,
    TABLE_TOO_MANY_TRIGGERS,
    TABLE_RETRY_REPEATED,
    TABLE_TOO_MANY_JOBS,
    TABLE_TOO_MANY_REQUESTS,
};

void table_init(struct table *table);
void table_deinit(struct table *table); // safe on a zeroed struct

// Verifies and adds a record from a peer. *ret_id is set on 0, TABLE_KNOWN and TABLE_SUPERSEDED.
int table_add(struct table *table, const struct authority_log *log, struct bytes envelope,
              struct record_id *ret_id) WARN_UNUSED;
// Adds a record loaded from this node's disk. The signature was checked before storing and is not checked
// again.
int table_restore(struct table *table, const struct authority_log *log, struct bytes envelope) WARN_UNUSED;
// Adds a record from a local client. Stricter than table_add(): it also rejects stale edits and future
// stamps.
int table_submit(struct table *table, const struct authority_log *log, struct bytes envelope, int64_t wall_ms,
                 struct record_id *ret_id) WARN_UNUSED;

// Checks again whether the signer of each record is authorized. Call after the authority log changed.
void table_recheck(struct table *table, const struct authority_log *log);
// Drops expired transient jobs, run requests and pauses a day after they end, and superseded records older
// than 35 days. The time is rounded down to the hour so that nodes with slightly different clocks agree. Call
// at startup and every few minutes, only with a trusted clock. Each call handles TABLE_PRUNE_COUNT jobs; call
// again soon while `pruning` is set.
void table_prune(struct table *table, int64_t wall_ms);

// For a node that holds only part of the table: marks a job as no longer its own, until another definition
// takes effect; and drops a record, if it is stored. Other nodes are not affected.
void table_set_withdrawn(struct table *table, struct table_job *job, bool is_withdrawn);
void table_forget(struct table *table, const struct record_id *id);

// --- queries ---

// Returns the active definition of `job`. See table_job_definition for the pointer's lifetime.
const struct definition *table_definition(const struct table *table, struct table_job *job);
// Returns the job with this name, or NULL if the name is unknown. Deleted jobs are returned too; their
// `incarnation` counter is even, whereas that of an existing job is odd.
struct table_job *table_find_job(const struct table *table, const char *namespace_name, const char *name);
struct table_job *table_find_named(const struct table *table,
                                   const char *job); // the same, by "namespace/name"
// Iterates over jobs in name order, skipping those that have no record or outline in effect. Pass NULL to get
// the first.
struct table_job *table_next_job(const struct table *table, const struct table_job *last);
// Returns the jobs of table_next_job() that a pattern can match, which are valid until the table changes.
// One-off jobs are left out, and the names without a definition that restricted keys have left, beyond the
// first TABLE_NAMED_DELETED_COUNT_MAX: neither kind counts towards a key's triggers. Scans the table if it
// has changed.
struct table_job *const *table_named_jobs(struct table *table, size_t *ret_count);
enum { TABLE_NAMED_DELETED_COUNT_MAX = 1024 };
// Like table_find_job() and table_next_job(), for secrets.
struct table_job *table_find_secret(const struct table *table, const char *namespace_name, const char *name);
struct table_job *table_next_secret(const struct table *table, const struct table_job *last);
// Iterates over the jobs and then the secrets.
struct table_job *table_next_entry(const struct table *table, const struct table_job *last);
const struct table_record *table_find_record(const struct table *table, const struct record_id *id);
// Iterates over the run requests that are in effect, in record id order, including those whose signer has
// lost permission. Pass NULL to get the first.
const struct table_run_request *table_next_run_request(const struct table *table,
                                                       const struct table_run_request *last);
// Like table_next_run_request(), for the requests with one action about one job ("namespace/name"), oldest
// first.
const struct table_run_request *table_next_request_of(const struct table *table, const char *job,
                                                      enum run_request_action action,
                                                      const struct table_run_request *last);
// Likewise, for the requests whose `not_after_ms` is in (since_ms, until_ms], in that order.
const struct table_run_request *table_next_expiring(const struct table *table, int64_t since_ms,
                                                    int64_t until_ms, const struct table_run_request *last);
const struct table_run_request *table_find_run_request(const struct table *table, const struct record_id *id);
bool table_run_request_is_denied(const struct table_run_request *request);
// Returns true if a request that has neither expired nor been cancelled asks for the same round of the same
// run, on one of the same nodes. The history cannot tell, because it shows a retry only from its claim on.
// This spares the user a skipped round. The executor catches the duplicates that it misses.
bool table_has_same_retry(const struct table *table, const struct run_request *request, int64_t wall_ms);

// Pops the next job or secret that has changed (or was deleted), or returns NULL. Several changes are
// reported once.
struct table_job *table_pop_changed_job(struct table *table);
// Pops the next run request that is new or whose permission changed, or returns NULL.
const struct table_run_request *table_pop_changed_run_request(struct table *table);
// Pops a discarded record, which the caller should delete from disk. Returns false if there is none.
bool table_pop_dropped(struct table *table, struct reconcile_item *ret_record) WARN_UNUSED;

// --- replication ---

// Returns a hash of the records that are currently in effect. Gossip pings carry its first 16 bytes, so that
// peers can compare their tables.
struct hash table_fingerprint(const struct table *table);
// Returns all records currently in effect, sorted by (stamp, id) for comparison with a peer
// (crdt/set_reconcile.h). The result is valid until the table changes.
struct reconcile_view table_live(struct table *table);
// Returns a hash of the full derived state: the records in effect, their permissions, and each job's
// incarnation and active definition.
struct hash table_digest(const struct table *table);

const char *table_outcome_text(int outcome);

#endif
