// anti_entropy.h - anti-entropy for the ledger: offers existing records to the job's current replicas.
//
//   a node with records of the job                       a replica
//   COMPARE  digests of 64 jobs ---------------------->  compares with its own disk
//            <------------------------------- COMPARED   the jobs that differ, with digests by age
//   OFFER    record ids, back to the oldest mismatch ->
//            <-------------------------------- MISSING   the ids that it is missing
//   CATCH_UP the records, one batch ------------------>  stored; then the next OFFER (catch_up_turns.h)
//
// The requester names the first due time to compare, because nodes prune at different moments. If the replica
// has pruned part of that range, it reports where its history starts and nothing older is offered.
//
// A node walks over all job names in its ledger and syncs with each job's replicas until none is missing
// anything. A walk starts when this node starts; when a peer joins, leaves or restarts (it may have lost
// unsynced writes or its disk); and when a job's replicas may have changed. Jobs already in sync with the
// same, unchanged replicas are skipped, so a stable fleet sends nothing. Non-replicas walk too, since they
// may hold the only copy of a record. A passive clone (clone/clone_detection.h) syncs only with its original.
//
// The cost of a comparison grows with the history, so a job that was in sync a few minutes ago has only its
// recent history compared, as long as the replicas of that time are all still online. This covers a replica
// that was drained and is back, and results from executors that are not replicas. A node that stands in for a
// drained replica gets the older history only if the drain lasts ANTI_ENTROPY_STALE_MS, or the drained node
// goes offline or leaves; until then that history still has all its copies.
//
// Limits: only a job's retained history (jobs_retention) is compared, up to the newest
// ANTI_ENTROPY_ITEM_COUNT_MAX items. The requester names the newest due time that this leaves out, and a
// replica that lacks it notes that its history is incomplete up to there (ledger/history_end.h). One message
// of each kind is in flight per pair of nodes. A peer that does not reply is skipped and retried in later
// walks with exponential backoff.
#ifndef NODE_CORE_JOBS_REPLICATION_ANTI_ENTROPY_H
#define NODE_CORE_JOBS_REPLICATION_ANTI_ENTROPY_H

#include "node/core/effect.h"
#include "node/core/fleet/state/disk_read.h"
#include "node/core/fleet/state/timer_queue.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/replication/settled_jobs.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/peer/message.h"

struct ledger;

enum {
    ANTI_ENTROPY_ITEM_COUNT_MAX = BOUND(8192, 64),
    // Delay before starting to compare all jobs with their replicas, so that several changes are handled
    // together
    ANTI_ENTROPY_SETTLE_MS = 2000,
    // Maximum random delay, per fleet member, that is added before a comparison starts
    ANTI_ENTROPY_SPREAD_MS = 10,
    // The comparison of a batch of jobs is abandoned after this long without a reply
    ANTI_ENTROPY_TIMEOUT_MS = 10000,
    // A replica may take this many times as long as this node to read the digests: it serves other nodes too
    ANTI_ENTROPY_SLOWER_FACTOR = 16,
    // Delay before comparing all jobs again after missing records were found; doubles each time
    ANTI_ENTROPY_RETRY_MS = 5000,
    ANTI_ENTROPY_RETRY_MS_MAX = 5 * 60 * 1000,
    ANTI_ENTROPY_STALE_MS = 5 * 60 * 1000,
    // A job's recent history has at least this many due times. A job with an event trigger has no cursor for
    // it, and needs the runs of an hour.
    ANTI_ENTROPY_RECENT_COUNT = BOUND(16, 2),
    ANTI_ENTROPY_RECENT_EVENT_COUNT = BOUND(64, 2),
    // Limits on the records sent in answer to one MISSING message. The rest are offered again.
    ANTI_ENTROPY_BATCH_COUNT = BOUND(512, 4),
    ANTI_ENTROPY_BATCH_SIZE = BOUND(128 * 1024, 1024),
    ANTI_ENTROPY_OFFER_COUNT_MIN = BOUND(16, 2),
};

struct anti_entropy_job { // one job in the batch of jobs being compared with their replicas
    char name[NAME_JOB_SIZE];
    struct node_id replicas[OWNER_REPLICA_COUNT]; // the job's replicas, excluding this node
    bool differs[OWNER_REPLICA_COUNT];
    size_t replica_count;
    struct settled_replicas keys;
    int64_t recent_ms;    // if not 0, only the recent history is compared, which starts no later than this
    uint32_t recent_runs; // and has at least this many due times
    struct message_windows windows;
};

struct anti_entropy_peer { // a peer that is a replica of at least one job in the batch being compared
    struct node_id id;
    bool has_compared, had_gaps;
    bool is_offered;    // an OFFER awaits its reply
    bool is_sending;    // the records that the peer is missing are being read
    size_t reading;     // number of jobs whose record ids are being read for this peer
    struct buffer ids;  // owned; record ids to offer
    size_t first, end;  // indexes into `ids` of the latest offer; the next one starts at `end`
    size_t offer_count; // ids per offer, adapted so that the missing records fill about one batch
};

struct anti_entropy_page {         // a batch of jobs that are compared together
    struct anti_entropy_job *jobs; // owned
    size_t job_count;
    struct anti_entropy_peer *peers; // owned
    size_t peer_count, peer_capacity;
    size_t reading;                 // number of jobs with a disk query in progress
    uint64_t number;                // identifies this batch of jobs in messages to peers
    uint64_t serial;                // value of anti_entropy.serial when this batch was started
    uint64_t deadline_ms;           // monotonic time at which the batch times out, or 0 if there is none
    uint64_t began_ms, patience_ms; // monotonic; the batch does not time out before the second
    // Wall time from which record ages are measured, to group the records into windows for comparison
    int64_t moment_ms;
    char last[NAME_JOB_SIZE];
    bool has_more;
};

struct anti_entropy_scan { // the detail of a disk read
    struct node_id peer;
    uint64_t number;  // number of the peer's message, or of this node's batch of jobs
    uint16_t index;   // position of the job in the batch being compared
    uint32_t segment; // index of the segment that the peer has sent
    uint8_t digest[MESSAGE_DIGEST_SIZE];
    struct bytes *held; // the batch of records to send; array and contents are owned
    size_t held_count, held_capacity, held_size;
    bool is_full;
    struct hash unsent; // id of the first record that did not fit into the batch, or zero
};

struct anti_entropy_request { // a peer's COMPARE request that is being answered
    struct node_id from;
    size_t reading;
    struct message_compared *compared; // owned
};

struct anti_entropy {
    bool is_wanted;    // a comparison of all jobs with their replicas has been requested
    uint64_t start_ms; // earliest monotonic time at which the next comparison of all jobs may start
    uint64_t retry_ms;
    uint64_t serial;               // change counter
    struct timeout timer;          // see anti_entropy_advance()
    struct timeout stand_in_timer; // expires when stand-ins are due for the older history
    bool is_leaving;               // this node is about to leave, so stand-ins need the older history now
    bool is_walking, is_unsettled;
    struct anti_entropy_page page;
    struct settled_jobs settled;
    struct anti_entropy_request *requests; // owned
    size_t request_count, request_capacity;
};

void anti_entropy_deinit(struct anti_entropy *anti_entropy);

// Schedules a new sync of the jobs that involve `node`, after it joined, left or restarted.
void anti_entropy_changed(struct ledger *ledger, const struct node_id *node);
// Schedules a new sync of all jobs.
void anti_entropy_forget(struct ledger *ledger);
// Schedules a check of all jobs, because the replicas of some job may have changed.
void anti_entropy_recheck(struct ledger *ledger);
// Notes which replicas a new record of this job was sent to. If they differ from the replicas that the job
// was last synced with, schedules another sync.
void anti_entropy_written(struct ledger *ledger, const char *name, const struct owner_rank *rank);
// Notes that node `signer` sent this node a record of the job that it wrote itself. If the signer is not one
// of the job's replicas or is offline, this node may have the only reachable copy, so another sync of the job
// is scheduled. `at_ms` is the earlier of the record's last due time and the time when it was written.
void anti_entropy_received(struct ledger *ledger, const char *name, const struct node_id *signer,
                           int64_t at_ms);
// Sends `from` the cut that displaces a segment which it has sent, if there is one. A former replica gets no
// new output, and would otherwise offer its old window for ever.
void anti_entropy_send_cut(struct ledger *ledger, const struct node_id *from, const struct run_id *run,
                           uint32_t segment);

// Returns true if peers have copies of all our records, so this node can leave. Otherwise speeds up the sync.
bool anti_entropy_is_synced(struct ledger *ledger);

// Handlers for COMPARE, COMPARED and MISSING. Each returns false if the message is malformed.
bool anti_entropy_on_compare(struct ledger *ledger, const struct node_id *from, struct bytes body);
bool anti_entropy_on_compared(struct ledger *ledger, const struct node_id *from, struct bytes body);
bool anti_entropy_on_missing(struct ledger *ledger, const struct node_id *from, struct bytes body);

// --- internal to anti_entropy*.c ---

// Starts a comparison that is due, or ends a page that has timed out. The context is the ledger.
timer_callback anti_entropy_advance;
// Starts a disk read with the ledger as its context, and a copy of `scan` as its detail.
void anti_entropy_begin(struct ledger *ledger, const struct anti_entropy_scan *scan,
                        const struct effect_query *query, disk_row_callback *on_row,
                        disk_done_callback *on_done);
// Builds a disk query for the record ids or digests of the part of a job's history that is compared with a
// peer. That part starts at `from_ms` if the peer chose a start, or at this node's retention limit if
// `from_ms` is 0. The query borrows `name`.
struct effect_query anti_entropy_query(const struct ledger *ledger, enum effect_query_kind kind,
                                       const char *name, int64_t from_ms, int64_t moment_ms);
// Decides how much of a job's history to compare with `job->keys`, and sets `job->recent_ms`. Returns false
// if nothing needs to be compared.
bool anti_entropy_plan(struct ledger *ledger, struct anti_entropy_job *job);
bool anti_entropy_is_per_node(const struct ledger *ledger, const char *name); // true for a per-node job
void anti_entropy_page_clear(struct anti_entropy_page *page);                 // keeps the memory for reuse

#endif
