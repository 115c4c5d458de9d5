// launch.h - asks the runner to start a run.
//
// START names the definition and the due time, never a command; the runner judges it by what is signed. What
// comes of it is told by frames (run_events.h).
#ifndef NODE_CORE_SCHEDULE_LAUNCH_H
#define NODE_CORE_SCHEDULE_LAUNCH_H

struct job;
struct jobs_pending;
struct run;
struct schedule;

// Sends START for this due time of the job. The attempt must be claimed. NULL: it has run here already.
struct run *launch_run(struct schedule *schedule, struct job *job, const struct jobs_pending *pending);
// The same START once more, as run->start says now.
void launch_again(struct schedule *schedule, struct run *run);
// The runner is shown the job's definition, unless it has seen one.
void launch_show(struct schedule *schedule, struct job *job);

#endif
