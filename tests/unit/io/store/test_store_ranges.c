// test_store_ranges.c - tests of claim blocks and result ranges, where one item covers many due times.
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/ledger/history_seek.h"
#include "node/ledger/occurrence_id.h"
#include "tests/unit/support/store/support_store.h"

#define MINUTE_MS 60000LL

static struct support_store *const fixture = &support_store_fixture;

static void put_block(int64_t first_ms, uint32_t count)
{
    struct ledger_occurrence due = support_due("block", first_ms);
    struct ledger_claim claim = support_claim(&due);
    claim.count = count;
    claim.step_ms = 1000;
    support_store_claim(fixture, &claim);
}

static void put_block_result(int64_t first_ms, uint32_t count)
{
    struct ledger_occurrence due = support_due("block", first_ms);
    struct ledger_result result = support_result(&due, LEDGER_OK);
    result.count = count;
    result.step_ms = 1000;
    static const uint32_t late_ms[LIMIT_CLAIM_COUNT_MAX], took_ms[LIMIT_CLAIM_COUNT_MAX];
    result.late_ms = late_ms;
    result.took_ms = took_ms;
    support_store_result(fixture, &result);
}

static void a_block_of_claims_is_open_until_every_due_time_has_a_result(void **state)
{
    (void)state;
    struct support_rows rows;
    put_block(SUPPORT_WALL_MS, 10);
    put_block_result(SUPPORT_WALL_MS, 4);
    put_block_result(SUPPORT_WALL_MS + 4000, 5);
    put_block(SUPPORT_WALL_MS + 24 * 60 * MINUTE_MS, 1);
    support_store_crowd(fixture, SUPPORT_WALL_MS + 24 * 60 * MINUTE_MS);
    support_store_reload(fixture, &rows);
    assert_int_equal(support_rows_count(&rows, EVENT_ROW_CLAIM), 2);
    support_rows_deinit(&rows);
    put_block_result(SUPPORT_WALL_MS + 9000, 1);
    support_store_reload(fixture, &rows);
    assert_int_equal(support_rows_count(&rows, EVENT_ROW_CLAIM), 1);
    support_rows_deinit(&rows);
}

static void range_is_returned_with_the_items_it_covers(void **state)
{
    (void)state;
    struct support_rows rows;
    put_block(SUPPORT_WALL_MS, 10);
    put_block_result(SUPPORT_WALL_MS, 4);
    put_block_result(SUPPORT_WALL_MS + 4000, 1);
    put_block_result(SUPPORT_WALL_MS + 5000, 5);
    struct effect_query query = {.query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/block", .limit = 1};
    support_store_query(fixture, &query, &rows);
    assert_int_equal(rows.count, 4);
    assert_false(rows.more);
    support_rows_deinit(&rows);
}

static void put_ended(const char *job, int64_t due_minute, int64_t ended_minute)
{
    struct ledger_occurrence due = support_due(job, SUPPORT_WALL_MS + due_minute * MINUTE_MS);
    struct ledger_result result = support_result(&due, LEDGER_OK);
    result.ended_ms = SUPPORT_WALL_MS + ended_minute * MINUTE_MS;
    support_store_result(fixture, &result);
}

static void outcomes_are_paged_by_their_end(void **state)
{
    (void)state;
    struct support_rows rows;
    put_ended("up", -1, 0);
    put_ended("up", -2, 4);
    put_ended("up", -3, 2);
    put_ended("up", -4, 2); // a page does not end within a millisecond
    put_ended("other", -5, 1);
    put_ended("up", -6, 1);
    struct effect_query query = {.query = 1,
                                 .kind = EFFECT_QUERY_ENDED,
                                 .job = "main/up",
                                 .since_ms = SUPPORT_WALL_MS + MINUTE_MS,
                                 .until_ms = INT64_MAX,
                                 .limit = 2};
    support_store_query(fixture, &query, &rows);
    assert_int_equal(support_rows_count(&rows, EVENT_ROW_RESULT), 3);
    assert_int_equal(rows.rows[1].is.result.occurrence.due_ms, SUPPORT_WALL_MS - 6 * MINUTE_MS);
    support_rows_deinit(&rows);
}

// Two nodes ran the same block. A requester takes a page with fewer ends than its limit for the last one.
static void results_that_end_together_in_the_window_count_once(void **state)
{
    (void)state;
    struct support_rows rows;
    put_block_result(SUPPORT_WALL_MS - 5000, 1);
    put_block(SUPPORT_WALL_MS, 10);
    put_block_result(SUPPORT_WALL_MS, 6);
    put_block_result(SUPPORT_WALL_MS, 4);
    const struct effect_query query = {.query = 1,
                                       .kind = EFFECT_QUERY_RUNS,
                                       .job = "main/block",
                                       .until_ms = SUPPORT_WALL_MS + 3000,
                                       .limit = 2};
    support_store_query(fixture, &query, &rows);
    assert_int_equal(rows.count, 4);
    support_rows_deinit(&rows);
}

// Returns the run id of due time `index` of a block. Only the first run of a block is indexed.
static struct run_id run_in_block(uint32_t index, const struct node_id *executor)
{
    const struct ledger_occurrence occurrence = {.job = "main/block",
                                                 .incarnation = 1,
                                                 .schedule_version = 1,
                                                 .due_ms = SUPPORT_WALL_MS + 1000 * (int64_t)index};
    struct occurrence_id id = occurrence_id_of(&occurrence);
    return run_id_of(&id, executor, 1, 1);
}

static void run_within_a_block_is_found_by_id_prefix(void **state)
{
    (void)state;
    struct support_rows rows;
    const struct node_id executor = {.b = {1}}; // executor of the claims; for results it is the signer
    put_block(SUPPORT_WALL_MS, 10);
    put_block_result(SUPPORT_WALL_MS, 6);
    support_store_query(
        fixture,
        &(struct effect_query){.query = 1, .kind = EFFECT_QUERY_DUE, .job = "main/block", .limit = 50},
        &rows);
    const struct node_id signer = rows.rows[rows.count - 1].signer;
    support_rows_deinit(&rows);
    for (uint32_t i = 1; i < 10; i++) {
        struct run_id run = run_in_block(i, i < 6 ? &signer : &executor);
        struct effect_query query = {.query = 1, .kind = EFFECT_QUERY_RUN, .job = "", .limit = 5};
        hex_encode(run.b, sizeof run.b, query.run_prefix);
        query.run_prefix[9] = '\0';
        support_store_query(fixture, &query, &rows);
        // The block, plus the result range if it covers that second
        assert_int_equal(rows.count, i < 6 ? 2 : 1);
        support_rows_deinit(&rows);
    }
}

static void a_claim_is_settled_by_a_range_that_covers_it(void **state)
{
    (void)state;
    struct support_rows rows;
    for (int64_t second = 0; second < 4; second++)
        put_block(SUPPORT_WALL_MS + 1000 * second, 1);
    put_block_result(SUPPORT_WALL_MS + 1000, 2);
    put_block(SUPPORT_WALL_MS + 24 * 60 * MINUTE_MS, 1);
    support_store_crowd(fixture, SUPPORT_WALL_MS + 24 * 60 * MINUTE_MS);
    support_store_reload(fixture, &rows);
    // The recent claim, plus the open claims of seconds 0 and 3
    assert_int_equal(support_rows_count(&rows, EVENT_ROW_CLAIM), 1 + 2);
    support_rows_deinit(&rows);
}

static size_t count_rows(const struct effect_query *query)
{
    struct support_rows rows;
    support_store_query(fixture, query, &rows);
    size_t count = rows.count;
    support_rows_deinit(&rows);
    return count;
}

static void retention_never_cuts_through_a_block_of_claims(void **state)
{
    (void)state;
    put_block(SUPPORT_WALL_MS, 10);
    for (int64_t second = 0; second < 9; second++)
        put_block_result(SUPPORT_WALL_MS + second * 1000, 1);
    struct effect_write write = {
        .kind = EFFECT_WRITE_RETAIN,
        .job = "main/block",
        .before_ms = SUPPORT_WALL_MS + 5000,
    };
    support_store_write(fixture, &write);
    const struct effect_query query = {
        .query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/block", .limit = 100};
    for (int round = 0; round < 20; round++)
        assert_int_equal(count_rows(&query), 10);
}

static struct history_seek seek(enum run_filter_kind kind, int64_t until_ms)
{
    const struct effect_query query = {.query = 1,
                                       .kind = EFFECT_QUERY_RUNS,
                                       .job = "",
                                       .filter = {.kind = kind, .node = {{0x5a, 0x5a}}},
                                       .until_ms = until_ms};
    struct history_seek found = {0};
    struct event event;
    store_query(fixture->store, &query);
    for (support_store_wait(fixture, &event); event.kind != EVENT_ROWS_DONE || !event.is.rows_done.query;
         support_store_wait(fixture, &event))
        if (event.kind == EVENT_ROW && event.is.row.query)
            history_seek_merge(&found, event.is.row.row.is.list);
    return found;
}

static void seek_stops_at_the_due_time_within_a_range_that_may_match(void **state)
{
    (void)state;
    put_block(SUPPORT_WALL_MS, 10);
    put_block_result(SUPPORT_WALL_MS, 3);
    put_block_result(SUPPORT_WALL_MS + 4000, 6);
    const struct history_seek found = seek(RUN_FILTER_UNFINISHED, SUPPORT_WALL_MS + 8500);
    assert_int_equal(found.next_ms, SUPPORT_WALL_MS + 3000);
    assert_int_equal(found.passed_count, 5);
    assert_int_equal(seek(RUN_FILTER_UNFINISHED, found.next_ms - 1).next_ms, 0);
    assert_int_equal(seek(RUN_FILTER_NODE, INT64_MAX).next_ms, 0);

    support_store_close(fixture); // items that 1.0 has stored may be of any node
    assert_int_equal(support_store_execute(fixture, "UPDATE item SET node = NULL WHERE count = 3"), 1);
    support_store_open(fixture);
    assert_int_equal(seek(RUN_FILTER_NODE, INT64_MAX).next_ms, SUPPORT_WALL_MS + 2000);
}

static void future_due_times_displace_no_past_runs(void **state)
{
    (void)state;
    for (int64_t i = -5; i <= 4; i++) {
        const struct ledger_occurrence due = support_due("a", SUPPORT_WALL_MS + i * 60000);
        struct ledger_result result = support_result(&due, LEDGER_OK);
        support_store_result(fixture, &result);
    }
    support_store_write(fixture, &(struct effect_write){.kind = EFFECT_WRITE_RETAIN,
                                                        .job = "main/a",
                                                        .keep_runs = 3,
                                                        .wall_ms = SUPPORT_WALL_MS});
    const struct effect_query query = {.query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/a", .limit = 100};
    size_t count = 10;
    for (int round = 0; round < 1000 && count == 10; round++) { // pruning follows the write
        struct support_rows rows;
        support_store_query(fixture, &query, &rows);
        count = rows.count;
        support_rows_deinit(&rows);
    }
    assert_int_equal(count, 3 + 4);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_store_set_up, support_store_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_block_of_claims_is_open_until_every_due_time_has_a_result),
        TEST(range_is_returned_with_the_items_it_covers),
        TEST(results_that_end_together_in_the_window_count_once),
        TEST(outcomes_are_paged_by_their_end),
        TEST(run_within_a_block_is_found_by_id_prefix),
        TEST(a_claim_is_settled_by_a_range_that_covers_it),
        TEST(seek_stops_at_the_due_time_within_a_range_that_may_match),
        TEST(retention_never_cuts_through_a_block_of_claims),
        TEST(future_due_times_displace_no_past_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
