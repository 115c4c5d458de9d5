// test_rollout_plan.c - tests the next step of a rollout, and the size of its stages.
#include "node/ledger/rollout_plan.h"
#include "proto/record/definition.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct spread CANARIES = {SPREAD_ROLLING, .canary_count = 2, .batch_percent = 25,
                                       .failed_percent = 10},
                           PLAIN = {SPREAD_ROLLING, .batch_count = 1, .failed_percent = 10};

#define DECIDE(stages, ...) plan_decide(&(struct plan){&(stages), 20, .counts = {__VA_ARGS__}})

static void canaries_go_first_and_may_not_fail(void **state)
{
    (void)state;
    assert_int_equal(DECIDE(CANARIES, [PLAN_PASSED] = 1).stage_size, 1);
    assert_int_equal(DECIDE(CANARIES, [PLAN_PASSED] = 2).stage_size, 5);
    assert_int_equal(plan_decide(&(struct plan){&CANARIES, 3, .counts[PLAN_PASSED] = 2}).stage_size, 1);
    assert_int_equal(DECIDE(CANARIES, [PLAN_PASSED] = 1, [PLAN_FAILED] = 1).step, PLAN_STOP);
    assert_int_equal(DECIDE(CANARIES, [PLAN_PASSED] = 2, [PLAN_FAILED] = 2, [PLAN_READY] = 16).step,
                     PLAN_NEXT_STAGE);
    assert_int_equal(DECIDE(CANARIES, [PLAN_PASSED] = 2, [PLAN_FAILED] = 3).step, PLAN_STOP);
}

static void a_silent_node_counts_as_if_it_had_failed(void **state)
{
    (void)state;
    assert_int_equal(DECIDE(CANARIES, [PLAN_PASSED] = 2, [PLAN_FAILED] = 1, [PLAN_LOST] = 1).step, PLAN_DONE);
    assert_int_equal(DECIDE(CANARIES, [PLAN_PASSED] = 2, [PLAN_FAILED] = 1, [PLAN_LOST] = 2).step,
                     PLAN_STOP_FOR_LOST);
    assert_int_equal(DECIDE(CANARIES, [PLAN_LOST] = 1).step, PLAN_STOP_FOR_LOST);
    assert_int_equal(DECIDE(CANARIES, [PLAN_PASSED] = 5, [PLAN_SILENT] = 2).stage_end, 12);
    assert_int_equal(DECIDE(CANARIES, [PLAN_PASSED] = 4, [PLAN_SILENT] = 3).stage_end, 7);
    assert_int_equal(DECIDE(PLAIN, [PLAN_SILENT] = 1, [PLAN_READY] = 19).step, PLAN_AWAIT_SILENT);
}

static void only_blocked_nodes_keep_a_rollout_open(void **state)
{
    (void)state;
    assert_int_equal(
        DECIDE(PLAIN, [PLAN_PASSED] = 1, [PLAN_ABSENT] = 9, [PLAN_HOLDING] = 8, [PLAN_BLOCKED] = 2).step,
        PLAN_DONE);
    assert_int_equal(DECIDE(PLAIN, [PLAN_PASSED] = 17, [PLAN_BLOCKED] = 3).step, PLAN_AWAIT_OPERATOR);
    assert_int_equal(DECIDE(PLAIN, [PLAN_HOLDING] = 20).step, PLAN_NONE_PASSED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(canaries_go_first_and_may_not_fail),
        cmocka_unit_test(a_silent_node_counts_as_if_it_had_failed),
        cmocka_unit_test(only_blocked_nodes_keep_a_rollout_open),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
