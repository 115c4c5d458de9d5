// test_row_accessors.c - tests the ledger row accessors: job, occurrence, last due time and write time.
#include "node/core/event.h"
#include "node/ledger/row_accessors.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static const struct ledger_occurrence of = {.job = "main/a", .incarnation = 1, .due_ms = 1000};

static void a_range_reaches_to_its_last_due_time(void **state)
{
    (void)state;
    struct event_row claim = {.kind = EVENT_ROW_CLAIM}, result = {.kind = EVENT_ROW_RESULT},
                     skip = {.kind = EVENT_ROW_SKIP};
    claim.is.claim = (struct ledger_claim){.occurrence = of, .count = 4, .step_ms = 500};
    result.is.result = (struct ledger_result){.occurrence = of, .count = 4, .step_ms = 500};
    skip.is.skip = (struct ledger_skip){.occurrence = of, .count = 9, .last_due_ms = 7000};
    assert_int_equal(row_last_due_ms(&claim), 2500);
    assert_int_equal(row_last_due_ms(&result), 2500);
    assert_int_equal(row_last_due_ms(&skip), 7000);
    claim.is.claim.count = result.is.result.count = 1;
    assert_int_equal(row_last_due_ms(&claim), 1000);
    assert_int_equal(row_last_due_ms(&result), 1000);
}

static void cursor_has_a_job_but_no_occurrence(void **state)
{
    (void)state;
    struct event_row row = {.kind = EVENT_ROW_CURSOR};
    row.is.cursor = (struct ledger_cursor){.job = "main/b", .decided_ms = 3000};
    assert_null(row_occurrence(&row));
    assert_string_equal(row_job(&row), "main/b");
    assert_int_equal(row_last_due_ms(&row), 3000);
    assert_int_equal(row_written_ms(&row), 3000);
}

static void write_time_of_a_result_is_its_end_time(void **state)
{
    (void)state;
    struct event_row row = {.kind = EVENT_ROW_RESULT};
    row.is.result =
        (struct ledger_result){.occurrence = of, .started_ms = 1500, .ended_ms = 1700, .count = 1};
    assert_int_equal(row_written_ms(&row), 1700);
    assert_string_equal(row_job(&row), "main/a");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_range_reaches_to_its_last_due_time),
        cmocka_unit_test(cursor_has_a_job_but_no_occurrence),
        cmocka_unit_test(write_time_of_a_result_is_its_end_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
