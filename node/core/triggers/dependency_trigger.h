// dependency_trigger.h - triggers jobs that depend on other jobs: chains and fan-in.
//
// sources/job_completions.h tracks upstream results, and sources/upstream_fan_in.h decides which of them make
// a job due. Here the job's owner starts the run, provided that the results are recent enough and the job's
// rate is not exceeded (dependency_rate.h).
#ifndef NODE_CORE_TRIGGERS_DEPENDENCY_TRIGGER_H
#define NODE_CORE_TRIGGERS_DEPENDENCY_TRIGGER_H

#include <stdint.h>

struct job;
struct schedule;

// Starts runs of `job`, which this node owns, for the upstream results that it has not processed yet.
void dependency_trigger_scan(struct schedule *schedule, struct job *job);
// Starts the runs that new upstream results trigger in the jobs that this node owns. Called after every event
// that the core handles.
void dependency_trigger_tick(struct schedule *schedule);
// Updates `waiting_since_ms` of all downstream jobs. Call before their history is pruned: the low-water mark
// must stay below a result that waits.
void dependency_trigger_note_waiting(struct schedule *schedule);

// Records the runs of a join that have waited beyond the limits of open_joins.h as missed.
void dependency_trigger_give_up(struct schedule *schedule, struct job *job, uint16_t trigger);

#endif
