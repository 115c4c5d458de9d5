// blackout_state.h - blackouts: periods in which a job must not run, regardless of its trigger.
//
// Blackouts and the bounds `not_before` and `not_after` are part of the definition. For calendar triggers the
// affected due times are known in advance (calendar/due_times.h, scheduler/misfire_catch_up.h). Other
// triggers can fire at any time, so the blackouts and bounds are compiled for each of them, to be
// checked when it fires. triggers/dropped_causes.h handles events that fall in a blackout.
#ifndef NODE_CORE_JOBS_JOB_BLACKOUT_STATE_H
#define NODE_CORE_JOBS_JOB_BLACKOUT_STATE_H

#include "proto/base/base.h"
#include "proto/reason/reason.h"

struct definition;
struct job;
struct self;
struct trigger_state;

// Returns the reason why the trigger may not start a run at `at_ms`, or NULL if it may.
const char *blackout_reason(const struct job *job, uint16_t trigger, int64_t at_ms);
// The same for any version of a job, whose blackouts it compiles. Returns NULL if its time zone is not
// loaded.
const char *blackout_reason_in(struct self *self, const struct definition *definition, int64_t at_ms);
// Like due_blackout_end_ms(), for a non-calendar trigger.
int64_t blackout_event_end_ms(const struct trigger_state *state, int64_t at_ms);
// Returns a reason that says when the blackout at `at_ms` ends, or an empty reason if there is no blackout.
struct reason blackout_explain(const struct job *job, int64_t at_ms);

#endif
