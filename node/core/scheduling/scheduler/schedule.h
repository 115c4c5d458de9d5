// schedule.h - the scheduler: claims due times and starts, catches up, skips or retries them.
//
// The owner writes a claim shortly before the due time. At the due time it rechecks the job table and starts
// the run, so the claim adds no delay. Unclaimed due times between a trigger's cursor and now were missed (or
// skipped during a pause) and are recorded as one range; the last one is started if the job catches up. No
// run starts early, or on a node that is neither the owner nor its chosen executor.
//
// The policies live in neighbouring modules: misfire_catch_up.h (the due time has passed), suspension_skips.h
// (the job is suspended), concurrency_policy.h (another run is active) and failover_recovery.h (a claim was
// abandoned). A due time that passes them all enters the run queue (queue_admission.h) and is launched from
// there (queue_dispatch.h). Alternatively it is dispatched to another node (remote_dispatch.h) or fanned out
// into tasks (fanout.h).
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_SCHEDULE_H
#define NODE_CORE_SCHEDULING_SCHEDULER_SCHEDULE_H

#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/job/start_time_jitter.h"
#include "node/core/scheduling/scheduler/condition_probe.h"
#include "node/core/scheduling/scheduler/missing_accounts.h"
#include "node/core/scheduling/scheduler/orphan_runs.h"
#include "node/core/scheduling/scheduler/poison_guard.h"
#include "node/core/scheduling/scheduler/queue_dispatch.h"
#include "node/core/scheduling/scheduler/remote_dispatch.h"
#include "node/core/scheduling/scheduler/task_backlog.h"
#include "node/ledger/attempt_table.h"
#include "proto/local/runner_frame.h"
#include "proto/record/ledger_records.h"

struct job;
struct jobs_pending;
struct trigger_state;
struct queue_entry;
struct run;
struct skip_range;

enum {
    SCHEDULE_AHEAD_MS = 2000, // a claim is written this long before its due time
    // A run that starts more than this after its due time counts as a catch-up run
    SCHEDULE_LATE_MS = START_TIME_LATE_MS,
    // Maximum number of jobs processed per event, so that this node keeps answering its peers
    SCHEDULE_STEP_JOBS = BOUND(1024, 2),
    // Maximum number of job definitions per second that are sent to the runner ahead of their runs.
    SCHEDULE_SENT_COUNT_MAX = BOUND(4096, 2),
    // Maximum number of due times waiting to start per job; further ones are recorded as skipped or missed
    SCHEDULE_QUEUE_MAX = 256,
};

struct schedule {
    struct self *self;
    struct fleet *fleet;
    struct net *net;
    struct jobs *jobs;
    struct ledger *ledger;
    struct answers *answers;
    struct trigger_sources *sources;
    struct runs *runs;
    struct permits *permits;
    struct voter *voter;
    struct missing_accounts missing_accounts;
    struct probe_requests probes;
    struct orphans orphans;
    struct dispatch dispatch;
    struct remote_dispatch remote;
    struct timeout roll_call_timer; // for the next pass of all rollouts (roll_call.h)
    struct task_backlog tasks;
    struct backlogs backlogs;
    const struct backlog_source *const *backlog_sources; // see backlog/backlog_admission.h
    uint32_t line_heads[256]; // job indexes, by a byte of the key's id (triggers/manual_runs.c)
    uint64_t sent_until_ms;   // monotonic end of the current one-second rate-limit window
    size_t sent_count;        // definitions sent to the runner in that window
};

// Returns true if this node is able to run the job now, whoever owns it.
bool schedule_can_run(const struct schedule *schedule, const struct job *job);
// Returns true if this node owns the job and may claim and start its runs now.
bool schedule_can_claim(const struct schedule *schedule, const struct job *job);
// Returns true if this node may start the job's pending attempts, as owner or as remote executor.
bool schedule_may_start(const struct schedule *schedule, const struct job *job);
// Counts the job's due times that are running or queued, on any node. May stop at the job's concurrency
// limit.
uint32_t schedule_count_active(const struct schedule *schedule, const struct job *job);

// Returns false if the run or task is deferred (vote_deferral.h) and other runs keep the job busy.
bool schedule_may_resume(const struct schedule *schedule, const struct job *job,
                         const struct attempts_key *key);
// Returns true if this node's clock can be used to schedule the job. The clock check at startup must be done.
// If the job depends on the wall clock, the clock must also not currently need a correction.
bool schedule_clock_is_settled(const struct schedule *schedule, const struct job *job);
// Returns the wall time of the trigger's next claim, or INT64_MAX if there is none.
int64_t schedule_claim_time_ms(const struct schedule *schedule, const struct job *job,
                               const struct trigger_state *state);
// Returns true if the attempt needs no check against the job's concurrency policy. That is so if the owner
// checked it before sending it to this node, or if it is a task of a run that was already checked.
bool schedule_is_admitted(const struct job *job, const struct jobs_pending *pending);
// Returns true if the attempt may start now: the job is below its concurrency limit, and none of its other
// waiting attempts has to go first.
bool schedule_is_unblocked(const struct schedule *schedule, const struct job *job,
                           const struct jobs_pending *pending);
// Returns true if the cause of attempt `a` came before that of `b`.
bool schedule_is_before(const struct job *job, const struct jobs_pending *a, const struct jobs_pending *b);
// Returns the wall time from which the attempt may start. A due time that was blocked during a partition
// waits for the sync at its end: the other side may have run it, and the edit that unblocks it arrives before
// that result. After a sleep, retries and triggered runs wait likewise, for a cancellation.
int64_t schedule_ready_ms(const struct schedule *schedule, const struct job *job,
                          const struct jobs_pending *pending);
// Returns true if a first attempt that never waited in a queue is now so late that the runner would reject
// it.
bool schedule_is_too_late(const struct schedule *schedule, const struct job *job,
                          const struct attempts_key *key, enum frame_cause cause, uint32_t attempt);

// Calls schedule_wake() for each job whose wake-up time has come. Returns true if it stopped after
// SCHEDULE_STEP_JOBS jobs, so that more may be due.
bool schedule_run_due(struct schedule *schedule);
// Recomputes when the job next needs attention, after a change. Runs that are already due start only after
// the current event has been handled, so that a pause that arrives together with the definition takes effect
// first.
void schedule_job(struct schedule *schedule, struct job *job);
// Claims and starts the job's due runs and records missed ones. Has no effect unless this node may start the
// job.
void schedule_wake(struct schedule *schedule, struct job *job);
// Starts the attempt whose run queue `entry` has reached its turn, after checking once more that it may run.
// Returns the new run, which now owns the entry. If nothing is started, frees the entry and returns NULL.
struct run *schedule_start(struct schedule *schedule, struct job *job, struct queue_entry *entry);
// Handles the end of a run on this or another node: schedules a retry if needed, and lets the job's next
// waiting attempt enter the run queue.
void schedule_run_ended(struct schedule *schedule, struct job *job, const struct attempts_key *key);
// Claims a manual run that starts no earlier than `at_ms`. `id` is the record id of the run request.
void schedule_run_request(struct schedule *schedule, struct job *job, const struct hash *id, int64_t at_ms);
// Claims and starts the run for a trigger's cause. Returns false if the job cannot start now, or if that
// occurrence is already known.
bool schedule_fire(struct schedule *schedule, struct job *job, const struct attempts_key *key);

// Tells the runner that the run for a batch of changed files is over. Unless `is_handled`, the runner offers
// the files again under a new token. Otherwise it keeps them for `katydid retry`, unless `is_ok`.
void schedule_settle_files(struct schedule *schedule, const struct hash *token, bool is_handled, bool is_ok);

// --- pending attempts ---

// Claims an attempt for this node and adds it to the job's pending list.
void schedule_attempt(struct schedule *schedule, struct job *job, const struct jobs_pending *pending);
// Adds an attempt that is already claimed, with what its order and a pause need to know of its cause.
void schedule_add_pending(struct schedule *schedule, struct job *job, struct jobs_pending pending);
// Removes the job's waiting attempts that can no longer start in time, for example because the job is
// suspended, and records an outcome for each.
void schedule_expire(struct schedule *schedule, struct job *job);
// Records all of the job's waiting attempts and unfinished fan-out runs as skipped. Used when the job is
// deleted or is changed to a different kind of job. The attempts of a deleted job count as cancelled.
void schedule_abandon(struct schedule *schedule, struct job *job, const char *reason);
// Skips the tasks that this peer has claimed ahead, if it has come to lack something that their job on every
// node needs, such as a secret. No other node takes them over. removed_tasks.h handles a node that is no
// longer selected.
void schedule_skip_deselected(struct schedule *schedule, struct job *job);
// Cancels this node's claims of future due times, after a revocation has voided the job's incarnation. No
// retired schedule covers those.
void schedule_cancel_claims(struct schedule *schedule, struct job *job);
// Cancels the attempts for the due time that `run` belongs to. If `run` is NULL, cancels the attempts for all
// of the job's due times that are in progress.
void schedule_cancel(struct schedule *schedule, struct job *job, const struct run_id *run);

// --- writing claims and skip records ---

struct attempts_key schedule_key(const struct schedule *schedule, const struct job *job,
                                 const struct trigger_state *state, int64_t due_ms);
// Builds this node's claim for one due time, without writing it.
struct ledger_claim schedule_claim_of(struct schedule *schedule, const struct job *job,
                                      const struct attempts_key *key, uint32_t attempt);
// Returns the generation (the count of agent starts) that goes into the run id of a waiting attempt. If the
// job's owner sent the attempt to this node, this is the generation in the owner's claim. Otherwise it is
// this node's current one.
uint64_t schedule_generation(const struct schedule *schedule, const struct job *job,
                             const struct attempts_key *key);
// Sends the runner the definition of a job with pending attempts, if not yet sent. This is rate-limited, so
// that a START frame never has to wait behind thousands of definitions.
void schedule_send_definition(struct schedule *schedule, struct job *job);
// Writes the claim and sends the definition to the runner, like schedule_send_definition.
void schedule_write_claim(struct schedule *schedule, struct job *job, const struct ledger_claim *claim);
// Writes one skip record for all of the trigger's due times that have not been handled yet, up to `until_ms`,
// and marks them as handled by advancing the trigger's cursor. `fields` supplies the status and reason.
// Returns the number of due times.
uint64_t schedule_skip_until(struct schedule *schedule, struct job *job, struct trigger_state *state,
                             int64_t until_ms, const struct ledger_skip *fields);
// Writes one skip record for the `fields->count` due times from `first` to `last_ms`. Unlike
// schedule_skip_until(), it leaves the trigger's cursor unchanged.
void schedule_write_skip(struct schedule *schedule, struct job *job, const struct attempts_key *first,
                         int64_t last_ms, const struct ledger_skip *fields);
// Writes the skip record of a growing range, which replaces the previous one, and moves the trigger's cursor
// to its end.
void schedule_write_range(struct schedule *schedule, struct job *job, struct trigger_state *state,
                          struct skip_range *range, const struct ledger_skip *fields);
// Records that one due time ended without a run, with this status and reason. The record may be delayed
// briefly and merged with those of adjacent due times (run/coalesce_results.h).
void schedule_close(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                    enum ledger_status status, const char *reason);
// Like schedule_close(), but the record is merged with those of due times that are `step_ms` apart. If
// `step_ms` is 0, it is written immediately.
void schedule_close_due(struct schedule *schedule, struct job *job, const struct attempts_key *key,
                        uint64_t step_ms, const struct ledger_skip *fields);
// Writes the result of a local attempt that ran no command. `fields` gives the status, reason and optional
// started_ms.
void schedule_close_attempt(struct schedule *schedule, struct job *job, const struct attempts_row *due,
                            const struct attempt *attempt, const struct ledger_result *fields);
// Records a pending attempt as `skipped`.
void schedule_skip(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                   const char *reason);

#endif
