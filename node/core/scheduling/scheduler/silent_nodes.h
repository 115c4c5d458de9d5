// silent_nodes.h - finds the nodes of a rolling run that have fallen silent since their task began, which may
// be its fault.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_SILENT_NODES_H
#define NODE_CORE_SCHEDULING_SCHEDULER_SILENT_NODES_H

#include "proto/base/ids.h"

struct attempts_row;
struct job;
struct schedule;

struct silent_nodes {
    uint32_t count;
    struct node_id node; // one of them; a canary if there is one
    bool has_canary;
    bool is_recent;   // one has been offline for less than ROLLOUT_ABSENT_MS
    bool has_suspect; // a further node may turn out to be offline
};

// Returns the nodes that have finished their task and are offline. One that may sleep counts only as a
// canary.
struct silent_nodes silent_find_finished(const struct schedule *schedule, const struct job *job,
                                         const struct attempts_row *run, uint32_t canary_count,
                                         int64_t resumed_ms);
// Returns true if the open tasks are all on offline nodes. With files, such a task may stay open for minutes,
// because its node can resume the transfer (failover_recovery.c).
bool silent_hold_all_open(const struct schedule *schedule, const struct job *job,
                          const struct attempts_row *run);

#endif
