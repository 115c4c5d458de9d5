// test_schedule.c - from a due time to a start: claimed ahead, started on time, once.
#include "node/core/schedule/schedule.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define SECOND_MS 1000LL
#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;
static const struct definition_trigger every_minute = {
    .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
static const struct definition_trigger every_second = {
    .kind = DEFINITION_EVERY, .period_ms = SECOND_MS, .anchor_ms = SUPPORT_WALL_MS};

static struct job *job_at(const struct definition_trigger *trigger)
{
    struct definition definition = support_definition("backup");
    definition.triggers = trigger;
    return support_room_job(room, &definition);
}

static void wake_at(struct job *job, int64_t ms)
{
    support_room_pass(room, SUPPORT_WALL_MS + ms - room->self.wall_ms);
    schedule_wake(&room->schedule, job);
    dispatch_run(&room->schedule);
}

static const struct ledger_claim *claim_at(size_t at)
{
    assert_true(at < room->ledger.writer.claim_count);
    return &room->ledger.writer.claims[at];
}

static int64_t next_wake_ms(void)
{
    struct heap_entry entry;
    return heap_first(&room->jobs.due, &entry) ? entry.due_ms - SUPPORT_WALL_MS : INT64_MAX;
}

static void a_claim_lies_two_seconds_ahead_of_its_start(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    schedule_job(&room->schedule, job);
    assert_int_equal(next_wake_ms(), MINUTE_MS - SCHEDULE_AHEAD_MS);
    wake_at(job, MINUTE_MS - SCHEDULE_AHEAD_MS - 1);
    assert_int_equal(room->ledger.writer.claim_count, 0);
    wake_at(job, MINUTE_MS - SCHEDULE_AHEAD_MS);
    assert_int_equal(claim_at(0)->occurrence.due_ms, SUPPORT_WALL_MS + MINUTE_MS);
    assert_int_equal(claim_at(0)->count, 1);
    assert_int_equal(room->runs.count, 0); // nothing starts early
    assert_int_equal(next_wake_ms(), MINUTE_MS);
    wake_at(job, MINUTE_MS);
    const struct frame *start = support_room_next_frame(room, FRAME_START);
    assert_non_null(start);
    assert_memory_equal(&start->run, &claim_at(0)->run, sizeof start->run);
    assert_int_equal(start->start.cause, FRAME_SCHEDULED);
    assert_int_equal(room->ledger.writer.claim_count, 1);
}

static void only_the_owner_claims_and_nothing_while_it_cannot_run(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    job->tenure.role = TENURE_TAKING;
    wake_at(job, MINUTE_MS);
    job->tenure.role = TENURE_OWNER;
    room->self.storage = EVENT_STORAGE_FAILED;
    wake_at(job, MINUTE_MS);
    room->self.storage = EVENT_STORAGE_OK;
    room->self.slots = 0;
    wake_at(job, MINUTE_MS);
    room->self.slots = 4;
    job->spec.is_denied = true;
    wake_at(job, MINUTE_MS);
    assert_int_equal(room->ledger.writer.claim_count, 0);
    assert_int_equal(next_wake_ms(), INT64_MAX);
    job->spec.is_denied = false;
    wake_at(job, MINUTE_MS);
    assert_int_equal(room->ledger.writer.claim_count, 1);
}

static void due_times_a_second_apart_are_claimed_as_one_block(void **state)
{
    (void)state;
    struct job *job = job_at(&every_second);
    wake_at(job, 0);
    assert_int_equal(room->ledger.writer.claim_count, 1);
    assert_int_equal(claim_at(0)->count, COALESCE_BLOCK_MS / SECOND_MS);
    assert_int_equal(claim_at(0)->step_ms, SECOND_MS);
    assert_int_equal(job->pending.count, 10);
    assert_int_equal(job->pending.items[9].start_ms, SUPPORT_WALL_MS + 10 * SECOND_MS);
    wake_at(job, 9 * SECOND_MS - 1);
    assert_int_equal(room->ledger.writer.claim_count, 1);
    wake_at(job, 9 * SECOND_MS); // two seconds before the eleventh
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
    struct job *job = support_room_job(room, &definition);
    wake_at(job, 0);
    assert_int_equal(claim_at(0)->count, 3);
    wake_at(job, 7 * SECOND_MS);
    assert_int_equal(claim_at(1)->occurrence.due_ms, SUPPORT_WALL_MS + 7 * SECOND_MS);
    assert_int_equal(room->ledger.writer.verdicts[0].count, 3);
    assert_string_equal(room->ledger.writer.verdicts[0].reason, REASON_CONST(BLACKOUT));
}

static void a_block_leaves_out_what_somebody_else_has_claimed(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct job *job = job_at(&every_second);
    const struct ledger_claim theirs = support_room_claim(room, job, SUPPORT_WALL_MS + 3 * SECOND_MS, &other);
    known_mark_running(&job->known, &theirs.run,
                       &job->tenure.epoch); // as it said when this node took the job
    wake_at(job, 0);
    assert_int_equal(claim_at(0)->count, 2);
    wake_at(job, 2 * SECOND_MS);
    assert_int_equal(claim_at(1)->occurrence.due_ms, SUPPORT_WALL_MS + 4 * SECOND_MS);
}

static void a_machine_that_runs_all_it_can_starts_no_more(void **state)
{
    (void)state;
    struct definition definition = support_definition("other");
    struct job *busy = support_room_job(room, &definition), *job = job_at(&every_minute);
    const struct hash order = {{7}};
    queue_set_processes(&room->jobs.queue, 1);
    schedule_order(&room->schedule, busy, &order, 0);
    wake_at(busy, 0);
    wake_at(job, MINUTE_MS);
    assert_int_equal(room->runs.count, 1);
    assert_int_equal(job->pending.queued_count, 1);
    runs_remove(&room->runs, room->runs.items[0]);
    dispatch_run(&room->schedule);
    assert_string_equal(room->runs.items[0]->job, "main/backup");
}

static void more_jobs_than_a_step_can_wake_stay_due(void **state)
{
    (void)state;
    char name[16];
    for (int i = 0; i <= SCHEDULE_STEP_JOBS; i++) {
        snprintf(name, sizeof name, "job-%d", i);
        struct definition definition = support_definition(name);
        definition.triggers = &every_minute;
        schedule_job(&room->schedule, support_room_job(room, &definition));
    }
    support_room_pass(room, MINUTE_MS);
    schedule_run_due(&room->schedule);
    assert_int_equal(room->jobs.queue.waiting_count, SCHEDULE_STEP_JOBS);
    schedule_run_due(&room->schedule);
    assert_int_equal(room->jobs.queue.waiting_count, SCHEDULE_STEP_JOBS + 1);
}

static void what_waited_too_long_for_the_machine_is_given_up(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    wake_at(job, MINUTE_MS - SCHEDULE_AHEAD_MS);
    support_room_pass(room, SCHEDULE_AHEAD_MS + MINUTE_MS); // the minute in which it may be caught up
    schedule_expire(&room->schedule, job);
    assert_int_equal(job->pending.count, 1);
    support_room_pass(room, 1);
    schedule_expire(&room->schedule, job);
    assert_int_equal(job->pending.count, 0);
    assert_int_equal(room->ledger.writer.verdicts[0].status, LEDGER_MISSED);
}

static void an_order_starts_once_however_often_it_is_told(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    const struct hash order = {{7}};
    schedule_order(&room->schedule, job, &order, 0);
    schedule_order(&room->schedule, job, &order, 0);
    assert_int_equal(room->ledger.writer.claim_count, 1);
    schedule_run_due(&room->schedule);
    dispatch_run(&room->schedule);
    const struct frame *start = support_room_next_frame(room, FRAME_START);
    assert_int_equal(start->start.cause, FRAME_ORDERED);
    assert_memory_equal(&start->start.cause_record, &order, sizeof order);
    schedule_order(&room->schedule, job, &order, 0);
    assert_int_equal(room->ledger.writer.claim_count, 1);
}

static void to_cancel_spares_what_is_not_due_yet(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    const struct hash order = {{7}};
    wake_at(job, MINUTE_MS - SCHEDULE_AHEAD_MS);
    schedule_order(&room->schedule, job, &order, 0);
    schedule_cancel(&room->schedule, job, NULL);
    assert_int_equal(job->pending.count, 1);
    assert_int_equal(room->ledger.writer.verdict_count, 1);
    assert_memory_equal(&room->ledger.writer.verdicts[0].occurrence.cause, &order, sizeof order);
    const struct run_id run = claim_at(0)->run; // unless it is meant by name
    schedule_cancel(&room->schedule, job, &run);
    assert_int_equal(job->pending.count, 0);
    assert_int_equal(room->ledger.writer.verdicts[1].status, LEDGER_CANCELLED);
}

static void what_was_claimed_for_an_old_schedule_is_skipped(void **state)
{
    (void)state;
    struct job *job = job_at(&every_minute);
    wake_at(job, MINUTE_MS - SCHEDULE_AHEAD_MS);
    job->spec.schedule_version++;
    job->triggers[0].cursor.decided_ms = SUPPORT_WALL_MS + MINUTE_MS;
    wake_at(job, MINUTE_MS);
    assert_int_equal(room->runs.count, 0);
    assert_int_equal(room->ledger.writer.verdicts[0].status, LEDGER_SKIPPED);
}

static size_t count_shown(void)
{
    size_t count = 0;
    while (support_room_next_frame(room, FRAME_RECORD))
        count++;
    return count;
}

static void of_a_flood_of_definitions_the_runner_is_shown_a_part_each_second(void **state)
{
    (void)state;
    struct job *late[2];
    char name[16];
    for (int i = 0; i < SCHEDULE_SHOWN_COUNT_MAX + 2; i++) {
        snprintf(name, sizeof name, "job-%d", i);
        const struct definition definition = support_definition(name);
        late[i % 2] = support_room_job(room, &definition);
        schedule_order(&room->schedule, late[i % 2], &(struct hash){{7}}, 0);
    }
    assert_int_equal(count_shown(), SCHEDULE_SHOWN_COUNT_MAX);
    wake_at(late[0], 0); // who starts is shown at once
    schedule_show(&room->schedule, late[1]);
    assert_int_equal(count_shown(), 1);
    support_room_pass(room, SECOND_MS);
    schedule_show(&room->schedule, late[0]);
    schedule_show(&room->schedule, late[1]);
    assert_int_equal(count_shown(), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_claim_lies_two_seconds_ahead_of_its_start),
        SUPPORT_ROOM_TEST(only_the_owner_claims_and_nothing_while_it_cannot_run),
        SUPPORT_ROOM_TEST(due_times_a_second_apart_are_claimed_as_one_block),
        SUPPORT_ROOM_TEST(a_block_ends_where_a_blackout_begins),
        SUPPORT_ROOM_TEST(a_block_leaves_out_what_somebody_else_has_claimed),
        SUPPORT_ROOM_TEST(a_machine_that_runs_all_it_can_starts_no_more),
        SUPPORT_ROOM_TEST(more_jobs_than_a_step_can_wake_stay_due),
        SUPPORT_ROOM_TEST(what_waited_too_long_for_the_machine_is_given_up),
        SUPPORT_ROOM_TEST(an_order_starts_once_however_often_it_is_told),
        SUPPORT_ROOM_TEST(to_cancel_spares_what_is_not_due_yet),
        SUPPORT_ROOM_TEST(what_was_claimed_for_an_old_schedule_is_skipped),
        SUPPORT_ROOM_TEST(of_a_flood_of_definitions_the_runner_is_shown_a_part_each_second),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
