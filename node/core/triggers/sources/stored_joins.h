// stored_joins.h - carries open joins (open_joins.h) across a restart.
//
// A restart loads only the last two hours of history. Before a join fires, this module therefore reads the
// latest runs of the join and of its upstream jobs from disk.
//
// An open key may be older than those runs. The owner and the replicas therefore also save a list of the open
// keys. The owner gives up a listed key if it has neither a result for it in memory nor a run on disk.
//
// The list also carries keys across an edit of the job's triggers. If the new schedule has the same join,
// they stay open. Otherwise each gets a skip record (reconcile/retired_causes.h).
#ifndef NODE_CORE_TRIGGERS_SOURCES_STORED_JOINS_H
#define NODE_CORE_TRIGGERS_SOURCES_STORED_JOINS_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/record/ledger_records.h"

struct event_row;
struct job;
struct trigger_sources;

enum {
    // Saved keys per join. The owner gives up keys long before, so only a join that cannot run gets this
    // many.
    STORED_JOINS_KEY_MAX = BOUND(2048, 8),
    STORED_JOINS_SYNC_MS = 600 * 1000, // time for a new or restarted replica to receive a join's earlier runs
};

#define STORED_JOINS_META "open-joins"

struct stored_joins_key { // an open key of a join
    uint64_t join;        // see stored_joins_id()
    struct hash cause;    // of the run that the key would start
    struct ledger_root root;
    uint64_t schedule_version; // under which the key was last found open
    uint64_t needed_ms;        // monotonic time at which `is_needed` was last set
    uint8_t awaited;           // index of an upstream job that has no result for the key
    bool is_expected;          // a schedule or an event should have completed it (open_joins.h)
    bool is_recent;            // most keys complete within moments, so it is not written to disk yet
    bool is_forgotten;         // its results are no longer in memory
    bool is_needed;            // found to be open since the last stored_joins_write()
};

struct stored_joins {
    struct stored_joins_key *keys; // owned, sorted by join, then cause
    size_t count, capacity;
    bool is_unwritten;  // `keys` differs from the list on disk
    uint64_t write_ms;  // monotonic time before which the list is not written again
    size_t query_count; // disk queries in progress
};

// Returns true if the job's joins may fire, because the older results that they need have been read from
// disk. Starts reading them if necessary.
bool stored_joins_recall(struct trigger_sources *sources, struct job *job);
// Returns true if the trigger has a run or a final skip record with this cause, either in memory or among
// those that stored_joins_recall() has read. For a per-node job, only this node's task counts.
bool stored_joins_has_run(const struct trigger_sources *sources, const struct job *job, uint16_t trigger,
                          const struct hash *cause);
// Handle the answers to this module's disk queries.
void stored_joins_row(struct trigger_sources *sources, uint64_t query, const struct event_row *row);
void stored_joins_rows_done(struct trigger_sources *sources, uint64_t query);

// The list of open keys. An update calls save, keep or remove for each key of a join that is in memory, then
// stored_joins_check() for that join, and after all joins stored_joins_write().

// Identifies the job's incarnation and the join's position and settings. Other edits leave the id unchanged.
uint64_t stored_joins_id(const struct trigger_sources *sources, const struct job *job, uint16_t trigger);
const struct stored_joins_key *stored_joins_find(const struct stored_joins *stored,
                                                 const struct stored_joins_key *key);
void stored_joins_load(struct stored_joins *stored, struct bytes value); // the value of STORED_JOINS_META
void stored_joins_save(struct stored_joins *stored, const struct stored_joins_key *key);
void stored_joins_keep(struct stored_joins *stored, const struct stored_joins_key *key);   // if it is listed
void stored_joins_remove(struct stored_joins *stored, const struct stored_joins_key *key); // if it is listed
// For each saved open window or chain of the join that is not in memory, queries the disk to learn whether
// the join has already run for it. Only the job's owner does this.
void stored_joins_check(struct trigger_sources *sources, const struct job *job, uint16_t trigger);
// Removes the keys that no join needs, and writes the list if it has changed, at most every 5 s.
void stored_joins_write(struct trigger_sources *sources);
// Copies the keys for which stored_joins_check() has found no run, and returns their number. `ret_keys` must
// have space for all listed keys.
size_t stored_joins_list_forgotten(const struct trigger_sources *sources, const struct job *job,
                                   uint16_t trigger, struct stored_joins_key *ret_keys);

#endif
