// misfire_catch_up.h - misfire policy: decides which due times that passed without a run are caught up.
//
//     skipped  in a blackout; one skip record for the range, written when the blackout ends
//     missed   no node was available, and the job does not catch up on them
//     claimed  left to schedule.c: the latest missed due time or all of them, limited by
//              the catch-up window and the queue size
//
// Due times in a blackout are never caught up. Clock steps and suspends are treated like any other outage.
#ifndef NODE_CORE_SCHEDULER_MISFIRE_CATCH_UP_H
#define NODE_CORE_SCHEDULER_MISFIRE_CATCH_UP_H

#include <stdbool.h>
#include <stdint.h>

struct definition;
struct job;
struct trigger_state;
struct attempts_key;
struct schedule;

// Returns the job's catch-up window: its own setting, else `usual_ms`. Returns 0 if the job never catches up.
int64_t misfire_catch_up_ms(const struct definition *definition, int64_t usual_ms);
// Returns how long after a due time of this trigger it can still be caught up.
int64_t misfire_window_ms(const struct definition *definition, const struct trigger_state *state,
                          int64_t at_ms);
// Returns how late a run may start, which is at least one minute. `state` is the due time's trigger, or NULL
// if catch-up does not apply.
int64_t misfire_late_ms(const struct definition *definition, const struct trigger_state *state,
                        int64_t at_ms);
// Returns the wall time after which the runner rejects a first attempt as too late, or INT64_MAX for a
// non-calendar occurrence.
int64_t misfire_latest_ms(const struct schedule *schedule, const struct job *job,
                          const struct attempts_key *key);
// Records the trigger's past due times that will not be caught up as missed or skipped.
void misfire_apply(struct schedule *schedule, struct job *job, struct trigger_state *state);
// Records unclaimed due times up to `until_ms` as missed, except those in a blackout. Returns the number
// missed.
uint64_t misfire_miss(struct schedule *schedule, struct job *job, struct trigger_state *state,
                      int64_t until_ms);
// Records the next due times as skipped if they lie in a blackout that has ended. Returns false if there are
// none.
bool misfire_blackout(struct schedule *schedule, struct job *job, struct trigger_state *state);

#endif
