// test_store_damage.c - migration and repair, starting from the files of a killed agent of version 1.0.0.
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/io/store/repair.h"
#include "node/os/file.h"
#include "tests/unit/support/store/support_store.h"

enum { DATABASE, WAL, REDO, MIRROR, FILE_COUNT };
enum { SECTOR_SIZE = 512, RUN_COUNT = 120 };

static const char *const NAMES[] = {STORE_FILE, (STORE_FILE "-wal"), (STORE_FILE STORE_REDO_SUFFIX),
                                    STORE_MIRROR_FILE};
static struct support_store fixture;
static int directory;
static struct buffer image[FILE_COUNT];

// The step between the kill points, offsets or rounds that are tried. The nightly part tries all.
static size_t stride(size_t sampled)
{
    return getenv("KATYDID_SLOW_CASES") ? 1 : sampled;
}

struct contents {
    uint64_t records, everything; // sums of the hashes of rows
    int64_t ledger_count, is_repaired, has_lost, names_job;
};

static void save_image(void)
{
    for (size_t i = 0; i < FILE_COUNT; i++) {
        CLEANUP(file_close_fd) int fd = openat(directory, NAMES[i], O_RDONLY);
        buffer_clear(&image[i]);
        assert_true(fd < 0 || file_read(fd, INT_MAX, &image[i]) == 0);
    }
}

static void overwrite(size_t file, size_t offset, const void *data, size_t size)
{
    CLEANUP(file_close_fd) int fd = openat(directory, NAMES[file], O_WRONLY | O_CREAT, 0600);
    assert_int_equal(file_write_at(fd, data, size, offset), 0);
}

static void flip(size_t file, size_t offset, unsigned bit)
{
    overwrite(file, offset, &(uint8_t){(uint8_t)(image[file].data[offset] ^ 1u << bit)}, 1);
}

static void restore_image(void)
{
    DIR *list = opendir(fixture.directory);
    assert(list);
    for (const struct dirent *entry; (entry = readdir(list));)
        unlinkat(directory, entry->d_name, 0);
    closedir(list);
    for (size_t i = 0; i < FILE_COUNT; i++)
        if (image[i].size)
            overwrite(i, 0, image[i].data, image[i].size);
}

static int set_up(void **state)
{
    (void)state;
    int status;
    support_store_init(&fixture);
    fixture.options.redo_log_bytes = 16 * 1024;
    directory = open(fixture.directory, O_RDONLY | O_DIRECTORY);
    const pid_t child = fork();
    if (!child)
        _exit(execlp("tar", "tar", "-xf", KATYDID_SOURCE_DIR "/tests/golden/1.0/node.tar.xz", "-C",
                     fixture.directory, "--strip-components=2", "old/net", (char *)NULL));
    assert_int_equal(waitpid(child, &status, 0), child);
    save_image();
    return status;
}

static int tear_down(void **state)
{
    (void)state;
    for (size_t i = 0; i < FILE_COUNT; i++)
        buffer_deinit(&image[i]);
    close(directory);
    support_store_deinit(&fixture);
    return 0;
}

static int64_t number_of(struct database *database, const char *sql)
{
    int64_t number = 0;
    assert_int_equal(database_number(database, sql, NULL, &number), 0);
    return number;
}

static uint64_t hash_rows(struct database *database, const char *sql)
{
    static const uint8_t key[16];
    uint64_t sum = 0;
    int outcome;
    sqlite3_stmt *rows = database_prepare(database, sql, NULL);
    while (database_next(database, rows, &outcome))
        sum += short_hash(key, database_column_bytes(rows, 0));
    assert_int_equal(outcome, 0);
    return sum;
}

// Opens the files as the store does, and checks that the tables agree with each other.
static struct contents recover(void)
{
    struct database database = {0};
    struct transaction transaction;
    struct mirror mirror;
    const struct disk_budget budget = disk_budget_of(directory);
    assert_int_equal(repair_open(&(struct repair){fixture.path, directory, &fixture.options, &budget,
                                                  &database, &transaction, &mirror}),
                     0);
    assert_true(database_has_checksums(&database));
    assert_true(number_of(&database, "SELECT integrity_check = 'ok' FROM pragma_integrity_check"));
    assert_false(number_of(&database,
                           "SELECT 1 FROM item WHERE ledger NOT IN (SELECT row FROM ledger) UNION SELECT 1 "
                           "FROM ledger WHERE kind < 68 AND row NOT IN (SELECT ledger FROM item)"));
    const struct contents contents = {
        .records = hash_rows(&database, "SELECT envelope FROM record WHERE kind NOT IN (35, 80)"),
        .everything = hash_rows(
            &database,
            "SELECT envelope FROM record UNION ALL SELECT envelope FROM ledger UNION ALL SELECT key || "
            "hex(value) FROM meta UNION ALL SELECT job || last || status FROM item UNION ALL SELECT run FROM "
            "segment UNION ALL SELECT decided FROM cursor UNION ALL SELECT reason FROM event_log"),
        .ledger_count = number_of(&database, "SELECT COUNT(*) FROM ledger"),
        .is_repaired = number_of(&database, "SELECT repaired_at > 0 FROM state"),
        .has_lost = number_of(&database, "SELECT lost_at > 0 FROM state"),
        .names_job = number_of(&database, "SELECT lost_jobs = 'main/good' FROM state")};
    mirror_close(&mirror);
    transaction_close(&transaction);
    database_deinit(&database);
    return contents;
}

static void add_runs(int count, int per_batch)
{
    for (int i = 1; i <= count; i++) {
        const struct ledger_occurrence due = support_due("a", SUPPORT_WALL_MS + (int64_t)fixture.ticket);
        const struct ledger_result result = support_result(&due, LEDGER_OK);
        support_store_result(&fixture, &result);
        if (i % per_batch == 0)
            support_store_settle(&fixture);
    }
}

// Makes an image in which the database, the WAL and the redo log each have runs of their own.
static struct contents make_current_image(void)
{
    support_store_open(&fixture);
    add_runs(RUN_COUNT, RUN_COUNT);
    support_store_close(&fixture);
    support_store_open(&fixture);
    add_runs(60, 4);
    save_image();
    support_store_close(&fixture);
    image[REDO].size = fixture.options.redo_log_bytes;
    restore_image();
    const struct contents whole = recover();
    assert_false(whole.is_repaired);
    return whole;
}

// --- kill -9 ---

static bool changes_files(uint64_t call)
{
#ifdef SYS_rename
    if (call == SYS_rename || call == SYS_unlink)
        return true;
#endif
    return call == SYS_pwrite64 || call == SYS_write || call == SYS_fsync || call == SYS_fdatasync ||
           call == SYS_ftruncate || call == SYS_unlinkat || call == SYS_renameat2;
}

// Starts the store in `folder`, in a process for run_to_next_change().
static pid_t start_traced(const char *folder)
{
    char path[SUPPORT_DIR_SIZE + sizeof STORE_FILE];
    snprintf(path, sizeof path, "%s/" STORE_FILE, folder);
    const pid_t child = fork();
    if (!child)
        _exit(ptrace(PTRACE_TRACEME, 0, NULL, NULL) || raise(SIGSTOP) ||
              store_open(path, &fixture.options, &fixture.store) || store_write_now(fixture.store, NULL, 0));
    assert_int_equal(waitpid(child, NULL, 0), child);
    assert_int_equal(
        ptrace(PTRACE_SETOPTIONS, child, NULL, (long)(PTRACE_O_TRACESYSGOOD | PTRACE_O_EXITKILL)), 0);
    return child;
}

// Stops the process just before it next changes a file. Returns false if it ends first.
static bool run_to_next_change(pid_t child)
{
    int status = -1;
    while (!ptrace(PTRACE_SYSCALL, child, NULL, NULL) && waitpid(child, &status, 0) == child &&
           WIFSTOPPED(status)) {
        struct __ptrace_syscall_info call = {0};
        assert_int_equal(WSTOPSIG(status), SIGTRAP | 0x80);
        ptrace(PTRACE_GET_SYSCALL_INFO, child, sizeof call, &call);
        if (call.op == PTRACE_SYSCALL_INFO_ENTRY && changes_files(call.entry.nr))
            return true;
    }
    assert_int_equal(status, 0);
    return false;
}

// The files of a stopped process are what a kill would leave, so one process serves for all kill points.
static void kill_at_each_change(bool is_damaged)
{
    restore_image();
    const struct contents expected = recover();
    assert_int_equal(expected.is_repaired, is_damaged);
    assert_true(expected.ledger_count > 0);
    char live[SUPPORT_DIR_SIZE];
    support_dir_make(live);
    restore_image();
    support_dir_copy(fixture.directory, live);
    size_t count = 0;
    for (const pid_t child = start_traced(live); run_to_next_change(child); count++) {
        if (count % stride(23))
            continue;
        support_dir_copy(live, fixture.directory);
        const struct contents found = recover();
        assert_memory_equal(&found, &expected, sizeof found);
    }
    support_dir_remove(live);
    print_message("killed at %zu points\n", (count - 1) / stride(23) + 1);
    assert_true(count > 50);
}

static void migration_survives_a_kill_at_each_write(void **state)
{
    (void)state;
    kill_at_each_change(false);
}

static size_t offset_of(size_t file, const char *text)
{
    const uint8_t *found = memmem(image[file].data, image[file].size, text, strlen(text));
    assert_non_null(found);
    return (size_t)(found - image[file].data);
}

static const char JOB_NAME[] = "\x04main\x12\x04good"; // as encoded in its definition

static void repair_survives_a_kill_at_each_write(void **state)
{
    (void)state;
    recover();
    save_image();
    image[DATABASE].data[offset_of(DATABASE, JOB_NAME)] ^= 1;
    kill_at_each_change(true);
}

// --- damage ---

static void migration_drops_and_names_a_damaged_job(void **state)
{
    (void)state;
    flip(DATABASE, offset_of(DATABASE, JOB_NAME) + sizeof JOB_NAME + 4, 0);
    assert_true(recover().names_job);
}

static void migration_applies_the_old_redo_log_after_a_hole(void **state)
{
    (void)state;
    flip(REDO, 20, 0);
    const struct contents found = recover();
    restore_image();
    unlinkat(directory, NAMES[REDO], 0);
    assert_true(found.has_lost);
    assert_true(found.everything != recover().everything);
}

static void damage_at_random(size_t file, uint64_t *random)
{
    uint8_t block[4096] = {0};
    size_t size = image[file].size;
    while (size > SECTOR_SIZE && !image[file].data[size - 1])
        size--;
    const size_t at = (size_t)(support_random(random) % size), sector = at / SECTOR_SIZE * SECTOR_SIZE;
    const uint64_t kind = support_random(random) % 16;
    if (kind < 6) {
        flip(file, at, (unsigned)(support_random(random) % 8));
    } else if (kind < 12) {
        memset(block, kind % 2 ? 0 : 0xff, sizeof block);
        overwrite(file, sector, block, kind < 10 ? SECTOR_SIZE : sizeof block);
    } else if (kind < 14) { // a misdirected write
        overwrite(file, at / 1024 * 1024, image[file].data + at / 2048 * 1024, 1024);
    } else {
        unlinkat(directory, NAMES[file], 0);
        if (kind == 14)
            overwrite(file, 0, image[file].data, at);
    }
}

static void random_damage_costs_no_job_and_no_loss_is_silent(void **state)
{
    (void)state;
    const struct contents whole = make_current_image();
    const char *wanted = getenv("KATYDID_DAMAGE_ROUNDS");
    const uint64_t round_count = wanted ? strtoull(wanted, NULL, 10) : 160 / stride(5);
    int64_t repaired[FILE_COUNT] = {0}, kept[FILE_COUNT] = {0};
    for (uint64_t round = 0; round < round_count; round++) {
        uint64_t random = round;
        const size_t file = round % FILE_COUNT;
        restore_image();
        for (uint64_t i = 0; i <= round % 3; i++)
            damage_at_random(file, &random);
        const struct contents found = recover();
        if (found.records != whole.records || (found.everything != whole.everything && !found.has_lost))
            fail_msg("round %u: damage to %s lost a record, or lost history silently", (unsigned)round,
                     NAMES[file]);
        repaired[file] += found.is_repaired;
        kept[file] += found.ledger_count;
    }
    for (size_t file = 0; file < FILE_COUNT; file++) {
        const int64_t percent = kept[file] * 100 * FILE_COUNT / (whole.ledger_count * (int64_t)round_count);
        print_message("%s: %d repairs, %d%% of the history kept\n", NAMES[file], (int)repaired[file],
                      (int)percent);
        assert_true(repaired[file] > 0 && percent > 50);
    }
}

static void damage_to_the_file_header_costs_no_job(void **state)
{
    (void)state;
    const struct contents whole = recover();
    save_image();
    for (size_t at = 15; at < 32;
         at++) { // the page size, the reserved bytes and the page count are among these
        restore_image();
        flip(DATABASE, at, 3);
        const struct contents found = recover();
        assert_true(found.is_repaired && found.records == whole.records);
    }
}

static void damage_to_an_old_file_header_stops_no_start(void **state)
{
    (void)state;
    unlinkat(directory, NAMES[WAL], 0); // it would replace the header
    save_image();
    const struct contents whole = recover();
    for (size_t at = 15; at < 100; at += stride(5)) {
        restore_image();
        flip(DATABASE, at, 3);
        const struct contents found = recover();
        if (found.records != whole.records && !found.has_lost)
            fail_msg("damage at byte %zu lost a record silently", at);
    }
}

static void a_bad_redo_sector_costs_at_most_its_frame(void **state)
{
    (void)state;
    static const uint8_t zeroes[SECTOR_SIZE];
    const struct contents whole = make_current_image();
    for (size_t at = 0; at < image[REDO].size; at += stride(3) * SECTOR_SIZE) {
        restore_image();
        overwrite(REDO, at, zeroes, sizeof zeroes);
        const struct contents found = recover();
        assert_true(found.is_repaired);
        assert_true(whole.ledger_count - found.ledger_count <= (found.has_lost ? 4 : 0));
    }
}

static off_t bad_offset; // of an unreadable byte in the file that `bad_file` keeps open
static int bad_file;

static ssize_t failing_pread(int fd, void *out, size_t size, off_t offset)
{
    struct stat bad, own;
    if (fstat(bad_file, &bad) || fstat(fd, &own) || bad.st_ino != own.st_ino || offset > bad_offset ||
        offset + (off_t)size <= bad_offset)
        return pread(fd, out, size, offset);
    errno = EIO;
    return -1;
}

static void a_read_error_is_repaired_like_damage(void **state)
{
    (void)state;
    const struct contents whole = make_current_image();
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    const char *call = vfs->xGetSystemCall(vfs, "pread64") ? "pread64" : "pread";
    for (size_t i = 0; i < 6; i++) {
        const size_t file = i % 2 ? WAL : DATABASE;
        restore_image();
        bad_file = openat(directory, NAMES[file], O_RDONLY);
        bad_offset = (off_t)(image[file].size * i / 6);
        vfs->xSetSystemCall(vfs, call, (sqlite3_syscall_ptr)failing_pread);
        const struct contents found = recover();
        vfs->xSetSystemCall(vfs, call, NULL);
        close(bad_file);
        assert_true(found.is_repaired && found.records == whole.records);
    }
}

static void a_checkpoint_does_not_adopt_a_damaged_wal_page(void **state)
{
    (void)state;
    support_store_open(&fixture);
    add_runs(1, 1);
    save_image();
    flip(WAL, image[WAL].size - 100, 0);
    support_store_close(&fixture);
    assert_true(recover().has_lost);
}

static void the_scrub_finds_damage_in_a_large_database(void **state)
{
    (void)state;
    struct event event;
    const struct contents whole = recover();
    support_store_execute(
        &fixture, "INSERT INTO event_log VALUES (NULL, 1 << 62, '', NULL, x'', zeroblob(8300 * 1024))");
    overwrite(DATABASE, (size_t)8250 * 1024 + 100, "x", 1);
    support_store_open(&fixture);
    while (fixture.storage != EVENT_STORAGE_FAILED)
        support_store_wait(&fixture, &event);
    assert_true(store_needs_repair(fixture.store));
    support_store_close(&fixture);
    const struct contents found = recover();
    assert_true(found.has_lost && found.ledger_count == whole.ledger_count);
}

static void the_mirror_follows_deletions_and_stays_small(void **state)
{
    (void)state;
    const struct contents whole = recover();
    support_store_open(&fixture);
    for (uint64_t i = 1; i <= 400; i++) {
        struct buffer body = {0};
        buffer_add_format(&body, "%1000u", (unsigned)i);
        const struct hash id = support_store_sign(&fixture, 2, ENVELOPE_PAUSE, &body);
        support_store_write(&fixture, &(struct effect_write){.kind = EFFECT_WRITE_RECORD_DROP, .record = id});
        if (i % 10 == 0)
            support_store_settle(&fixture);
    }
    support_store_close(&fixture);
    save_image();
    assert_true(image[MIRROR].size < 200000);
    assert_int_equal(unlink(fixture.path), 0);
    assert_true(recover().records == whole.records);
}

int main(void)
{
    if (system("command -v xz >/dev/null") != 0) { // every case unpacks a node of 1.0
        print_message("skipped: all cases: needs the program xz\n");
        return 77;
    }
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(migration_survives_a_kill_at_each_write),
        TEST(repair_survives_a_kill_at_each_write),
        TEST(migration_drops_and_names_a_damaged_job),
        TEST(migration_applies_the_old_redo_log_after_a_hole),
        TEST(random_damage_costs_no_job_and_no_loss_is_silent),
        TEST(damage_to_the_file_header_costs_no_job),
        TEST(damage_to_an_old_file_header_stops_no_start),
        TEST(a_bad_redo_sector_costs_at_most_its_frame),
        TEST(a_read_error_is_repaired_like_damage),
        TEST(a_checkpoint_does_not_adopt_a_damaged_wal_page),
        TEST(the_scrub_finds_damage_in_a_large_database),
        TEST(the_mirror_follows_deletions_and_stays_small),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
