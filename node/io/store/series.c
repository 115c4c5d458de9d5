#include "node/io/store/series.h"

#include <stdio.h>
#include <string.h>

#include "node/core/ledger/known.h"

struct series series_of(const struct ledger_occurrence *occurrence, int64_t last_ms)
{
    return (struct series){*occurrence, MAX_OF(last_ms, occurrence->due_ms)};
}

void series_bind(const struct series *series, sqlite3_stmt *statement)
{
    database_bind_text(statement, 1, series->first.job);
    database_bind_number(statement, 2, (int64_t)series->first.life);
    database_bind_number(statement, 3, (int64_t)series->first.schedule_version);
    database_bind_number(statement, 4, series->first.trigger);
    database_bind_id(statement, 5, &series->first.target);
    database_bind_hash(statement, 6, &series->first.cause);
    database_bind_number(statement, 7, series->first.due_ms);
    database_bind_number(statement, 8, series->last_ms);
}

static void read_fixed(sqlite3_stmt *statement, int column, void *out, size_t size)
{
    struct bytes value = database_column_bytes(statement, column);
    if (value.size == size)
        memcpy(out, value.data, size);
}

void series_read(sqlite3_stmt *statement, struct series *ret_series)
{
    *ret_series = (struct series){
        .first.life = (uint64_t)sqlite3_column_int64(statement, 1),
        .first.schedule_version = (uint64_t)sqlite3_column_int64(statement, 2),
        .first.trigger = (uint16_t)sqlite3_column_int(statement, 3),
        .first.due_ms = sqlite3_column_int64(statement, 6),
        .last_ms = sqlite3_column_int64(statement, 7),
    };
    snprintf(ret_series->first.job, sizeof ret_series->first.job, "%s",
             (const char *)sqlite3_column_text(statement, 0));
    read_fixed(statement, 4, ret_series->first.target.b, sizeof ret_series->first.target.b);
    read_fixed(statement, 5, ret_series->first.cause.b, sizeof ret_series->first.cause.b);
}

bool series_overlap(const struct series *a, const struct series *b)
{
    return known_series_overlap(&a->first, a->last_ms, &b->first, b->last_ms);
}
