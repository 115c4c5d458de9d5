// test_retry_backoff.c - tests which attempt follows a failed one and when, based only on the ledger and the
// definition.
#include "node/ledger/attempt_table.h"
#include "node/ledger/crash_evidence.h"
#include "node/ledger/retry_backoff.h"
#include "node/ledger/run_outcome.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_records.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define DUE_MS 1000000LL

static const struct node_id anna = {{1}}, bert = {{2}}, carl = {{3}};

static bool retry_find(const struct definition *definition, const struct attempts_row *row, struct retry *ret)
{
    const struct run_task task = run_task_of_attempts(definition, row);
    *ret = task.next;
    return task.is_retrying;
}

static bool is_retried(const struct definition *definition, uint32_t attempt, enum ledger_status status)
{
    return !run_result_is_final(definition, &(struct ledger_result){.attempt = attempt, .status = status});
}

static struct definition definition_with(uint32_t times, uint64_t delay_ms)
{
    struct definition definition = support_definition("backup");
    definition.retry_times = times;
    definition.retry_delay_ms = delay_ms;
    return definition;
}

static struct ledger_claim claim(struct attempt_table *known, uint32_t attempt, const struct node_id *node)
{
    const struct ledger_claim made = {
        .occurrence = {.job = "main/backup", .incarnation = 1, .schedule_version = 1, .due_ms = DUE_MS},
        .run = {{(uint8_t)attempt, node->b[0]}},
        .executor = *node,
        .executor_generation = 1,
        .attempt = attempt,
        .epoch = {attempt, *node},
        .count = 1,
        .at_ms = DUE_MS + attempt * 100};
    attempts_claim(known, &made);
    return made;
}

static void end(struct attempt_table *known, const struct ledger_claim *of, enum ledger_status status)
{
    const struct ledger_result result = {.occurrence = of->occurrence,
                                         .run = of->run,
                                         .attempt = of->attempt,
                                         .status = status,
                                         .reason = status == LEDGER_LOST ? REASON_CONST(AGENT_DIED) : "",
                                         .started_ms = DUE_MS,
                                         .ended_ms = DUE_MS + of->attempt * 1000,
                                         .count = 1,
                                         .generation = 1};
    attempts_result(known, &result, &of->executor);
}

static void failure_is_retried_the_configured_number_of_times(void **state)
{
    (void)state;
    const struct definition definition = definition_with(1, 500);
    struct attempt_table known = {0};
    struct retry retry;
    struct ledger_claim first = claim(&known, 1, &anna);
    assert_false(retry_find(&definition, &known.items[0], &retry)); // the first attempt is still open
    end(&known, &first, LEDGER_FAILED);
    assert_true(retry_find(&definition, &known.items[0], &retry));
    assert_int_equal(retry.attempt, 2);
    assert_null(retry.open);
    assert_int_equal(retry.start_ms, DUE_MS + 1500);
    struct ledger_claim second = claim(&known, 2, &anna);
    assert_true(retry_find(&definition, &known.items[0], &retry));
    assert_int_equal(retry.attempt, 2);
    assert_non_null(retry.open); // the retry is already claimed
    end(&known, &second, LEDGER_FAILED);
    assert_false(retry_find(&definition, &known.items[0], &retry));
    attempts_deinit(&known);
}

static void final_status_is_not_retried(void **state)
{
    (void)state;
    const struct definition definition = definition_with(3, 0);
    static const enum ledger_status final[] = {LEDGER_OK, LEDGER_DENIED, LEDGER_CANCELLED};
    for (size_t i = 0; i < COUNT_OF(final); i++) {
        struct attempt_table known = {0};
        struct retry retry;
        const struct ledger_claim first = claim(&known, 1, &anna);
        end(&known, &first, final[i]);
        assert_false(retry_find(&definition, &known.items[0], &retry));
        attempts_deinit(&known);
    }
    struct attempt_table known = {0};
    struct retry retry;
    const struct ledger_claim first = claim(&known, 1, &anna);
    const struct ledger_skip skip = {.occurrence = first.occurrence,
                                     .last_due_ms = DUE_MS,
                                     .count = 1,
                                     .status = LEDGER_CANCELLED,
                                     .reason = ""};
    end(&known, &first, LEDGER_FAILED);
    attempts_skip(&known, &skip);
    assert_false(retry_find(&definition, &known.items[0], &retry));
    attempts_deinit(&known);
}

static void lost_run_is_retried_at_once_and_at_most_twice(void **state)
{
    (void)state;
    struct definition definition = definition_with(0, 60000);
    assert_int_equal(retry_delay_ms(&definition, 1, LEDGER_LOST), 0);
    assert_true(is_retried(&definition, 1, LEDGER_LOST));
    assert_true(is_retried(&definition, 2, LEDGER_LOST));
    assert_false(is_retried(&definition, 3, LEDGER_LOST));
    assert_false(is_retried(&definition, 1, LEDGER_FAILED));
    definition.on_lost = DEFINITION_ON_LOST_REPORT;
    assert_false(is_retried(&definition, 1, LEDGER_LOST));
}

static void delays_grow_up_to_a_day(void **state)
{
    (void)state;
    struct definition definition = definition_with(100, 1000);
    assert_int_equal(retry_delay_ms(&definition, 5, LEDGER_FAILED), 1000);
    definition.retry_growth_milli = 2500;
    assert_int_equal(retry_delay_ms(&definition, 1, LEDGER_FAILED), 1000);
    assert_int_equal(retry_delay_ms(&definition, 3, LEDGER_TIMEOUT), 6250);
    assert_int_equal(retry_delay_ms(&definition, 100, LEDGER_FAILED), 24 * 3600 * 1000);
}

static void retry_delay_applies_when_the_first_attempt_is_unknown(void **state)
{
    (void)state;
    const struct definition definition = definition_with(1, 500);
    struct attempt_table known = {0};
    struct retry retry;
    (void)claim(&known, 2, &anna);
    assert_true(retry_find(&definition, &known.items[0], &retry));
    assert_int_equal(retry.attempt, 2);
    // The claim time stands in for the end of the first attempt
    assert_int_equal(retry.start_ms, DUE_MS + 200 + 500);
    attempts_deinit(&known);
}

static int64_t died_ms(const void *context, const struct attempt *attempt)
{
    (void)context, (void)attempt;
    return DUE_MS;
}

static void poison_job_guard_counts_deaths_after_confirmed_starts(void **state)
{
    (void)state;
    struct attempt_table known = {0};
    struct crash_evidence evidence = {.died_ms = died_ms};
    const struct ledger_claim claims[] = {claim(&known, 1, &anna), claim(&known, 2, &bert),
                                          claim(&known, 3, &carl)};
    known.items->attempts[0].started_ms = DUE_MS;
    assert_false(crash_evidence_find(known.items, 1, &evidence));
    known.items->attempts[1].started_ms = DUE_MS;
    assert_true(crash_evidence_find(known.items, 1, &evidence)); // both are still down
    assert_memory_equal(&evidence.ids[0], &anna, sizeof anna);
    assert_memory_equal(&evidence.ids[1], &bert, sizeof bert);
    for (size_t i = 0; i < COUNT_OF(claims); i++) {
        end(&known, &claims[i], LEDGER_LOST);
        assert_int_equal(crash_evidence_find(known.items, 1, &evidence), i + 1 == CRASH_REPEAT_COUNT);
    }
    attempts_deinit(&known);
}

static void linear_delays_grow_by_one_delay(void **state)
{
    (void)state;
    struct definition definition = definition_with(100, 1000);
    definition.retry_is_linear = true;
    assert_int_equal(retry_delay_ms(&definition, 1, LEDGER_FAILED), 1000);
    assert_int_equal(retry_delay_ms(&definition, 4, LEDGER_TIMEOUT), 4000);
    definition.retry_delay_ms = 3600 * 1000;
    assert_int_equal(retry_delay_ms(&definition, 25, LEDGER_FAILED), 24 * 3600 * 1000);
}

static void jitter_spreads_due_times_and_attempts_over_its_span(void **state)
{
    (void)state;
    struct definition definition = definition_with(100, 1000);
    size_t by_due[10] = {0}, by_attempt[10] = {0};
    const struct attempts_key one = {.due_ms = DUE_MS};
    definition.retry_jitter_ms = 9;
    for (uint32_t i = 1; i <= 1000; i++) {
        int64_t of_due = retry_wait_ms(&definition, &(struct attempts_key){.due_ms = i}, 1, LEDGER_FAILED);
        int64_t of_attempt = retry_wait_ms(&definition, &one, i, LEDGER_FAILED);
        assert_in_range(of_due, 1000, 1009);
        assert_in_range(of_attempt, 1000, 1009);
        by_due[of_due - 1000]++;
        by_attempt[of_attempt - 1000]++;
    }
    for (size_t i = 0; i < COUNT_OF(by_due); i++) {
        assert_in_range(by_due[i], 60, 140);
        assert_in_range(by_attempt[i], 60, 140);
    }
    assert_int_equal(retry_wait_ms(&definition, &one, 1, LEDGER_LOST), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(failure_is_retried_the_configured_number_of_times),
        cmocka_unit_test(final_status_is_not_retried),
        cmocka_unit_test(lost_run_is_retried_at_once_and_at_most_twice),
        cmocka_unit_test(delays_grow_up_to_a_day),
        cmocka_unit_test(retry_delay_applies_when_the_first_attempt_is_unknown),
        cmocka_unit_test(poison_job_guard_counts_deaths_after_confirmed_starts),
        cmocka_unit_test(linear_delays_grow_by_one_delay),
        cmocka_unit_test(jitter_spreads_due_times_and_attempts_over_its_span),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
