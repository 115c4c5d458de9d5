// misfire_catch_up.h - misfire policy: decides which due times that passed without a run are still run late
// (caught up).
//
// Each such due time ends up in one of three states:
//
//     skipped  it fell in a blackout; one skip record for all of them is written when the blackout ends
//     missed   no node was available, and the job does not catch up on it
//     claimed  it is run late; this applies to the latest due time or to all of them,
//              limited by the catch-up window and the queue size
//
// Due times in a blackout are never caught up. Clock steps and suspends are treated like any other outage.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_MISFIRE_CATCH_UP_H
#define NODE_CORE_SCHEDULING_SCHEDULER_MISFIRE_CATCH_UP_H

#include <stdint.h>

struct definition;
struct job;
struct trigger_state;
struct attempts_key;
struct schedule;

// Returns true if the due time runs even though later ones have passed. That holds with `catch_up: all`, and
// around a restart of the network process: no other node stands in, and the takeover takes seconds if a node
// is offline.
bool misfire_runs_all(const struct schedule *schedule, const struct job *job, const struct attempts_key *key);
// Returns how long after a due time of this trigger it can still be caught up.
int64_t misfire_window_ms(const struct definition *definition, const struct trigger_state *state,
                          int64_t at_ms);
// Returns how long after its due time a run may still start, which is at least one minute. `state` is the
// trigger that the due time belongs to, or NULL if the job's catch-up window should not be applied.
int64_t misfire_late_ms(const struct definition *definition, const struct trigger_state *state,
                        int64_t at_ms);
// Returns the wall time after which the runner rejects a first attempt as too late, or INT64_MAX for a
// non-calendar occurrence.
int64_t misfire_latest_ms(const struct schedule *schedule, const struct job *job,
                          const struct attempts_key *key);
// Records the trigger's past due times that will not be caught up as missed or skipped.
void misfire_apply(struct schedule *schedule, struct job *job, struct trigger_state *state);
// Applies the catch-up policy to the past due times after the cursor of `state` and up to `until_ms`: claims
// those that still run and records the others. `state` is a copy of the trigger's state with an earlier
// cursor. Stops at a blackout that has not ended. This node must be able to claim the job.
void misfire_catch_up_range(struct schedule *schedule, struct job *job, struct trigger_state *state,
                            int64_t until_ms);
// Records the trigger's due times up to `until_ms` that no node has claimed as missed, except those in a
// blackout. Returns how many were recorded as missed.
uint64_t misfire_miss(struct schedule *schedule, struct job *job, struct trigger_state *state,
                      int64_t until_ms);
// If the trigger's next due times fall in a blackout that is now over, records them as skipped and returns
// true. Otherwise returns false.
bool misfire_blackout(struct schedule *schedule, struct job *job, struct trigger_state *state);

#endif
