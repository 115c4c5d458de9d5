#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>
#include <sqlite3.h>

#include "node/io/store/transaction.h"
#include "tests/unit/support/store/support_store.h"
#include "tests/unit/support/store/support_vfs.h"

#define REDO_FILE STORE_FILE STORE_REDO_SUFFIX

enum { WRITE_COUNT = 40 };

static struct support_store fixture;
static char replayed[SUPPORT_DIR_SIZE];
static _Atomic int redo_error; // errno with which the next write to the redo log fails, or 0
static _Atomic size_t redo_sync_count;
static bool is_damage_found; // by the last count_recovered

// The linker sends the redo log's system calls here. Those of SQLite, a shared library, go through the VFS.
ssize_t __real_pwrite64(int fd, const void *data, size_t size, off_t offset);
ssize_t __wrap_pwrite64(int fd, const void *data, size_t size, off_t offset);
ssize_t __wrap_pwrite64(int fd, const void *data, size_t size, off_t offset)
{
    const int error = atomic_exchange(&redo_error, 0);
    if (!error && support_vfs_write(REDO_FILE, (uint64_t)offset, data, size))
        return __real_pwrite64(fd, data, size, offset);
    errno = error ? error : EIO;
    return -1;
}

int __wrap_fdatasync(int fd);
int __wrap_fdatasync(int fd)
{
    if (fcntl(fd, F_GETFL) & O_DIRECT) // as overlayfs does on a file system without direct I/O
        return -1;
    redo_sync_count++;
    return support_vfs_sync(REDO_FILE) ? 0 : -1;
}

static int set_up(void **state)
{
    (void)state;
    support_vfs_register();
    support_store_init(&fixture);
    support_dir_make(replayed);
    fixture.options.vfs = SUPPORT_VFS_NAME;
    fixture.options.checkpoint_pages = 24; // small, so that the recording includes several checkpoints
    fixture.options.redo_log_bytes = 4096; // likewise for commits and reuse of the log
    redo_sync_count = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    support_store_deinit(&fixture);
    support_dir_remove(replayed);
    support_vfs_clear();
    return 0;
}

// Submits write `number`. In turn, that is a claim due at that time, a meta key of that name that spans two
// sectors, and an event-log entry with that stamp, which would be stored twice if it were replayed twice.
static void put(uint64_t number)
{
    char value[600];
    char key[24];
    if (number % 3 == 0) {
        struct ledger_occurrence due = support_due("a", (int64_t)number);
        struct ledger_claim claim = support_claim(&due);
        support_store_claim(&fixture, &claim);
        return;
    }
    snprintf(key, sizeof key, "%llu", (unsigned long long)number);
    memset(value, 'x', sizeof value);
    struct effect_write write = {
        .kind = EFFECT_WRITE_META, .key = key, .value = bytes_of(value, sizeof value)};
    if (number % 3 == 2)
        write = (struct effect_write){.kind = EFFECT_WRITE_EVENT_LOG,
                                      .log_entry = {.stamp = number, .what = "x"}};
    support_store_write(&fixture, &write);
}

// Submits writes up to number `last`, one to four at a time, and records their acknowledgements.
static void put_until(uint64_t last)
{
    for (uint64_t round = 0; fixture.ticket < last; round++) {
        for (uint64_t i = 0; i <= round % 4 && fixture.ticket < last; i++)
            put(fixture.ticket + 1);
        support_store_settle(&fixture);
        support_vfs_mark(fixture.settled);
    }
}

// Records the I/O of opening the store, of the writes after number `first` up to `last`, and of closing it.
static void record(uint64_t first, uint64_t last)
{
    support_store_open(&fixture);
    fixture.ticket = fixture.settled = first;
    put_until(last);
    support_store_close(&fixture);
}

static sqlite3_int64 number_of(sqlite3 *connection, const char *sql)
{
    sqlite3_stmt *statement;
    if (sqlite3_prepare_v2(connection, sql, -1, &statement, NULL) != SQLITE_OK)
        return -1;
    sqlite3_int64 number = sqlite3_step(statement) == SQLITE_ROW ? sqlite3_column_int64(statement, 0) : -1;
    sqlite3_finalize(statement);
    return number;
}

static bool is_sound(sqlite3 *connection)
{
    sqlite3_stmt *statement;
    if (sqlite3_prepare_v2(connection, "PRAGMA integrity_check", -1, &statement, NULL) != SQLITE_OK)
        return false;
    bool ok = sqlite3_step(statement) == SQLITE_ROW &&
              strcmp((const char *)sqlite3_column_text(statement, 0), "ok") == 0;
    sqlite3_finalize(statement);
    return ok;
}

#define EVERYTHING                                                                                           \
    "(SELECT CAST(key AS INTEGER) n FROM meta WHERE value = CAST(printf('%.600c', 'x') AS BLOB) "            \
    "UNION ALL SELECT last FROM item UNION ALL SELECT stamp FROM event_log)"

// Recovers the replayed files. Returns the number of writes in them, or -1 if the database is damaged or the
// writes have gaps or duplicates.
static int64_t count_recovered(void)
{
    char path[SUPPORT_DIR_SIZE + 16];
    struct database database;
    struct transaction transaction = {.log.fd = -1};
    int64_t count = -1;
    snprintf(path, sizeof path, "%s/" STORE_FILE, replayed);
    support_vfs_faults.is_paused = true;
    if (!database_open(&database, path, &fixture.options) &&
        !transaction_open(&transaction, &database, path, UINT64_MAX) && is_sound(database.connection))
        count = number_of(database.connection, "SELECT iif(COUNT(*) = COUNT(DISTINCT n) AND COUNT(*) = "
                                               "COALESCE(MAX(n), 0), COUNT(*), -1) FROM " EVERYTHING);
    is_damage_found = count >= 0 && (transaction.has_lost_commits || transaction.log.was_damaged ||
                                     database_scrub(&database, SIZE_MAX));
    transaction_close(&transaction);
    database_deinit(&database);
    support_vfs_faults.is_paused = false;
    return count;
}

// Like count_recovered, but also returns -1 if damage was reported. Many power failures leave the same bytes
// on disk, so the result is cached.
static int64_t count_undamaged(void)
{
    static struct recovery {
        bool is_known;
        uint64_t hash;
        int64_t count;
    } cache[4096];
    const uint64_t hash = support_dir_hash(replayed);
    struct recovery *recovery = &cache[hash % COUNT_OF(cache)];
    if (!recovery->is_known || recovery->hash != hash) {
        const int64_t count = count_recovered();
        *recovery = (struct recovery){true, hash, is_damage_found ? -1 : count};
    }
    return recovery->count;
}

// Replays a power failure at every point from operation `first` on, or only just before each sync, and counts
// the cases that lose data. With `ignores_sync`, stops at the first.
static size_t count_losses(size_t first, bool only_before_syncs)
{
    size_t losses = 0;
    for (size_t count = first; count <= support_vfs_count(); count++) {
        if (only_before_syncs && !support_vfs_is_sync(count))
            continue;
        for (enum support_vfs_loss loss = 0; loss < SUPPORT_VFS_LOSS_COUNT; loss++) {
            uint64_t acknowledged = support_vfs_replay(count, loss, count, replayed);
            if (count_undamaged() >= (int64_t)acknowledged)
                continue;
            losses++;
            if (support_vfs_faults.ignores_sync)
                return losses;
            print_error("power failure after operation %zu, loss mode %d: lost ticket %llu\n", count,
                        (int)loss, (unsigned long long)acknowledged);
        }
    }
    return losses;
}

static void acknowledged_writes_survive_any_power_failure(void **state)
{
    (void)state;
    record(0, WRITE_COUNT);
    assert_true(support_vfs_count() > 150);
    assert_true(redo_sync_count > 8);
    assert_int_equal(count_losses(0, false), 0);
}

// The process is killed, or the power fails, before each sync in turn. The store then recovers and accepts
// more writes, and the power fails again before each sync of that.
static void power_failure_during_recovery_loses_nothing(void **state)
{
    (void)state;
    static const enum support_vfs_loss crashes[] = {SUPPORT_VFS_KEEP, SUPPORT_VFS_PART};
    for (size_t i = 0; i < COUNT_OF(crashes); i++) {
        for (size_t cut = 0;; cut++) {
            support_vfs_crash(0, SUPPORT_VFS_KEEP, fixture.directory);
            record(0, WRITE_COUNT / 2);
            while (cut < support_vfs_count() && !support_vfs_is_sync(cut))
                cut++;
            if (cut >= support_vfs_count())
                break;
            support_vfs_crash(cut, crashes[i], fixture.directory);
            const size_t first = support_vfs_count();
            support_vfs_replay(first, SUPPORT_VFS_KEEP, 0, replayed);
            const int64_t kept = count_recovered();
            assert_true(kept >= 0);
            record((uint64_t)kept, (uint64_t)kept + 3);
            assert_int_equal(count_losses(first, true), 0);
        }
    }
}

// A file system that does not overwrite in place can run out of space even for the redo log.
static void full_disk_in_the_redo_log_loses_nothing(void **state)
{
    (void)state;
    support_store_open(&fixture);
    put_until(1);
    redo_error = EINVAL; // such file systems have no direct I/O either
    put_until(5);
    const size_t first = support_vfs_count();
    redo_error = ENOSPC;
    put_until(6); // a claim, which must not be refused
    assert_int_equal(redo_error, 0);
    put_until(12);
    support_store_close(&fixture);
    assert_int_equal(count_losses(first, false), 0);
}

// Leaves three writes in the replayed files, the last two of them in the first frame of the redo log.
static void crash_with_one_frame(const char *name, char path[SUPPORT_DIR_SIZE + 32])
{
    record(0, 3);
    size_t cut = 0;
    while (support_vfs_replay(cut, SUPPORT_VFS_KEEP, 0, replayed) < 3)
        cut++;
    assert_int_equal(count_recovered(), 3);
    snprintf(path, SUPPORT_DIR_SIZE + 32, "%s/%s", replayed, name);
}

static void frame_torn_within_a_sector_is_ignored(void **state)
{
    (void)state;
    char path[SUPPORT_DIR_SIZE + 32];
    crash_with_one_frame(REDO_FILE, path);
    const int file = open(path, O_WRONLY);
    assert_int_equal(__real_pwrite64(file, "torn", 4, 30), 4);
    close(file);
    assert_int_equal(count_recovered(), 1);
    assert_true(is_damage_found);
}

static void redo_log_of_an_earlier_commit_is_ignored(void **state)
{
    (void)state;
    char path[SUPPORT_DIR_SIZE + 32];
    crash_with_one_frame(STORE_FILE, path);
    assert_int_equal(rename(fixture.path, path), 0); // the later state, which has the frame's writes
    assert_int_equal(count_recovered(), 3);
}

static void replay_detects_ignored_syncs(void **state)
{
    (void)state;
    record(0, WRITE_COUNT);
    support_vfs_faults.ignores_sync = true;
    assert_true(count_losses(0, false) > 0);
    support_vfs_faults.ignores_sync = false;
}

static void store_opens_after_power_failure(void **state)
{
    (void)state;
    struct support_rows rows;
    record(0, WRITE_COUNT);
    size_t cut = support_vfs_count() / 2;
    uint64_t acknowledged = support_vfs_replay(cut, SUPPORT_VFS_PART, 7, fixture.directory);
    fixture.options.vfs = NULL;
    support_store_open(&fixture);
    support_store_gather(&fixture, 0, &rows);
    assert_false(rows.failed);
    assert_true(rows.count >= acknowledged * 2 / 3); // the event log is not loaded
    support_rows_deinit(&rows);
}

static void expect_failed(void)
{
    struct event event;
    uint64_t settled = fixture.settled;
    while (fixture.storage != EVENT_STORAGE_FAILED)
        support_store_wait(&fixture, &event);
    assert_int_equal(fixture.settled, settled);
}

// Waits until all earlier writes have been processed, by running a query.
static void wait_for_writes(void)
{
    struct support_rows rows;
    struct effect_query query = {.query = 99, .kind = EFFECT_QUERY_EVENT_LOG, .job = ""};
    store_query(fixture.store, &query);
    support_store_gather(&fixture, 99, &rows);
    support_rows_deinit(&rows);
}

static void write_between_queries_costs_one_write_and_one_sync(void **state)
{
    (void)state;
    fixture.options.redo_log_bytes = 0;
    support_store_open(&fixture);
    size_t cheap_count = 0;
    for (uint64_t number = 1; number <= 30; number++) {
        const size_t before = support_vfs_count();
        put(number);
        wait_for_writes();
        cheap_count += support_vfs_count() == before + 2;
    }
    assert_int_equal(fixture.settled, 30);
    assert_true(cheap_count >= 28); // the first is committed, and so is one after a pause of the test
}

static void after_a_failed_sync_nothing_is_acknowledged(void **state)
{
    (void)state;
    support_store_open(&fixture);
    put(1);
    support_store_settle(&fixture);
    support_vfs_faults.sync_fails = "";
    put(2);
    expect_failed();
    support_vfs_faults.sync_fails = NULL; // a retry would now succeed although the pages were lost
    put(4);
    wait_for_writes();
    assert_int_equal(fixture.settled, 1);
    assert_int_equal(fixture.refused, 0);
    assert_int_equal(store_pending_bytes(fixture.store), 0);
}

static void after_a_failed_write_nothing_is_acknowledged(void **state)
{
    (void)state;
    support_store_open(&fixture);
    put(1);
    support_store_settle(&fixture);
    support_vfs_faults.write_fails = true;
    put(2);
    expect_failed();
    support_vfs_faults.write_fails = false;
}

// Syncing the WAL succeeds, but syncing the database file during the checkpoint fails.
static void checkpoint_sync_failure_is_reported(void **state)
{
    (void)state;
    fixture.options.checkpoint_pages = 1000000;
    support_store_open(&fixture);
    for (uint64_t number = 1; number <= 30; number++)
        put(number);
    support_store_settle(&fixture);
    support_store_close(&fixture);
    fixture.options.checkpoint_pages = 1;
    support_store_open(&fixture);
    wait_for_writes();
    support_vfs_faults.sync_fails = "katydid.db";
    put(31); // the first write is always committed, and so is durable in the WAL
    struct event event;
    while (fixture.storage != EVENT_STORAGE_FAILED)
        support_store_wait(&fixture, &event);
    support_vfs_faults.sync_fails = NULL;
    put(32);
    wait_for_writes();
    assert_int_equal(fixture.settled, 31);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(acknowledged_writes_survive_any_power_failure),
        TEST(power_failure_during_recovery_loses_nothing),
        TEST(full_disk_in_the_redo_log_loses_nothing),
        TEST(frame_torn_within_a_sector_is_ignored),
        TEST(redo_log_of_an_earlier_commit_is_ignored),
        TEST(write_between_queries_costs_one_write_and_one_sync),
        TEST(replay_detects_ignored_syncs),
        TEST(store_opens_after_power_failure),
        TEST(after_a_failed_sync_nothing_is_acknowledged),
        TEST(after_a_failed_write_nothing_is_acknowledged),
        TEST(checkpoint_sync_failure_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
