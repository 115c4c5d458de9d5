// anti_entropy_settled.h - the set of jobs whose replicas are known to have all of our records.
//
// A job is in sync only for the replicas that it had at the time; if they change, it must be compared again.
// Names and nodes are stored as short hashes, 24 bytes per job. A collision at worst delays a comparison
// until the next change.
#ifndef NODE_CORE_REPLICATION_ANTI_ENTROPY_SETTLED_H
#define NODE_CORE_REPLICATION_ANTI_ENTROPY_SETTLED_H

#include "node/core/job/owner.h"

struct anti_entropy_settled_replicas {  // a job's replicas, which may include this node
    uint32_t keys[OWNER_REPLICA_COUNT]; // node id prefixes in ascending order; 0 for an unused slot
    bool is_per_node;                   // per-node job: every node writes records of it
};

struct anti_entropy_settled_job {
    uint64_t name_key;
    struct anti_entropy_settled_replicas replicas;
};

struct anti_entropy_settled {
    struct anti_entropy_settled_job *items; // owned, sorted by name_key
    size_t count, capacity;
};

void anti_entropy_settled_deinit(struct anti_entropy_settled *settled);

struct anti_entropy_settled_replicas anti_entropy_settled_replicas_of(const struct owner_rank *rank,
                                                                      bool is_per_node);
bool anti_entropy_settled_equal(const struct anti_entropy_settled_replicas *a,
                                const struct anti_entropy_settled_replicas *b);
// Returns true if the node is one of these replicas. For a per-node job, every node is.
bool anti_entropy_settled_is_replica(const struct anti_entropy_settled_replicas *replicas,
                                     const struct node_id *node);

// Returns true if the job is marked as in sync with exactly these replicas.
bool anti_entropy_settled_has(const struct anti_entropy_settled *settled, const char *job,
                              const struct anti_entropy_settled_replicas *replicas);
void anti_entropy_settled_add(struct anti_entropy_settled *settled, const char *job,
                              const struct anti_entropy_settled_replicas *replicas);
// Removes the job if it was synced with a different set of replicas. Returns true if it was removed.
bool anti_entropy_settled_forget_others(struct anti_entropy_settled *settled, const char *job,
                                        const struct anti_entropy_settled_replicas *replicas);
// Removes the job if `node` is not one of the replicas that it was synced with. Returns true if it was
// removed.
bool anti_entropy_settled_forget_of_other(struct anti_entropy_settled *settled, const char *job,
                                          const struct node_id *node);
// Removes the jobs that `node` replicates. Also removes the per-node jobs that `self` replicates, because we
// may hold the only copy of a record from `node`.
void anti_entropy_settled_forget_node(struct anti_entropy_settled *settled, const struct node_id *self,
                                      const struct node_id *node);

#endif
