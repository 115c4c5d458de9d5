#include "node/io/store/delivery_table.h"

#include <stdio.h>

#include "node/io/store/database.h"
#include "node/io/store/result_set.h"

enum {
    ID_SIZE = 12,
    ID_SHARE_BYTES = 1024, // one id is kept for this much of the size limit
    SKEW_MS = 2000,        // between the clocks of gateway and executor
};

#define ALL_SERIES   "0x7fffffffffffffff" // forgotten when the job is removed
#define IDS_OF_JOB   " WHERE job = ?1 AND is_signature = 0"
#define OF_INBOX     " WHERE job = ?1 AND incarnation = ?2 AND source = ?3"
#define IN_SPAN      OF_INBOX " AND series = ?4 AND first >= ?5 AND first < ?6"
#define RANGE(range) SQL_NUMBER((range).series), SQL_NUMBER((range).from), SQL_NUMBER((range).until)
#define SPAN(span)                                                                                           \
    SQL_TEXT((span).id.job), SQL_NUMBER((span).id.incarnation), SQL_NUMBER((span).id.source),                \
        RANGE((span).range)

int delivery_table_add(struct database *database, const char *job, const struct backlog_row *row,
                       struct bytes encoded)
{
    static const char *const STEPS[] = {
        "INSERT OR IGNORE INTO delivery VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, FALSE, ?10)",
        "INSERT INTO delivery_id VALUES (?1, ?7 >> 16, ?11, ?8, FALSE)",
        "INSERT INTO delivery_id SELECT ?1, ?7 >> 16, ?13, ?8, TRUE WHERE ?13 > zeroblob(length(?13))",
        ("DELETE FROM delivery_id" IDS_OF_JOB " AND at < (SELECT MIN(stamp) >> 16 FROM delivery" OF_INBOX
         " AND is_done = 0) - ?12"),
        NULL};
    const struct delivery delivery = delivery_of_row(row);
    const struct sql_value *values = SQL_VALUES(
        SQL_TEXT(job), SQL_NUMBER(row->incarnation), SQL_NUMBER(row->origin), RANGE(delivery.range),
        SQL_NUMBER(row->stamp), SQL_ID(row->key.cause), SQL_HASH(delivery.event.payload.hash),
        SQL_BYTES(encoded), SQL_BYTES(bytes_of(delivery.event.delivery.b, ID_SIZE)),
        SQL_NUMBER(DELIVERY_ID_KEEP_MS), SQL_BYTES(bytes_of(delivery.event.signed_hash.b, ID_SIZE)));
    const bool has_id = !hash_is_zero(&delivery.event.delivery);
    return has_id ? database_run_all(database, STEPS, values) : database_run(database, STEPS[0], values);
}

int delivery_table_add_retry(struct database *database, const struct ledger_occurrence *retry,
                             const struct ledger_root *root)
{
    static const char sql[] =
        "INSERT INTO delivery_id SELECT job, at, id, ?4, FALSE FROM delivery_id" IDS_OF_JOB
        " AND at = ?2 AND "
        "cause = ?3 AND NOT EXISTS (SELECT 1 FROM delivery_id" IDS_OF_JOB " AND at = ?2 AND cause = ?4)";
    return database_run(database, sql,
                        SQL_VALUES(SQL_TEXT(retry->job), SQL_NUMBER(root->time_ms), SQL_ID(root->cause),
                                   SQL_ID(retry->cause)));
}

int delivery_table_change(struct database *database, struct bytes encoded)
{
    static const char *const STEPS[][4] = {
        [DELIVERY_DONE] = {"UPDATE delivery SET is_done = TRUE" IN_SPAN},
        [DELIVERY_SETTLED] = {"DELETE FROM delivery" IN_SPAN, "DELETE FROM settled" IN_SPAN,
                              "INSERT INTO settled VALUES (?1, ?2, ?3, ?4, ?5, ?6)"},
        [DELIVERY_ABANDONED] =
            {"DELETE FROM delivery_id WHERE job = ?1 AND cause IN (SELECT cause FROM delivery" IN_SPAN
             " AND NOT is_done AND NOT EXISTS (SELECT 1 FROM item WHERE item.cause = delivery.cause))"},
        [DELIVERY_FORGOTTEN] = {"DELETE FROM delivery" OF_INBOX " AND series <= ?4",
                                "DELETE FROM settled" OF_INBOX " AND series <= ?4",
                                ("DELETE FROM delivery_id WHERE job = ?1 AND (NOT is_signature"
                                 " OR ?4 = " ALL_SERIES ") AND NOT EXISTS (SELECT 1 FROM "
                                 "delivery WHERE job = ?1 UNION ALL SELECT 1 FROM settled WHERE job = ?1)")}};
    struct delivery_span span;
    if (!delivery_span_decode(encoded, &span) || span.state >= COUNT_OF(STEPS))
        return 0;
    return database_run_all(database, STEPS[span.state], SQL_VALUES(SPAN(span)));
}

// Deletes ids or signatures beyond `count_max`. Small batches keep the largest namespace from falling far
// below the next. A short batch ends the sweep, because each one reads the whole index.
static int limit_rows(struct database *database, bool is_signature, int64_t count_max, uint64_t *dropped)
{
    static const char sql[] =
        "WITH held AS (SELECT job, substr(job, 1, instr(job, '/')) AS space, COUNT(*) AS n FROM delivery_id "
        "WHERE is_signature = ?1 GROUP BY job) DELETE FROM delivery_id WHERE rowid IN (SELECT d.rowid FROM "
        "held CROSS JOIN delivery_id d USING (job) WHERE is_signature = ?1 AND space = (SELECT space FROM "
        "held GROUP BY space ORDER BY SUM(n) DESC LIMIT 1) ORDER BY n DESC, at LIMIT ?2)";
    // Ids get the space that signatures leave, so both count against their limit.
    static const char total[] = "SELECT COUNT(*) FROM delivery_id WHERE is_signature OR NOT ?1";
    const int64_t batch = count_max / 64 + 1;
    int64_t count = 0;
    int outcome = database_number(database, total, SQL_VALUES(SQL_NUMBER(is_signature)), &count);
    for (int64_t deleted = batch; !outcome && deleted == batch && count > count_max; count -= deleted) {
        outcome = database_run(database, sql, SQL_VALUES(SQL_NUMBER(is_signature), SQL_NUMBER(batch)));
        deleted = sqlite3_changes(database->connection);
        *dropped += (uint64_t)deleted;
    }
    return outcome;
}

int delivery_table_limit_ids(struct database *database, uint64_t size_max_bytes, uint64_t *dropped)
{
    const int64_t count_max = (int64_t)(size_max_bytes / ID_SHARE_BYTES);
    const int outcome = limit_rows(database, true, count_max / 2, dropped);
    return outcome ? outcome : limit_rows(database, false, count_max, dropped);
}

int delivery_table_load(struct result_set *set)
{
    // Adjacent rows differ from the running total of their sizes by the same amount, which groups them into
    // ranges.
    static const char sql[] =
        "SELECT job, incarnation, source, series, MIN(first), MAX(until), is_done FROM (SELECT job, "
        "incarnation, source, series, first, until, is_done, until - SUM(until - first) OVER (PARTITION BY "
        "job, incarnation, source, series, is_done ORDER BY first) AS island FROM delivery) GROUP BY job, "
        "incarnation, source, series, is_done, island UNION ALL SELECT *, ?1 FROM settled";
    int outcome = 0;
    sqlite3_stmt *rows = database_prepare(set->database, sql, SQL_VALUES(SQL_NUMBER(DELIVERY_SETTLED)));
    while (database_next(set->database, rows, &outcome)) {
        CLEANUP(buffer_deinit) struct buffer encoded = {0};
        struct delivery_span span = {.id = {.incarnation = (uint64_t)sqlite3_column_int64(rows, 1),
                                            .source = (enum inbox_source)sqlite3_column_int(rows, 2)},
                                     .range = {(uint64_t)sqlite3_column_int64(rows, 3),
                                               (uint64_t)sqlite3_column_int64(rows, 4),
                                               (uint64_t)sqlite3_column_int64(rows, 5)},
                                     .state = (enum delivery_state)sqlite3_column_int(rows, 6)};
        snprintf(span.id.job, sizeof span.id.job, "%s", (const char *)sqlite3_column_text(rows, 0));
        delivery_span_encode(span, &encoded);
        result_set_emit(
            set,
            &(struct event_row){.kind = EVENT_ROW_META, .is.meta = {DELIVERY_META, buffer_view(&encoded)}},
            NULL);
    }
    return outcome;
}

int delivery_table_read(struct result_set *set, const struct effect_query *query)
{
    struct delivery_span span;
    int outcome = 0;
    sqlite3_stmt *rows =
        delivery_span_decode(query->ids, &span)
            ? database_prepare(set->database, "SELECT encoded FROM delivery" IN_SPAN " ORDER BY first",
                               SQL_VALUES(SPAN(span)))
            : database_prepare(
                  set->database,
                  "SELECT encoded FROM delivery INDEXED BY delivery_cause WHERE cause = ?1 AND job = ?2",
                  SQL_VALUES(SQL_ID(query->cause), SQL_TEXT(query->job)));
    for (size_t size = 0; size <= query->limit && database_next(set->database, rows, &outcome);) {
        const struct bytes row = database_column_bytes(rows, 0);
        size += row.size;
        result_set_emit_list(set, row);
    }
    sqlite3_reset(rows);
    return outcome;
}

// Counts the deliveries of which this one is a replay. A request without a cause has just arrived, so all
// count. Of copies that several gateways have stored, one must run: only those count that have a run, or are
// earlier and wait no more.
static int count_originals(struct database *database, const struct effect_query *query, int64_t *ret_count)
{
    static const char sql[] =
        "SELECT COUNT(*) FROM delivery_id d INDEXED BY delivery_id_id WHERE id = ?1 AND cause <> ?2 AND "
        "is_signature AND "
        "(?3 OR EXISTS (SELECT 1 FROM item INDEXED BY item_cause WHERE cause = d.cause AND target = ?4) OR "
        "(at < ?5 AND NOT EXISTS (SELECT 1 FROM delivery WHERE cause = d.cause AND NOT is_done)))";
    return database_number(database, sql,
                           SQL_VALUES(SQL_BYTES(bytes_of(query->ids.data + HASH_SIZE, ID_SIZE)),
                                      SQL_ID(query->cause), SQL_NUMBER(hash_is_zero(&query->cause)),
                                      SQL_NODE(query->target), SQL_NUMBER(query->until_ms)),
                           ret_count);
}

int delivery_table_find_id(struct result_set *set, const struct effect_query *query)
{
    // One row for each earlier delivery and target. It includes the retries, which have the delivery's time,
    // and is a failure if all have ended. For one target, the deliveries that had a run come first.
    static const char sql[] =
        "SELECT CASE WHEN COUNT(i.cause) = 0 THEN 1 WHEN ?7 >> MAX(i.status) & 1 AND MAX(i.at) <= ?4 AND "
        "COUNT(DISTINCT i.cause) = COUNT(DISTINCT iif(i.status, i.cause, NULL)) THEN 3 ELSE 2 END AS verdict "
        "FROM delivery_id d INDEXED BY delivery_id_id LEFT JOIN item i INDEXED BY item_cause ON i.cause = "
        "d.cause AND (?6 OR i.target = ?5) WHERE d.id = ?1 AND d.cause <> ?2 AND d.at > ?3 AND "
        "NOT is_signature GROUP BY d.at, i.target "
        "ORDER BY ?6 OR verdict > 1 DESC, d.at DESC, verdict DESC LIMIT 1";
    static_assert(DELIVERY_FOLLOWS_UNKNOWN == 1 && DELIVERY_FOLLOWS_FAILURE == 3,
                  "the query has these numbers");
    enum {
        FAILURES = 1 << LEDGER_FAILED | 1 << LEDGER_TIMEOUT | 1 << LEDGER_MISSED | 1 << LEDGER_DENIED |
                   1 << LEDGER_BLOCKED
    };
    int64_t verdict = DELIVERY_IS_FIRST, original_count = 0;
    int outcome = database_number(
        set->database, sql,
        SQL_VALUES(SQL_BYTES(bytes_of(query->ids.data, ID_SIZE)), SQL_ID(query->cause),
                   SQL_NUMBER(query->until_ms - DELIVERY_ID_KEEP_MS), SQL_NUMBER(query->until_ms + SKEW_MS),
                   SQL_NODE(query->target), SQL_NUMBER(query->failed), SQL_NUMBER(FAILURES)),
        &verdict);
    if (!outcome)
        outcome = count_originals(set->database, query, &original_count);
    if (original_count)
        verdict = DELIVERY_IS_REPLAY;
    result_set_emit_list(set, bytes_of(&(uint8_t){(uint8_t)verdict}, 1));
    return outcome;
}
