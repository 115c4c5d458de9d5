// test_schedule.c - tests the path from due time to start: claimed in advance, started on time, and started
// once.
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define SECOND_MS 1000LL
#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;
static const struct definition_trigger every_minute = {
    .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
static const struct definition_trigger every_second = {
    .kind = DEFINITION_EVERY, .period_ms = SECOND_MS, .anchor_ms = SUPPORT_WALL_MS};

static struct job *job_at(const struct definition_trigger *trigger)
{
    struct definition definition = support_definition("backup");
    definition.triggers = trigger;
    return support_core_job(core, &definition);
}

static void wake_at(struct job *job, int64_t ms)
{
    support_core_advance(core, SUPPORT_WALL_MS + ms - core->self.wall_ms);
    schedule_wake(&core->schedule, job);
    dispatch_run(&core->schedule);
}

static const struct ledger_claim *claim_at(size_t at)
{
    assert_true(at < core->ledger.writer.claim_count);
    return &core->ledger.writer.claims[at];
}

static int64_t next_wake_ms(void)
{
    struct heap_entry entry;
    return heap_first(&core->jobs.due, &entry) ? entry.due_ms - SUPPORT_WALL_MS : INT64_MAX;
}

static void due_time_is_claimed_two_seconds_ahead(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    schedule_job(&core->schedule, job);
    assert_int_equal(next_wake_ms(), MINUTE_MS - SCHEDULE_AHEAD_MS);
    wake_at(job, MINUTE_MS - SCHEDULE_AHEAD_MS - 1);
    assert_int_equal(core->ledger.writer.claim_count, 0);
    wake_at(job, MINUTE_MS - SCHEDULE_AHEAD_MS);
    assert_int_equal(claim_at(0)->occurrence.due_ms, SUPPORT_WALL_MS + MINUTE_MS);
    assert_int_equal(claim_at(0)->count, 1);
    assert_int_equal(core->runs.count, 0); // nothing starts early
    assert_int_equal(next_wake_ms(), MINUTE_MS);
    wake_at(job, MINUTE_MS);
    const struct frame *start = support_core_next_frame(core, FRAME_START);
    assert_non_null(start);
    assert_memory_equal(&start->run, &claim_at(0)->run, sizeof start->run);
    assert_int_equal(start->start.cause, FRAME_SCHEDULED);
    assert_int_equal(core->ledger.writer.claim_count, 1);
}

static void late_due_time_waits_for_the_sync_after_a_partition(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    wake_at(job, MINUTE_MS - SCHEDULE_AHEAD_MS);
    support_core_advance(core, SCHEDULE_AHEAD_MS + 10 * SECOND_MS);
    core->fleet.contacts.rejoined_ms = core->self.now_ms;
    wake_at(job, 70 * SECOND_MS);
    assert_int_equal(core->runs.count, 0);
    assert_int_equal(next_wake_ms(), 70 * SECOND_MS + SYNC_RETURN_MS);
    wake_at(job, next_wake_ms());
    assert_int_equal(core->runs.count, 1);
}

static void claimed_due_times_that_pile_up_are_caught_up(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.triggers = &every_second;
    definition.catch_up = DEFINITION_CATCH_UP_ALL;
    struct job *job = support_core_job(core, &definition);
    wake_at(job, 0);
    const size_t claimed_count = job->pending.count;
    wake_at(job, 4 * SECOND_MS);
    assert_int_equal(core->runs.count, 1);
    assert_int_equal(job->pending.count, claimed_count - 1);
}

static void only_an_owner_that_can_run_the_job_claims(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    FORCE(job->ownership.role) = OWNER_STATE_TAKING;
    wake_at(job, MINUTE_MS);
    FORCE(job->ownership.role) = OWNER_STATE_OWNER;
    core->self.storage = EVENT_STORAGE_FAILED;
    wake_at(job, MINUTE_MS);
    core->self.storage = EVENT_STORAGE_OK;
    core->self.slots = 0;
    wake_at(job, MINUTE_MS);
    core->self.slots = 4;
    FORCE(job->spec.is_denied) = true;
    wake_at(job, MINUTE_MS);
    assert_int_equal(core->ledger.writer.claim_count, 0);
    assert_int_equal(next_wake_ms(), INT64_MAX);
    FORCE(job->spec.is_denied) = false;
    wake_at(job, MINUTE_MS);
    assert_int_equal(core->ledger.writer.claim_count, 1);
}

static void due_times_a_second_apart_are_claimed_as_one_block(void **state)
{
    (void)state;
    struct job *job = job_at(&every_second);
    wake_at(job, 0);
    assert_int_equal(core->ledger.writer.claim_count, 1);
    assert_int_equal(claim_at(0)->count, COALESCE_BLOCK_MS / SECOND_MS);
    assert_int_equal(claim_at(0)->step_ms, SECOND_MS);
    assert_int_equal(job->pending.count, 10);
    assert_int_equal(job->pending.items[9].start_ms, SUPPORT_WALL_MS + 10 * SECOND_MS);
    wake_at(job, 9 * SECOND_MS - 1);
    assert_int_equal(core->ledger.writer.claim_count, 1);
    wake_at(job, 9 * SECOND_MS); // two seconds before the eleventh due time
    assert_int_equal(claim_at(1)->occurrence.due_ms, SUPPORT_WALL_MS + 11 * SECOND_MS);
}

static void a_block_ends_where_a_blackout_begins(void **state)
{
    (void)state;
    const struct definition_blackout blackout = {.from_ms = SUPPORT_WALL_MS + 4 * SECOND_MS,
                                                 .length_ms = 3 * SECOND_MS};
    struct definition definition = support_definition("backup");
    definition.triggers = &every_second;
    definition.blackouts = &blackout;
    definition.blackout_count = 1;
    struct job *job = support_core_job(core, &definition);
    wake_at(job, 0);
    assert_int_equal(claim_at(0)->count, 3);
    wake_at(job, 7 * SECOND_MS);
    assert_int_equal(claim_at(1)->occurrence.due_ms, SUPPORT_WALL_MS + 7 * SECOND_MS);
    assert_int_equal(core->ledger.writer.skips[0].count, 3);
    assert_string_equal(core->ledger.writer.skips[0].reason, REASON_CONST(BLACKOUT));
}

static void block_excludes_due_times_claimed_by_other_nodes(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct job *job = job_at(&every_second);
    const struct ledger_claim theirs = support_core_claim(core, job, SUPPORT_WALL_MS + 3 * SECOND_MS, &other);
    attempts_mark_running(&job->attempts, &theirs.run,
                          &job->ownership.epoch); // as the other node reported during the takeover
    wake_at(job, 0);
    assert_int_equal(claim_at(0)->count, 2);
    wake_at(job, 2 * SECOND_MS);
    assert_int_equal(claim_at(1)->occurrence.due_ms, SUPPORT_WALL_MS + 4 * SECOND_MS);
}

static void node_at_its_process_limit_starts_no_more(void **state)
{
    (void)state;
    struct definition definition = support_definition("other");
    struct job *busy = support_core_job(core, &definition), *job = job_at(&every_minute);
    const struct hash request = {{7}};
    queue_set_processes(&core->jobs.queue, 1);
    schedule_run_request(&core->schedule, busy, &request, 0);
    wake_at(busy, 0);
    wake_at(job, MINUTE_MS);
    assert_int_equal(core->runs.count, 1);
    assert_int_equal(job->pending.queued_count, 1);
    runs_remove(&core->runs, core->runs.items[0]);
    dispatch_run(&core->schedule);
    assert_string_equal(core->runs.items[0]->job, "main/backup");
}

static void more_jobs_than_a_step_can_wake_stay_due(void **state)
{
    (void)state;
    char name[16];
    for (int i = 0; i <= SCHEDULE_STEP_JOBS; i++) {
        snprintf(name, sizeof name, "job-%d", i);
        struct definition definition = support_definition(name);
        definition.triggers = &every_minute;
        schedule_job(&core->schedule, support_core_job(core, &definition));
    }
    support_core_advance(core, MINUTE_MS);
    schedule_run_due(&core->schedule);
    assert_int_equal(core->jobs.queue.waiting_count, SCHEDULE_STEP_JOBS);
    schedule_run_due(&core->schedule);
    assert_int_equal(core->jobs.queue.waiting_count, SCHEDULE_STEP_JOBS + 1);
}

static void start_queued_past_its_window_is_missed(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    wake_at(job, MINUTE_MS - SCHEDULE_AHEAD_MS);
    // Advance to the end of the one-minute catch-up window
    support_core_advance(core, SCHEDULE_AHEAD_MS + MINUTE_MS);
    schedule_expire(&core->schedule, job);
    assert_int_equal(job->pending.count, 1);
    support_core_advance(core, 1);
    schedule_expire(&core->schedule, job);
    assert_int_equal(job->pending.count, 0);
    assert_int_equal(core->ledger.writer.skips[0].status, LEDGER_MISSED);
}

// Each woken job is then due again at once, so the loop would never run out of jobs.
static void only_one_job_is_woken_once_the_calendar_work_is_used_up(void **state)
{
    (void)state;
    const struct definition other = support_definition("other");
    struct job *jobs[] = {job_at(&every_minute), support_core_job(core, &other)};
    for (uint8_t i = 0; i < COUNT_OF(jobs); i++)
        schedule_run_request(&core->schedule, jobs[i], &(struct hash){{7, i}}, 0);
    support_core_advance(core, SECOND_MS);
    core->self.effort.calendar_steps = SELF_CALENDAR_STEPS_MAX;
    assert_true(schedule_run_due(&core->schedule));
    assert_int_equal(jobs[0]->pending.queued_count + jobs[1]->pending.queued_count, 1);
}

static void repeated_run_request_starts_once(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    const struct hash request = {{7}};
    schedule_run_request(&core->schedule, job, &request, 0);
    schedule_run_request(&core->schedule, job, &request, 0);
    assert_int_equal(core->ledger.writer.claim_count, 1);
    schedule_run_due(&core->schedule);
    dispatch_run(&core->schedule);
    const struct frame *start = support_core_next_frame(core, FRAME_START);
    assert_int_equal(start->start.cause, FRAME_MANUAL);
    assert_memory_equal(&start->start.cause_record, &request, sizeof request);
    schedule_run_request(&core->schedule, job, &request, 0);
    assert_int_equal(core->ledger.writer.claim_count, 1);
}

static void cancel_spares_runs_that_are_not_due_yet(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    const struct hash request = {{7}};
    wake_at(job, MINUTE_MS - SCHEDULE_AHEAD_MS);
    schedule_run_request(&core->schedule, job, &request, 0);
    schedule_cancel(&core->schedule, job, NULL);
    assert_int_equal(job->pending.count, 1);
    assert_int_equal(core->ledger.writer.skip_count, 1);
    assert_memory_equal(&core->ledger.writer.skips[0].occurrence.cause, &request, sizeof request);
    const struct run_id run = claim_at(0)->run; // a future run is cancelled only if named by its id
    schedule_cancel(&core->schedule, job, &run);
    assert_int_equal(job->pending.count, 0);
    assert_int_equal(core->ledger.writer.skips[1].status, LEDGER_CANCELLED);
}

static void claim_for_an_old_schedule_is_skipped(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    wake_at(job, MINUTE_MS - SCHEDULE_AHEAD_MS);
    FORCE(job->triggers[0].schedule_version) = ++FORCE(job->spec.schedule_version);
    FORCE(job->triggers[0].cursor.decided_ms) = SUPPORT_WALL_MS + MINUTE_MS;
    wake_at(job, MINUTE_MS);
    assert_int_equal(core->runs.count, 0);
    assert_int_equal(core->ledger.writer.skips[0].status, LEDGER_SKIPPED);
}

static size_t count_sent(void)
{
    size_t count = 0;
    while (support_core_next_frame(core, FRAME_RECORD))
        count++;
    return count;
}

static void definitions_sent_to_the_runner_are_rate_limited(void **state)
{
    (void)state;
    struct job *late[2];
    char name[16];
    for (int i = 0; i < SCHEDULE_SENT_COUNT_MAX + 2; i++) {
        snprintf(name, sizeof name, "job-%d", i);
        const struct definition definition = support_definition(name);
        late[i % 2] = support_core_job(core, &definition);
        schedule_run_request(&core->schedule, late[i % 2], &(struct hash){{7}}, 0);
    }
    assert_int_equal(count_sent(), SCHEDULE_SENT_COUNT_MAX);
    wake_at(late[0], 0); // the definition of a starting job bypasses the rate limit
    schedule_send_definition(&core->schedule, late[1]);
    assert_int_equal(count_sent(), 1);
    support_core_advance(core, SECOND_MS);
    schedule_send_definition(&core->schedule, late[0]);
    schedule_send_definition(&core->schedule, late[1]);
    assert_int_equal(count_sent(), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(due_time_is_claimed_two_seconds_ahead),
        SUPPORT_CORE_TEST(late_due_time_waits_for_the_sync_after_a_partition),
        SUPPORT_CORE_TEST(claimed_due_times_that_pile_up_are_caught_up),
        SUPPORT_CORE_TEST(only_an_owner_that_can_run_the_job_claims),
        SUPPORT_CORE_TEST(due_times_a_second_apart_are_claimed_as_one_block),
        SUPPORT_CORE_TEST(a_block_ends_where_a_blackout_begins),
        SUPPORT_CORE_TEST(block_excludes_due_times_claimed_by_other_nodes),
        SUPPORT_CORE_TEST(node_at_its_process_limit_starts_no_more),
        SUPPORT_CORE_TEST(more_jobs_than_a_step_can_wake_stay_due),
        SUPPORT_CORE_TEST(start_queued_past_its_window_is_missed),
        SUPPORT_CORE_TEST(only_one_job_is_woken_once_the_calendar_work_is_used_up),
        SUPPORT_CORE_TEST(repeated_run_request_starts_once),
        SUPPORT_CORE_TEST(cancel_spares_runs_that_are_not_due_yet),
        SUPPORT_CORE_TEST(claim_for_an_old_schedule_is_skipped),
        SUPPORT_CORE_TEST(definitions_sent_to_the_runner_are_rate_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
