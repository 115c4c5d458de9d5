#include "node/core/requests/ingest/withdrawals.h"

#include <string.h>

#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/fleet/workers/worker_view.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/scheduling/scheduler/removed_tasks.h"
#include "node/core/scheduling/triggers/inbox_upkeep.h"
#include "proto/base/hash_index.h"
#include "proto/peer/view_message.h"

enum { SWEEP_MS = 10 * 1000 };

static bool is_attached(const struct ingest *ingest)
{
    return fleet_is_attached(ingest->fleet, &ingest->self->id);
}

static void store_mark(struct ingest *ingest, const struct table_job *row, struct bytes value)
{
    char key[sizeof WITHDRAWALS_META_PREFIX + NAME_JOB_SIZE] = WITHDRAWALS_META_PREFIX;
    table_job_get_name(row, key + strlen(key));
    outbox_write_meta(&ingest->self->outbox, key, value);
}

static void set_mark(struct ingest *ingest, struct table_job *row, bool is_withdrawn)
{
    table_set_withdrawn(&ingest->self->table, row, is_withdrawn);
    if (!row->active)
        return;
    store_mark(ingest, row, bytes_of(&row->active->id, is_withdrawn ? sizeof row->active->id : 0));
    runner_feed_withdrawal(ingest->self, &row->active->id.hash, is_withdrawn);
}

// --- deleting ---

static size_t count_records(const struct self *self)
{
    return self->table.records.count + self->directory.records.count;
}

// Has the disk overwrite the records that were deleted since count_records() returned `record_count`.
static void erase_deleted(struct self *self, size_t record_count)
{
    if (count_records(self) < record_count)
        outbox_write_meta(&self->outbox, EFFECT_ERASE_META, bytes_of_text("1"));
}

// Deletes either the job's outlines, or all of its other records.
static void delete_records(struct table *table, const struct table_job *row, bool are_outlines)
{
    for (const struct table_record *record = row->records; record;) {
        const bool is_deleted = (record->kind == TABLE_RECORD_OUTLINE) == are_outlines;
        if (is_deleted)
            table_forget(table, &record->id);
        record = is_deleted ? row->records : record->next;
    }
}

// Deletes the withdrawn jobs whose history the peers have. Returns false if some must wait.
static bool delete_jobs(struct ingest *ingest)
{
    struct table *table = &ingest->self->table;
    const struct anti_entropy *repair = &ingest->ledger->anti_entropy;
    const bool is_delivered = !repair->is_walking && !repair->is_wanted && !fleet_lacks_peer(ingest->fleet) &&
                              !replication_is_pending(ingest->ledger);
    const struct node_id *home = gossip_home(ingest->fleet->gossip);
    bool is_done = true;
    for (struct table_job *row = NULL; (row = table_next_job(table, row));) {
        char name[NAME_JOB_SIZE];
        table_job_get_name(row, name);
        const struct job *job = jobs_find(ingest->jobs, name);
        const bool is_in_use = job && (job->run_count || removed_tasks_are_waiting(ingest->schedule, job) ||
                                       inbox_upkeep_awaits_return(&ingest->sources->deliveries, job));
        if (row->is_withdrawn && row->active && is_in_use && !node_id_is_zero(home))
            sync_send(ingest->net, home, &row->active->id.hash); // the reply has any cancellations
        if (!row->is_withdrawn || !is_delivered || is_in_use) {
            is_done &= !row->is_withdrawn;
            continue;
        }
        if (!table_job_outline(row))
            delete_records(table, row, true);
        delete_records(table, row, false);
        table_set_withdrawn(table, row, false);
        store_mark(ingest, row, (struct bytes){0});
    }
    return is_done;
}

// Deletes the records of the other workers, except those that have signed a cause which is still held.
static void delete_workers(struct ingest *ingest)
{
    struct self *self = ingest->self;
    const struct trigger_sources *sources = ingest->sources;
    CLEANUP(hash_index_deinit) struct hash_index signers = {0};
    CLEANUP(record_queue_deinit) struct record_queue kept = {0};
    for (const struct event_set_item *event = tree_find_first(&self->events.by_id); event;
         event = tree_find_after(&self->events.by_id, &event->id))
        hash_index_put(&signers, bytes_load(event->signer.b, 8), 1);
    for (size_t i = 0; i < sources->completions.count; i++)
        hash_index_put(&signers, bytes_load(sources->completions.items[i]->signer.b, 8), 1);
    const bool follows_members = views_have_member_trigger(&ingest->net->views);
    for (size_t i = 0; follows_members && i < sources->member_events.change_count; i++)
        hash_index_put(&signers, bytes_load(sources->member_events.changes[i].member.node.b, 8), 1);
    AUTO_FREE struct node_id *nodes = NULL;
    size_t count = 0, capacity = 0;
    const char *name = fleet_node_name(ingest->fleet, &self->id); // a predecessor's outcomes count here
    for (const struct directory_node *node = NULL; (node = directory_next(&self->directory, node));)
        if (directory_node_may_admit(node) || strcmp(node->name, name) == 0 ||
            hash_index_get(&signers, bytes_load(node->id.b, 8)))
            *APPEND(nodes, count, capacity) = node->id;
    directory_prove_all(&self->directory, nodes, count, &kept);
    directory_retain(&self->directory, &self->authority, &kept);
}

static void sweep(void *context, struct timeout *timer)
{
    struct ingest *ingest = context;
    if (!is_attached(ingest))
        return;
    const size_t record_count = count_records(ingest->self);
    const bool keeps_all = ingest->ledger->audit.is_kept; // a former peer
    if (keeps_all || !delete_jobs(ingest))
        timer_start_lazy(&ingest->self->timers, timer, ingest->self->now_ms + SWEEP_MS, sweep, ingest);
    if (!keeps_all)
        delete_workers(ingest);
    ingest_apply_changes(ingest);
    erase_deleted(ingest->self, record_count);
}

static void plan_sweep(struct ingest *ingest)
{
    timer_start_lazy(&ingest->self->timers, &ingest->sweep_timer, ingest->self->now_ms + SWEEP_MS, sweep,
                     ingest);
}

void withdrawals_follow_directory(struct ingest *ingest)
{
    if (is_attached(ingest)) {
        plan_sweep(ingest);
        return;
    }
    if (!timer_is_running(&ingest->sweep_timer)) // it runs while there is a mark
        return;
    for (struct table_job *row = NULL; (row = table_next_job(&ingest->self->table, row));)
        if (row->is_withdrawn)
            set_mark(ingest, row, false);
    ingest_apply_changes(ingest);
}

// --- marks ---

static void withdraw(struct ingest *ingest, const struct record_id *id)
{
    struct self *self = ingest->self;
    const struct table_record *record = table_find_record(&self->table, id);
    struct table_job *row = record && record->job && !record->job->is_secret ? record->job : NULL;
    if (!record) {
        const struct event_set_item *event = event_set_find(&self->events, &id->hash);
        // The peer may lack an event that has just expired, which reconcile/unstarted_runs.c must see first
        if (event && (event->expires_ms > self->wall_ms || event->expires_ms <= self->inquiries.surveyed_ms))
            event_set_withdraw(&self->events, &id->hash);
    } else if (!row) {
        table_forget(&self->table, id);
    } else if (record->kind == TABLE_RECORD_OUTLINE) {
        if (record == table_job_outline(row))
            delete_records(&self->table, row, true);
    } else if (!row->is_withdrawn && (!row->active || row->active == record)) {
        set_mark(ingest, row, true);
        anti_entropy_recheck(ingest->ledger);
        plan_sweep(ingest);
    }
}

bool withdrawals_receive(struct ingest *ingest, const struct node_id *from, struct bytes body)
{
    const struct directory_node *own = directory_find(&ingest->self->directory, &ingest->self->id);
    struct view_message message;
    if (!view_message_decode(body, &message))
        return false;
    if (!own || !node_id_equal(from, gossip_home(ingest->fleet->gossip)))
        return true;
    if (message.kind == VIEW_MEMBER)
        member_events_receive(ingest->sources, &message.subject, message.change);
    if (message.kind != VIEW_WITHDRAW || !hash_equal(&message.subject, &own->record.hash))
        return true;
    const size_t record_count = count_records(ingest->self);
    for (size_t i = 0; i < message.id_count; i++)
        withdraw(ingest, &(struct record_id){message.ids[i]});
    ingest_apply_changes(ingest);
    erase_deleted(ingest->self, record_count);
    return true;
}

bool withdrawals_lift(struct ingest *ingest, const struct record_id *id)
{
    const struct table_record *record = table_find_record(&ingest->self->table, id);
    if (!record || record->kind != TABLE_RECORD_DEFINITION || record != record->job->active)
        return false;
    const bool was_withdrawn = record->job->is_withdrawn;
    if (was_withdrawn)
        set_mark(ingest, record->job, false);
    else // the runner's mark outlives the deletion of the job
        runner_feed_withdrawal(ingest->self, &id->hash, false);
    return was_withdrawn;
}

void withdrawals_load(struct ingest *ingest, struct bytes value)
{
    struct record_id id = {0};
    reader_copy(&(struct reader){.rest = value}, &id, sizeof id);
    const struct table_record *record = table_find_record(&ingest->self->table, &id);
    if (record && record->job && record == record->job->active && is_attached(ingest))
        table_set_withdrawn(&ingest->self->table, record->job, true);
}
