#include "node/io/store/audit_table.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "node/ledger/audit_entry.h"

#define GAPS   "SELECT CAST(share || key AS BLOB) FROM audit_gap"
#define KEPT   " FROM meta WHERE key = '" AUDIT_META "'"
#define COPIES " FROM audit WHERE key IN (?1, ?2) AND +share = ?3"
// While this key exists, the log may lack the rows of `record` up to its value.
#define UNCOPIED_META "audit-uncopied"
#define UNCOPIED      " FROM meta WHERE key = '" UNCOPIED_META "'"

enum {
    KEY_COUNT = BOUND(1024, 2),
    GAP_COUNT = UINT8_MAX, // a message counts them in one byte
    EXPIRE_COUNT = 1000,   // entries that one write deletes
    PAGE_BYTES = BOUND(48 * 1024, 512),
    STEP_BYTES = BOUND(256 * 1024, 512), // of records that one call of audit_table_copy() reads
};

enum { WARNING_PARTS = 3, WORK_PARTS = 4, STOP_PARTS = 5, CEILING_PARTS = 6 };

// --- shares ---

struct share { // the column `share`
    struct node_id signer;
    uint8_t class;
};
#define SQL_SHARE(value) SQL_BYTES(bytes_of(&(value), sizeof(struct share)))

// Gets the size of all classes that count together with this one.
static int measure(struct database *database, struct share share, int64_t *ret_bytes)
{
    struct share first = share, last = share;
    if (share.class < AUDIT_SECOND_HAND) {
        first.class = AUDIT_CHANGES;
        last.class = AUDIT_REDACTED;
    }
    return database_number(database,
                           "SELECT ifnull(sum(size), 0) FROM audit_share WHERE share BETWEEN ?1 AND ?2",
                           SQL_VALUES(SQL_SHARE(first), SQL_SHARE(last)), ret_bytes);
}

static int note_gap(struct database *database, struct share share, int64_t arrived_ms)
{
    const struct audit_key last = audit_key_at(stamp_of_wall_ms(arrived_ms + 1) - 1);
    database->is_report_due = true;
    return database_run(database,
                        "INSERT INTO audit_gap VALUES (?1, ?2) ON CONFLICT (share) DO UPDATE SET key = "
                        "max(key, excluded.key)",
                        SQL_VALUES(SQL_SHARE(share), SQL_ID(last)));
}

int audit_table_report(struct database *database, struct event_store_space *space)
{
    // Those that have written last come first, because the others may be revoked.
    static const char sql[] = "SELECT substr(share, 1, 16), sum(size) / ?1 AS parts, substr(share, 17) > ?2 "
                              "FROM audit_share s WHERE "
                              "substr(share, 17) <> ?2 GROUP BY 1, 3 HAVING parts >= ?3 ORDER BY max((SELECT "
                              "max(arrived) FROM audit WHERE share = s.share)) DESC LIMIT ?4";
    static const uint8_t second_hand = AUDIT_SECOND_HAND;
    int64_t has_gaps = 0;
    int outcome;
    sqlite3_stmt *rows =
        database_prepare(database, sql,
                         SQL_VALUES(SQL_NUMBER(database->audit_bytes), SQL_BYTES(bytes_of(&second_hand, 1)),
                                    SQL_NUMBER(WARNING_PARTS), SQL_NUMBER(EVENT_FULL_KEY_COUNT_MAX)));
    for (struct event_full_key *full = space->full_keys; database_next(database, rows, &outcome); full++) {
        database_column_id(rows, 0, &full->key, sizeof full->key);
        full->is_of_events = sqlite3_column_int(rows, 2);
        const int64_t parts = sqlite3_column_int64(rows, 1);
        full->urgency_min = parts < WORK_PARTS   ? AUDIT_WORK
                            : parts < STOP_PARTS ? AUDIT_STOP
                                                 : AUDIT_REVOCATION;
    }
    if (!outcome)
        outcome = database_number(database, "SELECT 1 FROM audit_gap LIMIT 1", NULL, &has_gaps);
    space->has_audit_gaps = has_gaps;
    database->is_report_due = false;
    return outcome;
}

// --- adding ---

struct arrival {
    int64_t wall_ms;
    bool is_reported; // only another peer says so
};

// If `is_bounded`, an entry beyond the ceiling leaves only a gap. No time is 0, which could not be a cursor.
// This node's own time replaces a reported one, or a stolen peer could backdate a record by sending its entry
// first.
static int insert(struct database *database, const struct audit_entry *entry, struct arrival arrival,
                  bool is_bounded)
{
    static const char sql[] = "INSERT INTO audit VALUES (NULL, ?1, ?2, ?3, ?4, ?5, ?6, ?7) ON CONFLICT (key) "
                              "DO UPDATE SET arrived = ?5, is_reported = 0 WHERE is_reported AND NOT ?7";
    const struct share share = {entry->envelope.signer, (uint8_t)entry->class};
    int64_t size_bytes = 0;
    const int outcome = measure(database, share, &size_bytes);
    if (outcome)
        return outcome;
    if (is_bounded && database->audit_bytes && (uint64_t)size_bytes >= CEILING_PARTS * database->audit_bytes)
        return note_gap(database, share, arrival.wall_ms);
    database->is_report_due |=
        (uint64_t)size_bytes + LIMIT_RECORD_SIZE_MAX >= WARNING_PARTS * database->audit_bytes;
    return database_run(database, sql,
                        SQL_VALUES(SQL_ID(entry->key), SQL_TEXT(entry->subject), SQL_SHARE(share),
                                   SQL_NUMBER(entry->role), SQL_NUMBER(MAX_OF(arrival.wall_ms, INT64_C(1))),
                                   SQL_BYTES(entry->envelope.raw), SQL_NUMBER(arrival.is_reported)));
}

// A body can be signed alone and in a group. Both records take effect, but their entries have one key, which
// 1.1.0 has fixed. So the second entry gets the next key, and a later time. Redacted entries need no twin:
// their records start nothing without a request.
static int insert_with_twin(struct database *database, struct audit_entry *entry, struct arrival arrival,
                            bool is_bounded)
{
    int64_t first_ms = 0;
    const int outcome = database_number(
        database, "SELECT arrived FROM audit WHERE key = ?1 AND substr(envelope, 2, 1) <> ?2",
        SQL_VALUES(SQL_ID(entry->key), SQL_BYTES(bytes_of(&entry->envelope.version, 1))), &first_ms);
    for (size_t i = sizeof entry->key; first_ms && i-- > 0;)
        if (++entry->key.b[i])
            break;
    arrival.wall_ms = MAX_OF(arrival.wall_ms, first_ms + 1);
    return outcome ? outcome : insert(database, entry, arrival, is_bounded);
}

static int add(struct database *database, struct bytes record, bool is_bounded)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    struct audit_entry entry;
    int64_t is_kept = 0;
    int outcome = database_number(database, "SELECT 1" KEPT, NULL, &is_kept);
    if (!is_kept || !audit_entry_read(record, &scratch, &entry) || entry.is_routine)
        return outcome;
    const struct share copies = {entry.envelope.signer, AUDIT_SECOND_HAND};
    struct arrival arrival = {.wall_ms = database->wall_ms};
    // A copy may have come before its record, which takes over its space, and its time if that is a backup's.
    if (entry.class == AUDIT_REDACTED) {
        const struct sql_value *values =
            SQL_VALUES(SQL_ID(entry.key), SQL_ID(entry.bare_key), SQL_SHARE(copies));
        outcome = database_number(database, "SELECT arrived" COPIES " AND NOT is_reported", values,
                                  &arrival.wall_ms);
        outcome = outcome ? outcome : database_run(database, "DELETE" COPIES, values);
        is_bounded &= !sqlite3_changes(database->connection);
    }
    return outcome
               ? outcome
               : insert_with_twin(database, &entry, arrival, is_bounded || entry.urgency == AUDIT_REVOCATION);
}

// Finds out whether the log has a redacted entry in its other form: without the trailer, as 1.1.0 makes it,
// or with one.
static int find_other_form(struct database *database, const struct audit_entry *entry, bool *ret_is_known)
{
    static const char sql[] = "SELECT envelope FROM audit WHERE key BETWEEN ?1 AND ?2 AND +share IN (?3, ?4)";
    const bool is_bare = memcmp(&entry->key, &entry->bare_key, sizeof entry->key) == 0;
    const struct audit_key from = is_bare ? audit_key_at(entry->stamp) : entry->bare_key,
                           until = is_bare ? audit_key_at(entry->stamp + 1) : entry->bare_key;
    const struct share own = {entry->envelope.signer, AUDIT_REDACTED},
                       copies = {own.signer, AUDIT_SECOND_HAND};
    sqlite3_stmt *rows = database_prepare(
        database, sql, SQL_VALUES(SQL_ID(from), SQL_ID(until), SQL_SHARE(own), SQL_SHARE(copies)));
    bool is_known = false;
    int outcome = 0;
    while (!is_known && database_next(database, rows, &outcome)) {
        CLEANUP(buffer_deinit) struct buffer scratch = {0};
        struct audit_entry stored;
        is_known = audit_entry_read(database_column_bytes(rows, 0), &scratch, &stored) &&
                   memcmp(&stored.bare_key, &entry->bare_key, sizeof stored.bare_key) == 0;
    }
    sqlite3_reset(rows);
    *ret_is_known = is_known;
    return outcome;
}

// A copy keeps its time of arrival, or peers would keep handing each other expired entries.
static int add_copy(struct database *database, const struct effect_write *write)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    struct audit_entry entry;
    int64_t is_kept = 0;
    bool is_known = false;
    int outcome = database_number(database, "SELECT 1" KEPT, NULL, &is_kept);
    if (!is_kept || !(audit_entry_read(write->envelope, &scratch, &entry) ||
                      audit_entry_read_opaque(write->envelope, &entry)))
        return outcome;
    if (audit_entry_is_redacted(&entry)) {
        audit_entry_mark_second_hand(&entry, &scratch);
        outcome = find_other_form(database, &entry, &is_known);
    }
    const int64_t arrived_ms = stamp_wall_ms(write->stamp ? write->stamp : entry.stamp);
    const struct arrival arrival = {MIN_OF(arrived_ms, database->wall_ms), .is_reported = write->is_foreign};
    return outcome || is_known ? outcome : insert_with_twin(database, &entry, arrival, true);
}

// --- records that are older than the log ---

int audit_table_resume(struct database *database)
{
    int64_t is_behind = 0;
    const int outcome = database_number(database, "SELECT 1" UNCOPIED, NULL, &is_behind);
    database->is_audit_behind = is_behind;
    return outcome;
}

int audit_table_copy(struct database *database)
{
    static const char next[] =
        "SELECT envelope, row FROM record WHERE row <= (SELECT value" UNCOPIED ") ORDER BY row DESC";
    const uint64_t step_bytes = MIN_OF((database->audit_bytes - 1) / 16, (uint64_t)STEP_BYTES);
    sqlite3_stmt *rows = database_prepare(database, next, NULL);
    uint64_t size_bytes = 0;
    int64_t row = 0;
    int outcome = 0;
    while (!outcome && size_bytes <= step_bytes && database_next(database, rows, &outcome)) {
        size_bytes += database_column_bytes(rows, 0).size;
        row = sqlite3_column_int64(rows, 1);
        outcome = add(database, database_column_bytes(rows, 0), true);
    }
    sqlite3_reset(rows);
    if (!outcome)
        outcome = database_run(database,
                               size_bytes > step_bytes
                                   ? "UPDATE meta SET value = ?1 - 1 WHERE key = '" UNCOPIED_META "'"
                                   : "DELETE" UNCOPIED,
                               SQL_VALUES(SQL_NUMBER(row)));
    return outcome ? outcome : audit_table_resume(database);
}

int audit_table_copy_again(struct database *database)
{
    return database_execute(database, "INSERT OR REPLACE INTO meta SELECT '" UNCOPIED_META
                                      "', (SELECT ifnull(max(row), 0) FROM record)" KEPT);
}

static int begin(struct database *database)
{
    int outcome = database_execute(database, "INSERT OR IGNORE INTO meta VALUES ('" AUDIT_META "', x'01')");
    if (!outcome)
        outcome = audit_table_copy_again(database);
    return outcome ? outcome : audit_table_copy(database);
}

// A worker keeps no entries. The time of the erasure stays, and is a gap if the node becomes a peer again.
static int erase(struct database *database)
{
    const int outcome =
        database_execute(database, "DELETE FROM audit; DELETE FROM audit_gap; DELETE" UNCOPIED);
    return outcome ? outcome
                   : database_run(database, "INSERT OR REPLACE INTO meta VALUES ('" AUDIT_GAP_META "', ?1)",
                                  SQL_VALUES(SQL_NUMBER(database->wall_ms)));
}

static int copy_before_drop(struct database *database, const struct effect_write *write)
{
    static const char sql[] =
        "SELECT envelope FROM record WHERE id = ?1 AND stamp IN (0, ?2) AND +row <= (SELECT value" UNCOPIED
        ")";
    sqlite3_stmt *rows =
        database_prepare(database, sql, SQL_VALUES(SQL_HASH(write->record), SQL_NUMBER(write->stamp)));
    int outcome = 0;
    if (database_next(database, rows, &outcome))
        outcome = add(database, database_column_bytes(rows, 0), true);
    sqlite3_reset(rows);
    return outcome;
}

// --- writes ---

static int expire_events(struct database *database, int64_t before_ms)
{
    static const uint8_t class = AUDIT_EVENTS;
    const struct audit_key key = audit_key_at(stamp_of_wall_ms(before_ms)); // a postdated one runs later
    return database_run(
        database,
        "DELETE FROM audit WHERE row IN (SELECT row FROM audit WHERE share IN (SELECT share FROM audit_share "
        "WHERE substr(share, 17) = ?1) AND arrived < ?2 AND +key < ?4 LIMIT ?3)",
        SQL_VALUES(SQL_BYTES(bytes_of(&class, 1)), SQL_NUMBER(before_ms), SQL_NUMBER(32 * EXPIRE_COUNT),
                   SQL_ID(key)));
}

// An entry must be old by its arrival too, because its signer chooses the stamp. For the same reason, a
// version stays while its record is stored, whatever seems to have replaced it. The signature identifies
// that.
static int expire(struct database *database, int64_t before_ms)
{
    static const char sql[] =
        "DELETE FROM audit WHERE row IN (SELECT row FROM audit a WHERE key < ?1 AND arrived < ?2 AND "
        "(role <> ?3 OR EXISTS (SELECT 1 FROM audit WHERE subject = a.subject AND key > a.key AND key < ?1 "
        "AND arrived < ?2 AND role <> ?4) AND substr(envelope, ?6, 16) NOT IN (SELECT substr(envelope, ?6, "
        "16) "
        "FROM record WHERE kind IN (?7, ?8))) ORDER BY key LIMIT ?5)";
    const struct audit_key key = audit_key_at(stamp_of_wall_ms(before_ms));
    int outcome = database_run(database, sql,
                               SQL_VALUES(SQL_ID(key), SQL_NUMBER(before_ms), SQL_NUMBER(AUDIT_VERSION),
                                          SQL_NUMBER(AUDIT_NOTE), SQL_NUMBER(EXPIRE_COUNT),
                                          SQL_NUMBER(ENVELOPE_SIGNATURE_OFFSET + 1),
                                          SQL_NUMBER(ENVELOPE_DEFINITION), SQL_NUMBER(ENVELOPE_NODE)));
    if (!outcome)
        outcome = expire_events(database, before_ms + AUDIT_KEEP_MS - AUDIT_KEEP_EVENTS_MS);
    database->is_report_due = true;
    return outcome ? outcome
                   : database_run(database, "DELETE FROM audit_gap WHERE key < ?1", SQL_VALUES(SQL_ID(key)));
}

bool audit_table_is_witnessed(const struct effect_write *write, struct effect_write *ret_gap)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    struct audit_entry entry;
    const bool is_record = write->kind == EFFECT_WRITE_RECORD;
    if (!write->is_restricted || !audit_entry_read(write->envelope, &scratch, &entry) ||
        (is_record && entry.is_routine))
        return false;
    *ret_gap = (struct effect_write){.ticket = write->ticket,
                                     .kind = EFFECT_WRITE_AUDIT_GAP,
                                     .class = EFFECT_WRITE_MUST,
                                     .signer = entry.envelope.signer};
    return true;
}

static int add_gap(struct database *database, const struct effect_write *write)
{
    int64_t is_kept = 0;
    const int outcome = database_number(database, "SELECT 1" KEPT, NULL, &is_kept);
    return is_kept ? note_gap(database, (struct share){write->signer, AUDIT_UNSTORED}, database->wall_ms)
                   : outcome;
}

int audit_table_on_write(struct database *database, const struct effect_write *write)
{
    switch (write->kind) {
    case EFFECT_WRITE_RECORD:
        return add(database, write->envelope, write->is_foreign);
    case EFFECT_WRITE_AUDIT:
        return add_copy(database, write);
    case EFFECT_WRITE_AUDIT_GAP:
        return add_gap(database, write);
    case EFFECT_WRITE_RECORD_DROP:
        return copy_before_drop(database, write);
    case EFFECT_WRITE_AUDIT_EXPIRE:
        return expire(database, write->before_ms);
    case EFFECT_WRITE_META:
        if (strcmp(write->key, AUDIT_META) != 0)
            return 0;
        database->is_report_due = true;
        return write->value.size ? begin(database) : erase(database);
    default:
        return 0;
    }
}

// --- queries ---

static void emit_range(struct result_set *set, struct audit_range range, const struct buffer *items)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    range.items = buffer_view(items);
    audit_range_encode(&range, &body);
    result_set_emit_list(set, buffer_view(&body));
}

// Also lists the gaps, because what was dropped would be fetched and dropped again.
static int list_keys(struct result_set *set, const struct effect_query *query)
{
    CLEANUP(buffer_deinit) struct buffer keys = {0};
    struct audit_range range = {.until = audit_key_at(UINT64_MAX)};
    int outcome = 0;
    assert(query->ids.size == sizeof range.after);
    memcpy(&range.after, query->ids.data, sizeof range.after);
    buffer_add_u8(&keys, 0);
    sqlite3_stmt *rows = database_prepare(set->database, GAPS " WHERE key > ?1 LIMIT ?2",
                                          SQL_VALUES(SQL_ID(range.after), SQL_NUMBER(GAP_COUNT)));
    for (struct audit_gap gap = {.class = 0}; database_next(set->database, rows, &outcome); keys.data[0]++) {
        database_column_id(rows, 0, &gap, sizeof gap);
        buffer_add(&keys, &gap, sizeof gap);
    }
    const size_t full_size = keys.size + KEY_COUNT * sizeof(struct audit_key);
    rows = database_prepare(set->database, "SELECT key FROM audit WHERE key > ?1 ORDER BY key LIMIT ?2",
                            SQL_VALUES(SQL_ID(range.after), SQL_NUMBER(KEY_COUNT)));
    for (struct audit_key key = {{0}}; !outcome && database_next(set->database, rows, &outcome);) {
        database_column_id(rows, 0, &key, sizeof key);
        buffer_add(&keys, &key, sizeof key);
        if (keys.size == full_size)
            range.until = key;
    }
    if (!outcome)
        emit_range(set, range, &keys);
    return outcome;
}

static int compare_keys(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct audit_key));
}

static int original_class(uint8_t class)
{
    return class == AUDIT_SECOND_HAND ? AUDIT_REDACTED : class;
}

// Returns true if the sender of a MESSAGE_AUDIT_WANT has the entry `last` of this share, or has dropped it.
static bool is_known(struct bytes items, const struct audit_gap *entry)
{
    struct reader reader = reader_of(items);
    for (size_t count = reader_u8(&reader); count > 0; count--) {
        struct audit_gap gap;
        reader_copy(&reader, &gap, sizeof gap);
        if (node_id_equal(&gap.signer, &entry->signer) &&
            original_class(gap.class) == original_class(entry->class) &&
            compare_keys(&entry->last, &gap.last) <= 0)
            return true;
    }
    return reader.rest.size && bsearch(&entry->last, reader.rest.data, reader.rest.size / sizeof entry->last,
                                       sizeof entry->last, compare_keys);
}

static int list_missing(struct result_set *set, struct bytes want)
{
    CLEANUP(buffer_deinit) struct buffer entries = {0}, arrivals = {0};
    struct audit_range range;
    struct audit_key last;
    struct audit_gap found;
    int outcome = 0;
    if (!audit_range_decode(want, &range))
        return 0;
    sqlite3_stmt *rows = database_prepare(set->database,
                                          "SELECT CAST(share || key AS BLOB), envelope, arrived FROM audit "
                                          "WHERE key > ?1 AND key <= ?2 ORDER BY key",
                                          SQL_VALUES(SQL_ID(range.after), SQL_ID(range.until)));
    for (last = range.after;
         database_next(set->database, rows, &outcome) && database_column_id(rows, 0, &found, sizeof found);
         last = found.last) {
        const struct bytes entry = database_column_bytes(rows, 1);
        if (is_known(range.items, &found))
            continue;
        if (entries.size && entries.size + entry.size > PAGE_BYTES) {
            range.until = last;
            break;
        }
        buffer_add_blob(&entries, entry);
        buffer_add_u64(&arrivals, (uint64_t)sqlite3_column_int64(rows, 2));
    }
    range.arrivals = buffer_view(&arrivals);
    sqlite3_reset(rows);
    if (!outcome)
        emit_range(set, range, &entries);
    return outcome;
}

// Emits the first column of each row, after the second as u64 if there is one.
static int list_page(struct result_set *set, const char *sql, const struct effect_query *query)
{
    CLEANUP(buffer_deinit) struct buffer row = {0};
    sqlite3_stmt *rows = database_prepare(
        set->database, sql,
        SQL_VALUES(SQL_BYTES(query->ids), SQL_TEXT(query->job), SQL_NUMBER(query->until_ms)));
    int outcome = 0;
    size_t left = query->limit ? query->limit : SIZE_MAX;
    for (size_t size = 0; left && size < PAGE_BYTES && database_next(set->database, rows, &outcome);
         size += row.size, left--) {
        const struct bytes value = database_column_bytes(rows, 0);
        buffer_clear(&row);
        if (sqlite3_column_count(rows) > 1)
            buffer_add_u64(&row, (uint64_t)sqlite3_column_int64(rows, 1));
        buffer_add(&row, value.data, value.size);
        result_set_emit_list(set, buffer_view(&row));
    }
    sqlite3_reset(rows);
    return outcome;
}

static int list_gaps(struct result_set *set, const struct effect_query *query)
{
    int64_t lost_ms = 0;
    const int outcome = database_number(
        set->database,
        "SELECT max(lost_at, ifnull((SELECT CAST(value AS INTEGER) FROM meta WHERE key = '" AUDIT_GAP_META
        "'), 0)) FROM state",
        NULL, &lost_ms);
    const struct audit_gap loss = {.last = audit_key_at(stamp_of_wall_ms(lost_ms))};
    if (lost_ms)
        result_set_emit_list(set, bytes_of(&loss, sizeof loss));
    return outcome ? outcome : list_page(set, GAPS, query);
}

static int list_times(struct result_set *set, struct bytes ids)
{
    CLEANUP(buffer_deinit) struct buffer times = {0};
    for (size_t at = 0; at + HASH_SIZE <= ids.size; at += HASH_SIZE) {
        int64_t arrived_ms = 0;
        const int outcome =
            database_number(set->database, "SELECT arrived FROM record WHERE stamp = 0 AND id = ?1",
                            SQL_VALUES(SQL_BYTES(bytes_of(ids.data + at, HASH_SIZE))), &arrived_ms);
        if (outcome)
            return outcome;
        buffer_add_u64(&times, (uint64_t)arrived_ms);
    }
    if (times.size)
        result_set_emit_list(set, buffer_view(&times));
    return 0;
}

int audit_table_read(struct result_set *set, const struct effect_query *query)
{
    static const char of_all[] = "SELECT envelope FROM audit WHERE key < ?1 ORDER BY key DESC";
    static const char of_one[] =
        "SELECT envelope FROM audit WHERE subject = ?2 AND key < ?1 ORDER BY key DESC";
    static const char all_by_arrival[] =
        "SELECT envelope, arrived FROM audit WHERE (arrived, key) < (?3, ?1) "
        "ORDER BY arrived DESC, key DESC";
    static const char one_by_arrival[] =
        "SELECT envelope, arrived FROM audit WHERE (arrived, key) < (?3, ?1) "
        "AND subject = ?2 ORDER BY arrived DESC, key DESC";
    switch (query->kind) {
    case EFFECT_QUERY_AUDIT_ARRIVED:
        return list_page(set, query->job[0] ? one_by_arrival : all_by_arrival, query);
    case EFFECT_QUERY_AUDIT_TIMES:
        return list_times(set, query->ids);
    case EFFECT_QUERY_AUDIT_KEYS:
        return list_keys(set, query);
    case EFFECT_QUERY_AUDIT_MISSING:
        return list_missing(set, query->ids);
    case EFFECT_QUERY_AUDIT_GAPS:
        return list_gaps(set, query);
    default:
        return list_page(set, query->job[0] ? of_one : of_all, query);
    }
}
