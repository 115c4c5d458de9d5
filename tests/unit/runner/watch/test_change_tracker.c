// test_change_tracker.c - tests of finding the changed files of a real directory, in virtual time.
#include "node/runner/watch/change_tracker.h"
#include "proto/record/definition.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum { QUIET_MS = 5000 };

static char folder[64];
static struct tracker tracker;
static const char *path, *pattern, *open_name;
static uint64_t now_ms;

static bool is_open(void *context, const struct tracker_file *file)
{
    (void)context;
    return open_name && strcmp(file->name, open_name) == 0;
}

static int set_up(void **state)
{
    (void)state;
    tracker = (struct tracker){.wanted = DEFINITION_FILE_DEFAULT, .quiet_ms = QUIET_MS, .is_open = is_open};
    path = "in";
    pattern = open_name = NULL;
    snprintf(folder, sizeof folder, "/tmp/katydid-tracker-XXXXXX");
    return mkdtemp(folder) && chdir(folder) == 0 && mkdir("in", 0700) == 0 ? 0 : -1;
}

static int tear_down(void **state)
{
    char command[128];
    (void)state;
    tracker_deinit(&tracker);
    snprintf(command, sizeof command, "rm -rf %s", folder);
    return chdir("/") == 0 && system(command) == 0 ? 0 : -1;
}

static void append_to(const char *name)
{
    FILE *file = fopen(name, "a");
    assert_non_null(file);
    fputs("x", file);
    fclose(file);
}

// Scans after `ms`, and returns the changes that are ready, like "create a, remove b".
static const char *scan_after(uint64_t ms)
{
    static char text[256];
    CLEANUP(file_list_deinit) struct file_list changes = {0};
    struct snapshot snapshot;
    now_ms += ms;
    snapshot_take(path, pattern, 0, &snapshot);
    if (tracker_update(&tracker, &snapshot, now_ms))
        tracker_collect(&tracker, now_ms, &changes);
    file_list_deinit(&snapshot.files);
    text[0] = 0;
    for (size_t i = 0; i < changes.count; i++)
        if (changes.items[i].kind)
            snprintf(text + strlen(text), sizeof text - strlen(text), "%s%s %s", text[0] ? ", " : "",
                     definition_file_change_text(changes.items[i].kind), changes.items[i].name);
    return text;
}

static const char *settle(void)
{
    assert_string_equal(scan_after(1), "");
    return scan_after(QUIET_MS);
}

static void each_kind_of_change_is_found_once(void **state)
{
    (void)state;
    pattern = "*.csv";
    append_to("in/a.csv");
    append_to("in/b.csv");
    append_to("in/c.txt");
    assert_string_equal(settle(), "create a.csv, create b.csv");
    assert_int_equal(chmod("in/a.csv", 0400), 0);
    assert_string_equal(settle(), "");
    append_to("in/b.csv");
    assert_int_equal(rename("in/a.csv", "in/d.csv"), 0);
    assert_string_equal(settle(), "change b.csv, move a.csv, move d.csv");
    assert_int_equal(unlink("in/b.csv"), 0);
    assert_int_equal(rename("in/c.txt", "in/c.csv"), 0);
    assert_string_equal(settle(), "create c.csv, remove b.csv");
    assert_int_equal(tracker_ready_ms(&tracker), UINT64_MAX);
}

static void a_single_file_may_come_and_go(void **state)
{
    (void)state;
    path = "flag";
    assert_string_equal(settle(), "");
    append_to("flag");
    assert_string_equal(settle(), "create ");
    append_to("flag");
    assert_string_equal(settle(), "change ");
    assert_int_equal(unlink("flag"), 0);
    assert_string_equal(settle(), "remove ");
}

static void a_growing_file_delays_no_other(void **state)
{
    (void)state;
    append_to("in/done");
    for (int i = 0; i < 12; i++) {
        append_to("in/growing");
        assert_string_equal(scan_after(500), i == 10 ? "create done" : "");
    }
    assert_string_equal(tracker_find_oldest(&tracker)->name, "growing");
    assert_string_equal(settle(), "create growing");
}

static void files_that_come_together_are_reported_together(void **state)
{
    (void)state;
    append_to("in/a");
    assert_string_equal(scan_after(1), "");
    append_to("in/b");
    assert_string_equal(scan_after(500), "");
    assert_string_equal(scan_after(QUIET_MS - 500), "");
    assert_string_equal(scan_after(500), "create a, create b");
}

static void an_open_file_waits_unless_writes_are_wanted(void **state)
{
    (void)state;
    open_name = "upload";
    append_to("in/upload");
    append_to("in/other");
    assert_string_equal(settle(), "create other");
    assert_string_equal(settle(), "");
    open_name = NULL;
    assert_string_equal(scan_after(1), "create upload");
    open_name = "upload";
    tracker.wanted = DEFINITION_FILE_WRITE;
    append_to("in/upload");
    assert_string_equal(settle(), "write upload");
}

static void a_file_that_takes_the_place_of_another_is_new(void **state)
{
    (void)state;
    append_to("in/a");
    assert_string_equal(settle(), "create a");
    assert_int_equal(rename("in/a", "away"), 0);
    assert_string_equal(scan_after(1), "");
    assert_int_equal(rename("away", "in/a"), 0);
    assert_string_equal(settle(), "create a");
    append_to("new");
    assert_int_equal(rename("new", "in/a"), 0);
    assert_string_equal(settle(), "change a");
    tracker.wanted = DEFINITION_FILE_CREATE;
    append_to("new");
    assert_int_equal(rename("new", "in/a"), 0);
    assert_string_equal(settle(), "create a");
}

static void a_directory_that_is_not_mounted_yet_changes_nothing(void **state)
{
    (void)state;
    append_to("in/a");
    assert_string_equal(settle(), "create a");
    assert_int_equal(rename("in", "volume"), 0);
    assert_string_equal(settle(), "");
    assert_int_equal(mkdir("in", 0700), 0);
    assert_string_equal(settle(), "");
    append_to("volume/b");
    assert_int_equal(rename("volume", "in"), 0);
    assert_string_equal(settle(), "create b");
}

static void a_value_of_the_kernel_is_compared_by_content(void **state)
{
    (void)state;
    path = "/proc/self/comm";
    assert_string_equal(settle(), "create ");
    assert_string_equal(settle(), "");
    assert_int_equal(prctl(PR_SET_NAME, "other"), 0);
    assert_string_equal(settle(), "change ");
}

static void a_snapshot_says_why_it_is_incomplete(void **state)
{
    struct snapshot snapshot;
    (void)state;
    snapshot_take("missing", NULL, 0, &snapshot);
    assert_int_equal(snapshot.problem, ENOENT);
    snapshot_take("/dev/null", "*", 0, &snapshot);
    assert_int_equal(snapshot.problem, ENOTDIR);
    snapshot_take("/dev/null", NULL, 0, &snapshot);
    assert_true(snapshot.is_special);
    file_list_deinit(&snapshot.files);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_kind_of_change_is_found_once),
        TEST(a_single_file_may_come_and_go),
        TEST(a_growing_file_delays_no_other),
        TEST(files_that_come_together_are_reported_together),
        TEST(an_open_file_waits_unless_writes_are_wanted),
        TEST(a_file_that_takes_the_place_of_another_is_new),
        TEST(a_directory_that_is_not_mounted_yet_changes_nothing),
        TEST(a_value_of_the_kernel_is_compared_by_content),
        TEST(a_snapshot_says_why_it_is_incomplete),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
