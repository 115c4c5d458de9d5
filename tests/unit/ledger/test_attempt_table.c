// test_attempt_table.c - tests that the attempt table reaches the same state whatever order records
// arrive in.
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static const struct node_id anna = {{1}}, bert = {{2}};

static struct ledger_occurrence occurrence_at(int64_t due_ms)
{
    return (struct ledger_occurrence){
        .job = "main/a", .incarnation = 1, .schedule_version = 1, .due_ms = due_ms};
}

static struct ledger_claim claim_of(const struct node_id *executor, int64_t due_ms, uint64_t epoch)
{
    struct ledger_claim claim = {.occurrence = occurrence_at(due_ms),
                                 .executor = *executor,
                                 .executor_generation = 1,
                                 .attempt = 1,
                                 .epoch = {epoch, *executor},
                                 .count = 1,
                                 .at_ms = due_ms - 2000};
    struct occurrence_id id = occurrence_id_of(&claim.occurrence);
    claim.run = run_id_of(&id, executor, 1, 1);
    return claim;
}

static struct ledger_result result_of(const struct ledger_claim *claim, enum ledger_status status)
{
    return (struct ledger_result){.occurrence = claim->occurrence,
                                  .run = claim->run,
                                  .attempt = claim->attempt,
                                  .status = status,
                                  .reason = "",
                                  .ended_ms = claim->occurrence.due_ms + 500,
                                  .count = 1,
                                  .generation = claim->executor_generation};
}

static const struct attempts_row *due_at(const struct attempt_table *known, int64_t due_ms)
{
    struct ledger_occurrence occurrence = occurrence_at(due_ms);
    struct attempts_key key = attempts_key_of(&occurrence, due_ms);
    return attempts_find(known, &key);
}

static void a_claim_covers_every_due_time_it_names(void **state)
{
    (void)state;
    struct attempt_table known = {0};
    struct ledger_claim claim = claim_of(&anna, 10000, 1);
    claim.count = 5;
    claim.step_ms = 1000;
    attempts_claim(&known, &claim);
    assert_int_equal(known.count, 5);
    for (int64_t due_ms = 10000; due_ms < 15000; due_ms += 1000) {
        const struct attempts_row *due = due_at(&known, due_ms);
        assert_non_null(due);
        assert_non_null(attempts_open_attempt(due));
        assert_int_equal(run_status_so_far(due), LEDGER_OPEN);
    }
    assert_null(due_at(&known, 15000));
    attempts_deinit(&known);
}

static void result_before_claim_gives_the_same_state(void **state)
{
    (void)state;
    struct ledger_claim claim = claim_of(&anna, 10000, 3);
    struct ledger_result result = result_of(&claim, LEDGER_OK);
    for (int request = 0; request < 2; request++) {
        struct attempt_table known = {0};
        if (request == 0)
            attempts_claim(&known, &claim);
        attempts_result(&known, &result, &anna);
        if (request == 1)
            attempts_claim(&known, &claim);
        const struct attempts_row *due = due_at(&known, 10000);
        assert_int_equal(due->attempt_count, 1);
        assert_int_equal(run_status_so_far(due), LEDGER_OK);
        assert_int_equal(due->attempts[0].status, LEDGER_OK);
        assert_int_equal(due->attempts[0].epoch.number, 3);
        assert_null(attempts_open_attempt(due));
        attempts_deinit(&known);
    }
}

static void status_never_regresses(void **state)
{
    (void)state;
    struct attempt_table known = {0};
    struct ledger_claim of_anna = claim_of(&anna, 10000, 1), of_bert = claim_of(&bert, 10000, 2);
    struct ledger_result failed = result_of(&of_anna, LEDGER_FAILED), ok = result_of(&of_bert, LEDGER_OK);
    attempts_result(&known, &ok, &bert);
    attempts_result(&known, &failed, &anna);
    assert_int_equal(run_status_so_far(due_at(&known, 10000)), LEDGER_OK);
    attempts_deinit(&known);
}

static void higher_epoch_wins_between_two_open_claims(void **state)
{
    (void)state;
    struct attempt_table known = {0};
    struct ledger_claim of_anna = claim_of(&anna, 10000, 7), of_bert = claim_of(&bert, 10000, 8);
    attempts_claim(&known, &of_bert);
    attempts_claim(&known, &of_anna);
    const struct attempt *open = attempts_open_attempt(due_at(&known, 10000));
    assert_true(node_id_equal(&open->executor, &bert));
    attempts_deinit(&known);
}

static void skip_record_closes_claims_in_its_range(void **state)
{
    (void)state;
    struct attempt_table known = {0};
    struct ledger_claim early = claim_of(&anna, 10000, 1), late = claim_of(&anna, 30000, 1);
    attempts_claim(&known, &early);
    attempts_claim(&known, &late);
    const struct ledger_skip skip = {.occurrence = occurrence_at(5000),
                                     .last_due_ms = 20000,
                                     .count = 16,
                                     .status = LEDGER_SKIPPED,
                                     .reason = "paused",
                                     .at_ms = 21000};
    attempts_skip(&known, &skip);
    assert_int_equal(known.count, 2);
    assert_int_equal(run_status_so_far(due_at(&known, 10000)), LEDGER_SKIPPED);
    assert_int_equal(run_status_so_far(due_at(&known, 30000)), LEDGER_OPEN);
    attempts_deinit(&known);
}

static void eviction_frees_the_memory_of_a_long_history(void **state)
{
    (void)state;
    struct attempt_table known = {0};
    for (int64_t due_ms = 0; due_ms < 2000000; due_ms += 1000) {
        struct ledger_claim claim = claim_of(&anna, due_ms, 1);
        struct ledger_result result = result_of(&claim, LEDGER_OK);
        attempts_result(&known, &result, &anna);
    }
    assert_int_equal(known.count, 2000);
    attempts_evict(&known, 3000000, 64);
    assert_in_range(known.capacity, 64, 64 + 64 / 3);
    assert_int_equal(run_status_so_far(due_at(&known, 1999000)), LEDGER_OK);
    attempts_deinit(&known);
}

static void open_due_times_are_never_forgotten(void **state)
{
    (void)state;
    struct attempt_table known = {0};
    for (int64_t due_ms = 0; due_ms < 200000; due_ms += 1000) {
        struct ledger_claim claim = claim_of(&anna, due_ms, 1);
        struct ledger_result result = result_of(&claim, LEDGER_OK);
        attempts_claim(&known, &claim);
        if (due_ms % 10000)
            attempts_result(&known, &result, &anna);
    }
    attempts_evict(&known, 1000000, 4);
    assert_int_equal(known.count, 20 + 4);
    for (int64_t due_ms = 0; due_ms < 200000; due_ms += 10000)
        assert_non_null(due_at(&known, due_ms));
    assert_non_null(due_at(&known, 199000));
    attempts_deinit(&known);
}

static void entry_with_end_time_from_a_slow_clock_is_not_expired(void **state)
{
    (void)state;
    struct attempt_table known = {0};
    struct ledger_claim claim = claim_of(&anna, 1000000, 1);
    struct ledger_result result = result_of(&claim, LEDGER_OK);
    result.ended_ms = 33;
    attempts_claim(&known, &claim);
    attempts_result(&known, &result, &anna);
    attempts_evict(&known, 999000, 0);
    assert_non_null(due_at(&known, 1000000));
    attempts_evict(&known, 1000001, 0);
    assert_null(due_at(&known, 1000000));
    attempts_deinit(&known);
}

enum { PIECE_COUNT = 5 };

// Applies record number `piece` of five: a block of claims, its range of results, another node's claim and
// failed result, or a skip record.
static void apply_piece(struct attempt_table *known, int piece)
{
    static const uint32_t late_ms[4] = {1, 2, 3, 4}, took_ms[4] = {50, 50, 50, 50};
    struct ledger_claim block = claim_of(&anna, 10000, 1), again = claim_of(&bert, 12000, 2);
    struct ledger_result range = result_of(&block, LEDGER_OK), failed = result_of(&again, LEDGER_FAILED);
    const struct ledger_skip lost = {.occurrence = occurrence_at(11000),
                                     .last_due_ms = 13000,
                                     .count = 3,
                                     .status = LEDGER_LOST,
                                     .reason = "",
                                     .at_ms = 21000};
    block.count = range.count = 5;
    block.step_ms = range.step_ms = 1000;
    range.late_ms = late_ms;
    range.took_ms = took_ms;
    if (piece == 0)
        attempts_claim(known, &block);
    else if (piece == 1)
        attempts_result(known, &range, &anna);
    else if (piece == 2)
        attempts_claim(known, &again);
    else if (piece == 3)
        attempts_result(known, &failed, &bert);
    else
        attempts_skip(known, &lost);
}

static void expect_all_ok(const struct attempt_table *known)
{
    assert_int_equal(known->count, 5);
    for (int64_t due_ms = 10000; due_ms < 15000; due_ms += 1000) {
        const struct attempts_row *due = due_at(known, due_ms);
        assert_int_equal(run_status_so_far(due), LEDGER_OK);
        assert_null(attempts_open_attempt(due));
        assert_int_equal(due->attempt_count, due_ms == 12000 ? 2 : 1);
    }
}

static void ranges_merge_the_same_in_any_order(void **state)
{
    (void)state;
    for (int request = 0; request < 120; request++) {
        struct attempt_table known = {0};
        int left[PIECE_COUNT] = {0, 1, 2, 3, 4};
        for (int count = PIECE_COUNT, rest = request; count > 0; count--) {
            int at = rest % count;
            rest /= count;
            apply_piece(&known, left[at]);
            memmove(&left[at], &left[at + 1], (size_t)(count - at - 1) * sizeof *left);
        }
        expect_all_ok(&known);
        attempts_deinit(&known);
    }
}

static void future_timestamps_are_clamped_to_now(void **state)
{
    const int64_t now_ms = 20000;
    (void)state;
    struct attempt_table known = {0};
    struct ledger_claim claim = claim_of(&anna, 10000, 1);
    struct ledger_result result = result_of(&claim, LEDGER_FAILED);
    claim.at_ms = result.ended_ms = now_ms + 24 * 3600 * 1000;
    attempts_claim(&known, &claim);
    attempts_result(&known, &result, &anna);
    attempts_clamp_times(&known, now_ms);
    const struct attempts_row *due = due_at(&known, 10000);
    assert_int_equal(due->settled_ms, now_ms);
    assert_int_equal(due->attempts[0].claimed_ms, now_ms);
    assert_int_equal(due->attempts[0].ended_ms, now_ms);
    attempts_deinit(&known);
}

// Regression test for seed 1370000659. A node with a wrong clock marked the fan-out run as missed, but the
// owner still continues the run.
static void dispatched_task_is_kept_when_its_run_is_marked_missed(void **state)
{
    struct attempt_table known = {0};
    struct ledger_claim fan_out = claim_of(&bert, 60000, 1), part = claim_of(&anna, 60000, 1);
    const struct ledger_skip missed = {.occurrence = occurrence_at(60000),
                                       .last_due_ms = 60000,
                                       .count = 1,
                                       .status = LEDGER_MISSED,
                                       .reason = "",
                                       .at_ms = 61000};
    (void)state;
    part.occurrence.target = anna;
    const struct attempts_key key = attempts_key_of(&part.occurrence, 60000);
    attempts_claim(&known, &fan_out);
    attempts_claim(&known, &part);
    attempts_skip(&known, &missed);
    attempts_find(&known, &key)->attempts[0].is_assigned = true;
    attempts_evict(&known, 1000, 0);
    assert_non_null(attempts_find(&known, &key));
    attempts_evict(&known, 62000, 0);
    assert_null(attempts_find(&known, &key));
    attempts_deinit(&known);
}

// A copy of the dispatch may still be on its way, and must not start the task again.
static void dispatched_task_is_kept_after_its_run_has_ended(void **state)
{
    struct attempt_table known = {0};
    struct ledger_claim fan_out = claim_of(&bert, 60000, 1), task = claim_of(&anna, 60000, 1);
    (void)state;
    task.occurrence.target = anna;
    const struct attempts_key key = attempts_key_of(&task.occurrence, 60000);
    struct ledger_result run_result = result_of(&fan_out, LEDGER_OK),
                         task_result = result_of(&task, LEDGER_OK);
    run_result.ended_ms = 61000;
    task_result.ended_ms = 70000;
    attempts_claim(&known, &fan_out);
    attempts_claim(&known, &task);
    attempts_find(&known, &key)->attempts[0].is_assigned = true;
    attempts_result(&known, &task_result, &anna);
    attempts_result(&known, &run_result, &bert);
    attempts_evict(&known, 1000, 0);
    assert_non_null(attempts_find(&known, &key));
    attempts_evict(&known, 62000, 0);
    assert_non_null(attempts_find(&known, &key));
    attempts_evict(&known, 71000, 0);
    assert_int_equal(known.count, 0);
    attempts_deinit(&known);
}

static void newest_occurrences_with_a_cause_stay_in_memory(void **state)
{
    (void)state;
    enum { COUNT = ATTEMPTS_CAUSE_COUNT + 1000 };
    struct attempt_table table = {0};
    for (int64_t i = 1; i <= COUNT; i++) {
        struct ledger_skip skip = {.count = 1, .status = LEDGER_SKIPPED, .reason = "", .at_ms = i};
        skip.occurrence.cause = hash_tagged("test", bytes_of(&i, sizeof i));
        attempts_skip(&table, &skip);
    }
    attempts_evict(&table, COUNT + 1, 0);
    assert_int_equal(table.count, ATTEMPTS_CAUSE_COUNT);
    for (size_t i = 0; i < table.count; i++)
        assert_true(table.items[i].settled_ms > 1000);
    attempts_deinit(&table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(newest_occurrences_with_a_cause_stay_in_memory),
        cmocka_unit_test(a_claim_covers_every_due_time_it_names),
        cmocka_unit_test(result_before_claim_gives_the_same_state),
        cmocka_unit_test(status_never_regresses),
        cmocka_unit_test(higher_epoch_wins_between_two_open_claims),
        cmocka_unit_test(skip_record_closes_claims_in_its_range),
        cmocka_unit_test(eviction_frees_the_memory_of_a_long_history),
        cmocka_unit_test(open_due_times_are_never_forgotten),
        cmocka_unit_test(entry_with_end_time_from_a_slow_clock_is_not_expired),
        cmocka_unit_test(ranges_merge_the_same_in_any_order),
        cmocka_unit_test(future_timestamps_are_clamped_to_now),
        cmocka_unit_test(dispatched_task_is_kept_when_its_run_is_marked_missed),
        cmocka_unit_test(dispatched_task_is_kept_after_its_run_has_ended),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
