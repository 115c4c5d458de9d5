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

#include "proto/record/spread_settings.h"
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
    struct replay_guard_key key = replay_guard_key_of(&occurrence);
    key.expires_ms = NOW + REPLAY_GUARD_LIFETIME_MS;
    return key;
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
                          .result.status = LEDGER_FAILED,
                          .result.exit_code = exit_code,
                          .result.ended_ms = NOW + 5};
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
    assert_int_equal(fixture->left[0].frame.result.exit_code, 3);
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

// A node whose disk is full may start no further run that would make the file grow.
static void acknowledgements_alone_lead_to_a_compaction(void **state)
{
    struct fixture *fixture = *state;
    struct journal *journal = &fixture->journal;
    journal->budget.journal_bytes = journal->budget.journal_growth_bytes = 8192;
    for (uint64_t i = 1; i <= 200; i++) {
        const struct replay_guard_key key = key_of("main/a", 0, NOW + (int64_t)i);
        assert_int_equal(start(fixture, i, &key, 1), 0);
        end(fixture, i, 0);
    }
    assert_true(journal_compact_if_large(journal, NOW));
    assert_false(journal_compact_if_large(journal, NOW));
    const uint64_t size_bytes = journal->log.size_bytes;
    for (uint64_t i = 1; i <= 200; i++)
        acknowledge(fixture, i);
    assert_true(journal_compact_if_large(journal, NOW));
    assert_true(journal->log.size_bytes < size_bytes / 2);
}

static void journal_on_a_small_disk_stays_small_and_allows_no_duplicate(void **state)
{
    struct fixture *fixture = *state;
    const struct replay_guard *guard = &fixture->journal.guard;
    const struct replay_guard_key weekly = key_of("main/weekly", 0, NOW);
    assert_int_equal(start(fixture, 10000, &weekly, 1), 0);
    for (int64_t i = 1; i <= 100; i++) { // stand for starts by events, which count towards a rate limit
        struct replay_guard_key key = key_of("main/event", 0, NOW + i);
        key.reserved_count = 100;
        replay_guard_add(&fixture->journal.guard, &key, 1, NOW);
    }
    for (uint64_t i = 1; i <= 2000; i++) {
        const struct replay_guard_key key = key_of("main/a", 0, NOW + (int64_t)i);
        assert_int_equal(start(fixture, i, &key, 1), 0);
        acknowledge(fixture, i);
        if (i % 200)
            continue;
        fixture->journal.guard.disk_count_max = 100;
        fixture->journal.budget.journal_bytes = fixture->journal.budget.journal_growth_bytes = 0;
        assert_true(journal_compact_if_large(&fixture->journal, NOW));
        reopen(fixture);
        assert_int_equal(guard->count, 1 + 100 + 50 + 2); // with the newest start and a watermark
    }
    assert_int_equal(replay_guard_attempt(guard, &weekly), 1);
    for (int64_t i = 1; i <= 2001; i++) {
        const struct replay_guard_key key = key_of("main/a", 0, NOW + i);
        assert_int_equal(replay_guard_attempt(guard, &key) || replay_guard_is_forgotten(guard, &key),
                         i <= 2000);
    }
}

static struct replay_guard_key task_key(unsigned index)
{
    const struct ledger_occurrence task = {
        .job = "main/batch",
        .trigger = OCCURRENCE_RUN_REQUEST,
        .cause = {{(uint8_t)(index / 256), 1}},
        .target = spread_target((struct spread_task){.number = (uint16_t)(index % 256 + 1), .count = 256})};
    return replay_guard_key_of(&task);
}

// Appends a remembered start as 1.0.0 wrote it.
static void append_old(struct fixture *fixture, uint8_t kind, const struct replay_guard_key *key,
                       uint16_t attempt)
{
    CLEANUP(buffer_deinit) struct buffer out = {0};
    buffer_add_u8(&out, kind);
    buffer_add(&out, key->occurrence, sizeof key->occurrence);
    buffer_add_u64(&out, key->series);
    buffer_add_u64(&out, (uint64_t)key->due_ms);
    buffer_add_u16(&out, attempt);
    buffer_add_u64(&out, NOW);
    append_log_append_buffered(&fixture->journal.log, buffer_view(&out));
}

static void full_journal_of_1_0_0_shrinks_and_forgets_nothing(void **state)
{
    struct fixture *fixture = *state;
    const struct replay_guard *guard = &fixture->journal.guard;
    const struct replay_guard_key evicted = key_of("main/a", 0, NOW - 2), kept = key_of("main/a", 0, NOW - 1),
                                  next = key_of("main/a", 0, NOW);
    CLEANUP(buffer_deinit) struct buffer watermark = {0};
    buffer_add_u8(&watermark, 5);
    buffer_add_u64(&watermark, evicted.series);
    buffer_add_u64(&watermark, (uint64_t)evicted.due_ms);
    append_log_append_buffered(&fixture->journal.log, buffer_view(&watermark));
    append_old(fixture, 6, &kept, 1);
    for (unsigned i = 1; i < 65536; i++) {
        struct replay_guard_key key = task_key(i);
        key.series = 0;
        append_old(fixture, 4, &key, i % 100 ? 1 : 2);
    }
    assert_int_equal(append_log_sync(&fixture->journal.log), 0);
    reopen(fixture); // converts the file
    reopen(fixture);
    assert_int_equal(guard->count, 256 + 2);
    assert_in_range(fixture->journal.log.size_bytes, 1, 256 * 100);
    for (unsigned i = 0; i < 65536; i += 5) {
        const struct replay_guard_key key = task_key(i);
        assert_int_equal(replay_guard_attempt(guard, &key), i % 100 ? 1 : i ? 2 : 0);
    }
    assert_true(replay_guard_is_forgotten(guard, &evicted));
    assert_int_equal(replay_guard_attempt(guard, &kept), 1);
    assert_false(replay_guard_is_forgotten(guard, &next));
    assert_int_equal(start(fixture, 1, &next, 1), 0);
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
        TEST(acknowledgements_alone_lead_to_a_compaction),
        TEST(full_journal_of_1_0_0_shrinks_and_forgets_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
