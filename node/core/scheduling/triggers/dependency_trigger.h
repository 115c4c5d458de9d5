// dependency_trigger.h - triggers jobs that depend on other jobs: chains and fan-in.
//
// causes/job_completions.h tracks upstream results, and causes/upstream_fan_in.h decides which of them make
// a job due. This module lists the run in the job's backlog, with those results as its proof.
//
// A `rate` applies to each upstream job separately, or to a join as a whole, so that a job that constantly
// fails cannot suppress the runs for other jobs.
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_DEPENDENCY_TRIGGER_H
#define NODE_CORE_SCHEDULING_TRIGGERS_DEPENDENCY_TRIGGER_H

#include <stdint.h>

struct job;
struct ledger_root;
struct schedule;

extern const struct backlog_source DEPENDENCY_TRIGGER_SOURCE;

// If this node is the owner or a replica of `job`, lists its runs for the upstream results that it has not
// processed yet.
void dependency_trigger_scan(struct schedule *schedule, struct job *job);
// Lists the run of a join for the pass of `root`, with the latest result of each input.
void dependency_trigger_join_again(struct schedule *schedule, struct job *job, uint16_t trigger,
                                   const struct ledger_root *root);
// Starts the runs that new upstream results trigger in the jobs that this node owns. Called after every event
// that the core handles.
void dependency_trigger_tick(struct schedule *schedule);

#endif
