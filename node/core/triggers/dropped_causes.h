// dropped_causes.h - records the events, member changes and upstream results that will never start a run.
//
// A storm must not cost a record per event. One skip record with a count covers consecutive drops: it is
// written for the first and rewritten as more follow. The trigger's cursor stores the time of the last
// recorded drop, so that a later owner of the job does not record it again.
#ifndef NODE_CORE_TRIGGERS_DROPPED_CAUSES_H
#define NODE_CORE_TRIGGERS_DROPPED_CAUSES_H

#include "proto/record/ledger_records.h"

struct job;
struct schedule;
struct trigger_state;
struct trigger_waiting;

enum {
    DROPPED_REWRITE_MS = 60000,     // how often the skip record is rewritten while more are dropped
    DROPPED_RANGE_MS = 3600 * 1000, // longest time span that one skip record covers
};

// Returns the wall time up to which the trigger's drops have been counted.
int64_t dropped_until_ms(const struct trigger_state *state);
// Counts a cause that arose at wall time `at_ms`, unless it may have run on another node. Pass each cause
// once, in ascending order, and none that dropped_until_ms() covered before the scan.
void dropped_add(struct schedule *schedule, struct job *job, uint16_t trigger, int64_t at_ms);
// Empty and extend the list of events, member changes and upstream results that wait to start a run, for
// example behind the rate limit. Each scan of a trigger empties the list and then adds them again.
void dropped_clear_waiting(struct trigger_state *state);
void dropped_add_waiting(struct trigger_state *state, const struct hash *cause, int64_t at_ms);
// Like dropped_clear_waiting(), but moves the list to `ret`. The caller frees its items.
void dropped_take_waiting(struct trigger_state *state, struct trigger_waiting *ret);
bool dropped_is_listed(const struct trigger_waiting *waiting, const struct hash *cause);
// Returns the status and reason for a cause that still had no run when the job's schedule ended.
struct ledger_skip dropped_end_outcome(bool is_deleted, bool is_paused);
// Records the waiting causes and the unwritten drops. Call before an edit or deletion ends the job's
// schedule, because the next schedule takes only causes that arise after it.
void dropped_end_schedule(struct schedule *schedule, struct job *job, bool is_deleted);
// Writes the skip record if it is due. Call after each scan.
void dropped_flush(struct schedule *schedule, struct job *job, uint16_t trigger);
// Sets the trigger's warning that causes wait for the rate limit, or clears it if `reason` is "". Logs each
// change.
void dropped_report_waiting(struct schedule *schedule, struct job *job, uint16_t trigger, const char *reason);
bool dropped_is_unwritten(const struct trigger_state *state);
// Forgets the unwritten drops and the trigger's warning if the job has moved to another node, which will
// record them. Returns true if this node is not the job's owner.
bool dropped_leave_to_owner(const struct schedule *schedule, struct job *job, uint16_t trigger);

#endif
