#include "node/core/intake/ledger_receive.h"

#include "crdt/authority_log.h"
#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "crdt/stamp.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/intake/intake.h"
#include "node/core/intake/learn.h"
#include "node/core/job/jobs.h"
#include "node/core/ledger/row.h"
#include "node/core/replication/anti_entropy.h"
#include "node/core/replication/ledger.h"
#include "node/core/replication/provisional.h"
#include "node/core/replication/replication.h"
#include "node/core/self/outbox.h"
#include "node/core/self/self.h"
#include "proto/arena.h"
#include "proto/envelope.h"
#include "proto/ids.h"
#include "proto/message.h"

bool ledger_receive_read(struct self *self, struct bytes bytes,
                         void (*each)(void *context, const struct event_row *row), void *context)
{
    struct envelope envelope;
    struct record_id id;
    struct row_list items;
    CLEANUP(arena_deinit) struct arena arena = {0};
    if (envelope_parse(bytes, &envelope))
        return false;
    const struct directory_node *node = directory_find(&self->directory, &envelope.signer);
    if (!node || node->is_purged || envelope_verify(&envelope, &self->fleet, &node->key, &id))
        return false;
    struct event_row row = {.envelope = bytes, .record = id.hash, .signer = envelope.signer};
    bool is_read = row_list_decode(&envelope, &arena, &items) == 0;
    for (size_t i = 0; is_read && i < items.count; i++) {
        row_list_get(&items, i, &row);
        each(context, &row);
    }
    return is_read && items.count > 0;
}

struct learning {
    struct intake *intake;
    const struct node_id *from;
    bool is_segment;
    bool is_true;  // some of it may be
    bool is_known; // some job of it is, here
    struct hash id;
    struct node_id signer;
    int64_t at_ms; // wall: its items speak of times up to then
};

// What a node wrote before it was expelled stays history.
static bool is_void(const struct learning *learning)
{
    const struct authority_log_revocation *revocation =
        authority_log_find_revocation(&learning->intake->self->authority, &learning->signer);
    return revocation && learning->at_ms > stamp_wall_ms(revocation->stamp);
}

// A job may have been deleted and added anew a few times by records that are still on their way.
static bool is_of_table(const struct intake *intake, const struct event_row *row)
{
    const uint64_t lives_ahead = 8;
    const struct table_job *job = jobs_row(intake->jobs, row_job(row));
    uint64_t life = row->kind == EVENT_ROW_CURSOR ? row->is.cursor.life : row_occurrence(row)->life;
    return job && life <= job->life + lives_ahead;
}

// What a copy of this node hands over before its disk is erased is this node's own from then on: where the
// disk here keeps nothing, it waits in memory for those that do.
static void pass_on(const struct learning *learning, const struct event_row *row)
{
    const struct self *self = learning->intake->self;
    const char *job = row_job(row);
    const struct replication *keep = &learning->intake->ledger->replication;
    bool is_new =
        !row->index && self->storage == EVENT_STORAGE_FAILED && node_id_equal(learning->from, &self->id);
    for (size_t i = 0; is_new && i < keep->count; i++)
        is_new = !hash_equal(&keep->items[i].id, &row->record);
    if (is_new)
        replication_record(learning->intake->ledger, &row->record, row->envelope, &job, 1);
}

static void learn_item(void *context, const struct event_row *row)
{
    struct learning *learning = context;
    learning->id = row->record;
    learning->signer = row->signer;
    learning->at_ms = MAX_OF(learning->at_ms, row_written_ms(row));
    learning->is_segment = row->kind == EVENT_ROW_SEGMENT;
    learning->is_known |= learning->is_segment || is_of_table(learning->intake, row);
    learning->is_true |= learning->is_segment || !learn_is_false(learning->intake, row);
    if (learning->is_segment)
        return;
    learn_row(learning->intake, row);
    pass_on(learning, row);
    if (node_id_equal(learning->from, &row->signer))
        anti_entropy_told(learning->intake->ledger, row_job(row), &row->signer);
    if (row->kind == EVENT_ROW_RESULT || row->kind == EVENT_ROW_VERDICT)
        provisional_forget(learning->intake->ledger, row);
}

// Stores what was read. Returns the ticket of the write.
static uint64_t store(struct intake *intake, const struct learning *learning, struct bytes envelope)
{
    const struct effect_write write = {.kind =
                                           learning->is_segment ? EFFECT_WRITE_SEGMENT : EFFECT_WRITE_LEDGER,
                                       .class = EFFECT_WRITE_MUST,
                                       .is_foreign = !node_id_equal(&learning->signer, &intake->self->id),
                                       .record = learning->id,
                                       .record_kind = envelope.data[0],
                                       .signer = learning->signer,
                                       .envelope = envelope};
    return outbox_write(&intake->self->outbox, &write);
}

// Backpressure: who sends faster than this disk writes is not acknowledged, and offers it again.
static bool has_room(const struct intake *intake, const struct node_id *from)
{
    const struct replication *keep = &intake->ledger->replication;
    size_t count = 0, size = 0;
    for (size_t i = 0; i < keep->receipt_count; i++) {
        bool is_its = node_id_equal(&keep->receipts[i].to, from);
        count += is_its;
        size += is_its ? keep->receipts[i].size : 0;
    }
    return count < REPLICATION_UNSETTLED_COUNT_MAX && size < REPLICATION_UNSETTLED_SIZE_MAX;
}

bool ledger_receive(struct intake *intake, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list list;
    struct replication *keep = &intake->ledger->replication;
    bool is_well_formed = message_list_decode(body, &arena, &list) == 0;
    bool is_kept = intake->self->storage != EVENT_STORAGE_FAILED && has_room(intake, from);
    if (!is_kept)
        replication_settled(intake->ledger); // what was not stored waits for no write
    for (size_t i = 0; is_well_formed && i < list.count; i++) {
        struct learning learning = {.intake = intake, .from = from};
        if (!ledger_receive_read(intake->self, list.items[i], learn_item, &learning) || is_void(&learning)) {
            intake->self->rejected++;
            continue;
        }
        if (!is_kept || !learning.is_known) // nobody must count on it: whoever has it offers it again
            continue;
        const struct replication_receipt receipt = {.to = *from,
                                                    .id = learning.id,
                                                    .size = list.items[i].size,
                                                    .ticket = learning.is_true
                                                                  ? store(intake, &learning, list.items[i])
                                                                  : intake->self->settled_ticket};
        *APPEND(keep->receipts, keep->receipt_count, keep->receipt_capacity) = receipt;
    }
    // A copy of this node that stands aside told nobody else.
    if (is_well_formed && list.count && node_id_equal(from, &intake->self->id))
        anti_entropy_forget(intake->ledger);
    return is_well_formed;
}

// Only of who says it itself, and one item a record: a range is kept at once.
static void receive_item(void *context, const struct event_row *row)
{
    const struct learning *learning = context;
    const struct directory_node *node = directory_find(&learning->intake->self->directory, &row->signer);
    bool is_one = (row->kind == EVENT_ROW_RESULT && row->is.result.count == 1) ||
                  (row->kind == EVENT_ROW_VERDICT && row->is.verdict.count == 1);
    if (learn_is_false(learning->intake, row) || !is_one || row->index > 0 ||
        !node_id_equal(&row->signer, learning->from) || node->is_revoked)
        return;
    learn_row(learning->intake, row);
    provisional_add(learning->intake->ledger, row);
}

bool ledger_receive_provisional(struct intake *intake, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list list;
    struct learning learning = {.intake = intake, .from = from};
    bool is_well_formed = message_list_decode(body, &arena, &list) == 0;
    for (size_t i = 0; is_well_formed && i < list.count; i++)
        if (!ledger_receive_read(intake->self, list.items[i], receive_item, &learning))
            intake->self->rejected++;
    return is_well_formed;
}
