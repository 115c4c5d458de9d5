// settled_jobs.h - the set of jobs whose replicas are known to have all of our records.
//
// A job is in sync only for the replicas that it had at the time. If records are written for other replicas,
// or arrive from a node that is not one, the job becomes "stale": its older history is still in sync with
// those replicas, but the recent part must be compared again. Names and nodes are stored as short hashes, 40
// bytes per job. A collision at worst delays a comparison until the next change.
#ifndef NODE_CORE_JOBS_REPLICATION_SETTLED_JOBS_H
#define NODE_CORE_JOBS_REPLICATION_SETTLED_JOBS_H

#include "node/core/jobs/job/owner_ranking.h"

struct settled_replicas {               // a job's replicas, which may include this node
    uint32_t keys[OWNER_REPLICA_COUNT]; // node id prefixes in ascending order; 0 for an unused slot
    bool is_per_node;                   // the job runs on every node, so every node writes records of it
};

struct settled_job {
    uint64_t name_key; // must be the first member, for sorted_by_int64()
    struct settled_replicas replicas;
    uint32_t stand_ins; // hash of other replicas that have the recent history, or 0
    int64_t stale_ms;   // wall time from which `replicas` may lack records, or 0 if they have all
};

struct settled_jobs {
    struct settled_job *items; // owned, sorted by name_key
    size_t count, capacity;
};

void settled_jobs_deinit(struct settled_jobs *settled);

struct settled_replicas settled_replicas_of(const struct owner_rank *rank, bool is_per_node);
bool settled_replicas_equal(const struct settled_replicas *a, const struct settled_replicas *b);
// Returns true if the node is one of these replicas.
bool settled_replicas_has(const struct settled_replicas *replicas, const struct node_id *node);
// Returns true if `signer` itself keeps its records in sync with these replicas: it is one of them, or the
// job runs on every node.
bool settled_replicas_expect(const struct settled_replicas *replicas, const struct node_id *signer);

// Returns the job's entry, or NULL if it was never in sync. The pointer is valid until the set changes.
struct settled_job *settled_jobs_find(const struct settled_jobs *settled, const char *job);
// Returns true if this node's records are in sync with these replicas: all of them, or, for stand-ins, the
// recent ones.
bool settled_jobs_has(const struct settled_jobs *settled, const char *job,
                      const struct settled_replicas *replicas);
void settled_jobs_add(struct settled_jobs *settled, const char *job, const struct settled_replicas *replicas);
void settled_jobs_remove(struct settled_jobs *settled, const char *job);
// Notes that these replicas have the job's recent history. They are stand-ins unless they have the rest too.
void settled_jobs_add_recent(struct settled_jobs *settled, const char *job,
                             const struct settled_replicas *replicas);
// Marks the job as stale from wall time `since_ms` on if it was synced with other replicas than the given
// ones. Returns true if it must be compared again.
bool settled_jobs_mark_moved(struct settled_jobs *settled, const char *job,
                             const struct settled_replicas *replicas, int64_t since_ms);
// Marks the job as stale from wall time `since_ms` on if `node` is not one of the replicas that it was synced
// with. Returns true if it must be compared again.
bool settled_jobs_mark_foreign(struct settled_jobs *settled, const char *job, const struct node_id *node,
                               int64_t since_ms);
// Marks the jobs for which `node` is a replica as no longer in sync. Does the same for jobs that run on every
// node and for which this node (`self`) is a replica or may be a stand-in, because this node may have the
// only copy of a record that `node` wrote. Stand-ins are forgotten, since `node` may be one.
void settled_jobs_drop_node(struct settled_jobs *settled, const struct node_id *self,
                            const struct node_id *node);

#endif
