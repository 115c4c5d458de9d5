// spread_settings.h - fan-out: one due time executed as several tasks, on N nodes, in K shards, or rolling
// over all nodes.
//
// A fan-out job has one owner like any other, and each due time has one untargeted occurrence, the fan-out
// run, which executes no command. Each task is a separate occurrence with its own attempts, results and log.
// It differs from the fan-out run only in its target: the node for a rolling job, or otherwise a task number
// encoded as a node id.
#ifndef PROTO_RECORD_SPREAD_SETTINGS_H
#define PROTO_RECORD_SPREAD_SETTINGS_H

#include "proto/base/ids.h"

enum spread_kind {
    SPREAD_NONE,
    SPREAD_NODES,  // `spread: N`: each task on a different node
    SPREAD_SHARDS, // `spread: shards K`: K tasks, each on whichever node suits best; one node may get several
    SPREAD_ROLLING, // `spread: all` with `rolling`: one task per matching node, in batches
    SPREAD_TASKS,   // `katydid submit`: the tasks of a list (task_list.h), each started when a node has room
};

// Returns true if a run of this kind claims all its tasks when it begins.
static inline bool spread_is_at_once(enum spread_kind kind)
{
    return kind == SPREAD_NODES || kind == SPREAD_SHARDS;
}

enum { SPREAD_COUNT_MAX = 256 };

struct spread {
    enum spread_kind kind;
    uint32_t count; // number of nodes or shards (at least 2) or of listed tasks, or 0 for other kinds
    // Only for rolling jobs:
    uint32_t canary_count;   // number of nodes that run first; any failure among them stops the rollout
    uint32_t batch_count;    // nodes per batch; 1 if this and batch_percent are both 0
    uint32_t batch_percent;  // batch size as a percentage of the nodes, at least one node
    uint64_t wait_ms;        // pause between batches
    uint32_t failed_percent; // stop when more than this percentage of the nodes have failed
};

struct spread_task {
    uint16_t number; // task number from 1, or 0 if not a numbered task
    uint16_t count;
};

bool spread_is_valid(const struct spread *spread);
// Encodes a task's number as a pseudo node id, so that it can be stored in the field that otherwise names a
// run's target node. Returns the zero id for task number 0.
struct node_id spread_target(struct spread_task task);
// Decodes a task's number from a pseudo node id made by spread_target. The number is 0 if `target` is zero or
// a real node id.
struct spread_task spread_task_of(const struct node_id *target);

#endif
