#include "node/io/store/job_records.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int job_records_names(struct reading *reading, const struct effect_query *query, bool *ret_more)
{
    char last[NAME_JOB_ROOM] = {0};
    struct buffer names = {0};
    uint32_t count = 0;
    int outcome = 0;
    memcpy(last, query->job, MIN_OF(strlen(query->job), sizeof last - 1));
    while (!outcome) {
        sqlite3_stmt *statement = database_prepare(reading->database, SQL_JOB_NEXT);
        database_bind_text(statement, 1, last);
        const char *name = database_next(reading->database, statement, &outcome)
                               ? (const char *)sqlite3_column_text(statement, 0)
                               : NULL;
        *ret_more = name && count == query->limit;
        bool is_taken = name && strlen(name) < sizeof last && !*ret_more;
        if (is_taken)
            memcpy(last, name, strlen(name) + 1);
        sqlite3_reset(statement);
        if (!is_taken)
            break;
        buffer_add(&names, last, strlen(last) + 1);
        count++;
    }
    const struct event_row row = {.kind = EVENT_ROW_LIST, .is.list = buffer_view(&names)};
    if (!outcome)
        reading_emit(reading, &row, NULL);
    buffer_deinit(&names);
    return outcome;
}

// --- the ids of a job's records ---

struct found { // a row of the ledger
    int64_t ledger;
    int64_t at_ms; // as a signer dated it, so that it is the same on every disk
};

struct rows {
    struct found *items; // owned
    size_t count, capacity;
    int64_t oldest_ms; // due time; INT64_MAX: none
};

static void add_row(struct rows *rows, int64_t ledger, int64_t at_ms)
{
    *APPEND(rows->items, rows->count, rows->capacity) = (struct found){ledger, at_ms};
}

static int gather(struct database *database, sqlite3_stmt *statement, struct rows *rows)
{
    int outcome;
    while (database_next(database, statement, &outcome))
        add_row(rows, sqlite3_column_int64(statement, 0), sqlite3_column_int64(statement, 1));
    return outcome;
}

// What a run said is dated like its end.
static int gather_output(struct database *database, const struct run_id *run, int64_t at_ms,
                         struct rows *rows)
{
    sqlite3_stmt *statement = database_prepare(database, SQL_RUN_OUTPUT);
    database_bind_bytes(statement, 1, bytes_of(run->b, sizeof run->b));
    database_bind_number(statement, 2, at_ms);
    return gather(database, statement, rows);
}

static int gather_items(struct database *database, const char *job, int64_t from_ms, struct rows *rows)
{
    struct run_id last_run = {{0}};
    int outcome = 0;
    sqlite3_stmt *statement = database_prepare(database, SQL_JOB_ITEMS);
    database_bind_text(statement, 1, job);
    database_bind_number(statement, 2, from_ms);
    while (!outcome && database_next(database, statement, &outcome)) {
        int64_t at_ms = sqlite3_column_int64(statement, 1);
        struct bytes run = database_column_bytes(statement, 3);
        add_row(rows, sqlite3_column_int64(statement, 0), at_ms);
        rows->oldest_ms = sqlite3_column_int64(statement, 2);
        if (run.size != sizeof last_run.b || memcmp(run.data, last_run.b, run.size) == 0)
            continue;
        memcpy(last_run.b, run.data, run.size);
        outcome = gather_output(database, &last_run, at_ms, rows);
    }
    sqlite3_reset(statement);
    return outcome;
}

// They are always new: one takes the place of an older one, wherever that was.
static int gather_cursors(struct database *database, const char *job, struct rows *rows)
{
    sqlite3_stmt *statement = database_prepare(database, SQL_JOB_CURSORS);
    database_bind_text(statement, 1, job);
    database_bind_number(statement, 2, INT64_MAX);
    return gather(database, statement, rows);
}

struct named { // a record
    uint8_t order;
    struct hash id;
    uint8_t window;
};

struct records {         // in the order in which they are offered
    struct named *items; // owned
    size_t count;
    int64_t oldest_ms; // see rows
};

static int compare_rows(const void *a, const void *b)
{
    const struct found *left = a, *right = b;
    int order = (left->ledger > right->ledger) - (left->ledger < right->ledger);
    return order ? order : (left->at_ms < right->at_ms) - (left->at_ms > right->at_ms);
}

static int compare_named(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct named)); // bytes without gaps
}
_Static_assert(sizeof(struct named) == 2 + HASH_SIZE, "no gaps");

static uint8_t order_of(int64_t kind)
{
    return kind == ENVELOPE_CLAIM ? 1 : kind == ENVELOPE_CURSOR ? 2 : 0;
}

static int name_row(struct database *database, int64_t ledger, struct named *ret_named, bool *ret_found)
{
    int outcome;
    sqlite3_stmt *statement = database_prepare(database, SQL_LEDGER_ID);
    database_bind_number(statement, 1, ledger);
    if (!database_next(database, statement, &outcome))
        return outcome;
    struct bytes id = database_column_bytes(statement, 0);
    *ret_found = id.size == sizeof ret_named->id.b;
    if (*ret_found)
        memcpy(ret_named->id.b, id.data, id.size);
    ret_named->order = order_of(sqlite3_column_int64(statement, 1));
    sqlite3_reset(statement);
    return 0;
}

// A record of several items is as old as the newest of them.
static int name_rows(struct database *database, struct rows *rows, int64_t moment_ms, struct records *records)
{
    int outcome = 0;
    records->items = base_alloc(rows->count + 1, sizeof *records->items);
    if (rows->count)
        qsort(rows->items, rows->count, sizeof *rows->items, compare_rows);
    for (size_t i = 0; i < rows->count && !outcome; i++) {
        struct named *named = &records->items[records->count];
        bool found = false;
        if (i && rows->items[i].ledger == rows->items[i - 1].ledger)
            continue;
        outcome = name_row(database, rows->items[i].ledger, named, &found);
        named->window = (uint8_t)message_window(moment_ms, rows->items[i].at_ms);
        records->count += found;
    }
    if (records->count)
        qsort(records->items, records->count, sizeof *records->items, compare_named);
    return outcome;
}

static int find_records(struct database *database, const struct effect_query *query, int64_t from_ms,
                        struct records *records)
{
    struct rows rows = {.oldest_ms = INT64_MAX};
    int outcome = gather_items(database, query->job, from_ms, &rows);
    if (!outcome)
        outcome = gather_cursors(database, query->job, &rows);
    if (!outcome)
        outcome = name_rows(database, &rows, query->until_ms, records);
    free(rows.items);
    records->oldest_ms = rows.oldest_ms;
    return outcome;
}

// Of due times before it none counts.
static int find_start(struct database *database, const struct effect_query *query, int64_t *ret_from_ms)
{
    int outcome;
    sqlite3_stmt *statement = database_prepare(database, SQL_JOB_START);
    database_bind_text(statement, 1, query->job);
    database_bind_number(statement, 2, query->since_ms);
    database_bind_number(statement, 3, (int64_t)query->limit - 1);
    database_bind_number(statement, 4, (int64_t)(query->keep_runs ? query->keep_runs : query->limit) - 1);
    if (database_next(database, statement, &outcome))
        *ret_from_ms = sqlite3_column_int64(statement, 0);
    sqlite3_reset(statement);
    return outcome;
}

static void emit_list(struct reading *reading, struct bytes list)
{
    reading_emit(reading, &(struct event_row){.kind = EVENT_ROW_LIST, .is.list = list}, NULL);
}

static void add_ids(const struct records *records, unsigned first_window, unsigned end, struct buffer *ids)
{
    for (size_t i = 0; i < records->count; i++)
        if (records->items[i].window >= first_window && records->items[i].window < end)
            buffer_add(ids, records->items[i].id.b, sizeof records->items[i].id.b);
}

int job_records_ids(struct reading *reading, const struct effect_query *query)
{
    struct buffer ids = {0};
    struct records records = {0};
    int64_t from_ms = 0;
    int outcome = find_start(reading->database, query, &from_ms);
    if (!outcome)
        outcome = find_records(reading->database, query, from_ms, &records);
    add_ids(&records, 0, query->windows, &ids);
    if (!outcome)
        emit_list(reading, buffer_view(&ids));
    buffer_deinit(&ids);
    free(records.items);
    return outcome;
}

static int work_out(struct database *database, const struct effect_query *query, struct digests_item *item)
{
    struct buffer ids = {0};
    struct records records = {0};
    int outcome = find_records(database, query, item->windows.from_ms, &records);
    for (unsigned window = 0; window < MESSAGE_WINDOW_COUNT; window++) {
        buffer_clear(&ids);
        add_ids(&records, window, window + 1, &ids);
        if (ids.size)
            message_digest(buffer_view(&ids), item->windows.digests[window]);
    }
    item->oldest_ms = records.oldest_ms;
    buffer_deinit(&ids);
    free(records.items);
    return outcome;
}

int job_records_digests(struct reading *reading, const struct effect_query *query)
{
    struct database *database = reading->database;
    struct digests_item item = {.moment_ms = query->until_ms};
    snprintf(item.job, sizeof item.job, "%s", query->job);
    int outcome = find_start(database, query, &item.windows.from_ms);
    if (!outcome && !digests_find(&database->digests, &item)) {
        outcome = work_out(database, query, &item);
        if (!outcome)
            digests_put(&database->digests, &item);
    }
    if (!outcome)
        emit_list(reading, bytes_of(&item.windows, sizeof item.windows));
    return outcome;
}

// --- records by their ids ---

int job_records_row(struct database *database, enum sql sql, const uint8_t *id, int64_t *ret_ledger)
{
    int outcome;
    sqlite3_stmt *statement = database_prepare(database, sql);
    database_bind_bytes(statement, 1, bytes_of(id, HASH_SIZE));
    *ret_ledger = database_next(database, statement, &outcome) ? sqlite3_column_int64(statement, 0) : 0;
    sqlite3_reset(statement);
    return outcome;
}

int job_records_find(struct reading *reading, const struct effect_query *query)
{
    int outcome = 0;
    reading->is_ordered = true;
    for (size_t at = 0; at + HASH_SIZE <= query->ids.size && !outcome; at += HASH_SIZE) {
        struct reading_reference reference = {0};
        outcome =
            job_records_row(reading->database, SQL_LEDGER_FIND, query->ids.data + at, &reference.ledger);
        if (outcome || !reference.ledger)
            continue;
        *APPEND(reading->references, reading->count, reading->capacity) = reference;
    }
    return outcome;
}

int job_records_missing(struct reading *reading, const struct effect_query *query)
{
    struct buffer missing = {0};
    int outcome = 0;
    for (size_t at = 0; at + HASH_SIZE <= query->ids.size && !outcome; at += HASH_SIZE) {
        int64_t ledger;
        outcome = job_records_row(reading->database, SQL_LEDGER_FIND_WHOLE, query->ids.data + at, &ledger);
        if (!outcome && !ledger)
            buffer_add(&missing, query->ids.data + at, HASH_SIZE);
    }
    if (!outcome)
        emit_list(reading, buffer_view(&missing));
    buffer_deinit(&missing);
    return outcome;
}
