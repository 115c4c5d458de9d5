// test_directory_snapshot.c - tests of comparing two snapshots of a directory.
#include "node/runner/watch/directory_snapshot.h"
#include "proto/record/definition.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static char folder[64];
static struct snapshot before;

static int set_up(void **state)
{
    (void)state;
    snprintf(folder, sizeof folder, "/tmp/katydid-snapshot-XXXXXX");
    return mkdtemp(folder) && chdir(folder) == 0 ? 0 : -1;
}

static int tear_down(void **state)
{
    char command[128];
    (void)state;
    snapshot_deinit(&before);
    snprintf(command, sizeof command, "rm -rf %s", folder);
    return chdir("/") == 0 && system(command) == 0 ? 0 : -1;
}

static void write_file(const char *name, const char *text)
{
    FILE *file = fopen(name, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static void take_snapshot(const char *pattern)
{
    snapshot_deinit(&before);
    snapshot_take(folder, pattern, &before);
}

// Returns the changes since the last snapshot, like "create a, move b", and keeps the new snapshot.
static const char *changes(const char *pattern, uint32_t wanted)
{
    static char text[1024];
    struct snapshot after;
    snapshot_take(folder, pattern, &after);
    struct snapshot_changes all = snapshot_compare(&before, &after, wanted);
    const struct snapshot_change *found = all.items;
    size_t used = 0;
    text[0] = '\0';
    for (size_t i = 0; i < all.count; i++) {
        const char *what = found[i].kind == DEFINITION_FILE_CREATE   ? "create"
                           : found[i].kind == DEFINITION_FILE_CHANGE ? "change"
                           : found[i].kind == DEFINITION_FILE_REMOVE ? "remove"
                                                                     : "move";
        used +=
            (size_t)snprintf(text + used, sizeof text - used, "%s%s %s", i ? ", " : "", what, found[i].name);
    }
    free(all.items);
    snapshot_deinit(&before);
    before = after;
    return text;
}

static void create_change_and_remove_are_detected(void **state)
{
    (void)state;
    write_file("old", "1");
    take_snapshot(NULL);
    assert_string_equal(changes(NULL, DEFINITION_FILE_ALL), "");
    write_file("new", "1");
    assert_string_equal(changes(NULL, DEFINITION_FILE_ALL), "create new");
    write_file("new", "longer");
    assert_string_equal(changes(NULL, DEFINITION_FILE_ALL), "change new");
    unlink("old");
    assert_string_equal(changes(NULL, DEFINITION_FILE_ALL), "remove old");
}

static void rename_is_a_move(void **state)
{
    (void)state;
    write_file("a", "1");
    take_snapshot(NULL);
    assert_int_equal(rename("a", "b"), 0);
    assert_string_equal(changes(NULL, DEFINITION_FILE_ALL), "move b");
    // The file does not match the pattern until it is renamed again
    assert_int_equal(rename("b", "c.part"), 0);
    take_snapshot("*.csv");
    assert_int_equal(rename("c.part", "c.csv"), 0);
    assert_string_equal(changes("*.csv", DEFINITION_FILE_ALL), "create c.csv");
}

static void only_wanted_changes_are_reported(void **state)
{
    (void)state;
    take_snapshot("*.csv");
    write_file("x.txt", "1");
    write_file("x.csv", "1");
    assert_string_equal(changes("*.csv", DEFINITION_FILE_REMOVE), "");
    take_snapshot(NULL);
    unlink("x.csv");
    unlink("x.txt");
    assert_string_equal(changes(NULL, DEFINITION_FILE_CREATE | DEFINITION_FILE_CHANGE), "");
}

static void a_replaced_folder_is_compared_by_names(void **state)
{
    (void)state;
    char other[80];
    write_file("kept", "1");
    take_snapshot(NULL);
    snprintf(other, sizeof other, "%s.old", folder);
    assert_int_equal(rename(folder, other), 0);
    assert_string_equal(changes(NULL, DEFINITION_FILE_ALL), "remove kept");
    assert_int_equal(mkdir(folder, 0700), 0);
    assert_int_equal(chdir(folder), 0);
    write_file("fresh", "1");
    assert_string_equal(changes(NULL, DEFINITION_FILE_ALL), "create fresh");
    snprintf(other, sizeof other, "rm -rf %s.old", folder);
    assert_int_equal(system(other), 0);
}

static void a_path_may_be_one_file(void **state)
{
    (void)state;
    struct snapshot none, some;
    char path[80];
    snprintf(path, sizeof path, "%s/one", folder);
    snapshot_take(path, NULL, &none);
    assert_int_equal(none.count, 0);
    write_file("one", "1");
    snapshot_take(path, NULL, &some);
    struct snapshot_changes found = snapshot_compare(&none, &some, DEFINITION_FILE_ALL);
    assert_int_equal(found.count, 1);
    assert_int_equal(found.items[0].kind, DEFINITION_FILE_CREATE);
    assert_string_equal(found.items[0].name, "");
    free(found.items);
    snapshot_deinit(&some);
    snapshot_deinit(&none);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(create_change_and_remove_are_detected, set_up, tear_down),
        cmocka_unit_test_setup_teardown(rename_is_a_move, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_wanted_changes_are_reported, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_replaced_folder_is_compared_by_names, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_path_may_be_one_file, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
