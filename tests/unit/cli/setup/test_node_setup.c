// test_node_setup.c - tests the files that `init` and `join` create for a new node.
#include "node/io/listen_addresses.h"
#include "node/os/disk_budget.h"
#include "node/os/disk_reserve_file.h"
#include "tests/unit/support/store/support_store.h"
#include "tests/unit/support/support_setup.h"

#include <fcntl.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static struct support_store fixture;
static struct support_setup setup;
static struct agent_dir dir;

static int set_up(void **state)
{
    (void)state;
    char path[512];
    support_store_init(&fixture);
    support_setup_init(&setup);
    snprintf(path, sizeof path, "%s/node", fixture.directory);
    return agent_dir_create(&dir, path);
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status, (void)kind, (void)place;
    return remove(path);
}

static int tear_down(void **state)
{
    (void)state;
    nftw(dir.path, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    agent_dir_close(&dir);
    support_setup_deinit(&setup);
    support_store_deinit(&fixture);
    return 0;
}

static void create_node(void)
{
    const struct node_setup node_setup = {
        .keys = &setup.keys,
        .records = &setup.records,
        .runner = {.pin = {.node_name = "here"}, .genesis = buffer_view(&setup.trust.genesis)}};
    assert_int_equal(node_setup_save(&dir, &node_setup), 0);
}

static struct stat stat_at(int directory, const char *name)
{
    struct stat status;
    assert_int_equal(fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW), 0);
    return status;
}

static void the_store_has_records_and_members_in_one_file(void **state)
{
    (void)state;
    struct support_rows rows;
    support_setup_add_alive(&setup, "127.0.0.9:5289");
    create_node();
    assert_int_equal(renameat(dir.net, STORE_FILE, AT_FDCWD, fixture.path), 0);
    assert_int_equal(store_open(fixture.path, &fixture.options, &fixture.store), 0);
    store_start(fixture.store);
    support_store_gather(&fixture, 0, &rows);
    assert_int_equal(rows.count, setup.records.count);
    // The genesis record comes first
    assert_true(hash_equal(&rows.rows[0].record, &setup.trust.fleet.hash));
    assert_int_equal(support_rows_count(&rows, EVENT_ROW_META), 1);
    assert_int_equal(rows.text[rows.count - 1][0], ENVELOPE_ALIVE);
    support_rows_deinit(&rows);
}

static void network_process_owns_its_files(void **state)
{
    (void)state;
    if (geteuid() == 0)
        dir.network_user = 4711;
    create_node();
    assert_int_equal(stat_at(dir.net, STORE_FILE).st_uid, dir.network_user);
    assert_int_equal(stat_at(dir.net, STORE_FILE).st_mode & 0777, 0600);
    assert_int_equal(stat_at(dir.net, RESERVE_FILE_NAME).st_uid, dir.network_user);
    assert_int_equal(stat_at(dir.runner, RESERVE_FILE_NAME).st_size,
                     disk_budget_of(dir.runner).runner_reserve_bytes);
    assert_int_equal(faccessat(dir.runner, STORE_FILE, F_OK, 0), -1);
}

static void existing_store_is_renamed_and_not_overwritten(void **state)
{
    (void)state;
    assert_int_equal(symlinkat(fixture.path, dir.net, STORE_FILE), 0);
    create_node();
    assert_true(S_ISREG(stat_at(dir.net, STORE_FILE).st_mode));
    assert_true(S_ISLNK(stat_at(dir.net, "former-1.db").st_mode));
    assert_int_equal(access(fixture.path, F_OK), -1);
}

static void seeds_are_lines_of_numeric_addresses(void **state)
{
    (void)state;
    struct address seeds[3];
    assert_int_equal(listen_load_seeds(dir.net, seeds, 3), 0);
    int file = openat(dir.net, "seeds", O_WRONLY | O_CREAT, 0600);
    const char text[] = "127.0.0.1:1\nnot an address\n[::1]\n127.0.0.3:3\n127.0.0.4:4\n";
    assert_int_equal(write(file, text, sizeof text - 1), (ssize_t)sizeof text - 1);
    close(file);
    assert_int_equal(listen_load_seeds(dir.net, seeds, 3), 3);
    assert_int_equal(seeds[0].port, 1);
    assert_int_equal(seeds[1].port, 5289);
    assert_int_equal(seeds[2].port, 3);
}

static void previously_renamed_stores_are_kept(void **state)
{
    (void)state;
    assert_int_equal(symlinkat("1", dir.net, "former-1.db"), 0);
    assert_int_equal(symlinkat("22", dir.net, "former-2.db-wal"), 0);
    assert_int_equal(symlinkat("333", dir.net, STORE_FILE), 0);
    assert_int_equal(symlinkat("4444", dir.net, STORE_FILE "-wal"), 0);
    create_node();
    assert_int_equal(stat_at(dir.net, "former-1.db").st_size, 1);
    assert_int_equal(stat_at(dir.net, "former-2.db-wal").st_size, 2);
    assert_int_equal(stat_at(dir.net, "former-3.db").st_size, 3);
    assert_int_equal(stat_at(dir.net, "former-3.db-wal").st_size, 4);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(the_store_has_records_and_members_in_one_file),
        TEST(network_process_owns_its_files),
        TEST(existing_store_is_renamed_and_not_overwritten),
        TEST(seeds_are_lines_of_numeric_addresses),
        TEST(previously_renamed_stores_are_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
