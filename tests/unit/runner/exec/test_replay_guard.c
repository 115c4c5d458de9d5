// test_replay_guard.c - tests that the replay guard stays small under any load, allows no second start, and
// evicts only from the group that causes the load.
#include "node/runner/exec/replay_guard.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define NOW     1790000000000LL
#define HOUR_MS 3600000LL

enum { COUNT_MAX = 100, LOAD_COUNT = 50 * COUNT_MAX, POOL = 1, OTHER_POOL = 2 };

static struct replay_guard guard;

static int tear_down(void **state)
{
    (void)state;
    replay_guard_deinit(&guard);
    return 0;
}

static struct replay_guard_key key_of(uint64_t job, int64_t due_ms, uint8_t dating)
{
    struct replay_guard_key key = {.series = (job + 1) * UINT64_C(0x9e3779b97f4a7c15),
                                   .pool = POOL,
                                   .due_ms = due_ms,
                                   .expires_ms = due_ms + REPLAY_GUARD_LIFETIME_MS,
                                   .dating = dating};
    const uint64_t fields[] = {job, (uint64_t)due_ms};
    const struct hash hash = hash_tagged("test", bytes_of(fields, sizeof fields));
    memcpy(key.occurrence, hash.b, sizeof key.occurrence);
    return key;
}

static bool allows(struct replay_guard_key key, uint16_t attempt)
{
    return replay_guard_attempt(&guard, &key) < attempt && !replay_guard_is_forgotten(&guard, &key);
}

static void start(struct replay_guard_key key, uint16_t attempt)
{
    assert_true(allows(key, attempt));
    replay_guard_add(&guard, &key, attempt, key.due_ms);
    assert_false(allows(key, attempt));
}

static void half_a_million_tasks_take_one_entry_per_request(void **state)
{
    (void)state;
    for (unsigned i = 1; i <= 2000; i++) {
        struct replay_guard_key key = key_of(i, NOW + i, REPLAY_GUARD_BY_CAUSE);
        key.expires_ms = NOW + HOUR_MS;
        for (unsigned task = 0; task < 250; task++, key.occurrence[0]++)
            start(key, 1);
        start(key_of(0, NOW + i, REPLAY_GUARD_BY_SCHEDULE), 1);
    }
    assert_int_equal(guard.count, 2 * 2000);
    struct replay_guard_key first = key_of(1, NOW + 1, REPLAY_GUARD_BY_CAUSE);
    for (unsigned task = 0; task < 256; task++, first.occurrence[0]++) {
        assert_int_equal(allows(first, 1), task >= 250);
        start(first, 2);
    }
}

static void busy_job_loses_only_its_own_late_starts(void **state)
{
    for (unsigned dating = REPLAY_GUARD_BY_SCHEDULE; dating <= REPLAY_GUARD_BY_CAUSE; dating++) {
        size_t eviction_count = 0;
        guard.count_max = COUNT_MAX;
        for (int i = 0; i < COUNT_MAX / 2; i++)
            start(key_of(0, NOW - i, (uint8_t)dating), 1);
        for (int i = 0; i < LOAD_COUNT; i++) {
            const size_t before = guard.count;
            start(key_of(1, NOW + i, (uint8_t)dating), 1);
            eviction_count += guard.count <= before;
            assert_in_range(guard.count, 1, COUNT_MAX * 4 / 3);
        }
        assert_in_range(eviction_count, 1, LOAD_COUNT / (COUNT_MAX / 4));
        for (int i = 0; i < LOAD_COUNT; i++)
            assert_false(allows(key_of(1, NOW + i, (uint8_t)dating), 1));
        assert_true(allows(key_of(1, NOW + LOAD_COUNT - COUNT_MAX / 2, (uint8_t)dating), 2));
        for (int i = 0; i < COUNT_MAX; i++)
            assert_true(allows(key_of(0, NOW - i, (uint8_t)dating), 2));
        tear_down(state);
    }
}

static void countless_jobs_hurt_only_their_own_pool(void **state)
{
    struct replay_guard_key other = key_of(LOAD_COUNT, NOW - 1, REPLAY_GUARD_BY_SCHEDULE);
    (void)state;
    guard.count_max = COUNT_MAX;
    other.pool = OTHER_POOL;
    start(other, 1);
    for (unsigned i = 0; i < LOAD_COUNT; i++) { // three starts, so that each job leaves a watermark
        start(key_of(i / 3, NOW + i, REPLAY_GUARD_BY_CAUSE), 1);
        assert_in_range(guard.count, 1, COUNT_MAX * REPLAY_GUARD_POOL_FACTOR * 4 / 3);
    }
    for (unsigned i = 0; i < LOAD_COUNT; i++)
        assert_false(allows(key_of(i / 3, NOW + i, REPLAY_GUARD_BY_CAUSE), 1));
    assert_false(allows(other, 1));
    assert_true(allows(other, 2));
    replay_guard_expire(&guard, NOW + REPLAY_GUARD_LIFETIME_MS + LOAD_COUNT);
    assert_in_range(guard.count, COUNT_MAX, COUNT_MAX + 2); // the newest stay
}

static void watermark_never_denies_an_alert(void **state)
{
    (void)state;
    guard.count_max = COUNT_MAX;
    for (int i = 0; i < 2 * COUNT_MAX; i++)
        start(key_of(0, NOW + i, REPLAY_GUARD_BY_START), 1);
    assert_true(allows(key_of(0, NOW - 1, REPLAY_GUARD_BY_START), 1));
}

static void setting_the_clock_back_repeats_only_due_times(void **state)
{
    const struct replay_guard_key past = key_of(0, NOW - 1, REPLAY_GUARD_BY_SCHEDULE),
                                  ahead = key_of(0, NOW + HOUR_MS, REPLAY_GUARD_BY_SCHEDULE),
                                  request = key_of(1, NOW + HOUR_MS, REPLAY_GUARD_BY_CAUSE);
    struct replay_guard_key watermark = replay_guard_watermark_of(ahead.series);
    (void)state;
    start(past, 1);
    start(ahead, 1);
    start(request, 1);
    watermark.due_ms = NOW + 2 * HOUR_MS;
    replay_guard_restore(&guard, &watermark, 1, watermark.due_ms);
    assert_false(replay_guard_was_early(&guard, &ahead, 0));
    assert_true(
        replay_guard_was_early(&guard, &ahead, -HOUR_MS)); // started while the clock was an hour ahead
    assert_false(replay_guard_was_early(&guard, &request, -HOUR_MS));
    replay_guard_forget_ahead(&guard, NOW);
    assert_int_equal(replay_guard_attempt(&guard, &past), 1);
    assert_true(replay_guard_is_forgotten(&guard, &past));
    assert_true(allows(ahead, 1));
    assert_false(allows(request, 1));
    assert_int_equal(replay_guard_count_since(&guard, &request, NOW - HOUR_MS), 0);
}

static void expiry_keeps_the_newest_entries(void **state)
{
    const struct replay_guard_key oldest = key_of(0, NOW, REPLAY_GUARD_BY_SCHEDULE);
    (void)state;
    for (int i = 0; i < REPLAY_GUARD_COUNT_KEPT + 10; i++)
        start(key_of(0, NOW + i, REPLAY_GUARD_BY_SCHEDULE), 1);
    replay_guard_expire(&guard, NOW + REPLAY_GUARD_AGE_MS / 2);
    assert_true(allows(oldest, 2));
    for (int i = 0; i < 2; i++) {
        replay_guard_expire(&guard, NOW + 100 * REPLAY_GUARD_AGE_MS);
        assert_int_equal(guard.count, REPLAY_GUARD_COUNT_KEPT + 1);
        assert_true(replay_guard_is_forgotten(&guard, &oldest));
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(half_a_million_tasks_take_one_entry_per_request), TEST(busy_job_loses_only_its_own_late_starts),
        TEST(countless_jobs_hurt_only_their_own_pool),         TEST(watermark_never_denies_an_alert),
        TEST(setting_the_clock_back_repeats_only_due_times),   TEST(expiry_keeps_the_newest_entries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
