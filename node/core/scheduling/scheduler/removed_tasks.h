// removed_tasks.h - closes the tasks that this node has claimed, once it is removed from a `spread: all` job.
//
// No other node takes such tasks over. They wait for TASK_NODES_GRACE_MS, because the edit or label that
// removed the node is often a typo that is soon corrected. A due time that was claimed ahead waits only until
// it comes. A task that is running goes on.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_REMOVED_TASKS_H
#define NODE_CORE_SCHEDULING_SCHEDULER_REMOVED_TASKS_H

#include <stdint.h>

struct job;
struct schedule;

// Returns true while the job has such tasks. A worker must keep the job until then.
bool removed_tasks_are_waiting(const struct schedule *schedule, const struct job *job);
// Writes the records that are due. Returns the monotonic time of the next call, or UINT64_MAX. While the job
// has pending attempts, it must also be called in each round of housekeeping.
uint64_t removed_tasks_maintain(struct schedule *schedule, struct job *job);
// Closes the waiting tasks of all such jobs at once. Call when this node leaves the fleet.
void removed_tasks_close_all(struct schedule *schedule);

#endif
