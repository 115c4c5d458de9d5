#include "node/core/scheduling/ownership/takeover.h"

#include "crdt/table_job_merge.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "proto/base/sorted_array.h"

#include <stdio.h>
#include <string.h>

#define MODULE takeover

// --- persistence ---

void takeover_write_promise(struct takeovers *takeovers, const struct job *job)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    buffer_add_u64(&value, job->incarnation);
    buffer_add_u64(&value, job->ownership.promised.number);
    buffer_add(&value, job->ownership.promised.node.b, sizeof job->ownership.promised.node.b);
    outbox_write_job_meta(&takeovers->self->outbox, "epoch/", job->name, buffer_view(&value));
}

// Keeps in memory an acknowledged epoch that was loaded from disk for a job that is not in the job table.
// This happens if the disk was full and stored the epoch but not the job's definition, which peers will send
// again.
static void hold_promise(struct takeovers *takeovers, const char *name, const struct takeover_promise *loaded)
{
    size_t at;
    if (sorted_find(SORTED(takeovers->promises, takeovers->promise_count, sorted_by_text), name, &at))
        return;
    struct takeover_promise *promise =
        SORTED_INSERT(takeovers->promises, takeovers->promise_count, takeovers->promise_capacity, at);
    *promise = *loaded;
    snprintf(promise->job, sizeof promise->job, "%s", name);
}

void takeover_forget(struct takeovers *takeovers, const struct job *job)
{
    const struct table_job *row = jobs_row(takeovers->jobs, job->name);
    const struct takeover_promise promise = {.incarnation = job->incarnation,
                                             .epoch = job->ownership.promised};
    if (!promise.epoch.number)
        return;
    // If a revocation has voided the job, another key's definition of the same incarnation may follow.
    if (row && row->record_count && row->incarnation < job->incarnation)
        hold_promise(takeovers, job->name, &promise);
    else
        outbox_write_job_meta(&takeovers->self->outbox, "epoch/", job->name, (struct bytes){0});
}

// Marks the deferred takeover requests that were waiting for this job's definition, so that only those need
// to be rechecked.
static void mark_arrived(struct takeovers *takeovers, const char *name)
{
    for (size_t i = 0; i < takeovers->waiting_count; i++)
        if (strcmp(takeovers->waiting[i].request.job, name) == 0)
            takeovers->has_arrivals = takeovers->waiting[i].has_job = true;
}

void takeover_restore(struct takeovers *takeovers, struct job *job)
{
    size_t at;
    owner_state_init(job, &(struct ledger_epoch){0});
    if (job->takeover)
        OWN(job, takeover)->unseen_ms = 0;
    mark_arrived(takeovers, job->name);
    if (!sorted_find(SORTED(takeovers->promises, takeovers->promise_count, sorted_by_text), job->name, &at))
        return;
    if (takeovers->promises[at].incarnation == job->incarnation)
        owner_state_init(job, &takeovers->promises[at].epoch);
    if (takeovers->promises[at].incarnation <= job->incarnation)
        SORTED_REMOVE(takeovers->promises, takeovers->promise_count, at);
}

void takeover_load(struct takeovers *takeovers, const char *key, struct bytes value)
{
    const char *name = key + strlen("epoch/");
    const struct table_job *row = jobs_row(takeovers->jobs, name);
    struct job *job = jobs_find(takeovers->jobs, name);
    struct takeover_promise promise = {0};
    struct reader reader = reader_of(value);
    promise.incarnation = reader_u64(&reader);
    promise.epoch.number = reader_u64(&reader);
    reader_copy(&reader, promise.epoch.node.b, sizeof promise.epoch.node.b);
    if (!reader_is_done(&reader))
        return;
    if (row && row->incarnation > promise.incarnation)
        outbox_write_job_meta(&takeovers->self->outbox, "epoch/", name, (struct bytes){0});
    else if (!job || job->incarnation != promise.incarnation)
        hold_promise(takeovers, name, &promise);
    else
        owner_state_observe(job, &promise.epoch);
}

// --- deciding whether a candidate may take over ---

static bool is_alive(const struct takeovers *takeovers, const struct node_id *owner)
{
    return !node_id_is_zero(owner) &&
           (node_id_equal(owner, &takeovers->self->id) || !fleet_is_offline(takeovers->fleet, owner));
}

static bool ranks_first(struct takeovers *takeovers, const struct job *job, const struct node_id *node)
{
    struct owner_rank rank;
    owner_rank(takeovers->jobs, job, NULL, 0, &rank);
    return rank.count && node_id_equal(&rank.nodes[0], node);
}

static bool has_expired(const struct takeovers *takeovers, const struct job_early_takeover *early)
{
    return takeovers->self->now_ms - early->since_ms >= TAKEOVER_EARLY_AGAIN_MS;
}

// Returns the counter of how often `candidate` has taken the job over without ranking first, allocating one
// if needed. Returns NULL if all counters are in use for other nodes.
static struct job_early_takeover *find_early(const struct takeovers *takeovers, struct job *job,
                                             const struct node_id *candidate)
{
    struct job_early_takeover *found = NULL;
    if (!jobs_takeover(job)->early)
        ON_DEMAND(OWN(job, takeover))->early = base_alloc(JOBS_EARLY_MAX, sizeof *found);
    for (size_t i = 0; i < JOBS_EARLY_MAX; i++) {
        struct job_early_takeover *early = &jobs_takeover(job)->early[i];
        if (early->count && !has_expired(takeovers, early) && node_id_equal(&early->id, candidate))
            return early;
        if (!early->count || has_expired(takeovers, early))
            found = early;
    }
    if (found)
        *found = (struct job_early_takeover){.id = *candidate, .since_ms = takeovers->self->now_ms};
    return found;
}

bool takeover_is_allowed(struct takeovers *takeovers, struct job *job, const struct node_id *candidate)
{
    const struct node_id *owner = &job->ownership.promised.node;
    enum fleet_state state = fleet_state_of(takeovers->fleet, candidate);
    // A node that is suspected or considered dead may not take over until gossip shows it alive
    if (state == FLEET_SUSPECT || state == FLEET_DEAD)
        return false;
    if (!is_alive(takeovers, owner) || node_id_equal(owner, candidate) ||
        ranks_first(takeovers, job, candidate))
        return true;
    if (!fleet_may_own(takeovers->fleet, candidate)) // the candidate has not announced that it accepts work
        return false;
    struct job_early_takeover *early = find_early(takeovers, job, candidate);
    if (!early || takeovers->self->now_ms - early->since_ms >= TAKEOVER_EARLY_MS ||
        early->count >= TAKEOVER_EARLY_COUNT_MAX)
        return false;
    early->count++;
    return true;
}

void takeover_note_epoch(struct takeovers *takeovers, struct job *job, const struct ledger_epoch *epoch)
{
    const struct node_id *owner = &job->ownership.promised.node;
    bool is_same_owner = node_id_is_zero(owner) || node_id_equal(owner, &epoch->node);
    if (ledger_epoch_compare(epoch, &job->ownership.promised) <= 0 ||
        epoch->number - job->ownership.promised.number > TAKEOVER_CLAIM_LEAP_MAX ||
        job->ownership.role == OWNER_STATE_OWNER)
        return;
    if (!is_same_owner && !(takeovers->self->is_ready &&
                            (!is_alive(takeovers, owner) || ranks_first(takeovers, job, &epoch->node))))
        return;
    if (job->ownership.is_executor) // rule 8; the takeover request of this epoch may arrive only later
        takeover_drop(takeovers, job);
    owner_state_observe(job, epoch);
}

// Withdraws this node's acknowledgement of takeovers by nodes that have been expelled. The epoch number is
// not reset, so a lower epoch is never accepted again.
void takeover_recheck(struct takeovers *takeovers)
{
    for (size_t i = 0; i < takeovers->jobs->count; i++) {
        struct job *job = takeovers->jobs->items[i];
        if (fleet_is_expelled(takeovers->fleet, &job->ownership.promised.node))
            owner_state_revoke(job);
    }
}
