// test_run_events.c - tests how the core handles the runner's reports about runs.
#include "node/core/scheduling/scheduler/run_events.h"
#include "node/ledger/crash_evidence.h"
#include "node/ledger/run_outcome.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

static struct support_core *const core = &support_core_fixture;
static const struct definition_trigger every_minute = {
    .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
static struct job *job;

// Defines the job, dispatches its due time at minute 1 and returns the run.
static struct run *start(struct definition definition)
{
    definition.triggers = &every_minute;
    job = support_core_job(core, &definition);
    support_core_advance(core, MINUTE_MS);
    schedule_wake(&core->schedule, job);
    dispatch_run(&core->schedule);
    assert_int_equal(core->runs.count, 1);
    support_core_drain(core);
    return core->runs.items[0];
}

static void report(const struct run *run, struct frame frame)
{
    frame.run = run->id;
    frame.start = run->start;
    run_events_frame(&core->schedule, &frame);
}

static void close_output(const struct run *run)
{
    const struct event_output output = {.run = run->id, .stream = 1, .end = true};
    run_events_output(&core->schedule, &output);
}

static const struct ledger_result *result(void)
{
    assert_int_equal(core->ledger.writer.result_count, 1);
    return &core->ledger.writer.results[0];
}

static void result_waits_for_the_end_of_output(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    report(run, (struct frame){.kind = FRAME_STARTED, .started_ms = core->self.wall_ms});
    report(run, (struct frame){.kind = FRAME_ENDED, .result.status = LEDGER_FAILED, .result.exit_code = 3});
    assert_int_equal(core->ledger.writer.result_count, 0);
    const struct event_output last = {.run = run->id, .stream = 2, .data = bytes_of_text("no space")};
    run_events_output(&core->schedule, &last);
    const struct run ended = *run;
    close_output(run);
    assert_int_equal(result()->status, LEDGER_FAILED);
    assert_int_equal(result()->exit_code, 3);
    assert_int_equal(result()->output_bytes, 8);
    assert_int_equal(job->run_count, 0);
    // A duplicate report
    report(&ended,
           (struct frame){.kind = FRAME_ENDED, .result.status = LEDGER_FAILED, .result.exit_code = 3});
    assert_int_equal(result()->status, LEDGER_FAILED);
    assert_int_equal(core->runs.count, 0);
    assert_null(support_core_next_frame(core, FRAME_ENDED_ACK)); // the result is not durable yet
}

static void cancelled_run_is_not_a_failure(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    report(run, (struct frame){.kind = FRAME_STARTED, .started_ms = core->self.wall_ms});
    runs_cancel(&core->runs, "main/backup", NULL, 0);
    close_output(run);
    report(run, (struct frame){.kind = FRAME_ENDED, .result.status = LEDGER_FAILED, .result.signal = 15});
    assert_int_equal(result()->status, LEDGER_CANCELLED);
}

static void a_denial_is_a_result_with_its_reason(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    report(run, (struct frame){.kind = FRAME_DENIED, .denied.rule = 4, .reason = "no such user"});
    assert_int_equal(result()->status, LEDGER_DENIED);
    assert_string_equal(result()->reason, "no such user");
    assert_int_equal(result()->exit_code, -1);
}

// Regression test for seed 1250009042.
static void start_denied_after_its_window_is_missed(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    support_core_advance(core, MINUTE_MS + 1);
    report(run, (struct frame){.kind = FRAME_DENIED, .denied.rule = 4, .reason = "beyond its window"});
    assert_int_equal(core->ledger.writer.result_count, 0);
    assert_int_equal(run_status_so_far(&job->attempts.items[0]), LEDGER_MISSED);
}

static void waiting_runner_is_resumed_and_the_start_resent(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    report(run, (struct frame){.kind = FRAME_DENIED, .denied.rule = 0});
    assert_int_equal(core->ledger.writer.result_count, 0);
    support_core_advance(core, 10000);
    support_core_run_timers(core);
    assert_non_null(support_core_next_frame(core, FRAME_RESUME));
    assert_memory_equal(&support_core_next_frame(core, FRAME_START)->run, &run->id, sizeof run->id);
}

static void timer_is_set_only_while_a_run_needs_it(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    report(run, (struct frame){.kind = FRAME_STARTED, .started_ms = core->self.wall_ms});
    assert_false(timer_is_running(&run->timer));
    report(run, (struct frame){.kind = FRAME_ENDED, .result.status = LEDGER_OK}); // its pipes are unread
    assert_true(timer_is_running(&run->timer));
    support_core_advance(core, 10000);
    support_core_run_timers(core);
    assert_int_equal(core->ledger.writer.result_count, 0);
    run_events_output(&core->schedule, &(struct event_output){.run = run->id, .end = true});
    assert_int_equal(result()->status, LEDGER_OK);
}

static void denial_without_a_run_id_finds_its_run(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    run_events_frame(&core->schedule, &(struct frame){.kind = FRAME_DENIED, .start = run->start});
    support_core_run_timers(core);
    assert_non_null(support_core_next_frame(core, FRAME_START));
}

static void refused_start_of_paused_job_is_not_resent(void **state)
{
    (void)state;
    report(start(support_definition("backup")), (struct frame){.kind = FRAME_DENIED, .denied.rule = 0});
    FORCE(job->suspension) = base_alloc(1, sizeof *job->suspension);
    FORCE(*job->suspension) =
        (struct job_suspension){.status = LEDGER_SKIPPED, .until_ms = INT64_MAX, .reason = "paused by ann"};
    support_core_advance(core, 30000);
    support_core_run_timers(core);
    assert_null(support_core_next_frame(core, FRAME_START));
    assert_int_equal(core->ledger.writer.skip_count, 1);
    assert_int_equal(core->ledger.writer.skips[0].status, LEDGER_SKIPPED);
    assert_string_equal(core->ledger.writer.skips[0].reason, "paused by ann");
    assert_int_equal(core->runs.count, 0);
}

// The runner may be waiting for its disk, and start the command long after the job has moved or was paused.
static void silence_is_no_proof_that_a_run_did_not_start(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    support_core_advance(core, 30000);
    support_core_run_timers(core);
    assert_int_equal(core->ledger.writer.result_count, 0);
    report(run,
           (struct frame){.kind = FRAME_ENDED, .result.status = LEDGER_OK, .started_ms = core->self.wall_ms});
    assert_int_equal(result()->status, LEDGER_OK);
}

// The new owner was told that the run is in progress, and would wait for its result for ever.
static void refused_start_is_reported_lost_after_takeover(void **state)
{
    (void)state;
    struct run *run = start(support_definition("backup"));
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    run->is_reported = true;
    report(run, (struct frame){.kind = FRAME_DENIED, .denied.rule = 0});
    assert_int_equal(result()->status, LEDGER_LOST);
    assert_int_equal(result()->started_ms, 0);
    assert_int_equal(core->runs.count, 0);
    assert_int_equal(job->run_count, 0);
}

static size_t death_count;

static int64_t count_death(const void *context, const struct attempt *attempt)
{
    (void)context;
    death_count++;
    return attempt->ended_ms;
}

static void assert_one_death(const struct attempt_table *table)
{
    death_count = 0;
    assert_false(
        crash_evidence_find(table->items, table->count, &(struct crash_evidence){.died_ms = count_death}));
    assert_int_equal(death_count, 1);
}

static void unstarted_run_does_not_trip_the_poison_job_guard(void **state)
{
    refused_start_is_reported_lost_after_takeover(state);
    const struct node_id other = {{7}};
    struct attempt_table there = {0};
    struct ledger_result died = *result();
    died.run.b[0] ^= 1;
    died.attempt = 2;
    died.reason = REASON_CONST(AGENT_DIED);
    died.started_ms = died.ended_ms;
    attempts_result(&there, result(), &core->self.id);
    attempts_result(&there, &died, &other);
    assert_one_death(&there);
    // The local table must agree, in case this node owns the job again
    attempts_result(&job->attempts, &died, &other);
    assert_one_death(&job->attempts);
    attempts_deinit(&there);
}

// This node claims an at-most-once run that died with another node, and finds its votes taken.
static void one_lost_attempt_is_one_death(void **state)
{
    (void)state;
    const struct attempts_key key = start(support_definition("backup"))->key;
    const struct ledger_result died = {.occurrence = jobs_occurrence(job, &key),
                                       .attempt = 1,
                                       .count = 1,
                                       .status = LEDGER_LOST,
                                       .reason = REASON_CONST(AGENT_DIED),
                                       .started_ms = key.due_ms,
                                       .ended_ms = key.due_ms};
    schedule_close(&core->schedule, job, &key, LEDGER_LOST, "");
    attempts_result(&job->attempts, &died, &(struct node_id){{7}});
    assert_one_death(&job->attempts);
}

static void a_failed_run_is_followed_by_its_retry(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.retry_times = 1;
    struct run *run = start(definition);
    report(run, (struct frame){.kind = FRAME_STARTED, .started_ms = core->self.wall_ms});
    close_output(run);
    report(run, (struct frame){.kind = FRAME_ENDED, .result.status = LEDGER_FAILED, .result.exit_code = 1});
    dispatch_run(&core->schedule);
    const struct frame *again = support_core_next_frame(core, FRAME_START);
    assert_int_equal(again->start.attempt, 2);
    assert_int_equal(again->start.cause, FRAME_RETRY);
}

static void output_of_unknown_run_is_released(void **state)
{
    (void)state;
    const struct event_output output = {
        .run = {{1}}, .stream = 2, .position = 10, .data = bytes_of_text("hello")};
    run_events_output(&core->schedule, &output);
    assert_int_equal(support_core_next_frame(core, FRAME_SAVED)->consumed[1], 15);
}

// --- runs started before this network process ---

// Returns the RUNNING frame that a restarted network process receives for a previously claimed due time.
static struct frame running(const struct job *of)
{
    const struct attempts_key key =
        schedule_key(&core->schedule, of, &of->triggers[0], SUPPORT_WALL_MS + MINUTE_MS);
    return (struct frame){.kind = FRAME_RUNNING,
                          .run = schedule_claim_of(&core->schedule, of, &key, 1).run,
                          .start = {.definition = of->spec.definition_id, .due_ms = key.due_ms, .attempt = 1},
                          .started_ms = SUPPORT_WALL_MS + MINUTE_MS};
}

static void run_is_adopted_after_network_process_restart(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.triggers = &every_minute;
    job = support_core_job(core, &definition);
    const struct frame frame = running(job);
    support_core_advance(core, 2 * MINUTE_MS);
    run_events_frame(&core->schedule, &frame);
    run_events_frame(&core->schedule, &frame);
    assert_int_equal(core->runs.count, 1);
    assert_int_equal(job->run_count, 1);
    assert_int_equal(job->attempts.count, 1); // prevents this node from claiming the due time again
    assert_non_null(support_core_next(core, EFFECT_QUERY)); // queries the output stored so far
}

static void late_result_survives_an_edit_of_the_schedule(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.triggers = &every_minute;
    job = support_core_job(core, &definition);
    struct frame frame = running(job);
    frame.start.generation = core->self.generation;
    const uint64_t version = job->spec.schedule_version;
    FORCE(job->triggers[0].schedule_version) = FORCE(job->spec.schedule_version) += 2;
    FORCE(job->spec.definition_id.b[0]) ^= 1;
    support_core_advance(core, 2 * MINUTE_MS);
    run_events_frame(&core->schedule, &frame);
    assert_int_equal(core->runs.count, 1);
    assert_int_equal(core->runs.items[0]->key.schedule_version, version);
}

// The decoy job has an attempt with the same run id, which a search through all jobs would find first.
static void adoption_searches_only_the_job_of_the_reported_definition(void **state)
{
    (void)state;
    struct definition definition = support_definition("archive");
    struct job *decoy = support_core_job(core, &definition);
    definition = support_definition("backup");
    job = support_core_job(core, &definition);
    struct frame frame = running(job);
    frame.run = support_core_claim(core, decoy, frame.start.due_ms, &core->self.id).run;
    support_core_advance(core, 2 * MINUTE_MS);
    run_events_frame(&core->schedule, &frame);
    assert_int_equal(decoy->run_count, 0);
    assert_int_equal(job->run_count, 1);
}

static void a_run_with_an_unknown_definition_is_adopted_by_its_claim(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    job = support_core_job(core, &definition);
    struct frame frame = running(job);
    frame.run = support_core_claim(core, job, frame.start.due_ms, &core->self.id).run;
    frame.start.definition.b[0] ^= 1;
    run_events_frame(&core->schedule, &frame);
    assert_int_equal(job->run_count, 1);
}

static void a_run_of_a_job_that_is_not_known_yet_waits_for_it(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    struct frame frame = running(support_core_job(core, &definition));
    const struct hash id = frame.start.definition;
    frame.start.definition.b[0] ^= 1;
    frame.kind = FRAME_ENDED;
    run_events_frame(&core->schedule, &frame);
    run_events_frame(&core->schedule, &frame); // the runner repeats the report
    assert_int_equal(core->schedule.orphans.count, 1);
    assert_null(support_core_next_frame(core, FRAME_ENDED_ACK));
    core->schedule.orphans.items[0].start.definition = id; // simulate the definition arriving from a peer
    orphans_on_job(&core->schedule, jobs_find(&core->jobs, "main/backup"));
    assert_int_equal(core->runs.count, 1);
    assert_int_equal(core->schedule.orphans.count, 0);
}

static void orphan_of_unknown_job_is_dropped_after_a_timeout(void **state)
{
    (void)state;
    const struct frame frame = {.kind = FRAME_ENDED,
                                .run = {{1}},
                                .start.definition = {{1}},
                                .result.status = LEDGER_FAILED,
                                .result.exit_code = 3};
    support_core_advance(core, ORPHANS_WAIT_MS);
    support_core_drain(core);
    run_events_frame(&core->schedule, &frame);
    const struct effect *logged = support_core_next(core, EFFECT_STORE);
    assert_non_null(logged);
    assert_int_equal(reason_code(logged->is.write.log_entry.what), REASON_LOG_RESULT_DISCARDED);
    assert_int_equal(reason_number(logged->is.write.log_entry.what, "exit_code"), 3);
    assert_non_null(support_core_next_frame(core, FRAME_ENDED_ACK));
    assert_int_equal(core->schedule.orphans.count, 0);
}

// Regression test for seed 1120005580. While the core checks a clock jump with its peers it keeps using the
// old time, but the runner uses the new time.
static void calendar_start_is_not_resent_during_a_clock_jump(void **state)
{
    (void)state;
    report(start(support_definition("backup")), (struct frame){.kind = FRAME_DENIED, .denied.rule = 0});
    FORCE(job->spec.needs_clock) = true;
    support_core_advance(core, 10000);
    core->self.clock.correction_ms = 3600000;
    support_core_run_timers(core);
    assert_null(support_core_next_frame(core, FRAME_START));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(result_waits_for_the_end_of_output),
        SUPPORT_CORE_TEST(cancelled_run_is_not_a_failure),
        SUPPORT_CORE_TEST(a_denial_is_a_result_with_its_reason),
        SUPPORT_CORE_TEST(start_denied_after_its_window_is_missed),
        SUPPORT_CORE_TEST(waiting_runner_is_resumed_and_the_start_resent),
        SUPPORT_CORE_TEST(timer_is_set_only_while_a_run_needs_it),
        SUPPORT_CORE_TEST(denial_without_a_run_id_finds_its_run),
        SUPPORT_CORE_TEST(refused_start_of_paused_job_is_not_resent),
        SUPPORT_CORE_TEST(silence_is_no_proof_that_a_run_did_not_start),
        SUPPORT_CORE_TEST(refused_start_is_reported_lost_after_takeover),
        SUPPORT_CORE_TEST(late_result_survives_an_edit_of_the_schedule),
        SUPPORT_CORE_TEST(unstarted_run_does_not_trip_the_poison_job_guard),
        SUPPORT_CORE_TEST(one_lost_attempt_is_one_death),
        SUPPORT_CORE_TEST(a_failed_run_is_followed_by_its_retry),
        SUPPORT_CORE_TEST(output_of_unknown_run_is_released),
        SUPPORT_CORE_TEST(run_is_adopted_after_network_process_restart),
        SUPPORT_CORE_TEST(adoption_searches_only_the_job_of_the_reported_definition),
        SUPPORT_CORE_TEST(a_run_with_an_unknown_definition_is_adopted_by_its_claim),
        SUPPORT_CORE_TEST(a_run_of_a_job_that_is_not_known_yet_waits_for_it),
        SUPPORT_CORE_TEST(orphan_of_unknown_job_is_dropped_after_a_timeout),
        SUPPORT_CORE_TEST(calendar_start_is_not_resent_during_a_clock_jump),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
