#include "node/core/jobs/replication/audit_handover.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/net.h"
#include "proto/base/sorted_array.h"

enum {
    WORK_BYTES_MAX =
        2 * 1024 * 1024, // of one key; its pauses, cancellations and deletions have as much again
    PAGE_BYTES = BOUND(48 * 1024, 512),
    DELAY_MS = 1000, // the records of one command share a page
    RETRY_MS = 20 * 1000,
};

struct audit_copy {
    struct audit_key name; // from a hash of the record
    struct node_id signer;
    struct buffer record; // owned
};

struct audit_receipt {
    struct node_id worker;
    struct audit_key name; // of the page's last copy
    uint64_t ticket;
};

void audit_handover_deinit(struct audit_handover *handover)
{
    for (size_t i = 0; i < handover->copy_count; i++)
        buffer_deinit(&handover->copies[i].record);
    free(handover->copies);
    free(handover->receipts);
}

// Returns the key that has signed the record if the log lists such records, or else NULL.
static const struct public_key *find_author(const struct self *self, const struct envelope *envelope,
                                            enum audit_urgency *ret_urgency)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    const struct public_key *author = authority_log_find_key(&self->authority, &envelope->signer);
    struct audit_entry entry;
    if (!author || !audit_entry_read(envelope->raw, &scratch, &entry))
        return NULL;
    *ret_urgency = entry.urgency;
    return !entry.is_routine || (entry.class == AUDIT_EVENTS && audit_has_event_entries(&self->authority))
               ? author
               : NULL;
}

static uint64_t write_entry(struct self *self, struct bytes record)
{
    return outbox_write(&self->outbox, &(struct effect_write){.kind = EFFECT_WRITE_AUDIT,
                                                              .class = EFFECT_WRITE_MUST,
                                                              .stamp = stamp_of_wall_ms(self->wall_ms),
                                                              .envelope = record});
}

// --- the worker ---

// Stores `record` under the copy's name, or deletes the copy if that is empty.
static uint64_t write_copy(struct self *self, const struct audit_copy *copy, struct bytes record)
{
    char key[sizeof AUDIT_HANDOVER_META_PREFIX + 2 * sizeof copy->name] = AUDIT_HANDOVER_META_PREFIX;
    hex_encode(&copy->name, sizeof copy->name, key + strlen(key));
    return outbox_write_meta(&self->outbox, key, record);
}

static void forget(struct audit_handover *handover, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        (void)write_copy(handover->net->self, &handover->copies[i], (struct bytes){0});
        buffer_deinit(&handover->copies[i].record);
    }
    handover->copy_count -= count;
    memmove(handover->copies, handover->copies + count, handover->copy_count * sizeof *handover->copies);
    handover->sent_count = 0;
}

static void send_page(struct audit_handover *handover, const struct node_id *home)
{
    CLEANUP(buffer_deinit) struct buffer items = {0};
    size_t count = 0;
    do
        buffer_add_blob(&items, buffer_view(&handover->copies[count++].record));
    while (count < handover->copy_count && items.size + handover->copies[count].record.size <= PAGE_BYTES);
    const struct audit_range page = {.until = handover->copies[count - 1].name, .items = buffer_view(&items)};
    handover->sent_count = count;
    LINKS_SEND(handover->net, home, MESSAGE_AUDIT, audit_range_encode, &page);
}

static void on_timer(void *context, struct timeout *timer)
{
    struct audit_handover *handover = context;
    struct self *self = handover->net->self;
    const struct fleet *fleet = handover->net->fleet;
    if (!handover->copy_count)
        return;
    timer_start_lazy(&self->timers, timer, self->now_ms + RETRY_MS, on_timer, handover);
    if (!self->is_ready)
        return;
    const struct node_id *home = gossip_home(fleet->gossip);
    const struct features *features = node_id_is_zero(home) ? NULL : fleet_features(fleet, home);
    if (!fleet_is_worker(fleet, &self->id)) { // it has been promoted, and keeps a log of its own
        for (size_t i = 0; i < handover->copy_count; i++)
            (void)write_entry(self, buffer_view(&handover->copies[i].record));
        forget(handover, handover->copy_count);
    } else if (features && features_has(features, FEATURES_HANDOVER)) {
        send_page(handover, home);
    }
}

static const struct audit_copy *keep(struct audit_handover *handover, const struct envelope *envelope)
{
    struct self *self = handover->net->self;
    const struct hash hash = hash_tagged("katydid-handover", envelope->raw);
    struct audit_copy *copy = APPEND(handover->copies, handover->copy_count, handover->copy_capacity);
    *copy = (struct audit_copy){.signer = envelope->signer};
    memcpy(&copy->name, &hash, sizeof copy->name);
    buffer_add(&copy->record, envelope->raw.data, envelope->raw.size);
    if (handover->copy_count == 1)
        timer_start(&self->timers, &handover->timer, self->now_ms + DELAY_MS, on_timer, handover);
    return copy;
}

void audit_handover_load(struct audit_handover *handover, struct bytes record)
{
    struct envelope envelope;
    if (!envelope_parse(record, &envelope))
        (void)keep(handover, &envelope);
}

bool audit_handover_is_full(const struct audit_handover *handover, struct bytes record)
{
    struct envelope envelope;
    enum audit_urgency urgency;
    size_t size_bytes = 0;
    if (!handover->copy_count || envelope_parse(record, &envelope) ||
        !find_author(handover->net->self, &envelope, &urgency))
        return false;
    for (size_t i = 0; i < handover->copy_count; i++)
        if (node_id_equal(&handover->copies[i].signer, &envelope.signer))
            size_bytes += handover->copies[i].record.size;
    return size_bytes >= (size_t)(urgency == AUDIT_WORK ? 1 : 2) * WORK_BYTES_MAX;
}

uint64_t audit_handover_add(struct audit_handover *handover, struct bytes record)
{
    struct self *self = handover->net->self;
    struct envelope envelope;
    enum audit_urgency urgency;
    if (!fleet_is_attached(handover->net->fleet, &self->id) || envelope_parse(record, &envelope) ||
        !find_author(self, &envelope, &urgency))
        return 0;
    return write_copy(self, keep(handover, &envelope), record);
}

static void on_receipt(struct audit_handover *handover, const struct audit_key *name)
{
    struct self *self = handover->net->self;
    if (!handover->sent_count ||
        memcmp(&handover->copies[handover->sent_count - 1].name, name, sizeof *name) != 0)
        return;
    forget(handover, handover->sent_count);
    timer_start(&self->timers, &handover->timer, self->now_ms, on_timer, handover);
}

// --- the peer ---

// The whole record must bear its signature, because a worker could invent a redacted entry.
static void on_page(struct audit_handover *handover, const struct node_id *from,
                    const struct audit_range *page)
{
    struct self *self = handover->net->self;
    if (self->storage != EVENT_STORAGE_OK ||
        FIND_BY(handover->receipts, handover->receipt_count, worker, from))
        return;
    for (struct reader list = reader_of(page->items); reader_has_more(&list);) {
        struct envelope envelope;
        enum audit_urgency urgency;
        const struct public_key *author = envelope_parse(reader_bytes(&list, reader_u32(&list)), &envelope)
                                              ? NULL
                                              : find_author(self, &envelope, &urgency);
        if (author && !envelope_verify(&envelope, &self->fleet, author, NULL))
            (void)write_entry(self, envelope.raw);
        else
            self->rejected++;
    }
    *APPEND(handover->receipts, handover->receipt_count, handover->receipt_capacity) =
        (struct audit_receipt){*from, page->until, self->outbox.ticket};
    audit_handover_on_stored(handover);
}

bool audit_handover_on_message(struct audit_handover *handover, const struct node_id *from, struct bytes body)
{
    const struct fleet *fleet = handover->net->fleet;
    const bool is_worker = fleet_is_worker(fleet, &handover->net->self->id);
    struct audit_range range;
    if (!audit_range_decode(body, &range))
        return false;
    if (is_worker && !fleet_is_worker(fleet, from))
        on_receipt(handover, &range.until);
    else if (!is_worker)
        on_page(handover, from, &range);
    return true;
}

void audit_handover_on_stored(struct audit_handover *handover)
{
    const struct self *self = handover->net->self;
    for (size_t i = handover->receipt_count; i-- > 0;) {
        const struct audit_receipt receipt = handover->receipts[i];
        if (receipt.ticket > self->settled_ticket)
            continue;
        handover->receipts[i] = handover->receipts[--handover->receipt_count];
        if (self->storage == EVENT_STORAGE_OK)
            LINKS_SEND(handover->net, &receipt.worker, MESSAGE_AUDIT, audit_range_encode,
                       &(struct audit_range){.until = receipt.name});
    }
}
