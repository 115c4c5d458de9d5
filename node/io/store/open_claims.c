#include "node/io/store/open_claims.h"

#include "node/io/store/job_records.h"
#include "node/io/store/schema.h"
#include "node/io/store/series.h"

#pragma GCC diagnostic ignored "-Woverlength-strings" // the statements have more than 4,095 characters

enum { STEP_COUNT_MIN = 10 * 1000 * 1000, PAGE_STEP_COUNT = 4000 };

// Runs a search within a budget that grows with the database. Returns STORE_TOO_COSTLY beyond it.
static int gather(struct result_set *set, const char *sql, const struct sql_value *values)
{
    struct database *database = set->database;
    int64_t page_count = 0;
    int outcome = database_number(database, "PRAGMA page_count", NULL, &page_count);
    database->step_count_max = database->step_count + STEP_COUNT_MIN + (uint64_t)page_count * PAGE_STEP_COUNT;
    if (!outcome)
        outcome = result_set_gather(set, database_prepare(database, sql, values));
    database->step_count_max = 0;
    return outcome;
}

// SQL fragments that find runs which were assigned to a node (claimed) but have no result yet. Both a claim
// and a result can cover several due times, so a claim is finished only when results cover all of its due
// times.
#define LACKS_OWN_RESULT SCHEMA_FROM_SAME_RUN("1", "i", SCHEMA_IS_RESULT) " IS NULL"
#define RANGE_RESULTS    SERIES_MEETING("1", r, "r." SCHEMA_IS_RESULT " AND r.count > 1")
#define BLOCK_RESULTS                                                                                        \
    SERIES_MEETING("DISTINCT r.first, r.last", r,                                                            \
                   "r." SCHEMA_IS_RESULT " AND (r.first - i.first) % i.step = 0")
#define LACKS_RESULT                                                                                         \
    SCHEMA_IS_CLAIM                                                                                          \
    " AND (count = 1 AND " LACKS_OWN_RESULT " AND NOT EXISTS (" RANGE_RESULTS                                \
    ") OR count > 1 AND count > (SELECT COALESCE(SUM((MIN(d.last, i.last) - MAX(d.first, i.first)) / "       \
    "i.step + 1), 0) FROM (" BLOCK_RESULTS ") d))"
// True for a numbered task of a batch's chunk that has succeeded. The record of the whole chunk stands for
// it.
#define IS_DONE_TASK                                                                                         \
    "(" SCHEMA_IS_NUMBERED_TASK " AND cause IS NOT NULL AND (job, cause) IN (SELECT job, cause "             \
    "FROM item WHERE target = x'' AND " SCHEMA_IS_OK " AND cause IS NOT NULL AND " SCHEMA_IS_TRANSIENT "))"
#define IS_LOADED_BY_CAUSE                                                                                   \
    "(cause IS NOT NULL AND (cause IN (" SCHEMA_CAUSES ") OR " SCHEMA_ANSWERS_DELIVERY                       \
    " OR " SCHEMA_IS_TRANSIENT "))"
#define IS_RECENT "(at >= ?1 OR last >= ?1 OR " IS_LOADED_BY_CAUSE ")"
#define SIBLINGS(index, same_cause)                                                                          \
    " UNION SELECT b.ledger, b.position FROM old f CROSS JOIN item b INDEXED BY " index                      \
    " ON b.job = f.job AND "                                                                                 \
    "b.last = f.last WHERE " same_cause " AND b.count = 1 AND (b." SCHEMA_IS_OF_RUN                          \
    " OR b.target != low OR b.target != high)"
#define AWAITED                                                                                              \
    " UNION SELECT b.ledger, b.position FROM (SELECT DISTINCT e.job, e.last FROM hold h CROSS JOIN item e "  \
    "ON "                                                                                                    \
    "e.job = h.job WHERE " SCHEMA_IS_AWAITED ") f CROSS JOIN item b ON b.job = f.job AND b.last = f.last"
// Selects the recent items, those of unexpired events, run requests and transient jobs, and the claims that
// have no result. For an old claim without a result, also selects the other runs and the tasks of its due
// time. Also selects the runs that waiting work depends on.
static const char RECENT_OR_OPEN[] =
    "WITH found AS MATERIALIZED (SELECT ledger, position, job, target, cause, last, at < ?1 AND last < ?1 "
    "AND count = 1 AND NOT " IS_LOADED_BY_CAUSE " AS is_old FROM item i WHERE NOT " IS_DONE_TASK
    " AND (" IS_RECENT " OR " LACKS_RESULT ")), old AS MATERIALIZED (SELECT job, last, cause, "
    "MIN(target) AS low, MAX(target) AS high FROM found WHERE is_old GROUP BY 1, 2, 3) "
    "SELECT ledger, position FROM found" SIBLINGS("item_cause", "b.cause = f.cause")
        SIBLINGS("item_job", "f.cause IS NULL AND +b.cause IS NULL") AWAITED;
// The same without the old claims.
static const char RECENT[] =
    "SELECT ledger, position FROM item i WHERE NOT " IS_DONE_TASK " AND " IS_RECENT AWAITED;

int open_claims_load(struct result_set *set, int64_t wall_ms, bool *ret_is_partial)
{
    static const char few[] = "SELECT MIN(last) FROM (SELECT last FROM item ORDER BY last DESC LIMIT 512)";
    int64_t newest_ms = 0, few_ms = 0;
    int outcome = database_number(set->database, "SELECT MAX(last) FROM item", NULL, &newest_ms);
    if (!outcome)
        outcome = database_number(set->database, few, NULL, &few_ms);
    int64_t from_ms = MIN_OF(MIN_OF(newest_ms, wall_ms) - OPEN_CLAIMS_RECENT_MS, few_ms);
    const struct sql_value *values = SQL_VALUES(SQL_NUMBER(from_ms));
    if (!outcome)
        outcome = gather(set, RECENT_OR_OPEN, values);
    *ret_is_partial = outcome == STORE_TOO_COSTLY;
    return *ret_is_partial ? result_set_gather(set, database_prepare(set->database, RECENT, values))
                           : outcome;
}

int open_claims_answer(struct result_set *set, const struct effect_query *query)
{
#define LONG_SKIP_OF_CLAIM                                                                                   \
    SERIES_SAME(r, i)                                                                                        \
    " AND r.last - r.first > " SERIES_LONG_MS " AND r.last >= i.first AND r.first <= "                       \
    "i.last"
#define COVERS_CLAIM                                                                                         \
    "r.first <= i.first AND r.last >= i.last AND (r." SCHEMA_IS_SKIP " OR r." SCHEMA_IS_OK ")"
#define COVERING SERIES_MEETING("1", r, COVERS_CLAIM)
#define ENDS_IN(index)                                                                                       \
    " UNION SELECT r.ledger, r.position, iif(r." SCHEMA_IS_RESULT                                            \
    ", 0, 2) FROM found i CROSS JOIN item r INDEXED BY " index " ON r." SCHEMA_IS_NO_CLAIM " AND "
#define NEAR_CLAIM  " AND " SERIES_SAME(r, i) " AND " SERIES_MEETS(r, i)
#define CAUSED_ENDS ENDS_IN("item_cause") "r.cause = i.cause" NEAR_CLAIM
#define PLAIN_ENDS  ENDS_IN("item_job") "i.cause IS NULL AND i.target < " SERIES_FIRST_TASK NEAR_CLAIM
#define TASK_ENDS   ENDS_IN("item_task") "i.cause IS NULL AND +r.target >= " SERIES_FIRST_TASK NEAR_CLAIM
#define LONG_ENDS   ENDS_IN("item_long") LONG_SKIP_OF_CLAIM
    static const char sql[] =
        "WITH found AS MATERIALIZED (SELECT * FROM item i INDEXED BY item_job WHERE job = ?1 AND last >= ?2 "
        "AND " LACKS_RESULT " AND NOT EXISTS (" COVERING
        ") AND NOT EXISTS (SELECT 1 FROM item r INDEXED BY item_long WHERE " LONG_SKIP_OF_CLAIM
        " AND " COVERS_CLAIM "))"
        "SELECT ledger, position, 1 FROM found" CAUSED_ENDS PLAIN_ENDS TASK_ENDS LONG_ENDS
        " ORDER BY 3, 1, 2";
    int64_t from_ms = 0;
    set->is_ordered = true;
    int outcome = job_records_start(set->database, query, &from_ms);
    return outcome ? outcome : gather(set, sql, SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(from_ms)));
}
