// silent_nodes.h - finds the nodes of a rolling run that have fallen silent since their task began, which may
// be its fault.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_SILENT_NODES_H
#define NODE_CORE_SCHEDULING_SCHEDULER_SILENT_NODES_H

#include "proto/base/ids.h"

struct attempts_row;
struct job;
struct plan;
struct schedule;

// Adds the run's successful tasks to the plan. One whose node has since gone offline has not passed. A node
// that may sleep is judged so only as a canary.
void silent_add_finished(struct plan *plan, const struct schedule *schedule, const struct job *job,
                         const struct attempts_row *run, int64_t resumed_ms);
// Returns true if the open tasks are all on offline nodes. With files, such a task may stay open for minutes,
// because its node can resume the transfer (failover_recovery.c).
bool silent_hold_all_open(const struct schedule *schedule, const struct job *job,
                          const struct attempts_row *run);

#endif
