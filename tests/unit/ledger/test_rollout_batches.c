// test_rollout_batches.c - tests how a rolling run counts its tasks from the ledger.
#include "node/ledger/rollout_batches.h"
#include "proto/record/definition.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { DUE_MS = 1000 };

static const struct definition rolling = {.name = "", .namespace_name = "", .fanout.kind = SPREAD_ROLLING};

// Adds an attempt on `node` (0 means the fan-out run itself). The attempt ends 10 ms after its claim, unless
// `status` is LEDGER_OPEN.
static void attempt(struct attempt_table *known, uint8_t node, uint8_t number, enum ledger_status status,
                    int64_t at_ms)
{
    const struct ledger_claim claim = {.occurrence = {.target = {{node}}, .due_ms = DUE_MS},
                                       .run = {{node, number}},
                                       .attempt = number,
                                       .epoch.number = 1,
                                       .count = 1,
                                       .at_ms = at_ms};
    const struct ledger_result result = {.occurrence = claim.occurrence,
                                         .run = claim.run,
                                         .attempt = number,
                                         .status = status,
                                         .ended_ms = at_ms + 10,
                                         .count = 1};
    attempts_claim(known, &claim);
    if (status != LEDGER_OPEN)
        attempts_result(known, &result, &claim.executor);
}

static void tasks_are_counted_by_status(void **state)
{
    (void)state;
    static const enum ledger_status ends[] = {LEDGER_OPEN,   LEDGER_OPEN,   LEDGER_OK,     LEDGER_TIMEOUT,
                                              LEDGER_DENIED, LEDGER_MISSED, LEDGER_SKIPPED};
    struct attempt_table known = {0};
    for (uint8_t i = 0; i < COUNT_OF(ends); i++)
        attempt(&known, i, 1, ends[i], DUE_MS + 100 * i);
    const struct rollout rollout = rollout_of(&known, &rolling, &known.items[0], 0);
    assert_int_equal(rollout.tasks.open_count, 1);
    assert_int_equal(rollout.tasks.ok_count, 1);
    assert_int_equal(rollout.tasks.failed_count, 2);
    assert_int_equal(rollout.tasks.unrun_count, 2);
    assert_int_equal(rollout.tasks.unrun, LEDGER_MISSED);
    assert_int_equal(rollout.started_ms, DUE_MS + 100);
    assert_int_equal(rollout.ended_ms, DUE_MS + 410); // tasks that never ran do not extend the end time
    attempts_deinit(&known);
}

static void task_that_failed_before_a_stop_is_repeated_once(void **state)
{
    (void)state;
    struct attempt_table known = {0};
    attempt(&known, 1, 1, LEDGER_FAILED, 2000);
    attempt(&known, 0, 1, LEDGER_FAILED, 3000);
    assert_true(rollout_is_stopped(&known.items[0], 3010));
    assert_false(rollout_is_stopped(&known.items[0], 3011));
    assert_true(rollout_must_repeat(&rolling, &known.items[0], &known.items[1], 0));
    assert_int_equal(rollout_of(&known, &rolling, &known.items[0], 0).fresh_count, 0);
    attempt(&known, 1, 2, LEDGER_FAILED, 4000);
    assert_false(rollout_must_repeat(&rolling, &known.items[0], &known.items[1], 0));
    assert_int_equal(rollout_of(&known, &rolling, &known.items[0], 0).fresh_count, 1);
    attempts_deinit(&known);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tasks_are_counted_by_status),
        cmocka_unit_test(task_that_failed_before_a_stop_is_repeated_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
