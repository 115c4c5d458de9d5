// retry_backoff.h - the number of attempts and the backoff between them. run_outcome.h decides on a retry.
//
// Whether a retry is due follows from the definition and the ledger alone: a failed result and no skip record
// that closes the occurrence. Any owner therefore reaches the same decision after a restart or takeover, and
// no process has to remember waiting retries.
//
// An attempt is *waived*, and does not count, if its executor has confirmed no start or has stopped in an
// orderly way. It still takes a number, since a command may have started unconfirmed. Each claim and result
// stores how many attempts were waived so far (core/scheduling/scheduler/confirmed_starts.h).
#ifndef NODE_LEDGER_RETRY_BACKOFF_H
#define NODE_LEDGER_RETRY_BACKOFF_H

#include "proto/base/ids.h"
#include "proto/record/ledger_records.h"

struct definition;
struct attempts_key;

struct retry {
    uint32_t attempt;           // number of the next attempt
    int64_t since_ms;           // wall time at which the backoff started
    int64_t start_ms;           // earliest wall time at which the attempt may start
    const struct attempt *open; // the retry's attempt if it is already assigned to a node, otherwise NULL
};

// Returns the maximum number of counted attempts per occurrence, including reruns of lost attempts.
uint32_t retry_attempts_max(const struct definition *definition);
// The same, but for a rollout LIMIT_ATTEMPT_MAX, because each resume repeats its failed tasks.
uint32_t retry_attempts_allowed(const struct definition *definition);
// Returns how many of the attempts up to number `attempt` count. `waived_count` may be a peer's input.
uint32_t retry_counted(uint32_t attempt, uint32_t waived_count);
// Returns the backoff in ms between the end of `attempt` and the next start, without jitter and at most a
// day. It grows with each attempt as the definition specifies, and is 0 after a lost attempt.
int64_t retry_delay_ms(const struct definition *definition, uint32_t attempt, enum ledger_status status);
// Returns retry_delay_ms() plus jitter, at most a day. The jitter is a hash of the occurrence and attempt, so
// simultaneous failures are retried at different times and every node computes the same value.
int64_t retry_wait_ms(const struct definition *definition, const struct attempts_key *key, uint32_t attempt,
                      enum ledger_status status);

#endif
