// sim_outcome.h - compares the run history that a node reports with the oracle's due times.
#ifndef TESTS_SIM_INVARIANTS_SIM_OUTCOME_H
#define TESTS_SIM_INVARIANTS_SIM_OUTCOME_H

#include "proto/record/ledger_records.h"

struct sim;
struct sim_node;

struct sim_outcome { // outcome of one due time
    int64_t due_ms;
    enum ledger_status status;
    size_t row_count;        // history rows that cover it; more than one only after a partition
    size_t version;          // index of the schedule version in sim_jobs
    bool is_forged;          // has an open claim by a malicious node
    bool is_unknowable;      // may have run on a node that has since left the fleet unnoticed
    int64_t task_claimed_ms; // wall time of the latest claim of one of its tasks
};

struct sim_outcomes {
    struct sim_outcome *items; // owned; sorted by due time
    size_t count, capacity;
    size_t by_status[LEDGER_OK + 1];
    size_t manual_by_status[LEDGER_OK + 1]; // counts for manual runs
    size_t row_count;
    size_t throttled_rows, throttled; // rows for throttled or expired events, and the number of those events
    bool is_answered, is_complete;    // is_complete: every node could be queried
};

// Like sim_outcomes_check, but tolerates missing outcomes and a node that does not reply.
struct sim_outcomes sim_outcomes_get(struct sim *sim, struct sim_node *node, const char *name,
                                     int64_t until_ms);
// Queries the job's history and compares it with the oracle's due times up to `until_ms`. Fails the
// simulation if an outcome is missing or open, a row covers a time that is not due, or a result differs from
// what the run did. Free the result with sim_outcomes_deinit.
struct sim_outcomes sim_outcomes_check(struct sim *sim, struct sim_node *node, const char *name,
                                       int64_t until_ms);
// Returns whether a disk restore may have erased the only records of this due time.
bool sim_outcome_is_forgotten(const struct sim *sim, int64_t due_ms);
void sim_outcomes_deinit(struct sim_outcomes *outcomes);
// Counts the due times whose outcome differs between `a` and `b`, which was queried just after `a`.
size_t sim_outcomes_differ(struct sim *sim, const struct sim_outcomes *a, const struct sim_outcomes *b);

#endif
