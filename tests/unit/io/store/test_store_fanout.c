// test_store_fanout.c - a fan-out run and its tasks count as one due time, for query limits and pruning.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/io/store/series.h"
#include "node/io/store/signer_flood_quota.h"
#include "node/ledger/history_page.h"
#include "proto/record/spread_settings.h"
#include "tests/unit/support/store/support_store.h"

#define MINUTE_MS 60000LL

static struct support_store *const fixture = &support_store_fixture;

// Writes the results of a manual run of job "p", one per target, a minute apart. A zero target is the fan-out
// run itself.
static void put_tasks(uint8_t number, const struct node_id *targets, size_t count)
{
    struct ledger_occurrence request = support_due("p", 0);
    request.cause = (struct hash){.b = {number}};
    for (size_t i = 0; i < count; i++) {
        request.target = targets[i];
        struct ledger_result result = support_result(&request, LEDGER_OK);
        result.started_ms = result.ended_ms = SUPPORT_WALL_MS + (10 * number + (int64_t)i) * MINUTE_MS;
        support_store_result(fixture, &result);
    }
}

static size_t count_newest(uint32_t limit)
{
    struct support_rows rows;
    const struct effect_query query = {
        .query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/p", .limit = limit};
    support_store_query(fixture, &query, &rows);
    size_t count = rows.count;
    support_rows_deinit(&rows);
    return count;
}

static void tasks_of_a_run_count_as_one_due_time(void **state)
{
    (void)state;
    const struct node_id rolled[] = {{{0}}, {{1}}, {{2}}, {{3}}},
                         shards[] = {{{0}},
                                     spread_target((struct spread_task){1, 2}),
                                     spread_target((struct spread_task){2, 2})};
    put_tasks(1, shards, 3);
    put_tasks(2, rolled, 4);
    put_tasks(3, shards, 3);
    assert_int_equal(count_newest(1), 3);
    assert_int_equal(count_newest(2), 7);
    support_store_write(fixture,
                        &(struct effect_write){.kind = EFFECT_WRITE_RETAIN, .job = "main/p", .keep_runs = 2});
    support_store_settle(fixture);
    assert_int_equal(count_newest(100), 7);
    put_tasks(4, rolled + 1, 3); // a run on every node has records only of its tasks
    assert_int_equal(count_newest(1), 3);
    assert_int_equal(count_newest(2), 6);
}

enum { CHUNK_TASK_COUNT = 100 };

static void put_shards(const char *name, uint8_t number, bool is_finished)
{
    struct ledger_occurrence request = support_due(name, 0);
    request.cause = (struct hash){.b = {number}};
    for (uint16_t task = is_finished ? 0 : 1; task <= CHUNK_TASK_COUNT; task++) {
        request.target = spread_target((struct spread_task){task, task ? CHUNK_TASK_COUNT : 0});
        struct ledger_result result = support_result(&request, LEDGER_OK);
        result.started_ms = result.ended_ms = SUPPORT_WALL_MS + 100 * MINUTE_MS;
        support_store_result(fixture, &result);
    }
    support_store_settle(fixture);
}

static void put_chunk(uint8_t number, bool is_finished)
{
    char name[32];
    snprintf(name, sizeof name, "b.%08x.tmp999999", number);
    put_shards(name, number, is_finished);
}

static size_t count_of(const char *job)
{
    struct support_rows rows;
    support_store_query(
        fixture, &(struct effect_query){.query = 1, .kind = EFFECT_QUERY_RUNS, .job = job, .limit = 1000},
        &rows);
    const size_t count = rows.count;
    support_rows_deinit(&rows);
    return count;
}

static void finished_batches_displace_only_their_own_tasks(void **state)
{
    (void)state;
    support_store_close(fixture);
    fixture->options.size_max_bytes = 768 * 1024;
    support_store_open(fixture);
    put_tasks(1, &(struct node_id){{0}}, 1);
    for (uint8_t number = 2; number < 22; number++)
        put_chunk(number, number > 2);
    assert_int_equal(count_of("main/p"), 1);
    assert_int_equal(count_of("main/b.00000002.tmp999999"), CHUNK_TASK_COUNT);
    assert_int_equal(count_of("main/b.00000003.tmp999999"), 1);
}

static void tasks_of_a_successful_chunk_are_not_loaded(void **state)
{
    (void)state;
    struct support_rows rows;
    put_chunk(1, true);
    put_chunk(2, false);
    support_store_reload(fixture, &rows);
    assert_int_equal(support_rows_count(&rows, EVENT_ROW_RESULT), 1 + CHUNK_TASK_COUNT);
    support_rows_deinit(&rows);
}

static void a_job_with_tmp_in_its_name_is_no_chunk(void **state)
{
    (void)state;
    struct support_rows rows;
    put_shards("cache.tmp1", 1, true);
    support_store_reload(fixture, &rows);
    assert_int_equal(support_rows_count(&rows, EVENT_ROW_RESULT), 1 + CHUNK_TASK_COUNT);
    support_rows_deinit(&rows);
}

static void runs_that_must_stay_displace_no_other_history(void **state)
{
    (void)state;
    support_store_close(fixture);
    fixture->options.size_max_bytes = 256 * 1024;
    support_store_open(fixture);
    put_tasks(1, &(struct node_id){{0}}, 1);
    for (uint32_t i = 0; i < 500; i++) {
        struct buffer body = {0};
        struct ledger_occurrence request = support_due("often", 0);
        buffer_add_u32(&body, i);
        request.cause = support_store_sign(fixture, 1, ENVELOPE_RUN_REQUEST, &body);
        struct ledger_result result = support_result(&request, LEDGER_OK);
        result.started_ms = result.ended_ms = SUPPORT_WALL_MS + (100 + i) * MINUTE_MS;
        support_store_result(fixture, &result);
        if (i % 50 == 49)
            support_store_settle(fixture);
    }
    assert_int_equal(count_of("main/often"), 500);
    assert_int_equal(count_of("main/p"), 1);
}

// Another node may know only the failure, and would list it.
static void search_for_failures_returns_their_repairs(void **state)
{
    (void)state;
    struct support_rows rows = {0};
    struct ledger_occurrence run = support_due("p", 1), retry = run;
    struct ledger_result result = support_result(&run, LEDGER_FAILED);
    support_store_result(fixture, &result);
    retry.due_ms = 0;
    retry.cause.b[0] = 1;
    retry.trigger = UINT16_MAX;
    result.occurrence = retry;
    result.run.b[0]++;
    result.status = LEDGER_OK;
    result.root.round = (struct ledger_round){.schedule_version = run.schedule_version,
                                              .trigger = run.trigger,
                                              .time_ms = run.due_ms,
                                              .number = 2,
                                              .has_due_time = true};
    support_store_result(fixture, &result);
    support_store_query(
        fixture,
        &(struct effect_query){
            .query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/p", .limit = 1, .failed = true},
        &rows);
    assert_int_equal(rows.count, 2);
    support_rows_deinit(&rows);
}

static void rounds_are_pruned_together(void **state)
{
    (void)state;
    const struct node_id nodes[] = {{{1}}, {{2}}};
    struct effect_write retain = {.kind = EFFECT_WRITE_RETAIN, .job = "main/p", .keep_runs = 1};
    put_tasks(1, nodes, 2);
    put_tasks(2, nodes, 2);
    struct buffer body = {0};
    struct ledger_occurrence retry = support_due("p", 0);
    const struct ledger_round round = {.schedule_version = retry.schedule_version,
                                       .trigger = retry.trigger,
                                       .cause = {{1}},
                                       .time_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS,
                                       .number = 2};
    buffer_add_u32(&body, 1);
    retry.cause = support_store_sign(fixture, 1, ENVELOPE_RUN_REQUEST, &body);
    retry.trigger = UINT16_MAX;
    retry.target = nodes[1];
    struct ledger_result result = support_result(&retry, LEDGER_OK);
    result.root = (struct ledger_root){.time_ms = round.time_ms, .cause = round.cause, .round = round};
    result.started_ms = result.ended_ms = SUPPORT_WALL_MS + 30 * MINUTE_MS;
    support_store_result(fixture, &result);
    support_store_write(fixture, &retain);
    support_store_settle(fixture);
    assert_int_equal(count_newest(100), 5); // the stored request holds the first round too
    support_store_write(fixture,
                        &(struct effect_write){.kind = EFFECT_WRITE_RECORD_DROP, .record = retry.cause});
    support_store_write(fixture, &retain);
    support_store_settle(fixture);
    assert_int_equal(count_newest(100), 2);
}

static void a_hold_keeps_a_failed_run_at_the_size_limit(void **state)
{
    (void)state;
    struct support_rows rows;
    support_store_close(fixture);
    fixture->options.size_max_bytes = 256 * 1024;
    support_store_open(fixture);
    support_store_write(
        fixture,
        &(struct effect_write){.kind = EFFECT_WRITE_RETAIN, .job = "main/p", .after_ms = SUPPORT_WALL_MS});
    for (int64_t i = 0; i < 1000; i++) {
        const struct ledger_occurrence due = support_due("p", SUPPORT_WALL_MS + i * MINUTE_MS);
        const struct ledger_result result = support_result(&due, i ? LEDGER_OK : LEDGER_FAILED);
        support_store_result(fixture, &result);
        if (i % 50 == 49)
            support_store_settle(fixture);
    }
    support_store_query(fixture,
                        &(struct effect_query){.query = 1,
                                               .kind = EFFECT_QUERY_DUE,
                                               .job = "main/p",
                                               .until_ms = SUPPORT_WALL_MS + 100 * MINUTE_MS},
                        &rows);
    assert_int_equal(rows.count, 1);
    support_rows_deinit(&rows);
}

enum charge { HELD = 1, AWAITED = 2 }; // columns of EFFECT_QUERY_PINNED

static uint64_t charged_bytes(struct effect_write *hold, enum charge charge)
{
    struct support_rows rows;
    support_store_write(fixture, hold);
    support_store_query(fixture, &(struct effect_query){.query = 1, .kind = EFFECT_QUERY_PINNED, .job = ""},
                        &rows);
    assert_int_equal(rows.count, 1);
    const uint64_t size_bytes = reader_u64(&(struct reader){.rest = bytes_of(rows.text[0] + 8 * charge, 8)});
    support_rows_deinit(&rows);
    return size_bytes;
}

static void a_job_is_charged_for_its_retries_but_not_for_its_downstream_jobs(void **state)
{
    (void)state;
    struct buffer body = {0};
    const struct ledger_occurrence due = support_due("p", SUPPORT_WALL_MS);
    const struct ledger_result result = support_result(&due, LEDGER_FAILED);
    ledger_results_encode(&result, 1, &body);
    const struct hash id = support_store_sign(fixture, 1, ENVELOPE_RESULT, &body);
    struct effect_write awaited = {.kind = EFFECT_WRITE_RETAIN,
                                   .job = "main/p",
                                   .value = bytes_of(&id, sizeof id)},
                        retried = {.kind = EFFECT_WRITE_RETAIN, .job = "main/p", .after_ms = SUPPORT_WALL_MS};
    assert_true(!charged_bytes(&awaited, HELD) && charged_bytes(&awaited, AWAITED));
    assert_true(charged_bytes(&retried, HELD) && !charged_bytes(&retried, AWAITED));
}

static struct ledger_result task_result(int64_t due_ms, unsigned node, enum ledger_status status)
{
    struct ledger_occurrence task = support_due("p", due_ms);
    task.target = (struct node_id){{1, (uint8_t)node, (uint8_t)(node >> 8)}};
    return support_result(&task, status);
}

// A scan of the run for each task would exceed the work that a query may do.
static void one_task_is_found_without_reading_the_others(void **state)
{
    (void)state;
    struct support_rows rows;
    for (unsigned node = 0; node < 2560; node += 32) {
        struct ledger_result results[64];
        struct buffer body = {0};
        for (unsigned i = 0; i < COUNT_OF(results); i++)
            results[i] = task_result(SUPPORT_WALL_MS, node + i / 2, i % 2 ? LEDGER_OK : LEDGER_FAILED);
        ledger_results_encode(results, COUNT_OF(results), &body);
        support_store_sign(fixture, 1, ENVELOPE_RESULT, &body);
    }
    support_store_query(
        fixture,
        &(struct effect_query){.query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/p", .failed = true},
        &rows);
    assert_true(!rows.failed && rows.count == 0);
    support_rows_deinit(&rows);
}

static void a_query_can_select_the_tasks_of_one_node(void **state)
{
    (void)state;
    for (uint8_t run = 0; run < 3; run++) { // a due time, a small manual run and a large one
        struct ledger_result results[64];
        struct support_rows rows;
        for (unsigned node = 0; node < (run == 2 ? 320 : 64); node += COUNT_OF(results)) {
            struct buffer body = {0};
            for (unsigned i = 0; i < COUNT_OF(results); i++) {
                results[i] = task_result(SUPPORT_WALL_MS, node + i, LEDGER_OK);
                results[i].occurrence.due_ms *= !run;
                results[i].occurrence.cause.b[0] = run;
            }
            ledger_results_encode(results, COUNT_OF(results), &body);
            support_store_sign(fixture, 1, ENVELOPE_RESULT, &body);
        }
        support_store_query(fixture,
                            &(struct effect_query){.query = 1,
                                                   .kind = run ? EFFECT_QUERY_CAUSE : EFFECT_QUERY_DUE,
                                                   .job = "main/p",
                                                   .cause = {{run}},
                                                   .target = {{1, 7}}},
                            &rows);
        assert_int_equal(rows.count, 1);
        support_rows_deinit(&rows);
    }
}

static void jobs_that_share_a_cause_are_read_apart(void **state)
{
    (void)state;
    struct support_rows rows;
    struct ledger_occurrence other = support_due("q", 0);
    other.cause = (struct hash){.b = {1, [HASH_SIZE - 1] = 1}};
    struct ledger_result result = support_result(&other, LEDGER_OK);
    result.started_ms = result.ended_ms = SUPPORT_WALL_MS;
    support_store_result(fixture, &result);
    snprintf(result.occurrence.job, NAME_JOB_SIZE, "main/p");
    support_store_result(fixture, &result);
    support_store_query(
        fixture,
        &(struct effect_query){.query = 1, .kind = EFFECT_QUERY_CAUSE, .job = "main/p", .cause = other.cause},
        &rows);
    assert_int_equal(rows.count, 1);
    support_rows_deinit(&rows);
}

static void an_owner_may_sign_a_record_for_each_node(void **state)
{
    (void)state;
    CLEANUP(quota_deinit) struct quota quota = {0};
    const struct series task = {task_result(SUPPORT_WALL_MS, 1, LEDGER_OK).occurrence, SUPPORT_WALL_MS};
    for (unsigned i = 0; i < 10000; i++) {
        assert_true(quota_consume(&quota, &(struct node_id){{2}}, &task));
        assert_int_equal(quota_consume(&quota, &task.first.target, &task), i < QUOTA_COUNT_MAX);
    }
}

// Or a replica would keep the claims of a large run with `each`, and drop their results.
static void one_node_may_run_all_items(void **state)
{
    (void)state;
    CLEANUP(quota_deinit) struct quota quota = {0};
    struct series task = {support_due("p", SUPPORT_WALL_MS), SUPPORT_WALL_MS};
    for (uint16_t i = 1; i <= LIMIT_ITEM_COUNT_MAX; i++) {
        task.first.target = spread_target((struct spread_task){i, LIMIT_ITEM_COUNT_MAX});
        assert_true(quota_consume(&quota, &(struct node_id){{2}}, &task));
    }
}

static void a_page_holds_a_whole_run_of_any_size(void **state)
{
    (void)state;
    for (int is_manual = 0; is_manual < 2; is_manual++) {
        struct history_page *page = history_page_new(1, SUPPORT_WALL_MS, 20);
        for (unsigned i = 0; i < 300; i++) {
            const int64_t began_ms = SUPPORT_WALL_MS - i % 3 * MINUTE_MS;
            struct event_row row = {.kind = EVENT_ROW_RESULT,
                                    .is.result = task_result(is_manual ? 0 : began_ms, i, LEDGER_OK)};
            row.is.result.occurrence.cause.b[0] = (uint8_t)(is_manual ? 1 + i % 3 : 0);
            row.is.result.started_ms = row.is.result.ended_ms =
                began_ms + i / 3 * MINUTE_MS; // the runs overlap
            history_page_row(page, &row, &row.signer);
        }
        assert_false(history_page_is_crowded(page));
        assert_int_equal(history_page_cutoff_ms(page), SUPPORT_WALL_MS - MINUTE_MS);
        history_page_free(page);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(search_for_failures_returns_their_repairs, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(rounds_are_pruned_together, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(jobs_that_share_a_cause_are_read_apart, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(finished_batches_displace_only_their_own_tasks, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(tasks_of_a_run_count_as_one_due_time, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test(one_node_may_run_all_items),
        cmocka_unit_test_setup_teardown(a_page_holds_a_whole_run_of_any_size, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(an_owner_may_sign_a_record_for_each_node, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_query_can_select_the_tasks_of_one_node, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(one_task_is_found_without_reading_the_others, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_job_with_tmp_in_its_name_is_no_chunk, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(tasks_of_a_successful_chunk_are_not_loaded, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(runs_that_must_stay_displace_no_other_history, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_hold_keeps_a_failed_run_at_the_size_limit, support_store_set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_job_is_charged_for_its_retries_but_not_for_its_downstream_jobs,
                                        support_store_set_up, support_store_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
