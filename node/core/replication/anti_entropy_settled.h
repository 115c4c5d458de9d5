// anti_entropy_settled.h - the jobs of which no keeper lacks anything, as far as this node knows.
//
// A job counts as settled under the keepers it had then; under others it has to be compared again. Names and
// nodes are told apart by a few bytes of their hashes: 24 bytes a job. That two are mixed up, at worst,
// delays a comparison until the next change.
#ifndef NODE_CORE_REPLICATION_ANTI_ENTROPY_SETTLED_H
#define NODE_CORE_REPLICATION_ANTI_ENTROPY_SETTLED_H

#include "node/core/job/owner.h"

struct anti_entropy_settled_keepers {  // of a job, this node too
    uint32_t keys[OWNER_KEEPER_COUNT]; // ascending; 0: none
    bool is_each;                      // every node writes about it
};

struct anti_entropy_settled_job {
    uint64_t name_key;
    struct anti_entropy_settled_keepers keepers;
};

struct anti_entropy_settled {
    struct anti_entropy_settled_job *items; // owned, by name
    size_t count, capacity;
};

void anti_entropy_settled_deinit(struct anti_entropy_settled *settled);

struct anti_entropy_settled_keepers anti_entropy_settled_keepers_of(const struct owner_rank *rank,
                                                                    bool is_each);
bool anti_entropy_settled_equal(const struct anti_entropy_settled_keepers *a,
                                const struct anti_entropy_settled_keepers *b);
// Is the node one of them? Of a job that each node sees to itself all are.
bool anti_entropy_settled_is_keeper(const struct anti_entropy_settled_keepers *keepers,
                                    const struct node_id *node);

// Under these keepers?
bool anti_entropy_settled_has(const struct anti_entropy_settled *settled, const char *job,
                              const struct anti_entropy_settled_keepers *keepers);
void anti_entropy_settled_add(struct anti_entropy_settled *settled, const char *job,
                              const struct anti_entropy_settled_keepers *keepers);
// Forgets the job unless it was settled under these. False: it was not settled under others.
bool anti_entropy_settled_forget_others(struct anti_entropy_settled *settled, const char *job,
                                        const struct anti_entropy_settled_keepers *keepers);
// Forgets the job unless the node is one of those it was settled under. False: nothing was forgotten.
bool anti_entropy_settled_forget_of_other(struct anti_entropy_settled *settled, const char *job,
                                          const struct node_id *node);
// Forgets the jobs that the node keeps; and of those that each node sees to itself, the ones that this node
// keeps: it alone may have what the other has not told the rest.
void anti_entropy_settled_forget_node(struct anti_entropy_settled *settled, const struct node_id *self,
                                      const struct node_id *node);

#endif
