// test_last_run.c - tests that the status, time, node and reason of a job's last failure come from one run.
#include "node/cli/client/last_run.h"

#include "proto/reason/reason.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct control_run row(int64_t due_ms, const char *node, enum ledger_status status, const char *reason)
{
    return (struct control_run){.due_ms = due_ms,
                                .last_due_ms = due_ms,
                                .node = node,
                                .status = status,
                                .reason = reason,
                                .is_task = node[0] != 0,
                                .is_per_node = true};
}

static void failure_is_not_explained_by_another_run_or_an_offline_node(void **state)
{
    (void)state;
    const struct reason exited = reason_make(REASON_EXIT, 3, "");
    const char *offline = REASON_CONST(TASK_NODE_OFFLINE);
    const struct control_run rows[] = {
        row(2000, "", LEDGER_MISSED, ""),       row(2000, "a", LEDGER_MISSED, offline),
        row(2000, "b", LEDGER_OK, ""),          row(1000, "", LEDGER_FAILED, ""),
        row(1000, "a", LEDGER_MISSED, offline), row(1000, "b", LEDGER_FAILED, exited.packed)};
    struct last_run last = last_run_find(rows, COUNT_OF(rows), LEDGER_FAILED);
    assert_true(last.status == LEDGER_FAILED && last.at_ms == 1000 && last.count == 1);
    assert_string_equal(last.node, "b");
    assert_string_equal(last.reason.packed, exited.packed);
    last = last_run_find(rows, 3, LEDGER_FAILED); // the failed run is not in the history
    assert_true(last.status == LEDGER_MISSED && last.at_ms == 2000);
    assert_string_equal(last.reason.packed, offline);
    assert_int_equal(last_run_find(rows, COUNT_OF(rows), LEDGER_MISSED).count, 2);
}

static void pending_retry_is_no_failure(void **state)
{
    (void)state;
    struct control_run rows[] = {row(1000, "", LEDGER_OPEN, ""), row(1000, "a", LEDGER_FAILED, "")};
    assert_int_equal(last_run_find(rows, COUNT_OF(rows), LEDGER_FAILED).status, LEDGER_FAILED);
    rows[1].is_retrying = true;
    assert_int_equal(last_run_find(rows, COUNT_OF(rows), LEDGER_FAILED).count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(failure_is_not_explained_by_another_run_or_an_offline_node),
        cmocka_unit_test(pending_retry_is_no_failure),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
