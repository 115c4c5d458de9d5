// test_retention_timer.c - tests when the history of each job is trimmed.
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define DAY_MS (24 * 3600 * 1000LL)

static struct support_core *const core = &support_core_fixture;

static void every_job_is_trimmed_within_ten_minutes(void **state)
{
    (void)state;
    int turns[205] = {0};
    for (size_t i = 0; i < COUNT_OF(turns); i++) {
        char name[16];
        snprintf(name, sizeof name, "j%zu", i);
        const struct definition definition = support_definition(name);
        (void)support_core_job(core, &definition);
    }
    support_core_drain(core);
    for (int minute = 0; minute < 20; minute++)
        retention_trim_next(&core->ledger, &core->sources);
    for (const struct effect *effect; (effect = support_core_next(core, EFFECT_STORE));)
        turns[atoi(effect->is.write.job + sizeof "main/j" - 1)]++;
    for (size_t i = 0; i < COUNT_OF(turns); i++)
        assert_int_equal(turns[i], 2);
}

static const struct effect *trim_after(int64_t ms)
{
    support_core_advance(core, ms);
    core->self.clock.aging_ms = core->self.wall_ms;
    support_core_drain(core);
    retention_trim_next(&core->ledger, &core->sources);
    return support_core_next(core, EFFECT_STORE);
}

static void history_of_deleted_job_is_removed_after_thirty_days(void **state)
{
    (void)state;
    support_core_add_record(core, support_delete(&core->keys, &core->keys.alice, "backup", 2, 0));
    assert_null(trim_after(29 * DAY_MS));
    const struct effect *effect = trim_after(2 * DAY_MS);
    assert_non_null(effect);
    assert_string_equal(effect->is.write.job, "main/backup");
    assert_int_equal(effect->is.write.before_ms, SUPPORT_WALL_MS + DAY_MS);
    assert_int_equal(trim_after(38 * DAY_MS)->is.write.kind, EFFECT_WRITE_RETAIN);
    assert_int_equal(trim_after(2 * DAY_MS)->is.write.kind, EFFECT_WRITE_FORGET); // with its cursors
}

static void limit_of_the_agent_shortens_but_never_extends_retention(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    (void)support_core_job(core, &definition);
    core->self.retention.keep_ms = 2 * DAY_MS;
    assert_int_equal(trim_after(3 * DAY_MS)->is.write.before_ms, SUPPORT_WALL_MS + DAY_MS);
    core->self.retention.keep_ms = 90 * DAY_MS;
    assert_int_equal(trim_after(28 * DAY_MS)->is.write.before_ms, SUPPORT_WALL_MS + DAY_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(limit_of_the_agent_shortens_but_never_extends_retention),
        SUPPORT_CORE_TEST(every_job_is_trimmed_within_ten_minutes),
        SUPPORT_CORE_TEST(history_of_deleted_job_is_removed_after_thirty_days),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
