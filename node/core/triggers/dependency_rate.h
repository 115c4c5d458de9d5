// dependency_rate.h - applies a job's `rate` to the runs that upstream results trigger.
//
// The rate applies to each upstream job separately, or to a join as a whole. A constantly failing job thus
// cannot suppress the runs for other jobs, and a dependency cycle created by concurrent edits is harmless.
//
// A result beyond the rate waits, oldest first. It has no record meanwhile: it stays among the completions,
// where each scan and each later owner finds it again. Shortly before it would leave the catch-up window or
// the completions, and after two hours at most, it is given up and counted in a `missed` record
// (dropped_causes.h). The owner also lists what waits, so that a result which a burst of others evicts
// between two scans still gets a record.
#ifndef NODE_CORE_TRIGGERS_DEPENDENCY_RATE_H
#define NODE_CORE_TRIGGERS_DEPENDENCY_RATE_H

#include "node/core/job/jobs.h"
#include "node/ledger/attempts_and_outcomes.h"

struct completions_item;
struct schedule;

struct rate_scan { // the state of one pass over a job's upstream results
    struct schedule *schedule;
    struct job *job;
    int64_t give_up_ms;          // results that ended up to this wall time no longer wait
    struct rate_budget *budgets; // owned
    size_t budget_count, budget_capacity;
    struct rate_drop *drops; // owned
    size_t drop_count, drop_capacity;
    struct trigger_waiting waited[LIMIT_TRIGGER_COUNT_MAX]; // owned; what waited after the previous scan
    uint64_t waiting_serial; // serial number of the first result that waits, or 0
};

// `window_ms` is the job's catch-up window.
void rate_scan_init(struct rate_scan *scan, struct schedule *schedule, struct job *job, int64_t window_ms);
// Returns true if the run waited after the previous scan, which shows that it has not started.
bool rate_scan_has_waited(const struct rate_scan *scan, const struct attempts_key *key);
// Returns true if the run for `item` may be claimed now; call rate_scan_count() if it is. Otherwise the run
// waits or is given up. `ended_ms` is the end of the last upstream run that it needs.
bool rate_scan_admit(struct rate_scan *scan, const struct attempts_key *key,
                     const struct completions_item *item, int64_t ended_ms);
void rate_scan_count(struct rate_scan *scan, const struct attempts_key *key,
                     const struct completions_item *item);
// Records what was given up, warns of what waits, and frees the scan.
void rate_scan_finish(struct rate_scan *scan);

// Writes pending drops, and clears the trigger's warning once nothing waits and an hour has passed without a
// drop. Call once per second.
void rate_tick(struct schedule *schedule, struct job *job, uint16_t trigger);

#endif
