// test_misfire_catch_up.c - tests missed due times: which ones are caught up, and how the others are
// recorded.
#include "node/core/scheduling/scheduler/misfire_catch_up.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

static struct support_core *const core = &support_core_fixture;
static const struct definition_trigger every_ten_minutes = {
    .kind = DEFINITION_EVERY, .period_ms = 10 * MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};

static struct definition defined(enum definition_catch_up catch_up)
{
    struct definition definition = support_definition("backup");
    definition.triggers = &every_ten_minutes;
    definition.catch_up = catch_up;
    return definition;
}

static int64_t minute(int64_t number)
{
    return SUPPORT_WALL_MS + number * MINUTE_MS;
}

// Defines the job, advances the clock to minute `at` without scheduling it, then runs misfire handling.
// Returns the job.
static struct job *misfire_at(const struct definition *definition, int64_t at)
{
    struct job *job = support_core_job(core, definition);
    support_core_advance(core, at * MINUTE_MS);
    misfire_apply(&core->schedule, job, &job->triggers[0]);
    return job;
}

static void assert_skip(size_t at, enum ledger_status status, int64_t first, int64_t last, uint64_t count)
{
    assert_true(at < core->ledger.writer.skip_count);
    const struct ledger_skip *skip = &core->ledger.writer.skips[at];
    assert_int_equal(skip->status, status);
    assert_int_equal(skip->occurrence.due_ms, minute(first));
    assert_int_equal(skip->last_due_ms, minute(last));
    assert_int_equal(skip->count, count);
}

static void catch_up_last_runs_only_the_latest_due_time(void **state)
{
    (void)state;
    const struct definition definition = defined(DEFINITION_CATCH_UP_LAST);
    const struct job *job = misfire_at(&definition, 65);
    assert_int_equal(core->ledger.writer.skip_count, 1);
    assert_skip(0, LEDGER_MISSED, 10, 50, 5);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(50));
}

static void latest_due_time_older_than_its_period_does_not_run(void **state)
{
    (void)state;
    struct definition definition = defined(DEFINITION_CATCH_UP_LAST);
    definition.not_after_ms = minute(30);
    const struct job *job = misfire_at(&definition, 65);
    assert_skip(0, LEDGER_MISSED, 10, 30, 3);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(30));
}

static void catch_up_none_misses_every_due_time(void **state)
{
    (void)state;
    const struct definition definition = defined(DEFINITION_CATCH_UP_NONE);
    (void)misfire_at(&definition, 65);
    assert_skip(0, LEDGER_MISSED, 10, 60, 6);
}

static void catch_up_all_runs_everything_within_the_window(void **state)
{
    (void)state;
    struct definition definition = defined(DEFINITION_CATCH_UP_ALL);
    definition.catch_up_within_ms = 35 * MINUTE_MS;
    const struct job *job = misfire_at(&definition, 65);
    assert_skip(0, LEDGER_MISSED, 10, 20, 2);
    // The due time at minute 30 is inside the window
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(20));
}

static void catch_up_all_looks_back_further_than_an_hour_by_default(void **state)
{
    (void)state;
    const struct definition definition = defined(DEFINITION_CATCH_UP_ALL);
    const struct job *job = misfire_at(&definition, 605);
    assert_int_equal(core->ledger.writer.skip_count, 0);
    assert_true(job->triggers[0].cursor.decided_ms < minute(10));
}

static void catch_up_is_limited_to_the_queue_size(void **state)
{
    (void)state;
    struct definition definition = defined(DEFINITION_CATCH_UP_ALL);
    definition.catch_up_within_ms = 1000 * HOUR_MS;
    (void)misfire_at(&definition, 10 * (SCHEDULE_QUEUE_MAX + 3) + 1);
    assert_skip(0, LEDGER_MISSED, 10, 30, 3);
}

static void start_a_few_seconds_late_is_not_missed(void **state)
{
    (void)state;
    const struct definition definition = defined(DEFINITION_CATCH_UP_NONE);
    struct job *job = support_core_job(core, &definition);
    support_core_advance(core, 10 * MINUTE_MS + SCHEDULE_LATE_MS);
    misfire_apply(&core->schedule, job, &job->triggers[0]);
    assert_int_equal(core->ledger.writer.skip_count, 0);
    support_core_advance(core, 1);
    misfire_apply(&core->schedule, job, &job->triggers[0]);
    assert_skip(0, LEDGER_MISSED, 10, 10, 1);
}

static void blackout_splits_missed_range_and_is_not_caught_up(void **state)
{
    (void)state;
    const struct definition_blackout blackout = {.from_ms = minute(25), .length_ms = 30 * MINUTE_MS};
    struct definition definition = defined(DEFINITION_CATCH_UP_LAST);
    definition.blackouts = &blackout;
    definition.blackout_count = 1;
    const struct job *job = misfire_at(&definition, 75);
    assert_skip(0, LEDGER_MISSED, 10, 20, 2);
    assert_skip(1, LEDGER_SKIPPED, 30, 50, 3);
    assert_skip(2, LEDGER_MISSED, 60, 60, 1);
    assert_int_equal(core->ledger.writer.skip_count, 3);
    assert_string_equal(core->ledger.writer.skips[1].reason, REASON_CONST(BLACKOUT));
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(60));
}

static void blackout_is_recorded_when_it_ends(void **state)
{
    (void)state;
    const struct definition_blackout blackout = {.from_ms = minute(25), .length_ms = 30 * MINUTE_MS};
    struct definition definition = defined(DEFINITION_CATCH_UP_ALL);
    definition.catch_up_within_ms = 10 * MINUTE_MS;
    definition.blackouts = &blackout;
    definition.blackout_count = 1;
    struct job *job = misfire_at(&definition, 54);
    struct trigger_state *slot = &job->triggers[0];
    assert_skip(0, LEDGER_MISSED, 10, 20, 2);
    assert_int_equal(misfire_miss(&core->schedule, job, slot, core->self.wall_ms), 0);
    assert_false(misfire_blackout(&core->schedule, job, slot));
    support_core_advance(core, MINUTE_MS);
    assert_true(misfire_blackout(&core->schedule, job, slot));
    assert_skip(1, LEDGER_SKIPPED, 30, 50, 3);
    assert_false(misfire_blackout(&core->schedule, job, slot));
}

static void a_deadline_is_the_window_of_its_trigger(void **state)
{
    (void)state;
    static const int64_t instant_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS;
    const struct definition_trigger at = {
        .kind = DEFINITION_AT, .instants_ms = &instant_ms, .instant_count = 1, .expires_ms = 3 * MINUTE_MS};
    struct definition definition = defined(DEFINITION_CATCH_UP_NONE);
    definition.triggers = &at;
    struct job *job = misfire_at(&definition, 12);
    assert_int_equal(core->ledger.writer.skip_count, 0); // the deadline has not passed yet
    support_core_advance(core, 2 * MINUTE_MS);
    misfire_apply(&core->schedule, job, &job->triggers[0]);
    assert_skip(0, LEDGER_MISSED, 10, 10, 1);
    assert_non_null(strstr(reason_text(core->ledger.writer.skips[0].reason).text, "deadline"));
}

static void the_runner_starts_a_first_attempt_within_the_window_or_a_minute(void **state)
{
    (void)state;
    struct definition definition = defined(DEFINITION_CATCH_UP_NONE);
    struct job *job = support_core_job(core, &definition);
    struct attempts_key key = schedule_key(&core->schedule, job, &job->triggers[0], minute(10));
    assert_int_equal(misfire_latest_ms(&core->schedule, job, &key), minute(11));
    key.cause.b[0] = 1;
    assert_true(misfire_latest_ms(&core->schedule, job, &key) == INT64_MAX);
    definition = defined(DEFINITION_CATCH_UP_LAST);
    strcpy(definition.name, "report");
    definition.catch_up_spread_ms = 5 * MINUTE_MS;
    job = support_core_job(core, &definition);
    key = schedule_key(&core->schedule, job, &job->triggers[0], minute(10));
    assert_int_equal(misfire_latest_ms(&core->schedule, job, &key), minute(25));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(catch_up_last_runs_only_the_latest_due_time),
        SUPPORT_CORE_TEST(latest_due_time_older_than_its_period_does_not_run),
        SUPPORT_CORE_TEST(catch_up_none_misses_every_due_time),
        SUPPORT_CORE_TEST(catch_up_all_runs_everything_within_the_window),
        SUPPORT_CORE_TEST(catch_up_all_looks_back_further_than_an_hour_by_default),
        SUPPORT_CORE_TEST(catch_up_is_limited_to_the_queue_size),
        SUPPORT_CORE_TEST(start_a_few_seconds_late_is_not_missed),
        SUPPORT_CORE_TEST(blackout_splits_missed_range_and_is_not_caught_up),
        SUPPORT_CORE_TEST(blackout_is_recorded_when_it_ends),
        SUPPORT_CORE_TEST(a_deadline_is_the_window_of_its_trigger),
        SUPPORT_CORE_TEST(the_runner_starts_a_first_attempt_within_the_window_or_a_minute),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
