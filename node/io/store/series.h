// series.h - the due times an item of the ledger is about, as columns of the database.
//
// Items belong to the same due times when all but first and last are equal and the two stretches
// overlap: a block of claims covers ten due times, a verdict a week of them, a result one.
#ifndef NODE_IO_STORE_SERIES_H
#define NODE_IO_STORE_SERIES_H

#include "node/io/store/database.h"

struct series {
    struct ledger_occurrence first;
    int64_t last_ms;
};

// As parameters ?1 to ?8; the series must outlive the statement's run.
#define SERIES_VALUES(series)                                                                                \
    SQL_TEXT((series)->first.job), SQL_NUMBER((series)->first.life),                                         \
        SQL_NUMBER((series)->first.schedule_version), SQL_NUMBER((series)->first.trigger),                   \
        SQL_NODE((series)->first.target), SQL_HASH((series)->first.cause),                                   \
        SQL_NUMBER((series)->first.due_ms), SQL_NUMBER((series)->last_ms)
#define SERIES_IS      " job = ?1 AND life = ?2 AND version = ?3 AND trigger = ?4 AND target = ?5 AND cause IS ?6 "
#define SERIES_KIN     " job = ?1 AND life = ?2 AND version = ?3 AND trigger = ?4 AND cause IS ?6 " // any target
#define SERIES_COLUMNS " job, life, version, trigger, target, cause, first, last "
#define SERIES_SAME(a, b)                                                                                    \
#a ".job = " #b ".job AND " #a ".life = " #b ".life AND " #a ".version = " #b ".version AND " #a         \
       ".trigger = " #b ".trigger AND " #a ".target = " #b ".target AND " #a ".cause IS " #b ".cause"

// Two stretches of due times overlap. Nearly all are single or span less than a minute (blocks of
// claims), so those that overlap end within a minute of the other's end: a few rows of the index by job
// and end. The long ones, weeks that were missed, have an index of their own (schema.c).
#define SERIES_LONG_MS "60000"
#define SERIES_NEAR    " last >= ?7 AND last <= ?8 + " SERIES_LONG_MS " AND first <= ?8 "
#define SERIES_FAR     " last - first > " SERIES_LONG_MS " AND last > ?8 + " SERIES_LONG_MS " AND first <= ?8 "
#define SERIES_MEETS(a, b)                                                                                   \
#a ".last >= " #b ".first AND " #a ".last <= " #b ".last + " SERIES_LONG_MS " AND " #a ".first <= " #b   \
       ".last"

// Rows of (ledger, position, run): the items that belong to the due times of SERIES_VALUES.
#define SERIES_ITEMS                                                                                         \
    "SELECT ledger, position, run FROM item WHERE" SERIES_IS "AND" SERIES_NEAR                               \
    "UNION ALL SELECT ledger, position, run FROM item INDEXED BY item_long WHERE" SERIES_IS "AND" SERIES_FAR

struct series series_of(const struct ledger_occurrence *occurrence, int64_t last_ms);
// From the first eight columns of a row.
void series_read(sqlite3_stmt *statement, struct series *ret_series);
bool series_overlap(const struct series *a, const struct series *b);

#endif
