// test_job_table_limits.c - tests that a full job table refuses only what fills it, and can be emptied.
#include "tests/unit/support/support_table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define HOUR 3600000LL
#define DAY  (24 * HOUR)

static struct support_table fx;

static int setup(void **state)
{
    (void)state;
    support_table_init(&fx);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    support_table_deinit(&fx);
    return 0;
}

static int submit(struct support_record record)
{
    struct record_id id;
    int outcome = table_submit(&fx.table, &fx.trust.log, buffer_view(&record.envelope), SUPPORT_WALL_MS, &id);
    support_record_deinit(&record);
    return outcome;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static void deleting_a_job_makes_space_for_another(void **state)
{
    (void)state;
    fx.table.job_count_max = 1;
    for (char name[] = "a"; name[0] <= 'h'; name[0]++) {
        assert_int_equal(submit(support_define(&fx, &fx.alice, name, 1, 1)), 0);
        assert_int_equal(submit(support_define(&fx, &fx.alice, "second", 1, 1)), TABLE_TOO_MANY_JOBS);
        assert_int_equal(submit(support_delete(&fx, &fx.alice, name, 2, 5)), 0);
        table_prune(&fx.table, SUPPORT_WALL_MS + 36 * DAY);
    }
    assert_int_equal(support_table_take(&fx, support_define(&fx, &fx.alice, "a", 1, 1)), TABLE_SUPERSEDED);
}

static void run_requests_leave_space_for_edits(void **state)
{
    (void)state;
    int outcome = submit(support_define(&fx, &fx.alice, "backup", 1, 1));
    fx.table.job_count_max = 4;
    for (int i = 0; !outcome; i++)
        outcome = submit(support_run_request(&fx, &fx.alice, "backup", i));
    assert_int_equal(outcome, TABLE_TOO_MANY_REQUESTS);
    assert_int_equal(submit(support_define(&fx, &fx.alice, "backup", 1, 2)), 0);
}

static void job_that_is_paused_very_often_can_be_resumed_and_deleted(void **state)
{
    (void)state;
    int outcome = submit(support_define(&fx, &fx.alice, "backup", 1, 1));
    fx.table.job_record_count_max = 32;
    for (int i = 0; !outcome; i++) {
        const struct support_record pause = support_pause(&fx, &fx.alice, "backup", 1, i);
        outcome = submit(pause);
        if (!outcome)
            assert_int_equal(submit(support_resume(&fx, &fx.alice, "backup", &pause.id, i)), 0);
    }
    assert_int_equal(outcome, TABLE_PAUSED_TOO_OFTEN);
    assert_int_equal(submit(support_delete(&fx, &fx.alice, "backup", 2, 100)), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(deleting_a_job_makes_space_for_another),
        TEST(run_requests_leave_space_for_edits),
        TEST(job_that_is_paused_very_often_can_be_resumed_and_deleted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
