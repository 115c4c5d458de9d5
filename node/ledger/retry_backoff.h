// retry_backoff.h - retry policy: whether a failed attempt is retried, and the backoff before it.
//
// Whether a retry is due follows from the definition and the ledger alone: a failed result and no skip record
// that closes the occurrence. Any owner therefore reaches the same decision after a restart or takeover, and
// no process has to remember waiting retries.
#ifndef NODE_LEDGER_RETRY_BACKOFF_H
#define NODE_LEDGER_RETRY_BACKOFF_H

#include "proto/base/ids.h"
#include "proto/record/ledger_records.h"

struct definition;
struct attempts_row;
struct attempts_key;

struct retry {
    uint32_t attempt;           // number of the next attempt
    int64_t since_ms;           // wall time at which the backoff started
    int64_t start_ms;           // earliest wall time at which the attempt may start
    const struct attempt *open; // the retry's attempt if it is already assigned to a node, otherwise NULL
};

// Returns the maximum number of attempts per occurrence, including reruns of lost attempts.
uint32_t retry_attempts_max(const struct definition *definition);
// Returns false for a run that consists of several tasks, which is never retried as a whole, only task by
// task. `target` is that of the occurrence.
bool retry_applies(const struct definition *definition, const struct node_id *target);
// Returns true if an attempt that ended with `status` at wall time `ended_ms` should be retried.
bool retry_is_wanted(const struct definition *definition, uint32_t attempt, enum ledger_status status,
                     int64_t ended_ms);
// Returns the backoff in ms between the end of `attempt` and the next start, without jitter and at most a
// day. It grows with each attempt as the definition specifies, and is 0 after a lost attempt.
int64_t retry_delay_ms(const struct definition *definition, uint32_t attempt, enum ledger_status status);
// Returns retry_delay_ms() plus jitter, at most a day. The jitter is a hash of the occurrence and attempt, so
// simultaneous failures are retried at different times and every node computes the same value.
int64_t retry_wait_ms(const struct definition *definition, const struct attempts_key *key, uint32_t attempt,
                      enum ledger_status status);
// Finds the occurrence's next retry. Returns false if there is none; a first attempt is not a retry. For a
// rollout that was stopped or resumed (rollout_batches.h), an attempt that is already assigned to a node is
// returned even if the retry policy allows none.
bool retry_find(const struct definition *definition, const struct attempts_row *due, struct retry *ret);

#endif
