// start_rate_limit.h - rate limits for the starts of intervals, which no calendar bounds.
//
// An interval that counts from the end of a run has due times that cannot be recomputed from the definition.
// The runner only enforces that two starts are at least one period apart, measured in time since boot, which
// cannot be set. Attempts and tasks of one due time are exempt. The state is in memory only: a restarted
// runner has no running jobs.
//
// An anchored interval may start on a machine whose clock is wrong, using the offset that the network process
// reports. That offset may be forged, so a token bucket applies: each start costs one period of time since
// boot. The bucket holds up to RATE_LIMIT_SAVED_MAX starts (the most that can queue up) and initially allows
// two. Fill-in runs (core/scheduling/triggers/interval_fill_in.h) draw on the same bucket.
#ifndef NODE_RUNNER_AUTHORIZE_START_RATE_LIMIT_H
#define NODE_RUNNER_AUTHORIZE_START_RATE_LIMIT_H

#include "node/runner/exec/replay_guard.h"
#include "proto/base/limits.h"

enum { RATE_LIMIT_SAVED_MAX = 256 };

struct rate_limit_interval { // the last start of an interval trigger
    struct hash job;         // identifies the job; same value as job_hash in struct check
    uint16_t trigger;
    struct replay_guard_key last;
    uint64_t started_ns; // time of the start, since boot
    // Earliest time since boot at which the trigger may start again while the clock is wrong; 0 if it has
    // never started with a wrong clock
    uint64_t paid_ns;
    uint64_t period_ns;
};

struct rate_limit {
    // Owned, unordered. An entry is dropped RATE_LIMIT_SAVED_MAX periods after its last start.
    struct rate_limit_interval *intervals;
    size_t interval_count, interval_capacity;
};

void rate_limit_deinit(struct rate_limit *limit); // safe on a zeroed struct

// Returns the last start of an interval trigger, or NULL if it has never started.
struct rate_limit_interval *rate_limit_find_interval(const struct rate_limit *limit, const struct hash *job,
                                                     uint16_t trigger);
// Returns the earliest time since boot at which the token bucket allows the trigger's next start.
uint64_t rate_limit_paid_ns(const struct rate_limit *limit, const struct hash *job, uint16_t trigger,
                            uint64_t period_ns, uint64_t now_ns);
void rate_limit_record_interval(struct rate_limit *limit, const struct rate_limit_interval *started);

#endif
