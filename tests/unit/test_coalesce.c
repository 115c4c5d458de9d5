// test_coalesce.c - ends of due times a few seconds apart: held for a moment, written as ranges.
#include "node/core/run/coalesce.h"
#include "node/core/schedule/launch.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define SECOND_MS 1000LL

static struct support_room *const room = &support_room_fixture;

static struct job *job_every(int64_t period_ms)
{
    const struct definition_trigger trigger = {
        .kind = DEFINITION_EVERY, .period_ms = (uint64_t)period_ms, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition("poll");
    definition.triggers = &trigger;
    definition.busy = DEFINITION_BUSY_ALLOW;
    return support_room_job(room, &definition);
}

// The run of the due time of that second, 5 ms late, took 7 ms.
static struct ledger_result run_at(struct job *job, int64_t second)
{
    int64_t due_ms = SUPPORT_WALL_MS + second * SECOND_MS;
    const struct jobs_pending pending = {.key = schedule_key(&room->schedule, job, &job->triggers[0], due_ms),
                                         .attempt = 1};
    const struct ledger_claim claim = schedule_claim_of(&room->schedule, job, &pending.key, 1);
    launch_run(&room->schedule, job, &pending);
    return (struct ledger_result){.occurrence = claim.occurrence,
                                  .run = claim.run,
                                  .attempt = 1,
                                  .status = LEDGER_OK,
                                  .reason = "",
                                  .started_ms = due_ms + 5,
                                  .ended_ms = due_ms + 12,
                                  .count = 1,
                                  .generation = claim.executor_generation};
}

static bool end_at(struct job *job, int64_t second)
{
    const struct ledger_result result = run_at(job, second);
    runs_end(&room->runs, runs_find(&room->runs, &result.run)); // as it must be if it is held
    return coalesce_end(&room->runs, job, &result);
}

static const struct ledger_result *result_at(size_t at)
{
    assert_true(at < room->ledger.writer.result_count);
    return &room->ledger.writer.results[at];
}

static void ends_that_adjoin_are_one_result_whatever_their_order(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    static const int64_t order[] = {2, 1, 4, 3, 7};
    for (size_t i = 0; i < COUNT_OF(order); i++)
        assert_true(end_at(job, order[i]));
    assert_int_equal(room->ledger.writer.result_count, 0);
    coalesce_write_job(&room->runs, job->name);
    assert_int_equal(room->ledger.writer.result_count, 2);
    const struct ledger_result *range = result_at(0);
    assert_int_equal(range->count, 4);
    for (uint32_t i = 0; i < range->count; i++) {
        int64_t due_ms = SUPPORT_WALL_MS + (i + 1) * SECOND_MS;
        assert_int_equal(ledger_result_due_ms(range, i), due_ms);
        assert_int_equal(ledger_result_started_ms(range, i), due_ms + 5);
        assert_int_equal(ledger_result_ended_ms(range, i), due_ms + 12);
    }
    assert_int_equal(result_at(1)->count, 1);
    assert_int_equal(room->runs.end_count, COUNT_OF(order));
    for (size_t i = 0; i < room->runs.end_count; i++)
        assert_true(room->runs.ends[i]->ticket == RUNS_WRITTEN);
}

static void what_is_held_is_written_after_ten_seconds(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    assert_true(coalesce_deadline_ms(&room->runs) == UINT64_MAX);
    assert_true(end_at(job, 1));
    assert_int_equal(coalesce_deadline_ms(&room->runs), room->self.now_ms + COALESCE_MS);
    support_room_pass(room, COALESCE_MS - 1);
    coalesce_tick(&room->runs);
    assert_int_equal(room->ledger.writer.result_count, 0);
    support_room_pass(room, 1);
    coalesce_tick(&room->runs);
    assert_int_equal(room->ledger.writer.result_count, 1);
    assert_true(coalesce_deadline_ms(&room->runs) == UINT64_MAX);
}

static void many_are_written_at_once(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    for (int64_t second = 1; second < COALESCE_END_COUNT_MAX; second++)
        assert_true(end_at(job, second));
    assert_int_equal(room->ledger.writer.result_count, 0);
    assert_true(end_at(job, COALESCE_END_COUNT_MAX));
    assert_int_equal(result_at(0)->count, LIMIT_CLAIM_COUNT_MAX);
    assert_int_equal(room->runs.held.end_count, 0);
}

static void whatever_is_eventful_takes_along_what_was_held_of_its_job(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    assert_true(end_at(job, 1));
    struct ledger_result eventful[] = {run_at(job, 2), run_at(job, 3), run_at(job, 4)};
    eventful[0].status = LEDGER_FAILED;
    eventful[1].output_bytes = 1;
    eventful[2].attempt = 2;
    for (size_t i = 0; i < COUNT_OF(eventful); i++) {
        assert_false(coalesce_end(&room->runs, job, &eventful[i]));
        assert_int_equal(room->ledger.writer.result_count, 1); // it writes the eventful one itself
    }
}

static void only_the_owner_holds_and_only_short_periods(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    const struct ledger_result result = run_at(job, 1);
    job->tenure.role = TENURE_NOT_MINE; // somebody took the job while it ran
    assert_false(coalesce_end(&room->runs, job, &result));
    job->tenure.role = TENURE_OWNER;
    assert_true(end_at(job, 2));
    jobs_free_triggers(job);
    struct definition definition = support_definition("slow");
    assert_false(end_at(support_room_job(room, &definition), 60));
}

static void a_keeper_hears_of_what_is_held(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    const struct node_id keeper = support_room_meet(room, SUPPORT_NODE + 1, NULL);
    assert_true(end_at(job, 1));
    assert_true(end_at(job, 2));
    assert_int_equal(support_room_count_said(room, &keeper, MESSAGE_PROVISIONAL), 2);
}

static void close_at(struct job *job, int64_t second, const char *reason)
{
    int64_t due_ms = SUPPORT_WALL_MS + second * SECOND_MS;
    const struct known_key key = schedule_key(&room->schedule, job, &job->triggers[0], due_ms);
    const struct ledger_verdict verdict = {.occurrence = jobs_occurrence(job, &key),
                                           .last_due_ms = due_ms,
                                           .count = 1,
                                           .status = LEDGER_SKIPPED,
                                           .reason = reason,
                                           .at_ms = room->self.wall_ms};
    coalesce_verdict(&room->runs, &verdict, coalesce_step_ms(job, &key));
}

static void verdicts_that_adjoin_and_say_the_same_are_one(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    close_at(job, 1, "busy");
    close_at(job, 2, "busy");
    close_at(job, 3, "paused");
    close_at(job, 5, "busy");
    assert_int_equal(room->ledger.writer.verdict_count, 0);
    coalesce_write_all(&room->runs);
    assert_int_equal(room->ledger.writer.verdict_count, 3);
    uint64_t count = 0;
    for (size_t i = 0; i < 3; i++)
        count += room->ledger.writer.verdicts[i].count;
    assert_int_equal(count, 4);
}

static void a_verdict_about_a_longer_period_is_written_at_once(void **state)
{
    (void)state;
    close_at(job_every(60 * SECOND_MS), 60, "busy");
    assert_int_equal(room->ledger.writer.verdict_count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(ends_that_adjoin_are_one_result_whatever_their_order),
        SUPPORT_ROOM_TEST(what_is_held_is_written_after_ten_seconds),
        SUPPORT_ROOM_TEST(many_are_written_at_once),
        SUPPORT_ROOM_TEST(whatever_is_eventful_takes_along_what_was_held_of_its_job),
        SUPPORT_ROOM_TEST(only_the_owner_holds_and_only_short_periods),
        SUPPORT_ROOM_TEST(a_keeper_hears_of_what_is_held),
        SUPPORT_ROOM_TEST(verdicts_that_adjoin_and_say_the_same_are_one),
        SUPPORT_ROOM_TEST(a_verdict_about_a_longer_period_is_written_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
