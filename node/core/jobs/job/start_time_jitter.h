// start_time_jitter.h - computes when an attempt may start: jitter, catch-up spread and deadlines.
//
// Jitter delays every start of a job by a constant offset, up to the definition's maximum. The offset is a
// hash of the job (and of the node, for per-node jobs), so a takeover does not change it. Catch-up runs are
// spread over a separate window, counted from the claim and hashed from job and node, so that a recovering
// fleet does not start everything at once. Nothing starts before its due time.
//
// An `at` trigger may have a deadline after which its occurrence no longer starts, whether it was delayed by
// a suspended machine or a queue, or is rerun after being lost. Jitter and spread use at most half of the
// time left until the deadline. Only the retry of an attempt that started in time may start later.
#ifndef NODE_CORE_JOBS_JOB_START_TIME_JITTER_H
#define NODE_CORE_JOBS_JOB_START_TIME_JITTER_H

#include <stdint.h>

struct job;
struct jobs;
struct attempts_key;

enum {
    START_TIME_LATE_MS = 5000, // a claim made this long after the due time counts as catch-up
};

// Returns the wall time at which the first attempt may start, given that it was first claimed at
// `claimed_ms`.
int64_t start_time_ms(const struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                      int64_t claimed_ms);
// Returns the earliest time at which any node could start the occurrence. That is the due time plus jitter
// for a calendar trigger, and `claimed_ms` otherwise.
int64_t start_time_first_ms(const struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                            int64_t claimed_ms);
// Returns the wall time after which the occurrence may no longer start, or INT64_MAX if there is no deadline.
int64_t start_time_deadline_ms(const struct jobs *jobs, const struct job *job,
                               const struct attempts_key *key);
// Returns true if it is too late to start the attempt. A first attempt must start by the trigger's deadline,
// and a retry within the job's total time limit.
bool start_time_is_expired(const struct jobs *jobs, const struct job *job, const struct attempts_key *key);
// Returns true if the occurrence was claimed so late that it counts as a catch-up run.
bool start_time_is_caught_up(const struct attempts_key *key, int64_t claimed_ms);

// Returns the wall time at which the occurrence's total time limit expires, or INT64_MAX if it has none.
// After that no attempt starts and a running one is stopped (scheduler/exit_policy.h). The limit counts from
// the due time, or from the first claim for events and manual runs.
int64_t start_time_limit_ms(const struct jobs *jobs, const struct job *job, const struct attempts_key *key);
// Returns the reason for the skip record of an occurrence that is too late to start.
const char *start_time_why_expired(const struct jobs *jobs, const struct job *job,
                                   const struct attempts_key *key);

#endif
