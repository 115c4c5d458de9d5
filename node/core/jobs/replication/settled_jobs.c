#include "node/core/jobs/replication/settled_jobs.h"

#include "node/ledger/occurrence_id.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

void settled_jobs_deinit(struct settled_jobs *settled)
{
    free(settled->items);
    *settled = (struct settled_jobs){0};
}

static uint64_t name_key(const char *name)
{
    struct hash hash = job_hash_of(name, 0);
    return bytes_load(hash.b, sizeof(uint64_t));
}

static uint32_t node_key(const struct node_id *id)
{
    return (uint32_t)bytes_load(id->b, sizeof(uint32_t));
}

static int compare_keys(const void *a, const void *b)
{
    return ORDER_OF(*(const uint32_t *)a, *(const uint32_t *)b);
}

struct settled_replicas settled_replicas_of(const struct owner_rank *rank, bool is_per_node)
{
    struct settled_replicas replicas = {.is_per_node = is_per_node};
    for (size_t i = 0; i < rank->count; i++)
        replicas.keys[i] = node_key(&rank->nodes[i]);
    qsort(replicas.keys, COUNT_OF(replicas.keys), sizeof replicas.keys[0], compare_keys);
    return replicas;
}

bool settled_replicas_equal(const struct settled_replicas *a, const struct settled_replicas *b)
{
    return memcmp(a->keys, b->keys, sizeof a->keys) == 0 && a->is_per_node == b->is_per_node;
}

bool settled_replicas_has(const struct settled_replicas *replicas, const struct node_id *node)
{
    for (size_t i = 0; i < COUNT_OF(replicas->keys); i++)
        if (replicas->keys[i] == node_key(node))
            return true;
    return false;
}

bool settled_replicas_expect(const struct settled_replicas *replicas, const struct node_id *signer)
{
    return replicas->is_per_node || settled_replicas_has(replicas, signer);
}

static bool find(const struct settled_jobs *settled, uint64_t name, size_t *ret_at)
{
    return sorted_find(SORTED(settled->items, settled->count, sorted_by_int64), &name, ret_at);
}

struct settled_job *settled_jobs_find(const struct settled_jobs *settled, const char *job)
{
    size_t at;
    return find(settled, name_key(job), &at) ? &settled->items[at] : NULL;
}

static uint32_t stand_ins_key(const struct settled_replicas *replicas)
{
    uint32_t key = 0;
    for (size_t i = 0; i < COUNT_OF(replicas->keys); i++)
        key ^= replicas->keys[i];
    return key | 1;
}

bool settled_jobs_has(const struct settled_jobs *settled, const char *job,
                      const struct settled_replicas *replicas)
{
    const struct settled_job *found = settled_jobs_find(settled, job);
    if (found && settled_replicas_equal(&found->replicas, replicas))
        return !found->stale_ms;
    return found && found->stand_ins == stand_ins_key(replicas);
}

void settled_jobs_add(struct settled_jobs *settled, const char *job, const struct settled_replicas *replicas)
{
    uint64_t name = name_key(job);
    size_t at;
    if (!find(settled, name, &at))
        (void)SORTED_INSERT(settled->items, settled->count, settled->capacity, at);
    settled->items[at] = (struct settled_job){.name_key = name, .replicas = *replicas};
}

void settled_jobs_remove(struct settled_jobs *settled, const char *job)
{
    size_t at;
    if (find(settled, name_key(job), &at))
        SORTED_REMOVE(settled->items, settled->count, at);
}

void settled_jobs_add_recent(struct settled_jobs *settled, const char *job,
                             const struct settled_replicas *replicas)
{
    struct settled_job *found = settled_jobs_find(settled, job);
    if (found && settled_replicas_equal(&found->replicas, replicas))
        settled_jobs_add(settled, job, replicas);
    else if (found)
        found->stand_ins = stand_ins_key(replicas);
}

static void mark_stale(struct settled_job *job, int64_t since_ms)
{
    job->stale_ms = MAX_OF(job->stale_ms ? MIN_OF(job->stale_ms, since_ms) : since_ms, 1);
    job->stand_ins = 0;
}

bool settled_jobs_mark_moved(struct settled_jobs *settled, const char *job,
                             const struct settled_replicas *replicas, int64_t since_ms)
{
    struct settled_job *found = settled_jobs_find(settled, job);
    if (!found || found->stand_ins == stand_ins_key(replicas))
        return false;
    if (settled_replicas_equal(&found->replicas, replicas)) {
        found->stand_ins = 0; // they do not receive this record
        return false;
    }
    mark_stale(found, since_ms);
    return true;
}

bool settled_jobs_mark_foreign(struct settled_jobs *settled, const char *job, const struct node_id *node,
                               int64_t since_ms)
{
    struct settled_job *found = settled_jobs_find(settled, job);
    if (!found || settled_replicas_expect(&found->replicas, node))
        return false;
    mark_stale(found, since_ms);
    return true;
}

void settled_jobs_drop_node(struct settled_jobs *settled, const struct node_id *self,
                            const struct node_id *node)
{
    size_t kept = 0;
    for (size_t i = 0; i < settled->count; i++) {
        struct settled_job job = settled->items[i];
        job.stand_ins = 0;
        bool is_affected =
            settled_replicas_has(&job.replicas, node) ||
            (job.replicas.is_per_node && (job.stale_ms || settled_replicas_has(&job.replicas, self)));
        if (!is_affected)
            settled->items[kept++] = job;
    }
    settled->count = kept;
}
