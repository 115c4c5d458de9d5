// test_run_events.c - what the runner tells of runs, and what becomes of them.
#include "node/core/ledger/retry.h"
#include "node/core/schedule/run_events.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

static struct support_room *const room = &support_room_fixture;
static const struct definition_trigger every_minute = {
    .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
static struct job *job;

// The due time of minute 1 was just started.
static struct run *start(struct definition definition)
{
    definition.triggers = &every_minute;
    job = support_room_job(room, &definition);
    support_room_pass(room, MINUTE_MS);
    schedule_wake(&room->schedule, job);
    dispatch_run(&room->schedule);
    assert_int_equal(room->runs.count, 1);
    support_room_forget(room);
    return room->runs.items[0];
}

static void tell(const struct run *run, struct frame frame)
{
    frame.run = run->id;
    frame.start = run->start;
    run_events_frame(&room->schedule, &frame);
}

static void close_output(const struct run *run)
{
    const struct event_output output = {.run = run->id, .stream = 1, .end = true};
    run_events_output(&room->schedule, &output);
}

static const struct ledger_result *result(void)
{
    assert_int_equal(room->ledger.writer.result_count, 1);
    return &room->ledger.writer.results[0];
}

static void a_result_waits_for_the_last_word(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    tell(run, (struct frame){.kind = FRAME_STARTED, .started_ms = room->self.wall_ms});
    tell(run, (struct frame){.kind = FRAME_ENDED, .status = LEDGER_FAILED, .exit_code = 3});
    assert_int_equal(room->ledger.writer.result_count, 0);
    const struct event_output last = {.run = run->id, .stream = 2, .data = bytes_of_text("no space")};
    run_events_output(&room->schedule, &last);
    const struct run ended = *run;
    close_output(run);
    assert_int_equal(result()->status, LEDGER_FAILED);
    assert_int_equal(result()->exit_code, 3);
    assert_int_equal(result()->output_bytes, 8);
    assert_int_equal(job->run_count, 0);
    tell(&ended, (struct frame){.kind = FRAME_ENDED, .status = LEDGER_FAILED, .exit_code = 3}); // once more
    assert_int_equal(result()->status, LEDGER_FAILED);
    assert_int_equal(room->runs.count, 0);
    assert_null(support_room_next_frame(room, FRAME_ENDED_ACK)); // it is not durable yet
}

static void what_was_cancelled_is_no_failure(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    tell(run, (struct frame){.kind = FRAME_STARTED, .started_ms = room->self.wall_ms});
    (void)runs_cancel(&room->runs, "main/backup", NULL);
    close_output(run);
    tell(run, (struct frame){.kind = FRAME_ENDED, .status = LEDGER_FAILED, .signal = 15});
    assert_int_equal(result()->status, LEDGER_CANCELLED);
}

static void a_denial_is_a_result_with_its_reason(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    tell(run, (struct frame){.kind = FRAME_DENIED, .rule = 4, .reason = "no such user"});
    assert_int_equal(result()->status, LEDGER_DENIED);
    assert_string_equal(result()->reason, "no such user");
    assert_int_equal(result()->exit_code, -1);
}

// Seed 1250009042.
static void a_start_whose_window_closes_on_its_way_is_missed(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    support_room_pass(room, MINUTE_MS + 1);
    tell(run, (struct frame){.kind = FRAME_DENIED, .rule = 4, .reason = "beyond its window"});
    assert_int_equal(room->ledger.writer.result_count, 0);
    assert_int_equal(job->known.items[0].status, LEDGER_MISSED);
}

static void a_runner_that_waits_is_told_to_go_on_and_asked_again(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    tell(run, (struct frame){.kind = FRAME_DENIED, .rule = 0});
    assert_int_equal(room->ledger.writer.result_count, 0);
    support_room_pass(room, 10000);
    run_events_tick(&room->schedule);
    assert_non_null(support_room_next_frame(room, FRAME_RESUME));
    assert_memory_equal(&support_room_next_frame(room, FRAME_START)->run, &run->id, sizeof run->id);
}

static void a_start_that_nobody_answered_is_not_repeated_of_a_paused_job(void **state)
{
    (void)state;
    (void)start(support_definition("backup"));
    job->stall = base_alloc(1, sizeof *job->stall);
    *job->stall = (struct jobs_stall){.status = LEDGER_SKIPPED, .reason = "paused by ann"};
    support_room_pass(room, 30000);
    run_events_tick(&room->schedule);
    assert_null(support_room_next_frame(room, FRAME_START));
    assert_int_equal(result()->status, LEDGER_SKIPPED);
    assert_string_equal(result()->reason, "paused by ann");
    assert_int_equal(room->runs.count, 0);
}

static void whoever_took_the_job_hears_that_its_run_never_began(void **state)
{
    (void)state;
    (void)start(support_definition("backup"));
    job->tenure.role = TENURE_NOT_MINE;
    support_room_pass(room, 30000);
    run_events_tick(&room->schedule);
    assert_int_equal(result()->status, LEDGER_LOST);
    assert_int_equal(room->runs.count, 0);
    assert_int_equal(job->run_count, 0);
}

static void a_run_that_never_began_took_no_machine_down(void **state)
{
    whoever_took_the_job_hears_that_its_run_never_began(state);
    const struct node_id other = {{7}};
    struct retry_machines ended = {0};
    struct known there = {0};
    struct ledger_result died = *result();
    died.run.b[0] ^= 1;
    died.attempt = 2;
    died.started_ms = died.ended_ms;
    known_result(&there, result(), &room->self.id);
    known_result(&there, &died, &other);
    assert_false(retry_has_ended_machines(&there, 0, &ended));
    known_result(&job->known, &died, &other); // nor does it seem so here, should the job come back
    assert_false(retry_has_ended_machines(&job->known, 0, &ended));
    known_deinit(&there);
}

static void a_failed_run_is_followed_by_its_retry(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.retry_times = 1;
    struct run *run = start(definition);
    tell(run, (struct frame){.kind = FRAME_STARTED, .started_ms = room->self.wall_ms});
    close_output(run);
    tell(run, (struct frame){.kind = FRAME_ENDED, .status = LEDGER_FAILED, .exit_code = 1});
    dispatch_run(&room->schedule);
    const struct frame *again = support_room_next_frame(room, FRAME_START);
    assert_int_equal(again->start.attempt, 2);
    assert_int_equal(again->start.cause, FRAME_RETRY);
}

static void output_that_nobody_reads_holds_up_no_command(void **state)
{
    (void)state;
    const struct event_output output = {
        .run = {{1}}, .stream = 2, .position = 10, .data = bytes_of_text("hello")};
    run_events_output(&room->schedule, &output);
    assert_int_equal(support_room_next_frame(room, FRAME_KEPT)->taken[1], 15);
}

// --- runs that this process did not start ---

// A process that has just begun is told of a run, of a due time that was claimed before.
static struct frame running(const struct job *of)
{
    const struct known_key key =
        schedule_key(&room->schedule, of, &of->triggers[0], SUPPORT_WALL_MS + MINUTE_MS);
    return (struct frame){.kind = FRAME_RUNNING,
                          .run = schedule_claim_of(&room->schedule, of, &key, 1).run,
                          .start = {.definition = of->spec.definition_id, .due_ms = key.due_ms, .attempt = 1},
                          .started_ms = SUPPORT_WALL_MS + MINUTE_MS};
}

static void a_run_that_outlived_its_process_is_adopted(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.triggers = &every_minute;
    job = support_room_job(room, &definition);
    const struct frame frame = running(job);
    support_room_pass(room, 2 * MINUTE_MS);
    run_events_frame(&room->schedule, &frame);
    run_events_frame(&room->schedule, &frame);
    assert_int_equal(room->runs.count, 1);
    assert_int_equal(job->run_count, 1);
    assert_int_equal(job->known.count, 1);                  // so nobody here claims it again
    assert_non_null(support_room_next(room, EFFECT_QUERY)); // what it said so far
}

// The decoy has an attempt with the same run id, which a search through all jobs would find first.
static void adoption_searches_only_the_job_of_the_reported_definition(void **state)
{
    (void)state;
    struct definition definition = support_definition("archive");
    struct job *decoy = support_room_job(room, &definition);
    definition = support_definition("backup");
    job = support_room_job(room, &definition);
    struct frame frame = running(job);
    frame.run = support_room_claim(room, decoy, frame.start.due_ms, &room->self.id).run;
    support_room_pass(room, 2 * MINUTE_MS);
    run_events_frame(&room->schedule, &frame);
    assert_int_equal(decoy->run_count, 0);
    assert_int_equal(job->run_count, 1);
}

static void a_run_with_an_unknown_definition_is_adopted_by_its_claim(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    job = support_room_job(room, &definition);
    struct frame frame = running(job);
    frame.run = support_room_claim(room, job, frame.start.due_ms, &room->self.id).run;
    frame.start.definition.b[0] ^= 1;
    run_events_frame(&room->schedule, &frame);
    assert_int_equal(job->run_count, 1);
}

static void a_run_of_a_job_that_is_not_known_yet_waits_for_it(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    struct frame frame = running(support_room_job(room, &definition));
    const struct hash id = frame.start.definition;
    frame.start.definition.b[0] ^= 1;
    frame.kind = FRAME_ENDED;
    run_events_frame(&room->schedule, &frame);
    run_events_frame(&room->schedule, &frame); // the runner says it again
    assert_int_equal(room->schedule.strays.count, 1);
    assert_null(support_room_next_frame(room, FRAME_ENDED_ACK));
    room->schedule.strays.items[0].start.definition = id; // the others told the definition
    strays_follow(&room->schedule, jobs_find(&room->jobs, "main/backup"));
    assert_int_equal(room->runs.count, 1);
    assert_int_equal(room->schedule.strays.count, 0);
}

static void nobody_waits_for_ever_for_what_a_run_was(void **state)
{
    (void)state;
    const struct frame frame = {.kind = FRAME_ENDED, .run = {{1}}, .start.definition = {{1}}};
    support_room_pass(room, STRAYS_WAIT_MS);
    run_events_frame(&room->schedule, &frame);
    assert_non_null(support_room_next_frame(room, FRAME_ENDED_ACK));
    assert_int_equal(room->schedule.strays.count, 0);
}

// Seed 1120005580. While the others are asked the core goes on as if the clock had not been set; the runner
// does not.
static void a_start_by_the_calendar_is_not_repeated_before_the_clock_shows_its_time(void **state)
{
    (void)state;
    (void)start(support_definition("backup"));
    job->spec.needs_clock = true;
    support_room_pass(room, 10000);
    room->self.clock.correction_ms = 3600000;
    run_events_tick(&room->schedule);
    assert_null(support_room_next_frame(room, FRAME_START));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_result_waits_for_the_last_word),
        SUPPORT_ROOM_TEST(what_was_cancelled_is_no_failure),
        SUPPORT_ROOM_TEST(a_denial_is_a_result_with_its_reason),
        SUPPORT_ROOM_TEST(a_start_whose_window_closes_on_its_way_is_missed),
        SUPPORT_ROOM_TEST(a_runner_that_waits_is_told_to_go_on_and_asked_again),
        SUPPORT_ROOM_TEST(a_start_that_nobody_answered_is_not_repeated_of_a_paused_job),
        SUPPORT_ROOM_TEST(whoever_took_the_job_hears_that_its_run_never_began),
        SUPPORT_ROOM_TEST(a_run_that_never_began_took_no_machine_down),
        SUPPORT_ROOM_TEST(a_failed_run_is_followed_by_its_retry),
        SUPPORT_ROOM_TEST(output_that_nobody_reads_holds_up_no_command),
        SUPPORT_ROOM_TEST(a_run_that_outlived_its_process_is_adopted),
        SUPPORT_ROOM_TEST(adoption_searches_only_the_job_of_the_reported_definition),
        SUPPORT_ROOM_TEST(a_run_with_an_unknown_definition_is_adopted_by_its_claim),
        SUPPORT_ROOM_TEST(a_run_of_a_job_that_is_not_known_yet_waits_for_it),
        SUPPORT_ROOM_TEST(nobody_waits_for_ever_for_what_a_run_was),
        SUPPORT_ROOM_TEST(a_start_by_the_calendar_is_not_repeated_before_the_clock_shows_its_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
