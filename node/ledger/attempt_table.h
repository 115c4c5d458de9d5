// attempt_table.h - the attempt table: one job's recent occurrences, their attempts and their
// outcomes.
//
// Claims, results and skip records may arrive in any order, from this node, its disk or peers; the same set
// always gives the same table. An occurrence's status is the highest among its attempts and skip records and
// never decreases. Open occurrences are kept. attempts_evict() evicts settled ones, which remain on disk;
// those without a due time leave a trace in finished_causes.h. Occurrences of per-node
// jobs on other nodes go only to disk.
//
// Each attempt carries the epoch under which it was claimed (ownership/takeover.h). The highest epoch wins
// and fences off earlier attempts. An owner's own claim is also superseded once it dispatches the attempt to
// another executor (scheduler/remote_dispatch.h).
//
// The tasks of a fan-out run (proto/record/spread_settings.h) are kept until that run is settled.
#ifndef NODE_LEDGER_ATTEMPT_TABLE_H
#define NODE_LEDGER_ATTEMPT_TABLE_H

#include "node/ledger/run_kind.h"
#include "proto/base/ids.h"
#include "proto/base/member_access.h"
#include "proto/record/ledger_records.h"

enum attempts_loss { // what ended a lost attempt, according to its result
    ATTEMPTS_LOSS_NONE,
    ATTEMPTS_LOSS_STOPPED, // the agent was stopped in an orderly way
    ATTEMPTS_LOSS_DIED,    // the agent was killed or crashed, or its machine lost power or was reset
};

#define ATTEMPTS_CAUSE_KEEP_MS (25 * 3600 * 1000LL) // how long a trigger event may still be redelivered
// Finished occurrences with a cause that a job keeps within that time
#define ATTEMPTS_CAUSE_COUNT BOUND(4608, 9)

struct attempt {
    uint32_t number;           // counts from 1
    enum ledger_status status; // LEDGER_OPEN until a result is known
    struct run_id run;
    struct node_id executor;
    uint64_t generation; // the executor's generation
    struct ledger_epoch epoch;
    struct hash
        definition; // the version named by the result or else the latest claim (core/jobs/job/run_version.h)
    int64_t definition_ms; // wall time of that claim
    int64_t claimed_ms;
    int64_t started_ms;       // wall time of the start, if the executor has confirmed one; otherwise 0
    int64_t ended_ms;         // wall time of the result, or 0 if there is none
    struct content_ref files; // what it has collected
    uint64_t list_tag;        // as in the result
    char *values;             // owned; those of the task of an item, or NULL
    // Nonzero if the job's owner knows that the attempt is running although it has no local process for it.
    // The value is the ownership epoch in which the owner learned this. It is set when the executing node
    // reports the attempt during a takeover, when the owner sends the attempt to another node, or when the
    // owner starts the attempt's tasks.
    struct ledger_epoch running;
    // The epoch in which this node assigned the attempt to another node, until it sends START; otherwise zero
    struct ledger_epoch unsent;
    uint32_t takeover; // number of takeovers of the job that this node had started when the attempt was added
    uint32_t dispatch_number; // on the executor: the highest number of a START for the attempt
    // On the owner: attempt_table.takeover when it began to wait for the offline executor's word, or 0
    uint32_t awaited_in;
    uint8_t waived_count;   // from the result, or else the claim (retry_backoff.h)
    uint8_t loss;           // enum attempts_loss
    uint16_t awaited_total; // all nodes of a rollout whose result says that it waits for offline ones; or 0
    uint16_t node_count;    // from the latest claim that has one, or 0
    bool awaits_silent;     // the result has stopped a rollout only for a silent node (rollout_batches.h)
    bool has_started;       // the result shows that the command was started
    bool has_failed_collection; // so `files` lacks some or all of what the command has left
    bool is_assigned;  // this is the occurrence's latest attempt that was sent to this node for execution
    bool is_deferred;  // on the owner: the executor waits for the next START
                       // (core/scheduling/scheduler/vote_deferral.h)
    bool is_cancelled; // this node, as the job's owner, has cancelled the attempt
};

struct attempts_key { // identifies an occurrence within a job
    uint64_t schedule_version;
    uint16_t trigger;
    struct node_id target;
    int64_t due_ms;
    struct hash cause;
};

struct attempts_row { // one occurrence and its attempts
    struct attempts_key key;
    struct ledger_root root; // as stored in the occurrence's first known claim or result
    // Highest status of any result or skip record, or LEDGER_OPEN. A retry may overturn it, so other modules
    // ask run_outcome.h.
    PRIVATE_TO(attempts, enum ledger_status, status);
    enum ledger_status skip;  // highest status of any skip record; if set, no further attempt starts
    bool is_provisional;      // the only record is a provisional skip record (attempts_is_provisional)
    bool is_backfill_checked; // on a backfill's first row; see backfill_complete()
    // The parts of `skip`. A record that an attempt did not get the votes is void if another node has run
    // that attempt.
    uint8_t firm_skip, vote_skip, vote_attempt;
    int64_t settled_ms; // wall time of the latest result or skip record
    int64_t needed_ms;  // wall time until which the event behind the occurrence can fire a trigger, or 0
    int64_t
        earliest_claim_ms; // wall time of the first known claim, even if a later owner claimed again, or 0
    int64_t local_ms;      // the local time named by the occurrence's first known claim, or 0
    // Wall time at which the occurrence entered this node's run queue, or 0. It is saved here when the
    // occurrence leaves the queue without starting, for example because this node must take over the job
    // again.
    int64_t queued_ms;
    struct attempt *attempts; // owned, sorted by attempt number, then run id
    size_t attempt_count, attempt_capacity;
};

struct attempt_table {
    WRITTEN_BY(attempts, struct attempts_row *, items); // owned, sorted by key
    WRITTEN_BY(attempts, size_t, count);
    WRITTEN_BY(attempts, size_t, capacity);
    // Owned; NULL until a run without a due time is evicted
    WRITTEN_BY(attempts, struct finished_causes *, finished);
    // Owned; NULL until an at-most-once attempt fails (failure_receipts.h)
    WRITTEN_BY(attempts, struct receipts *, receipts);
    // Owned; NULL until a run has parameters (kept_sets.h)
    WRITTEN_BY(attempts, struct kept_sets *, sets);
    WRITTEN_BY(attempts, uint32_t, takeover);      // number of takeovers that this node has started
    WRITTEN_BY(attempts, uint32_t, attempt_bound); // the rows have at most this many attempts in all
};

struct attempts_key attempts_key_of(const struct ledger_occurrence *occurrence, int64_t due_ms);
struct ledger_occurrence attempts_occurrence(const char *job, uint64_t incarnation,
                                             const struct attempts_key *key);
int attempts_key_compare(const struct attempts_key *a,
                         const struct attempts_key *b); // Compares two keys for sorting, by due time first.
// Hashes an occurrence for tables in memory. It is not collision-resistant, unlike occurrence_id_of().
uint64_t attempts_key_hash(const char *job, uint64_t incarnation, const struct attempts_key *key);
// Compares two keys by schedule version, trigger and target only. Returns 0 if all three are equal.
int attempts_key_compare_series(const struct attempts_key *a, const struct attempts_key *b);
int attempts_series_compare(const struct ledger_occurrence *a,
                            const struct ledger_occurrence *b); // also compares jobs
// Returns true if two spans of due times overlap and have the same schedule version, trigger, target and
// triggering event or request.
bool attempts_series_overlap(const struct ledger_occurrence *a, int64_t a_last_ms,
                             const struct ledger_occurrence *b, int64_t b_last_ms);

void attempts_deinit(struct attempt_table *table);
// Returns the occurrence, or NULL if it is unknown or was evicted. The pointer is valid until the table
// changes.
struct attempts_row *attempts_find(const struct attempt_table *table, const struct attempts_key *key);
// Returns true if a skip record with this packed reason is provisional: it says that a node's task was not
// triggered by its upstream task, or waits for the end of a drain. The task may still start, so any other
// record of it replaces this one, in whichever order they arrive.
bool attempts_is_provisional(const char *reason);
// Returns true if a skip record with this packed reason says that its node has no part in the run, or may
// have none. It triggers no job.
bool attempts_is_unowed(const char *reason);
// Returns true if the occurrence has a record that is not provisional, in the table or in `table->finished`.
bool attempts_is_handled(const struct attempt_table *table, const struct attempts_key *key);
bool attempts_is_known(const struct attempt_table *table, const struct attempts_key *key); // with any record
// Returns the wall time at which such an occurrence was first claimed, or 0 if it has no attempt.
int64_t attempts_claimed_ms(const struct attempt_table *table, const struct attempts_key *key);

// Applies a claim, the record that assigns runs to a node: adds an attempt for each due time that it covers.
void attempts_claim(struct attempt_table *table, const struct ledger_claim *claim);
void attempts_keep_set(struct attempt_table *table, struct bytes set); // see kept_sets_add()
// Applies a result to each due time that it covers. `signer` is the executor.
void attempts_result(struct attempt_table *table, const struct ledger_result *result,
                     const struct node_id *signer);
// Applies a skip record to the matching occurrences in the table. An unknown occurrence is added only if it
// is a manual, backfill or event-triggered one.
void attempts_skip(struct attempt_table *table, const struct ledger_skip *skip);

// Discards the skip record of an occurrence that has nothing but a lack of votes against it. This is the only
// way in which a status decreases.
void attempts_reopen_unvoted(struct attempts_row *due);
// Clamps claim and end times to `now_ms`. Future times come from a wrong clock and would delay retries and
// timeouts.
void attempts_clamp_times(struct attempt_table *table, int64_t now_ms);
// Removes an occurrence that became due only because of a wrong clock.
void attempts_remove(struct attempt_table *table, const struct attempts_key *key);
// Removes occurrences that finished before `before_ms` from memory, but keeps at least `keep` finished ones.
void attempts_evict(struct attempt_table *table, int64_t before_ms, size_t keep);

// Removes up to `count` finished occurrences whose attempts all count for `node` (attempts_count_of), those
// that finished first. Fan-out runs and their tasks are left to attempts_evict().
void attempts_evict_oldest(struct attempt_table *table, const struct node_id *node, size_t count);
// Moves the runs without a due time that ended before `before_ms` to `table->finished`, except the newest
// `keep` and those that were lost. A plain success of a trigger in the bit set `prompt_triggers` goes at
// once.
void attempts_condense(struct attempt_table *table, uint32_t prompt_triggers, int64_t before_ms, size_t keep);

struct attempts_key attempts_parent_of(const struct attempts_key *key); // the key of a task's fan-out run
// Iterates over the tasks of a fan-out run. Pass NULL as `last` to start; returns NULL at the end.
struct attempts_row *attempts_next_task(const struct attempt_table *table, const struct attempts_key *parent,
                                        const struct attempts_row *last);
// Returns true if the job's owner assigned the attempt to another node rather than to itself.
bool attempts_is_remote(const struct attempt *attempt);
// Returns true if `attempt` was abandoned in favor of `by`, another claim for the same occurrence.
bool attempts_is_superseded(const struct attempt *attempt, const struct attempt *by);
// Returns the occurrence's attempt with this run id, or NULL if there is none.
struct attempt *attempts_find_attempt(const struct attempts_row *due, const struct run_id *run);

// Returns the unfinished attempt that was claimed under the highest epoch, or NULL if there is none.
const struct attempt *attempts_open_attempt(const struct attempts_row *due);
// Like attempts_open_attempt(), but considers only attempt numbers above `number`.
const struct attempt *attempts_open_above(const struct attempts_row *due, uint32_t number);
// Returns the finished attempt with the highest number, or NULL if none has finished. A start that was
// denied as a duplicate does not hide the outcome of the one that ran.
const struct attempt *attempts_last_ended(const struct attempts_row *due);
// Returns the unfinished attempt that was dispatched to this node, or NULL if there is none.
const struct attempt *attempts_find_assigned(const struct attempts_row *due);
// Returns true if attempt `number` follows an attempt that is lost or has no result, rather than a failure.
bool attempts_is_rerun(const struct attempt_table *table, const struct attempts_key *key, uint32_t number);
// Returns the wall time of the earliest claim, or 0 if none is known. After a failover that need not be the
// first one in the row, because claims of the same attempt sort by run id.
int64_t attempts_first_claimed_ms(const struct attempts_row *due);
uint32_t attempts_last_attempt(const struct attempts_row *due); // highest attempt number, or 0 if none
// Returns the attempt with the highest number up to `number`, or NULL. Among several, one with a result goes
// first, then one that has started, then the latest claim. `due` may be NULL.
const struct attempt *attempts_find_latest(const struct attempts_row *due, uint32_t number);
// Counts the attempts that `node` scheduled as the job's owner, plus those that it executed and for which no
// claim record is known.
size_t attempts_count_of(const struct attempt_table *table, const struct node_id *node);

// Marks the run as running. Called on the job's new owner when the executing node reports the run during the
// takeover with this epoch.
void attempts_mark_running(struct attempt_table *table, const struct run_id *run,
                           const struct ledger_epoch *epoch);
void attempts_begin_takeover(struct attempt_table *table); // see attempts_is_unqueried()
// Clears the `running` mark of all attempts. Call when this node stops being the job's owner.
void attempts_clear_running(struct attempt_table *table);
// Returns the occurrence's attempt if it is a fan-out run whose tasks this node is scheduling, or NULL. The
// attempt may have been started by an earlier owner of the job.
struct attempt *attempts_find_fanout(const struct attempts_row *due);
// `due` may be NULL.
bool attempts_was_running(const struct attempts_row *due, const struct run_id *run,
                          const struct ledger_epoch *epoch);
// Returns true if the occurrence has an attempt from before `epoch` that this node learned of only after it
// began taking over the job. The takeover did not ask any peer about that attempt, so it may have a result
// that this node does not know.
bool attempts_is_unqueried(const struct attempt_table *table, const struct attempts_row *due,
                           const struct ledger_epoch *epoch);

// Returns true if a run other than `except` had been claimed and had not ended at wall time `at_ms`. That is
// assumed if a run that ended later has been evicted.
bool attempts_was_busy(const struct attempt_table *table, const struct attempts_key *except, int64_t at_ms);

#endif
