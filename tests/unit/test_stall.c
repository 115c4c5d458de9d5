// test_stall.c - jobs that stand still: what their due times are called, and how few records say so.
#include "node/core/schedule/stall.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

static struct support_room *const room = &support_room_fixture;
static const struct definition_trigger every_minute = {
    .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};

static struct job *any_job(void)
{
    struct definition definition = support_definition("backup");
    definition.triggers = &every_minute;
    return support_room_job(room, &definition);
}

static void pause(struct job *job)
{
    struct pause pause = {.namespace_name = "main",
                          .name = "backup",
                          .life = 1,
                          .stamp = stamp_of_wall_ms(room->self.wall_ms),
                          .authority_number = 2,
                          .note = "the disk is being replaced"};
    struct support_record record = {0};
    record.id = support_sign_pause(&room->paper.alice, &pause, &record.envelope);
    support_room_take(room, record);
    job->spec.is_paused = true;
    stall_follow(&room->schedule, job);
}

static void resume(struct job *job)
{
    job->spec.is_paused = false;
    stall_follow(&room->schedule, job);
}

static const struct ledger_verdict *last_verdict(void)
{
    assert_true(room->ledger.writer.verdict_count > 0);
    return &room->ledger.writer.verdicts[room->ledger.writer.verdict_count - 1];
}

static void is_stretch(enum ledger_status status, int64_t first, int64_t last)
{
    const struct ledger_verdict *verdict = last_verdict();
    assert_int_equal(verdict->status, status);
    assert_int_equal(verdict->occurrence.due_ms, SUPPORT_WALL_MS + first * MINUTE_MS);
    assert_int_equal(verdict->last_due_ms, SUPPORT_WALL_MS + last * MINUTE_MS);
    assert_int_equal(verdict->count, last - first + 1);
}

static void a_pause_is_told_with_who_and_why_and_what_it_cost(void **state)
{
    (void)state;
    struct job *job = any_job();
    pause(job);
    assert_int_equal(job->stall->status, LEDGER_SKIPPED);
    assert_string_equal(reason_text(job->stall->reason).text,
                        "paused by operator-2: the disk is being replaced");
    support_room_pass(room, 5 * MINUTE_MS);
    resume(job);
    is_stretch(LEDGER_SKIPPED, 1, 5);
    assert_string_equal(reason_text(last_verdict()->reason).text,
                        "paused by operator-2: the disk is being replaced");
    assert_null(job->stall);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS + 5 * MINUTE_MS);
}

static void a_long_pause_costs_few_records_each_with_the_whole_stretch(void **state)
{
    (void)state;
    struct job *job = any_job();
    pause(job);
    for (int64_t minute = 1, next = 1; minute <= 24 * 60; minute++) {
        size_t before = room->ledger.writer.verdict_count;
        support_room_pass(room, MINUTE_MS);
        stall_tick(&room->schedule, job);
        assert_int_equal(room->ledger.writer.verdict_count, before + (minute == next));
        if (minute != next)
            continue;
        is_stretch(LEDGER_SKIPPED, 1, minute);
        next *= STALL_GROWTH;
    }
    assert_int_equal(room->ledger.writer.verdict_count, 4);
    for (int64_t day = 0; day < 30; day++) {
        support_room_pass(room, STALL_LONGEST_MS);
        stall_tick(&room->schedule, job);
    }
    assert_in_range(room->ledger.writer.verdict_count, 4 + 29, 4 + 30); // and at least once a day
}

static void what_was_due_before_the_pause_was_missed(void **state)
{
    (void)state;
    struct job *job = any_job();
    support_room_pass(room, 3 * MINUTE_MS); // nobody was there
    pause(job);
    support_room_pass(room, 2 * MINUTE_MS);
    stall_tick(&room->schedule, job);
    assert_int_equal(room->ledger.writer.verdict_count, 2);
    assert_int_equal(room->ledger.writer.verdicts[0].status, LEDGER_MISSED);
    assert_int_equal(room->ledger.writer.verdicts[0].count, 3);
    is_stretch(LEDGER_SKIPPED, 4, 5);
}

static void a_new_cause_of_blocking_starts_a_new_skip_record(void **state)
{
    (void)state;
    struct job *job = any_job();
    const struct reason no_label = reason_make(REASON_NO_NODE_HAS_LABEL, "role=db");
    const struct reason drained = reason_make(REASON_NODE_DRAINED, "one");
    jobs_set_problem(job, no_label.packed);
    stall_follow(&room->schedule, job);
    support_room_pass(room, 5 * MINUTE_MS);
    stall_tick(&room->schedule, job);
    assert_string_equal(last_verdict()->reason, no_label.packed);
    jobs_set_problem(job, drained.packed);
    stall_follow(&room->schedule, job);
    support_room_pass(room, HOUR_MS);
    stall_tick(&room->schedule, job);
    assert_string_equal(last_verdict()->reason, drained.packed);
    is_stretch(LEDGER_BLOCKED, 5, 64);
}

static void a_drifting_clock_error_does_not_split_the_skip_record(void **state)
{
    (void)state;
    struct job *job = any_job();
    for (int error_ms = 200; error_ms < 210; error_ms++) {
        jobs_set_problem(job, reason_make(REASON_NODE_CLOCK_IMPRECISE, "one", error_ms, 100).packed);
        stall_follow(&room->schedule, job);
        support_room_pass(room, HOUR_MS);
        stall_tick(&room->schedule, job);
    }
    assert_int_equal(last_verdict()->occurrence.due_ms, SUPPORT_WALL_MS + MINUTE_MS);
}

static void what_is_blocked_may_still_be_caught_up(void **state)
{
    (void)state;
    struct job *job = any_job();
    jobs_set_problem(job, "no node has role=storage");
    stall_follow(&room->schedule, job);
    assert_int_equal(job->stall->status, LEDGER_BLOCKED);
    support_room_pass(room, 5 * MINUTE_MS);
    stall_tick(&room->schedule, job);
    is_stretch(LEDGER_BLOCKED, 1, 4); // the last one lies within its period
}

static void what_was_claimed_before_a_pause_is_not_started(void **state)
{
    (void)state;
    struct job *job = any_job();
    support_room_pass(room, MINUTE_MS - SCHEDULE_AHEAD_MS);
    schedule_wake(&room->schedule, job);
    pause(job);
    stall_tick(&room->schedule, job);
    assert_int_equal(job->pending.count, 1); // it may be resumed until then
    support_room_pass(room, SCHEDULE_AHEAD_MS);
    stall_tick(&room->schedule, job);
    assert_int_equal(job->pending.count, 0);
    is_stretch(LEDGER_SKIPPED, 1, 1);
}

static void a_job_that_nobody_may_own_is_settled_by_its_first_keeper_alone(void **state)
{
    (void)state;
    struct job *job = any_job();
    job->tenure.role = TENURE_NOT_MINE;
    jobs_set_problem(job, "no node has role=storage");
    stall_follow(&room->schedule, job);
    support_room_pass(room, HOUR_MS);
    stall_tick(&room->schedule, job);
    assert_int_equal(room->ledger.writer.verdict_count, 0);
    job->ranking.records_skips = true;
    stall_tick(&room->schedule, job);
    is_stretch(LEDGER_BLOCKED, 1, 59);
}

static void a_wrong_clock_judges_no_calendar(void **state)
{
    (void)state;
    struct job *job = any_job();
    pause(job);
    job->spec.needs_clock = true;
    room->self.clock.is_distrusted = true;
    support_room_pass(room, HOUR_MS);
    stall_tick(&room->schedule, job);
    assert_int_equal(room->ledger.writer.verdict_count, 0);
    job->spec.needs_clock = false;
    stall_tick(&room->schedule, job);
    is_stretch(LEDGER_SKIPPED, 1, 60);
}

static void whoever_takes_the_job_finds_the_stretch_written(void **state)
{
    (void)state;
    struct job *job = any_job();
    pause(job);
    support_room_pass(room, 5 * MINUTE_MS);
    stall_hand_over(&room->schedule, job);
    is_stretch(LEDGER_SKIPPED, 1, 5);
    assert_non_null(job->stall);
}

static void a_schedule_that_ends_is_settled_up_to_its_end(void **state)
{
    (void)state;
    struct job *job = any_job();
    pause(job);
    support_room_pass(room, 5 * MINUTE_MS);
    stall_end(&room->schedule, job, SUPPORT_WALL_MS + 3 * MINUTE_MS);
    is_stretch(LEDGER_SKIPPED, 1, 3);
    assert_null(job->stall);
}

static void reading_a_time_zone_is_no_stall(void **state)
{
    (void)state;
    struct job *job = any_job();
    jobs_set_problem(job, REASON_CONST(ZONE_LOADING));
    stall_follow(&room->schedule, job);
    assert_null(job->stall);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_pause_is_told_with_who_and_why_and_what_it_cost),
        SUPPORT_ROOM_TEST(a_long_pause_costs_few_records_each_with_the_whole_stretch),
        SUPPORT_ROOM_TEST(what_was_due_before_the_pause_was_missed),
        SUPPORT_ROOM_TEST(a_new_cause_of_blocking_starts_a_new_skip_record),
        SUPPORT_ROOM_TEST(a_drifting_clock_error_does_not_split_the_skip_record),
        SUPPORT_ROOM_TEST(what_is_blocked_may_still_be_caught_up),
        SUPPORT_ROOM_TEST(what_was_claimed_before_a_pause_is_not_started),
        SUPPORT_ROOM_TEST(a_job_that_nobody_may_own_is_settled_by_its_first_keeper_alone),
        SUPPORT_ROOM_TEST(a_wrong_clock_judges_no_calendar),
        SUPPORT_ROOM_TEST(whoever_takes_the_job_finds_the_stretch_written),
        SUPPORT_ROOM_TEST(a_schedule_that_ends_is_settled_up_to_its_end),
        SUPPORT_ROOM_TEST(reading_a_time_zone_is_no_stall),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
