// failover_recovery.h - failover and retry of individual due times that need a run but have none in progress.
//
// This covers claims whose executor died, was suspended, restarted or abandoned them in a takeover, and
// failed attempts that are due for a retry (ledger/retry_backoff.h). The owner either claims the due time
// again or closes it with a skip record: too late, superseded, cancelled or lost too often.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_FAILOVER_RECOVERY_H
#define NODE_CORE_SCHEDULING_SCHEDULER_FAILOVER_RECOVERY_H

#include "proto/base/name_validation.h"

#include <stdint.h>

struct job;
struct attempts_row;
struct attempts_key;
struct run_request;
struct schedule;

// Recovers a due time that needs a run but has none in progress: claims it again, or records a final outcome
// for it. This node must own the job.
void recovery_of_due(struct schedule *schedule, struct job *job, const struct attempts_row *due);
// If any node has claimed the due time, handles it as recovery_of_due() does and returns true. Returns false
// if no node has claimed it.
bool recovery_if_claimed(struct schedule *schedule, struct job *job, const struct attempts_key *key);
// Schedules a retry of the due time if the job's retry settings call for one. Called when an attempt has
// ended.
void recovery_after_end(struct schedule *schedule, struct job *job, const struct attempts_key *key);

// Returns true if the run request names this node as a target, or names no target nodes at all.
bool recovery_targets_self(const struct schedule *schedule, const struct run_request *request);

// Returns true if a user has requested cancellation of this due time at or after `since_ms`.
bool recovery_is_cancelled(const struct schedule *schedule, const struct job *job,
                           const struct attempts_row *due, int64_t since_ms);
// Returns true if this due time should not be run because a later one of the same trigger replaces it. A job
// makes up only for its latest missed due time, unless it is configured to catch up on all of them.
bool recovery_is_superseded(const struct schedule *schedule, const struct job *job,
                            const struct attempts_key *key);

// Returns true if the job's runs were cancelled at or after `stamp`. A cancellation is a high-water mark: it
// covers every earlier cause, whenever that arrives.
bool recovery_cancels_cause(const struct schedule *schedule, const struct job *job, uint64_t stamp);
// Returns true if the request cancels the chain run and pass that this run belongs to.
bool recovery_cancels_step(const struct run_request *request, const struct attempts_row *due);

#endif
