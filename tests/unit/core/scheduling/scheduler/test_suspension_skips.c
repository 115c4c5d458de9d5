// test_suspension_skips.c - tests suspended jobs: the status that their due times get, and that few skip
// records are written.
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

static struct support_core *const core = &support_core_fixture;
static const struct definition_trigger every_minute = {
    .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};

static struct job *any_job(void)
{
    struct definition definition = support_definition("backup");
    definition.triggers = &every_minute;
    return support_core_job(core, &definition);
}

static void pause(struct job *job)
{
    struct pause pause = {.namespace_name = "main",
                          .name = "backup",
                          .incarnation = 1,
                          .stamp = stamp_of_wall_ms(core->self.wall_ms),
                          .authority_number = 2,
                          .note = "the disk is being replaced"};
    struct support_record record = {0};
    record.id = support_sign_pause(&core->keys.alice, &pause, &record.envelope);
    support_core_add_record(core, record);
    FORCE(job->spec.is_paused) = true;
    suspension_update(&core->schedule, job);
}

static void resume(struct job *job)
{
    FORCE(job->spec.is_paused) = false;
    suspension_update(&core->schedule, job);
}

static const struct ledger_skip *last_skip(void)
{
    assert_true(core->ledger.writer.skip_count > 0);
    return &core->ledger.writer.skips[core->ledger.writer.skip_count - 1];
}

static void assert_skip_range(enum ledger_status status, int64_t first, int64_t last)
{
    const struct ledger_skip *skip = last_skip();
    assert_int_equal(skip->status, status);
    assert_int_equal(skip->occurrence.due_ms, SUPPORT_WALL_MS + first * MINUTE_MS);
    assert_int_equal(skip->last_due_ms, SUPPORT_WALL_MS + last * MINUTE_MS);
    assert_int_equal(skip->count, last - first + 1);
}

static void pause_is_recorded_with_user_note_and_skipped_range(void **state)
{
    (void)state;
    struct job *job = any_job();
    pause(job);
    assert_int_equal(job->suspension->status, LEDGER_SKIPPED);
    assert_string_equal(reason_text(job->suspension->reason).text,
                        "paused by operator-2: the disk is being replaced");
    support_core_advance(core, 5 * MINUTE_MS);
    resume(job);
    assert_skip_range(LEDGER_SKIPPED, 1, 5);
    assert_string_equal(reason_text(last_skip()->reason).text,
                        "paused by operator-2: the disk is being replaced");
    assert_null(job->suspension);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS + 5 * MINUTE_MS);
}

static void long_pause_writes_few_cumulative_records(void **state)
{
    (void)state;
    struct job *job = any_job();
    pause(job);
    for (int64_t minute = 1, next = 1; minute <= 24 * 60; minute++) {
        size_t before = core->ledger.writer.skip_count;
        support_core_advance(core, MINUTE_MS);
        suspension_maintain(&core->schedule, job);
        assert_int_equal(core->ledger.writer.skip_count, before + (minute == next));
        if (minute != next)
            continue;
        assert_skip_range(LEDGER_SKIPPED, 1, minute);
        next *= SUSPENSION_GROWTH;
    }
    assert_int_equal(core->ledger.writer.skip_count, 4);
    for (int64_t day = 0; day < 30; day++) {
        support_core_advance(core, SUSPENSION_LONGEST_MS);
        suspension_maintain(&core->schedule, job);
    }
    assert_in_range(core->ledger.writer.skip_count, 4 + 29, 4 + 30); // then about one record per day
}

static void due_times_before_the_pause_are_missed(void **state)
{
    (void)state;
    struct job *job = any_job();
    support_core_advance(core, 3 * MINUTE_MS); // three due times pass unhandled
    pause(job);
    support_core_advance(core, 2 * MINUTE_MS);
    suspension_maintain(&core->schedule, job);
    assert_int_equal(core->ledger.writer.skip_count, 2);
    assert_int_equal(core->ledger.writer.skips[0].status, LEDGER_MISSED);
    assert_int_equal(core->ledger.writer.skips[0].count, 3);
    assert_skip_range(LEDGER_SKIPPED, 4, 5);
}

static void a_new_cause_of_blocking_starts_a_new_skip_record(void **state)
{
    (void)state;
    struct job *job = any_job();
    const struct reason no_label = reason_make(REASON_NO_NODE_HAS_LABEL, "role=db");
    const struct reason drained = reason_make(REASON_NODE_DRAINED, "one");
    jobs_set_problem(job, no_label.packed);
    suspension_update(&core->schedule, job);
    support_core_advance(core, 5 * MINUTE_MS);
    suspension_maintain(&core->schedule, job);
    assert_string_equal(last_skip()->reason, no_label.packed);
    jobs_set_problem(job, drained.packed);
    suspension_update(&core->schedule, job);
    support_core_advance(core, HOUR_MS);
    suspension_maintain(&core->schedule, job);
    assert_string_equal(last_skip()->reason, drained.packed);
    assert_skip_range(LEDGER_BLOCKED, 5, 64);
}

static void a_drifting_clock_error_does_not_split_the_skip_record(void **state)
{
    (void)state;
    struct job *job = any_job();
    for (int error_ms = 200; error_ms < 210; error_ms++) {
        jobs_set_problem(job, reason_make(REASON_NODE_CLOCK_IMPRECISE, "one", error_ms, 100).packed);
        suspension_update(&core->schedule, job);
        support_core_advance(core, HOUR_MS);
        suspension_maintain(&core->schedule, job);
    }
    assert_int_equal(last_skip()->occurrence.due_ms, SUPPORT_WALL_MS + MINUTE_MS);
}

static void blocked_due_time_can_still_be_caught_up(void **state)
{
    (void)state;
    struct job *job = any_job();
    jobs_set_problem(job, "no node has role=storage");
    suspension_update(&core->schedule, job);
    assert_int_equal(job->suspension->status, LEDGER_BLOCKED);
    support_core_advance(core, 5 * MINUTE_MS);
    suspension_maintain(&core->schedule, job);
    assert_skip_range(LEDGER_BLOCKED, 1, 4); // the last due time can still be caught up
}

static void claim_made_before_a_pause_is_not_started(void **state)
{
    (void)state;
    struct job *job = any_job();
    support_core_advance(core, MINUTE_MS - SCHEDULE_AHEAD_MS);
    schedule_wake(&core->schedule, job);
    pause(job);
    suspension_maintain(&core->schedule, job);
    assert_int_equal(job->pending.count, 1); // the job may still be resumed before the due time
    support_core_advance(core, SCHEDULE_AHEAD_MS);
    suspension_maintain(&core->schedule, job);
    assert_int_equal(job->pending.count, 0);
    assert_skip_range(LEDGER_SKIPPED, 1, 1);
}

static void only_first_replica_records_skips_of_ownerless_job(void **state)
{
    (void)state;
    struct job *job = any_job();
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    jobs_set_problem(job, "no node has role=storage");
    suspension_update(&core->schedule, job);
    support_core_advance(core, HOUR_MS);
    suspension_maintain(&core->schedule, job);
    assert_int_equal(core->ledger.writer.skip_count, 0);
    FORCE(job->ranking.records_skips) = true;
    suspension_maintain(&core->schedule, job);
    assert_skip_range(LEDGER_BLOCKED, 1, 59);
}

static void node_with_wrong_clock_records_no_calendar_skips(void **state)
{
    (void)state;
    struct job *job = any_job();
    pause(job);
    FORCE(job->spec.needs_clock) = true;
    core->self.clock.is_distrusted = true;
    support_core_advance(core, HOUR_MS);
    suspension_maintain(&core->schedule, job);
    assert_int_equal(core->ledger.writer.skip_count, 0);
    FORCE(job->spec.needs_clock) = false;
    suspension_maintain(&core->schedule, job);
    assert_skip_range(LEDGER_SKIPPED, 1, 60);
}

static void skipped_range_is_written_before_a_takeover(void **state)
{
    (void)state;
    struct job *job = any_job();
    pause(job);
    support_core_advance(core, 5 * MINUTE_MS);
    suspension_flush(&core->schedule, job);
    assert_skip_range(LEDGER_SKIPPED, 1, 5);
    assert_non_null(job->suspension);
}

static void skips_are_recorded_up_to_the_end_of_the_schedule(void **state)
{
    (void)state;
    struct job *job = any_job();
    pause(job);
    support_core_advance(core, 5 * MINUTE_MS);
    suspension_end(&core->schedule, job, SUPPORT_WALL_MS + 3 * MINUTE_MS, UINT32_MAX);
    assert_skip_range(LEDGER_SKIPPED, 1, 3);
    assert_null(job->suspension);
}

static void loading_a_time_zone_does_not_suspend_the_job(void **state)
{
    (void)state;
    struct job *job = any_job();
    jobs_set_problem(job, REASON_CONST(ZONE_LOADING));
    suspension_update(&core->schedule, job);
    assert_null(job->suspension);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(pause_is_recorded_with_user_note_and_skipped_range),
        SUPPORT_CORE_TEST(long_pause_writes_few_cumulative_records),
        SUPPORT_CORE_TEST(due_times_before_the_pause_are_missed),
        SUPPORT_CORE_TEST(a_new_cause_of_blocking_starts_a_new_skip_record),
        SUPPORT_CORE_TEST(a_drifting_clock_error_does_not_split_the_skip_record),
        SUPPORT_CORE_TEST(blocked_due_time_can_still_be_caught_up),
        SUPPORT_CORE_TEST(claim_made_before_a_pause_is_not_started),
        SUPPORT_CORE_TEST(only_first_replica_records_skips_of_ownerless_job),
        SUPPORT_CORE_TEST(node_with_wrong_clock_records_no_calendar_skips),
        SUPPORT_CORE_TEST(skipped_range_is_written_before_a_takeover),
        SUPPORT_CORE_TEST(skips_are_recorded_up_to_the_end_of_the_schedule),
        SUPPORT_CORE_TEST(loading_a_time_zone_does_not_suspend_the_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
