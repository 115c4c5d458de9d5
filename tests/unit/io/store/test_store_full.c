#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/support/store/support_store.h"

// Tests of the store on a full disk. Each test mounts a small tmpfs in a private mount namespace.
static bool has_disks;
static struct support_store fixture;
static char filler[SUPPORT_DIR_SIZE + 16];

static bool write_text(const char *path, const char *text)
{
    int file = open(path, O_WRONLY);
    bool ok = file >= 0 && write(file, text, strlen(text)) == (ssize_t)strlen(text);
    if (file >= 0)
        close(file);
    return ok;
}

static bool make_mount_space(void)
{
    char map[64];
    unsigned user = geteuid();
    if (unshare(CLONE_NEWNS) == 0)
        return mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0;
    if (unshare(CLONE_NEWUSER | CLONE_NEWNS))
        return false;
    snprintf(map, sizeof map, "0 %u 1", user);
    return write_text("/proc/self/uid_map", map) && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0;
}

static int set_up(void **state)
{
    (void)state;
    support_store_init(&fixture);
    snprintf(filler, sizeof filler, "%s/filler", fixture.directory);
    if (has_disks && mount("tmpfs", fixture.directory, "tmpfs", 0, "size=12m"))
        return -1;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    support_store_close(&fixture);
    if (has_disks)
        umount(fixture.directory);
    support_store_deinit(&fixture);
    return 0;
}

static void need_disk(void)
{
    if (!has_disks) {
        print_message("needs permission to mount a tmpfs\n");
        skip();
    }
}

static void fill_disk(void)
{
    static char block[4096];
    int file = open(filler, O_WRONLY | O_CREAT | O_APPEND, 0600);
    assert_true(file >= 0);
    while (write(file, block, sizeof block) == (ssize_t)sizeof block)
        ;
    close(file);
}

// Fills the disk except for `size_bytes`.
static void fill_disk_except(size_t size_bytes)
{
    struct stat status;
    fill_disk();
    assert_int_equal(stat(filler, &status), 0);
    assert_int_equal(truncate(filler, status.st_size - (off_t)size_bytes), 0);
}

static bool has_ballast(void)
{
    char path[SUPPORT_DIR_SIZE + 16];
    snprintf(path, sizeof path, "%s/ballast", fixture.directory);
    return access(path, F_OK) == 0;
}

static void wait_for(enum event_storage storage)
{
    struct event event;
    while (fixture.storage != storage)
        support_store_wait(&fixture, &event);
}

// Writes a segment of incompressible output.
static void put_output(uint32_t index, enum effect_write_class class)
{
    static char data[LIMIT_LOG_SEGMENT_SIZE_MAX];
    uint64_t random = index;
    struct fleet_id fleet = {.hash = {.b = {7}}};
    struct envelope_signer key = support_signer(&fleet, 1);
    struct buffer body = {0}, envelope = {0};
    for (size_t i = 0; i < sizeof data; i += sizeof random) {
        uint64_t number = support_random(&random);
        memcpy(data + i, &number, sizeof number);
    }
    struct ledger_segment segment = {.run = {.b = {3}}, .index = index, .data = bytes_of(data, sizeof data)};
    segment.hash = ledger_segment_hash(&segment);
    ledger_segments_encode(&segment, 1, &body);
    struct record_id id = envelope_sign(&key, ENVELOPE_SEGMENT, buffer_view(&body), &envelope);
    struct effect_write write = {
        .kind = EFFECT_WRITE_SEGMENT,
        .class = class,
        .record = id.hash,
        .record_kind = ENVELOPE_SEGMENT,
        .envelope = buffer_view(&envelope),
    };
    support_store_write(&fixture, &write);
    buffer_deinit(&body);
    buffer_deinit(&envelope);
}

static void put_pause(uint64_t stamp)
{
    struct buffer body = {0};
    buffer_add_u64(&body, stamp);
    support_store_sign(&fixture, 2, ENVELOPE_PAUSE, &body);
}

// Opens the store and waits for the startup query, by which time the reserve file has been written.
static void open_store(void)
{
    struct support_rows rows;
    support_store_open(&fixture);
    support_store_gather(&fixture, 0, &rows);
    support_rows_deinit(&rows);
}

static void write_until_full(void)
{
    struct event event;
    for (uint32_t index = 0; fixture.storage == EVENT_STORAGE_OK && index < 1000; index++) {
        fill_disk(); // each time, because the store may give pages back
        put_output(index, EFFECT_WRITE_MAY);
        while (fixture.settled + fixture.refused < fixture.ticket)
            support_store_wait(&fixture, &event);
    }
    assert_int_equal(fixture.storage, EVENT_STORAGE_FULL);
}

static void fill_store(void)
{
    open_store();
    assert_true(has_ballast());
    write_until_full();
}

static void full_disk_is_reported_and_output_refused(void **state)
{
    (void)state;
    need_disk();
    fill_store();
    assert_true(fixture.refused > 0);
    assert_false(has_ballast());
}

static void pauses_use_the_reserve_space(void **state)
{
    (void)state;
    struct support_rows rows;
    need_disk();
    fill_store();
    for (uint64_t stamp = 0; stamp < 50; stamp++)
        put_pause(stamp);
    support_store_settle(&fixture);
    support_store_close(&fixture);
    support_store_open(&fixture);
    support_store_gather(&fixture, 0, &rows);
    assert_int_equal(support_rows_count(&rows, EVENT_ROW_RECORD), 50);
    assert_int_equal(fixture.storage, EVENT_STORAGE_FULL); // reported again after a restart
    support_rows_deinit(&rows);
}

// Each pause is a separate commit, which uses more WAL than database space. The WAL must not exhaust the
// reserve.
static void separate_commits_fit_in_the_reserve_space(void **state)
{
    (void)state;
    struct support_rows rows;
    need_disk();
    fill_store();
    for (uint64_t stamp = 0; stamp < 500; stamp++) {
        put_pause(stamp);
        support_store_settle(&fixture);
    }
    support_store_reload(&fixture, &rows);
    assert_int_equal(support_rows_count(&rows, EVENT_ROW_RECORD), 500);
    support_rows_deinit(&rows);
}

// The disk fills up at various lengths of the WAL and of the open transaction.
static void long_wal_does_not_exhaust_the_reserve_space(void **state)
{
    (void)state;
    need_disk();
    open_store();
    for (uint32_t count = 1; count <= 24; count += 2) {
        for (uint32_t index = 0; index < count; index++) {
            put_output(1000 * count + index, EFFECT_WRITE_MUST);
            support_store_settle(&fixture);
        }
        fill_disk();
        for (uint64_t left = 200; left; left -= fixture.storage == EVENT_STORAGE_FULL) {
            put_pause(fixture.ticket);
            support_store_settle(&fixture);
        }
        unlink(filler);
        put_pause(fixture.ticket);
        wait_for(EVENT_STORAGE_OK);
    }
}

static void freed_space_is_detected(void **state)
{
    (void)state;
    need_disk();
    fill_store();
    uint64_t refused = fixture.refused;
    unlink(filler);
    wait_for(EVENT_STORAGE_OK);
    assert_true(has_ballast());
    put_output(5000, EFFECT_WRITE_MAY);
    support_store_settle(&fixture);
    assert_int_equal(fixture.refused, refused);
}

// The reserve file is already gone, but the node must still increment its generation to start.
static void store_starts_on_full_disk_without_reserve(void **state)
{
    (void)state;
    uint64_t before = 0, after = 0;
    need_disk();
    assert_int_equal(store_open(fixture.path, &fixture.options, &fixture.store), 0);
    assert_int_equal(store_next_generation(fixture.store, 0, &before), 0);
    support_store_close(&fixture);
    fill_store();
    fill_disk();
    assert_false(has_ballast());
    support_store_close(&fixture);
    fill_disk(); // also fill the space that the WAL freed
    assert_int_equal(store_open(fixture.path, &fixture.options, &fixture.store), 0);
    assert_int_equal(store_next_generation(fixture.store, 0, &after), 0);
    assert_true(after > before);
    fixture.storage = EVENT_STORAGE_OK;
    store_start(fixture.store);
    wait_for(EVENT_STORAGE_FULL);
    put_pause(1);
    unlink(filler);
    support_store_settle(&fixture);
    wait_for(EVENT_STORAGE_OK);
}

static void mandatory_writes_wait_for_space(void **state)
{
    (void)state;
    need_disk();
    fill_store();
    uint64_t refused = fixture.refused;
    for (uint32_t index = 0; index < 150; index++) // more than the reserve file can hold
        put_output(10000 + index, EFFECT_WRITE_MUST);
    put_output(20000, EFFECT_WRITE_MAY); // its refusal is reported after the earlier writes
    struct support_rows rows;
    struct effect_query query = {.query = 1, .kind = EFFECT_QUERY_EVENT_LOG, .job = ""};
    support_store_query(&fixture, &query, &rows); // the reply means that all those writes were attempted
    support_rows_deinit(&rows);
    assert_true(fixture.settled < fixture.ticket - 1);
    assert_int_equal(fixture.refused, refused);
    assert_true(store_pending_bytes(fixture.store) > 0);
    unlink(filler);
    struct event event;
    while (fixture.refused == refused)
        support_store_wait(&fixture, &event);
    assert_int_equal(fixture.refused, refused + 1);
    assert_int_equal(fixture.settled, fixture.ticket - 1);
    assert_int_equal(store_pending_bytes(fixture.store), 0);
}

static void pruning_works_on_a_full_disk(void **state)
{
    (void)state;
    need_disk();
    open_store();
    for (int64_t due_ms = 1; due_ms <= 200; due_ms++) {
        struct ledger_occurrence due = support_due("a", SUPPORT_WALL_MS + due_ms);
        struct ledger_claim claim = support_claim(&due);
        struct ledger_result result = support_result(&due, LEDGER_OK);
        support_store_claim(&fixture, &claim);
        support_store_result(&fixture, &result);
    }
    support_store_settle(&fixture);
    write_until_full();
    struct effect_write retain = {
        .kind = EFFECT_WRITE_RETAIN,
        .class = EFFECT_WRITE_MUST,
        .job = "main/a",
        .keep_runs = 10,
    };
    struct support_rows rows;
    support_store_write(&fixture, &retain);
    support_store_settle(&fixture);
    struct effect_query query = {.query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/a", .limit = 1000};
    size_t count = 400;
    for (int round = 0; round < 1000 && count != 20; round++) { // pruning is incremental
        support_store_query(&fixture, &query, &rows);
        count = rows.count;
        support_rows_deinit(&rows);
    }
    assert_int_equal(count, 20);
}

static void full_disk_is_reported_at_startup(void **state)
{
    (void)state;
    struct support_rows rows;
    need_disk();
    support_store_open(&fixture);
    put_pause(1);
    support_store_settle(&fixture);
    support_store_close(&fixture);
    char path[SUPPORT_DIR_SIZE + 16];
    snprintf(path, sizeof path, "%s/ballast", fixture.directory);
    unlink(path);
    fill_disk();
    support_store_open(&fixture);
    support_store_gather(&fixture, 0, &rows);
    assert_int_equal(rows.count, 1);
    assert_int_equal(fixture.storage, EVENT_STORAGE_FULL);
    support_rows_deinit(&rows);
}

static void put_run(int64_t number, uint32_t job_count)
{
    char job[16];
    snprintf(job, sizeof job, "job%d", (int)(number % job_count));
    struct ledger_occurrence due = support_due(job, SUPPORT_WALL_MS + number * 60000);
    struct ledger_claim claim = support_claim(&due);
    struct ledger_result result = support_result(&due, LEDGER_OK);
    support_store_claim(&fixture, &claim);
    support_store_result(&fixture, &result);
    struct event event;
    while (fixture.settled < fixture.ticket) {
        support_store_wait(&fixture, &event);
        assert_int_equal(fixture.storage, EVENT_STORAGE_OK);
    }
}

static size_t count_items(void)
{
    struct support_rows rows;
    support_store_query(
        &fixture, &(struct effect_query){.query = 1, .kind = EFFECT_QUERY_RUNS, .job = "", .limit = 1000},
        &rows);
    const size_t count = rows.count;
    support_rows_deinit(&rows);
    return count;
}

// The commit fails even with the space of the reserve file, so the writes exist only in the redo log.
static void logged_writes_survive_a_failed_commit_and_a_restart(void **state)
{
    (void)state;
    char path[SUPPORT_DIR_SIZE + 16];
    need_disk();
    open_store();
    for (int64_t number = 0; number < 40; number++)
        put_run(number, 1);
    snprintf(path, sizeof path, "%s/ballast", fixture.directory);
    unlink(path);
    write_until_full();
    assert_int_equal(count_items(), 80);
    fill_disk();
    support_store_close(&fixture);
    fill_disk();
    open_store();
    assert_int_equal(count_items(), 80);
    unlink(filler);
    wait_for(EVENT_STORAGE_OK);
    put_run(40, 1);
    assert_int_equal(count_items(), 82);
}

static void run_for_long(void)
{
    open_store();
    for (int64_t number = 0; number < 5000; number++) {
        struct effect_write entry = {.kind = EFFECT_WRITE_EVENT_LOG,
                                     .log_entry = {.stamp = (uint64_t)number, .what = "something happened"}};
        support_store_write(&fixture, &entry);
        if (number % 100 == 0)
            put_output((uint32_t)number, EFFECT_WRITE_MAY);
        put_run(number, 20);
    }
    assert_true(count_items() > 100);
    assert_true(fixture.space.dropped_count > 0);
}

static void store_never_fills_a_disk_of_one_megabyte(void **state)
{
    (void)state;
    need_disk();
    assert_int_equal(mount(NULL, fixture.directory, NULL, MS_REMOUNT, "size=1m"), 0);
    fill_disk_except(800 * 1024); // the rest is for the runner
    run_for_long();
    write_until_full();
    assert_int_equal(truncate(filler, 224 * 1024), 0);
    wait_for(EVENT_STORAGE_OK);
}

// The writes that waited for space are several times the size of the disk.
static void size_limit_holds_for_a_backlog(void **state)
{
    (void)state;
    struct support_rows rows;
    need_disk();
    assert_int_equal(mount(NULL, fixture.directory, NULL, MS_REMOUNT, "size=1m"), 0);
    fill_store();
    fill_disk();
    for (uint32_t index = 0; index < 200; index++)
        put_output(10000 + index, EFFECT_WRITE_MUST);
    for (uint64_t number = 1; number <= 2; number++) { // a reply means that the writes were attempted
        struct effect_query query = {.query = number, .kind = EFFECT_QUERY_EVENT_LOG, .job = ""};
        support_store_query(&fixture, &query, &rows);
        support_rows_deinit(&rows);
        assert_int_equal(truncate(filler, 0), 0);
    }
    assert_int_equal(fixture.settled, fixture.ticket);
    assert_int_equal(fixture.storage, EVENT_STORAGE_OK);
}

// The claim and its first result are the oldest items, but nine of its due times are still to come.
static void size_limit_spares_open_claims_and_the_last_output(void **state)
{
    (void)state;
    struct support_rows rows;
    const struct ledger_occurrence due = support_due("block", SUPPORT_WALL_MS);
    const struct ledger_result result = support_result(&due, LEDGER_OK);
    struct ledger_claim claim = support_claim(&due);
    claim.count = 10;
    claim.step_ms = 1000;
    fixture.options.size_max_bytes = 256 * 1024;
    open_store();
    support_store_claim(&fixture, &claim);
    support_store_result(&fixture, &result);
    put_output(0, EFFECT_WRITE_MAY);
    for (int64_t number = 0; !fixture.space.dropped_count; number++)
        put_run(number, 100);
    struct effect_query query = {.query = 1, .kind = EFFECT_QUERY_RUNS, .job = "main/block", .limit = 100};
    support_store_query(&fixture, &query, &rows);
    assert_int_equal(rows.count, 2);
    support_rows_deinit(&rows);
    query = (struct effect_query){.query = 2, .kind = EFFECT_QUERY_SEGMENTS, .run = {.b = {3}}};
    support_store_query(&fixture, &query, &rows);
    assert_int_equal(rows.count, 1);
    support_rows_deinit(&rows);
}

static void size_limit_yields_to_other_files(void **state)
{
    (void)state;
    need_disk();
    fill_disk_except(1600 * 1024); // half of the node's share
    run_for_long();
}

static void chunks_wait_for_space_and_leave_no_garbage(void **state)
{
    (void)state;
    enum { COUNT = 80 }; // more than the reserve holds
    need_disk();
    fixture.options.size_max_bytes = 4 * COUNT * SUPPORT_CHUNK_SIZE;
    support_store_open(&fixture);
    assert_false(support_store_has_chunk(&fixture, "main/a", 0));
    fill_disk();
    for (uint32_t i = 0; i < COUNT; i++)
        support_store_put_chunk(&fixture, "main/a", i);
    assert_false(support_store_has_chunk(&fixture, "main/a", COUNT - 1));
    assert_true(fixture.storage == EVENT_STORAGE_FULL && fixture.settled < fixture.ticket);
    assert_int_equal(unlink(filler), 0);
    support_store_settle(&fixture);
    for (uint32_t i = 0; i < COUNT; i++)
        assert_true(support_store_has_chunk(&fixture, "main/a", i));
    assert_int_equal(support_store_pack_bytes(&fixture), COUNT * SUPPORT_CHUNK_SIZE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(chunks_wait_for_space_and_leave_no_garbage, set_up, tear_down),
        TEST(full_disk_is_reported_and_output_refused),
        TEST(pauses_use_the_reserve_space),
        TEST(separate_commits_fit_in_the_reserve_space),
        TEST(long_wal_does_not_exhaust_the_reserve_space),
        TEST(logged_writes_survive_a_failed_commit_and_a_restart),
        TEST(store_never_fills_a_disk_of_one_megabyte),
        TEST(size_limit_spares_open_claims_and_the_last_output),
        TEST(size_limit_holds_for_a_backlog),
        TEST(size_limit_yields_to_other_files),
        TEST(freed_space_is_detected),
        TEST(store_starts_on_full_disk_without_reserve),
        TEST(mandatory_writes_wait_for_space),
        TEST(pruning_works_on_a_full_disk),
        TEST(full_disk_is_reported_at_startup),
    };
    has_disks = make_mount_space();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
