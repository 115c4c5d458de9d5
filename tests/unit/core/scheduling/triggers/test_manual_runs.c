// test_manual_runs.c - tests run requests (run, backfill, cancel): each is executed once or recorded as
// missed.
#include "node/core/scheduling/triggers/backfill.h"
#include "node/core/scheduling/triggers/manual_runs.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

static struct support_core *const core = &support_core_fixture;
static struct job *job;

static int set_up(void **state)
{
    static const struct definition_trigger every_minute = {
        .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition("backup");
    support_core_set_up(state);
    definition.triggers = &every_minute;
    job = support_core_job(core, &definition);
    return 0;
}

// Returns a run request that is valid for the next ten minutes.
static struct run_request request_of(enum run_request_action action)
{
    return (struct run_request){.random = {1},
                                .action = action,
                                .namespace_name = "main",
                                .name = "backup",
                                .incarnation = 1,
                                .not_before_ms = core->self.wall_ms,
                                .not_after_ms = core->self.wall_ms + 10 * MINUTE_MS,
                                .stamp = stamp_of_wall_ms(core->self.wall_ms),
                                .authority_number = 2};
}

static void submit(const struct run_request *request)
{
    struct support_record record = {0};
    record.id = support_sign_run_request(&core->keys.alice, request, &record.envelope);
    support_core_add_record(core, record);
    manual_runs_resume(&core->schedule, job);
    support_core_run_timers(core);
}

static void run_request_is_executed_once(void **state)
{
    (void)state;
    const struct run_request request = request_of(RUN_REQUEST_RUN);
    submit(&request);
    manual_runs_resume(&core->schedule, job); // every new owner does this again
    support_core_run_timers(core);
    assert_int_equal(job->pending.count, 1);
    assert_int_equal(job->pending.items[0].cause, FRAME_MANUAL);
}

// `why JOB TIME` finds a manual run or an event's run by the time of its claim.
static void runs_requested_in_one_millisecond_get_different_times(void **state)
{
    (void)state;
    struct run_request request = request_of(RUN_REQUEST_RUN);
    submit(&request);
    request.random[0] = 2;
    submit(&request);
    assert_int_equal(job->pending.count, 2);
    for (size_t i = 0; i < 2; i++) {
        const struct attempts_row *due = attempts_find(&job->attempts, &job->pending.items[i].key);
        assert_int_equal(due->attempts[0].claimed_ms, core->self.wall_ms + (int64_t)i);
        assert_int_equal(job->pending.items[i].start_ms, due->attempts[0].claimed_ms);
    }
}

static void request_for_other_node_or_incarnation_is_ignored(void **state)
{
    (void)state;
    const struct node_id other = {{1}};
    struct run_request for_other = request_of(RUN_REQUEST_RUN), for_incarnation = request_of(RUN_REQUEST_RUN);
    for_other.targets = &other;
    for_other.target_count = 1;
    for_incarnation.incarnation = 3;
    for_incarnation.random[0] = 2;
    submit(&for_incarnation);
    FORCE(job->spec.is_per_node) = true; // otherwise the owner would dispatch the run to the target
    submit(&for_other);
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    const struct run_request request = request_of(RUN_REQUEST_RUN);
    submit(&request);
    assert_int_equal(job->pending.count, 0);
}

static void expired_request_is_recorded_as_missed(void **state)
{
    (void)state;
    const struct run_request request = request_of(RUN_REQUEST_RUN);
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    submit(&request);
    FORCE(job->ownership.role) = OWNER_STATE_OWNER;
    support_core_advance(core, 10 * MINUTE_MS + 1999);
    manual_runs_resume(&core->schedule, job);
    support_core_run_timers(core);
    assert_int_equal(core->ledger.writer.skip_count, 0);
    support_core_advance(core, 1);
    manual_runs_resume(&core->schedule, job);
    support_core_run_timers(core);
    manual_runs_resume(&core->schedule, job);
    support_core_run_timers(core);
    assert_int_equal(core->ledger.writer.skip_count, 1);
    assert_int_equal(core->ledger.writer.skips[0].status, LEDGER_MISSED);
}

static void backfill_runs_the_requested_due_times(void **state)
{
    (void)state;
    support_core_advance(core, 60 * MINUTE_MS);
    FORCE(job->triggers[0].cursor.decided_ms) = core->self.wall_ms;
    struct run_request request = request_of(RUN_REQUEST_RUN);
    request.from_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS;
    request.until_ms = SUPPORT_WALL_MS + 12 * MINUTE_MS;
    submit(&request);
    assert_int_equal(job->pending.count, 3); // the range includes both ends
    for (int64_t i = 0; i < 3; i++) {
        assert_int_equal(job->pending.items[i].key.due_ms, request.from_ms + i * MINUTE_MS);
        assert_true(run_kind_of_key(&job->pending.items[i].key) == RUN_BACKFILL);
    }
    manual_runs_resume(&core->schedule, job);
    support_core_run_timers(core);
    assert_int_equal(job->pending.count, 3);
}

static void backfills_wait_while_the_calendar_work_is_used_up(void **state)
{
    (void)state;
    uint64_t *steps = &core->self.effort.calendar_steps;
    support_core_advance(core, 60 * MINUTE_MS);
    struct run_request request = request_of(RUN_REQUEST_RUN);
    request.from_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS;
    request.until_ms = SUPPORT_WALL_MS + 12 * MINUTE_MS;
    *steps = SELF_CALENDAR_STEPS_MAX;
    submit(&request);
    assert_int_equal(job->attempts.count, 0);
    *steps = 0;
    support_core_advance(core, 1000);
    support_core_run_timers(core);
    assert_int_equal(job->attempts.count, 3);
    assert_true(*steps > 0);

    const struct attempts_key lost =
        job->attempts.items[2].key; // as if its claim had not reached a new owner
    attempts_remove(&job->attempts, &lost);
    (void)jobs_remove_pending(&core->jobs, job, 2);
    *steps = SELF_CALENDAR_STEPS_MAX;
    manual_runs_resume(&core->schedule, job);
    assert_int_equal(job->attempts.count, 2);
    *steps = 0;
    manual_runs_continue(&core->schedule, job);
    assert_int_equal(job->attempts.count, 3);
    assert_int_equal(job->events.request_pass_count, 0);
}

static void a_flood_is_listed_a_page_at_a_time_and_oldest_first(void **state)
{
    (void)state;
    enum { COUNT = 2 * MANUAL_RUNS_PAGE_COUNT + 1 };
    struct run_request request = request_of(RUN_REQUEST_RUN);
    const uint64_t first_stamp = request.stamp;
    for (size_t i = 0; i < COUNT; i++, request.stamp++) {
        struct support_record record = {0};
        record.id = support_sign_run_request(&core->keys.alice, &request, &record.envelope);
        support_core_add_record(core, record);
    }
    manual_runs_resume(&core->schedule, job);
    manual_runs_resume(&core->schedule, job); // neither takes a page nor begins anew
    for (size_t page = 1; page <= 2; page++) {
        const struct table_run_request *last = jobs_find_request(&core->jobs, &job->events.last_request.hash);
        assert_int_equal(last->body.stamp - first_stamp + 1, page * MANUAL_RUNS_PAGE_COUNT);
        manual_runs_continue(&core->schedule, job);
    }
    const struct backlog_lane *lane = &job->backlog->lanes[0];
    assert_int_equal(lane->count + lane->aside.count, COUNT);
    assert_in_range(lane->count, 1, MANUAL_RUNS_PAGE_COUNT / 2); // the others have gone to the disk
    assert_int_equal(job->events.request_pass_count, 1);
}

static void oversized_backfill_is_not_started(void **state)
{
    (void)state;
    support_core_advance(core, (BACKFILL_COUNT_MAX + 10) * MINUTE_MS);
    struct run_request request = request_of(RUN_REQUEST_RUN);
    request.from_ms = SUPPORT_WALL_MS + MINUTE_MS;
    request.until_ms = SUPPORT_WALL_MS + (BACKFILL_COUNT_MAX + 1) * MINUTE_MS;
    submit(&request);
    assert_int_equal(job->pending.count, 0);
}

static void a_flood_of_cancellations_leaves_the_search_to_the_next_step(void **state)
{
    (void)state;
    struct heap_entry first;
    struct run_request run = request_of(RUN_REQUEST_RUN);
    run.not_before_ms += MINUTE_MS / 2;
    submit(&run);
    core->self.effort.calendar_steps = SELF_CALENDAR_STEPS_MAX - 1;
    schedule_cancel(&core->schedule, job, &(struct run_id){{1}});
    assert_int_equal(job->pending.count, 1);
    assert_true(heap_first(&core->jobs.due, &first));
    assert_int_equal(first.due_ms, core->self.wall_ms);
}

static void cancel_ends_active_and_pending_runs(void **state)
{
    (void)state;
    support_core_advance(core, MINUTE_MS);
    schedule_wake(&core->schedule, job);
    dispatch_run(&core->schedule);
    assert_int_equal(core->runs.count, 1);
    const struct run_request run = request_of(RUN_REQUEST_RUN);
    submit(&run);
    assert_int_equal(job->pending.count, 1);
    struct run_request cancel = request_of(RUN_REQUEST_CANCEL);
    cancel.random[0] = 2;
    struct support_record record = {0};
    record.id = support_sign_run_request(&core->keys.alice, &cancel, &record.envelope);
    const struct record_id id = record.id;
    support_core_add_record(core, record);
    for (const struct table_run_request *row = NULL; (row = table_next_run_request(&core->self.table, row));)
        if (hash_equal(&row->record->id.hash, &id.hash))
            manual_runs_execute(&core->schedule, row);
    support_core_run_timers(core);
    assert_true(core->runs.items[0]->is_cancelled);
    assert_int_equal(job->pending.count, 0);
    assert_int_equal(core->ledger.writer.skips[0].status, LEDGER_CANCELLED);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(run_request_is_executed_once),
        TEST(runs_requested_in_one_millisecond_get_different_times),
        TEST(request_for_other_node_or_incarnation_is_ignored),
        TEST(expired_request_is_recorded_as_missed),
        TEST(backfill_runs_the_requested_due_times),
        TEST(backfills_wait_while_the_calendar_work_is_used_up),
        TEST(a_flood_is_listed_a_page_at_a_time_and_oldest_first),
        TEST(oversized_backfill_is_not_started),
        TEST(a_flood_of_cancellations_leaves_the_search_to_the_next_step),
        TEST(cancel_ends_active_and_pending_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
