#include "node/io/store/series.h"

#include <stdio.h>

#include "node/ledger/attempt_table.h"

struct series series_of(const struct ledger_occurrence *occurrence, int64_t last_ms)
{
    return (struct series){*occurrence, MAX_OF(last_ms, occurrence->due_ms)};
}

void series_read(sqlite3_stmt *statement, struct series *ret_series)
{
    *ret_series = (struct series){
        .first.incarnation = (uint64_t)sqlite3_column_int64(statement, 1),
        .first.schedule_version = (uint64_t)sqlite3_column_int64(statement, 2),
        .first.trigger = (uint16_t)sqlite3_column_int(statement, 3),
        .first.due_ms = sqlite3_column_int64(statement, 6),
        .last_ms = sqlite3_column_int64(statement, 7),
    };
    snprintf(ret_series->first.job, sizeof ret_series->first.job, "%s",
             (const char *)sqlite3_column_text(statement, 0));
    database_column_id(statement, 4, ret_series->first.target.b, sizeof ret_series->first.target.b);
    database_column_id(statement, 5, ret_series->first.cause.b, sizeof ret_series->first.cause.b);
}

bool series_overlap(const struct series *a, const struct series *b)
{
    return attempts_series_overlap(&a->first, a->last_ms, &b->first, b->last_ms);
}
