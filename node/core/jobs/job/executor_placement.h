// executor_placement.h - placement: how a job's owner chooses the node that executes an attempt.
//
// The candidates are the nodes that may run the job and that the owner can reach. If a run request or a task
// of a rollout names specific nodes, only those are candidates. The owner prefers, in this order, a node
// that:
// - can run commands as the job's user;
// - is not suspected of having failed;
// - has not already failed this run (with `retry_on: other`);
// - has the fastest profile;
// - does not keep failing the job (outliers.h), or else failed it longest ago;
// - for a retry: has not failed this run, and is not full of other work;
// - has a free slot;
// - has the fewest other tasks of this run;
// - is the job's preferred node;
// - is the owner itself (except for tasks).
//
// Ties are broken by rendezvous hash. With `spread: N` a node gets at most one task. The job's preferred node
// is treated as having a free slot even when it is busy, and only tasks are moved from its queue to other
// nodes.
//
// Users and failures play no part in ranking owners, on which nodes of all versions must agree.
#ifndef NODE_CORE_JOBS_JOB_EXECUTOR_PLACEMENT_H
#define NODE_CORE_JOBS_JOB_EXECUTOR_PLACEMENT_H

#include "proto/base/ids.h"
#include "proto/reason/reason.h"

struct attempts_row;
struct job;
struct jobs;
struct run_request;

struct placement_request {
    const struct attempts_key *key;
    const struct node_id *declined; // nodes that just declined the attempt; ranked last
    size_t declined_count;
    const struct node_id *unreachable; // live nodes to which the owner has no path; never chosen
    size_t unreachable_count;
    const struct node_id
        *excluded; // never chosen either; if there are any, nor is a node without FEATURES_PROBES
    size_t excluded_count;
    // The owner is busy and wants another node to run the attempt; only nodes with a free slot qualify
    bool is_offload;
};

// Returns true for a command of `exec --any`, which prefers no node, not even its owner.
bool placement_is_any(const struct job *job);
// Returns true if a node must be chosen to execute the attempt, or false if the attempt simply runs on the
// owner.
bool placement_is_needed(const struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                         uint32_t attempt);
// Returns true if the node should not get the attempt, because of its user or its failures, and another node
// may be better. `key` is NULL for a first attempt.
bool placement_avoids(struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                      const struct node_id *node);
// Notes that `node` was chosen for an attempt, and writes to the event log which nodes were avoided.
void placement_commit(struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                      const struct node_id *node);
// Chooses the best node for the attempt. Returns false if no node qualifies.
bool placement_choose(struct jobs *jobs, const struct job *job, const struct placement_request *request,
                      struct node_id *ret_node);
// Returns the reason why no node can be chosen to execute the occurrence.
struct reason placement_explain(const struct jobs *jobs, const struct job *job,
                                const struct placement_request *request);
// Returns the run request behind the occurrence if it names specific nodes, otherwise NULL.
const struct run_request *placement_find_request(const struct jobs *jobs, const struct attempts_key *key);
// Returns false if the occurrence comes from a run request that names specific nodes and `node` is not one of
// them.
bool placement_allows(const struct jobs *jobs, const struct attempts_key *key, const struct node_id *node);
// Returns true if the run repeats one that has already succeeded for `id`, which is a task's target or a
// node.
bool placement_is_done(const struct jobs *jobs, const struct attempts_key *key, const struct node_id *id);

// Chooses a node for the attempt. Returns false unless there is one that can be the job's user.
bool placement_find_account(struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                            struct node_id *ret_node);
// Returns true if the owner must ask again about the open attempt: its executor lacks the job's user, and
// either another node can run it, or it is of an earlier epoch and so is not sent again.
bool placement_is_declined(struct jobs *jobs, const struct job *job, const struct attempts_row *due);

#endif
