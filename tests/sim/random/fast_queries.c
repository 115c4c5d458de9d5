#include "tests/sim/random/fast_queries.h"

#include "node/io/store/schema.h"

#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

enum { PARTITION_ROW_COUNT = 16384 };

static bool is_enabled;

void fast_queries_enable(void)
{
    is_enabled = true;
}

static void check_row(void *context, int operation, const char *database, const char *table,
                      sqlite3_int64 row)
{
    (void)context;
    (void)operation;
    (void)database;
    assert(row < PARTITION_ROW_COUNT || strcmp(table, "ledger") != 0);
}

__typeof__(sqlite3_prepare_v3) __real_sqlite3_prepare_v3, __wrap_sqlite3_prepare_v3;

int __wrap_sqlite3_prepare_v3(sqlite3 *connection, const char *sql, int size, unsigned flags,
                              sqlite3_stmt **ret_statement, const char **ret_tail)
{
    if (!is_enabled || ret_tail)
        return __real_sqlite3_prepare_v3(connection, sql, size, flags, ret_statement, ret_tail);
    const char *others = strstr(SCHEMA_ANY_PARTITION(""), ", 1,"); // up to the closing parenthesis
    AUTO_FREE char *changed = base_copy_text(sql);
    for (char *at = changed; (at = strstr(at, others));)
        memset(at, ' ', strlen(others) - 1);
    sqlite3_update_hook(connection, check_row, NULL);
    return __real_sqlite3_prepare_v3(connection, changed, size, flags, ret_statement, NULL);
}
