#include "node/core/fleet/state/runner_feed.h"

#include "crdt/directory_record.h"
#include "crdt/event_set.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/record_queue.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_record.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "proto/base/ids.h"
#include "proto/local/runner_frame.h"

void runner_feed_bytes(struct self *self, struct bytes envelope)
{
    const struct frame frame = {.kind = FRAME_RECORD, .data = envelope};
    outbox_frame(&self->outbox, &frame);
}

// Returns true for the kinds of record that the runner must have before it starts any run. Job definitions
// are not among them: a fleet may have 100,000, so they are sent only when needed. Secrets are, because
// the runner finds them by name and can request a record only by its id.
static bool is_stop_record(const struct table_record *record)
{
    return table_record_is_pause_or_resume(record) || record->kind == TABLE_RECORD_DELETE ||
           record->kind == TABLE_RECORD_SECRET;
}

void runner_feed_stops(struct self *self)
{
    struct table_job *job = NULL;
    while ((job = table_next_entry(&self->table, job)))
        for (const struct table_record *record = NULL; (record = table_job_next_record(job, record));)
            if (record->is_live && is_stop_record(record) && secret_page_covers(record->page, &self->id))
                runner_feed_bytes(self, table_record_bytes(record));
}

void runner_feed_node(struct self *self, const struct node_id *id)
{
    CLEANUP(record_queue_deinit) struct record_queue proof = {0};
    struct record_id record;
    directory_prove(&self->directory, id, &proof);
    while (record_queue_pop(&proof, &record))
        runner_feed_bytes(self, directory_record_bytes(directory_find_record(&self->directory, &record)));
}

void runner_feed_all(struct self *self)
{
    for (size_t i = 0; i < self->authority.entry_count; i++)
        if (!self->authority.entries[i]->is_void)
            runner_feed_bytes(self, buffer_view(&self->authority.entries[i]->envelope));
    runner_feed_node(self, &self->id);
    runner_feed_stops(self);
}

static void feed_event(struct self *self, const struct hash *id)
{
    const struct event_set_item *item = event_set_find(&self->events, id);
    if (!item)
        return;
    if (item->is_from_node)
        runner_feed_node(self, &item->signer);
    runner_feed_bytes(self, event_set_envelope(item));
}

void runner_feed_withdrawal(struct self *self, const struct hash *id, bool is_withdrawn)
{
    outbox_frame(&self->outbox, &(struct frame){.kind = FRAME_WITHDRAW, .record = *id, .ok = !is_withdrawn});
}

void runner_feed_record(struct self *self, const struct hash *id)
{
    const struct record_id wanted = {*id};
    const struct table_record *record = table_find_record(&self->table, &wanted);
    const struct directory_node *own = directory_find(&self->directory, &self->id);
    if (own && own->is_attached &&
        (record ? record->job && record->job->is_withdrawn : !event_set_find(&self->events, id)))
        runner_feed_withdrawal(self, id, true);
    if (record)
        runner_feed_bytes(self, table_record_bytes(record));
    else
        feed_event(self, id);
}

bool runner_feed_charge(struct self *self, const struct hash *definition)
{
    enum { RUN_BYTES = 256 }; // of a definition, which cost as much as one run
    const struct table_record *record = table_find_record(&self->table, &(struct record_id){*definition});
    if (!record)
        return false;
    const struct node_id key = table_record_signer(record);
    if (table_shares_must_wait(&self->table.shares, &self->authority, &key, NULL))
        return false;
    table_shares_add_runs(&self->table.shares, &self->authority, &key, 1 + record->size / RUN_BYTES);
    return true;
}

bool runner_feed_question(struct self *self, uint8_t kind, const struct hash *definition)
{
    if (!runner_feed_charge(self, definition))
        return false;
    runner_feed_record(self, definition);
    outbox_frame(&self->outbox, &(struct frame){.kind = kind, .record = *definition});
    return true;
}
