// series.h - the range of due times that a ledger item covers, and SQL fragments to match it.
//
// Two items concern the same due times if their ranges overlap and all other columns are equal. A result
// typically covers one due time, a block of claims ten, and a skip record as much as a week.
#ifndef NODE_IO_STORE_SERIES_H
#define NODE_IO_STORE_SERIES_H

#include "node/io/store/database.h"

struct series {
    struct ledger_occurrence first;
    int64_t last_ms;
};

// Binds a series as parameters ?1 to ?8. The series must stay valid while the statement runs.
#define SERIES_VALUES(series)                                                                                \
    SQL_TEXT((series)->first.job), SQL_NUMBER((series)->first.incarnation),                                  \
        SQL_NUMBER((series)->first.schedule_version), SQL_NUMBER((series)->first.trigger),                   \
        SQL_NODE((series)->first.target), SQL_HASH((series)->first.cause),                                   \
        SQL_NUMBER((series)->first.due_ms), SQL_NUMBER((series)->last_ms)
#define SERIES_IS                                                                                            \
    " job = ?1 AND incarnation = ?2 AND version = ?3 AND trigger = ?4 AND target = ?5 AND cause IS ?6 "
// Like SERIES_IS, but matches items of any target node.
#define SERIES_ANY_TARGET " job = ?1 AND incarnation = ?2 AND version = ?3 AND trigger = ?4 AND cause IS ?6 "
#define SERIES_COLUMNS    " job, incarnation, version, trigger, target, cause, first, last "
// The same columns, but an item of a further round has those of the run that it counts for.
#define SERIES_RUN_COLUMNS                                                                                   \
    " job, incarnation, ifnull(run_version, version), ifnull(run_trigger, trigger), target, "                \
    "iif(run_trigger IS NULL, cause, run_cause), first, last "
// Begins a search for the items of further rounds, and completes it for those of the series, with any target.
#define SERIES_FROM_ROUNDS " FROM item INDEXED BY item_round WHERE run_trigger IS NOT NULL AND "
#define SERIES_IS_REPEATED                                                                                   \
    "run_cause IS ?6 AND job = ?1 AND incarnation = ?2 AND run_version = ?3 AND run_trigger = ?4 "
#define SERIES_SAME(a, b)                                                                                    \
#a ".job = " #b ".job AND " #a ".incarnation = " #b ".incarnation AND " #a ".version = " #b              \
       ".version AND " #a ".trigger = " #b ".trigger AND " #a ".target = " #b ".target AND " #a              \
       ".cause IS " #b ".cause"

// SQL fragments that test whether two spans of due times overlap. Most spans are shorter than a minute. If
// such a span overlaps the one searched for, it ends at most a minute after it, so a short index scan finds
// it (NEAR). Longer spans have their own index (FAR, see schema.c).
#define SERIES_LONG_MS "60000"
#define SERIES_NEAR    " last >= ?7 AND last <= ?8 + " SERIES_LONG_MS " AND first <= ?8 "
#define SERIES_FAR     " last - first > " SERIES_LONG_MS " AND last > ?8 + " SERIES_LONG_MS " AND first <= ?8 "
#define SERIES_MEETS(a, b)                                                                                   \
#a ".last >= " #b ".first AND " #a ".last <= " #b ".last + " SERIES_LONG_MS " AND " #a ".first <= " #b   \
       ".last"

// Selects `columns` of the items, called `as`, that meet `condition`. That must name the job, and require the
// target `target`. Tasks, numbered or bound to a node, have an index of their own, which other items do not
// pay for; only one of the two halves is executed. The unary plus keeps SQLite from searching by that range
// of targets.
#define SERIES_FIRST_TASK "x'00'"
#define SERIES_SELECT(columns, as, target, condition)                                                        \
    "SELECT " columns " FROM item " #as " INDEXED BY item_job WHERE " target " < " SERIES_FIRST_TASK         \
    " AND " condition " UNION ALL SELECT " columns " FROM item " #as " INDEXED BY item_task WHERE +" #as     \
    ".target >= " SERIES_FIRST_TASK " AND " condition " "
// Likewise if `condition` also requires the cause `cause`, which may be NULL. Thousands of runs with
// different causes can share a minute.
#define SERIES_FIND(columns, as, target, cause, condition)                                                   \
    "SELECT " columns " FROM item " #as " INDEXED BY item_cause WHERE " #as ".cause = " cause                \
    " AND " condition " UNION ALL " SERIES_SELECT(columns, as, target, cause " IS NULL AND " condition)
// Likewise for the items that overlap the outer row `i`, except for long ones that end much later.
#define SERIES_MEETING(columns, as, condition)                                                               \
    SERIES_FIND(columns, as, "i.target", "i.cause",                                                          \
                SERIES_SAME(as, i) " AND " SERIES_MEETS(as, i) " AND " condition)

// Selects (ledger, position, run) of the items that overlap the series bound by SERIES_VALUES.
#define SERIES_ITEMS                                                                                         \
    SERIES_FIND("ledger, position, run", e, "?5", "?6", SERIES_IS "AND" SERIES_NEAR)                         \
    "UNION ALL SELECT ledger, position, run FROM item INDEXED BY item_long WHERE" SERIES_IS "AND" SERIES_FAR

// Selects `columns` of the items that overlap the period from ?2 to ?3, newest first. `which` is "" or a
// condition that ends in AND. The bounds on `last` keep a query for an old period from scanning all newer
// items.
#define SERIES_IN_PERIOD    "last >= ?2 AND first <= ?3"
#define SERIES_NEWEST_FIRST " ORDER BY last DESC, first, job"
#define SERIES_NEWEST(columns, which)                                                                        \
    "SELECT" columns " FROM item WHERE " which SERIES_IN_PERIOD                                              \
    " AND last <= MIN(?3, 1 << 62) + " SERIES_LONG_MS " UNION ALL SELECT" columns                            \
    " FROM item INDEXED BY item_long WHERE " which SERIES_IN_PERIOD " AND last - first > " SERIES_LONG_MS    \
    " AND last > MIN(?3, 1 << 62) + " SERIES_LONG_MS SERIES_NEWEST_FIRST

struct series series_of(const struct ledger_occurrence *occurrence, int64_t last_ms);
// Reads a series from the first eight columns of the current row.
void series_read(sqlite3_stmt *statement, struct series *ret_series);
bool series_overlap(const struct series *a, const struct series *b);

#endif
