// rollout.h - how far the parts of a due time have come, and what a rolling one does next.
//
//   canaries --> batch --> wait --> batch --> ... --> the whole ends
//       |          |
//       +----------+--> too many failed: stopped --> resumed: those that failed go first, then the rest
//
// Nothing of it is kept but in the ledger, so whoever owns the job comes to the same answer. A stop is the
// failure of one attempt of the whole, with the claim of the next, which waits for a person to resume the
// job.
#ifndef NODE_CORE_LEDGER_ROLLOUT_H
#define NODE_CORE_LEDGER_ROLLOUT_H

#include "node/core/ledger/known.h"

struct definition;
struct parts;

struct rollout {         // of the parts that are known
    uint32_t open_count; // they run, or an attempt is to follow
    uint32_t ok_count;
    uint32_t failed_count;    // timed out, lost and denied too
    uint32_t fresh_count;     // of those: since the last stop
    uint32_t unrun_count;     // missed, skipped, blocked, cancelled
    enum ledger_status unrun; // the highest of these
    int64_t begun_ms;         // wall: the first was claimed; 0: none was
    int64_t claimed_ms;       // and the last
    int64_t ended_ms;         // the last that ran, since the last stop; 0: none did
};

struct rollout rollout_of(const struct known *known, const struct definition *definition,
                          const struct known_due *whole);
bool rollout_is_stopped(const struct known_due *whole, int64_t resumed_ms);
// It failed before the last stop, and has had no attempt since.
bool rollout_is_to_repeat(const struct definition *definition, const struct known_due *whole,
                          const struct known_due *part);

// `count`: of all its parts, begun or not.
bool rollout_must_stop(const struct rollout *rollout, const struct parts *parts, uint32_t count);
uint32_t rollout_batch_count(const struct rollout *rollout, const struct parts *parts, uint32_t count);

#endif
