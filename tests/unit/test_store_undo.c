// test_store_undo.c - records of which only a part is of a time that never was.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/unit/support_store.h"

#define MINUTE_MS 60000LL

static struct support_store *const fixture = &support_store_fixture;

// Claims of a schedule that was replaced are closed before they are due. The record stays for what else it
// says, so nobody would find that a part of it is lacking.
static void what_a_right_clock_closed_ahead_of_its_time_is_not_undone(void **state)
{
    (void)state;
    const struct effect_query all = {.query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/a", .limit = 100};
    struct effect_write write = {.kind = EFFECT_WRITE_UNDO, .job = "", .after_ms = SUPPORT_WALL_MS};
    struct ledger_verdict verdicts[3];
    struct support_rows rows;
    struct buffer body = {0};
    for (int i = 0; i < 3; i++)
        verdicts[i] = (struct ledger_verdict){.occurrence = support_due("a", SUPPORT_WALL_MS + i * 500),
                                              .last_due_ms = SUPPORT_WALL_MS + i * 500,
                                              .count = 1,
                                              .status = LEDGER_MISSED,
                                              .reason = "given up",
                                              .at_ms = SUPPORT_WALL_MS};
    verdicts[2].at_ms += 60 * MINUTE_MS; // by a false clock
    ledger_verdicts_encode(verdicts, 3, &body);
    support_store_sign(fixture, 1, ENVELOPE_VERDICT, &body);
    support_store_write(fixture, &write);
    support_store_ask(fixture, &all, &rows);
    assert_int_equal(rows.count, 2);
    support_rows_deinit(&rows);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_a_right_clock_closed_ahead_of_its_time_is_not_undone,
                                        support_store_set_up, support_store_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
