// parked_starts.h - START frames that wait for a signed record which the runner has requested (FRAME_NEED).
//
// Every START leaves the list again and gets an answer, because the network process draws no conclusion from
// silence. It resends those that are denied as stale.
#ifndef NODE_RUNNER_AUTHORIZE_PARKED_STARTS_H
#define NODE_RUNNER_AUTHORIZE_PARKED_STARTS_H

#include "node/runner/trust/verified_records.h"

enum { PARKED_COUNT_MAX = BOUND(64, 2) };

struct parked_starts {
    struct parked_start {
        struct frame_start start;
        struct hash needed;
    } items[PARKED_COUNT_MAX]; // oldest first
    size_t count;
};

// Adds a START. If the list was full, returns true and the oldest START, which the caller must deny as stale.
bool parked_add(struct parked_starts *parked, const struct frame_start *start, const struct hash *needed,
                struct frame_start *ret_evicted) WARN_UNUSED;
// Moves to `out` the STARTs that must be checked again: those whose record is among `answers`, and stale
// ones. Returns their number.
size_t parked_release(struct parked_starts *parked, const struct verified_answer *answers,
                      size_t answer_count, uint64_t boottime_ns, struct frame_start out[PARKED_COUNT_MAX]);

#endif
