// stored_joins.h - the table of the keys that joins wait for (open_joins.h), in memory and on disk.
//
// A key has one part for each upstream job, with that job's signed result. The result leaves memory once it
// is saved, and is read again when the key is complete. So it depends neither on the cache of recent results
// nor on the upstream job's history.
#ifndef NODE_CORE_JOBS_CAUSES_STORED_JOINS_H
#define NODE_CORE_JOBS_CAUSES_STORED_JOINS_H

#include "crdt/fair_share.h"
#include "node/core/fleet/state/disk_read.h"
#include "node/core/fleet/state/timer_queue.h"
#include "node/core/jobs/causes/upstream_fan_in.h"

struct event_row;
struct job;
struct trigger_sources;

#define STORED_JOINS_META_PREFIX "join/" // then the join, the time, the cause and the upstream job's index
#define STORED_JOINS_OLD_META    "open-joins" // the keys that version 1.0.0 saved, without their results

struct join_part {
    int64_t first_ms,
        last_ms; // wall times at which the first result and the one in `proof` ended; 0 if there is none
    struct buffer proof;  // owned; written by completions_save()
    uint32_t saved_bytes; // 0 if nothing is on disk
    bool is_unsaved;
    bool is_shared; // this node passes the result on to new replicas
};

enum join_state {
    JOIN_UNCHECKED, // the disk has yet to say whether the key has run
    JOIN_WAITING,   // for results, or to be listed in the backlog
    JOIN_LATE,      // complete, but so long ago that only the owner can decide on it
    JOIN_DONE,      // listed, run or given up
};

struct join_key {
    struct hash cause; // of the run that the key starts
    struct upstream_key key;
    struct buffer parameters; // owned; the set that `key.root` names, in case the key is given up
    struct join_part *parts;  // owned, by upstream job
    size_t part_count;
    int64_t opened_ms;   // wall time at which the first result ended
    int64_t arrived_ms;  // that of its latest completion
    uint64_t changed_ms; // monotonic time of the first unsaved change, or of the last change of state
    uint64_t query;      // the disk query in progress, or 0
    enum join_state state;
    bool is_own; // this node answers for the key: it is saved, and gets a record if it is given up
    enum upstream_end
        unreached;     // not 0 if its chain run has passed the join over, and only a retry can complete it
    bool is_scheduled; // a schedule or an event has opened it, after the join was defined
    bool predates_tombstones; // and the history on this disk
    bool needs_offer;
    // Its unfinished run needs the results among the completions, for a retry or a failover
    enum { JOIN_PROOF_UNUSED, JOIN_PROOF_WANTED, JOIN_PROOF_RESTORED } proof_state;
};

struct join {
    uint64_t id; // see joins_id()
    struct join *next;
    struct join_key *keys; // owned, oldest first
    size_t count, capacity;
    struct timeout expiry;       // ends a join that no job has any more
    bool is_used;                // since `expiry` was started
    struct share_account charge; // its part of `join_shares`
    // completions_origin_of() the job of each part, for the time when an edit has removed the trigger
    uint64_t origins[LIMIT_UPSTREAM_COUNT_MAX];
    // The rest belongs to open_joins.c
    char job[NAME_JOB_SIZE];
    uint64_t schedule_version;
    int64_t newest_ms;     // wall time of the newest key that is known to have been complete, or 0
    uint64_t serial;       // of the last completion that has been noted
    uint64_t offered;      // fingerprint of the nodes that were last offered the results
    uint64_t review_ms;    // monotonic time of the next review
    uint64_t recall_query; // the last of the queries for the results from before this struct, or 0
    size_t query_count;    // of keys
    bool is_recalled, has_work, could_list;
    int64_t since_ms, due_ms; // as in struct joins_wait; since_ms is 0 if the join is not waiting
    uint8_t awaited;          // index of the upstream job that it waits for
};

void stored_joins_deinit(struct trigger_sources *sources);
// Returns the join, which is added if it is new. It stays for at least a day after the last call.
struct join *stored_joins_get(struct trigger_sources *sources, uint64_t id);
struct join_key *stored_joins_find(const struct join *join, const struct hash *cause);
// Returns the key with the cause of `fields`, adding it if necessary, with at least `part_count` parts. Other
// keys may move.
struct join_key *stored_joins_add(struct join *join, const struct join_key *fields, size_t part_count);
// Returns the wall time of the key's root, or when it was opened if the root has no time.
int64_t stored_joins_time_ms(const struct join_key *key);
// Returns true if `upstream` has a due time in the key's window, later than the wall time `since_ms`.
bool stored_joins_is_due_in_window(const struct job *upstream, const struct join_key *key, int64_t since_ms);
// Returns true if the edited `job` follows an upstream job that has yet to end for the key, or is due again.
bool stored_joins_is_continued(const struct trigger_sources *sources, const struct join *join,
                               const struct join_key *key, const struct job *job);
void stored_joins_save(struct trigger_sources *sources, const struct join *join, struct join_key *key);
void stored_joins_remove(struct trigger_sources *sources, struct join *join, size_t at); // also from the disk
void stored_joins_end(struct trigger_sources *sources, struct join *join); // removes all keys, and frees it
// Charges the results that the join holds to a restricted `key`, in place of the earlier ones.
void stored_joins_charge(struct trigger_sources *sources, struct join *join, const struct node_id *key,
                         uint64_t size_bytes);
// Starts a query for the key's saved results, and for the records and the tombstone of its run.
void stored_joins_read(struct trigger_sources *sources, const struct job *job, struct join *join,
                       struct join_key *key, struct disk_read read);
// Stores a tombstone (ledger/join_tombstone.h) if the row is a new result of a join. Its signer must have
// been checked.
void stored_joins_add_tombstone(struct trigger_sources *sources, const struct event_row *row);
// Takes a saved part, at startup or from that query.
void stored_joins_load(struct trigger_sources *sources, struct bytes value);
void stored_joins_load_old(struct trigger_sources *sources,
                           struct bytes value); // takes STORED_JOINS_OLD_META

#endif
