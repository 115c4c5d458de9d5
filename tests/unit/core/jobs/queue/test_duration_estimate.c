// test_duration_estimate.c - run time estimation.
#include "node/core/jobs/queue/duration_estimate.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void first_sample_sets_mean_and_later_ones_weigh_a_quarter(void **state)
{
    static const uint32_t TOOK_MEAN_SPREAD_MS[][3] = {{1000, 1000, 0}, {2000, 1250, 250}, {250, 1000, 437}};
    struct estimate estimate = {0};
    (void)state;
    for (int i = 0; i < 3; i++) {
        estimate_add(&estimate, TOOK_MEAN_SPREAD_MS[i][0], 1 + i);
        assert_int_equal(estimate.mean_ms, TOOK_MEAN_SPREAD_MS[i][1]);
        assert_int_equal(estimate.deviation_ms, TOOK_MEAN_SPREAD_MS[i][2]);
    }
}

static void duplicate_and_late_results_are_ignored(void **state)
{
    struct estimate estimate = {0};
    (void)state;
    estimate_add(&estimate, 1000, 50);
    estimate_add(&estimate, 9000, 50);
    estimate_add(&estimate, 9000, 49);
    assert_true(estimate.mean_ms == 1000 && estimate.deviation_ms == 0 && estimate.ended_ms == 50);
}

static void huge_sample_saturates_and_decays(void **state)
{
    struct estimate estimate = {0};
    (void)state;
    estimate_add(&estimate, UINT64_MAX, 1);
    assert_int_equal(estimate.mean_ms, UINT32_MAX);
    for (int i = 0; i < 100; i++)
        estimate_add(&estimate, 500, 2 + i);
    assert_in_range(estimate.mean_ms, 500, 502);
    assert_in_range(estimate.deviation_ms, 0, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(first_sample_sets_mean_and_later_ones_weigh_a_quarter),
        cmocka_unit_test(duplicate_and_late_results_are_ignored),
        cmocka_unit_test(huge_sample_saturates_and_decays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
