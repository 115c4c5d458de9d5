// owner_ranking.h - owner selection: ranks nodes to choose a job's owner and the replicas of its records.
//
// The owner is chosen by rendezvous hashing among the nodes that may run the job, so all nodes with the same
// view of the membership agree. The node that ranks first must still complete a takeover before it acts
// (ownership/takeover.h). Until then the previous owner keeps the job, so no due time is lost in a planned
// move. A job's preferred node ranks ahead of all equally eligible nodes. When it comes back online, though,
// it must wait as long as any other node before it may own jobs again.
//
// Among equally eligible nodes that are not preferred, a faster profile ranks first. A metered node is not
// made the third replica behind two faster ones, because it would pay for every run of every job.
//
// A worker is ranked only for a job that is pinned to it. While a worker can run any other job, all peers are
// eligible to own that job; those that can run it themselves rank first.
#ifndef NODE_CORE_JOBS_JOB_OWNER_RANKING_H
#define NODE_CORE_JOBS_JOB_OWNER_RANKING_H

#include "node/core/jobs/job/owner_view_cache.h"
#include "proto/base/ids.h"
#include "proto/reason/reason.h"

struct job;
struct jobs;
struct jobs_reach;

enum {
    OWNER_REPLICA_COUNT = 3, // replication factor R: the owner and the next two nodes store the records
    // A peer that is first seen within this time after our own start is assumed to have been online all
    // along, so it need not wait before it may own jobs
    OWNER_SETTLE_MS = 5000,
    // Maximum (job, node) rendezvous scores computed per event loop step; a few ms on a small machine
    OWNER_STEP_SCORES = BOUND(4096, 32),
    // Fixed cost of ranking one job, expressed as a number of rendezvous score computations
    OWNER_JOB_SCORES = 4,
    // Budget of rendezvous score computations per ms, which takes about a tenth of a machine's CPU time
    OWNER_SCORES_PER_MS = 250,
    // Cost per node of hashing the membership view, expressed as a number of score computations
    OWNER_HASH_SCORES = 100,
    OWNER_DELAY_MS_MAX = 1000,
    OWNER_RECHECK_MS = 3000, // delay, plus up to 1 s of jitter, before re-ranking a job that was taken over
};

struct owner_rank {
    struct node_id nodes[OWNER_REPLICA_COUNT]; // the job's replicas in rank order; the first is the owner
    size_t count;
    bool none_eligible; // there are replicas, but none of them may run the job
};

// FIFO queue of jobs whose owner must be recomputed. A membership change queues all jobs, so the work is
// spread over steps to keep this node responsive to probes. A queued job keeps its current owner, which is
// safe because ownership changes only through a takeover.
struct owners {
    uint32_t *queue; // owned; job indexes, valid from `next` to `end`
    size_t next, end, capacity;
    struct hash fingerprint; // fingerprint of the membership view at the last check
    uint64_t next_ms;        // earliest monotonic time at which membership changes are checked again
    struct owner_view view, peers;
    struct node_id *workers; // owned; by job index, the worker that could last run the job. Only a hint.
    size_t worker_count, worker_capacity;
};

// Computes the job's owner and replicas in this node's view, ignoring the nodes in `without`.
void owner_rank(struct jobs *jobs, const struct job *job, const struct node_id *without, size_t without_count,
                struct owner_rank *ret_rank);
// Returns true if an eligible node ranks ahead of this one. Much cheaper than owner_rank().
bool owner_is_another(struct jobs *jobs, const struct job *job);
// True if this node is one of the replicas that store the job's records
bool owner_is_replica(struct jobs *jobs, const struct job *job);
// Returns true if `node` should own the job. Much cheaper than owner_rank().
bool owner_is(struct jobs *jobs, const struct job *job, const struct owner_view_node *node);
// Returns true if `node` is currently eligible to run the job.
bool owner_may_run(const struct job *job, const struct jobs_reach *reach, const struct owner_view_node *node);
// Returns true if the node may hold records of the job, because it would be a replica if no node were dead,
// or because it is a worker that runs the job.
bool owner_may_store(const struct jobs *jobs, const struct job *job, const struct node_id *id);

// Returns true if the job does not need a clock, or the node's clock is trusted and accurate enough for it.
bool owner_trusts_clock(const struct jobs *jobs, const struct job *job, const struct node_id *id);
// Returns true if the node knows the job's time zone, which is required to own the job.
bool owner_knows_zone(const struct jobs *jobs, const struct job *job, const struct node_id *id);
// Returns the reason why the clock on node `id` disqualifies that node from owning the job. `name` is the
// node name to show in the text.
struct reason owner_explain_clock(const struct jobs *jobs, const struct job *job, const struct node_id *id,
                                  const char *name);
// Returns why no node may run the job: one clause per node, for the first four nodes.
struct reason owner_explain(const struct jobs *jobs, const struct job *job);

void owners_deinit(struct owners *owners);
// Queues the job for re-ranking unless it is already queued. owner_all() (ownership/owner_update.h) does this
// for all jobs and also processes the queue.
void owner_enqueue(struct jobs *jobs, struct job *job);
// Removes the first job from the queue, which must not be empty. Returns NULL if that job has been deleted.
struct job *owner_dequeue(struct jobs *jobs);
bool owner_has_work(const struct jobs *jobs); // true if any job is queued for re-ranking
// Schedules the job's owner to be recomputed in a few seconds. Called after another node has taken the job
// over, or has reported records that this node did not have.
void owner_recheck_later(struct jobs *jobs, struct job *job);
void owner_cancel_recheck(struct job *job); // undoes owner_recheck_later()
// Returns the number of online nodes that run the job, or 0 unless it runs on every matching node.
size_t owner_count_online(struct jobs *jobs, const struct job *job);
enum { OWNER_FEW_NODES_MAX = BOUND(64, 4) }; // beyond this, a job's nodes spare its replicas

#endif
