#include "node/core/requests/ingest/audit_queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/requests/ingest/audit_gate.h"
#include "proto/peer/audit_message.h"

enum {
    // Of a key's events, and of its other records. Stops may add a quarter. A peer's log keeps a sixteenth of
    // its store for what arrives after a key's stops are refused.
    SHARE_BYTES = 1024 * 1024,
    BATCH_BYTES = BOUND(16 * 1024, 1), // a larger record goes alone
    SEND_MS = 2000,                    // table sync goes first, because an `exec` is listed with its start
    RECEIPT_MS = 30 * 1000,
    PROBE_MS = 15 * 1000,
    METERED_PROBE_MS = 10 * 60 * 1000,
};

struct audit_queue_item {
    struct hash id; // audit_message_id()
    uint64_t sequence;
    struct node_id signer;
    enum audit_urgency urgency;
    bool is_event;
    bool is_due;  // to be sent
    bool is_held; // by the last receipt for it
    struct buffer record;
};

struct audit_queue_receipt {
    struct node_id worker;
    uint64_t ticket;
    struct buffer body;
};

void audit_queue_deinit(struct audit_queue *queue)
{
    for (size_t i = 0; i < queue->count; i++)
        buffer_deinit(&queue->items[i].record);
    for (size_t i = 0; i < queue->receipt_count; i++)
        buffer_deinit(&queue->receipts[i].body);
    free(queue->items);
    free(queue->receipts);
}

// --- the peer's side ---

// Logs the records of an upload, and returns its receipt, which points into `ids`.
static struct audit_message log_upload(struct self *self, const struct audit_message *upload,
                                       struct hash ids[2 * AUDIT_MESSAGE_COUNT_MAX])
{
    struct hash *released = ids, *held = ids + AUDIT_MESSAGE_COUNT_MAX;
    struct audit_message receipt = {.released = released, .held = held};
    for (size_t i = 0; i < upload->record_count; i++)
        if (audit_gate_on_upload(self, upload->records[i]))
            released[receipt.released_count++] = audit_message_id(upload->records[i]);
        else
            held[receipt.held_count++] = audit_message_id(upload->records[i]);
    return receipt;
}

bool audit_queue_on_upload(struct audit_queue *queue, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct self *self = queue->net->self;
    struct audit_message upload;
    if (audit_message_decode(body, &arena, &upload))
        return false;
    if (fleet_is_worker(queue->net->fleet, &self->id) || self->storage != EVENT_STORAGE_OK ||
        FIND_BY(queue->receipts, queue->receipt_count, worker, from))
        return true;
    struct audit_queue_receipt receipt = {.worker = *from};
    struct hash ids[2 * AUDIT_MESSAGE_COUNT_MAX];
    const struct audit_message message = log_upload(self, &upload, ids);
    audit_message_encode(&message, &receipt.body);
    receipt.ticket = self->outbox.ticket;
    *APPEND(queue->receipts, queue->receipt_count, queue->receipt_capacity) = receipt;
    audit_queue_settled(queue);
    return true;
}

void audit_queue_settled(struct audit_queue *queue)
{
    const struct self *self = queue->net->self;
    for (size_t i = queue->receipt_count; i-- > 0;) {
        struct audit_queue_receipt *receipt = &queue->receipts[i];
        if (receipt->ticket > self->settled_ticket)
            continue;
        if (self->storage == EVENT_STORAGE_OK)
            (void)links_send(queue->net, &receipt->worker, MESSAGE_AUDIT_RECEIPT,
                             buffer_view(&receipt->body));
        buffer_deinit(&receipt->body);
        *receipt = queue->receipts[--queue->receipt_count];
    }
}

// --- the worker's queue ---

// Stores the item's record, or deletes it if `record` is empty.
static void store(struct audit_queue *queue, const struct audit_queue_item *item, struct bytes record)
{
    char key[sizeof AUDIT_QUEUE_META_PREFIX + 20];
    snprintf(key, sizeof key, AUDIT_QUEUE_META_PREFIX "%015" PRIu64, item->sequence);
    outbox_write_meta(&queue->net->self->outbox, key, record);
}

// Returns NULL for a record that does not belong in the queue.
static const struct audit_queue_item *append(struct audit_queue *queue, uint64_t sequence,
                                             struct bytes record)
{
    struct audit_entry entry;
    if (!audit_gate_read_upload(record, &entry))
        return NULL;
    struct audit_queue_item *item = APPEND(queue->items, queue->count, queue->capacity);
    *item = (struct audit_queue_item){audit_message_id(record),    sequence,
                                      entry.envelope.signer,       entry.urgency,
                                      entry.class == AUDIT_EVENTS, .is_due = true};
    buffer_add(&item->record, record.data, record.size);
    queue->next_sequence = MAX_OF(queue->next_sequence, sequence + 1);
    return item;
}

void audit_queue_load(struct audit_queue *queue, uint64_t sequence, struct bytes record)
{
    (void)append(queue, sequence, record);
}

enum audit_urgency audit_queue_urgency_min(const struct audit_queue *queue, const struct node_id *key,
                                           bool is_event)
{
    enum audit_urgency least = AUDIT_WORK;
    size_t size_bytes = 0;
    for (const struct audit_queue_item *item = queue->items; item && item < queue->items + queue->count;
         item++) {
        if (item->is_event != is_event || !node_id_equal(&item->signer, key))
            continue;
        size_bytes += item->record.size;
        if (item->is_held && item->urgency >= least)
            least = item->urgency + 1;
    }
    if (size_bytes >= SHARE_BYTES + SHARE_BYTES / 4)
        return AUDIT_REVOCATION;
    return size_bytes >= SHARE_BYTES && least == AUDIT_WORK ? AUDIT_STOP : least;
}

bool audit_queue_refuses_work(const struct audit_queue *queue, const struct node_id *key)
{
    return audit_queue_urgency_min(queue, key, false) || audit_queue_urgency_min(queue, key, true);
}

void audit_queue_add(struct audit_queue *queue, struct bytes record)
{
    struct envelope envelope;
    if (envelope_parse(record, &envelope) ||
        !authority_log_find_operator(&queue->net->self->authority, &envelope.signer))
        return;
    const struct audit_queue_item *item = append(queue, queue->next_sequence, record);
    if (item)
        store(queue, item, record);
    audit_queue_follow_fleet(queue);
}

// --- sending ---

static timer_callback send_batch;

static bool is_held_alike(const struct audit_queue_item *item, const struct audit_queue_item *other)
{
    return item->is_held && other->is_held && item->is_event == other->is_event &&
           item->urgency == other->urgency && node_id_equal(&item->signer, &other->signer);
}

// Sends the oldest held record of each kind and key again. The others follow when that is released.
static void probe(void *context, struct timeout *timer)
{
    struct audit_queue *queue = context;
    (void)timer;
    for (size_t i = 0; i < queue->count; i++) {
        size_t after = queue->items[i].is_held ? i : 0;
        while (after && !is_held_alike(&queue->items[after - 1], &queue->items[i]))
            after--;
        queue->items[i].is_due |= !after;
    }
    audit_queue_follow_fleet(queue);
}

static bool is_among(const struct hash *id, const struct hash *ids, size_t count)
{
    return count && base_find(&(struct base_column){ids, ids, sizeof *ids}, count, id, sizeof *id);
}

static void apply_receipt(struct audit_queue *queue, const struct audit_message *receipt)
{
    struct self *self = queue->net->self;
    size_t kept_count = 0, void_count = 0;
    bool has_held = false, has_space = false;
    for (size_t i = 0; i < queue->count; i++) {
        struct audit_queue_item item = queue->items[i];
        // `key rotate root` can undo the grant of a key. No peer could verify its records.
        const bool is_void = !authority_log_find_operator(&self->authority, &item.signer);
        if (is_void || is_among(&item.id, receipt->released, receipt->released_count)) {
            void_count += is_void;
            has_space |= item.is_held;
            store(queue, &item, (struct bytes){0});
            buffer_deinit(&item.record);
            continue;
        }
        item.is_due |= has_space;
        if (is_among(&item.id, receipt->held, receipt->held_count)) {
            item.is_held = true;
            item.is_due = false;
        }
        has_held |= item.is_held;
        queue->items[kept_count++] = item;
    }
    if (void_count)
        outbox_notice(
            &self->outbox, EFFECT_WARNING,
            "audit: `history` will lack %zu commands of keys whose grant is void; only this log has them",
            void_count);
    queue->count = kept_count;
    queue->peer = (struct node_id){0};
    timer_stop(&self->timers, &queue->send_timer);
    // A receipt that names nothing must not make the two nodes spin.
    if (queue->count)
        timer_start(&self->timers, &queue->send_timer,
                    self->now_ms + (receipt->released_count || receipt->held_count ? 0 : RECEIPT_MS),
                    send_batch, queue);
    if (has_held)
        timer_start_lazy(&self->timers, &queue->probe_timer,
                         self->now_ms + (self->profile == PROFILE_METERED ? METERED_PROBE_MS : PROBE_MS),
                         probe, queue);
}

bool audit_queue_on_receipt(struct audit_queue *queue, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct audit_message receipt;
    if (audit_message_decode(body, &arena, &receipt))
        return false;
    apply_receipt(queue, &receipt);
    return true;
}

// Returns an online peer of 1.2 or later, or zero. That is the one after `queue->peer`, which has not
// replied.
static struct node_id choose_peer(const struct audit_queue *queue)
{
    const struct fleet *fleet = queue->net->fleet;
    const struct directory *directory = &queue->net->self->directory;
    const struct directory_node *last = directory_find(directory, &queue->peer);
    const struct directory_node *node = last ? last : directory_find(directory, gossip_home(fleet->gossip));
    for (size_t i = 0; i <= directory->peers.count + 1; i++) {
        if (i || last)
            node = directory_next_peer(directory, node);
        const struct features *features = node ? fleet_features(fleet, &node->id) : NULL;
        if (features && !features_predate_1_2(features) && !node->is_revoked && !node->is_worker &&
            !fleet_is_offline(fleet, &node->id))
            return node->id;
    }
    return (struct node_id){0};
}

static void send_batch(void *context, struct timeout *timer)
{
    struct audit_queue *queue = context;
    struct self *self = queue->net->self;
    struct bytes records[AUDIT_MESSAGE_COUNT_MAX];
    struct audit_message upload = {.records = records};
    for (size_t i = 0, size_bytes = 0; i < queue->count && upload.record_count < COUNT_OF(records); i++) {
        if (!queue->items[i].is_due)
            continue;
        size_bytes += queue->items[i].record.size;
        if (upload.record_count && size_bytes > BATCH_BYTES)
            break;
        records[upload.record_count++] = buffer_view(&queue->items[i].record);
    }
    if (upload.record_count && !fleet_is_worker(queue->net->fleet, &self->id)) { // it has become a peer
        struct hash ids[2 * AUDIT_MESSAGE_COUNT_MAX];
        const struct audit_message receipt = log_upload(self, &upload, ids);
        apply_receipt(queue, &receipt);
        return;
    }
    queue->peer = upload.record_count ? choose_peer(queue) : (struct node_id){0};
    if (node_id_is_zero(&queue->peer))
        return;
    LINKS_SEND(queue->net, &queue->peer, MESSAGE_AUDIT_UPLOAD, audit_message_encode, &upload);
    timer_start(&self->timers, timer, self->now_ms + RECEIPT_MS, send_batch, queue);
}

void audit_queue_follow_fleet(struct audit_queue *queue)
{
    struct self *self = queue->net->self;
    if (queue->count && (node_id_is_zero(&queue->peer) || fleet_is_offline(queue->net->fleet, &queue->peer)))
        timer_start(&self->timers, &queue->send_timer, self->now_ms + SEND_MS, send_batch, queue);
}
