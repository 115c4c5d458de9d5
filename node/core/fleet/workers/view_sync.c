#include "node/core/fleet/workers/view_sync.h"

#include <stdlib.h>

#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "proto/peer/view_message.h"

enum {
    STEP_EFFORT = BOUND(20000, 64), // see worker_views.effort; about 2 ms
    EFFORT_PER_MS = 2000, // sets the pause after a step, which thus takes a fifth of the time at most
    SYNC_EFFORT = 200,
    JOB_WAIT_MS = 1000, // time for the job that needs an event or request to follow it
    DISK_POLL_MS = 100,
    UPLOAD_COUNT_MAX = BOUND(65536, 4), // a record beyond these stays on its worker, which sends it again
};

struct view_upload {
    struct node_id worker; // must be first
    struct hash id;
    uint64_t stamp, ticket, due_ms;
};

void view_sync_deinit(struct view_sync *sync)
{
    free(sync->uploads);
}

// Returns the member's directory entry if it is on this peer's roster, or NULL.
static const struct directory_node *find_own(const struct net *net, const struct members_node *member)
{
    return member && roster_is_own(net->fleet->gossip, member)
               ? directory_find(&net->self->directory, &member->id)
               : NULL;
}

void view_sync_on_member(struct net *net, const struct node_id *id)
{
    const struct directory_node *worker = find_own(net, gossip_find(net->fleet->gossip, id));
    if (!worker)
        return;
    const struct packet_fingerprint digest = views_digest(&net->views, worker);
    if (!roster_set_view(net->fleet->gossip, id, &digest) || links_is_congested(net, id))
        return;
    sync_repair(net, id, GOSSIP_TABLE);
    net->views.effort += SYNC_EFFORT;
}

static void refresh(void *context, struct timeout *timer)
{
    struct net *net = context;
    struct view_sync *sync = &net->view_sync;
    const struct members *members = gossip_members(net->fleet->gossip);
    size_t at = members_index_after(members, &sync->cursor);
    if (node_id_is_zero(&sync->cursor))
        sync->generation = views_generation(net->self);
    for (net->views.effort = 0; at < members->all_count && net->views.effort < STEP_EFFORT;
         at++, net->views.effort++)
        if (roster_is_own(net->fleet->gossip, members->all[at]))
            view_sync_on_member(net, &members->all[at]->id);
    sync->cursor = at < members->all_count ? members->all[at - 1]->id : (struct node_id){0};
    sync->pause_end_ms = net->self->now_ms + 1 + net->views.effort / EFFORT_PER_MS;
    if (at < members->all_count || sync->generation != views_generation(net->self))
        timer_start(&net->timers, timer, sync->pause_end_ms, refresh, net);
}

void view_sync_on_change(struct net *net)
{
    const struct members *members = gossip_members(net->fleet->gossip);
    if (members->all_count > members->count)
        timer_start(&net->timers, &net->view_sync.timer, net->view_sync.pause_end_ms, refresh, net);
}

void view_sync_send_member(struct net *net, const struct node_id *id, uint8_t change, struct bytes body)
{
    const struct members *members = gossip_members(net->fleet->gossip);
    const struct directory_node *node = directory_find(&net->self->directory, id);
    if (!node || !node->is_worker || !views_have_member_trigger(&net->views))
        return;
    for (size_t i = 0; i < members->all_count; i++) {
        const struct directory_node *worker = find_own(net, members->all[i]);
        if (!worker || worker == node || !views_follow_member(&net->views, worker, node, change))
            continue;
        sync_send_proof(net, &worker->id, id);
        (void)links_send(net, &worker->id, MESSAGE_VIEW, body);
    }
}

// --- what a worker holds beyond its view ---

// Returns true if the worker is to keep the record. A superseded record of a job goes with that job.
static bool is_kept(const struct self *self, const struct view_set *view, const struct view_upload *upload)
{
    const struct table_record *record = table_find_record(&self->table, &(struct record_id){upload->id});
    const struct table_record *active =
        record && record->job && !record->job->is_secret && record->kind != TABLE_RECORD_OUTLINE
            ? record->job->active
            : NULL;
    return active ? view_set_has(view, active->stamp, &active->id.hash)
                  : view_set_has(view, upload->stamp, &upload->id);
}

// Withdraws those of one worker's uploads that are outside its view.
static void withdraw(struct net *net, const struct view_upload *uploads, size_t count)
{
    const struct directory_node *worker = directory_find(&net->self->directory, &uploads->worker);
    if (!worker || !worker->is_attached)
        return;
    CLEANUP(view_set_deinit) struct view_set view = views_list(&net->views, worker);
    CLEANUP(buffer_deinit) struct buffer ids = {0}, body = {0};
    for (size_t i = 0; i < count; i++)
        if (!is_kept(net->self, &view, &uploads[i]))
            buffer_add(&ids, &uploads[i].id, HASH_SIZE);
    if (!ids.size)
        return;
    view_message_encode(&(struct view_message){.kind = VIEW_WITHDRAW,
                                               .subject = worker->record.hash,
                                               .ids = (const struct hash *)ids.data,
                                               .id_count = ids.size / HASH_SIZE},
                        &body);
    (void)links_send(net, &worker->id, MESSAGE_VIEW, buffer_view(&body));
}

static void review_uploads(void *context, struct timeout *timer)
{
    struct net *net = context;
    struct view_sync *sync = &net->view_sync;
    const struct self *self = net->self;
    AUTO_FREE struct view_upload *ready = base_alloc(MESSAGE_LIST_MAX, sizeof *ready);
    size_t count = 0, kept = 0;
    for (size_t i = 0; i < sync->upload_count; i++) {
        const struct view_upload upload = sync->uploads[i];
        if (upload.due_ms > self->now_ms || upload.ticket > self->settled_ticket) {
            sync->uploads[kept++] = upload;
            continue;
        }
        if (count && (count == MESSAGE_LIST_MAX || !node_id_equal(&ready->worker, &upload.worker))) {
            withdraw(net, ready, count);
            count = 0;
        }
        ready[count++] = upload;
    }
    if (count)
        withdraw(net, ready, count);
    sync->upload_count = kept;
    if (kept)
        timer_start(&net->timers, timer, self->now_ms + DISK_POLL_MS, review_uploads, net);
}

// Sends the deletion of a job that the worker has shown to hold, so that its runner learns of it.
static void send_deletion(struct net *net, const struct node_id *to, const struct table_record_fields *fields)
{
    const struct table_job *row = table_find_job(&net->self->table, fields->namespace_name, fields->name);
    for (const struct table_record *record = row ? row->records : NULL; record; record = record->next)
        if (record->is_live && record->kind == TABLE_RECORD_DELETE &&
            record->incarnation > fields->incarnation)
            (void)links_send_record(net, to, MESSAGE_RECORDS, table_record_bytes(record));
}

// Sends the cancellations of such a job, because a run may have outlasted its withdrawal.
static void send_cancellations(struct net *net, const struct node_id *to,
                               const struct table_record_fields *fields)
{
    char name[NAME_JOB_SIZE];
    name_join_job(fields->namespace_name, fields->name, name);
    for (const struct table_run_request *row = NULL;
         !links_is_congested(net, to) &&
         (row = table_next_request_of(&net->self->table, name, RUN_REQUEST_CANCEL, row));)
        if (row->body.incarnation == fields->incarnation &&
            (!row->body.target_count || node_id_is_among(to, row->body.targets, row->body.target_count)))
            (void)links_send_record(net, to, MESSAGE_RECORDS, table_record_bytes(row->record));
}

// Sends the final revocations of the token of an invite that the worker holds. They may have unseated a peer.
static void send_revocations(struct net *net, const struct node_id *to, const struct record_id *id)
{
    const struct directory_record *own = directory_find_record(&net->self->directory, id);
    if (own && own->kind == ENVELOPE_ADMISSION)
        own = directory_find_record(&net->self->directory, &(struct record_id){own->body.admission.invite});
    for (const struct directory_record *record = net->self->directory.final_revocations;
         own && own->kind == ENVELOPE_INVITE && record; record = record->next)
        if (directory_record_has_token(record, &own->body.invite))
            (void)links_send_record(net, to, MESSAGE_RECORDS, directory_record_bytes(record));
}

// Returns true if this peer has yet to hear of the version. Unlike a definition, an outline does not bring
// it.
static bool is_ahead(const struct table *table, const struct table_record_fields *outline)
{
    const struct table_job *row = table_find_job(table, outline->namespace_name, outline->name);
    return !row || row->incarnation < outline->incarnation ||
           (row->incarnation == outline->incarnation && row->active->version < outline->version);
}

void view_sync_on_upload(struct net *net, const struct node_id *from, const struct envelope *envelope,
                         const struct record_id *id, uint64_t ticket)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct view_sync *sync = &net->view_sync;
    const struct event_set_item *event = event_set_find(&net->self->events, &id->hash);
    struct table_record_fields fields = {0};
    if (!event && table_record_read(envelope, &arena, &fields)) {
        send_revocations(net, from, id);
        return;
    }
    if (fields.kind == TABLE_RECORD_OUTLINE && is_ahead(&net->self->table, &fields))
        return;
    if (fields.kind == TABLE_RECORD_DEFINITION) {
        send_cancellations(net, from, &fields);
        send_deletion(net, from, &fields);
    }
    const bool is_cause = event || fields.kind == TABLE_RECORD_RUN_REQUEST;
    // A full disk drops such records, and the worker's copy may be the only other.
    if (sync->upload_count == UPLOAD_COUNT_MAX || (is_cause && net->self->storage != EVENT_STORAGE_OK))
        return;
    const uint64_t due_ms = net->self->now_ms + (is_cause ? JOB_WAIT_MS : 1);
    *APPEND(sync->uploads, sync->upload_count, sync->upload_capacity) =
        (struct view_upload){*from, id->hash, event ? event->stamp : fields.stamp, ticket, due_ms};
    timer_start(&net->timers, &sync->upload_timer, due_ms, review_uploads, net);
}
