// task_changes.h - applies pauses, cancellations and new priorities to the tasks of a batch.
//
// Each node derives the state of a chunk's tasks from the signed changes (struct task_change), in the order
// of their stamps. A cancellation is final. A paused task waits where it is, and one that runs may finish.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_TASK_CHANGES_H
#define NODE_CORE_SCHEDULING_SCHEDULER_TASK_CHANGES_H

struct job;
struct schedule;

// Brings jobs_task_state() up to date with the job table and the clock. Ignores jobs that are not chunks.
void task_changes_apply(struct schedule *schedule, struct job *job);
// The same after a request has changed. Thousands change together at a start, and each would read all others.
// So this works once for each state of the table, and leaves a burst for a job with many to housekeeping.
void task_changes_on_request(struct schedule *schedule, struct job *job);
// The same for housekeeping, which does that work only when a pause has ended, and otherwise once a minute.
void task_changes_maintain(struct schedule *schedule, struct job *job);

#endif
