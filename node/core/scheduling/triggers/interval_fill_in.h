// interval_fill_in.h - fill-in runs: keep interval jobs going while the clock repeats times that already ran.
//
// A clock that went back by less than CLOCK_BACK_MS stays trusted (state/clock_trust.h). That is the usual
// state of a board without a clock battery after a power cut. Its triggers have then decided due times that
// are in the future again, and a due time never runs twice. That is right for a calendar job, but an interval
// job would stand still until the clock has caught up.
//
// The owner bridges that gap with one fill-in run per period, measured on the monotonic clock. A fill-in run
// has a unique cause instead of a due time, like a run started by an event, so it collides with no earlier
// occurrence and leaves the cursor alone. Nothing is stored, so reboots and further clock steps need no
// handling. The runner allows one such start per period (runner/authorize/start_rate_limit.h).
//
// A job that also depends on the time of day, or whose runs are counted, gets no fill-in runs.
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_INTERVAL_FILL_IN_H
#define NODE_CORE_SCHEDULING_TRIGGERS_INTERVAL_FILL_IN_H

#include <stdint.h>

struct job;
struct schedule;
struct trigger_state;

// Starts the job's fill-in runs that are due, and sets its timer for the next. Call when the job has changed.
void fill_in_plan(struct schedule *schedule, struct job *job);
// Returns the wall time up to which the trigger had been handled before this node's clock went back, or 0 if
// the clock has caught up with that time.
int64_t fill_in_until_ms(const struct schedule *schedule, const struct trigger_state *state);
// Returns the wall time of the trigger's next run while the clock is catching up, whether it is a fill-in run
// or a regular one. Returns 0 if the clock has caught up or no run is left.
int64_t fill_in_next_ms(const struct schedule *schedule, const struct job *job,
                        const struct trigger_state *state);

#endif
