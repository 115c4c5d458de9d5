#include "node/core/jobs/causes/completion_delivery.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/jobs/replication/replication.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

struct holders {
    struct node_id *ids; // owned
    size_t count, capacity;
};

bool completions_may_go_to(const struct jobs *jobs, const struct job *job, const struct node_id *node)
{
    return !fleet_is_worker(jobs->fleet, node) ||
           (job->row && table_job_is_runnable(job->row) && !job->spec.is_signer_expired);
}

// Adds the job's owner and replicas to `holders` and, for a per-node job, every node that runs it.
static void add_holders_of(struct trigger_sources *sources, const struct job *job, struct holders *holders)
{
    struct node_id replicas[REPLICATION_HOLDER_MAX];
    size_t count = replication_find_holders(sources->ledger, job->name, replicas);
    for (size_t i = 0; i < count; i++)
        if (completions_may_go_to(sources->jobs, job, &replicas[i]))
            SORTED_GET_NODE(holders->ids, holders->count, holders->capacity, &replicas[i]);
    for (const struct directory_node *node = NULL;
         job->spec.is_per_node && (node = directory_next(&sources->self->directory, node));)
        if (!node->is_revoked && fleet_is_counted(sources->fleet, &node->id) &&
            jobs_runs_on(sources->jobs, job, &node->id) &&
            completions_may_go_to(sources->jobs, job, &node->id) &&
            !node_id_equal(&node->id, &sources->self->id))
            SORTED_GET_NODE(holders->ids, holders->count, holders->capacity, &node->id);
}

// Lists the nodes that must receive the record because a job that depends on one of its items is theirs.
static struct holders find_holders(struct trigger_sources *sources, const struct hash *record)
{
    const struct completions *store = &sources->completions;
    struct holders holders = {0};
    bool is_final = false;
    AUTO_FREE bool *is_added = base_alloc(store->downstream_count + 1, sizeof *is_added);
    for (size_t k = 0; k < store->count; k++) {
        const struct completions_item *item = store->items[k];
        if (!hash_equal(&item->record, record))
            continue;
        is_final |= completions_is_final(sources, item);
        NAME_INDEX_FOR_EACH (i, &store->index, item->occurrence.job) {
            if (is_added[i] || run_target_of(&item->occurrence.target) != RUN_ANY_NODE ||
                !completions_is_wanted(sources, &store->downstreams[i], item))
                continue;
            is_added[i] = true;
            add_holders_of(sources, store->downstreams[i].job, &holders);
        }
    }
    // An attached worker takes every result for final, since it may lack the job's retry policy.
    for (size_t i = is_final ? 0 : holders.count; i-- > 0;)
        if (fleet_is_attached(sources->fleet, &holders.ids[i]))
            holders.ids[i] = holders.ids[--holders.count];
    return holders;
}

// Returns a value that changes when one of the nodes is replaced or restarts.
static uint64_t fingerprint_of(const struct trigger_sources *sources, const struct holders *holders)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < holders->count; i++) {
        const struct members_node *member = gossip_find(sources->fleet->gossip, &holders->ids[i]);
        sum += (bytes_load(holders->ids[i].b, 8) | 1) * (1 + (member ? member->generation : 0));
    }
    return sum;
}

void completions_offer(struct trigger_sources *sources, const struct hash *record, struct bytes envelope)
{
    const struct completions *store = &sources->completions;
    struct holders holders = find_holders(sources, record);
    uint64_t fingerprint = fingerprint_of(sources, &holders);
    bool is_new = false;
    for (size_t i = 0; holders.count && i < store->count; i++) {
        if (!hash_equal(&store->items[i]->record, record))
            continue;
        is_new |= store->items[i]->offered != fingerprint;
        store->items[i]->offered = fingerprint;
    }
    if (is_new)
        replication_record_at(sources->ledger, record, envelope, holders.ids, holders.count);
    free(holders.ids);
}

uint64_t completions_hand_over(struct trigger_sources *sources, const struct job *job, struct bytes proof)
{
    struct event_row row = {0};
    struct holders holders = {0};
    uint64_t sum = 0;
    add_holders_of(sources, job, &holders);
    for (size_t i = 0; i < holders.count; i++)
        sum += bytes_load(holders.ids[i].b, 8);
    (void)completions_read_proof(&(struct reader){.rest = proof}, &row);
    if (holders.count && proof.size)
        replication_record_at(sources->ledger, &row.record, row.envelope, holders.ids, holders.count);
    free(holders.ids);
    return sum;
}

void completions_offer_again(struct trigger_sources *sources, const struct job *job)
{
    const struct completions *store = &sources->completions;
    completions_refresh(sources);
    for (size_t i = 0; i < store->count; i++) {
        const struct completions_item *item = store->items[i];
        if (item->result.ended_ms > sources->self->wall_ms - COMPLETIONS_WINDOW_MS &&
            strcmp(item->occurrence.job, job->name) == 0)
            completions_offer(sources, &item->record, buffer_view(&item->envelope));
    }
}

int64_t completions_resend_window_ms(struct trigger_sources *sources, const char *upstream,
                                     const struct node_id *node)
{
    const struct completions *store = &sources->completions;
    int64_t window_ms = 0;
    completions_refresh(sources);
    NAME_INDEX_FOR_EACH (i, &store->index, upstream) {
        const struct completions_downstream *downstream = &store->downstreams[i];
        const struct job *job = downstream->job;
        if (!job->spec.is_per_node ||
            !completions_follows(downstream, upstream, completions_is_hook(sources, upstream)) ||
            !jobs_runs_on(sources->jobs, job, node))
            continue;
        // Only the last result of a join must be within the window
        window_ms = MAX_OF(window_ms, job->triggers[downstream->trigger].join
                                          ? LIMIT_WALL_MS_MAX
                                          : completions_window_ms(sources->jobs, job));
    }
    return window_ms;
}

// Returns true if the job could run on workers at wall time `at_ms`. Only then were the records of its
// upstream jobs written for workers to read (run/ledger_flush.c).
static bool allowed_workers(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    return at_ms >= stamp_wall_ms(jobs_definition(jobs, job)->nodes_since) ||
           (run_version_init_at(&version, jobs, job, at_ms) &&
            at_ms >= stamp_wall_ms(version.definition->nodes_since) &&
            definition_allows_workers(version.definition));
}

static bool bears_on_task(const struct trigger_sources *sources, const struct completions_item *item,
                          const struct directory_node *node)
{
    const struct completions *store = &sources->completions;
    const int64_t ended_ms = item->result.ended_ms;
    if (node->is_attached && !completions_is_final(sources, item))
        return false;
    NAME_INDEX_FOR_EACH (i, &store->index, item->occurrence.job) {
        const struct job *job = store->downstreams[i].job;
        if (job->spec.is_per_node && completions_is_wanted(sources, &store->downstreams[i], item) &&
            ended_ms > stamp_wall_ms(jobs_since(job, store->downstreams[i].trigger)) &&
            jobs_runs_on(sources->jobs, job, &node->id) &&
            completions_may_go_to(sources->jobs, job, &node->id) &&
            task_nodes_include(sources->jobs, job, ended_ms, node) &&
            (!node->is_worker || allowed_workers(sources->jobs, job, ended_ms)))
            return true;
    }
    return false;
}

void completions_resend(struct trigger_sources *sources, const struct event_row *row,
                        const struct node_id *nodes, size_t count)
{
    if (row_is_private(row))
        return;
    const struct completions_item item = completions_item_of(row);
    AUTO_FREE struct node_id *holders = base_alloc(count + 1, sizeof *holders);
    size_t holder_count = 0;
    completions_refresh(sources);
    for (size_t i = 0; i < count; i++) {
        const struct directory_node *node = directory_find(&sources->self->directory, &nodes[i]);
        if (node && bears_on_task(sources, &item, node))
            holders[holder_count++] = nodes[i];
    }
    replication_record_at(sources->ledger, &row->record, row->envelope, holders, holder_count);
}

// Returns true if the online peers have had time to send this node their records of the job.
static bool is_in_sync(const struct trigger_sources *sources, const struct job *job)
{
    const struct self *self = sources->self;
    for (const struct directory_node *peer = NULL; (peer = directory_next_peer(&self->directory, peer));)
        if (!node_id_equal(&peer->id, &self->id) && fleet_is_counted(sources->fleet, &peer->id) &&
            evidence_receiving_since_ms(sources->jobs, job, &peer->id) > self->wall_ms - EVIDENCE_SYNC_MS)
            return false;
    return true;
}

// A worker sends only what is unacknowledged, or missing from this disk. Another peer may pass it on first.
bool completions_is_first_upload(const struct trigger_sources *sources, const struct event_row *row,
                                 const struct node_id *from)
{
    if (row_status(row) == LEDGER_OPEN || !fleet_is_worker(sources->fleet, &row->signer))
        return false;
    const struct job *job = jobs_find(sources->jobs, row_job(row));
    if (!job || !job->row || low_water_covers(sources->jobs, job, row_written_ms(row)))
        return false;
    const struct attempts_key key = attempts_key_of(row_occurrence(row), row_occurrence(row)->due_ms);
    const struct attempts_row *run = attempts_find(&job->attempts, &key);
    if (run ? run->settled_ms != 0 : attempts_is_known(&job->attempts, &key))
        return false; // only the acknowledgement was lost
    return (node_id_equal(from, &row->signer) || evidence_has_returned(sources->jobs, job, &row->signer)) &&
           is_in_sync(sources, job);
}

void completions_mark_first_upload(struct trigger_sources *sources, uint64_t serial)
{
    const struct completions *store = &sources->completions;
    for (size_t i = store->count; i-- > 0 && store->items[i]->serial > serial;)
        store->items[i]->is_first_upload = true;
}
