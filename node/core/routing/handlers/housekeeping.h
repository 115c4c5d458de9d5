// housekeeping.h - the rounds, which sample the node's state and maintain the jobs.
//
// A module that waits for a known time uses state/timer_queue.h instead.
//
// A round runs once per second. On an idle node with the metered profile it is deferred like a lazy timer: it
// still runs with the first event after that second, but does not wake the process for another
// FRAME_IDLE_BEAT_MS. State that needs punctual rounds belongs in is_node_busy() or is_job_busy().
//
// Of the jobs, a round visits only those that are due in `jobs.upkeep`, which needs less memory than a timer
// for each. The *_maintain() functions say when they need the next visit. Otherwise a job rests for minutes,
// so whoever gives it something to do must call jobs_wake().
#ifndef NODE_CORE_ROUTING_HANDLERS_HOUSEKEEPING_H
#define NODE_CORE_ROUTING_HANDLERS_HOUSEKEEPING_H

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
