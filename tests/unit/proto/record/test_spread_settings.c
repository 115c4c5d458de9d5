// test_spread_settings.c - tests the encoding of task numbers as node ids, and validation of fan-out options.
#include "proto/base/limits.h"
#include "proto/record/spread_settings.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static void task_numbers_round_trip_and_sort_in_order(void **state)
{
    (void)state;
    struct node_id before = {{0}};
    for (uint16_t number = 1; number <= SPREAD_COUNT_MAX; number++) {
        const struct node_id target = spread_target((struct spread_task){number, SPREAD_COUNT_MAX});
        assert_int_equal(spread_task_of(&target).number, number);
        assert_int_equal(spread_task_of(&target).count, SPREAD_COUNT_MAX);
        assert_true(memcmp(&before, &target, sizeof target) < 0);
        before = target;
    }
}

static void invalid_target_has_no_task_number(void **state)
{
    (void)state;
    struct node_id targets[] = {spread_target((struct spread_task){3, 2}),
                                spread_target((struct spread_task){1, LIMIT_ITEM_COUNT_MAX + 1}),
                                spread_target((struct spread_task){0, 2}),
                                spread_target((struct spread_task){1, 2})};
    targets[3].b[0] = 1;
    assert_true(node_id_is_zero(&targets[2]));
    for (size_t i = 0; i < COUNT_OF(targets); i++)
        assert_int_equal(spread_task_of(&targets[i]).number, 0);
}

static void each_kind_has_its_own_options(void **state)
{
    (void)state;
    assert_true(spread_is_valid(&(struct spread){0}));
    assert_true(spread_is_valid(&(struct spread){.kind = SPREAD_NODES, .count = 2}));
    assert_true(spread_is_valid(&(struct spread){.kind = SPREAD_ROLLING, .batch_percent = 10}));
    assert_false(spread_is_valid(&(struct spread){.count = 2}));
    assert_false(spread_is_valid(&(struct spread){.kind = SPREAD_SHARDS, .count = 1}));
    assert_false(spread_is_valid(&(struct spread){.kind = SPREAD_SHARDS, .count = 2, .wait_ms = 1}));
    assert_false(spread_is_valid(&(struct spread){.kind = SPREAD_ROLLING, .count = 2}));
    assert_false(
        spread_is_valid(&(struct spread){.kind = SPREAD_ROLLING, .batch_count = 1, .batch_percent = 10}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(task_numbers_round_trip_and_sort_in_order),
        cmocka_unit_test(invalid_target_has_no_task_number),
        cmocka_unit_test(each_kind_has_its_own_options),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
