// test_file_name_batch.c - tests of batching file changes into watcher reports.
#include "node/runner/watch/file_name_batch.h"
#include "proto/record/definition.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct batch batch;
static struct watch_report report;

static int tear_down(void **state)
{
    (void)state;
    batch_deinit(&batch);
    report = (struct watch_report){0};
    return 0;
}

static void add(uint32_t what, const char *name)
{
    struct snapshot_change change = {.kind = what};
    snprintf(change.name, sizeof change.name, "%s", name);
    batch_add(&batch, &change);
}

// Builds the report and formats it like "1 a, 4 b".
static const char *format_report(void)
{
    static char text[512];
    uint32_t what;
    size_t used = 0;
    const char *name = NULL;
    batch_report(&batch, &report);
    assert_true(watch_report_is_valid(&report));
    text[0] = 0;
    while ((name = watch_report_next(&report, name, &what)))
        used += (size_t)snprintf(text + used, sizeof text - used, "%s%u %s", used ? ", " : "", what, name);
    return text;
}

static void each_file_is_reported_once_with_its_last_change(void **state)
{
    (void)state;
    add(DEFINITION_FILE_CREATE, "b");
    add(DEFINITION_FILE_CREATE, "a");
    add(DEFINITION_FILE_CHANGE, "b"); // a modification does not replace the creation
    add(DEFINITION_FILE_REMOVE, "a");
    add(DEFINITION_FILE_CHANGE, "");
    assert_string_equal(format_report(), "2 , 4 a, 1 b");
    assert_int_equal(report.count, 3);
}

static void overflowing_changes_are_counted(void **state)
{
    (void)state;
    char name[NAME_MAX + 1];
    for (int i = 0; i < 3000; i++) {
        snprintf(name, sizeof name, "%0200d", i);
        add(DEFINITION_FILE_CREATE, name);
    }
    batch_report(&batch, &report);
    assert_true(watch_report_is_valid(&report));
    assert_int_equal(report.count, 3000);
    assert_int_equal(report.named, LIMIT_CHANGED_NAMES_SIZE_MAX / 202);
    for (int i = 0; i < BATCH_COUNT_MAX; i++) {
        snprintf(name, sizeof name, "more%d", i);
        add(DEFINITION_FILE_CREATE, name);
    }
    report = (struct watch_report){0};
    batch_report(&batch, &report);
    assert_int_equal(report.count, 3000 + BATCH_COUNT_MAX);
}

static void forged_report_is_rejected(void **state)
{
    (void)state;
    add(DEFINITION_FILE_CREATE, "a");
    batch_report(&batch, &report);
    struct watch_report forged = report;
    assert_true(watch_report_is_valid(&forged));
    forged.names[0] = 3;
    assert_false(watch_report_is_valid(&forged));
    forged = report, forged.names[1] = '/';
    assert_false(watch_report_is_valid(&forged));
    forged = report, forged.size = sizeof forged.names + 1;
    assert_false(watch_report_is_valid(&forged));
    forged = report, forged.size = 2; // the name lacks its terminator
    assert_false(watch_report_is_valid(&forged));
    forged = report, forged.named = 2, forged.count = 2;
    assert_false(watch_report_is_valid(&forged));
    forged = report, forged.count = 0;
    assert_false(watch_report_is_valid(&forged));
    forged = report, forged.size = 0, forged.named = 0;
    assert_false(watch_report_is_valid(&forged));
    memset(&forged, 0xff, sizeof forged);
    assert_false(watch_report_is_valid(&forged));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(each_file_is_reported_once_with_its_last_change),
        TEST(overflowing_changes_are_counted),
        TEST(forged_report_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
