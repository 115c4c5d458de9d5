#include "node/io/store/salvage.h"

#include <stdio.h>
#include <string.h>

#include "node/io/store/schema.h"

// A commit after this many bytes keeps each sync short enough for the runner's watchdog.
enum { COMMIT_BYTES = 4 * 1024 * 1024 };

struct table_copy {
    struct salvage *salvage;
    const char *name;
    sqlite3_stmt *insert; // owned
    int64_t last_key;     // the last column of the row that was copied last
    size_t uncommitted_bytes;
};

static void finalize(sqlite3_stmt **statement)
{
    sqlite3_finalize(*statement);
}

// Prepares a statement about one table. Returns NULL if that fails, as it does with an unreadable schema.
static sqlite3_stmt *prepare(struct database *database, const char *before, const char *table,
                             const char *after)
{
    char sql[512];
    sqlite3_stmt *statement = NULL;
    snprintf(sql, sizeof sql, "%s %s %s", before, table, after);
    if (database->connection)
        sqlite3_prepare_v2(database->connection, sql, -1, &statement, NULL);
    return statement;
}

static int insert_row(struct table_copy *copy, sqlite3_stmt *row)
{
    struct database *to = &copy->salvage->to;
    for (int i = 0; i < sqlite3_bind_parameter_count(copy->insert); i++) {
        sqlite3_bind_value(copy->insert, i + 1, sqlite3_column_value(row, i));
        copy->uncommitted_bytes += sqlite3_column_type(row, i) == SQLITE_INTEGER
                                       ? sizeof(int64_t)
                                       : (size_t)sqlite3_column_bytes(row, i);
    }
    copy->last_key = sqlite3_column_int64(row, sqlite3_column_count(row) - 1);
    const int outcome = database_outcome(to, sqlite3_step(copy->insert));
    sqlite3_reset(copy->insert);
    database_report_progress(to);
    if (outcome || copy->uncommitted_bytes < COMMIT_BYTES)
        return outcome;
    copy->uncommitted_bytes = 0;
    return database_execute(to, "COMMIT; BEGIN");
}

// Copies the rows of a query. Returns STORE_NOT_FOUND if damage ends it early, or if it is NULL.
static int copy_rows(struct table_copy *copy, sqlite3_stmt *rows)
{
    int read = STORE_CORRUPT, outcome = 0;
    while (rows && !outcome && database_next(&copy->salvage->from, rows, &read))
        outcome = insert_row(copy, rows);
    return outcome ? outcome : read == STORE_CORRUPT ? STORE_NOT_FOUND : read;
}

// Copies the rows in the order of an integer column, and jumps over damage in growing steps. The key before a
// hole may have had further rows, so `drop_key` deletes it, unless NULL.
static int copy_by_number(struct table_copy *copy, sqlite3_stmt *rows, sqlite3_stmt *drop_key)
{
    for (int64_t from = 0, step = 1; from < INT64_MAX / 2; from += step) {
        sqlite3_bind_int64(rows, 1, from);
        copy->last_key = -1;
        int outcome = copy_rows(copy, rows);
        if (outcome != STORE_NOT_FOUND)
            return outcome;
        copy->salvage->has_lost |= !drop_key;
        if (drop_key) {
            sqlite3_bind_int64(drop_key, 1, copy->last_key);
            if (!database_next(&copy->salvage->to, drop_key, &outcome) && outcome)
                return outcome;
        }
        step = copy->last_key >= from ? 1 : step + step / 16 + 1;
        from = MIN_OF(MAX_OF(from, copy->last_key), INT64_MAX / 2);
    }
    return 0;
}

// Copies a table with any other key from both ends, up to the damage.
static int copy_from_ends(struct table_copy *copy)
{
    CLEANUP(finalize)
    sqlite3_stmt *up = prepare(&copy->salvage->from, "SELECT * FROM", copy->name, "ORDER BY 1");
    CLEANUP(finalize)
    sqlite3_stmt *down = prepare(&copy->salvage->from, "SELECT * FROM", copy->name, "ORDER BY 1 DESC");
    int outcome = copy_rows(copy, up);
    if (outcome == STORE_NOT_FOUND) {
        copy->salvage->has_lost = true;
        outcome = copy_rows(copy, down);
    }
    return outcome == STORE_NOT_FOUND ? 0 : outcome;
}

static int copy_table(struct salvage *salvage, const char *name, const char *values)
{
    // These rows are derived from the ledger, and salvage_verify makes the missing ones again.
    const bool is_derived = strcmp(name, "item") == 0 || strcmp(name, "segment") == 0;
    if (strcmp(name, "audit_share") == 0) // a trigger counts what is copied
        return 0;
    if (salvage->skips_history && (is_derived || name_is_listed(name, "ledger,event_log,audit")))
        return 0;
    CLEANUP(finalize) sqlite3_stmt *insert = prepare(&salvage->to, "INSERT OR IGNORE INTO", name, values);
    CLEANUP(finalize) sqlite3_stmt *drop_key = NULL;
    CLEANUP(finalize) sqlite3_stmt *rows = NULL;
    if (is_derived) {
        rows = prepare(&salvage->from, "SELECT *, ledger FROM", name, "WHERE ledger >= ?1 ORDER BY ledger");
        drop_key = prepare(&salvage->to, "DELETE FROM", name, "WHERE ledger = ?1");
    } else {
        rows = prepare(&salvage->from, "SELECT *, rowid FROM", name, "WHERE rowid >= ?1 ORDER BY rowid");
    }
    struct table_copy copy = {.salvage = salvage, .name = name, .insert = insert};
    return !insert ? STORE_FAILED : rows ? copy_by_number(&copy, rows, drop_key) : copy_from_ends(&copy);
}

static int copy_tables(struct salvage *salvage)
{
    static const char sql[] =
        "SELECT name, (SELECT 'VALUES (' || group_concat('?') || ')' FROM pragma_table_info(s.name)) "
        "FROM sqlite_schema s WHERE type = 'table'";
    int outcome = database_begin(&salvage->to);
    sqlite3_stmt *tables = database_prepare(&salvage->to, sql, NULL);
    while (!outcome && database_next(&salvage->to, tables, &outcome))
        outcome = copy_table(salvage, (const char *)sqlite3_column_text(tables, 0),
                             (const char *)sqlite3_column_text(tables, 1));
    if (!outcome) // the copied row, if there is one, replaces the initial one
        outcome =
            database_execute(&salvage->to, "DELETE FROM state WHERE rowid < (SELECT MAX(rowid) FROM state)");
    return database_end(&salvage->to, outcome);
}

// Gets the schema version of `from`, or 0 if that is unreadable. With writable_schema, SQLite also reads a
// truncated file, and the tables that a damaged schema still describes.
static int read_version(struct database *from, int64_t *ret_version)
{
    if (!from->connection)
        return 0;
    int outcome = database_execute(from, "PRAGMA writable_schema = ON");
    if (!outcome)
        outcome = database_number(from, "PRAGMA user_version", NULL, ret_version);
    return outcome == STORE_CORRUPT ? 0 : outcome;
}

int salvage_copy(struct salvage *salvage)
{
    int64_t version = 0;
    int outcome = read_version(&salvage->from, &version);
    salvage->has_lost = !version || salvage->skips_history;
    if (!outcome && version)
        outcome = schema_migrate(&salvage->to, version);
    if (!outcome && version)
        outcome = copy_tables(salvage);
    if (!outcome)
        outcome = schema_migrate(&salvage->to, (int64_t)schema_version());
    if (!outcome)
        outcome = database_begin(&salvage->to);
    return database_end(&salvage->to, outcome ? outcome : salvage_verify(salvage));
}
