#include "node/io/store/tombstone_table.h"

#include "node/io/store/database.h"
#include "node/ledger/join_tombstone.h"

enum { TRIM_ODDS = 32 }; // one write in this many deletes the oldest tombstones, because that counts them all

int tombstone_table_write(struct database *database, struct bytes encoded)
{
    static const char add[] = "INSERT OR IGNORE INTO tombstone VALUES (?1, ?2, substr(?3, 1, 8), ?4, ?5)";
    static const char trim[] = "DELETE FROM tombstone WHERE job = ?1 AND time < (SELECT time FROM tombstone "
                               "WHERE job = ?1 ORDER BY time DESC LIMIT 1 OFFSET ?6)";
    struct tombstone row;
    if (!tombstone_decode(encoded, &row))
        return 0;
    const struct sql_value *values =
        SQL_VALUES(SQL_TEXT(row.job), SQL_NUMBER(row.key_ms), SQL_ID(row.cause), SQL_NUMBER(row.incarnation),
                   SQL_NODE(row.signer), SQL_NUMBER(row.keep_count));
    const int outcome = database_run(database, add, values);
    return outcome || row.cause.b[0] % TRIM_ODDS ? outcome : database_run(database, trim, values);
}

int tombstone_table_read(struct result_set *set, const struct effect_query *query)
{
    static const char sql[] =
        "SELECT EXISTS (SELECT 1 FROM tombstone WHERE job = ?1 AND time >= ?2 AND cause = substr(?3, 1, 8) "
        "AND incarnation = ?4), (SELECT MIN(time) FROM tombstone WHERE job = ?1), "
        "(SELECT MAX(time) FROM tombstone WHERE job = ?1), (SELECT last FROM pruned WHERE job = ?1)";
    sqlite3_stmt *row = database_prepare(set->database, sql,
                                         SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(query->since_ms),
                                                    SQL_ID(query->cause), SQL_NUMBER(query->from)));
    int outcome = 0;
    while (database_next(set->database, row, &outcome)) {
        CLEANUP(buffer_deinit) struct buffer list = {0};
        const struct tombstone_answer answer = {sqlite3_column_int(row, 0), sqlite3_column_int64(row, 1),
                                                sqlite3_column_int64(row, 2), sqlite3_column_int64(row, 3)};
        tombstone_answer_encode(&answer, &list);
        result_set_emit_list(set, buffer_view(&list));
    }
    return outcome;
}
