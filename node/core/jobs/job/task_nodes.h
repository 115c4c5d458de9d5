// task_nodes.h - the nodes that owe a task in a run of a `spread: all` job.
//
// They are the nodes that the job selected when the event, run request or upstream result arose, and that it
// still selects. The answer depends only on signed records, so a node and the job's replicas agree on it.
// All times are wall times in ms, and the job must have a definition.
#ifndef NODE_CORE_JOBS_JOB_TASK_NODES_H
#define NODE_CORE_JOBS_JOB_TASK_NODES_H

#include "proto/reason/reason.h"

#include <stdint.h>

struct directory_node;
struct job;
struct jobs;
struct node_id;

// How long a run still waits for the task of a node that was removed from the job, in case that was a mistake
enum { TASK_NODES_GRACE_MS = 5 * 60 * 1000 };

// Returns true if `node` had joined by `at_ms`, and the job's selection of that time matches the labels that
// the node had then.
bool task_nodes_include(const struct jobs *jobs, const struct job *job, int64_t at_ms,
                        const struct directory_node *node);
// The same for this node. Returns true for a job that does not run on every node.
bool task_nodes_include_self(const struct jobs *jobs, const struct job *job, int64_t at_ms);
// Returns true if the job selects the node now, and the node has not left the fleet or been replaced.
bool task_nodes_is_current(const struct jobs *jobs, const struct job *job, const struct node_id *id);
// Returns true if the job does not select the node now, and did not at `since_ms`. A node that this one does
// not know counts as selected.
bool task_nodes_is_removed(const struct jobs *jobs, const struct job *job, const struct node_id *id,
                           int64_t since_ms);
// Like jobs_next_node(), but omits the nodes that were added after `at_ms`.
const struct directory_node *task_nodes_next(const struct jobs *jobs, const struct job *job, int64_t at_ms,
                                             const struct directory_node *last);
// Returns true if none of those nodes is left, and a run without a record has therefore not started. A node
// whose history was purged later may have run it.
bool task_nodes_are_gone(const struct jobs *jobs, const struct job *job, int64_t at_ms);
// Returns true if the cause from `at_ms` has moved to the peers that an edit has put in place of all its
// nodes: its run began after that edit, at `began_ms`, and `starter`, a node that has a task in it, is a new
// one.
bool task_nodes_have_moved(const struct jobs *jobs, const struct job *job, int64_t at_ms, int64_t began_ms,
                           const struct node_id *starter);
// Returns true if every node that the job selected at `at_ms` has been offline since before then, and is no
// longer selected. Returns false on a worker, which does not know all nodes.
bool task_nodes_are_stranded(const struct jobs *jobs, const struct job *job, int64_t at_ms);

enum task_nodes_fate {
    TASK_NODES_TAKEN,     // one of its nodes is left, or has got as far as a later cause
    TASK_NODES_UNDECIDED, // its nodes were removed less than TASK_NODES_GRACE_MS ago
    // No node will start it, so it needs a record unless it has one:
    TASK_NODES_STRANDED,  // see task_nodes_are_stranded()
    TASK_NODES_ABANDONED, // its nodes have given it up
};
// Returns what has become of a webhook request from `at_ms`, as far as this replica knows. Each node takes a
// job's requests in order.
enum task_nodes_fate task_nodes_judge(const struct jobs *jobs, const struct job *job, int64_t at_ms);

// Returns a number that changes with the job's nodes or their selection, and is 0 while there is no node.
uint64_t task_nodes_tag(const struct jobs *jobs, const struct job *job);
// Returns the reason for a run that no node owes a task in: the job matches no node, or only other ones.
struct reason task_nodes_explain(const struct jobs *jobs, const struct job *job);

#endif
