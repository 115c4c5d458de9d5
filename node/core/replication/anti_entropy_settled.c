#include "node/core/replication/anti_entropy_settled.h"

#include "node/ledger/occurrence.h"
#include "proto/base/sorted.h"

#include <stdlib.h>
#include <string.h>

void anti_entropy_settled_deinit(struct anti_entropy_settled *settled)
{
    free(settled->items);
    *settled = (struct anti_entropy_settled){0};
}

static uint64_t name_key(const char *name)
{
    struct hash hash = job_hash_of(name, 0);
    uint64_t key;
    memcpy(&key, hash.b, sizeof key);
    return key;
}

static uint32_t node_key(const struct node_id *id)
{
    uint32_t key;
    memcpy(&key, id->b, sizeof key);
    return key;
}

static int compare_keys(const void *a, const void *b)
{
    uint32_t left = *(const uint32_t *)a, right = *(const uint32_t *)b;
    return (left > right) - (left < right);
}

struct anti_entropy_settled_replicas anti_entropy_settled_replicas_of(const struct owner_rank *rank,
                                                                      bool is_per_node)
{
    struct anti_entropy_settled_replicas replicas = {.is_per_node = is_per_node};
    for (size_t i = 0; i < rank->count; i++)
        replicas.keys[i] = node_key(&rank->nodes[i]);
    qsort(replicas.keys, COUNT_OF(replicas.keys), sizeof replicas.keys[0], compare_keys);
    return replicas;
}

bool anti_entropy_settled_equal(const struct anti_entropy_settled_replicas *a,
                                const struct anti_entropy_settled_replicas *b)
{
    return memcmp(a->keys, b->keys, sizeof a->keys) == 0 && a->is_per_node == b->is_per_node;
}

static bool has_key(const struct anti_entropy_settled_replicas *replicas, uint32_t key)
{
    for (size_t i = 0; i < COUNT_OF(replicas->keys); i++)
        if (replicas->keys[i] == key)
            return true;
    return false;
}

bool anti_entropy_settled_is_replica(const struct anti_entropy_settled_replicas *replicas,
                                     const struct node_id *node)
{
    return replicas->is_per_node || has_key(replicas, node_key(node));
}

static int compare_names(const void *element, const void *key)
{
    const struct anti_entropy_settled_job *job = element;
    uint64_t name = *(const uint64_t *)key;
    return (job->name_key > name) - (job->name_key < name);
}

static bool find(const struct anti_entropy_settled *settled, uint64_t name, size_t *ret_at)
{
    return sorted_find(SORTED(settled->items, settled->count, compare_names), &name, ret_at);
}

bool anti_entropy_settled_has(const struct anti_entropy_settled *settled, const char *job,
                              const struct anti_entropy_settled_replicas *replicas)
{
    size_t at;
    return find(settled, name_key(job), &at) &&
           anti_entropy_settled_equal(&settled->items[at].replicas, replicas);
}

void anti_entropy_settled_add(struct anti_entropy_settled *settled, const char *job,
                              const struct anti_entropy_settled_replicas *replicas)
{
    uint64_t name = name_key(job);
    size_t at;
    if (!find(settled, name, &at))
        (void)SORTED_INSERT(settled->items, settled->count, settled->capacity, at);
    settled->items[at] = (struct anti_entropy_settled_job){name, *replicas};
}

bool anti_entropy_settled_forget_others(struct anti_entropy_settled *settled, const char *job,
                                        const struct anti_entropy_settled_replicas *replicas)
{
    size_t at;
    if (!find(settled, name_key(job), &at) ||
        anti_entropy_settled_equal(&settled->items[at].replicas, replicas))
        return false;
    SORTED_REMOVE(settled->items, settled->count, at);
    return true;
}

bool anti_entropy_settled_forget_of_other(struct anti_entropy_settled *settled, const char *job,
                                          const struct node_id *node)
{
    size_t at;
    if (!find(settled, name_key(job), &at) ||
        anti_entropy_settled_is_replica(&settled->items[at].replicas, node))
        return false;
    SORTED_REMOVE(settled->items, settled->count, at);
    return true;
}

void anti_entropy_settled_forget_node(struct anti_entropy_settled *settled, const struct node_id *self,
                                      const struct node_id *node)
{
    uint32_t own = node_key(self), other = node_key(node);
    size_t kept = 0;
    for (size_t i = 0; i < settled->count; i++) {
        const struct anti_entropy_settled_job job = settled->items[i];
        bool is_affected =
            has_key(&job.replicas, other) || (job.replicas.is_per_node && has_key(&job.replicas, own));
        if (!is_affected)
            settled->items[kept++] = job;
    }
    settled->count = kept;
}
