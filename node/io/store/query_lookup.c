#include "node/io/store/query_lookup.h"

#include <stdlib.h>
#include <string.h>

#include "node/io/store/audit_table.h"
#include "node/io/store/backlog_table.h"
#include "node/io/store/chain_lookup.h"
#include "node/io/store/chunk_table.h"
#include "node/io/store/content_table.h"
#include "node/io/store/delivery_table.h"
#include "node/io/store/job_records.h"
#include "node/io/store/open_claims.h"
#include "node/io/store/prune_storage.h"
#include "node/io/store/run_seek.h"
#include "node/io/store/schema.h"
#include "node/io/store/series.h"
#include "node/io/store/tombstone_table.h"
#include "node/ledger/backlog_row.h"
#include "node/ledger/history_page.h"
#include "node/ledger/history_seek.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_kind.h"

static int gather(struct result_set *set, const char *sql, const struct sql_value *values)
{
    return result_set_gather(set, database_prepare(set->database, sql, values));
}

static int load_kinds(struct result_set *set, enum envelope_kind first, enum envelope_kind last)
{
    static const char sql[] =
        "SELECT id, envelope FROM record WHERE kind BETWEEN ?1 AND ?2 ORDER BY kind, number, row";
    sqlite3_stmt *statement =
        database_prepare(set->database, sql, SQL_VALUES(SQL_NUMBER(first), SQL_NUMBER(last)));
    int outcome = 0;
    while (!set->stopped && database_next(set->database, statement, &outcome)) {
        struct event_row row = {.kind = EVENT_ROW_RECORD, .envelope = database_column_bytes(statement, 1)};
        struct envelope envelope;
        if (!database_column_id(statement, 0, row.record.b, sizeof row.record.b) ||
            envelope_parse(row.envelope, &envelope))
            continue;
        row.signer = envelope.signer;
        result_set_emit(set, &row, NULL);
    }
    sqlite3_reset(statement);
    return outcome;
}

// Loads records in dependency order. For example, node records precede the admissions and keys that those
// nodes sign.
static int load_records(struct result_set *set)
{
    static const struct {
        enum envelope_kind first, last;
    } kinds[] = {{ENVELOPE_GENESIS, ENVELOPE_AUTHORITY},
                 {ENVELOPE_NODE, ENVELOPE_NODE},
                 {ENVELOPE_INVITE, ENVELOPE_KEYS},
                 {ENVELOPE_DEFINITION, ENVELOPE_EVENT}};
    int outcome = 0;
    for (size_t i = 0; i < COUNT_OF(kinds) && !outcome && !set->stopped; i++)
        outcome = load_kinds(set, kinds[i].first, kinds[i].last);
    return outcome;
}

static int emit_meta(struct result_set *set, const char *sql, const char *prefix)
{
    sqlite3_stmt *statement = database_prepare(set->database, sql, SQL_VALUES(SQL_TEXT(prefix)));
    int outcome = 0;
    while (!set->stopped && database_next(set->database, statement, &outcome)) {
        struct event_row row = {.kind = EVENT_ROW_META};
        row.is.meta.key = (const char *)sqlite3_column_text(statement, 0);
        row.is.meta.value = database_column_bytes(statement, 1);
        result_set_emit(set, &row, NULL);
    }
    sqlite3_reset(statement);
    return outcome;
}

// Emits the rows of the view history_end that `sql` selects for `job`.
static int emit_ends(struct result_set *set, const char *sql, const char *job)
{
    sqlite3_stmt *statement = database_prepare(set->database, sql, SQL_VALUES(SQL_TEXT(job)));
    int outcome = 0;
    while (!set->stopped && database_next(set->database, statement, &outcome)) {
        CLEANUP(buffer_deinit) struct buffer encoded = {0};
        struct history_end end = {.deleted_ms = sqlite3_column_int64(statement, 1),
                                  .limit = (enum history_limit)sqlite3_column_int(statement, 2)};
        snprintf(end.job, sizeof end.job, "%s", (const char *)sqlite3_column_text(statement, 0));
        history_end_encode(&end, &encoded);
        result_set_emit_list(set, buffer_view(&encoded));
    }
    sqlite3_reset(statement);
    return outcome;
}

#define ENDS       "SELECT job, last, cause FROM history_end "
#define LATEST_END "ORDER BY last DESC, cause LIMIT 1"

// Emits where the history of `job` ends, by pruning and by omission. For "", emits the latest end of any job.
static int answer_end(struct result_set *set, const char *job)
{
    return emit_ends(set, job[0] ? ENDS "WHERE job = ?1 ORDER BY last, cause DESC" : ENDS LATEST_END, job);
}

int lookup_load(struct database *database, int64_t wall_ms, const struct result_set_sink *sink,
                bool *ret_more)
{
    struct result_set set = {.database = database, .sink = sink};
    int outcome = load_records(&set);
    if (!outcome)
        outcome = emit_meta(
            &set, "SELECT key, value FROM meta UNION ALL SELECT ?1, encoded FROM backlog GROUP BY job, lane",
            BACKLOG_META);
    if (!outcome)
        outcome = delivery_table_load(&set);
    if (!outcome)
        outcome = emit_meta(&set, "SELECT ?1, job FROM content_use GROUP BY job", EFFECT_FILES_META);
    if (!outcome)
        outcome = emit_meta(&set,
                            "SELECT ?1, encoded FROM delivery d WHERE NOT is_done AND EXISTS (SELECT 1 FROM "
                            "item WHERE cause = d.cause AND run IS NOT NULL)",
                            DELIVERY_CLAIMED_META);
    if (!outcome)
        outcome = emit_ends(&set, ENDS, "");
    if (!outcome)
        outcome = gather(&set, "SELECT ledger, position FROM cursor", NULL);
    if (!outcome)
        outcome = open_claims_load(&set, wall_ms, ret_more);
    return result_set_finish(&set, outcome);
}

// Adds a statement's work to the query's total and enforces the limit on it. Without a limit, a malicious
// node could store many records with overlapping time spans and then request a query that takes very long.
static int count_work(struct result_set *set, sqlite3_stmt *statement, int outcome)
{
    if (outcome)
        return outcome;
    set->step_count += (uint64_t)sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, true);
    return set->step_count > LOOKUP_STEP_COUNT_MAX || set->count > LOOKUP_ITEM_COUNT_MAX ? STORE_TOO_COSTLY
                                                                                         : 0;
}

static sqlite3_stmt *prepare_series(struct result_set *set, const char *sql, const struct series *series)
{
    sqlite3_stmt *statement = database_prepare(set->database, sql, SQL_VALUES(SERIES_VALUES(series)));
    if (statement)
        // Reset the step counter, which still includes earlier uses of the cached statement.
        (void)sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, true);
    return statement;
}

#define ROUNDS SERIES_FROM_ROUNDS SERIES_IS_REPEATED "AND last BETWEEN ?7 AND ?8 "

static int gather_series(struct result_set *set, const struct series *series)
{
    static const char with_tasks[] =
        "SELECT ledger, position, run FROM item WHERE" SERIES_ANY_TARGET "AND" SERIES_NEAR
        "UNION ALL SELECT ledger, position, run FROM item INDEXED BY item_long WHERE" SERIES_ANY_TARGET
        "AND" SERIES_FAR "UNION ALL SELECT ledger, position, run" ROUNDS;
    static const char of_task[] =
        SERIES_ITEMS "UNION ALL SELECT ledger, position, run" ROUNDS "AND target = ?5";
    sqlite3_stmt *statement = prepare_series(
        set, run_target_of(&series->first.target) == RUN_ANY_NODE ? with_tasks : of_task, series);
    return count_work(set, statement, result_set_gather(set, statement));
}

enum success { SUCCESS_NONE, SUCCESS_FIRST_ROUND = 1, SUCCESS_REPAIRED = 2 }; // as selected below

static int find_success(struct result_set *set, const struct series *series, enum success *ret)
{
    static const char sql[] =
        SERIES_FIND("1", e, "?5", "?6",
                    SERIES_IS
                    "AND" SERIES_NEAR
                    "AND " SCHEMA_IS_OK) "UNION ALL SELECT 1 FROM item INDEXED BY item_long WHERE" SERIES_IS
                                         "AND" SERIES_FAR "AND " SCHEMA_IS_OK " UNION ALL SELECT 2" ROUNDS
                                         "AND target = ?5 AND " SCHEMA_IS_OK " LIMIT 1";
    sqlite3_stmt *statement = prepare_series(set, sql, series);
    int outcome;
    *ret = database_next(set->database, statement, &outcome) ? (enum success)sqlite3_column_int(statement, 0)
                                                             : SUCCESS_NONE;
    sqlite3_reset(statement);
    return count_work(set, statement, outcome);
}

struct listed {
    struct series series;
    uint64_t job_hash;
    int64_t result_ms; // last due time of the oldest result within it so far, or 0
};

// State of a scan over ledger items, newest first, that lists at most `limit` due times. An item that covers
// several due times counts as one, and an item that overlaps a due time already listed is not counted again.
// Only the separate results within a range are, so that a block of claims does not multiply the reply.
struct walk {
    const struct effect_query *query;
    bool sees_all; // the scan visits every item in the time range; otherwise items are looked up per due time
    bool omits_siblings; // a task is listed without the other tasks of its run
    struct listed *open; // owned; listed due times that later items may still overlap
    size_t open_count, open_capacity;
    size_t listed_count; // number of due times listed so far; reaches limit + 1 if there are more results
    size_t time_count;   // distinct times among them, the oldest being `oldest_ms`
    int64_t oldest_ms;
};

// Returns the run that the item is a task of, or the item's own series if it has no target. Of a range of
// tasks, the last due time stands for all, so that one node's long range does not absorb the runs of the
// others.
static struct series run_of(const struct series *item)
{
    struct series run = *item;
    if (run_target_of(&item->first.target) == RUN_ONE_NODE)
        run.first.due_ms = item->last_ms;
    run.first.target = (struct node_id){{0}};
    return run;
}

static uint64_t hash_job(const struct series *series)
{
    return short_hash((const uint8_t[16]){0}, bytes_of_text(series->first.job));
}

static struct listed *find_listed(struct walk *walk, const struct series *series)
{
    const uint64_t job_hash = hash_job(series);
    for (size_t i = walk->open_count; i-- > 0;) {
        if (walk->open[i].job_hash == job_hash && series_overlap(&walk->open[i].series, series))
            return &walk->open[i];
        if (walk->open[i].series.first.due_ms > series->last_ms)
            walk->open[i] = walk->open[--walk->open_count];
    }
    return NULL;
}

static int64_t since_of(const struct effect_query *query)
{
    return query->since_ms ? query->since_ms : INT64_MIN;
}

static int64_t until_of(const struct effect_query *query)
{
    return query->until_ms ? query->until_ms : INT64_MAX;
}

static int list(struct result_set *set, struct walk *walk, const struct series *item,
                const struct series *series)
{
    enum success success = SUCCESS_NONE;
    int outcome = walk->query->failed && run_target_of(&item->first.target) != RUN_ANY_NODE
                      ? find_success(set, item, &success)
                      : 0;
    // A run record may name nodes that the summary of its run has not waited for.
    if (!outcome && !success && walk->query->failed &&
        spread_task_of(&item->first.target).count != SPREAD_COUNT_MAX)
        outcome = find_success(set, series, &success);
    // A former replica may know only the failure, so a repair is sent too, beside the limit.
    if (outcome || success == SUCCESS_FIRST_ROUND || (!success && walk->listed_count++ == walk->query->limit))
        return outcome;
    walk->time_count += series->last_ms != walk->oldest_ms;
    walk->oldest_ms = series->last_ms;
    *APPEND(walk->open, walk->open_count, walk->open_capacity) =
        (struct listed){.series = *series, .job_hash = hash_job(series)};
    bool is_inside =
        series->first.due_ms >= since_of(walk->query) && series->last_ms <= until_of(walk->query);
    return walk->sees_all && is_inside ? 0 : gather_series(set, walk->omits_siblings ? item : series);
}

static int walk_items(struct result_set *set, struct walk *walk, sqlite3_stmt *statement, bool *ret_more)
{
    int outcome = 0;
    while (!outcome && !*ret_more && database_next(set->database, statement, &outcome)) {
        struct series item;
        series_read(statement, &item);
        const struct series series = run_of(&item);
        struct listed *listed = find_listed(walk, &series);
        const bool is_new = !listed;
        if (listed && walk->sees_all && sqlite3_column_int(statement, 10) == ENVELOPE_RESULT) {
            // The requester counts distinct ends within its window, and must not find fewer
            // (ledger/history_page.h)
            const int64_t end_ms = MIN_OF(series.last_ms, until_of(walk->query));
            walk->listed_count += end_ms < listed->result_ms && walk->listed_count < walk->query->limit;
            listed->result_ms = end_ms;
        }
        if (is_new && set->count > LOOKUP_TASK_ITEM_COUNT_MAX &&
            walk->time_count >= HISTORY_PAGE_TIME_COUNT_MIN &&
            run_target_of(&item.first.target) != RUN_ANY_NODE)
            walk->listed_count = walk->query->limit;
        if (is_new)
            outcome = list(set, walk, &item, &series);
        // Comparisons made in C also count towards the query's work limit: eight equal one SQLite VM step.
        set->step_count += walk->open_count / 8;
        outcome = count_work(set, statement, outcome);
        *ret_more = walk->listed_count > walk->query->limit;
        if (walk->sees_all && !*ret_more)
            *APPEND(set->references, set->count, set->capacity) = (struct result_set_reference){
                sqlite3_column_int64(statement, 8), sqlite3_column_int64(statement, 9)};
    }
    sqlite3_reset(statement);
    for (size_t i = 0; walk->sees_all && *ret_more && !outcome && i < walk->open_count; i++)
        outcome = gather_series(set, &walk->open[i].series);
    free(walk->open);
    return outcome;
}

#define NEWEST_OF(which) SERIES_NEWEST(SERIES_RUN_COLUMNS ", ledger, position, kind", which)

static const char *newest_statement(const struct effect_query *query)
{
    static const char failed[] =
        "SELECT" SERIES_RUN_COLUMNS "FROM item WHERE " SCHEMA_IS_UNSUCCESSFUL
        " AND NOT is_unreached AND (?1 = '' OR job = ?1) AND " SERIES_IN_PERIOD SERIES_NEWEST_FIRST;
    return query->failed ? failed : query->job[0] ? NEWEST_OF("job = ?1 AND ") : NEWEST_OF("");
}

// Empties the set if the requester has found the same rows.
static int omit_known(struct result_set *set, const struct effect_query *query)
{
    uint64_t digest = 0;
    const int outcome = query->known_digest ? result_set_digest(set, &digest) : 0;
    if (!outcome && digest && digest == query->known_digest) {
        set->count = 0;
        result_set_emit(set,
                        &(struct event_row){.kind = EVENT_ROW_LIST,
                                            .index = HISTORY_SEEK_ROW,
                                            .is.list = bytes_of_text(HISTORY_SAME)},
                        NULL);
    }
    return outcome;
}

static int answer_runs(struct result_set *set, const struct effect_query *query, bool *ret_more)
{
    sqlite3_stmt *statement = database_prepare(
        set->database, newest_statement(query),
        SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(since_of(query)), SQL_NUMBER(until_of(query))));
    const int outcome =
        walk_items(set, &(struct walk){.query = query, .sees_all = !query->failed}, statement, ret_more);
    return outcome ? outcome : omit_known(set, query);
}

// Collects the last success and the latest failures of a job. Only records with the query's target count,
// so the summaries of a per-node job do not crowd out one node's failures.
static int answer_results(struct result_set *set, const struct effect_query *query)
{
#define NEWEST(status)                                                                                       \
    SERIES_SELECT("ledger, position, last", e, "?3", "job = ?1 AND last <= ?2 AND target = ?3 AND " status)  \
    "ORDER BY last DESC "
    static const char ok[] = NEWEST(SCHEMA_IS_OK) "LIMIT MIN(?4, 1)";
    static const char failed[] = NEWEST(SCHEMA_IS_PROBLEM) "LIMIT ?4";
    const struct sql_value *values = SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(until_of(query)),
                                                SQL_NODE(query->target), SQL_NUMBER(query->limit));
    int outcome = gather(set, ok, values);
    return outcome ? outcome : gather(set, failed, values);
}

struct search { // a search for runs with ids from `low` to `high`
    struct run_id low, high;
    struct series *found; // distinct due times of the matching runs
    size_t count, limit;
};

static void match_run(struct search *search, struct ledger_occurrence due, int64_t due_ms, struct run_id run)
{
    if (memcmp(&run, &search->low, sizeof run) < 0 || memcmp(&run, &search->high, sizeof run) > 0)
        return;
    due.due_ms = due_ms;
    const struct series series = series_of(&due, due_ms);
    for (size_t i = 0; i < search->count; i++)
        if (series_overlap(&search->found[i], &series))
            return;
    if (search->count < search->limit)
        search->found[search->count++] = series;
}

static bool search_row(void *context, const struct event_row *row, struct decoded_record *record)
{
    struct search *search = context;
    struct row_run run;
    (void)record;
    for (uint32_t i = 1; row_run(row, i, &run); i++)
        match_run(search, *row_occurrence(row), run.due_ms, run.id);
    return search->count < search->limit;
}

// Searches the claims and results that cover several due times for a run id. Only the first run of each is
// indexed, so the other ids are recomputed from the due times. That is slow, but such queries are rare.
static int search_ranges(struct database *database, struct search *search)
{
    static const char sql[] =
        "SELECT ledger, position FROM item INDEXED BY item_range WHERE count > 1 AND " SCHEMA_IS_OF_RUN
        " ORDER BY last DESC LIMIT ?1";
    struct result_set set = {.database = database, .sink = &(struct result_set_sink){search_row, search}};
    int outcome = gather(&set, sql, SQL_VALUES(SQL_NUMBER(LOOKUP_RANGE_COUNT_MAX)));
    return result_set_finish(&set, outcome);
}

// Converts a hex prefix to an id range by padding it with 0 and with f. Returns false if the prefix is
// invalid.
static bool prefix_bounds(const char *prefix, struct run_id *ret_low, struct run_id *ret_high)
{
    char low[2 * RUN_ID_SIZE + 1], high[2 * RUN_ID_SIZE + 1];
    size_t size = strlen(prefix);
    if (size == 0 || size > 2 * RUN_ID_SIZE)
        return false;
    memset(low, '0', sizeof low);
    memset(high, 'f', sizeof high);
    memcpy(low, prefix, size);
    memcpy(high, prefix, size);
    low[2 * RUN_ID_SIZE] = high[2 * RUN_ID_SIZE] = '\0';
    return hex_decode(low, ret_low->b, RUN_ID_SIZE) && hex_decode(high, ret_high->b, RUN_ID_SIZE);
}

static int answer_run(struct result_set *set, const struct effect_query *query, bool *ret_more)
{
    static const char sql[] = "SELECT" SERIES_RUN_COLUMNS SCHEMA_RUN_INDEX("item")
        SCHEMA_ANY_PARTITION("ledger") " AND " SCHEMA_PREFIX("run") " BETWEEN " SCHEMA_PREFIX(
            "?1") " AND " SCHEMA_PREFIX("?2") " AND run >= ?1 AND run <= ?2" SERIES_NEWEST_FIRST;
    struct search search = {.limit = query->limit + 1};
    if (!prefix_bounds(query->run_prefix, &search.low, &search.high))
        return 0;
    sqlite3_stmt *statement =
        database_prepare(set->database, sql, SQL_VALUES(SQL_ID(search.low), SQL_ID(search.high)));
    struct walk walk = {.query = &(struct effect_query){.limit = query->limit},
                        .omits_siblings = !run_id_equal(&query->run, &(struct run_id){{0}})};
    int outcome = walk_items(set, &walk, statement, ret_more);
    if (outcome || walk.listed_count)
        return outcome;
    search.found = base_alloc(search.limit, sizeof *search.found);
    outcome = search_ranges(set->database, &search);
    *ret_more = !outcome && search.count > query->limit;
    for (size_t i = 0; i < MIN_OF(search.count, query->limit) && !outcome; i++)
        outcome = gather_series(set, &search.found[i]);
    free(search.found);
    return outcome;
}

static int answer_segments(struct result_set *set, const struct effect_query *query, bool *ret_more)
{
    static const char sql[] =
        "SELECT ledger, position" SCHEMA_OF_RUN("segment", "?1") "AND number >= ?2 ORDER BY "
                                                                 "number, ledger LIMIT ?3";
    static const char cut[] = "SELECT ledger, position FROM segment INDEXED BY segment_cut WHERE run = ?1 "
                              "AND cut_until > 0 ORDER BY cut_until DESC LIMIT 1";
    set->is_ordered = true;
    int outcome =
        gather(set, query->from == LEDGER_LATEST_CUT ? cut : sql,
               SQL_VALUES(SQL_ID(query->run), SQL_NUMBER(query->from), SQL_NUMBER(query->limit + 1)));
    *ret_more = set->count > query->limit;
    set->count = MIN_OF(set->count, query->limit);
    return outcome;
}

static void read_log_entry(sqlite3_stmt *statement, struct event_row *ret_row)
{
    *ret_row = (struct event_row){.kind = EVENT_ROW_LOG_ENTRY};
    struct event_log_entry *entry = &ret_row->is.log_entry;
    const char *job = (const char *)sqlite3_column_text(statement, 1);
    entry->stamp = (uint64_t)sqlite3_column_int64(statement, 0);
    memcpy(entry->job, job, MIN_OF(strlen(job), sizeof entry->job - 1));
    database_column_id(statement, 2, entry->occurrence.b, sizeof entry->occurrence.b);
    database_column_id(statement, 3, entry->node.b, sizeof entry->node.b);
    entry->what = (const char *)sqlite3_column_text(statement, 4);
}

// Converts a wall time to a stamp (unix ms << 16 | counter), clamping untrusted input. Returns `none` for
// time 0.
static int64_t stamp_bound(int64_t wall_ms, int64_t none, int64_t counter)
{
    return wall_ms ? MAX_OF(MIN_OF(wall_ms, INT64_MAX >> 16), 0) << 16 | counter : none;
}

static int answer_event_log(struct result_set *set, const struct effect_query *query, bool *ret_more)
{
    static const char of_all[] = "SELECT stamp, job, occurrence, node, reason FROM event_log WHERE "
                                 "stamp >= ?2 AND stamp <= ?3 ORDER BY stamp, row LIMIT ?4";
    static const char of_job[] = "SELECT stamp, job, occurrence, node, reason FROM event_log WHERE job IN "
                                 "('', ?1) AND stamp >= ?2 AND stamp <= ?3 ORDER BY stamp, row LIMIT ?4";
    uint32_t count = 0;
    int outcome = 0;
    int64_t since = stamp_bound(query->since_ms, 0, 0);
    int64_t until = stamp_bound(query->until_ms, INT64_MAX, 0xffff);
    sqlite3_stmt *statement = database_prepare(
        set->database, query->job[0] ? of_job : of_all,
        SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(since), SQL_NUMBER(until), SQL_NUMBER(query->limit + 1)));
    while (!set->stopped && !*ret_more && database_next(set->database, statement, &outcome)) {
        struct event_row row;
        *ret_more = count++ == query->limit;
        read_log_entry(statement, &row);
        if (!*ret_more)
            result_set_emit(set, &row, NULL);
    }
    sqlite3_reset(statement);
    return outcome;
}

static int answer_cause(struct result_set *set, const struct effect_query *query)
{
    enum { PREFIX_SIZE = 8 };
    const struct hash *cause = &query->cause;
    struct hash last = *cause;
    if (memcmp(last.b + PREFIX_SIZE, (struct hash){{0}}.b, HASH_SIZE - PREFIX_SIZE) == 0)
        memset(last.b + PREFIX_SIZE, 0xff, HASH_SIZE - PREFIX_SIZE);
    else if (query->job && query->job[0])
        return gather(set,
                      "SELECT ledger, position FROM item INDEXED BY item_cause WHERE cause = ?1 AND job = ?2 "
                      "UNION ALL SELECT ledger, position" SERIES_FROM_ROUNDS "run_cause = ?1 AND job = ?2",
                      SQL_VALUES(SQL_HASH(*cause), SQL_TEXT(query->job)));
    return gather(set,
                  "SELECT ledger, position FROM item INDEXED BY item_cause WHERE cause BETWEEN ?1 AND ?2 "
                  "UNION ALL SELECT ledger, position" SERIES_FROM_ROUNDS "run_cause = ?1",
                  SQL_VALUES(SQL_HASH(*cause), SQL_HASH(last)));
}

// Collects one node's task of a run with a cause.
static int answer_task(struct result_set *set, const struct effect_query *query)
{
    return gather(set,
                  "SELECT ledger, position FROM item INDEXED BY item_cause WHERE cause = ?1 AND job = ?2 AND "
                  "target = ?3",
                  SQL_VALUES(SQL_HASH(query->cause), SQL_TEXT(query->job), SQL_NODE(query->target)));
}

static int answer_due(struct result_set *set, const struct effect_query *query)
{
    static const char of_all[] = "SELECT ledger, position FROM item WHERE job = ?1 AND " SERIES_IN_PERIOD;
    static const char of_node[] =
        SERIES_SELECT("ledger, position", e, "?4", "job = ?1 AND target = ?4 AND " SERIES_IN_PERIOD);
    return gather(set, node_id_is_zero(&query->target) ? of_all : of_node,
                  SQL_VALUES(SQL_TEXT(query->job), SQL_NUMBER(since_of(query)), SQL_NUMBER(until_of(query)),
                             SQL_NODE(query->target)));
}

static int answer_by_kind(struct result_set *set, const struct effect_query *query, bool *ret_more)
{
    switch (query->kind) {
    case EFFECT_QUERY_RUNS:
        return query->filter.kind ? run_seek(set, query) : answer_runs(set, query, ret_more);
    case EFFECT_QUERY_RUN:
        return answer_run(set, query, ret_more);
    case EFFECT_QUERY_DUE:
        return answer_due(set, query);
    case EFFECT_QUERY_SEGMENTS:
        return answer_segments(set, query, ret_more);
    case EFFECT_QUERY_EVENT_LOG:
        return answer_event_log(set, query, ret_more);
    case EFFECT_QUERY_CAUSE: {
        const int outcome = query->chain.tag                  ? chain_lookup_gather(set, &query->chain)
                            : node_id_is_zero(&query->target) ? answer_cause(set, query)
                                                              : answer_task(set, query);
        return outcome ? outcome : omit_known(set, query);
    }
    case EFFECT_QUERY_JOIN: {
        int outcome = emit_meta(set, "SELECT key, value FROM meta WHERE key BETWEEN ?1 AND ?1 || '~'",
                                (const char *)query->ids.data);
        outcome = outcome ? outcome : tombstone_table_read(set, query);
        outcome = outcome ? outcome : chain_lookup_unreached(set, query->job, query->chain.tag);
        return outcome ? outcome : answer_cause(set, query);
    }
    case EFFECT_QUERY_ENDED:
        return run_seek_ended(set, query);
    case EFFECT_QUERY_JOBS:
        return job_records_names(set, query, ret_more);
    case EFFECT_QUERY_IDS:
        return job_records_ids(set, query);
    case EFFECT_QUERY_DIGESTS:
        return job_records_digests(set, query);
    case EFFECT_QUERY_RECORDS:
        return job_records_find(set, query);
    case EFFECT_QUERY_MISSING:
        return job_records_missing(set, query);
    case EFFECT_QUERY_LATEST:
        return answer_results(set, query);
    case EFFECT_QUERY_OPEN:
        return open_claims_answer(set, query);
    case EFFECT_QUERY_DELIVERIES:
        return delivery_table_read(set, query);
    case EFFECT_QUERY_DELIVERY_ID:
        return delivery_table_find_id(set, query);
    case EFFECT_QUERY_CHUNK:
        return chunk_table_read(set, query);
    case EFFECT_QUERY_CONTENT:
        return content_table_read(set, query);
    case EFFECT_QUERY_AUDIT:
    case EFFECT_QUERY_AUDIT_ARRIVED:
    case EFFECT_QUERY_AUDIT_TIMES:
    case EFFECT_QUERY_AUDIT_GAPS:
    case EFFECT_QUERY_AUDIT_KEYS:
    case EFFECT_QUERY_AUDIT_MISSING:
        return audit_table_read(set, query);
    case EFFECT_QUERY_FILES:
        return content_table_list(set, query);
    case EFFECT_QUERY_BACKLOG:
    case EFFECT_QUERY_PINNED:
        return backlog_table_read(set, query);
    case EFFECT_QUERY_SPACE: // handled in store.c
        return 0;
    }
    assert(false && "unknown query kind");
    return 0;
}

int lookup_query(struct database *database, const struct effect_query *query,
                 const struct result_set_sink *sink, bool *ret_more)
{
    struct result_set set = {.database = database, .sink = sink};
    struct effect_query bounded = *query;
    bounded.limit = MIN_OF(query->limit ? query->limit : LOOKUP_LIMIT_MAX, (uint32_t)LOOKUP_LIMIT_MAX);
    *ret_more = false;
    int outcome = query->wants_end ? answer_end(&set, query->job) : 0;
    return result_set_finish(&set, outcome ? outcome : answer_by_kind(&set, &bounded, ret_more));
}
