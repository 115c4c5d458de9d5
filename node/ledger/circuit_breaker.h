// circuit_breaker.h - circuit breaker: counts a job's consecutive failures and decides whether it has paused
// itself.
//
// Results and skip records may arrive in any order and repeatedly; the same set gives the same answer. An
// occurrence has failed if an attempt failed or timed out and no retry follows. A success clears all failures
// that started before it. Skipped, missed, lost and cancelled runs are ignored, as are runs that started
// before an operator last saved or resumed the job.
//
// Failures are eventually pruned from disk. The skip records written during the pause carry the time of the
// last failure, so they keep the job paused.
#ifndef NODE_LEDGER_CIRCUIT_BREAKER_H
#define NODE_LEDGER_CIRCUIT_BREAKER_H

#include "node/ledger/attempt_table.h"

struct definition;

enum {
    // Maximum number of failures kept; also limits the due times that are read from disk or sent to a peer to
    // rebuild the list of failures
    BREAKER_COUNT_MAX = 128,
};

struct breaker_failure {
    struct attempts_key key;
    int64_t at_ms; // wall time at which the last attempt started
};

struct breaker {                      // a job's recent consecutive failures; all zero if nothing has failed
    int64_t since_ms;                 // wall time at which an operator last saved or resumed the job
    int64_t cleared_ms;               // wall time at which the latest successful run started
    int64_t recorded_ms;              // wall time of the last failure according to a skip record
    struct breaker_failure *failures; // owned; the most recent failures, oldest first
    size_t count, capacity;
    // The remaining fields are used by scheduler/self_pause.h.
    uint64_t query; // id of the disk query in progress, or 0 if none
    bool is_read;
};

void breaker_free(struct breaker *breaker); // accepts NULL
void breaker_result(struct breaker *breaker, const struct ledger_result *result);
void breaker_skip(struct breaker *breaker, const struct ledger_skip *skip);
// Discards the recorded times that are after `until_ms`. They come from a wrong clock, and a failure dated in
// the future would keep the job paused even after an operator resumes it.
void breaker_correct(struct breaker *breaker, int64_t until_ms);

// Returns the start time of the failure that tripped the breaker, or 0 if the job is not paused. The attempt
// table is used to ignore failures that will be retried.
int64_t breaker_paused_ms(const struct breaker *breaker, const struct definition *definition,
                          const struct attempt_table *table);

#endif
