// confirmed_starts.h - a claim is not a start: only the executor can say that a command has started.
//
// It says so in the attempt's result, and until then in messages to the job's replicas, repeated with
// backoff. When the executor dies, an attempt without that confirmation is waived (ledger/retry_backoff.h),
// and is no evidence for the poison-job guard. It may have started all the same, so with `on_lost: report` it
// is not repeated elsewhere: it stays open until the executor returns and answers a takeover. At-most-once
// jobs have their votes instead.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_CONFIRMED_STARTS_H
#define NODE_CORE_SCHEDULING_SCHEDULER_CONFIRMED_STARTS_H

#include "node/ledger/attempt_table.h"
#include "proto/reason/reason.h"

struct job;
struct message_dispatch;
struct run;
struct schedule;

// Confirms a start in advance; call before sending START. A command that takes its node down at once would
// otherwise leave no evidence, and be repeated on every node.
void starts_announce(struct schedule *schedule, struct run *run);
// Takes that back, after the runner has refused the START.
void starts_retract(struct schedule *schedule, const struct run *run);
// Confirms the start of a running command if that is due. Returns true if it is due again at
// `run->confirm_ms`.
bool starts_confirm(struct schedule *schedule, struct run *run);
// Brings `run->confirm_ms` forward to within 1 s. The repetitions reach a replica that gets the claim later.
void starts_reset_backoff(const struct schedule *schedule, struct run *run);
// Handles MESSAGE_DISPATCH_STARTED. The caller has checked that the sender is the attempt's executor.
void starts_on_confirmed(const struct schedule *schedule, struct job *job,
                         const struct message_dispatch *message);

bool starts_may_waive(const struct schedule *schedule, const struct job *job); // any of its attempts
// Returns the `waived_count` for a claim of attempt `number`. `due` may be NULL.
uint32_t starts_waived_before(const struct schedule *schedule, const struct job *job,
                              const struct attempts_row *due, uint32_t number);
// Adds one to the `waived_count` of this node's result if the attempt was handed back, or lost unstarted or
// to an orderly stop.
void starts_waive(const struct schedule *schedule, const struct job *job, struct ledger_result *result);

// Returns true if the open attempt of a lost executor should stay open until that node returns.
bool starts_may_await(const struct schedule *schedule, const struct job *job, const struct attempts_row *due,
                      const struct attempt *open);
// Returns true if it does, and no takeover has asked the node since.
bool starts_is_awaited(const struct job *job, const struct attempt *attempt);
// Returns the wall time at which a run with such an attempt was claimed, and a report for `status`; or 0.
int64_t starts_find_problem(const struct schedule *schedule, const struct job *job, struct reason *ret);

#endif
