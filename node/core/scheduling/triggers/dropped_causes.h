// dropped_causes.h - records the events, member changes and upstream results that will never start a run.
//
// A storm must not cost a record per event. One skip record with a count covers consecutive drops: it is
// written for the first and rewritten as more follow. The trigger's cursor stores the time of the last
// recorded drop, so that a later owner of the job does not record it again.
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_DROPPED_CAUSES_H
#define NODE_CORE_SCHEDULING_TRIGGERS_DROPPED_CAUSES_H

#include "proto/record/ledger_records.h"

struct job;
struct schedule;
struct trigger_state;
struct backlog_row;

enum {
    DROPPED_REWRITE_MS = 60000,     // how often the skip record is rewritten while more are dropped
    DROPPED_WARNING_MS = 1500,      // how long a warning outlasts the last call of dropped_warn_of_rate()
    DROPPED_RANGE_MS = 3600 * 1000, // longest time span that one skip record covers
};

// Returns the wall time up to which the trigger's drops have been counted.
int64_t dropped_until_ms(const struct trigger_state *state);
// Counts a cause that arose at wall time `at_ms`, unless it may have run on another node. Pass each cause
// once, in ascending order, and none that dropped_until_ms() covered before the scan.
void dropped_add(struct schedule *schedule, struct job *job, uint16_t trigger, int64_t at_ms);
// Returns true if a blackout, or the job's start or end date, excludes a cause from wall time `at_ms`, and
// counts it once. Every owner decides alike, because the cause's own time counts. One record covers the whole
// blackout: it is written after a minute, ever more rarely as it grows, and at the end.
bool dropped_by_blackout(struct schedule *schedule, struct job *job, uint16_t trigger, int64_t at_ms);

// Writes the skip record if it is due. Call after each scan.
void dropped_flush(struct schedule *schedule, struct job *job, uint16_t trigger);
// Writes the unwritten drops. Call before an edit or deletion ends the job's schedule.
void dropped_end_schedule(struct schedule *schedule, struct job *job);
// Sets the trigger's warning that `row` waits for the rate limit. Call at least once per second while it
// does.
void dropped_warn_of_rate(struct schedule *schedule, struct job *job, const struct backlog_row *row);
// Flushes, and clears that warning when it is out of date. If the job has moved to another node, leaves the
// unwritten drops to that node. Returns the monotonic time of the next flush, or UINT64_MAX for none.
uint64_t dropped_maintain(struct schedule *schedule, struct job *job);

#endif
