// test_store_size.c - tests of what is deleted when the history reaches --store-size.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "node/io/store/prune_storage.h"
#include "node/io/store/query_lookup.h"
#include "proto/base/time_units.h"
#include "proto/record/spread_settings.h"
#include "tests/unit/support/store/support_store.h"

static struct support_store *const fixture = &support_store_fixture;

static void open_with_one_megabyte(void)
{
    support_store_close(fixture);
    fixture->options.size_max_bytes = 1024 * 1024;
    support_store_open(fixture);
}

static uint64_t incompressible(uint64_t *state, char *out, size_t size)
{
    for (size_t i = 0; i + 8 <= size; i += 8) {
        uint64_t number = support_random(state);
        memcpy(out + i, &number, 8);
    }
    return *state;
}

static void put_segment_of_size(uint64_t *state, const struct run_id *run, uint32_t index, size_t size)
{
    static char data[LIMIT_LOG_SEGMENT_SIZE_MAX];
    incompressible(state, data, size);
    struct ledger_segment segment = {.run = *run, .index = index, .stream = 1, .data = bytes_of(data, size)};
    segment.hash = ledger_segment_hash(&segment);
    struct buffer body = {0};
    ledger_segments_encode(&segment, 1, &body);
    support_store_sign(fixture, 1, ENVELOPE_SEGMENT, &body);
}

static void put_random_segment_of(uint64_t *state, const struct run_id *run, uint32_t index)
{
    put_segment_of_size(state, run, index, LIMIT_LOG_SEGMENT_SIZE_MAX);
}

static void put_random_segment(uint64_t *state, uint32_t index)
{
    put_random_segment_of(state, &(struct run_id){.b = {3}}, index);
}

static void verbose_job_does_not_evict_output_of_quiet_job(void **state)
{
    (void)state;
    struct support_rows rows;
    uint64_t random = 1;
    open_with_one_megabyte();
    struct ledger_occurrence rare = support_due("rare", SUPPORT_WALL_MS);
    struct ledger_result result = support_result(&rare, LEDGER_OK);
    support_store_result(fixture, &result);
    put_random_segment_of(&random, &result.run, 0);
    for (uint32_t index = 0; index < 256; index++) { // 4 MiB
        struct ledger_occurrence due = support_due("talks", SUPPORT_WALL_MS + 1 + index);
        struct ledger_result verbose = support_result(&due, LEDGER_OK);
        support_store_result(fixture, &verbose);
        put_random_segment_of(&random, &verbose.run, 0);
    }
    support_store_settle(fixture);
    struct effect_query query = {.query = 1, .kind = EFFECT_QUERY_SEGMENTS, .run = result.run};
    support_store_query(fixture, &query, &rows);
    support_rows_deinit(&rows);
    put_random_segment(&random, 0); // once this write is committed, the earlier sweep has finished
    support_store_settle(fixture);
    support_store_query(fixture, &query, &rows);
    assert_int_equal(rows.count, 1);
    assert_true(fixture->space.dropped_count > 100);
    support_rows_deinit(&rows);
}

static void oldest_output_is_deleted_at_the_size_limit(void **state)
{
    (void)state;
    struct support_rows rows;
    struct stat status;
    uint64_t random = 1;
    open_with_one_megabyte();
    for (uint32_t index = 0; index < 256; index++) // 4 MiB
        put_random_segment(&random, index);
    support_store_settle(fixture);
    struct effect_query query = {.query = 1, .kind = EFFECT_QUERY_SEGMENTS, .run = {.b = {3}}};
    support_store_query(fixture, &query, &rows);
    support_rows_deinit(&rows);
    put_random_segment(&random, 256);
    support_store_settle(fixture);
    // All committed segments but the last have been through a sweep
    support_store_query(fixture, &query, &rows);
    assert_true(rows.count > 20 && rows.count < 80);
    assert_int_equal(rows.rows[rows.count - 1].is.segment.index, 256);
    assert_int_equal(fixture->space.dropped_count + rows.count, 257);
    support_rows_deinit(&rows);
    support_store_close(fixture);
    assert_int_equal(stat(fixture->path, &status), 0);
    assert_true(status.st_size < 3 * 1024 * 1024);
    support_store_open(fixture);
}

static struct run_id put_run(const char *namespace_name, uint32_t job, int64_t due_ms)
{
    struct ledger_occurrence due = support_due("", due_ms);
    snprintf(due.job, sizeof due.job, "%s/job%u", namespace_name, job);
    struct ledger_result result = support_result(&due, LEDGER_OK);
    support_store_result(fixture, &result);
    return result.run;
}

// Returns the number of rows, once the sweep after the earlier writes has finished.
static size_t count_after_sweep(const struct effect_query *query)
{
    struct support_rows rows;
    support_store_settle(fixture);
    put_run("other", 0, SUPPORT_WALL_MS);
    support_store_settle(fixture);
    support_store_query(fixture, query, &rows);
    const size_t count = rows.count;
    support_rows_deinit(&rows);
    return count;
}

static void many_small_jobs_do_not_evict_output_of_another_namespace(void **state)
{
    (void)state;
    uint64_t random = 1;
    open_with_one_megabyte();
    const struct run_id backup = put_run("main", 0, SUPPORT_WALL_MS);
    for (uint32_t index = 0; index < 8; index++)
        put_random_segment_of(&random, &backup, index);
    for (uint32_t job = 0; job < 256; job++) { // 4 MiB
        const struct run_id run = put_run("lab", job, SUPPORT_WALL_MS + 1 + job);
        put_random_segment_of(&random, &run, 0);
    }
    const struct effect_query query = {.query = 1, .kind = EFFECT_QUERY_SEGMENTS, .run = backup};
    assert_int_equal(count_after_sweep(&query), 8);
    assert_true(fixture->space.dropped_count > 100);
}

static void many_small_jobs_do_not_evict_runs_of_another_namespace(void **state)
{
    (void)state;
    open_with_one_megabyte();
    for (int64_t day = 0; day < 200; day++)
        put_run("main", 0, SUPPORT_WALL_MS + day);
    for (uint32_t job = 0; job < 4000; job++)
        put_run("lab", job, SUPPORT_WALL_MS + 1000 + job);
    const struct effect_query query = {
        .query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/job0", .limit = 1000};
    assert_int_equal(count_after_sweep(&query), 200);
    assert_true(fixture->space.dropped_count > 1000);
}

// `main` has 30% of the store, most of it runs. It is the smaller namespace, although it has the largest job.
static void smaller_namespace_keeps_its_largest_job(void **state)
{
    (void)state;
    uint64_t random = 1;
    open_with_one_megabyte();
    const struct run_id backup = put_run("main", 0, SUPPORT_WALL_MS);
    for (uint32_t index = 0; index < 3; index++)
        put_random_segment_of(&random, &backup, index);
    for (int64_t day = 1; day < 350; day++)
        put_run("main", 1, SUPPORT_WALL_MS + day);
    for (uint32_t job = 0; job < 400; job++) {
        const struct run_id run = put_run("lab", job % 200, SUPPORT_WALL_MS + 1000 + job);
        put_segment_of_size(&random, &run, 0, 3000);
        support_store_settle(fixture);
    }
    const struct effect_query query = {.query = 1, .kind = EFFECT_QUERY_SEGMENTS, .run = backup};
    assert_int_equal(count_after_sweep(&query), 3);
    assert_true(fixture->space.dropped_count > 100);
}

static size_t count_segments(struct run_id run)
{
    return count_after_sweep(&(struct effect_query){.query = 1, .kind = EFFECT_QUERY_SEGMENTS, .run = run});
}

static void equal_jobs_lose_only_the_oldest_output(void **state)
{
    (void)state;
    static struct run_id runs[1000];
    uint64_t random = 1;
    uint32_t count = 0;
    open_with_one_megabyte();
    for (; !fixture->space.dropped_count; count++) {
        assert_true(count < COUNT_OF(runs));
        runs[count] = put_run("lab", count, SUPPORT_WALL_MS + count);
        put_segment_of_size(&random, &runs[count], 0, 3000);
        support_store_settle(fixture);
    }
    assert_int_equal(count_segments(runs[0]), 0);
    assert_int_equal(count_segments(runs[count * 2 / 3]), 1);
}

static void namespace_full_of_runs_keeps_its_little_output(void **state)
{
    (void)state;
    uint64_t random = 1;
    open_with_one_megabyte();
    for (uint32_t job = 0; job < 12; job++) {
        const struct run_id run = put_run("lab", job, SUPPORT_WALL_MS);
        put_random_segment_of(&random, &run, 0);
    }
    struct run_id backup = {{0}};
    for (uint32_t job = 0; job < 4000 && !fixture->space.dropped_count; job++) {
        const struct run_id run = put_run("main", job, SUPPORT_WALL_MS + job);
        if (job == 1000) {
            backup = run;
            put_segment_of_size(&random, &backup, 0, 24);
        }
        if (job % 16 == 0)
            support_store_settle(fixture);
    }
    assert_true(fixture->space.dropped_count > 0);
    assert_int_equal(count_segments(backup), 1);
}

static void put_large_result(uint32_t job, int64_t due_ms)
{
    static char values[3900] = "v=";
    memset(values + 2, 'x', sizeof values - 3);
    struct ledger_occurrence due = support_due("", due_ms);
    snprintf(due.job, sizeof due.job, "lab/values%u", job);
    struct ledger_result result = support_result(&due, LEDGER_OK);
    result.values = bytes_of_text(values);
    support_store_result(fixture, &result);
}

static void large_results_count_by_their_size(void **state)
{
    (void)state;
    open_with_one_megabyte();
    for (int64_t day = 0; day < 500; day++)
        put_run("main", 0, SUPPORT_WALL_MS + day);
    for (int64_t day = 0; day < 400; day++)
        put_large_result(0, SUPPORT_WALL_MS + day);
    const struct effect_query query = {
        .query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/job0", .limit = 1000};
    assert_int_equal(count_after_sweep(&query), 500);
    assert_true(fixture->space.dropped_count > 100);
}

static void put_pinned_run(uint32_t number)
{
    struct buffer body = {0};
    struct ledger_occurrence request = {.job = "lab/often", .incarnation = 1, .schedule_version = 1};
    buffer_add_u32(&body, number);
    request.cause = support_store_sign(fixture, 1, ENVELOPE_RUN_REQUEST, &body);
    struct ledger_result result = support_result(&request, LEDGER_OK);
    result.started_ms = result.ended_ms = SUPPORT_WALL_MS + 1000 + number;
    support_store_result(fixture, &result);
}

static void runs_that_must_stay_do_not_shield_the_others_of_their_namespace(void **state)
{
    (void)state;
    open_with_one_megabyte();
    for (int64_t day = 0; day < 100; day++)
        put_run("main", 0, SUPPORT_WALL_MS + day);
    for (uint32_t number = 0; number < 900; number++)
        put_pinned_run(number);
    for (uint32_t number = 0; number < 290; number++) {
        put_large_result(number % 20, SUPPORT_WALL_MS + 2000 + number);
        support_store_settle(fixture);
    }
    const struct effect_query query = {
        .query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/job0", .limit = 1000};
    assert_int_equal(count_after_sweep(&query), 100);
    assert_true(fixture->space.dropped_count > 100);
}

// Outcomes stay while the block of claims that covers them is open.
static void open_blocks_do_not_evict_a_small_namespace(void **state)
{
    (void)state;
    open_with_one_megabyte();
    for (int64_t day = 0; day < 100; day++)
        put_run("main", 0, SUPPORT_WALL_MS + day);
    for (uint32_t job = 0; job < 30; job++) {
        struct ledger_occurrence due = support_due("", SUPPORT_WALL_MS + 2000);
        snprintf(due.job, sizeof due.job, "lab/values%u", job);
        struct ledger_claim claim = support_claim(&due);
        claim.count = 20;
        claim.step_ms = 1000;
        support_store_claim(fixture, &claim);
        for (int64_t second = 0; second < 10; second++)
            put_large_result(job, due.due_ms + 1000 * second);
        support_store_settle(fixture);
    }
    const struct effect_query query = {
        .query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/job0", .limit = 1000};
    assert_int_equal(count_after_sweep(&query), 100);
    assert_true(fixture->space.stuck_bytes > 0);
}

static int64_t count_steps(const struct database *database)
{
    int64_t step_count = 0;
    for (sqlite3_stmt *used = NULL; (used = sqlite3_next_stmt(database->connection, used));)
        step_count += sqlite3_stmt_status(used, SQLITE_STMTSTATUS_VM_STEP, false);
    return step_count;
}

static bool count_row(void *count, const struct event_row *row, struct decoded_record *record)
{
    (void)row;
    (void)record;
    ++*(size_t *)count;
    return true;
}

// Returns how many steps SQLite makes to prune a quarter of the closed store.
static int64_t count_steps_of_pruning(void)
{
    CLEANUP(database_deinit) struct database database = {0};
    struct prune_progress progress = {0};
    int64_t page_count = 0;
    uint64_t dropped = 0;
    assert_int_equal(database_open(&database, fixture->path, &fixture->options), 0);
    assert_int_equal(database_number(&database, "PRAGMA page_count", NULL, &page_count), 0);
    assert_int_equal(database_begin(&database), 0);
    do
        assert_int_equal(
            prune_sweep(&database, &progress, (uint64_t)page_count * DATABASE_PAGE_SIZE, &dropped), 0);
    while (progress.is_unfinished);
    assert_true(dropped > 500);
    return count_steps(&database);
}

static void busy_namespace_evicts_only_its_own_log_entries(void **state)
{
    (void)state;
    for (uint64_t i = 0; i < 1500; i++) {
        struct effect_write write = {.kind = EFFECT_WRITE_EVENT_LOG, .log_entry = {.what = "x"}};
        strcpy(write.log_entry.job, i == 0 ? "" : i == 1 ? "main/quiet" : "lab/busy");
        write.log_entry.stamp = ((uint64_t)SUPPORT_WALL_MS + i) << 16;
        support_store_write(fixture, &write);
    }
    support_store_settle(fixture);
    support_store_close(fixture);
    struct database database = {0};
    int64_t others = 0, all = 0;
    assert_int_equal(database_open(&database, fixture->path, &fixture->options), 0);
    assert_int_equal(database_begin(&database), 0);
    assert_int_equal(prune_sweep(&database, &(struct prune_progress){0}, 2048 * 1000, &(uint64_t){0}), 0);
    assert_int_equal(database_number(&database, "SELECT COUNT(*) FROM event_log", NULL, &all), 0);
    assert_int_equal(
        database_number(&database, "SELECT COUNT(*) FROM event_log WHERE job != 'lab/busy'", NULL, &others),
        0);
    database_deinit(&database);
    support_store_open(fixture);
    assert_int_equal(all, 1000);
    assert_int_equal(others, 2);
}

static void small_batches_are_not_pruned_one_scan_each(void **state)
{
    (void)state;
    for (uint32_t batch = 0; batch < 2000; batch++) {
        struct ledger_occurrence request = {.incarnation = 1, .schedule_version = 1, .cause = {{1}}};
        snprintf(request.job, sizeof request.job, "lab/b.%08x.tmp999999", batch);
        for (uint16_t task = 0; task < 2; task++) {
            request.target = spread_target((struct spread_task){task, task});
            struct ledger_result result = support_result(&request, LEDGER_OK);
            result.started_ms = result.ended_ms = SUPPORT_WALL_MS;
            support_store_result(fixture, &result);
        }
    }
    support_store_settle(fixture);
    support_store_close(fixture);
    const int64_t step_count = count_steps_of_pruning();
    support_store_open(fixture);
    assert_in_range(step_count, 1, 10 * 1000 * 1000);
}

// The survey must not compare each task with all others of its request.
static void large_batches_are_surveyed_in_linear_time(void **state)
{
    (void)state;
    for (uint32_t batch = 0; batch < 4; batch++) {
        struct ledger_occurrence request = {.incarnation = 1, .schedule_version = 1, .cause = {{1}}};
        snprintf(request.job, sizeof request.job, "lab/b.%08x.tmp999999", batch);
        for (uint16_t task = 0; task <= 1000; task++) {
            request.target = spread_target((struct spread_task){task, task ? 1000 : 0});
            struct ledger_result result = support_result(&request, LEDGER_OK);
            result.started_ms = result.ended_ms = SUPPORT_WALL_MS;
            support_store_result(fixture, &result);
        }
    }
    support_store_settle(fixture);
    support_store_close(fixture);
    const int64_t step_count = count_steps_of_pruning();
    support_store_open(fixture);
    assert_in_range(step_count, 1, 10 * 1000 * 1000);
}

enum { CLAIM_COUNT = 4096 };
enum crowd { OF_TASKS, OF_CAUSES, OF_ONE_RUN };

// Writes open claims for the same moment, which is not recent.
static void put_open_claims(enum crowd crowd)
{
    for (uint16_t number = 1; number <= CLAIM_COUNT;) {
        struct ledger_claim claims[32];
        struct buffer body = {0};
        for (size_t i = 0; i < COUNT_OF(claims); i++, number++) {
            struct ledger_occurrence run =
                support_due("p", crowd == OF_CAUSES ? 0 : SUPPORT_WALL_MS - DAY_MS);
            if (crowd == OF_TASKS)
                run.target = spread_target((struct spread_task){number, CLAIM_COUNT});
            if (crowd == OF_CAUSES)
                memcpy(run.cause.b, &number, sizeof number);
            claims[i] = support_claim(&run);
            claims[i].run = support_run(&run, number);
            claims[i].at_ms = SUPPORT_WALL_MS - DAY_MS;
        }
        ledger_claims_encode(claims, COUNT_OF(claims), &body);
        support_store_sign(fixture, 1, ENVELOPE_CLAIM, &body);
    }
    support_store_crowd(fixture, SUPPORT_WALL_MS);
    support_store_settle(fixture);
}

static void search_open_claims(enum crowd crowd)
{
    struct database database = {0};
    size_t found_count = 0, loaded_count = 0;
    bool has_more = false, is_partial = false;
    put_open_claims(crowd);
    support_store_close(fixture);
    assert_int_equal(database_open(&database, fixture->path, &fixture->options), 0);
    const int searched =
                  lookup_query(&database, &(struct effect_query){.kind = EFFECT_QUERY_OPEN, .job = "main/p"},
                               &(struct result_set_sink){count_row, &found_count}, &has_more),
              loaded = lookup_load(&database, SUPPORT_WALL_MS,
                                   &(struct result_set_sink){count_row, &loaded_count}, &is_partial);
    const int64_t step_count = count_steps(&database);
    database_deinit(&database);
    support_store_open(fixture);
    const bool is_hostile = crowd == OF_ONE_RUN;
    assert_int_equal(searched, is_hostile ? STORE_TOO_COSTLY : 0);
    assert_int_equal(found_count, is_hostile ? 0 : CLAIM_COUNT);
    assert_true(loaded == 0 && is_partial == is_hostile);
    assert_int_equal(loaded_count, SUPPORT_CROWD + found_count);
    assert_in_range(step_count, 1, (is_hostile ? 10000 : 2000) * CLAIM_COUNT);
}

static void open_tasks_of_one_run_are_found_in_linear_time(void **state)
{
    (void)state;
    search_open_claims(OF_TASKS);
}

static void open_runs_of_one_moment_are_found_in_linear_time(void **state)
{
    (void)state;
    search_open_claims(OF_CAUSES);
}

static void a_pile_of_claims_stalls_neither_a_search_nor_the_start(void **state)
{
    (void)state;
    search_open_claims(OF_ONE_RUN);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_store_set_up, support_store_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(verbose_job_does_not_evict_output_of_quiet_job),
        TEST(oldest_output_is_deleted_at_the_size_limit),
        TEST(many_small_jobs_do_not_evict_output_of_another_namespace),
        TEST(many_small_jobs_do_not_evict_runs_of_another_namespace),
        TEST(equal_jobs_lose_only_the_oldest_output),
        TEST(namespace_full_of_runs_keeps_its_little_output),
        TEST(large_results_count_by_their_size),
        TEST(smaller_namespace_keeps_its_largest_job),
        TEST(open_blocks_do_not_evict_a_small_namespace),
        TEST(runs_that_must_stay_do_not_shield_the_others_of_their_namespace),
        TEST(busy_namespace_evicts_only_its_own_log_entries),
        TEST(small_batches_are_not_pruned_one_scan_each),
        TEST(open_tasks_of_one_run_are_found_in_linear_time),
        TEST(open_runs_of_one_moment_are_found_in_linear_time),
        TEST(a_pile_of_claims_stalls_neither_a_search_nor_the_start),
        TEST(large_batches_are_surveyed_in_linear_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
