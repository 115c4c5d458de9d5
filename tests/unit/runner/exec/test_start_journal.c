// test_start_journal.c - tests that the runner's journal remembers started runs across restarts, torn writes,
// compaction and expiry.
#include "node/runner/exec/start_journal.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/support/support_dir.h"

#define NOW 1790000000000LL

struct fixture {
    char path[SUPPORT_DIR_SIZE];
    int directory;
    struct journal journal;
    struct journal_leftover left[16];
    size_t left_count;
};

static void collect_leftover(void *context, const struct journal_leftover *leftover)
{
    struct fixture *fixture = context;
    assert_true(fixture->left_count < COUNT_OF(fixture->left));
    fixture->left[fixture->left_count++] = *leftover;
}

static void open_journal(struct fixture *fixture)
{
    fixture->left_count = 0;
    assert_int_equal(journal_open(&fixture->journal, fixture->directory, NOW, collect_leftover, fixture), 0);
}

static void reopen(struct fixture *fixture)
{
    journal_close(&fixture->journal);
    open_journal(fixture);
}

static int set_up(void **state)
{
    struct fixture *fixture = base_alloc(1, sizeof *fixture);
    support_dir_make(fixture->path);
    fixture->directory = open(fixture->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    open_journal(fixture);
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    journal_close(&fixture->journal);
    close(fixture->directory);
    support_dir_remove(fixture->path);
    free(fixture);
    return 0;
}

static struct replay_guard_key key_of(const char *job, uint16_t trigger, int64_t due_ms)
{
    struct ledger_occurrence occurrence = {
        .incarnation = 1, .schedule_version = 1, .trigger = trigger, .due_ms = due_ms};
    snprintf(occurrence.job, sizeof occurrence.job, "%s", job);
    if (trigger == OCCURRENCE_RUN_REQUEST)
        memcpy(occurrence.cause.b, &due_ms, sizeof due_ms);
    return replay_guard_key_of(&occurrence);
}

static struct run_id run_number(uint64_t number)
{
    struct run_id run = {{0}};
    memcpy(run.b, &number, sizeof number);
    return run;
}

static int start(struct fixture *fixture, uint64_t run, const struct replay_guard_key *key, uint16_t attempt)
{
    struct journal_leftover leftover = {.frame = {.kind = FRAME_STARTED,
                                                  .run = run_number(run),
                                                  .started_ms = NOW,
                                                  .start = {.due_ms = key->due_ms,
                                                            .cause = FRAME_SCHEDULED,
                                                            .attempt = attempt,
                                                            .generation = 3}},
                                        .boot = "boot-of-today"};
    return journal_start(&fixture->journal, &leftover, key);
}

static void end(struct fixture *fixture, uint64_t run, int exit_code)
{
    struct frame frame = {.kind = FRAME_ENDED,
                          .run = run_number(run),
                          .start = {.cause = FRAME_SCHEDULED, .attempt = 1},
                          .reason = "because",
                          .status = LEDGER_FAILED,
                          .exit_code = exit_code,
                          .ended_ms = NOW + 5};
    assert_int_equal(journal_end(&fixture->journal, &frame), 0);
}

static void acknowledge(struct fixture *fixture, uint64_t run)
{
    struct run_id id = run_number(run);
    journal_acknowledge(&fixture->journal, &id);
}

static void unfinished_run_is_found_after_restart(void **state)
{
    struct fixture *fixture = *state;
    struct replay_guard_key key = key_of("main/a", 0, 1000);
    assert_int_equal(start(fixture, 1, &key, 2), 0);
    reopen(fixture);
    assert_int_equal(fixture->left_count, 1);
    assert_int_equal(fixture->left[0].frame.kind, FRAME_STARTED);
    assert_int_equal(fixture->left[0].frame.start.attempt, 2);
    assert_int_equal(fixture->left[0].frame.start.generation, 3);
    assert_string_equal((const char *)fixture->left[0].boot, "boot-of-today");
    assert_int_equal(replay_guard_attempt(&fixture->journal.guard, &key), 2);
}

static void result_is_resent_until_acknowledged(void **state)
{
    struct fixture *fixture = *state;
    struct replay_guard_key key = key_of("main/a", 0, 1000);
    assert_int_equal(start(fixture, 1, &key, 1), 0);
    end(fixture, 1, 3);
    reopen(fixture);
    assert_int_equal(fixture->left_count, 1);
    assert_int_equal(fixture->left[0].frame.kind, FRAME_ENDED);
    assert_int_equal(fixture->left[0].frame.exit_code, 3);
    assert_string_equal(fixture->left[0].frame.reason, "because");
    acknowledge(fixture, 1);
    acknowledge(fixture, 1); // a second acknowledgement is harmless
    assert_int_equal(journal_sync(&fixture->journal, NOW), 0);
    reopen(fixture);
    assert_int_equal(fixture->left_count, 0);
    assert_int_equal(replay_guard_attempt(&fixture->journal.guard, &key), 1);
}

static void every_key_field_distinguishes_occurrences(void **state)
{
    struct fixture *fixture = *state;
    struct replay_guard_key key = key_of("main/a", 0, 1000);
    assert_int_equal(start(fixture, 1, &key, 1), 0);
    const struct replay_guard_key others[] = {key_of("main/b", 0, 1000), key_of("main/a", 1, 1000),
                                              key_of("main/a", 0, 1001),
                                              key_of("main/a", OCCURRENCE_RUN_REQUEST, 1000)};
    for (size_t i = 0; i < COUNT_OF(others); i++)
        assert_int_equal(replay_guard_attempt(&fixture->journal.guard, &others[i]), 0);
    assert_int_equal(replay_guard_attempt(&fixture->journal.guard, &key), 1);
}

static void run_request_is_identified_by_its_cause_only(void **state)
{
    struct fixture *fixture = *state;
    struct ledger_occurrence request = {
        .job = "main/a", .incarnation = 1, .trigger = OCCURRENCE_RUN_REQUEST, .cause = {{7}}};
    struct replay_guard_key key = replay_guard_key_of(&request);
    assert_int_equal(start(fixture, 1, &key, 1), 0);
    request.due_ms = 5;
    request.target.b[0] = 1;
    request.schedule_version = 9;
    key = replay_guard_key_of(&request);
    assert_int_equal(replay_guard_attempt(&fixture->journal.guard, &key), 1);
    request.cause.b[1] = 1;
    key = replay_guard_key_of(&request);
    assert_int_equal(replay_guard_attempt(&fixture->journal.guard, &key), 0);
}

static void torn_start_record_is_discarded(void **state)
{
    struct fixture *fixture = *state;
    struct replay_guard_key first = key_of("main/a", 0, 1000), second = key_of("main/a", 0, 2000);
    assert_int_equal(start(fixture, 1, &first, 1), 0);
    uint64_t before = fixture->journal.log.size_bytes;
    assert_int_equal(start(fixture, 2, &second, 1), 0);
    uint64_t after = fixture->journal.log.size_bytes;
    for (uint64_t size = after; size-- > before;) {
        journal_close(&fixture->journal);
        int fd = openat(fixture->directory, "journal", O_RDWR | O_CLOEXEC);
        assert_int_equal(ftruncate(fd, (off_t)size), 0);
        close(fd);
        open_journal(fixture);
        assert_int_equal(fixture->left_count, 1);
        assert_int_equal(replay_guard_attempt(&fixture->journal.guard, &first), 1);
        assert_int_equal(replay_guard_attempt(&fixture->journal.guard, &second), 0);
    }
}

static void compaction_keeps_live_entries_and_shrinks_the_file(void **state)
{
    struct fixture *fixture = *state;
    struct replay_guard_key open_key = key_of("main/open", 0, 1), ended_key = key_of("main/ended", 0, 1);
    struct stat status;
    assert_int_equal(start(fixture, 1000001, &open_key, 1), 0);
    assert_int_equal(start(fixture, 1000002, &ended_key, 1), 0);
    end(fixture, 1000002, 4);
    uint64_t largest = 0;
    for (uint64_t i = 1; i <= 6000; i++) {
        struct replay_guard_key key = key_of("main/a", 0, (int64_t)i);
        assert_int_equal(start(fixture, i, &key, 1), 0);
        end(fixture, i, 0);
        acknowledge(fixture, i);
        largest = MAX_OF(largest, fixture->journal.log.size_bytes);
        if (i % 1000 == 0)
            assert_int_equal(journal_sync(&fixture->journal, NOW), 0);
    }
    assert_int_equal(fstat(fixture->journal.log.fd, &status), 0);
    assert_true(fixture->journal.log.size_bytes < largest);
    reopen(fixture);
    assert_int_equal(fixture->left_count, 2);
    for (uint64_t i = 1; i <= 6000; i++) {
        struct replay_guard_key key = key_of("main/a", 0, (int64_t)i);
        assert_int_equal(replay_guard_attempt(&fixture->journal.guard, &key), 1);
    }
    assert_int_equal(replay_guard_attempt(&fixture->journal.guard, &open_key), 1);
}

static void journal_on_a_small_disk_stays_small_and_allows_no_duplicate(void **state)
{
    struct fixture *fixture = *state;
    const struct replay_guard *guard = &fixture->journal.guard;
    const struct replay_guard_key weekly = key_of("main/weekly", 0, NOW);
    assert_int_equal(start(fixture, 10000, &weekly, 1), 0);
    for (int64_t i = 1; i <= 100; i++) { // stand for starts by events, which are not marked as scheduled
        const struct replay_guard_key key = key_of("main/event", 0, NOW + i);
        assert_true(replay_guard_add(&fixture->journal.guard, &key, 1, NOW));
    }
    for (uint64_t i = 1; i <= 2000; i++) {
        const struct replay_guard_key key = key_of("main/a", 0, NOW + (int64_t)i);
        assert_int_equal(start(fixture, i, &key, 1), 0);
        acknowledge(fixture, i);
        if (i % 200)
            continue;
        fixture->journal.budget.remembered_start_count = 100;
        fixture->journal.compact_at_bytes = 0;
        assert_true(journal_compact_if_large(&fixture->journal, NOW));
        reopen(fixture);
        assert_int_equal(guard->count, 1 + 100 + 50);
    }
    assert_int_equal(replay_guard_attempt(guard, &weekly), 1);
    for (int64_t i = 1; i <= 2001; i++) {
        const struct replay_guard_key key = key_of("main/a", 0, NOW + i);
        assert_int_equal(replay_guard_attempt(guard, &key) || replay_guard_is_forgotten(guard, &key),
                         i <= 2000);
    }
}

static void eviction_hits_the_busy_trigger_and_allows_no_duplicate(void **state)
{
    struct replay_guard seen = {0};
    struct replay_guard_key weekly = key_of("main/weekly", 0, 7), key;
    (void)state;
    assert_true(replay_guard_add(&seen, &weekly, 1, NOW));
    const int64_t count = REPLAY_GUARD_COUNT_MAX + 1000;
    for (int64_t due = 1; due <= count; due++) {
        key = key_of("main/each-second", 0, due);
        assert_int_equal(replay_guard_attempt(&seen, &key), 0);
        assert_false(replay_guard_is_forgotten(&seen, &key));
        assert_true(replay_guard_add(&seen, &key, 1, NOW));
    }
    assert_true(seen.count <= REPLAY_GUARD_COUNT_MAX);
    assert_int_equal(replay_guard_attempt(&seen, &weekly), 1);
    assert_false(replay_guard_is_forgotten(&seen, &weekly));
    for (int64_t due = 1; due <= count; due++) {
        key = key_of("main/each-second", 0, due);
        assert_true(replay_guard_attempt(&seen, &key) == 1 || replay_guard_is_forgotten(&seen, &key));
    }
    replay_guard_deinit(&seen);
}

static void run_requests_are_never_evicted(void **state)
{
    struct replay_guard seen = {0};
    struct replay_guard_key key;
    (void)state;
    for (int64_t i = 0; i < REPLAY_GUARD_COUNT_MAX; i++) {
        key = key_of("main/a", OCCURRENCE_RUN_REQUEST, i + 1);
        assert_true(replay_guard_add(&seen, &key, 1, NOW));
    }
    key = key_of("main/a", OCCURRENCE_RUN_REQUEST, REPLAY_GUARD_COUNT_MAX + 1);
    assert_false(replay_guard_add(&seen, &key, 1, NOW));
    key = key_of("main/a", OCCURRENCE_RUN_REQUEST, 1);
    assert_true(replay_guard_add(&seen, &key, 2, NOW)); // a retry of a known request needs no new entry
    replay_guard_deinit(&seen);
}

static void starts_of_future_due_times_are_forgotten(void **state)
{
    const int64_t hour_ms = 3600000;
    struct replay_guard seen = {0};
    struct replay_guard_key past = key_of("main/a", 0, NOW - 1), ahead = key_of("main/a", 0, NOW + hour_ms),
                            request = key_of("main/a", OCCURRENCE_RUN_REQUEST, 1);
    (void)state;
    assert_true(replay_guard_add(&seen, &past, 1, NOW));
    assert_true(replay_guard_add(&seen, &ahead, 1, NOW + hour_ms));
    assert_true(replay_guard_add(&seen, &request, 1, NOW + hour_ms));
    replay_guard_add_watermark(&seen, ahead.series, NOW + 2 * hour_ms);
    assert_false(replay_guard_was_early(&seen, &ahead, 0));
    assert_true(replay_guard_was_early(&seen, &ahead, -hour_ms)); // started while the clock was an hour ahead
    replay_guard_forget_ahead(&seen, NOW);
    assert_int_equal(replay_guard_attempt(&seen, &past), 1);
    assert_int_equal(replay_guard_attempt(&seen, &ahead), 0);
    assert_int_equal(replay_guard_attempt(&seen, &request), 1);
    assert_false(replay_guard_is_forgotten(&seen, &ahead));
    assert_true(replay_guard_is_forgotten(&seen, &past));
    replay_guard_deinit(&seen);
}

static void expiry_keeps_the_newest_entries(void **state)
{
    struct replay_guard seen = {0};
    struct replay_guard_key key;
    (void)state;
    for (int64_t i = 0; i < REPLAY_GUARD_COUNT_KEPT; i++) {
        key = key_of("main/a", 0, i);
        assert_true(replay_guard_add(&seen, &key, 1, NOW + i));
    }
    replay_guard_expire(&seen, NOW + 100 * REPLAY_GUARD_AGE_MS);
    assert_int_equal(seen.count, REPLAY_GUARD_COUNT_KEPT);
    key = key_of("main/a", 0, REPLAY_GUARD_COUNT_KEPT);
    assert_true(replay_guard_add(&seen, &key, 1, NOW + REPLAY_GUARD_COUNT_KEPT));
    replay_guard_expire(&seen, NOW + REPLAY_GUARD_AGE_MS / 2);
    assert_int_equal(seen.count, REPLAY_GUARD_COUNT_KEPT + 1);
    replay_guard_expire(&seen, NOW + 100 * REPLAY_GUARD_AGE_MS);
    assert_int_equal(seen.count, REPLAY_GUARD_COUNT_KEPT);
    key = key_of("main/a", 0, 0);
    assert_true(replay_guard_is_forgotten(&seen, &key));
    replay_guard_deinit(&seen);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(journal_on_a_small_disk_stays_small_and_allows_no_duplicate, set_up,
                                        tear_down),
        TEST(unfinished_run_is_found_after_restart),
        TEST(result_is_resent_until_acknowledged),
        TEST(every_key_field_distinguishes_occurrences),
        TEST(run_request_is_identified_by_its_cause_only),
        TEST(torn_start_record_is_discarded),
        TEST(compaction_keeps_live_entries_and_shrinks_the_file),
        cmocka_unit_test(eviction_hits_the_busy_trigger_and_allows_no_duplicate),
        cmocka_unit_test(run_requests_are_never_evicted),
        cmocka_unit_test(starts_of_future_due_times_are_forgotten),
        cmocka_unit_test(expiry_keeps_the_newest_entries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
