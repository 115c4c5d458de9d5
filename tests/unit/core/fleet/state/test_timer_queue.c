// test_timer_queue.c - order, slack and fairness of the core's timers.
#include "node/core/fleet/state/timer_queue.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

struct counter {
    struct timeout timer;
    int count;
    bool repeats;
};

static void count(void *timers, struct timeout *timer)
{
    struct counter *counter = CONTAINER_OF(timer, struct counter, timer);
    counter->count++;
    if (counter->repeats)
        timer_start(timers, timer, 0, count, timers);
}

static void lazy_timer_runs_with_other_events_but_wakes_late(void **state)
{
    (void)state;
    CLEANUP(timer_queue_deinit) struct timer_queue timers = {0};
    struct counter counter = {0};
    timer_start_lazy(&timers, &counter.timer, 100, count, &timers);
    assert_int_equal(timer_queue_deadline_ms(&timers), 100 + TIMER_SLACK_MS);
    timer_start(&timers, &counter.timer, 500, count, &timers);
    timer_start(&timers, &counter.timer, UINT64_MAX, count, &timers);
    assert_int_equal(timer_queue_deadline_ms(&timers), 500);
    assert_false(timer_queue_run(&timers, 99));
    assert_int_equal(counter.count, 0);
    assert_false(timer_queue_run(&timers, 100));
    assert_int_equal(counter.count, 1);
    assert_true(timer_queue_deadline_ms(&timers) == UINT64_MAX);
}

static void restarted_timer_runs_once_per_step_and_starves_no_other(void **state)
{
    (void)state;
    CLEANUP(timer_queue_deinit) struct timer_queue timers = {0};
    struct counter busy = {.repeats = true}, other = {0};
    timer_start(&timers, &busy.timer, 0, count, &timers);
    for (int step = 1; step <= 3; step++) {
        timer_start(&timers, &other.timer, 100, count, &timers);
        assert_true(timer_queue_run(&timers, 100));
        assert_int_equal(busy.count, step);
        assert_int_equal(other.count, step);
    }
}

static void overload_is_spread_over_steps(void **state)
{
    (void)state;
    CLEANUP(timer_queue_deinit) struct timer_queue timers = {0};
    struct counter counters[TIMER_STEP_COUNT + 1] = {0};
    for (size_t i = 0; i < COUNT_OF(counters); i++)
        timer_start(&timers, &counters[i].timer, i, count, &timers);
    assert_true(timer_queue_run(&timers, TIMER_STEP_COUNT));
    assert_int_equal(counters[TIMER_STEP_COUNT].count, 0);
    assert_false(timer_queue_run(&timers, TIMER_STEP_COUNT));
    assert_int_equal(counters[TIMER_STEP_COUNT].count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lazy_timer_runs_with_other_events_but_wakes_late),
        cmocka_unit_test(restarted_timer_runs_once_per_step_and_starves_no_other),
        cmocka_unit_test(overload_is_spread_over_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
