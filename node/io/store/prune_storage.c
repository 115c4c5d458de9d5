#include "node/io/store/prune_storage.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/io/store/bulk_output.h"
#include "node/io/store/content_table.h"
#include "node/io/store/delivery_table.h"
#include "node/io/store/pinned_items.h"
#include "node/io/store/row_writer.h"
#include "node/io/store/schema.h"
#include "node/io/store/series.h"
#include "proto/base/sorted_array.h"

enum {
    SLICE_COUNT = BOUND(256, 2),   // deletions after which a sweep lets other writes through
    SLICE_BATCH_COUNT = 4,         // or batches, because each may scan the whole history
    BATCH_COUNT = BOUND(128, 2),   // most due times deleted per batch
    BATCH_SHARE_BYTES = 16 * 1024, // a small database loses one due time per batch for this much of its size
    EVENT_LOG_SHARE_BYTES = 2048,  // the event log has at most one entry for this much of the size limit
    BATCH_ITEM_COUNT = BOUND(500, 2),
};

// The SQL condition ENDED below is true if ledger item `i` is not a claim (the assignment of a run to a
// node), or is a claim that has a result or skip record.
#define FAR_END                                                                                              \
    "e.first <= i.last AND e.last > i.last + " SERIES_LONG_MS " AND e.last - e.first > " SERIES_LONG_MS      \
    " AND " SERIES_SAME(e, i)
#define ENDED                                                                                                \
    "(" SCHEMA_IS_NO_CLAIM " OR EXISTS (" SERIES_MEETING(                                                    \
        "1", e, "e." SCHEMA_IS_NO_CLAIM) ") OR EXISTS (SELECT 1 FROM item e INDEXED BY item_long WHERE "     \
                                         "e." SCHEMA_IS_NO_CLAIM " AND " FAR_END "))"

// True if item `i` belongs to a block of claims whose last due time the job has not reached.
#define IN_OPEN_BLOCK                                                                                        \
    "EXISTS (" SERIES_MEETING("1", c,                                                                        \
                              "c." SCHEMA_IS_CLAIM                                                           \
                              " AND c.count > 1 AND NOT EXISTS (SELECT 1 FROM item e WHERE "                 \
                              "e.job = c.job AND e.last >= c.last AND e." SCHEMA_IS_NO_CLAIM ")") ")"

// The time from which runs of the job may still be waiting. The low-water mark stays below it.
#define WAITING_SINCE(job)                                                                                   \
    "MIN(IFNULL((SELECT since FROM hold WHERE job = " job "), 1 << 62), "                                    \
    "IFNULL((SELECT (MIN(stamp) >> 16) - 60000 FROM backlog WHERE job = " job "), 1 << 62))"
// True for a claim of a triggered run. It is filed with the run's first, but a retry, a takeover or the cause
// of a node's task may have come much later. Deleting it therefore raises the low-water mark to its own time.
#define IS_LATER_CLAIM                                                                                       \
    "(" SCHEMA_IS_CLAIM                                                                                      \
    " AND cause IS NOT NULL AND run_trigger IS NULL AND at > last AND NOT " SCHEMA_IS_NUMBERED_TASK ")"

// True if item `i` of job ?1, due in [?2, ?3), belongs to a run with a cause that has records from time ?4
// on. A backfill is filed under the dates that it is for, but ages from when it ran.
#define RAN_LATER                                                                                            \
    "(cause IS NOT NULL AND (cause, last) IN (SELECT cause, last FROM item WHERE job = ?1 AND last >= ?2 "   \
    "AND last < ?3 AND (at >= ?4 OR " IS_LATER_CLAIM                                                         \
    " AND at >= " WAITING_SINCE("?1") ") AND cause IS NOT NULL AND run_trigger IS NULL))"

struct reference { // location of a ledger item or an output segment in the database
    int64_t ledger;
    int64_t position;
    bool has_run;
    struct run_id run;
};

struct references {
    struct reference *items; // owned
    size_t count;
    size_t capacity;
};

// Collects rows of (ledger, position[, run]), so that nothing is deleted while the statement is running.
static int gather(struct database *database, sqlite3_stmt *statement, struct references *out)
{
    int outcome;
    while (database_next(database, statement, &outcome)) {
        struct reference *reference = APPEND(out->items, out->count, out->capacity);
        reference->ledger = sqlite3_column_int64(statement, 0);
        reference->position = sqlite3_column_int64(statement, 1);
        reference->has_run = sqlite3_column_count(statement) > 2 &&
                             database_column_id(statement, 2, reference->run.b, sizeof reference->run.b);
    }
    return outcome;
}

// Runs the DELETE `sql` for each of `rows`, and deletes records that become empty.
static int drop_rows(struct database *database, const char *sql, const struct references *rows)
{
    int outcome = 0;
    for (size_t i = 0; i < rows->count && !outcome; i++) {
        const struct reference *row = &rows->items[i];
        digests_forget_all(&database->digests);
        outcome = database_run(database, sql, SQL_VALUES(SQL_NUMBER(row->ledger), SQL_NUMBER(row->position)));
        if (!outcome)
            outcome = writer_drop_empty(database, row->ledger);
    }
    return outcome;
}

static int drop_segments(struct database *database, const char *sql, const struct sql_value *values,
                         size_t *ret_count)
{
    struct references segments = {0};
    int outcome = gather(database, database_prepare(database, sql, values), &segments);
    if (!outcome)
        outcome = drop_rows(database, "DELETE FROM segment WHERE ledger = ?1 AND position = ?2", &segments);
    *ret_count = segments.count;
    free(segments.items);
    return outcome;
}

// Deletes the items that `sql` selects, and the output of runs that have no items left. Records that `limit`
// ended the history there.
static int drop_items(struct database *database, const char *sql, const struct sql_value *values,
                      enum history_limit limit)
{
    static const char note[] =
        "INSERT INTO pruned SELECT job, iif(" IS_LATER_CLAIM ", MAX(last, MIN(at, " WAITING_SINCE(
            "i.job") " - 1)), last), ?3 "
                     "FROM item i WHERE ledger = ?1 AND position = ?2 ON CONFLICT "
                     "(job) DO UPDATE SET last = excluded.last, cause = excluded.cause WHERE excluded.last > "
                     "last";
    static const char output[] = "SELECT ledger, position" SCHEMA_OF_RUN(
        "segment", "?1") "AND NOT EXISTS (SELECT 1" SCHEMA_OF_RUN("item", "?1") ")";
    struct references items = {0};
    size_t count;
    int outcome = gather(database, database_prepare(database, sql, values), &items);
    for (size_t i = 0; i < items.count && !outcome; i++) {
        const struct reference *row = &items.items[i];
        outcome =
            database_run(database, note,
                         SQL_VALUES(SQL_NUMBER(row->ledger), SQL_NUMBER(row->position), SQL_NUMBER(limit)));
    }
    if (!outcome)
        outcome = drop_rows(database, "DELETE FROM item WHERE ledger = ?1 AND position = ?2", &items);
    for (size_t i = 0; i < items.count && !outcome; i++)
        if (items.items[i].has_run)
            outcome = drop_segments(database, output, SQL_VALUES(SQL_ID(items.items[i].run)), &count);
    free(items.items);
    return outcome;
}

int prune_plan(struct database *database, const char *job, int64_t before_ms, uint32_t keep_runs,
               struct prune_task *ret_task)
{
    static const char nth[] =
        "SELECT DISTINCT last FROM item WHERE job = ?1 ORDER BY last DESC LIMIT 1 OFFSET ?2";
    struct prune_task task = {.cut_ms = before_ms};
    int64_t oldest_kept_ms = INT64_MIN;
    snprintf(task.job, sizeof task.job, "%s", job);
    int outcome = 0;
    if (keep_runs)
        outcome = database_number(database, nth, SQL_VALUES(SQL_TEXT(job), SQL_NUMBER(keep_runs - 1)),
                                  &oldest_kept_ms);
    task.cut_ms = task.from_ms = MAX_OF(before_ms, oldest_kept_ms);
    task.limit = oldest_kept_ms > before_ms ? HISTORY_BY_COUNT : HISTORY_BY_AGE;
    if (!outcome)
        outcome = database_number(database, "SELECT MIN(last) FROM item WHERE job = ?1",
                                  SQL_VALUES(SQL_TEXT(job)), &task.from_ms);
    if (!outcome)
        *ret_task = task;
    return outcome;
}

// Deletes the old claims that have no outcome. The low-water mark stays, as their runs may still be
// going on.
static int drop_open_claims(struct database *database, const char *job, int64_t before_ms)
{
    static const char sql[] = "SELECT ledger, position FROM item i WHERE job = ?1 AND last < ?2 AND at < ?2 "
                              "AND NOT " PINNED_ANSWERS_CAUSE " AND NOT " ENDED;
    struct references claims = {0};
    int outcome = gather(
        database, database_prepare(database, sql, SQL_VALUES(SQL_TEXT(job), SQL_NUMBER(before_ms))), &claims);
    if (!outcome)
        outcome = drop_rows(database, "DELETE FROM item WHERE ledger = ?1 AND position = ?2", &claims);
    free(claims.items);
    return outcome;
}

int prune_plan_write(struct database *database, const struct effect_write *write, struct prune_task *ret_task)
{
    static const char hold[] = "INSERT INTO hold VALUES (?1, ?2, ?3, ?4) ON CONFLICT (job) DO UPDATE SET "
                               "since = ?2, records = ?3, holds_all = ?4";
    int outcome = database_run(
        database, write->after_ms || write->value.size ? hold : "DELETE FROM hold WHERE job = ?1",
        SQL_VALUES(SQL_TEXT(write->job), SQL_NUMBER(write->after_ms ? write->after_ms : INT64_MAX),
                   SQL_BYTES(write->value), SQL_NUMBER(write->holds_all)));
    int64_t kept_ms = 0, future_count = 0;
    if (!outcome && write->keep_runs && write->wall_ms)
        outcome =
            database_number(database, "SELECT COUNT(DISTINCT last) FROM item WHERE job = ?1 AND last > ?2",
                            SQL_VALUES(SQL_TEXT(write->job), SQL_NUMBER(write->wall_ms)), &future_count);
    if (!outcome)
        outcome = database_number(database, "SELECT MAX(last) + 1 FROM history_end WHERE job = ?1",
                                  SQL_VALUES(SQL_TEXT(write->job)), &kept_ms);
    if (!outcome)
        outcome = drop_open_claims(database, write->job,
                                   MIN_OF(write->claimed_before_ms, MAX_OF(write->before_ms, kept_ms)));
    const uint32_t keep_runs = (uint32_t)MIN_OF(write->keep_runs + future_count, (int64_t)UINT32_MAX);
    return outcome ? outcome : prune_plan(database, write->job, write->before_ms, keep_runs, ret_task);
}

bool prune_is_done(const struct prune_task *task)
{
    return task->from_ms >= task->cut_ms;
}

// Finds the due time at which the next batch of about `count` items to delete ends. The boundary is chosen so
// that it does not split a record that covers several due times.
static int find_batch_end(struct database *database, const struct prune_task *task, int64_t count,
                          int64_t *ret_end_ms)
{
    static const char nth[] =
        "SELECT last FROM item WHERE job = ?1 AND last >= ?2 ORDER BY last LIMIT 1 OFFSET ?3";
    static const char straddling[] =
        "SELECT MIN(first) FROM ("
        "SELECT first FROM item WHERE job = ?1 AND last >= ?2 AND last <= ?2 + " SERIES_LONG_MS " UNION ALL "
        "SELECT first FROM item INDEXED BY item_long WHERE job = ?1 AND last - first > " SERIES_LONG_MS
        " AND last > ?2 + " SERIES_LONG_MS ")";
    int64_t end_ms = task->cut_ms, first_ms = task->cut_ms;
    int outcome = database_number(
        database, nth, SQL_VALUES(SQL_TEXT(task->job), SQL_NUMBER(task->from_ms), SQL_NUMBER(count)),
        &end_ms);
    end_ms = MIN_OF(end_ms, task->cut_ms);
    if (!outcome)
        outcome = database_number(database, straddling, SQL_VALUES(SQL_TEXT(task->job), SQL_NUMBER(end_ms)),
                                  &first_ms);
    *ret_end_ms = MIN_OF(end_ms, first_ms);
    return outcome;
}

// Deletes one batch of old history. Enlarges the batch if it would otherwise end inside a record that covers
// many due times.
int prune_step(struct database *database, struct prune_task *task)
{
    static const char batch[] =
        "SELECT ledger, position, run FROM item i WHERE job = ?1 AND last >= ?2 AND "
        "last < ?3 AND NOT " PINNED_ITEM("h.job = ?1 AND e.last >= ?2 AND e.last < ?3") " AND NOT " RAN_LATER
                                                                                        " AND " ENDED;
    int64_t end_ms = task->from_ms;
    int outcome = 0;
    for (int64_t count = BATCH_ITEM_COUNT; !outcome && end_ms <= task->from_ms; count *= 4) {
        outcome = find_batch_end(database, task, count, &end_ms);
        if (count > INT32_MAX)
            break;
    }
    if (outcome)
        return outcome;
    // A single record covers due times across the whole period, so nothing can be deleted
    if (end_ms <= task->from_ms) {
        task->from_ms = task->cut_ms;
        return 0;
    }
    outcome = drop_items(database, batch,
                         SQL_VALUES(SQL_TEXT(task->job), SQL_NUMBER(task->from_ms), SQL_NUMBER(end_ms),
                                    SQL_NUMBER(task->cut_ms)),
                         task->limit);
    if (!outcome)
        task->from_ms = end_ms;
    return outcome;
}

struct share {               // how much of the database one job takes up
    char job[NAME_JOB_SIZE]; // "" for output whose run has been deleted
    int64_t count;
};

struct shares {
    struct share *items; // owned
    size_t count, capacity;
};

// Lists the jobs that are at least half as large as the largest. `sql` selects (job, count, size) in
// descending order of size, from the `namespaces` ?1 (space_survey.h).
static int find_largest(struct database *database, const char *sql, const char *namespaces,
                        struct shares *out)
{
    int outcome;
    int64_t largest = 0;
    sqlite3_stmt *statement = database_prepare(database, sql, SQL_VALUES(SQL_TEXT(namespaces)));
    while (database_next(database, statement, &outcome)) {
        const char *job = (const char *)sqlite3_column_text(statement, 0);
        largest = MAX_OF(largest, sqlite3_column_int64(statement, 2));
        if (sqlite3_column_int64(statement, 2) * 2 < largest)
            continue;
        struct share *share = APPEND(out->items, out->count, out->capacity);
        snprintf(share->job, sizeof share->job, "%s", job ? job : "");
        share->count = sqlite3_column_int64(statement, 1);
    }
    return outcome;
}

// Selects the oldest eighth of the segments of these jobs, but at least `count_min`. Uses up the shares.
static int select_oldest_segments(struct database *database, struct shares *shares, int64_t count_min,
                                  struct references *out)
{
    static const char sql[] = "SELECT ledger, position, ifnull(" SCHEMA_JOB_OF_SEGMENT
                              ", '') FROM segment s ORDER BY ledger, position";
    int64_t total = 0;
    int outcome = 0;
    qsort(shares->items, shares->count, sizeof *shares->items, sorted_by_text);
    for (size_t i = 0; i < shares->count; i++) {
        total += shares->items[i].count;
        shares->items[i].count = MAX_OF(shares->items[i].count / 8, count_min);
    }
    sqlite3_stmt *row = database_prepare(database, sql, NULL);
    while ((int64_t)out->count < MAX_OF(total / 8, count_min) && database_next(database, row, &outcome)) {
        const unsigned char *job = sqlite3_column_text(row, 2);
        struct share *share =
            job ? sorted_lookup(SORTED(shares->items, shares->count, sorted_by_text), job) : NULL;
        if (share && share->count-- > 0)
            *APPEND(out->items, out->count, out->capacity) = (struct reference){
                .ledger = sqlite3_column_int64(row, 0), .position = sqlite3_column_int64(row, 1)};
    }
    sqlite3_reset(row);
    return outcome;
}

// Deletes the oldest output of the jobs with the most output, so that a verbose job does not displace quiet
// ones. Deletes an eighth at a time, because finding those jobs scans all segments. All one-off commands with
// bulk output count as one job, so that the newest, which may still have a reader, goes last.
static int drop_oldest_output(struct database *database, const char *namespaces, int64_t count_min,
                              size_t *ret_count)
{
    static const char largest[] =
        "WITH share (job, count, bytes, newest, is_bulk) AS (SELECT " SCHEMA_JOB_OF_SEGMENT
        ", COUNT(*), SUM(length(l.envelope)) + TOTAL(c.size), MAX(l.row), COUNT(c.size) FROM segment s "
        "JOIN ledger l ON l.row = s.ledger LEFT JOIN chunk c ON c.copy = -l.row AND s.position = 0 "
        "GROUP BY 1) SELECT job, count, SUM(bytes), MIN(newest) FROM share WHERE job IS NULL "
        "OR " SPACE_SURVEY_HAS("?1", "job") " GROUP BY iif(is_bulk AND " SCHEMA_IS_TRANSIENT
                                            ", '', job) ORDER BY 3 DESC";
    struct shares shares = {0};
    struct references segments = {0};
    int outcome = find_largest(database, largest, namespaces, &shares);
    if (!outcome && shares.count)
        outcome = select_oldest_segments(database, &shares, count_min, &segments);
    if (!outcome)
        outcome = drop_rows(database, "DELETE FROM segment WHERE ledger = ?1 AND position = ?2", &segments);
    *ret_count = segments.count;
    free(segments.items);
    free(shares.items);
    return outcome;
}

// Deletes the oldest eighth of a job's `count` items, and adds the number deleted to `*dropped`.
static int shorten(struct database *database, const struct share *share, size_t *dropped)
{
    static const char nth[] = "SELECT last FROM item WHERE job = ?1 ORDER BY last LIMIT 1 OFFSET ?2";
    struct prune_task task = {0};
    int64_t before_ms = 0, left = share->count;
    int outcome = database_number(database, nth,
                                  SQL_VALUES(SQL_TEXT(share->job), SQL_NUMBER(share->count / 8)), &before_ms);
    if (!outcome)
        outcome = prune_plan(database, share->job, before_ms, 0, &task);
    task.limit = HISTORY_BY_SIZE;
    while (!outcome && !prune_is_done(&task))
        outcome = prune_step(database, &task);
    if (!outcome)
        outcome = database_number(database, "SELECT COUNT(*) FROM item WHERE job = ?1",
                                  SQL_VALUES(SQL_TEXT(share->job)), &left);
    *dropped += (size_t)(share->count - left);
    return outcome;
}

static bool must_commit(struct database *database, const struct prune_progress *progress)
{
    return progress->change_max_bytes && database_changes_exceed(database, progress->change_max_bytes);
}

// Shortens the longest histories that have more than `long_count` items, so that a frequent job does not
// displace the runs of a daily one.
static int shorten_longest(struct database *database, const struct prune_progress *progress,
                           const char *namespaces, int64_t long_count, size_t *ret_count)
{
    static const char largest[] =
        "SELECT job, COUNT(*), COUNT(*) AS items FROM item GROUP BY job HAVING " SPACE_SURVEY_HAS(
            "?1", "job") " ORDER BY items DESC";
    struct shares shares = {0};
    int outcome = find_largest(database, largest, namespaces, &shares);
    for (size_t i = 0; !outcome && i < shares.count && shares.items[i].count > long_count; i++) {
        outcome = shorten(database, &shares.items[i], ret_count);
        if (*ret_count && must_commit(database, progress))
            break;
    }
    free(shares.items);
    return outcome;
}

static int drop_oldest_items(struct database *database, const struct prune_progress *progress,
                             const char *namespaces, int64_t count_max, size_t *ret_count)
{
    static const char sql[] =
        "SELECT" SERIES_COLUMNS "FROM item i WHERE " SPACE_SURVEY_HAS("?3", "i.job") " AND NOT " PINNED_ITEM(
            "TRUE") " AND " ENDED " AND (?2 AND " SCHEMA_IS_NO_CLAIM " OR NOT " IN_OPEN_BLOCK
                    ") ORDER BY ledger, position LIMIT ?1";
    AUTO_FREE struct series *listed = base_alloc(BATCH_COUNT, sizeof *listed);
    size_t count = 0;
    int outcome = 0;
    sqlite3_stmt *statement = database_prepare(
        database, sql,
        SQL_VALUES(SQL_NUMBER(count_max), SQL_NUMBER(progress->is_disk_full), SQL_TEXT(namespaces)));
    while (count < BATCH_COUNT && database_next(database, statement, &outcome))
        series_read(statement, &listed[count++]);
    sqlite3_reset(statement);
    size_t done = 0;
    for (; done < count && !outcome && !(done && must_commit(database, progress)); done++)
        outcome =
            drop_items(database, SERIES_ITEMS, SQL_VALUES(SERIES_VALUES(&listed[done])), HISTORY_BY_SIZE);
    *ret_count = done;
    return outcome;
}

// Deletes the tasks of the oldest finished chunks of batches, until those are at least `count_min`. The
// record of a chunk's whole run stays.
static int drop_oldest_tasks(struct database *database, const char *namespaces, int64_t count_min,
                             size_t *ret_count)
{
    static const char oldest[] =
        "SELECT job, cause, (SELECT COUNT(*) FROM item WHERE job = i.job AND cause = i.cause "
        "AND " SCHEMA_IS_NUMBERED_TASK ") AS tasks FROM item i WHERE target = x'' AND " SCHEMA_IS_NO_CLAIM
        " AND " SCHEMA_IS_TRANSIENT
        " AND " SPACE_SURVEY_HAS("?1", "job") " AND tasks > 0 ORDER BY ledger, position";
    static const char tasks[] =
        "SELECT ledger, position, run FROM item WHERE job = ?1 AND cause = ?2 AND " SCHEMA_IS_NUMBERED_TASK;
    struct chunk {
        char job[NAME_JOB_SIZE];
        struct hash cause;
    };
    AUTO_FREE struct chunk *chunks = base_alloc((size_t)count_min, sizeof *chunks);
    size_t count = 0;
    int64_t task_count = 0;
    int outcome = 0;
    sqlite3_stmt *row = database_prepare(database, oldest, SQL_VALUES(SQL_TEXT(namespaces)));
    while (task_count < count_min && database_next(database, row, &outcome)) {
        struct chunk *chunk = &chunks[count];
        snprintf(chunk->job, sizeof chunk->job, "%s", (const char *)sqlite3_column_text(row, 0));
        if (!database_column_id(row, 1, chunk->cause.b, sizeof chunk->cause.b))
            continue;
        task_count += sqlite3_column_int64(row, 2);
        count++;
    }
    sqlite3_reset(row);
    for (size_t i = 0; i < count && !outcome; i++)
        outcome = drop_items(database, tasks, SQL_VALUES(SQL_TEXT(chunks[i].job), SQL_HASH(chunks[i].cause)),
                             HISTORY_BY_SIZE);
    *ret_count = (size_t)task_count;
    return outcome;
}

static int used_bytes(struct database *database, uint64_t *ret_used, uint64_t *ret_free)
{
    int64_t pages = 0, free_pages = 0;
    int outcome = database_number(database, "PRAGMA page_count", NULL, &pages);
    if (!outcome)
        outcome = database_number(database, "PRAGMA freelist_count", NULL, &free_pages);
    *ret_used = (uint64_t)(pages - free_pages) * DATABASE_PAGE_SIZE;
    *ret_free = (uint64_t)free_pages * DATABASE_PAGE_SIZE;
    return outcome;
}

// Measures what counts towards the size limit.
static int stored_bytes(struct database *database, uint64_t *ret_bytes)
{
    uint64_t used = 0, unused = 0;
    int64_t bulk_bytes = 0;
    int outcome = used_bytes(database, &used, &unused);
    if (!outcome)
        outcome = database_number(database, "SELECT " BULK_OUTPUT_SIZE, NULL, &bulk_bytes);
    *ret_bytes = used + (uint64_t)bulk_bytes;
    return outcome;
}

// Deletes one batch of whatever fills these namespaces. Leaves `*count` at 0 if nothing can be deleted.
static int drop_batch(struct database *database, const struct prune_progress *progress,
                      const struct space_survey_part *part, size_t *count)
{
    const int64_t batch_count =
        (int64_t)MIN_OF(part->prunable_bytes / BATCH_SHARE_BYTES + 1, (uint64_t)BATCH_COUNT);
    const char *const namespaces = part->namespaces;
    int outcome = 0;
    // Output goes first only if it is what fills the database.
    const bool is_history = part->output_bytes < part->prunable_bytes / 3;
    if (is_history && progress->has_many_tasks)
        outcome = drop_oldest_tasks(database, namespaces, batch_count, count);
    if (!outcome && !*count && is_history)
        outcome = shorten_longest(database, progress, namespaces, 2 * batch_count, count);
    if (!outcome && !*count && part->output_bytes < part->prunable_bytes / 8)
        outcome = drop_oldest_items(database, progress, namespaces, batch_count, count);
    if (!outcome && !*count)
        outcome = drop_oldest_output(database, namespaces, (batch_count + 7) / 8, count);
    if (!outcome && !*count)
        outcome = drop_oldest_items(database, progress, namespaces, batch_count, count);
    return outcome;
}

// Deletes one batch from the largest namespaces, or from any if those have only open claims. A survey reads
// the whole history, so it serves until a sixteenth of those namespaces' space has been freed.
static int drop_largest(struct database *database, struct prune_progress *progress, uint64_t used,
                        size_t *count)
{
    struct space_survey *survey = &progress->survey;
    int outcome = 0;
    if (progress->freed_bytes >= survey->largest.prunable_bytes / 16) {
        outcome = space_survey_take(survey, database, used);
        progress->freed_bytes = 0;
    }
    // If 3/4 must stay, deleting the rest would erase the other jobs' history and gain little. That also
    // holds below.
    if (outcome || survey->all.prunable_bytes < used / 4)
        return outcome;
    outcome = drop_batch(database, progress, &survey->largest, count);
    if (!outcome && !*count && survey->all.prunable_bytes - survey->largest.prunable_bytes >= used / 4)
        outcome = drop_batch(database, progress, &survey->all, count);
    return outcome;
}

// Estimates the space of the records that are not history, and that no pruning frees. Their pages may be half
// empty. What exceeds the spare space is left out, so that the history gives way before the disk is full.
// The audit log beyond its first part counts too, so that a key that fills its share pushes out no runs.
static int measure_shared(struct database *database, const struct prune_progress *progress,
                          uint64_t *ret_bytes)
{
    int64_t bytes = 0;
    const int outcome = database_number(database,
                                        "SELECT TOTAL(2 * length(envelope) + 128) + " DELIVERY_TABLE_SIZE
                                        " + " CONTENT_TABLE_SIZE
                                        " + (SELECT max(TOTAL(size) - ?1, 0) FROM audit_share) FROM record",
                                        SQL_VALUES(SQL_NUMBER(database->audit_bytes)), &bytes);
    *ret_bytes = MIN_OF((uint64_t)bytes, progress->spare_bytes);
    return outcome;
}

// If the history is above 7/8 of its size limit, deletes data until it is down to 3/4, one
// slice per call. This function runs again before another 1/8 has been written (COMMIT_SWEEP_PART), so the
// history stays within the limit.
static int enforce_size_limit(struct database *database, struct prune_progress *progress,
                              uint64_t size_max_bytes, uint64_t *dropped)
{
    static const char many_tasks[] = "SELECT 4 * SUM(" SCHEMA_IS_TRANSIENT ") > COUNT(*) FROM item";
    uint64_t used = 0;
    int outcome = stored_bytes(database, &used);
    uint64_t shared = 0;
    if (!outcome && used > size_max_bytes / 4 * 3)
        outcome = measure_shared(database, progress, &shared);
    used -= MIN_OF(used, shared);
    if (!outcome && !progress->is_unfinished && used > size_max_bytes / 8 * 7) {
        int64_t has_many_tasks = 0;
        outcome = database_number(database, many_tasks, NULL, &has_many_tasks);
        progress->is_unfinished = true;
        progress->has_many_tasks = has_many_tasks;
    }
    const uint64_t slice_end = *dropped + SLICE_COUNT;
    for (size_t batch_count = 0; !outcome && progress->is_unfinished; batch_count++) {
        if ((*dropped >= slice_end || batch_count >= SLICE_BATCH_COUNT) && used <= size_max_bytes / 16 * 15)
            break;
        const uint64_t used_before = used;
        size_t count = 0;
        outcome = drop_largest(database, progress, used, &count);
        if (!outcome)
            outcome = stored_bytes(database, &used);
        used -= MIN_OF(used, shared);
        progress->freed_bytes += used_before - MIN_OF(used_before, used);
        *dropped += count;
        progress->is_unfinished = !outcome && count && used > size_max_bytes / 4 * 3;
        if (must_commit(database, progress))
            break;
    }
    if (!progress->is_unfinished) {
        progress->stuck_bytes = used > size_max_bytes / 8 * 7 ? used : 0;
        space_survey_deinit(&progress->survey);
    }
    progress->is_urgent = progress->is_unfinished && used > size_max_bytes / 16 * 15;
    return outcome;
}

// Shrinks the file only when a third of it is free. Free pages are reused anyway, and moving pages wears
// flash storage.
static int shrink(struct database *database)
{
    const uint64_t min_bytes = 256 * (uint64_t)DATABASE_PAGE_SIZE;
    uint64_t used = 0, unused = 0;
    int outcome = used_bytes(database, &used, &unused);
    while (!outcome && unused >= used / 2 && unused >= min_bytes) {
        outcome = database_run(database, "PRAGMA incremental_vacuum(256)", NULL);
        if (!outcome)
            outcome = used_bytes(database, &used, &unused);
    }
    return outcome;
}

#define OF_FORGOTTEN_JOBS                                                                                    \
    " AS p WHERE NOT EXISTS (SELECT 1 FROM item WHERE job = p.job) AND NOT EXISTS (SELECT 1 FROM cursor "    \
    "WHERE job = p.job) AND last < (SELECT MIN(last) FROM item) - 365 * 86400000"

static int drop_obsolete(struct database *database, uint64_t size_max_bytes)
{
    static const char event_log[] =
        "DELETE FROM event_log WHERE "
        "stamp < (SELECT MIN(stamp) FROM (SELECT stamp FROM event_log ORDER BY row DESC LIMIT 100)) - ?1";
    // The namespace with the most entries loses its oldest. The entries about nodes count as one more.
    static const char surplus[] =
        "DELETE FROM event_log WHERE row IN (SELECT row FROM (SELECT row, ROW_NUMBER() OVER (PARTITION BY "
        "substr(job, 1, instr(job, '/')) ORDER BY row DESC) AS place FROM event_log WHERE (SELECT COUNT(*) "
        "FROM event_log) > ?1) ORDER BY place, row DESC LIMIT -1 OFFSET ?1)";
    const int64_t age = (int64_t)PRUNE_EVENT_LOG_DAYS * 24 * 3600 * 1000 << 16; // in stamp units
    // The cursors of a replaced schedule, once they lie 35 days before the end of the job's deleted history
    static const char replaced[] =
        "DELETE FROM cursor AS c WHERE decided < (SELECT last FROM pruned WHERE job = c.job) - 35 * 86400000 "
        "AND EXISTS (SELECT 1 FROM cursor WHERE job = c.job AND (incarnation, version) > (c.incarnation, "
        "c.version))";
    // Rows whose outcome never reached this node, for example because it is no longer a replica of their job
    static const char backlog[] = "DELETE FROM backlog WHERE until < (SELECT last FROM item ORDER BY last "
                                  "DESC LIMIT 1 OFFSET 100) - 86400000";
    int outcome = database_run(database, replaced, NULL);
    if (!outcome)
        outcome = database_run(database, backlog, NULL);
    if (!outcome)
        outcome = database_run(database, SCHEMA_DROP_OLD_CURSORS, NULL);
    if (!outcome)
        outcome = database_run(database, "DELETE FROM pruned" OF_FORGOTTEN_JOBS, NULL);
    if (!outcome)
        outcome = database_run(database, "DELETE FROM omitted" OF_FORGOTTEN_JOBS, NULL);
    if (!outcome)
        outcome = database_run(database, event_log, SQL_VALUES(SQL_NUMBER(age)));
    if (outcome)
        return outcome;
    const uint64_t count_max =
        MIN_OF(size_max_bytes / EVENT_LOG_SHARE_BYTES, (uint64_t)PRUNE_EVENT_LOG_COUNT_MAX);
    return database_run(database, surplus, SQL_VALUES(SQL_NUMBER(count_max)));
}

int prune_sweep(struct database *database, struct prune_progress *progress, uint64_t size_max_bytes,
                uint64_t *dropped)
{
    int outcome = progress->is_unfinished ? 0 : drop_obsolete(database, size_max_bytes);
    if (!outcome && !progress->is_unfinished)
        outcome = delivery_table_limit_ids(database, size_max_bytes, dropped);
    if (!outcome)
        outcome = enforce_size_limit(database, progress, size_max_bytes, dropped);
    return outcome ? outcome : shrink(database);
}
