// files_wait.h - lets an attempt wait outside the run queue while the runner stages its files.
//
// The runner reports the end of staging. The attempt also asks every few seconds, which shows that the files
// are still wanted and restarts a transfer that has failed.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_FILES_WAIT_H
#define NODE_CORE_SCHEDULING_SCHEDULER_FILES_WAIT_H

#include "node/core/scheduling/scheduler/schedule.h"

struct run;

// Sends the attempt back to wait, or records why it cannot. The job's wait limit applies only if the transfer
// `has_stalled`. The caller discards the run.
void files_wait_hold(struct schedule *schedule, struct job *job, const struct run *run, bool has_stalled);
void files_wait_on_ready(struct schedule *schedule); // FRAME_FILES_READY
struct reason files_wait_explain(const struct schedule *schedule,
                                 const struct job *job); // REASON_WAITS_FOR_FILES

#endif
