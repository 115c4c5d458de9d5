#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>
#include <sqlite3.h>

#include "node/os/clock.h"
#include "tests/unit/support/store/support_store.h"

static struct support_store *const fixture = &support_store_fixture;

static void put_record(uint64_t stamp)
{
    struct buffer body = {0};
    buffer_add_u64(&body, stamp); // the store does not parse the body
    support_store_sign(fixture, 2, ENVELOPE_PAUSE, &body);
}

static void expect_refusal(int expected, const char *hint)
{
    char text[512];
    int outcome = store_open(fixture->path, &fixture->options, &fixture->store);
    assert_int_equal(outcome, expected);
    store_explain(outcome, fixture->path, text, sizeof text);
    assert_non_null(strstr(text, hint));
    assert_non_null(strstr(text, fixture->path));
    assert_null(strchr(text, '\n'));
}

static void generation_increases_on_every_start(void **state)
{
    (void)state;
    support_store_close(fixture);
    for (uint64_t expected = 1; expected < 4; expected++) {
        uint64_t generation = 0;
        struct buffer value = {0};
        assert_int_equal(store_open(fixture->path, &fixture->options, &fixture->store), 0);
        assert_int_equal(store_next_generation(fixture->store, 0, &generation), 0);
        assert_int_equal(generation >> MEMBER_GENERATION_RANDOM_BITS, expected);
        assert_int_equal(store_find_meta(fixture->store, "nothing", &value), STORE_NOT_FOUND);
        support_store_close(fixture);
    }
}

// The generation survives deleting the database or truncating the generation file.
static void generation_survives_loss_of_either_file(void **state)
{
    (void)state;
    char path[SUPPORT_DIR_SIZE + 16];
    uint64_t generation = 0;
    snprintf(path, sizeof path, "%s/generation", fixture->directory);
    support_store_close(fixture);
    for (uint64_t expected = 1; expected < 7; expected++) {
        assert_int_equal(store_open(fixture->path, &fixture->options, &fixture->store), 0);
        assert_int_equal(store_next_generation(fixture->store, 0, &generation), 0);
        assert_int_equal(generation >> MEMBER_GENERATION_RANDOM_BITS, expected);
        support_store_close(fixture);
        if (expected % 3 == 0)
            assert_int_equal(unlink(fixture->path), 0);
        else if (expected % 3 == 1)
            assert_int_equal(truncate(path, 100), 0);
    }
}

static void a_database_of_another_version_is_refused(void **state)
{
    (void)state;
    static const char *const pragmas[] = {"PRAGMA user_version = 1000", "PRAGMA user_version = 1"};
    support_store_close(fixture);
    for (size_t i = 0; i < COUNT_OF(pragmas); i++) {
        support_store_execute(fixture, pragmas[i]);
        expect_refusal(STORE_OTHER_VERSION, "another version");
    }
}

static void write_stamped(enum effect_write_kind kind, uint8_t number, uint64_t stamp)
{
    const struct fleet_id fleet = {.hash = {.b = {7}}};
    struct envelope_signer key = support_signer(&fleet, 2);
    struct buffer envelope = {0};
    struct effect_write write = {.kind = kind, .stamp = stamp, .record_kind = ENVELOPE_PAUSE};
    write.record = envelope_sign(&key, ENVELOPE_PAUSE, (struct bytes){&number, 1}, &envelope).hash;
    write.envelope = buffer_view(&envelope);
    support_store_write(fixture, &write);
    buffer_deinit(&envelope);
}

static size_t count_records(void)
{
    struct support_rows rows;
    support_store_reload(fixture, &rows);
    size_t count = support_rows_count(&rows, EVENT_ROW_RECORD);
    support_rows_deinit(&rows);
    return count;
}

static void a_record_is_stored_once_and_stays_until_it_is_dropped(void **state)
{
    (void)state;
    write_stamped(EFFECT_WRITE_RECORD, 1, 100);
    write_stamped(EFFECT_WRITE_RECORD, 2, 200);
    assert_int_equal(count_records(), 2);
    write_stamped(EFFECT_WRITE_RECORD, 3, 300);
    write_stamped(EFFECT_WRITE_RECORD, 3, 300);
    assert_int_equal(count_records(), 3);
    write_stamped(EFFECT_WRITE_RECORD_DROP, 1, 100);
    write_stamped(EFFECT_WRITE_RECORD_DROP, 3, 300);
    assert_int_equal(count_records(), 1);
}

static void a_duplicate_is_found_in_every_partition_of_the_index(void **state)
{
    (void)state;
    const struct ledger_occurrence due = support_due("a", SUPPORT_WALL_MS);
    const struct ledger_claim claim = support_claim(&due);
    for (int i = 0; i < 34; i++) {
        support_store_claim(fixture, &claim);
        support_store_close(fixture);
        assert_int_equal(
            support_store_execute(fixture, "DELETE FROM item; UPDATE ledger SET row = row + 16384"), 1);
        support_store_open(fixture);
    }
}

// An old claim is loaded at startup only if it has no result, and its run would then count as lost.
static void a_result_is_found_in_another_partition_than_its_claim(void **state)
{
    (void)state;
    const struct ledger_occurrence due = support_due("a", SUPPORT_WALL_MS - INT64_C(100) * 86400000);
    const struct ledger_claim claim = support_claim(&due);
    const struct ledger_result result = support_result(&due, LEDGER_OK);
    struct support_rows rows;
    support_store_claim(fixture, &claim);
    support_store_crowd(fixture, SUPPORT_WALL_MS);
    support_store_close(fixture);
    support_store_execute(fixture, "INSERT INTO ledger VALUES (50000, x'00', 0, x'')");
    support_store_open(fixture);
    for (size_t has_result = 0; has_result < 2; has_result++) {
        support_store_reload(fixture, &rows);
        assert_int_equal(support_rows_count(&rows, EVENT_ROW_CLAIM), !has_result);
        support_rows_deinit(&rows);
        support_store_result(fixture, &result);
    }
}

static void two_processes_do_not_share_a_store(void **state)
{
    (void)state;
    struct support_rows rows;
    struct store *second = NULL;
    support_store_gather(fixture, 0, &rows);
    support_rows_deinit(&rows);
    sqlite3 *connection;
    assert_int_equal(sqlite3_open(fixture->path, &connection), SQLITE_OK);
    assert_int_equal(sqlite3_exec(connection, "SELECT * FROM meta", NULL, NULL, NULL), SQLITE_BUSY);
    sqlite3_close(connection);
    assert_int_equal(store_open(fixture->path, &fixture->options, &second), STORE_BUSY);
}

static void wal_index_creates_no_shm_file(void **state)
{
    (void)state;
    char path[SUPPORT_DIR_SIZE + 32];
    put_record(1);
    support_store_settle(fixture);
    snprintf(path, sizeof path, "%s-shm", fixture->path);
    assert_int_equal(access(path, F_OK), -1);
}

static void missing_directory_is_an_error(void **state)
{
    (void)state;
    struct store *store = NULL;
    assert_int_equal(store_open("/nonexistent/katydid.db", &fixture->options, &store), STORE_FAILED);
}

static void put_deferrable(const char *key)
{
    struct effect_write write = {
        .kind = EFFECT_WRITE_META, .key = key, .value = bytes_of_text("here"), .can_wait = true};
    support_store_write(fixture, &write);
    store_flush(fixture->store);
}

static void deferred_write_commits_with_urgent_write_or_on_close(void **state)
{
    (void)state;
    struct support_rows rows;
    struct event event;
    uint64_t begun_ms = clock_now_ms();
    put_deferrable("member/a");
    poll(NULL, 0, 100); // long enough to commit the write if it were not deferred
    put_record(1);
    bool is_in_time = clock_now_ms() < begun_ms + STORE_GATHER_MS;
    while (!fixture->settled)
        support_store_wait(fixture, &event);
    assert_true(fixture->settled == 2 || !is_in_time);
    put_deferrable("member/b");
    support_store_reload(fixture, &rows);
    assert_int_equal(support_rows_count(&rows, EVENT_ROW_META), 2);
    support_rows_deinit(&rows);
}

static void deferred_write_commits_after_timeout(void **state)
{
    (void)state;
    struct event event;
    put_deferrable("member/a");
    poll(NULL, 0, STORE_GATHER_MS + 1);
    while (!fixture->settled)
        support_store_wait(fixture, &event);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_store_set_up, support_store_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_database_of_another_version_is_refused),
        TEST(a_duplicate_is_found_in_every_partition_of_the_index),
        TEST(a_result_is_found_in_another_partition_than_its_claim),
        TEST(two_processes_do_not_share_a_store),
        TEST(wal_index_creates_no_shm_file),
        TEST(a_record_is_stored_once_and_stays_until_it_is_dropped),
        TEST(missing_directory_is_an_error),
        TEST(generation_increases_on_every_start),
        TEST(generation_survives_loss_of_either_file),
        TEST(deferred_write_commits_with_urgent_write_or_on_close),
        TEST(deferred_write_commits_after_timeout),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
