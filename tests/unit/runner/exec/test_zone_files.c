// test_zone_files.c - tests the zone file cache: files are read once, rechecked every minute, and never read
// from outside the zone directory.
#include "node/runner/exec/zone_files.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/os/zone_source.h"
#include "tests/unit/support/support_dir.h"

struct fixture {
    char folder[SUPPORT_DIR_SIZE];
    struct zone_files files;
};

static int set_up(void **state)
{
    struct fixture *fixture = base_alloc(1, sizeof *fixture);
    support_dir_make(fixture->folder);
    zone_files_init(&fixture->files);
    fixture->files.folder = fixture->folder;
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    zone_files_deinit(&fixture->files);
    support_dir_remove(fixture->folder);
    free(fixture);
    return 0;
}

// Copies the system zone `source` into the test directory as `name`, with a new inode.
static void put(struct fixture *fixture, const char *name, const char *source)
{
    char command[5 * SUPPORT_DIR_SIZE];
    snprintf(command, sizeof command, "cp /usr/share/zoneinfo/%s %s/new && mv %s/new %s/%s", source,
             fixture->folder, fixture->folder, fixture->folder, name);
    assert_int_equal(system(command), 0);
}

static int32_t offset_s(struct fixture *fixture, const char *name)
{
    const struct zone *zone = zone_files_zone(&fixture->files, name);
    assert_non_null(zone);
    return zone_offset_at(zone, 1700000000).utc_offset_s;
}

static void an_update_is_noticed_within_a_minute(void **state)
{
    struct fixture *fixture = *state;
    put(fixture, "Here", "Asia/Tokyo");
    assert_int_equal(offset_s(fixture, "Here"), 9 * 3600);
    assert_false(zone_files_check(&fixture->files, ZONE_FILES_CHECK_MS));
    put(fixture, "Here", "Asia/Dubai");
    assert_false(zone_files_check(&fixture->files, 2 * ZONE_FILES_CHECK_MS - 1));
    assert_int_equal(offset_s(fixture, "Here"), 9 * 3600);
    assert_true(zone_files_check(&fixture->files, 2 * ZONE_FILES_CHECK_MS));
    assert_true(zone_files_get(&fixture->files, "Here")->has_changed);
    assert_int_equal(offset_s(fixture, "Here"), 4 * 3600);
}

static void added_and_removed_zones_are_noticed(void **state)
{
    struct fixture *fixture = *state;
    char path[SUPPORT_DIR_SIZE + 16];
    assert_null(zone_files_zone(&fixture->files, "Later"));
    put(fixture, "Later", "Asia/Tokyo");
    assert_true(zone_files_check(&fixture->files, ZONE_FILES_CHECK_MS));
    assert_int_equal(offset_s(fixture, "Later"), 9 * 3600);
    snprintf(path, sizeof path, "%s/Later", fixture->folder);
    assert_int_equal(unlink(path), 0);
    assert_true(zone_files_check(&fixture->files, 2 * ZONE_FILES_CHECK_MS));
    assert_null(zone_files_zone(&fixture->files, "Later"));
    assert_int_equal(zone_files_get(&fixture->files, "Later")->bytes.size, 0);
}

static void invalid_oversized_and_special_files_are_rejected(void **state)
{
    struct fixture *fixture = *state;
    char command[2 * SUPPORT_DIR_SIZE];
    snprintf(command, sizeof command,
             "cd %s && echo junk >Junk && mkdir Folder && mkfifo Pipe && "
             "head -c 70000 /dev/zero >Giant",
             fixture->folder);
    assert_int_equal(system(command), 0);
    static const char *const names[] = {"Junk", "Folder", "Pipe", "Giant", "None"};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        assert_null(zone_files_zone(&fixture->files, names[i]));
    assert_int_equal(zone_files_get(&fixture->files, "Giant")->bytes.size, 0);
}

static void tzdata_version_is_read(void **state)
{
    struct fixture *fixture = *state;
    char command[3 * SUPPORT_DIR_SIZE];
    assert_int_equal(zone_files_get(&fixture->files, FRAME_ZONE_VERSION)->bytes.size, 0);
    snprintf(command, sizeof command, "(echo '# version 2026a'; head -c 200000 /dev/zero) >%s/tzdata.zi",
             fixture->folder);
    assert_int_equal(system(command), 0);
    assert_true(zone_files_check(&fixture->files, ZONE_FILES_CHECK_MS));
    const struct zone_file *file = zone_files_get(&fixture->files, FRAME_ZONE_VERSION);
    assert_in_range(file->bytes.size, 16, 64);
    assert_memory_equal(file->bytes.data, "# version 2026a\n", 16);
}

static void names_cannot_leave_the_folder(void **state)
{
    static const char *const bad[] = {"",  "..", "../x", "/etc/passwd", "a/../b", "a//b",          "a/",
                                      "/", ".",  "./a",  "a b",         "a\nb",   "Europe/.hidden"};
    static const char *const good[] = {"UTC",       "Europe/Berlin", "America/Argentina/Buenos_Aires",
                                       "Etc/GMT+5", "Etc/GMT-5",     "local"};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_false(zone_source_is_name(bad[i]));
    for (size_t i = 0; i < COUNT_OF(good); i++)
        assert_true(zone_source_is_name(good[i]));
}

static void utc_needs_no_file_and_local_reads_localtime(void **state)
{
    struct fixture *fixture = *state;
    char path[SUPPORT_DIR_SIZE + 16];
    put(fixture, "localtime", "Asia/Tokyo");
    snprintf(path, sizeof path, "%s/localtime", fixture->folder);
    fixture->files.local = path;
    assert_ptr_equal(zone_files_zone(&fixture->files, "UTC"), zone_utc());
    assert_int_equal(offset_s(fixture, "local"), 9 * 3600);
}

static void a_zone_is_found_under_its_other_names(void **state)
{
    struct fixture *fixture = *state;
    char command[2 * SUPPORT_DIR_SIZE];
    snprintf(command, sizeof command, "cd %s && mkdir America Europe", fixture->folder);
    assert_int_equal(system(command), 0);
    put(fixture, "America/New_York", "America/New_York");
    assert_int_equal(offset_s(fixture, "US/Eastern"), -5 * 3600); // Debian 13 lacks this legacy name
    put(fixture, "Europe/Kiev", "Europe/Kyiv");
    assert_int_equal(offset_s(fixture, "Europe/Kyiv"), 2 * 3600); // tzdata of 2021 has only the old name
    assert_null(zone_files_zone(&fixture->files, "US/Central"));
    put(fixture, "Europe/Kyiv", "Asia/Tokyo");
    assert_true(zone_files_check(&fixture->files, ZONE_FILES_CHECK_MS));
    assert_int_equal(offset_s(fixture, "Europe/Kyiv"),
                     9 * 3600); // a file with the exact name takes precedence
}

static void utc_aliases_work_without_zone_files(void **state)
{
    struct fixture *fixture = *state;
    static const char *const names[] = {"Etc/UTC", "Etc/GMT", "GMT", "Zulu", "Greenwich"};
    char path[SUPPORT_DIR_SIZE + 16];
    snprintf(path, sizeof path, "%s/localtime", fixture->folder);
    fixture->files.local = path;
    for (size_t i = 0; i < COUNT_OF(names); i++)
        assert_int_equal(offset_s(fixture, names[i]), 0);
    assert_int_equal(offset_s(fixture, "local"), 0);
    assert_int_equal(symlink("/usr/share/nowhere/zoneinfo/Europe/Berlin", path), 0);
    assert_true(zone_files_check(&fixture->files, ZONE_FILES_CHECK_MS));
    assert_null(zone_files_zone(&fixture->files, "local")); // the link names a zone that is not installed
    assert_int_equal(unlink(path), 0);
    assert_int_equal(symlink("/usr/share/nowhere/zoneinfo/Etc/UTC", path), 0);
    assert_true(zone_files_check(&fixture->files, 2 * ZONE_FILES_CHECK_MS));
    assert_int_equal(offset_s(fixture, "local"), 0);
}

static void tz_rule_works_as_named_or_local_zone(void **state)
{
    struct fixture *fixture = *state;
    char path[SUPPORT_DIR_SIZE + 16];
    assert_int_equal(offset_s(fixture, "TZ=AEST-10AEDT,M10.1.0,M4.1.0/3"), 11 * 3600);
    assert_null(zone_files_zone(&fixture->files, "TZ=../UTC"));
    assert_null(zone_files_zone(&fixture->files, "UTC+2"));
    snprintf(path, sizeof path, "%s/TZ", fixture->folder);
    FILE *file = fopen(path, "w");
    fputs("IST-5:30\n", file);
    fclose(file);
    fixture->files.local = "/no/such";
    fixture->files.local_rule = path;
    assert_int_equal(offset_s(fixture, "local"), 5 * 3600 + 1800);
}

static void unknown_names_do_not_fill_the_cache(void **state)
{
    struct fixture *fixture = *state;
    zone_files_get(&fixture->files, "Etc/UTC")->is_wanted = true;
    for (int i = 0; i < ZONE_FILES_COUNT_MAX; i++) {
        char name[32];
        snprintf(name, sizeof name, "Nowhere/Town%d", i);
        assert_null(zone_files_zone(&fixture->files, name));
    }
    assert_int_equal(offset_s(fixture, "TZ=JST-9"), 9 * 3600);
    assert_int_equal(fixture->files.count, ZONE_FILES_COUNT_MAX);
    assert_true(zone_files_get(&fixture->files, "Etc/UTC")->is_wanted);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(an_update_is_noticed_within_a_minute),
        TEST(added_and_removed_zones_are_noticed),
        TEST(invalid_oversized_and_special_files_are_rejected),
        TEST(names_cannot_leave_the_folder),
        TEST(tzdata_version_is_read),
        TEST(utc_needs_no_file_and_local_reads_localtime),
        TEST(a_zone_is_found_under_its_other_names),
        TEST(utc_aliases_work_without_zone_files),
        TEST(tz_rule_works_as_named_or_local_zone),
        TEST(unknown_names_do_not_fill_the_cache),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
