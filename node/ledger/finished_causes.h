// finished_causes.h - a cache of 16 bytes for each run without a due time that has left a job's attempt
// table.
//
// An event, request or upstream result may be offered again long after its run has ended, and the run counts
// towards the job's rate for an hour. Neither needs the attempts. For a cause up to `forgotten_ms`, a miss
// proves nothing, and the backlog asks the disk.
#ifndef NODE_LEDGER_FINISHED_CAUSES_H
#define NODE_LEDGER_FINISHED_CAUSES_H

#include "node/ledger/attempt_table.h"

enum {
    FINISHED_VERSION_COUNT = 1 << 9,
    FINISHED_REQUEST = 31, // the `trigger` of a manual run
};

struct finished_run {
    uint64_t prefix;      // the first 8 bytes of the cause, mixed with the target if there is one
    uint64_t at_ms : 44;  // wall time of the first claim, or else of the skip record
    uint64_t version : 9; // the schedule version, modulo FINISHED_VERSION_COUNT
    uint64_t trigger : 5;
    uint64_t status : 4; // enum ledger_status
    uint64_t has_attempt : 1, has_target : 1;
};

struct finished_causes {        // the functions take NULL for an empty cache
    struct finished_run *items; // owned, sorted
    size_t count, capacity;
    int64_t settled_ms;   // the latest end of a run that was added
    int64_t forgotten_ms; // the latest `at_ms` of a run that was dropped, or 0
};

// Returns true if the cache can hold this run: it has a cause and no due time.
bool finished_accepts(const struct attempts_key *key);
void finished_free(struct finished_causes *finished);
// Adds a finished run, unless it has a due time. Keeps at least the newest ATTEMPTS_CAUSE_COUNT.
void finished_add(struct finished_causes **finished, const struct attempts_row *row);
// Returns the run, which is valid until the cache changes, or NULL.
const struct finished_run *finished_find(const struct finished_causes *finished,
                                         const struct attempts_key *key);
// Returns the run as a row without cause, target or attempts. `version` is the job's current schedule
// version.
struct attempts_row finished_row(const struct finished_run *run, uint64_t version);
// Moves the run with the row's key back into that row, if there is one. No further attempt follows from it.
void finished_restore(struct finished_causes *finished, struct attempts_row *row);
void finished_expire(struct finished_causes *finished,
                     int64_t before_ms); // drops the runs before that wall time
// Returns true if the run for a cause that another node has dated `at_ms` may have been dropped.
bool finished_may_lack(const struct finished_causes *finished, int64_t at_ms);

struct finished_starts {
    size_t count;
    int64_t last_ms; // wall time of the latest, or INT64_MIN
};

// Counts the runs with the schedule and trigger of `series` that were claimed after wall time `since_ms`. Of
// its target, it matters only whether there is one.
struct finished_starts finished_count_starts(const struct finished_causes *finished,
                                             const struct attempts_key *series, int64_t since_ms);

#endif
