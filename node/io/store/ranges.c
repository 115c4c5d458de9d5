#include "node/io/store/ranges.h"

#include <string.h>

#include "node/core/event.h"
#include "node/core/ledger/row.h"
#include "node/io/store/reading.h"

struct search {
    const struct ranges_wanted *wanted;
    struct series *series;
    size_t count;
};

static void add(struct search *search, const struct ledger_occurrence *first, int64_t due_ms)
{
    struct series series = {*first, due_ms};
    series.first.due_ms = due_ms;
    for (size_t i = 0; i < search->count; i++)
        if (series_overlap(&search->series[i], &series))
            return;
    if (search->count < search->wanted->limit)
        search->series[search->count++] = series;
}

static bool take(void *context, const struct event_row *row, struct packet *packet)
{
    struct search *search = context;
    struct row_run run;
    (void)packet;
    for (uint32_t i = 1; row_run(row, i, &run); i++)
        if (memcmp(&run.id, &search->wanted->low, sizeof run.id) >= 0 &&
            memcmp(&run.id, &search->wanted->high, sizeof run.id) <= 0)
            add(search, row_occurrence(row), run.due_ms);
    return search->count < search->wanted->limit;
}

int ranges_find_run(struct database *database, const struct ranges_wanted *wanted, struct series *ret_series,
                    size_t *ret_count)
{
    struct search search = {.wanted = wanted, .series = ret_series};
    const struct reading_sink sink = {take, &search};
    struct reading reading = {.database = database, .sink = &sink};
    sqlite3_stmt *statement =
        database_prepare(database,
                         "SELECT ledger, position FROM item INDEXED BY item_range WHERE count > 1 AND kind "
                         "IN (64, 66) ORDER BY last DESC LIMIT ?1",
                         SQL_VALUES(SQL_NUMBER(RANGES_COUNT_MAX)));
    int outcome = reading_gather(&reading, statement);
    if (!outcome)
        outcome = reading_finish(&reading);
    if (!outcome)
        *ret_count = search.count;
    reading_deinit(&reading);
    return outcome;
}
