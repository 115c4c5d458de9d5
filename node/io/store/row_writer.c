#include "node/io/store/row_writer.h"

#include <stdlib.h>

#include "node/core/fleet/state/clock_trust.h"
#include "node/io/store/audit_table.h"
#include "node/io/store/backlog_table.h"
#include "node/io/store/bulk_output.h"
#include "node/io/store/chunk_table.h"
#include "node/io/store/content_table.h"
#include "node/io/store/decoded_record.h"
#include "node/io/store/delivery_table.h"
#include "node/io/store/job_records.h"
#include "node/io/store/run_seek.h"
#include "node/io/store/schema.h"
#include "node/io/store/series.h"
#include "node/io/store/tombstone_table.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/chain_key.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_kind.h"
#include "proto/base/arena.h"

// The columns of a claim, result or skip record.
struct item {
    struct series series;
    struct run_id run;
    bool has_run, is_provisional;
    uint32_t count;
    uint64_t step_ms;
    enum ledger_status status;
    int64_t at_ms;
    struct node_id node; // the executor, or zero
    struct ledger_root root;
    bool is_unreached;  // a step of a chain, which `runs --failed` leaves out
    int64_t started_ms; // of a range: that of its first run, plus the greatest further delay of any run
    uint64_t output_bytes;
    struct bytes cause_record;
    struct content_ref files, lists;
};

static int64_t latest_start_ms(const struct ledger_result *result)
{
    int64_t started_ms = result->started_ms;
    for (uint32_t i = 1; i < result->count; i++)
        started_ms = MAX_OF(started_ms, ledger_result_started_ms(result, i) - (int64_t)(i * result->step_ms));
    return started_ms;
}

static void item_of(const struct decoded_record *record, size_t index, struct item *ret_item)
{
    struct event_row row;
    decoded_record_row(record, index, &row);
    *ret_item = (struct item){.series = series_of(row_occurrence(&row), row_last_due_ms(&row)),
                              .has_run = row.kind != EVENT_ROW_SKIP,
                              .status = row_status(&row),
                              .at_ms = row_written_ms(&row)};
    if (row.kind == EVENT_ROW_CLAIM) {
        ret_item->run = row.is.claim.run;
        ret_item->count = row.is.claim.count;
        ret_item->step_ms = row.is.claim.step_ms;
        ret_item->node = row.is.claim.executor;
        ret_item->root = row.is.claim.root;
    } else if (row.kind == EVENT_ROW_RESULT) {
        ret_item->run = row.is.result.run;
        ret_item->count = row.is.result.count;
        ret_item->step_ms = row.is.result.step_ms;
        ret_item->node = row.signer;
        ret_item->cause_record = row.is.result.cause_record;
        ret_item->root = row.is.result.root;
        ret_item->started_ms = latest_start_ms(&row.is.result);
        ret_item->output_bytes = row.is.result.output_bytes;
        ret_item->files = row.is.result.files;
        ret_item->lists = row.is.result.lists;
    } else {
        ret_item->count = (uint32_t)MIN_OF(row.is.skip.count, UINT32_MAX);
        ret_item->root = row.is.skip.root;
        ret_item->is_unreached = chain_key_is_unreached(&row.is.skip);
        ret_item->cause_record = row.is.skip.cause_record;
        ret_item->is_provisional = attempts_is_provisional(row.is.skip.reason);
    }
}

// Assigns a time to an item of a manual or event-triggered run, which has no due time. All items, tasks and
// rounds of the run get the time of the first one stored, so they count as one due time. A time far in the
// future would hide the run, and gives way to the next record with an earlier one.
static int assign_due_time(struct database *database, struct item *item)
{
    const enum run_kind kind = run_kind_of(&item->series.first);
    if (kind == RUN_CALENDAR || kind == RUN_BACKFILL)
        return 0;
    static const char filed[] = "SELECT first FROM item WHERE cause = ?6 AND" SERIES_ANY_TARGET
                                "UNION ALL SELECT first" SERIES_FROM_ROUNDS SERIES_IS_REPEATED "LIMIT 1";
    const struct ledger_round *round = &item->root.round;
    const struct series run = {ledger_round_run(round, &item->series.first), 0};
    int64_t moment_ms = round->number ? round->time_ms : item->at_ms;
    int outcome = round->has_due_time
                      ? 0
                      : database_number(database, filed, SQL_VALUES(SERIES_VALUES(&run)), &moment_ms);
    const bool is_ahead = moment_ms - CLOCK_BACK_MS > MAX_OF(item->at_ms, database->wall_ms);
    item->series.first.due_ms = item->series.last_ms = is_ahead ? item->at_ms : moment_ms;
    if (!outcome && is_ahead)
        outcome = database_run(database,
                               "UPDATE item SET first = ?7, last = ?7 WHERE cause = ?6 AND" SERIES_ANY_TARGET,
                               SQL_VALUES(SERIES_VALUES(&item->series)));
    return outcome;
}

static int add_item(struct database *database, const struct decoded_record *record, size_t index,
                    int64_t ledger)
{
    static const char sql[] =
        "INSERT OR IGNORE INTO item (ledger, position, kind, run, count, step, status, at," SERIES_COLUMNS

        ", node, root, late, output, files, run_version, run_trigger, run_cause, is_unreached, lists) VALUES "
        "(?9, ?10, "
        "?11, ?12, ?13, ?14, ?15, ?16, ?1, ?2, ?3, ?4, "
        "?5, ?6, ?7, ?8, ?17, ?18, MAX(?19 - ?7, 0), ?20, ?21, ?22, ?23, ?24, ?25, ?26)";
    struct item item;
    item_of(record, index, &item);
    const struct ledger_round *round = &item.root.round;
    int outcome = assign_due_time(database, &item);
    if (!outcome && item.status != LEDGER_OK)
        outcome = chunk_table_mark_failed(database, item.series.first.job, item.cause_record);
    if (!outcome && item.series.first.trigger == OCCURRENCE_RUN_REQUEST &&
        !hash_equal(&item.root.cause, &item.series.first.cause))
        outcome = delivery_table_add_retry(database, &item.series.first, &item.root);
    if (outcome)
        return outcome;
    outcome = database_run(
        database, sql,
        SQL_VALUES(SERIES_VALUES(&item.series), SQL_NUMBER(ledger), SQL_NUMBER(index),
                   SQL_NUMBER(record->envelope.kind), item.has_run ? SQL_ID(item.run) : SQL_NULL,
                   SQL_NUMBER(item.count), SQL_NUMBER(MAX_OF(item.step_ms, 1)), SQL_NUMBER(item.status),
                   SQL_NUMBER(item.at_ms), SQL_NUMBER(run_seek_node_tag(&item.node)),
                   SQL_NUMBER(chain_key_tag(&item.root)), SQL_NUMBER(item.started_ms),
                   SQL_NUMBER(item.output_bytes), item.files.size_bytes ? SQL_ID(item.files.hash) : SQL_NULL,
                   round->number ? SQL_NUMBER(round->schedule_version) : SQL_NULL,
                   round->number ? SQL_NUMBER(round->trigger) : SQL_NULL, SQL_HASH(round->cause),
                   SQL_NUMBER(item.is_unreached),
                   item.lists.size_bytes ? SQL_ID(item.lists.hash) : SQL_NULL));
    const bool is_new = !outcome && sqlite3_changes(database->connection);
    if (is_new)
        digests_forget(&database->digests, item.series.first.job);
    if (is_new && item.files.size_bytes)
        outcome =
            content_table_add_result(database, item.series.first.job, &item.files, &item.node, item.at_ms);
    if (!outcome && is_new && item.lists.size_bytes)
        outcome =
            content_table_add_result(database, item.series.first.job, &item.lists, &item.node, item.at_ms);
    const bool settles_cause =
        item.has_run ? item.status != LEDGER_OPEN && run_kind_of(&item.series.first) != RUN_CALENDAR
                     : !item.is_provisional;
    return outcome || !settles_cause ? outcome : backlog_table_settle(database, &item.series);
}

#define SAME_CURSOR                                                                                          \
    "job = ?1 AND incarnation = ?2 AND version = ?3 AND trigger = ?4 AND target = ?5 AND signer = ?6"

// Stores a cursor, the record of how far a trigger has been scheduled. Removes the same signer's cursors for
// that trigger that have neither a later time nor a higher ownership epoch; prune_sweep deletes their ledger
// records later.
static int add_cursor(struct database *database, const struct decoded_record *record, size_t index,
                      int64_t ledger)
{
    static const char covered[] = "SELECT 1 FROM cursor WHERE " SAME_CURSOR
                                  " AND decided >= ?7 AND (epoch, epoch_node) >= (?8, ?9) LIMIT 1";
    static const char drop[] =
        "DELETE FROM cursor WHERE " SAME_CURSOR " AND decided <= ?7 AND (epoch, epoch_node) <= (?8, ?9)";
    static const char add[] =
        "INSERT OR IGNORE INTO cursor (job, incarnation, version, trigger, target, signer, decided, epoch, "
        "epoch_node, ledger, position) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11)";
    const struct ledger_cursor *cursor = &record->items.cursors[index];
    const struct sql_value *values = SQL_VALUES(
        SQL_TEXT(cursor->job), SQL_NUMBER(cursor->incarnation), SQL_NUMBER(cursor->schedule_version),
        SQL_NUMBER(cursor->trigger), SQL_NODE(cursor->target), SQL_ID(record->envelope.signer),
        SQL_NUMBER(cursor->decided_ms), SQL_NUMBER(MIN_OF(cursor->epoch.number, (uint64_t)INT64_MAX)),
        SQL_ID(cursor->epoch.node), SQL_NUMBER(ledger), SQL_NUMBER(index));
    int64_t is_covered = 0;
    int outcome = database_number(database, covered, values, &is_covered);
    if (outcome || is_covered)
        return outcome;
    digests_forget(&database->digests, cursor->job);
    outcome = database_run(database, drop, values);
    return outcome ? outcome : database_run(database, add, values);
}

// The signer of a row of `ledger` (signed_envelope.h).
#define SIGNER "substr(envelope, 3, 16)"
// Any peer can sign a segment with any run id, so a cut applies only to the segments of its own signer.
#define HAS_SIGNER   "(SELECT " SIGNER " FROM ledger WHERE row = segment.ledger) = ?2"
#define CUT_SEGMENTS SCHEMA_OF_RUN("segment", "?1") "AND number >= ?4 AND number < ?5 AND " HAS_SIGNER

// Indexes a segment, and deletes those that it displaces. One that is displaced already is left out, so the
// result does not depend on the order of arrival.
static int add_segment(struct database *database, const struct decoded_record *record, size_t index,
                       int64_t ledger)
{
    static const char displaced[] = "SELECT 1 FROM segment INDEXED BY segment_cut WHERE run = ?1 AND "
                                    "cut_until > ?3 AND cut_from <= ?3 AND " HAS_SIGNER " LIMIT 1";
    static const char add[] = "INSERT INTO segment (run, number, cut_from, cut_until, ledger, position) "
                              "VALUES (?1, ?3, ?4, NULLIF(?5, 0), ?6, ?7)";
    static const char drop[] =
        "DELETE FROM segment WHERE (ledger, position) IN (SELECT ledger, position" CUT_SEGMENTS
        ") RETURNING ledger";
    const struct ledger_segment *segment = &record->items.segments[index];
    const struct sql_value *values = SQL_VALUES(
        SQL_ID(segment->run), SQL_ID(record->envelope.signer), SQL_NUMBER(segment->index),
        SQL_NUMBER(segment->cut.from), SQL_NUMBER(segment->cut.until), SQL_NUMBER(ledger), SQL_NUMBER(index));
    int64_t is_displaced = 0;
    int outcome = database_number(database, displaced, values, &is_displaced);
    if (outcome || is_displaced)
        return outcome || index + 1 < record->items.count ? outcome : writer_drop_empty(database, ledger);
    // Invalidate the cached digests of all jobs, because an output segment does not say which job it belongs
    // to
    digests_forget_all(&database->digests);
    outcome = database_run(database, add, values);
    if (outcome || !segment->cut.until)
        return outcome;
    sqlite3_stmt *dropped = database_prepare(database, drop, values);
    while (!outcome && database_next(database, dropped, &outcome))
        outcome = writer_drop_empty(database, sqlite3_column_int64(dropped, 0));
    sqlite3_reset(dropped);
    return outcome;
}

static int add_entry(struct database *database, const struct decoded_record *record, size_t index,
                     int64_t ledger)
{
    if (record->envelope.kind == ENVELOPE_CURSOR)
        return add_cursor(database, record, index, ledger);
    if (record->envelope.kind == ENVELOPE_SEGMENT)
        return add_segment(database, record, index, ledger);
    return add_item(database, record, index, ledger);
}

// Sets `*ret_is_pruned` if the claim lies below its job's low-water mark and has no outcome. It would seem
// open.
static int check_claim(struct database *database, const struct decoded_record *record, size_t index,
                       int64_t *ret_is_pruned)
{
    static const char sql[] =
        "SELECT 1 FROM history_end WHERE job = ?1 AND last >= MAX(?8, ?9) AND (?6 IS NULL OR "
        "?6 NOT IN (" SCHEMA_CAUSES ")) AND NOT EXISTS (" SERIES_FIND(
            "1", e, "?5", "?6", SERIES_IS "AND last >= ?7 AND (?8 = 0 OR first <= ?8)") ")";
    struct item item;
    item_of(record, index, &item);
    return database_number(database, sql, SQL_VALUES(SERIES_VALUES(&item.series), SQL_NUMBER(item.at_ms)),
                           ret_is_pruned);
}

static int add_entries(struct database *database, const struct decoded_record *record, int64_t ledger,
                       bool skips_pruned)
{
    int outcome = 0;
    for (size_t i = 0; i < record->items.count && !outcome; i++) {
        int64_t is_pruned = 0;
        if (skips_pruned)
            outcome = check_claim(database, record, i, &is_pruned);
        if (!outcome && !is_pruned)
            outcome = add_entry(database, record, i, ledger);
    }
    return outcome;
}

// A record of several claims travels for the sake of any one, and must not bring back those that were pruned.
// If all seem to be, the peer has meant one of them.
int writer_index(struct database *database, const struct decoded_record *record, int64_t ledger)
{
    const bool is_shared = record->envelope.kind == ENVELOPE_CLAIM && record->items.count > 1;
    int64_t is_empty = 0;
    int outcome = add_entries(database, record, ledger, is_shared);
    if (!outcome && is_shared)
        outcome = database_number(database, "SELECT NOT EXISTS (SELECT 1 FROM item WHERE ledger = ?1)",
                                  SQL_VALUES(SQL_NUMBER(ledger)), &is_empty);
    return is_empty ? add_entries(database, record, ledger, false) : outcome;
}

// Inserts a record that is not stored yet. Sets `*ret_ledger` to the new row.
static int insert_record(struct database *database, const struct decoded_record *record, int64_t *ret_ledger)
{
    const struct bytes raw = record->envelope.raw;
    const size_t tail_size = database->packs && !database->is_movable ? bulk_output_tail_size(raw) : 0;
    const struct bytes head = bytes_of(raw.data, raw.size - tail_size);
    int outcome =
        database_run(database, "INSERT INTO ledger (id, kind, envelope) VALUES (?1, ?2, ?3)",
                     SQL_VALUES(SQL_HASH(record->id), SQL_NUMBER(record->envelope.kind), SQL_BYTES(head)));
    if (outcome)
        return outcome;
    *ret_ledger = sqlite3_last_insert_rowid(database->connection);
    return tail_size ? bulk_output_write(database, *ret_ledger, bytes_of(raw.data + head.size, tail_size))
                     : 0;
}

static bool has_items(const struct decoded_record *record)
{
    return record->envelope.kind != ENVELOPE_CURSOR && record->envelope.kind != ENVELOPE_SEGMENT;
}

// Returns true if at least one item is within its signer's quota, and otherwise notes the flood. An item
// without a due time counts by the time it was written.
static bool within_quota(struct database *database, const struct decoded_record *record)
{
    bool within_quota = !has_items(record);
    struct item item = {0};
    for (size_t i = 0; !within_quota && i < record->items.count; i++) {
        item_of(record, i, &item);
        if (!item.series.last_ms)
            item.series.first.due_ms = item.series.last_ms = item.at_ms;
        within_quota = quota_consume(&database->quota, &record->envelope.signer, &item.series);
    }
    if (!within_quota && llabs(database->wall_ms - database->flood.wall_ms) >= QUOTA_SPAN_MS) {
        database->flood = (struct event_flood){database->wall_ms, record->envelope.signer, ""};
        memcpy(database->flood.job, item.series.first.job, NAME_JOB_SIZE);
        database->is_report_due = true;
    }
    return within_quota;
}

int writer_drop_empty(struct database *database, int64_t ledger)
{
    static const char sql[] = "DELETE FROM ledger WHERE row = ?1 AND NOT EXISTS (SELECT 1 FROM item WHERE "
                              "ledger = ?1) AND NOT EXISTS (SELECT 1 FROM segment WHERE ledger = ?1)";
    return database_run(database, sql, SQL_VALUES(SQL_NUMBER(ledger)));
}

// Decodes a write without copying it. The hashes of output are not computed again: whoever submits the write
// has just made or verified them.
static int decode_write(const struct effect_write *write, struct arena *arena, struct decoded_record *record)
{
    struct row_list *items = &record->items;
    if (envelope_parse(write->envelope, &record->envelope))
        return LEDGER_MALFORMED;
    if (record->envelope.kind == ENVELOPE_SEGMENT)
        return ledger_segments_parse(record->envelope.body, arena, &items->segments, &items->count);
    return row_list_decode(&record->envelope, arena, items);
}

// Stores a ledger record and its items. Ignores an undecodable record; the core has already validated it.
static int add_ledger(struct database *database, const struct effect_write *write)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct decoded_record *record = &(struct decoded_record){.id = write->record};
    if (decode_write(write, &arena, record))
        return 0;
    int64_t ledger = 0;
    int outcome = job_records_row(database, record->id.b, &ledger);
    if (ledger && has_items(record)) // items that were deleted after a clock jump are inserted again
        outcome =
            database_run(database, "DELETE FROM incomplete WHERE id = ?1", SQL_VALUES(SQL_HASH(record->id)));
    else if (ledger)
        ledger = 0;
    else if (!outcome && (!write->is_foreign || within_quota(database, record)))
        outcome = insert_record(database, record, &ledger);
    if (ledger && !outcome)
        outcome = writer_index(database, record, ledger);
    return outcome;
}

static uint64_t authority_number_of(struct bytes encoded)
{
    struct envelope envelope;
    struct authority_entry entry = {0};
    CLEANUP(arena_deinit) struct arena arena = {0};
    if (envelope_parse(encoded, &envelope) || authority_entry_decode(envelope.body, &arena, &entry))
        return 0;
    return entry.number;
}

static int add_record(struct database *database, const struct effect_write *write)
{
    uint64_t number = write->record_kind == ENVELOPE_AUTHORITY ? authority_number_of(write->envelope) : 0;
    return database_run(database,
                        "INSERT OR IGNORE INTO record (id, stamp, kind, number, envelope, arrived) VALUES "
                        "(?1, ?2, ?3, ?4, ?5, ?6)",
                        SQL_VALUES(SQL_HASH(write->record), SQL_NUMBER(write->stamp),
                                   SQL_NUMBER(write->record_kind), SQL_NUMBER(number),
                                   SQL_BYTES(write->envelope), SQL_NUMBER(number ? database->wall_ms : 0)));
}

static int add_log_entry(struct database *database, const struct event_log_entry *entry)
{
    return database_run(
        database, "INSERT INTO event_log (stamp, job, occurrence, node, reason) VALUES (?1, ?2, ?3, ?4, ?5)",
        SQL_VALUES(SQL_NUMBER(entry->stamp), SQL_TEXT(entry->job), SQL_HASH(entry->occurrence),
                   SQL_NODE(entry->node), SQL_TEXT(entry->what)));
}

static int put_meta(struct database *database, const char *key, struct bytes value)
{
    static const char put[] = "INSERT INTO meta (key, value) VALUES (?1, ?2) ON CONFLICT (key) DO UPDATE SET "
                              "value = excluded.value";
    return database_run(database, value.size ? put : "DELETE FROM meta WHERE key = ?1",
                        SQL_VALUES(SQL_TEXT(key), SQL_BYTES(value)));
}

static int delete_all(struct database *database, const char *const *statements,
                      const struct sql_value *values)
{
    digests_forget_all(&database->digests);
    return database_run_all(database, statements, values);
}

// Matches an item whose due time is still in the future at time ?2. Items get two minutes of tolerance,
// because owners claim early and clocks differ; a skip record written by a clock that is ahead gets none. The
// first comparison allows an index scan.
#define IN_FUTURE                                                                                            \
    " i.last > ?2 AND i.last > ?2 + iif(i." SCHEMA_IS_SKIP                                                   \
    " AND i.at > ?2 + 120000, 0, 120000) AND i.cause IS NULL "

static int undo(struct database *database, const struct effect_write *write)
{
    // The ledger items dated in the future are deleted below. Also delete the cursors (how far each trigger
    // has been scheduled) that have advanced past them, or those due times would never be scheduled again.
    static const char cursors[] =
        "DELETE FROM cursor WHERE (?1 = '' OR job = ?1) AND (decided > ?2 OR EXISTS (SELECT 1 FROM item AS i "
        "WHERE i.job = cursor.job AND i.incarnation = cursor.incarnation AND i.version = cursor.version "
        "AND i.trigger = cursor.trigger AND i.target = cursor.target AND i.first <= cursor.decided "
        "AND " IN_FUTURE "))";
    // Delete the records whose items are all dated in the future. Items of manual and event-triggered runs
    // never count as such. If this node was mistaken about the clock jump, it can fetch the records again
    // from other nodes.
    static const char ledger[] =
        "DELETE FROM ledger WHERE row IN (SELECT ledger FROM item AS i WHERE " IN_FUTURE
        " AND (?1 = '' OR job = ?1)) AND NOT EXISTS (SELECT 1 FROM item AS i WHERE i.ledger = ledger.row AND "
        "(NOT (" IN_FUTURE ") OR (?1 <> '' AND i.job <> ?1)))";
    static const char mark[] = "INSERT OR IGNORE INTO incomplete SELECT id FROM ledger WHERE ?3 AND row IN "
                               "(SELECT ledger FROM item AS i WHERE " IN_FUTURE " AND (?1 = '' OR job = ?1))";
    static const char items[] = "DELETE FROM item AS i WHERE " IN_FUTURE " AND (?1 = '' OR job = ?1)";
    // Keep event-log entries that are dated in the future, but change their timestamps to now.
    static const char event_log[] =
        "UPDATE event_log SET stamp = ?2 << 16 WHERE stamp > ?2 << 16 AND (?1 = '' OR job = ?1)";
    static const char pruned[] = "UPDATE pruned SET last = ?2 WHERE last > ?2 AND (?1 = '' OR job = ?1)";
    static const char omitted[] = "DELETE FROM omitted WHERE last > ?2 AND (?1 = '' OR job = ?1)";
    static const char tombstones[] = "DELETE FROM tombstone WHERE time > ?2 AND (?1 = '' OR job = ?1)";
    static const char *const statements[] = {cursors, ledger,  mark,       items, event_log,
                                             pruned,  omitted, tombstones, NULL};
    return delete_all(
        database, statements,
        SQL_VALUES(SQL_TEXT(write->job), SQL_NUMBER(write->after_ms), SQL_NUMBER(write->is_disputable)));
}

#define SIGNED_BY " (SELECT row FROM ledger WHERE " SIGNER " = ?1) "

static int purge(struct database *database, const struct node_id *signer)
{
    static const char *const statements[] = {
        "DELETE FROM item WHERE ledger IN" SIGNED_BY, "DELETE FROM cursor WHERE signer = ?1",
        "DELETE FROM tombstone WHERE signer = ?1",    "DELETE FROM segment WHERE ledger IN" SIGNED_BY,
        "DELETE FROM ledger WHERE row IN" SIGNED_BY,  NULL};
    return delete_all(database, statements, SQL_VALUES(SQL_NODE(*signer)));
}

static int add_omitted(struct database *database, const struct effect_write *write)
{
    // Nodes file a triggered run under the time of whichever of its items they stored first.
    static const char sql[] =
        "INSERT OR REPLACE INTO omitted SELECT ?1, ?2 WHERE NOT EXISTS (SELECT 1 FROM history_end WHERE "
        "job = ?1 AND last >= ?2) AND NOT EXISTS (SELECT 1 FROM item WHERE job = ?1 AND last BETWEEN "
        "?2 - 86400000 AND ?2 + 86400000 AND (last = ?2 OR (at = ?2 AND cause IS NOT NULL)))";
    return database_run(database, sql, SQL_VALUES(SQL_TEXT(write->job), SQL_NUMBER(write->before_ms)));
}

static int forget_job(struct database *database, const char *job)
{
    static const char *const of_run[] = {
        "DELETE FROM ledger WHERE row IN (SELECT ledger" SCHEMA_OF_RUN(
            "segment", "?1") ") AND NOT EXISTS "
                             "(SELECT 1 FROM segment s WHERE s.ledger = ledger.row AND s.run <> ?1)",
        "DELETE FROM segment WHERE (ledger, position) IN (SELECT ledger, position" SCHEMA_OF_RUN("segment",
                                                                                                 "?1") ")",
        NULL};
    static const char *const of_job[] = {
        ("DELETE FROM ledger WHERE row IN (SELECT ledger FROM item WHERE job = ?1) AND NOT EXISTS "
         "(SELECT 1 FROM item i WHERE i.ledger = ledger.row AND i.job <> ?1)"),
        "DELETE FROM item WHERE job = ?1",
        "DELETE FROM cursor WHERE job = ?1",
        "DELETE FROM hold WHERE job = ?1",
        "DELETE FROM chunk WHERE copy = 0 AND job = ?1",
        "UPDATE content_use SET copy = NULL, is_pinned = 0 WHERE job = ?1",
        "DELETE FROM tombstone WHERE job = ?1",
        "DELETE FROM backlog WHERE job = ?1",
        "DELETE FROM pruned WHERE job = ?1",
        "DELETE FROM omitted WHERE job = ?1",
        NULL};
    struct run_id run;
    int outcome = 0;
    sqlite3_stmt *runs =
        database_prepare(database, "SELECT DISTINCT run FROM item WHERE job = ?1", SQL_VALUES(SQL_TEXT(job)));
    while (!outcome && database_next(database, runs, &outcome))
        if (database_column_id(runs, 0, run.b, sizeof run.b))
            outcome = delete_all(database, of_run, SQL_VALUES(SQL_ID(run)));
    sqlite3_reset(runs);
    return outcome ? outcome : delete_all(database, of_job, SQL_VALUES(SQL_TEXT(job)));
}

int writer_perform(struct database *database, const struct effect_write *write)
{
    const int outcome = audit_table_on_write(database, write);
    if (outcome)
        return outcome;
    switch (write->kind) {
    case EFFECT_WRITE_RECORD:
        return add_record(database, write);
    case EFFECT_WRITE_RECORD_DROP:
        return database_run(database, "DELETE FROM record WHERE id = ?1 AND stamp IN (0, ?2)",
                            SQL_VALUES(SQL_HASH(write->record), SQL_NUMBER(write->stamp)));
    case EFFECT_WRITE_LEDGER:
    case EFFECT_WRITE_SEGMENT:
        return add_ledger(database, write);
    case EFFECT_WRITE_EVENT_LOG:
        return add_log_entry(database, &write->log_entry);
    case EFFECT_WRITE_META:
        return put_meta(database, write->key, write->value);
    case EFFECT_WRITE_UNDO:
        return undo(database, write);
    case EFFECT_WRITE_PURGE:
        return purge(database, &write->signer);
    case EFFECT_WRITE_OMITTED:
        return add_omitted(database, write);
    case EFFECT_WRITE_FORGET:
        return forget_job(database, write->job);
    case EFFECT_WRITE_BACKLOG:
    case EFFECT_WRITE_BACKLOG_DROP:
    case EFFECT_WRITE_BACKLOG_DROP_LANE:
        return backlog_table_write(database, write);
    case EFFECT_WRITE_DELIVERIES:
        return delivery_table_change(database, write->value);
    case EFFECT_WRITE_CHUNK:
        return chunk_table_write(database, write);
    case EFFECT_WRITE_CONTENT:
        return content_table_reserve(database, write);
    case EFFECT_WRITE_CONTENT_COMPLETE:
        return content_table_complete(database, write);
    case EFFECT_WRITE_CONTENT_PIN:
        return content_table_pin(database, write);
    case EFFECT_WRITE_TOMBSTONE:
        return tombstone_table_write(database, write->value);
    case EFFECT_WRITE_AUDIT:
    case EFFECT_WRITE_AUDIT_EXPIRE:
    case EFFECT_WRITE_AUDIT_GAP:
    case EFFECT_WRITE_RETAIN: // old history is deleted in small steps by commit_batches.c, not here
        return 0;
    }
    assert(false && "unknown write kind");
    return 0;
}
