// attempts.h - the attempt table: one job's recent occurrences, their attempts and their outcomes.
//
// Claims, results and skip records may arrive in any order, from this node, its disk or peers; the same set
// always gives the same table. An occurrence's status is the highest among its attempts and skip records and
// never decreases. Open occurrences are kept. known_evict() evicts settled ones, which remain on disk;
// event-triggered ones stay a day longer because their event may still be delivered. Occurrences of per-node
// jobs on other nodes go only to disk.
//
// Each attempt carries the epoch under which it was claimed (ownership/takeover.h). The highest epoch wins
// and fences off earlier attempts. An owner's own claim is also superseded once it dispatches the attempt to
// another executor (scheduler/remote_dispatch.h).
//
// The tasks of a fan-out run (proto/record/spread.h) are kept until that run is settled.
#ifndef NODE_LEDGER_ATTEMPTS_H
#define NODE_LEDGER_ATTEMPTS_H

#include "proto/base/ids.h"
#include "proto/record/ledger.h"

struct known_attempt {
    uint32_t number;           // counts from 1
    enum ledger_status status; // LEDGER_OPEN until a result is known
    struct run_id run;
    struct node_id executor;
    uint64_t generation; // the executor's generation
    struct ledger_epoch epoch;
    int64_t claimed_ms;
    int64_t ended_ms; // wall time of the result, or 0 if there is none
    // Our ownership epoch in which this attempt counts as running without a local process, or zero. Set when
    // its executor reports it during a takeover, when we dispatch it, or when we start its tasks.
    struct ledger_epoch running;
    uint32_t takeover; // value of the table's takeover counter when this attempt was added
    bool has_started;  // the result shows that the command was started
    bool is_assigned;  // the latest attempt of this occurrence that was dispatched to this node
    bool is_cancelled; // cancelled by this node as the owner
};

struct known_key { // identifies an occurrence within a job
    uint64_t schedule_version;
    uint16_t trigger;
    struct node_id target;
    int64_t due_ms;
    struct hash cause;
};

struct known_due {
    struct known_key key;
    enum ledger_status status;      // highest status of any result or skip record, or LEDGER_OPEN
    enum ledger_status verdict;     // highest status of any skip record; if set, no attempt follows
    int64_t settled_ms;             // wall time of the latest result or skip record
    int64_t queued_ms;              // wall time since which it was queued here before a repeated takeover
    struct known_attempt *attempts; // owned, sorted by attempt number, then run id
    size_t attempt_count, attempt_capacity;
};

struct known {
    struct known_due *items; // owned, sorted by key
    size_t count, capacity;
    uint32_t takeover; // number of takeovers that this node has started
};

struct known_key known_key_of(const struct ledger_occurrence *occurrence, int64_t due_ms);
struct ledger_occurrence known_occurrence(const char *job, uint64_t life, const struct known_key *key);
int known_key_compare(const struct known_key *a, const struct known_key *b); // sorts by due time first
// Compares keys by series: schedule version, trigger and target. Returns 0 for the same series.
int known_key_compare_series(const struct known_key *a, const struct known_key *b);
int known_series_compare(const struct ledger_occurrence *a, const struct ledger_occurrence *b); // across jobs
// Returns true if two ranges of due times overlap and have the same series and cause.
bool known_series_overlap(const struct ledger_occurrence *a, int64_t a_last_ms,
                          const struct ledger_occurrence *b, int64_t b_last_ms);
// Returns true if the occurrence was created by a backfill request (triggers/backfill.h).
bool known_is_backfill(const struct known_key *key);
// Returns true if the occurrence was triggered by an event, rather than by the calendar or a run request.
bool known_is_event(const struct known_key *key);

void known_deinit(struct known *table);
// Returns the occurrence, or NULL if it is unknown or was evicted. The pointer is valid until the table
// changes.
struct known_due *known_find(const struct known *table, const struct known_key *key);

// Adds an attempt for each due time that the claim covers.
void known_claim(struct known *table, const struct ledger_claim *claim);
// Applies a result to each due time that it covers. `signer` is the executor.
void known_result(struct known *table, const struct ledger_result *result, const struct node_id *signer);
// Applies a skip record to the occurrences in the table. Adds a new entry only for an occurrence with a
// cause.
void known_verdict(struct known *table, const struct ledger_verdict *verdict);

// Clamps claim and end times to `now_ms`. Future times come from a wrong clock and would delay retries and
// timeouts.
void known_clamp_times(struct known *table, int64_t now_ms);
// Removes an occurrence that became due only because of a wrong clock.
void known_remove(struct known *table, const struct known_key *key);
// Evicts occurrences that were settled before `before_ms`, but keeps at least `keep` settled ones.
void known_evict(struct known *table, int64_t before_ms, size_t keep);

struct known_key known_parent_of(const struct known_key *key); // the key of a task's fan-out run
// Iterates over the tasks of a fan-out run. Pass NULL as `last` to start; returns NULL at the end.
struct known_due *known_next_task(const struct known *table, const struct known_key *parent,
                                  const struct known_due *last);
// True if the executor is not the claiming owner
bool known_is_remote(const struct known_attempt *attempt);
// Returns true if `attempt` was abandoned in favor of `by`, another claim for the same occurrence.
bool known_is_superseded(const struct known_attempt *attempt, const struct known_attempt *by);
// NULL if not found
struct known_attempt *known_find_attempt(const struct known_due *due, const struct run_id *run);

// Returns the unfinished attempt that was claimed under the highest epoch, or NULL if there is none.
const struct known_attempt *known_open_attempt(const struct known_due *due);
// Like known_open_attempt(), but considers only attempt numbers above `number`.
const struct known_attempt *known_open_above(const struct known_due *due, uint32_t number);
// Returns the finished attempt with the highest number, or NULL if none has finished.
const struct known_attempt *known_last_ended(const struct known_due *due);
// Returns the unfinished attempt that was dispatched to this node, or NULL if there is none.
const struct known_attempt *known_find_assigned(const struct known_due *due);
uint32_t known_last_attempt(const struct known_due *due); // highest attempt number, or 0 if none
// Counts the attempts that `node` claimed, plus those it executed for which no claim is known.
size_t known_count_of(const struct known *table, const struct node_id *node);

// Records that the run's executor reported it as running during the takeover with this epoch.
void known_mark_running(struct known *table, const struct run_id *run, const struct ledger_epoch *epoch);
void known_begin_takeover(
    struct known *table);                      // attempts learned from now on are new to known_is_unqueried()
void known_clear_running(struct known *table); // call when this node stops being the owner
// Returns the attempt of a fan-out run whose tasks this node is scheduling, or NULL. Any node may have
// claimed it.
struct known_attempt *known_find_fanout(const struct known_due *due);
bool known_was_running(const struct known *table, const struct run_id *run, const struct ledger_epoch *epoch);
// Returns true if the occurrence has an attempt from before `epoch` that we learned of only after the current
// takeover started. No peer was asked about that attempt, so it may have a result that we do not know.
bool known_is_unqueried(const struct known *table, const struct known_due *due,
                        const struct ledger_epoch *epoch);

#endif
