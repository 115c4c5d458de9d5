#include "node/io/store/backlog_table.h"

#include "node/io/store/database.h"
#include "node/io/store/delivery_table.h"
#include "node/io/store/pinned_items.h"
#include "node/ledger/backlog_row.h"
#include "node/ledger/run_kind.h"

#define PLACE(job, row)                                                                                      \
    SQL_TEXT(job), SQL_NUMBER(backlog_row_lane(&(row))), SQL_NUMBER((row).stamp), SQL_ID((row).key.cause)
#define OF_LANE     " FROM backlog WHERE job = ?1 AND lane = ?2"
#define AFTER_PLACE OF_LANE " AND (stamp, cause) > (?3, ?4)"
#define AFTER_DELIVERY                                                                                       \
    " FROM delivery WHERE job = ?1 AND incarnation = ?6 AND source = ?7 AND is_done = 0 AND (stamp, cause) " \
    "> (?3, ?4)"
#define COUNT_AND_PAGE(rows) "SELECT COUNT(*)" rows, "SELECT encoded" rows " ORDER BY stamp, cause LIMIT ?5"

int backlog_table_write(struct database *database, const struct effect_write *write)
{
    // A skip record from before the row's cause is a provisional one
    static const char add[] =
        "INSERT OR IGNORE INTO backlog SELECT ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9 WHERE NOT EXISTS (SELECT 1 "
        "FROM item INDEXED BY item_cause WHERE cause = ?4 AND job = ?1 AND version = ?5 AND trigger = ?6 AND "
        "target = ?7 AND (run IS NOT NULL OR at > ?3 >> 16) AND " SCHEMA_HAS_ENDED ")";
    struct backlog_row row;
    const char *job = backlog_row_decode(write->value, &row);
    if (!job)
        return 0;
    if (row.kind == BACKLOG_DELIVERY && write->kind == EFFECT_WRITE_BACKLOG)
        return delivery_table_add(database, job, &row, write->value);
    const char *sql = write->kind == EFFECT_WRITE_BACKLOG        ? add
                      : write->kind == EFFECT_WRITE_BACKLOG_DROP ? "DELETE" OF_LANE
                                                                   " AND stamp = ?3 AND cause = ?4"
                                                                 : "DELETE" OF_LANE;
    return database_run(database, sql,
                        SQL_VALUES(PLACE(job, row), SQL_NUMBER(row.key.schedule_version),
                                   SQL_NUMBER(row.key.trigger), SQL_NODE(row.key.target),
                                   SQL_NUMBER(row.last_ms), SQL_BYTES(write->value)));
}

int backlog_table_settle(struct database *database, const struct series *outcome)
{
#define OF_TRIGGER " WHERE job = ?1 AND version = ?3 AND trigger = ?4 AND target = ?5"
    static const char one[] = "DELETE FROM backlog INDEXED BY backlog_cause" OF_TRIGGER " AND cause = ?6";
    static const char range[] = "DELETE FROM backlog" OF_TRIGGER " AND stamp BETWEEN ?7 << 16 AND ?8 << 16";
    return database_run(database, run_kind_of(&outcome->first) == RUN_CALENDAR ? range : one,
                        SQL_VALUES(SERIES_VALUES(outcome)));
}

// An item takes about 300 bytes with its indexes, and its part of a record.
#define ITEM_BYTES                                                                                           \
    "300 + (SELECT length(envelope) FROM ledger WHERE row = i.ledger) / (SELECT MAX(position) + 1 FROM "     \
    "item WHERE ledger = i.ledger)"
#define IS_CAUSED "CASE WHEN " PINNED_IS_CAUSED " THEN 1 END"
#define IS_HELD                                                                                              \
    "CASE WHEN " PINNED_IS_HELD("TRUE", SCHEMA_AWAITS_RETRY) " OR " PINNED_FOLLOWS_BACKLOG " THEN 1 END"
#define IS_AWAITED "CASE WHEN " PINNED_IS_HELD("TRUE", SCHEMA_IS_AWAITED) " THEN 1 END"
static_assert(sizeof(struct record_id) == 32, "as in read_pinned()");

// SQLite indexes `request` for a subquery. For a LEFT JOIN, it would scan all of it for each item.
static int read_pinned(struct result_set *set)
{
    static const char sql[] =
        "WITH request AS MATERIALIZED (SELECT id, substr(envelope, 3, 16) AS signer FROM record WHERE kind = "
        "35), "
        "pinned AS MATERIALIZED (SELECT job, cause, " ITEM_BYTES " AS bytes, " IS_CAUSED
        " AS is_caused, " IS_HELD " AS is_held, " IS_AWAITED
        " AS is_awaited FROM item i WHERE is_caused OR is_held OR is_awaited) "
        "SELECT TOTAL(bytes * is_caused), TOTAL(bytes * is_held), TOTAL(bytes * (is_awaited AND is_held IS "
        "NULL)) / "
        "(SELECT length(records) / 32 FROM hold WHERE job = p.job), (SELECT signer FROM request WHERE id = "
        "cause) AS requester, job FROM pinned p GROUP BY job, requester";
    int outcome;
    sqlite3_stmt *rows = database_prepare(set->database, sql, NULL);
    while (database_next(set->database, rows, &outcome)) {
        CLEANUP(buffer_deinit) struct buffer list = {0};
        const struct bytes job = database_column_bytes(rows, 4);
        struct node_id signer = {{0}};
        (void)database_column_id(rows, 3, signer.b, sizeof signer.b);
        for (int column = 0; column < 3; column++)
            buffer_add_u64(&list, (uint64_t)sqlite3_column_int64(rows, column));
        buffer_add(&list, signer.b, sizeof signer.b);
        buffer_add(&list, job.data, job.size);
        result_set_emit_list(set, buffer_view(&list));
    }
    return outcome;
}

int backlog_table_read(struct result_set *set, const struct effect_query *query)
{
    CLEANUP(buffer_deinit) struct buffer rest = {0};
    struct backlog_row after;
    int64_t count = 0;
    if (query->kind == EFFECT_QUERY_PINNED)
        return read_pinned(set);
    if (!backlog_row_decode(query->ids, &after))
        return 0;
    const struct sql_value *values = SQL_VALUES(PLACE(query->job, after), SQL_NUMBER(query->from),
                                                SQL_NUMBER(after.incarnation), SQL_NUMBER(after.origin));
    static const char *const QUERIES[][2] = {{COUNT_AND_PAGE(AFTER_PLACE)}, {COUNT_AND_PAGE(AFTER_DELIVERY)}};
    const char *const *sql = QUERIES[after.kind == BACKLOG_DELIVERY];
    int outcome = database_number(set->database, sql[0], values, &count);
    sqlite3_stmt *rows = database_prepare(set->database, sql[1], values);
    for (; !outcome && database_next(set->database, rows, &outcome); count--)
        result_set_emit_list(set, database_column_bytes(rows, 0));
    buffer_add_u64(&rest, (uint64_t)count);
    if (!outcome)
        result_set_emit_list(set, buffer_view(&rest));
    return outcome;
}
