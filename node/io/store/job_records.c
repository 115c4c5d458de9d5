#include "node/io/store/job_records.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/io/store/schema.h"

static int select_active(struct result_set *set, const struct effect_query *query)
{
    static const char sql[] = "SELECT EXISTS (SELECT 1 FROM item WHERE job = ?1 AND last >= ?2) OR "
                              "EXISTS (SELECT 1 FROM history_end WHERE job = ?1 AND last >= ?2)";
    CLEANUP(buffer_deinit) struct buffer active = {0};
    const char *names = (const char *)query->ids.data;
    int outcome = 0;
    for (const char *name = names; !outcome && name < names + query->ids.size; name += strlen(name) + 1) {
        int64_t is_active = 0;
        outcome = database_number(set->database, sql, SQL_VALUES(SQL_TEXT(name), SQL_NUMBER(query->since_ms)),
                                  &is_active);
        if (is_active)
            buffer_add(&active, name, strlen(name) + 1);
    }
    if (!outcome)
        result_set_emit_list(set, buffer_view(&active));
    return outcome;
}

int job_records_names(struct result_set *set, const struct effect_query *query, bool *ret_more)
{
    static const char next[] =
        "SELECT MIN(job) FROM (SELECT MIN(job) AS job FROM item WHERE job > ?1 UNION "
        "ALL SELECT MIN(job) FROM cursor WHERE job > ?1 UNION ALL SELECT MIN(job) FROM pruned WHERE job > ?1 "
        "UNION ALL SELECT MIN(job) FROM omitted WHERE job > ?1)";
    static const char next_run[] = "SELECT MIN(job) FROM (SELECT MIN(job) AS job FROM item WHERE job > ?1 "
                                   "UNION ALL SELECT MIN(job) FROM pruned WHERE job > ?1 "
                                   "UNION ALL SELECT MIN(job) FROM omitted WHERE job > ?1)";
    char last[NAME_JOB_SIZE] = {0};
    CLEANUP(buffer_deinit) struct buffer names = {0};
    uint32_t count = 0;
    int outcome = 0;
    if (query->ids.size)
        return select_active(set, query);
    memcpy(last, query->job, MIN_OF(strlen(query->job), sizeof last - 1));
    while (!outcome) {
        sqlite3_stmt *statement =
            database_prepare(set->database, query->since_ms ? next_run : next, SQL_VALUES(SQL_TEXT(last)));
        const char *name = database_next(set->database, statement, &outcome)
                               ? (const char *)sqlite3_column_text(statement, 0)
                               : NULL;
        *ret_more = name && count == query->limit;
        bool is_listed = name && strlen(name) < sizeof last && !*ret_more;
        if (is_listed)
            memcpy(last, name, strlen(name) + 1);
        sqlite3_reset(statement);
        if (!is_listed)
            break;
        buffer_add(&names, last, strlen(last) + 1);
        count++;
    }
    if (!outcome)
        result_set_emit_list(set, buffer_view(&names));
    return outcome;
}

// --- the ids of a job's records ---

struct found { // a row of the ledger table
    int64_t ledger;
    int64_t at_ms; // the signer's timestamp, which is the same on every node
};

struct rows {
    struct found *items; // owned
    size_t count, capacity;
    int64_t oldest_ms; // oldest due time found, or INT64_MAX if none
};

static void add_row(struct rows *rows, int64_t ledger, int64_t at_ms)
{
    *APPEND(rows->items, rows->count, rows->capacity) = (struct found){ledger, at_ms};
}

static int gather(struct database *database, const char *sql, const struct sql_value *values,
                  struct rows *rows)
{
    int outcome;
    sqlite3_stmt *statement = database_prepare(database, sql, values);
    while (database_next(database, statement, &outcome))
        add_row(rows, sqlite3_column_int64(statement, 0), sqlite3_column_int64(statement, 1));
    return outcome;
}

// Collects the job's claims, results and skip records, newest first, and the output segments of their runs. A
// segment is given the time of its run's latest item.
static int gather_items(struct database *database, const char *job, int64_t from_ms, struct rows *rows)
{
    static const char sql[] = "SELECT ledger, at, last, run FROM item WHERE job = ?1 AND last >= ?2 ORDER BY "
                              "last DESC, run, at DESC";
    struct run_id run, last_run = {{0}};
    int outcome = 0;
    sqlite3_stmt *statement = database_prepare(database, sql, SQL_VALUES(SQL_TEXT(job), SQL_NUMBER(from_ms)));
    while (!outcome && database_next(database, statement, &outcome)) {
        int64_t at_ms = sqlite3_column_int64(statement, 1);
        add_row(rows, sqlite3_column_int64(statement, 0), at_ms);
        rows->oldest_ms = sqlite3_column_int64(statement, 2);
        if (!database_column_id(statement, 3, run.b, sizeof run.b) || run_id_equal(&run, &last_run))
            continue;
        last_run = run;
        outcome = gather(database, "SELECT ledger, ?2" SCHEMA_OF_RUN("segment", "?1"),
                         SQL_VALUES(SQL_ID(last_run), SQL_NUMBER(at_ms)), rows);
    }
    sqlite3_reset(statement);
    return outcome;
}

struct record_key { // a record's id, and the time window in which replicas compare it
    uint8_t order;
    struct hash id;
    uint8_t window;
    int64_t output_row; // in the ledger table; 0 if the record is not output
};

struct records {              // record ids, sorted in the same order on every node
    struct record_key *items; // owned
    size_t count;
    int64_t oldest_ms; // oldest due time included, as in struct rows
};

static int compare_rows(const void *a, const void *b)
{
    const struct found *left = a, *right = b;
    int order = ORDER_OF(left->ledger, right->ledger);
    return order ? order : (left->at_ms < right->at_ms) - (left->at_ms > right->at_ms);
}

static int compare_keys(const void *a, const void *b)
{
    const struct record_key *left = a, *right = b;
    const int order = ORDER_OF(left->order, right->order);
    return order ? order : memcmp(left->id.b, right->id.b, HASH_SIZE);
}

// Output is offered after the outcomes, and newest first. A reader on the peer fetches it from the start, so
// the two meet, and the reader need not ask for one hole after another.
static int compare_offers(const void *a, const void *b)
{
    const struct record_key *left = a, *right = b;
    if (left->order != right->order || left->output_row == right->output_row)
        return compare_keys(a, b);
    return left->output_row && right->output_row ? ORDER_OF(right->output_row, left->output_row)
                                                 : ORDER_OF(left->output_row, right->output_row);
}

static uint8_t order_of(int64_t kind)
{
    return kind == ENVELOPE_CLAIM ? 1 : kind == ENVELOPE_CURSOR ? 2 : 0;
}

// Appends the id of a ledger row to `records`, if the row exists.
static int add_record_id(struct database *database, int64_t ledger, uint8_t window, struct records *records)
{
    int outcome;
    sqlite3_stmt *statement = database_prepare(database, "SELECT id, kind FROM ledger WHERE row = ?1",
                                               SQL_VALUES(SQL_NUMBER(ledger)));
    if (!database_next(database, statement, &outcome))
        return outcome;
    struct record_key *key = &records->items[records->count];
    const int64_t kind = sqlite3_column_int64(statement, 1);
    *key = (struct record_key){
        .order = order_of(kind), .window = window, .output_row = kind == ENVELOPE_SEGMENT ? ledger : 0};
    records->count += database_column_id(statement, 0, key->id.b, sizeof key->id.b);
    sqlite3_reset(statement);
    return 0;
}

// Converts rows to sorted record ids. A record with several items gets the time of the newest.
static int add_record_ids(struct database *database, struct rows *rows, int64_t moment_ms,
                          struct records *records)
{
    int outcome = 0;
    records->items = base_alloc(rows->count + 1, sizeof *records->items);
    if (rows->count)
        qsort(rows->items, rows->count, sizeof *rows->items, compare_rows);
    for (size_t i = 0; i < rows->count && !outcome; i++) {
        const struct found *row = &rows->items[i];
        if (!i || row->ledger != row[-1].ledger)
            outcome =
                add_record_id(database, row->ledger, (uint8_t)message_window(moment_ms, row->at_ms), records);
    }
    if (records->count)
        qsort(records->items, records->count, sizeof *records->items, compare_keys);
    return outcome;
}

static int find_records(struct database *database, const struct effect_query *query, int64_t from_ms,
                        struct records *records)
{
    struct rows rows = {.oldest_ms = INT64_MAX};
    int outcome = gather_items(database, query->job, from_ms, &rows);
    // Older runs are copied too while their event or request could start them again.
    if (!outcome)
        outcome = gather(database,
                         "SELECT ledger, at FROM item INDEXED BY item_job WHERE EXISTS (" SCHEMA_CAUSES
                         ") AND job = ?1 AND last < ?2 AND target = x'' AND cause IN (" SCHEMA_CAUSES ")",
                         SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(from_ms)), &rows);
    // Add the cursor records, which say how far each trigger has been scheduled. They always go into the
    // newest time window, because a new cursor can replace one of any age.
    if (!outcome)
        outcome = gather(database, "SELECT ledger, ?2 FROM cursor WHERE job = ?1",
                         SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(INT64_MAX)), &rows);
    if (!outcome)
        outcome = add_record_ids(database, &rows, query->until_ms, records);
    free(rows.items);
    records->oldest_ms = rows.oldest_ms;
    return outcome;
}

// Finds the start of a job's recent history (effect_query.recent_ms), or 0 if that is all of it.
static int find_recent(struct database *database, const struct effect_query *query, int64_t *ret_from_ms)
{
    static const char sql[] = "SELECT MIN(last, ?2) FROM (SELECT DISTINCT last FROM item WHERE job = ?1 "
                              "ORDER BY last DESC LIMIT 1 OFFSET ?3)";
    if (!query->recent_runs) {
        *ret_from_ms = query->recent_ms;
        return 0;
    }
    return database_number(
        database, sql,
        SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(query->recent_ms), SQL_NUMBER(query->recent_runs - 1)),
        ret_from_ms);
}

int job_records_start(struct database *database, const struct effect_query *query, int64_t *ret_from_ms)
{
    static const char sql[] =
        "SELECT MAX(last) FROM (SELECT ?2 AS last UNION ALL SELECT last + 1 FROM pruned WHERE job = ?1 "
        "UNION ALL SELECT * FROM (SELECT last FROM item "
        "WHERE ?3 >= 0 AND job = ?1 AND last >= ?2 AND (?5 = 0 OR last - ?5 NOT BETWEEN ?6 AND 3600000) "
        "ORDER BY last DESC LIMIT 1 OFFSET ?3) "
        "UNION ALL SELECT * FROM (SELECT DISTINCT last FROM item "
        "WHERE ?3 >= 0 AND job = ?1 AND last >= ?2 ORDER BY last DESC LIMIT 1 OFFSET ?4))";
    const int64_t limit = query->skips_digests && !query->keep_runs ? 0 : query->limit;
    int64_t kept = query->keep_runs ? query->keep_runs : limit, recent_ms = 0;
    int outcome = query->recent_ms ? find_recent(database, query, &recent_ms) : 0;
    if (outcome)
        return outcome;
    int64_t since_ms = recent_ms ? MAX_OF(query->since_ms, recent_ms) : query->since_ms;
    return database_number(database, sql,
                           SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(since_ms), SQL_NUMBER(limit - 1),
                                      SQL_NUMBER(kept - 1), SQL_NUMBER(query->until_ms),
                                      SQL_NUMBER(MESSAGE_WINDOW_MS)),
                           ret_from_ms);
}

static void add_ids(const struct records *records, unsigned first_window, unsigned end, struct buffer *ids)
{
    for (size_t i = 0; i < records->count; i++)
        if (records->items[i].window >= first_window && records->items[i].window < end)
            buffer_add(ids, records->items[i].id.b, sizeof records->items[i].id.b);
}

int job_records_ids(struct result_set *set, const struct effect_query *query)
{
    CLEANUP(buffer_deinit) struct buffer ids = {0};
    struct records records = {0};
    int64_t from_ms = 0;
    int outcome = job_records_start(set->database, query, &from_ms);
    if (!outcome)
        outcome = find_records(set->database, query, from_ms, &records);
    if (records.count)
        qsort(records.items, records.count, sizeof *records.items, compare_offers);
    add_ids(&records, 0, query->windows, &ids);
    if (!outcome)
        result_set_emit_list(set, buffer_view(&ids));
    free(records.items);
    return outcome;
}

static int compute_digests(struct database *database, const struct effect_query *query,
                           struct digests_item *item)
{
    CLEANUP(buffer_deinit) struct buffer ids = {0};
    struct records records = {0};
    int outcome = find_records(database, query, item->windows.from_ms, &records);
    for (unsigned window = 0; window < MESSAGE_WINDOW_COUNT; window++) {
        buffer_clear(&ids);
        add_ids(&records, window, window + 1, &ids);
        if (ids.size)
            message_digest(buffer_view(&ids), item->windows.digests[window]);
    }
    item->oldest_ms = records.oldest_ms;
    free(records.items);
    return outcome;
}

// Finds the newest due time that had outcomes which a comparison from `windows->from_ms` on does not deliver.
// Claims do not count, because their runs may still be waiting.
static int find_omitted(struct database *database, const char *job, struct message_windows *windows)
{
    static const char sql[] =
        "SELECT MAX(last) FROM (SELECT MAX(last) AS last FROM item WHERE job = ?1 AND "
        "last < ?2 AND " SCHEMA_IS_NO_CLAIM " UNION ALL SELECT last FROM history_end WHERE job = ?1)";
    return database_number(database, sql, SQL_VALUES(SQL_TEXT(job), SQL_NUMBER(windows->from_ms)),
                           &windows->omitted_ms);
}

int job_records_digests(struct result_set *set, const struct effect_query *query)
{
    struct database *database = set->database;
    struct digests_item item = {.moment_ms = query->until_ms};
    snprintf(item.job, sizeof item.job, "%s", query->job);
    int outcome = job_records_start(database, query, &item.windows.from_ms);
    if (!outcome && !query->skips_digests && !digests_find(&database->digests, &item)) {
        outcome = compute_digests(database, query, &item);
        if (!outcome)
            digests_put(&database->digests, &item);
    }
    if (!outcome && !query->recent_ms) // after a comparison of recent history, the rest is still to come
        outcome = find_omitted(database, query->job, &item.windows);
    if (!outcome)
        result_set_emit_list(set, bytes_of(&item.windows, sizeof item.windows));
    return outcome;
}

// --- records by their ids ---

int job_records_row(struct database *database, const uint8_t *id, int64_t *ret_ledger)
{
    return database_number(database, SCHEMA_FIND_LEDGER, SQL_VALUES(SQL_BYTES(bytes_of(id, HASH_SIZE))),
                           ret_ledger);
}

int job_records_find(struct result_set *set, const struct effect_query *query)
{
    int outcome = 0;
    set->is_ordered = true;
    for (size_t at = 0; at + HASH_SIZE <= query->ids.size && !outcome; at += HASH_SIZE) {
        struct result_set_reference reference = {0};
        outcome = job_records_row(set->database, query->ids.data + at, &reference.ledger);
        if (!outcome && reference.ledger)
            *APPEND(set->references, set->count, set->capacity) = reference;
    }
    return outcome;
}

int job_records_missing(struct result_set *set, const struct effect_query *query)
{
    CLEANUP(buffer_deinit) struct buffer missing = {0};
    int outcome = 0;
    for (size_t at = 0; at + HASH_SIZE <= query->ids.size && !outcome; at += HASH_SIZE) {
        struct bytes id = bytes_of(query->ids.data + at, HASH_SIZE);
        int64_t ledger = 0;
        outcome = database_number(set->database, SCHEMA_FIND_LEDGER " AND id NOT IN incomplete",
                                  SQL_VALUES(SQL_BYTES(id)), &ledger);
        if (!outcome && !ledger)
            buffer_add(&missing, id.data, id.size);
    }
    if (!outcome)
        result_set_emit_list(set, buffer_view(&missing));
    return outcome;
}
