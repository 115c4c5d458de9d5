// test_estimate.c - the learnt length of a job.
#include "node/core/queue/estimate.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void the_first_run_is_believed_and_each_later_counts_a_quarter(void **state)
{
    static const uint32_t TOOK_MEAN_SPREAD_MS[][3] = {{1000, 1000, 0}, {2000, 1250, 250}, {250, 1000, 437}};
    struct estimate estimate = {0};
    (void)state;
    for (int i = 0; i < 3; i++) {
        estimate_learn(&estimate, TOOK_MEAN_SPREAD_MS[i][0], 1 + i);
        assert_int_equal(estimate.mean_ms, TOOK_MEAN_SPREAD_MS[i][1]);
        assert_int_equal(estimate.spread_ms, TOOK_MEAN_SPREAD_MS[i][2]);
    }
}

static void a_result_heard_again_or_late_teaches_nothing(void **state)
{
    struct estimate estimate = {0};
    (void)state;
    estimate_learn(&estimate, 1000, 50);
    estimate_learn(&estimate, 9000, 50);
    estimate_learn(&estimate, 9000, 49);
    assert_true(estimate.mean_ms == 1000 && estimate.spread_ms == 0 && estimate.ended_ms == 50);
}

static void even_an_endless_run_is_forgotten(void **state)
{
    struct estimate estimate = {0};
    (void)state;
    estimate_learn(&estimate, UINT64_MAX, 1);
    assert_int_equal(estimate.mean_ms, UINT32_MAX);
    for (int i = 0; i < 100; i++)
        estimate_learn(&estimate, 500, 2 + i);
    assert_in_range(estimate.mean_ms, 500, 502);
    assert_in_range(estimate.spread_ms, 0, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_run_is_believed_and_each_later_counts_a_quarter),
        cmocka_unit_test(a_result_heard_again_or_late_teaches_nothing),
        cmocka_unit_test(even_an_endless_run_is_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
