#include "tests/sim/world/sim_database.h"

#include "node/io/store/schema.h"

#include <stdlib.h>
#include <string.h>

enum { PARTITION_ROW_COUNT = 16384 };

static void search_all_partitions(struct database *database)
{
    sqlite3_update_hook(database->connection, NULL, NULL);
    // Cached statements may be running, so they are only hidden. database_deinit() frees them.
    for (size_t i = 0; i < database->prepared_count; i++)
        database->prepared[i].sql = NULL;
}

static void on_row(void *database, int operation, const char *schema, const char *table, sqlite3_int64 row)
{
    (void)operation;
    (void)schema;
    if (row >= PARTITION_ROW_COUNT && !strcmp(table, "ledger"))
        search_all_partitions(database);
}

// True while on_row() watches the connection. SQLite returns a hook's context only when the hook is replaced.
static bool has_one_partition(sqlite3 *connection)
{
    void *database = sqlite3_update_hook(connection, NULL, NULL);
    if (database)
        sqlite3_update_hook(connection, on_row, database);
    return database;
}

typeof(sqlite3_prepare_v3) __real_sqlite3_prepare_v3, __wrap_sqlite3_prepare_v3;

int __wrap_sqlite3_prepare_v3(sqlite3 *connection, const char *sql, int size, unsigned flags,
                              sqlite3_stmt **ret_statement, const char **ret_tail)
{
    if (ret_tail || !has_one_partition(connection))
        return __real_sqlite3_prepare_v3(connection, sql, size, flags, ret_statement, ret_tail);
    const char *others = strstr(SCHEMA_ANY_PARTITION(""), ", 1,"); // up to the closing parenthesis
    AUTO_FREE char *changed = base_copy_text(sql);
    for (char *at = changed; (at = strstr(at, others));)
        memset(at, ' ', strlen(others) - 1);
    return __real_sqlite3_prepare_v3(connection, changed, size, flags, ret_statement, NULL);
}

static void copy(struct database *to, const struct database *from)
{
    sqlite3_backup *backup = sqlite3_backup_init(to->connection, "main", from->connection, "main");
    assert(backup);
    int result = sqlite3_backup_step(backup, -1);
    assert(result == SQLITE_DONE);
    result = sqlite3_backup_finish(backup);
    assert(result == SQLITE_OK);
}

void sim_database_open(struct database *database)
{
    static struct database empty;
    const struct store_options options = {0};
    int outcome = empty.connection ? 0 : database_open(&empty, ":memory:", &options);
    if (!outcome)
        outcome = database_connect(database, ":memory:", &options);
    if (!outcome)
        outcome = database_configure(database, DATABASE_WAL);
    assert(outcome == 0);
    copy(database, &empty);
    sqlite3_update_hook(database->connection, on_row, database);
}

void sim_database_copy(struct database *to, const struct database *from)
{
    copy(to, from);
    if (!has_one_partition(from->connection))
        search_all_partitions(to);
}
