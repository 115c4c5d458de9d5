// test_start_forecast.c - the `behind` and `is_guess` fields of forecasts, and termination on large queues.
// The predicted times are checked in test_discipline.c and test_run_queue.c.
#include "node/core/jobs/queue/start_forecast.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "tests/unit/support/support_queue.h"

#define ADD(demand, ...) support_queue_add(&queue, demand, (struct queue_params){__VA_ARGS__}, NOW_MS)

enum { NOW_MS = 1000, DAY_MS = 86400000 };

static struct queue queue;
static struct forecast forecast;

static int end_both(void **state)
{
    (void)state;
    forecast_deinit(&forecast);
    queue_deinit(&queue);
    return 0;
}

static void forecast_reports_blockers_and_guesses(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=1", "fifo");
    const struct queue_entry *runs[] = {ADD("", .length_ms = 100), ADD("", .length_ms = 200),
                                        ADD("", .length_ms = 300, .is_guess = true),
                                        ADD("", .length_ms = 400)};
    static const uint64_t STARTS_MS[] = {0, 1100, 1300, 1600}, ENDS_MS[] = {1100, 1300, 1600, 2000};
    support_queue_settle(&queue, NOW_MS);
    forecast_init(&forecast, &queue, NOW_MS + 50);
    assert_int_equal(forecast.count, 4);
    for (size_t i = 0; i < 4; i++) {
        assert_ptr_equal(forecast.items[i].entry, runs[i]);
        assert_ptr_equal(forecast.items[i].behind, i ? runs[i - 1] : NULL);
        assert_int_equal(forecast.items[i].start_ms, STARTS_MS[i]);
        assert_int_equal(forecast.items[i].end_ms, ENDS_MS[i]);
        assert_int_equal(forecast.items[i].is_guess, i >= 2);
    }
}

static void immediate_start_has_no_blocker_even_if_frozen_later(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=1", "round-robin:1s");
    const struct queue_entry *first = ADD("", .length_ms = 3000);
    ADD("", .length_ms = 3000);
    forecast_init(&forecast, &queue, NOW_MS);
    assert_null(forecast.items[0].behind);
    assert_ptr_equal(forecast.items[1].behind, first);
}

static void end_of_an_overrunning_run_is_a_guess(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=1", "fifo");
    ADD("", .length_ms = 1000);
    ADD("", .length_ms = 10);
    support_queue_settle(&queue, NOW_MS);
    forecast_init(&forecast, &queue, NOW_MS + 2000);
    assert_int_equal(forecast.items[0].end_ms, NOW_MS + 2700);
    assert_int_equal(forecast.items[1].start_ms, NOW_MS + 2700);
    assert_true(forecast.items[0].is_guess && forecast.items[1].is_guess);
}

static void no_prediction_if_nothing_can_start(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=1", "fifo");
    queue_set_processes(&queue, 0);
    ADD("", .length_ms = 10);
    forecast_init(&forecast, &queue, NOW_MS);
    assert_true(forecast.count == 1 && !forecast.items[0].start_ms && !forecast.items[0].end_ms);
}

// Simulating every slice would take thirty billion moves.
static void round_robin_with_runs_of_days_is_guessed(void **state)
{
    uint64_t last_ms = 0;
    (void)state;
    support_queue_init(&queue, "slots=1", "round-robin:10ms");
    for (int i = 0; i < 2 * FORECAST_COUNT_MAX; i++)
        ADD("", .length_ms = 2 * DAY_MS);
    forecast_init(&forecast, &queue, NOW_MS);
    assert_int_equal(forecast.count, FORECAST_COUNT_MAX);
    for (size_t i = 0; i < forecast.count; i++) {
        assert_true(forecast.items[i].is_guess && forecast.items[i].end_ms > 2 * DAY_MS);
        last_ms = MAX_OF(last_ms, forecast.items[i].end_ms);
    }
    assert_int_equal(last_ms, NOW_MS + (uint64_t)FORECAST_COUNT_MAX * 2 * DAY_MS);
}

static void many_distinct_demands_limit_the_forecast(void **state)
{
    static const char *const DISCIPLINES[] = {"fifo", "priority",         "sjf",
                                              "srtf", "round-robin:10ms", "weighted"};
    char demand[32];
    (void)state;
    support_queue_init(&queue, "slots=8 memory=4000", "fifo");
    for (uint64_t i = 0; i < 1000; i++) {
        snprintf(demand, sizeof demand, "memory=%d", 1 + (int)(i * 7 % 1000));
        ADD(demand, .length_ms = DAY_MS + i * 37 % 1000 * 60000);
    }
    for (size_t i = 0; i < COUNT_OF(DISCIPLINES); i++) {
        support_queue_choose(&queue, DISCIPLINES[i], NOW_MS);
        support_queue_settle(&queue, NOW_MS);
        forecast_init(&forecast, &queue, NOW_MS);
        assert_in_range(forecast.count, queue.running_count + 10, 100);
        for (size_t at = 0; at < forecast.count; at++)
            assert_true(forecast.items[at].end_ms >= forecast.items[at].start_ms + DAY_MS);
        forecast_deinit(&forecast);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, end_both)
    const struct CMUnitTest tests[] = {
        TEST(forecast_reports_blockers_and_guesses),
        TEST(immediate_start_has_no_blocker_even_if_frozen_later),
        TEST(end_of_an_overrunning_run_is_a_guess),
        TEST(no_prediction_if_nothing_can_start),
        TEST(round_robin_with_runs_of_days_is_guessed),
        TEST(many_distinct_demands_limit_the_forecast),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
