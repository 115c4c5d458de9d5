// test_misfire.c - due times that passed without anybody: which still run, and what the rest is called.
#include "node/core/schedule/misfire.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

static struct support_room *const room = &support_room_fixture;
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

// Nobody was there until that minute; returns the job as it is after the look.
static struct job *look_at(const struct definition *definition, int64_t at)
{
    struct job *job = support_room_job(room, definition);
    support_room_pass(room, at * MINUTE_MS);
    misfire_slot(&room->schedule, job, &job->triggers[0]);
    return job;
}

static void is_verdict(size_t at, enum ledger_status status, int64_t first, int64_t last, uint64_t count)
{
    assert_true(at < room->ledger.writer.verdict_count);
    const struct ledger_verdict *verdict = &room->ledger.writer.verdicts[at];
    assert_int_equal(verdict->status, status);
    assert_int_equal(verdict->occurrence.due_ms, minute(first));
    assert_int_equal(verdict->last_due_ms, minute(last));
    assert_int_equal(verdict->count, count);
}

static void the_last_one_still_runs_and_those_before_it_were_missed(void **state)
{
    (void)state;
    const struct definition definition = defined(DEFINITION_CATCH_UP_LAST);
    const struct job *job = look_at(&definition, 65);
    assert_int_equal(room->ledger.writer.verdict_count, 1);
    is_verdict(0, LEDGER_MISSED, 10, 50, 5);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(50));
}

static void a_last_one_older_than_its_period_does_not_run(void **state)
{
    (void)state;
    struct definition definition = defined(DEFINITION_CATCH_UP_LAST);
    definition.not_after_ms = minute(30);
    const struct job *job = look_at(&definition, 65);
    is_verdict(0, LEDGER_MISSED, 10, 30, 3);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(30));
}

static void a_job_that_catches_up_on_nothing_has_missed_it_all(void **state)
{
    (void)state;
    const struct definition definition = defined(DEFINITION_CATCH_UP_NONE);
    (void)look_at(&definition, 65);
    is_verdict(0, LEDGER_MISSED, 10, 60, 6);
}

static void all_within_the_window_run_where_the_job_wants_them_all(void **state)
{
    (void)state;
    struct definition definition = defined(DEFINITION_CATCH_UP_ALL);
    definition.catch_up_within_ms = 35 * MINUTE_MS;
    const struct job *job = look_at(&definition, 65);
    is_verdict(0, LEDGER_MISSED, 10, 20, 2);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(20)); // the one of minute 30 is within it
}

static void no_more_run_than_may_wait(void **state)
{
    (void)state;
    struct definition definition = defined(DEFINITION_CATCH_UP_ALL);
    definition.catch_up_within_ms = 1000 * HOUR_MS;
    (void)look_at(&definition, 10 * (SCHEDULE_QUEUE_MAX + 3) + 1);
    is_verdict(0, LEDGER_MISSED, 10, 30, 3);
}

static void a_start_that_is_late_by_seconds_is_none_that_was_missed(void **state)
{
    (void)state;
    const struct definition definition = defined(DEFINITION_CATCH_UP_NONE);
    struct job *job = support_room_job(room, &definition);
    support_room_pass(room, 10 * MINUTE_MS + SCHEDULE_LATE_MS);
    misfire_slot(&room->schedule, job, &job->triggers[0]);
    assert_int_equal(room->ledger.writer.verdict_count, 0);
    support_room_pass(room, 1);
    misfire_slot(&room->schedule, job, &job->triggers[0]);
    is_verdict(0, LEDGER_MISSED, 10, 10, 1);
}

static void a_blackout_parts_what_was_missed_and_is_never_caught_up(void **state)
{
    (void)state;
    const struct definition_blackout blackout = {.from_ms = minute(25), .length_ms = 30 * MINUTE_MS};
    struct definition definition = defined(DEFINITION_CATCH_UP_LAST);
    definition.blackouts = &blackout;
    definition.blackout_count = 1;
    const struct job *job = look_at(&definition, 75);
    is_verdict(0, LEDGER_MISSED, 10, 20, 2);
    is_verdict(1, LEDGER_SKIPPED, 30, 50, 3);
    is_verdict(2, LEDGER_MISSED, 60, 60, 1);
    assert_int_equal(room->ledger.writer.verdict_count, 3);
    assert_string_equal(room->ledger.writer.verdicts[1].reason, REASON_CONST(BLACKOUT));
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(60));
}

static void a_blackout_is_told_when_it_is_over(void **state)
{
    (void)state;
    const struct definition_blackout blackout = {.from_ms = minute(25), .length_ms = 30 * MINUTE_MS};
    struct definition definition = defined(DEFINITION_CATCH_UP_ALL);
    definition.blackouts = &blackout;
    definition.blackout_count = 1;
    struct job *job = look_at(&definition, 54);
    struct trigger_state *slot = &job->triggers[0];
    is_verdict(0, LEDGER_MISSED, 10, 20, 2);
    assert_int_equal(misfire_miss(&room->schedule, job, slot, room->self.wall_ms), 0);
    assert_false(misfire_blackout(&room->schedule, job, slot));
    support_room_pass(room, MINUTE_MS);
    assert_true(misfire_blackout(&room->schedule, job, slot));
    is_verdict(1, LEDGER_SKIPPED, 30, 50, 3);
    assert_false(misfire_blackout(&room->schedule, job, slot));
}

static void a_deadline_is_the_window_of_its_trigger(void **state)
{
    (void)state;
    static const int64_t instant_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS;
    const struct definition_trigger at = {
        .kind = DEFINITION_AT, .instants_ms = &instant_ms, .instant_count = 1, .expires_ms = 3 * MINUTE_MS};
    struct definition definition = defined(DEFINITION_CATCH_UP_NONE);
    definition.triggers = &at;
    struct job *job = look_at(&definition, 12);
    assert_int_equal(room->ledger.writer.verdict_count, 0); // it still runs
    support_room_pass(room, 2 * MINUTE_MS);
    misfire_slot(&room->schedule, job, &job->triggers[0]);
    is_verdict(0, LEDGER_MISSED, 10, 10, 1);
    assert_non_null(strstr(reason_text(room->ledger.writer.verdicts[0].reason).text, "deadline"));
}

static void the_runner_starts_a_first_attempt_within_the_window_or_a_minute(void **state)
{
    (void)state;
    struct definition definition = defined(DEFINITION_CATCH_UP_NONE);
    struct job *job = support_room_job(room, &definition);
    struct known_key key = schedule_key(&room->schedule, job, &job->triggers[0], minute(10));
    assert_int_equal(misfire_latest_ms(&room->schedule, job, &key), minute(11));
    key.cause.b[0] = 1;
    assert_true(misfire_latest_ms(&room->schedule, job, &key) == INT64_MAX);
    definition = defined(DEFINITION_CATCH_UP_LAST);
    strcpy(definition.name, "report");
    definition.catch_up_spread_ms = 5 * MINUTE_MS;
    job = support_room_job(room, &definition);
    key = schedule_key(&room->schedule, job, &job->triggers[0], minute(10));
    assert_int_equal(misfire_latest_ms(&room->schedule, job, &key), minute(25));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(the_last_one_still_runs_and_those_before_it_were_missed),
        SUPPORT_ROOM_TEST(a_last_one_older_than_its_period_does_not_run),
        SUPPORT_ROOM_TEST(a_job_that_catches_up_on_nothing_has_missed_it_all),
        SUPPORT_ROOM_TEST(all_within_the_window_run_where_the_job_wants_them_all),
        SUPPORT_ROOM_TEST(no_more_run_than_may_wait),
        SUPPORT_ROOM_TEST(a_start_that_is_late_by_seconds_is_none_that_was_missed),
        SUPPORT_ROOM_TEST(a_blackout_parts_what_was_missed_and_is_never_caught_up),
        SUPPORT_ROOM_TEST(a_blackout_is_told_when_it_is_over),
        SUPPORT_ROOM_TEST(a_deadline_is_the_window_of_its_trigger),
        SUPPORT_ROOM_TEST(the_runner_starts_a_first_attempt_within_the_window_or_a_minute),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
