// A sweep line moves back in time. An item joins it at its last due time and leaves after its first, so all
// items of a run meet there, however they are grouped into ranges.
#include "node/io/store/run_seek.h"

#include <stdlib.h>

#include "node/io/store/schema.h"
#include "node/io/store/series.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/history_seek.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"

enum {
    STEP_COUNT_MAX = BOUND(128 * 1024, 16), // due times of items that one seek examines
    LINE_COUNT_MAX = BOUND(16 * 1024, 8),   // items on the line
    ENDED_COUNT_MAX = BOUND(16 * 1024, 8),  // outcomes of any job that one page examines
};

#define COLUMNS SERIES_COLUMNS ", kind, count, status, at, node, root, late, output"
enum { KIND = 8, COUNT, STATUS, AT, NODE, ROOT, LATE, OUTPUT }; // the last four are NULL in items from 1.0

struct item {
    int64_t due_ms; // the next due time to examine
    uint64_t series;
    int64_t first_ms, step_ms, written_ms;
    int32_t node; // 0 if unknown
    bool is_claim, is_ok;
};

struct sweep {
    const struct run_filter *filter;
    int64_t since_ms, until_ms;
    struct item *line; // owned, sorted by_due()
    size_t count, capacity, step_count;
    struct history_seek found;
};

int32_t run_seek_node_tag(const struct node_id *node)
{
    return (int32_t)(bytes_load(node->b, 3) >> 1) | 1;
}

// Returns true if the current row may belong to a run with a root in the filter's period.
static bool root_may_match(const struct run_filter *filter, sqlite3_stmt *row, const struct series *series)
{
    const int64_t root_ms = sqlite3_column_int64(row, ROOT);
    if (root_ms > 0)
        return filter->value <= root_ms && root_ms <= filter->last;
    if (run_kind_of(&series->first) == RUN_CALENDAR) // a due time is its own root
        return filter->value <= series->last_ms && series->first.due_ms <= filter->last;
    const int64_t latest_ms = MAX_OF(series->last_ms, sqlite3_column_int64(row, AT));
    return !filter->value || (filter->value <= latest_ms && series->first.due_ms <= filter->last);
}

// Returns true if the current row may match, whatever other items its runs have.
static bool item_may_match(const struct run_filter *filter, sqlite3_stmt *row, const struct series *series)
{
    const struct node_id *target = &series->first.target;
    const int32_t node = sqlite3_column_int(row, NODE);
    if (filter->kind == RUN_FILTER_NODE) // a run on every node also lists the nodes that wrote nothing
        return !node || node == run_seek_node_tag(&filter->node) || run_target_of(target) == RUN_ONE_NODE;
    if (filter->kind == RUN_FILTER_ROOT)
        return !node || root_may_match(filter, row, series);
    if (filter->kind == RUN_FILTER_ACTIVE)
        return MAX_OF(series->last_ms, sqlite3_column_int64(row, AT)) >= filter->value;
    if (filter->kind == RUN_FILTER_TROUBLED && (!node || sqlite3_column_int64(row, LATE) >= RUN_LATE_MS ||
                                                sqlite3_column_int64(row, OUTPUT) > filter->value))
        return true;
    return filter->kind >= RUN_FILTER_IRREGULAR &&
           (run_target_of(target) != RUN_ANY_NODE || run_kind_of(&series->first) != RUN_CALENDAR ||
            sqlite3_column_int(row, KIND) == ENVELOPE_SKIP);
}

// Returns true if the run that has these items may match.
static bool run_may_match(enum run_filter_kind kind, const struct item *items, size_t count)
{
    size_t claim_count = 0;
    bool is_ok = false;
    for (size_t i = 0; i < count; i++) {
        claim_count += items[i].is_claim;
        is_ok |= items[i].is_ok;
    }
    const bool is_pair = count == 2 && claim_count == 1 && items[0].node == items[1].node;
    if (kind == RUN_FILTER_DUPLICATES)
        return count > 1 && !is_pair;
    if (kind == RUN_FILTER_UNFINISHED)
        return !is_ok && claim_count > count - claim_count;
    return kind >= RUN_FILTER_IRREGULAR && !(is_pair && is_ok);
}

static int by_due(const void *element, const void *key)
{
    const struct item *a = element, *b = key;
    if (a->due_ms != b->due_ms)
        return a->due_ms < b->due_ms ? -1 : 1;
    return ORDER_OF(a->series, b->series);
}

static void insert(struct sweep *sweep, struct item item)
{
    size_t at;
    if (item.due_ms < MAX_OF(item.first_ms, sweep->since_ms))
        return;
    (void)sorted_find(SORTED(sweep->line, sweep->count, by_due), &item, &at);
    *SORTED_INSERT(sweep->line, sweep->count, sweep->capacity, at) = item;
}

// Passes the runs of the newest millisecond on the line, or stops there if one of them may match.
static void step(struct sweep *sweep)
{
    const int64_t due_ms = sweep->line[sweep->count - 1].due_ms;
    struct history_seek passed = sweep->found;
    while (sweep->count && sweep->line[sweep->count - 1].due_ms == due_ms) {
        size_t first = sweep->count - 1;
        while (first && by_due(&sweep->line[first - 1], &sweep->line[first]) == 0)
            first--;
        if (sweep->step_count > STEP_COUNT_MAX ||
            run_may_match(sweep->filter->kind, &sweep->line[first], sweep->count - first)) {
            sweep->found.next_ms = due_ms;
            return;
        }
        passed.passed_count++;
        for (size_t left = sweep->count - first; left > 0; left--, sweep->step_count++) {
            struct item item = sweep->line[--sweep->count];
            passed.digest += item.series * (uint64_t)item.written_ms + (uint64_t)item.node;
            item.due_ms -= item.step_ms;
            insert(sweep, item);
        }
    }
    sweep->found = passed;
}

// Passes the runs after `at_ms`. Returns false if the sweep has stopped.
static bool advance(struct sweep *sweep, int64_t at_ms)
{
    while (!sweep->found.next_ms && sweep->count && sweep->line[sweep->count - 1].due_ms > at_ms)
        step(sweep);
    return !sweep->found.next_ms;
}

static void add_row(struct sweep *sweep, sqlite3_stmt *row)
{
    struct series series;
    series_read(row, &series);
    const int64_t first_ms = series.first.due_ms, last_ms = MIN_OF(series.last_ms, sweep->until_ms);
    const int kind = sqlite3_column_int(row, KIND);
    if (!advance(sweep, last_ms))
        return;
    if (sweep->count == LINE_COUNT_MAX || item_may_match(sweep->filter, row, &series)) {
        sweep->found.next_ms = last_ms;
        return;
    }
    if (kind == ENVELOPE_SKIP && sweep->filter->kind != RUN_FILTER_UNFINISHED)
        return;
    // The due times of a skip record may be uneven. Its claims then seem unfinished, which is harmless.
    const int64_t gap_count = MAX_OF(sqlite3_column_int64(row, COUNT) - 1, 1);
    const int64_t step_ms = MAX_OF((series.last_ms - first_ms) / gap_count, 1);
    const struct attempts_key key = attempts_key_of(&series.first, 0);
    insert(sweep, (struct item){.due_ms = last_ms - (last_ms - first_ms) % step_ms,
                                .series = attempts_key_hash(series.first.job, series.first.incarnation, &key),
                                .first_ms = first_ms,
                                .step_ms = step_ms,
                                .written_ms = sqlite3_column_int64(row, AT),
                                .node = sqlite3_column_int(row, NODE),
                                .is_claim = kind == ENVELOPE_CLAIM,
                                .is_ok = sqlite3_column_int(row, STATUS) == LEDGER_OK});
}

// Emits the seek row, which is empty after an error. Returns `outcome`.
static int emit_seek(struct result_set *set, const struct history_seek *seek, int outcome)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    if (!outcome)
        history_seek_encode(seek, &encoded);
    result_set_emit(set,
                    &(struct event_row){
                        .kind = EVENT_ROW_LIST, .index = HISTORY_SEEK_ROW, .is.list = buffer_view(&encoded)},
                    NULL);
    return outcome;
}

int run_seek(struct result_set *set, const struct effect_query *query)
{
    struct sweep sweep = {
        .filter = &query->filter, .since_ms = MAX_OF(query->since_ms, 1), .until_ms = query->until_ms};
    sqlite3_stmt *rows = database_prepare(
        set->database, query->job[0] ? SERIES_NEWEST(COLUMNS, "job = ?1 AND ") : SERIES_NEWEST(COLUMNS, ""),
        SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(sweep.since_ms), SQL_NUMBER(sweep.until_ms)));
    int outcome = 0;
    while (!sweep.found.next_ms && database_next(set->database, rows, &outcome))
        add_row(&sweep, rows);
    sqlite3_reset(rows);
    (void)advance(&sweep, 0);
    free(sweep.line);
    return emit_seek(set, &sweep.found, outcome);
}

int run_seek_ended(struct result_set *set, const struct effect_query *query)
{
    static const char sql[] = "SELECT ledger, position, at, job = ?1 FROM item INDEXED BY item_ended WHERE "
                              "at BETWEEN ?2 AND ?3 AND " SCHEMA_HAS_ENDED " AND +target = x'' ORDER BY at";
    sqlite3_stmt *rows = database_prepare(
        set->database, sql,
        SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(query->since_ms), SQL_NUMBER(query->until_ms)));
    struct history_seek seek = {0};
    int64_t last_ms = 0;
    int outcome = 0;
    set->is_ordered = true;
    for (size_t count = 0; !seek.next_ms && database_next(set->database, rows, &outcome); count++) {
        const int64_t at_ms = sqlite3_column_int64(rows, 2);
        if (at_ms > last_ms && (set->count >= query->limit || count >= ENDED_COUNT_MAX))
            seek.next_ms = at_ms; // a page has whole milliseconds
        else if (sqlite3_column_int(rows, 3))
            *APPEND(set->references, set->count, set->capacity) =
                (struct result_set_reference){sqlite3_column_int64(rows, 0), sqlite3_column_int64(rows, 1)};
        last_ms = at_ms;
    }
    sqlite3_reset(rows);
    return emit_seek(set, &seek, outcome);
}
