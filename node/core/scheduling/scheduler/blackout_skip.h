// blackout_skip.h - skips events that occur during a job's blackout or outside its start and end dates.
//
// A non-calendar trigger has no due times for a blackout to cover, so the time of the triggering event is
// checked instead. Such an event never starts a run, not even later. For custom events and upstream results
// the check uses the time of the event, so every owner decides alike. Boot, file and member events are
// checked when their run would start.
//
// Skipped events are recorded as one `skipped` range for as long as the reason holds:
//
//     skipped ----> counted ----> written after a minute, rewritten as it grows ----> written at the end
//
// The trigger's cursor follows the written range, so the next owner counts from there.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_BLACKOUT_SKIP_H
#define NODE_CORE_SCHEDULING_SCHEDULER_BLACKOUT_SKIP_H

#include <stdbool.h>
#include <stdint.h>

struct job;
struct schedule;

// Returns true if a triggering event at `at_ms` must not start a run, because it falls in a blackout or
// outside the job's start and end dates. Each such event is counted once for the skip record. Times must be
// passed in increasing order.
bool blackout_skip_check(struct schedule *schedule, struct job *job, uint16_t trigger, int64_t at_ms);
// Extends the skip records of blackouts, and ends them when the blackout or the ownership does. Returns the
// monotonic time of the next call, which may have passed, or UINT64_MAX for none.
uint64_t blackout_skip_maintain(struct schedule *schedule, struct job *job);
void blackout_skip_flush(struct schedule *schedule, struct job *job); // writes the counts before an edit

#endif
