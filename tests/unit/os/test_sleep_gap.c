#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/os/sleep_gap.h"

#define MS 1000000ULL

static void waking_in_time_is_no_gap(void **state)
{
    (void)state;
    struct gap gap = {0};
    gap_sleep(&gap, 1000 * MS);
    assert_int_equal(gap_wake(&gap, 400 * MS), 0); // woken early, as by a packet
    gap_sleep(&gap, 1000 * MS);
    assert_int_equal(gap_wake(&gap, 1000 * MS), 0);
}

static void late_wakeup_is_reported_once(void **state)
{
    (void)state;
    struct gap gap = {0};
    gap_sleep(&gap, 1000 * MS);
    assert_int_equal(gap_wake(&gap, 31000 * MS), 30000);
    assert_int_equal(gap_wake(&gap, 31000 * MS), 0);
}

static void stop_between_events_is_a_gap(void **state)
{
    (void)state;
    struct gap gap = {0};
    gap_sleep(&gap, 1000 * MS);
    assert_int_equal(gap_wake(&gap, 900 * MS), 0);
    assert_int_equal(gap_wake(&gap, 5900 * MS), 5000);
}

static void cpu_time_is_not_a_gap(void **state)
{
    (void)state;
    struct gap gap = {0};
    gap_sleep(&gap, 1000 * MS);
    assert_int_equal(gap_wake(&gap, 900 * MS), 0);
    gap_work(&gap, 4000 * MS);
    assert_int_equal(gap_wake(&gap, 4900 * MS), 0);
    gap_work(&gap, 2000 * MS); // two of the next three seconds are CPU time
    assert_int_equal(gap_wake(&gap, 7900 * MS), 1000);
}

static void no_gap_before_first_sleep(void **state)
{
    (void)state;
    struct gap gap = {0};
    assert_int_equal(gap_wake(&gap, 5000 * MS), 0);
}

struct turn {
    uv_timer_t beat;
    uv_poll_t poll;
    uv_prepare_t prepare;
    uint64_t until_ms;
};

static void nothing(uv_timer_t *timer)
{
    (void)timer;
}

static void is_readable(uv_poll_t *poll, int status, int events)
{
    (void)poll;
    (void)status;
    (void)events;
}

static void before_sleep(uv_prepare_t *prepare)
{
    struct turn *turn = prepare->data;
    turn->until_ms = gap_until_ms(&turn->beat);
}

// If a new poll handle shortened the planned sleep, the following sleep would be reported as a gap.
static void new_poll_handle_does_not_shorten_planned_sleep(void **state)
{
    (void)state;
    uv_loop_t loop;
    struct turn turn = {0};
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    uv_loop_init(&loop);
    uv_timer_init(&loop, &turn.beat);
    uv_timer_start(&turn.beat, nothing, 5000, 5000);
    uv_poll_init(&loop, &turn.poll, ends[0]);
    uv_poll_start(&turn.poll, UV_READABLE, is_readable);
    uv_prepare_init(&loop, &turn.prepare);
    turn.prepare.data = &turn;
    uv_prepare_start(&turn.prepare, before_sleep);
    uv_run(&loop, UV_RUN_NOWAIT);
    assert_in_range(turn.until_ms, 1, 5000);
    uv_close((uv_handle_t *)&turn.beat, NULL);
    uv_close((uv_handle_t *)&turn.poll, NULL);
    uv_close((uv_handle_t *)&turn.prepare, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    close(ends[0]);
    close(ends[1]);
}

static void suspend_within_a_long_sleep_is_measured(void **state)
{
    (void)state;
    const uint64_t second_ns = 1000000000;
    struct gap gap = {0};
    assert_int_equal(gap_suspended_ms(&gap, 1000, 50 * second_ns), 0);
    gap_sleep(&gap, 60 * second_ns);
    assert_int_equal(gap_wake(&gap, 56 * second_ns), 0);
    assert_int_equal(gap_suspended_ms(&gap, 3000, 56 * second_ns), 4000);
    assert_int_equal(gap_suspended_ms(&gap, 13001, 66 * second_ns), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(suspend_within_a_long_sleep_is_measured),
        cmocka_unit_test(waking_in_time_is_no_gap),
        cmocka_unit_test(late_wakeup_is_reported_once),
        cmocka_unit_test(stop_between_events_is_a_gap),
        cmocka_unit_test(cpu_time_is_not_a_gap),
        cmocka_unit_test(no_gap_before_first_sleep),
        cmocka_unit_test(new_poll_handle_does_not_shorten_planned_sleep),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
