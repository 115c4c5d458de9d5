// fanout.h - fan-out: runs one due time as several tasks (proto/record/spread_settings.h), whether sharded,
// on N nodes or rolling.
//
// A fan-out run is claimed, delayed and checked like any due time. Instead of entering the run queue, it
// claims its tasks, all at once or in batches (ledger/rollout_plan.h), each for the node where it belongs
// (remote_dispatch.h). Tasks are retried and recovered like any attempt. When none is left, the owner writes
// the result of the fan-out run, which is ok only if all tasks are. Alerts, `after` and `pause_after` use
// that result. If a lost task succeeds later, runs/record_closer.c corrects that result to ok.
//
// All tasks follow one version of the job (job/run_version.h). The tasks of a batch are claimed one by one
// (task_backlog.h), and those of a job with `each` up to SPREAD_COUNT_MAX at a time (item_lists.h).
//
// A new owner that finds tasks claims the fan-out run again and continues it, however late.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_FANOUT_H
#define NODE_CORE_SCHEDULING_SCHEDULER_FANOUT_H

#include <stdint.h>

struct job;
struct attempts_row;
struct attempts_key;
struct schedule;

void fanout_begin(struct job *job,
                  const struct attempts_key *key); // starts a claimed and admitted fan-out run
// Continues a fan-out run (one that is split into tasks) that the job's previous owner started. Returns false
// if the due time is not a fan-out run or has not started.
bool fanout_resume(struct schedule *schedule, struct job *job, const struct attempts_row *due,
                   uint32_t attempt);
// Claims the next tasks and ends the fan-out runs that have none left. Called when a task ends, and once per
// second.
void fanout_advance(struct schedule *schedule, struct job *job);
// Has a rollout advanced at the end of the step if `ended` was its last open task, and a run with `each` in
// any case. A step may bring thousands of results.
void fanout_on_result(struct schedule *schedule, const struct job *job, const struct attempts_key *ended);
// Records all of the job's fan-out runs that are in progress as skipped with `reason` if the job was deleted,
// and as missed if it was edited.
void fanout_abandon(struct schedule *schedule, struct job *job, const char *reason);

#endif
