// watch_gaps.h - since when a job has not watched a path that an edit replaced.
//
// If another edit brings the path back, as after a typo, the files that came in the gap are new. A gap is
// known for a week, and only in memory. A new one displaces the oldest; those of restricted
// keys go first, and displace no others.
#ifndef NODE_RUNNER_WATCH_WATCH_GAPS_H
#define NODE_RUNNER_WATCH_WATCH_GAPS_H

#include "node/runner/watch/watch_state.h"

enum { WATCH_GAPS_COUNT_MAX = 32, WATCH_GAPS_KEEP_MS = 7 * 24 * 3600 * 1000 };

struct watch_gaps { // zeroed when empty
    struct watch_gap {
        struct hash job, path; // the job's hash covers its incarnation
        int64_t start_ms;      // Unix time, or 0 if the entry is free
        bool is_protected;     // the job's key is unrestricted
    } items[WATCH_GAPS_COUNT_MAX];
};

// Each function concerns the job, incarnation and path of `state`.
void watch_gaps_open(struct watch_gaps *gaps, const struct watch_state *state, int64_t wall_ms,
                     bool is_protected);
void watch_gaps_close(struct watch_gaps *gaps, const struct watch_state *state);
// Returns the Unix time at which the gap began, or `wall_ms` if none is known.
int64_t watch_gaps_start_ms(const struct watch_gaps *gaps, const struct watch_state *state, int64_t wall_ms);
// Closes the job's gaps for all paths. Call when it handles files elsewhere, which may be the same: on
// another node through a network share, or under a new path of the same folder.
void watch_gaps_forget_job(struct watch_gaps *gaps, const struct watch_state *state);

#endif
