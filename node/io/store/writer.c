#include "node/io/store/writer.h"

#include <stdlib.h>
#include <zstd.h>

#include "node/core/ledger/row.h"
#include "node/io/store/job_records.h"
#include "node/io/store/packet.h"
#include "node/io/store/reading.h"
#include "node/io/store/series.h"

enum { PACK_LEVEL = 1 };

// The columns of a claim, result or verdict.
struct item {
    struct series series;
    struct run_id run;
    bool has_run;
    uint32_t count;
    uint64_t step_ms;
    enum ledger_status status;
    int64_t at_ms;
};

static void item_of(const struct packet *packet, size_t index, struct item *ret_item)
{
    struct event_row row;
    packet_row(packet, index, &row);
    *ret_item = (struct item){.series = series_of(row_occurrence(&row), row_last_due_ms(&row)),
                              .has_run = row.kind != EVENT_ROW_VERDICT,
                              .status = row_status(&row),
                              .at_ms = row_written_ms(&row)};
    if (row.kind == EVENT_ROW_CLAIM) {
        ret_item->run = row.is.claim.run;
        ret_item->count = row.is.claim.count;
        ret_item->step_ms = row.is.claim.step_ms;
    } else if (row.kind == EVENT_ROW_RESULT) {
        ret_item->run = row.is.result.run;
        ret_item->count = row.is.result.count;
        ret_item->step_ms = row.is.result.step_ms;
    } else {
        ret_item->count = (uint32_t)MIN_OF(row.is.verdict.count, UINT32_MAX);
    }
}

// What an order or event caused has no due time. All its items get the time of the first one stored,
// so that they are found together.
static int settle_moment(struct database *database, struct item *item)
{
    if (hash_is_zero(&item->series.first.cause) || item->series.first.due_ms != 0)
        return 0;
    int outcome;
    sqlite3_stmt *statement = database_prepare(database, SQL_CAUSE_MOMENT);
    series_bind(&item->series, statement);
    bool has_moment = database_next(database, statement, &outcome);
    item->series.first.due_ms = has_moment ? sqlite3_column_int64(statement, 0) : item->at_ms;
    item->series.last_ms = item->series.first.due_ms;
    sqlite3_reset(statement);
    return outcome;
}

static int add_item(struct database *database, const struct packet *packet, size_t index, int64_t ledger)
{
    struct item item;
    item_of(packet, index, &item);
    int outcome = settle_moment(database, &item);
    if (outcome)
        return outcome;
    sqlite3_stmt *statement = database_prepare(database, SQL_ITEM_ADD);
    series_bind(&item.series, statement);
    database_bind_number(statement, 9, ledger);
    database_bind_number(statement, 10, (int64_t)index);
    database_bind_number(statement, 11, packet->envelope.kind);
    if (item.has_run)
        database_bind_bytes(statement, 12, bytes_of(item.run.b, sizeof item.run.b));
    database_bind_number(statement, 13, item.count);
    database_bind_number(statement, 14, (int64_t)MAX_OF(item.step_ms, 1));
    database_bind_number(statement, 15, item.status);
    database_bind_number(statement, 16, item.at_ms);
    outcome = database_run(database, statement);
    if (sqlite3_changes(database->connection))
        digests_forget(&database->digests, item.series.first.job);
    return outcome;
}

static void bind_cursor(sqlite3_stmt *statement, const struct ledger_cursor *cursor,
                        const struct node_id *signer)
{
    database_bind_text(statement, 1, cursor->job);
    database_bind_number(statement, 2, (int64_t)cursor->life);
    database_bind_number(statement, 3, (int64_t)cursor->schedule_version);
    database_bind_number(statement, 4, cursor->trigger);
    database_bind_id(statement, 5, &cursor->target);
    database_bind_bytes(statement, 6, bytes_of(signer->b, sizeof signer->b));
    database_bind_number(statement, 7, cursor->decided_ms);
    database_bind_number(statement, 8, (int64_t)MIN_OF(cursor->epoch.number, (uint64_t)INT64_MAX));
    database_bind_bytes(statement, 9, bytes_of(cursor->epoch.node.b, sizeof cursor->epoch.node.b));
}

// Decided time and epoch are each merged by their own maximum, so a cursor goes only when another of the
// same signer is at least as high in both. The records of those that went are swept up later in one go.
static int add_cursor(struct database *database, const struct packet *packet, size_t index, int64_t ledger)
{
    const struct ledger_cursor *cursor = &packet->items.cursors[index];
    int outcome;
    sqlite3_stmt *statement = database_prepare(database, SQL_CURSOR_COVERED);
    bind_cursor(statement, cursor, &packet->envelope.signer);
    bool is_covered = database_next(database, statement, &outcome);
    sqlite3_reset(statement);
    if (outcome || is_covered)
        return outcome;
    statement = database_prepare(database, SQL_CURSOR_DROP_COVERED);
    bind_cursor(statement, cursor, &packet->envelope.signer);
    digests_forget(&database->digests, cursor->job);
    outcome = database_run(database, statement);
    if (outcome)
        return outcome;
    statement = database_prepare(database, SQL_CURSOR_ADD);
    bind_cursor(statement, cursor, &packet->envelope.signer);
    database_bind_number(statement, 10, ledger);
    database_bind_number(statement, 11, (int64_t)index);
    return database_run(database, statement);
}

static int add_segment(struct database *database, const struct packet *packet, size_t index, int64_t ledger)
{
    const struct ledger_segment *segment = &packet->items.segments[index];
    sqlite3_stmt *statement = database_prepare(database, SQL_SEGMENT_ADD);
    database_bind_number(statement, 1, ledger);
    database_bind_number(statement, 2, (int64_t)index);
    database_bind_bytes(statement, 3, bytes_of(segment->run.b, sizeof segment->run.b));
    database_bind_number(statement, 4, segment->index);
    digests_forget_all(&database->digests); // whose run it is only other records tell
    return database_run(database, statement);
}

static int add_part(struct database *database, const struct packet *packet, size_t index, int64_t ledger)
{
    if (packet->envelope.kind == ENVELOPE_CURSOR)
        return add_cursor(database, packet, index, ledger);
    if (packet->envelope.kind == ENVELOPE_SEGMENT)
        return add_segment(database, packet, index, ledger);
    return add_item(database, packet, index, ledger);
}

// *ret_ledger is the new row, 0 when the record was there already.
static int add_whole(struct database *database, const struct packet *packet, int64_t *ret_ledger)
{
    struct bytes envelope = packet->envelope.whole;
    size_t room = ZSTD_compressBound(envelope.size);
    uint8_t *packed = NULL;
    size_t packed_size = 0;
    if (packet->envelope.kind == ENVELOPE_SEGMENT) {
        packed = base_alloc(room, 1);
        packed_size = ZSTD_compress(packed, room, envelope.data, envelope.size, PACK_LEVEL);
    }
    bool is_packed = packed && !ZSTD_isError(packed_size) && packed_size < envelope.size;
    sqlite3_stmt *statement = database_prepare(database, SQL_LEDGER_ADD);
    database_bind_hash(statement, 1, &packet->record);
    database_bind_number(statement, 2, packet->envelope.kind);
    database_bind_number(statement, 3, is_packed ? (int64_t)envelope.size : 0);
    database_bind_bytes(statement, 4, is_packed ? bytes_of(packed, packed_size) : envelope);
    int outcome = database_run(database, statement);
    free(packed);
    if (!outcome)
        *ret_ledger =
            sqlite3_changes(database->connection) ? sqlite3_last_insert_rowid(database->connection) : 0;
    return outcome;
}

static bool has_items(const struct packet *packet)
{
    return packet->envelope.kind != ENVELOPE_CURSOR && packet->envelope.kind != ENVELOPE_SEGMENT;
}

// What an order or event caused has no due time.
static bool is_welcome(struct database *database, const struct packet *packet)
{
    bool is_welcome = !has_items(packet);
    for (size_t i = 0; !is_welcome && i < packet->items.count; i++) {
        struct item item;
        item_of(packet, i, &item);
        if (!item.series.last_ms)
            item.series.first.due_ms = item.series.last_ms = item.at_ms;
        is_welcome = quota_take(&database->quota, &packet->envelope.signer, &item.series);
    }
    return is_welcome;
}

// It has no items yet.
static int drop_whole(struct database *database, int64_t ledger)
{
    sqlite3_stmt *statement = database_prepare(database, SQL_LEDGER_DROP_EMPTY);
    database_bind_number(statement, 1, ledger);
    return database_run(database, statement);
}

// Some of it may have been undone here, and the core has just learnt all of it again.
static int find_to_mend(struct database *database, const struct packet *packet, int64_t *ret_ledger)
{
    sqlite3_stmt *statement = database_prepare(database, SQL_TORN_DROP);
    database_bind_hash(statement, 1, &packet->record);
    int outcome = database_run(database, statement);
    return outcome ? outcome : job_records_row(database, SQL_LEDGER_FIND, packet->record.b, ret_ledger);
}

// The core has read the record before it asked for this; one that cannot be read has no place to go.
static int add_ledger(struct database *database, const struct effect_write *write)
{
    struct buffer copy = {0};
    buffer_add(&copy, write->envelope.data, write->envelope.size);
    struct packet *packet = packet_new(&copy, &write->record);
    if (!packet)
        return 0;
    int64_t ledger = 0;
    int outcome = add_whole(database, packet, &ledger);
    if (!outcome && ledger && write->is_foreign && !is_welcome(database, packet)) {
        outcome = drop_whole(database, ledger);
        ledger = 0;
    } else if (!outcome && !ledger && has_items(packet)) {
        outcome = find_to_mend(database, packet, &ledger);
    }
    for (size_t i = 0; ledger && i < packet->items.count && !outcome; i++)
        outcome = add_part(database, packet, i, ledger);
    packet_release(packet);
    return outcome;
}

static uint64_t authority_number_of(struct bytes whole)
{
    struct envelope envelope;
    struct authority_entry entry = {0};
    struct arena arena = {0};
    if (envelope_parse(whole, &envelope))
        return 0;
    arena_allow(&arena, envelope.body.size);
    int outcome = authority_entry_decode(envelope.body, &arena, &entry);
    arena_deinit(&arena);
    return outcome ? 0 : entry.number;
}

static int add_record(struct database *database, const struct effect_write *write)
{
    bool is_authority = write->record_kind == ENVELOPE_AUTHORITY;
    sqlite3_stmt *statement = database_prepare(database, SQL_RECORD_ADD);
    database_bind_hash(statement, 1, &write->record);
    database_bind_number(statement, 2, (int64_t)write->stamp);
    database_bind_number(statement, 3, write->record_kind);
    database_bind_number(statement, 4, is_authority ? (int64_t)authority_number_of(write->envelope) : 0);
    database_bind_bytes(statement, 5, write->envelope);
    return database_run(database, statement);
}

static int drop_record(struct database *database, const struct effect_write *write)
{
    sqlite3_stmt *statement = database_prepare(database, SQL_RECORD_DROP);
    database_bind_hash(statement, 1, &write->record);
    database_bind_number(statement, 2, (int64_t)write->stamp);
    return database_run(database, statement);
}

static int add_story(struct database *database, const struct event_story *story)
{
    sqlite3_stmt *statement = database_prepare(database, SQL_STORY_ADD);
    database_bind_number(statement, 1, (int64_t)story->stamp);
    database_bind_text(statement, 2, story->job);
    database_bind_hash(statement, 3, &story->occurrence);
    database_bind_id(statement, 4, &story->node);
    database_bind_text(statement, 5, story->what);
    return database_run(database, statement);
}

static int put_meta(struct database *database, const char *key, struct bytes value)
{
    sqlite3_stmt *statement = database_prepare(database, value.size ? SQL_META_PUT : SQL_META_DROP);
    database_bind_text(statement, 1, key);
    if (value.size)
        database_bind_bytes(statement, 2, value);
    return database_run(database, statement);
}

static int undo(struct database *database, const struct effect_write *write)
{
    static const enum sql statements[] = {SQL_UNDO_CURSORS, SQL_UNDO_LEDGER, SQL_UNDO_TORN, SQL_UNDO_ITEMS,
                                          SQL_UNDO_STORIES};
    int outcome = 0;
    digests_forget_all(&database->digests);
    for (size_t i = 0; i < COUNT_OF(statements) && !outcome; i++) {
        if (statements[i] == SQL_UNDO_TORN && !write->is_disputable)
            continue;
        sqlite3_stmt *statement = database_prepare(database, statements[i]);
        database_bind_text(statement, 1, write->job);
        database_bind_number(statement, 2, write->after_ms);
        outcome = database_run(database, statement);
    }
    return outcome;
}

// For SQL, of the columns envelope and size; NULL where it cannot be read.
static void signer_of(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct buffer unpacked = {0};
    struct envelope envelope;
    const void *data = sqlite3_value_blob(values[0]);
    struct bytes record = bytes_of(data, (size_t)sqlite3_value_bytes(values[0]));
    size_t size = (size_t)sqlite3_value_int64(values[1]);
    (void)count;
    if (size && reading_unpack(record, size, &unpacked))
        record = buffer_view(&unpacked);
    if (envelope_parse(record, &envelope) == 0)
        sqlite3_result_blob(context, &envelope.signer, sizeof envelope.signer, SQLITE_TRANSIENT);
    buffer_deinit(&unpacked);
}

static int purge(struct database *database, const struct node_id *signer)
{
    static const enum sql statements[] = {SQL_PURGE_ITEMS, SQL_PURGE_CURSORS, SQL_PURGE_SEGMENTS,
                                          SQL_PURGE_LEDGER};
    int result = sqlite3_create_function(database->connection, "signer_of", 2, SQLITE_UTF8, NULL, signer_of,
                                         NULL, NULL);
    int outcome = result == SQLITE_BUSY ? 0 : database_outcome(database, result); // it is there from before
    digests_forget_all(&database->digests);
    for (size_t i = 0; i < COUNT_OF(statements) && !outcome; i++) {
        sqlite3_stmt *statement = database_prepare(database, statements[i]);
        database_bind_id(statement, 1, signer);
        outcome = database_run(database, statement);
    }
    return outcome;
}

int writer_perform(struct database *database, const struct effect_write *write)
{
    switch (write->kind) {
    case EFFECT_WRITE_RECORD:
        return add_record(database, write);
    case EFFECT_WRITE_RECORD_DROP:
        return drop_record(database, write);
    case EFFECT_WRITE_LEDGER:
    case EFFECT_WRITE_SEGMENT:
        return add_ledger(database, write);
    case EFFECT_WRITE_STORY:
        return add_story(database, &write->story);
    case EFFECT_WRITE_META:
        return put_meta(database, write->key, write->value);
    case EFFECT_WRITE_UNDO:
        return undo(database, write);
    case EFFECT_WRITE_PURGE:
        return purge(database, &write->signer);
    case EFFECT_WRITE_RETAIN:
        return 0; // writes nothing itself: commit.h does it by and by
    }
    assert(false && "a kind of write the store does not know");
    return 0;
}
