// housekeeping.h - periodic maintenance of all modules and all jobs.
//
// A round calls every module's tick function, once per second. On an idle node with the metered profile, the
// round is deferrable: it still runs with the first event after that second, but does not wake the process
// for another FRAME_IDLE_BEAT_MS. No round leaves a function out, so a module that knows nothing of this is
// at most 10 s late. Tick functions must therefore compare times instead of counting calls. State that needs
// punctual rounds belongs in is_node_busy() or is_job_busy().
// Of the jobs, a round visits only those that are due in `jobs.upkeep`. A job with nothing in progress rests
// for minutes, so whoever gives it something to do must call jobs_wake(). Source: deferrable timers in Linux
// (TIMER_DEFERRABLE).
#ifndef NODE_CORE_HANDLERS_HOUSEKEEPING_H
#define NODE_CORE_HANDLERS_HOUSEKEEPING_H

#include <stdint.h>

struct core;
struct event;

// Has the job table and the history pruned once per minute from now on.
void housekeeping_plan_pruning(struct core *core);
// Starts a round once per second. A round that is too large for one step is continued in the following steps.
// Call in every step.
void housekeeping_tick(struct core *core);
// Keeps the next round from being deferred if the event may have left work for it. Call before the tick.
void housekeeping_on_event(struct core *core, const struct event *event);
// Returns the monotonic time by which the next round must start.
uint64_t housekeeping_deadline_ms(const struct core *core);

#endif
