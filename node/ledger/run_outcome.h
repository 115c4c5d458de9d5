// run_outcome.h - decides whether a run has ended, and how.
//
//   attempts --> task --> run
//
// A run is one firing of one trigger. It has one task, or one per node or shard, and a task has attempts.
// Every command, metric, alert and dependency gets its answer from run_outcome_add(), whether the records
// come from the attempt table or from a history query. The order in which tasks are added does not matter.
#ifndef NODE_LEDGER_RUN_OUTCOME_H
#define NODE_LEDGER_RUN_OUTCOME_H

#include "node/ledger/retry_backoff.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"

struct attempts_row;
struct control_run;
struct definition;
struct history_item;

struct run_task {
    enum ledger_status status; // the final outcome, or LEDGER_OPEN while the task waits, runs or is retried
    bool is_retrying;          // an attempt has failed and another follows
    bool is_offline;           // the task is bound to a node that is offline; ignored once the task has ended
    // The attempt that an open task waits for; set by run_task_of_attempts() only. Of a first attempt, only
    // `open` is known.
    struct retry next;
};

struct run_outcome { // a zeroed struct is a run without tasks
    // LEDGER_OPEN while a task can still make progress. Otherwise LEDGER_OK only if every task is ok, else
    // LEDGER_FAILED if any failed, else why they did not run. A run with a single task has that task's
    // outcome. An offline task counts as missed, so the outcome may still rise when its node returns.
    enum ledger_status status;
    uint32_t count; // all tasks: the sum of the next five fields
    uint32_t ok_count;
    uint32_t failed_count; // includes timed-out, lost and denied tasks
    uint32_t unrun_count;  // missed, skipped, blocked or cancelled
    uint32_t open_count;   // waiting, running or awaiting a retry
    uint32_t offline_count;
    enum ledger_status unrun; // the most serious status among the tasks that did not run
};

// Returns true if no further attempt follows this result. `definition` is NULL if the job is unknown.
bool run_result_is_final(const struct definition *definition, const struct ledger_result *result);
// Returns true if the attempt's command has failed, and an edit has removed the retry that was to follow.
bool run_retry_is_withdrawn(const struct definition *definition, const struct attempt *failed);
// Returns the highest status among the task's records, or LEDGER_OPEN if it has only claims. This is for
// scheduling, and is not the task's outcome: a retry may follow.
enum ledger_status run_status_so_far(const struct attempts_row *row);
// Returns false if the task has ended whatever the job's definition says, which saves decoding the
// definition.
bool run_task_may_be_open(const struct attempts_row *row);
// Fold the attempts of one task. `definition` is NULL if the job is unknown.
struct run_task run_task_of_attempts(const struct definition *definition, const struct attempts_row *row);
// A retry that no node has claimed by wall time `now_ms`, long after it was due, is not expected any more.
struct run_task run_task_of_history(const struct definition *definition, const struct history_item *row,
                                    int64_t now_ms);
// Returns the outcome of a row of an agent's reply, or LEDGER_OPEN if it has none yet. The row's own `status`
// is that of one attempt, which a retry may still overturn.
enum ledger_status run_status_of_reply(const struct control_run *row);
// Returns true if the row shows a failed attempt that another one follows, or a retry that has not started.
bool run_reply_is_retrying(const struct control_run *row);
// Returns "retrying" for such a row, otherwise the text of its status.
const char *run_text_of_reply(const struct control_run *row);
enum { RUN_LATE_MS = 2000 }; // a start that is delayed by this much is reported
// Returns how many ms later than planned (its due time plus jitter) the run started. If it has not started,
// returns the delay so far. Returns 0 for kinds of run that are never reported as late.
int64_t run_reply_late_ms(const struct control_run *row, int64_t now_ms);
// Returns true if a task with this status counts as failed, rather than as ok or as not run.
bool run_task_has_failed(enum ledger_status status);

// Folds one more task into the run.
void run_outcome_add(struct run_outcome *run, struct run_task task);
// Describes the counts: "1 of 4 nodes failed", "3 ok, 1 offline". `unit` is "nodes", "shards" or "tasks".
struct reason run_outcome_explain(const struct run_outcome *run, const char *unit);

#endif
