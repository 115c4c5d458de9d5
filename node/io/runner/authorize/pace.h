// pace.h - how often jobs have started here where no calendar bounds that: intervals, and jobs after others.
//
// A due time of a trigger whose period counts from the end of a run cannot be recomputed from the definition
// alone. What the runner can see to is that no two of them start closer than the period, by the time since
// boot, which nobody sets. Attempts and parts of one due time follow each other as they have to. Kept in
// memory: a runner that begins anew has nothing running either.
//
// An anchored interval may be started on a machine whose clock is wrong, by the network process's word for
// how wrong it is. It can lie about that, so its due times are not what bounds it: each start costs a period,
// by the time since boot. What was saved up is good for PACE_SAVED_MAX starts (as many as may queue up),
// and nobody begins with more than two.
//
// Starts by what only the network process has seen are counted for the last hour, in a ring; each occurrence
// counts once, however often it is tried. When it is full the oldest start is forgotten: many jobs together
// are bounded by the starts per second of check.h.
#ifndef NODE_IO_RUNNER_AUTHORIZE_PACE_H
#define NODE_IO_RUNNER_AUTHORIZE_PACE_H

#include "node/io/runner/exec/seen.h"

enum {
    PACE_SAVED_MAX = 256,
    PACE_AFTER_PER_HOUR = 60,
    PACE_AFTER_COUNT_MAX = 1024,
};

struct pace_interval { // when a trigger last started
    struct hash job;   // check.h
    uint16_t trigger;
    struct seen_key last;
    uint64_t started_ns; // since boot
    uint64_t paid_ns; // since boot: what started by a corrected clock is paid for up to here; 0: nothing did
};

struct pace_after {
    struct hash job, upstream; // which was started, and the one it came after; zero: several together
    struct hash cause;
    uint64_t at_ms; // monotonic
};

struct pace {
    // Owned, in no order; one a trigger that operators signed: they are the bound.
    struct pace_interval *intervals;
    size_t interval_count, interval_capacity;
    struct pace_after *afters; // owned; NULL until the first
    size_t after_count, next_after;
};

void pace_deinit(struct pace *pace); // safe on a zeroed one

// NULL: nothing of it has started.
struct pace_interval *pace_find_interval(const struct pace *pace, const struct hash *job, uint16_t trigger);
// Up to where the starts before this one are paid for; the next is allowed once that has passed.
uint64_t pace_paid_ns(const struct pace *pace, const struct hash *job, uint16_t trigger, uint64_t period_ns,
                      uint64_t now_ns);
void pace_note_interval(struct pace *pace, const struct pace_interval *started);

// False: the job was started too often after that one, within the hour before start->at_ms.
bool pace_allows_after(const struct pace *pace, const struct pace_after *start);
void pace_add_after(struct pace *pace, const struct pace_after *start);

#endif
