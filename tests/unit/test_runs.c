// test_runs.c - the runs of this machine: until when they are remembered, and who is asked to end.
#include "node/core/run/runs.h"
#include "node/core/schedule/launch.h"
#include "node/core/self/clock.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

static struct support_room *const room = &support_room_fixture;

static struct run *start(struct job *job, int64_t minute)
{
    const struct jobs_pending pending = {
        .key = schedule_key(&room->schedule, job, &job->triggers[0], SUPPORT_WALL_MS + minute * MINUTE_MS),
        .attempt = 1};
    const struct ledger_claim claim = schedule_claim_of(&room->schedule, job, &pending.key, 1);
    launch_run(&room->schedule, job, &pending);
    struct run *run = runs_find(&room->runs, &claim.run);
    assert_non_null(run);
    run->state = RUN_RUNNING;
    return run;
}

static struct job *job_called(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_room_job(room, &definition);
}

static struct run_id end(struct job *job, int64_t minute)
{
    struct run *run = start(job, minute);
    const struct run_id id = run->id;
    runs_end(&room->runs, run);
    return id;
}

static int by_id(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct run_id));
}

static void assert_acknowledged(const struct run_id *ids, size_t count)
{
    const struct frame *heard = support_room_next_frame(room, FRAME_ENDED_ACK);
    assert_non_null(heard);
    assert_int_equal(heard->data.size, count * sizeof *ids);
    assert_memory_equal(heard->data.data, ids, heard->data.size);
}

static void the_runner_hears_that_an_end_was_heard_when_it_is_durable(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    const struct run_id id = end(job, 1);
    runs_settled(&room->runs); // held
    runs_result_is_booked(&room->runs, &id);
    runs_settled(&room->runs); // in no write yet
    runs_results_written(&room->runs, 7);
    room->self.settled_ticket = 6;
    runs_settled(&room->runs);
    assert_null(support_room_next_frame(room, FRAME_ENDED_ACK));
    assert_null(runs_find(&room->runs, &id));
    assert_true(runs_has(&room->runs, &id));
    room->self.settled_ticket = 7;
    runs_settled(&room->runs);
    assert_acknowledged(&id, 1);
    assert_false(runs_has(&room->runs, &id));
}

static void what_is_durable_together_is_heard_of_together(void **state)
{
    (void)state;
    enum { COUNT = FRAME_ACK_COUNT_MAX + 1 };
    struct job *job = job_called("backup");
    struct run_id ids[COUNT];
    for (int64_t minute = 0; minute < COUNT; minute++) {
        ids[minute] = end(job, minute + 1);
        runs_result_is_booked(&room->runs, &ids[minute]);
    }
    runs_results_written(&room->runs, 1);
    room->self.settled_ticket = 1;
    support_room_forget(room);
    runs_settled(&room->runs);
    qsort(ids, COUNT, sizeof ids[0], by_id);
    assert_acknowledged(ids, FRAME_ACK_COUNT_MAX);
    assert_acknowledged(&ids[FRAME_ACK_COUNT_MAX], 1);
}

static void a_write_covers_the_results_that_had_none(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    const struct run_id first = end(job, 1), second = end(job, 2), third = end(job, 3);
    runs_result_is_booked(&room->runs, &first);
    runs_results_written(&room->runs, 3);
    runs_result_is_booked(&room->runs, &second);
    runs_results_written(&room->runs, 8);
    room->self.settled_ticket = 3;
    runs_settled(&room->runs);
    assert_acknowledged(&first, 1);
    room->self.settled_ticket = 8;
    runs_settled(&room->runs);
    assert_acknowledged(&second, 1);
    assert_true(runs_has(&room->runs, &third)); // it is held
}

static void one_start_is_one_run(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    const struct run *run = start(job, 1);
    const struct jobs_pending again = {.key = run->key, .attempt = 1};
    launch_run(&room->schedule, job, &again);
    assert_int_equal(room->runs.count, 1);
    assert_int_equal(job->run_count, 1);
}

static void to_cancel_a_job_ends_its_runs_and_no_other(void **state)
{
    (void)state;
    struct job *backup = job_called("backup"), *report = job_called("report");
    struct run *first = start(backup, 1), *over = start(backup, 2), *other = start(report, 1);
    over->state = RUN_ENDED;
    support_room_forget(room);
    assert_int_equal(runs_cancel(&room->runs, "main/backup", NULL), 1);
    assert_memory_equal(&support_room_next_frame(room, FRAME_SIGNAL)->run, &first->id, sizeof first->id);
    assert_true(first->is_cancelled && !over->is_cancelled && !other->is_cancelled);
    assert_int_equal(runs_cancel(&room->runs, "", &other->id), 1);
    assert_true(other->is_cancelled);
}

static void runs_are_looked_at_only_while_something_waits(void **state)
{
    (void)state;
    struct run *run = start(job_called("backup"), 1);
    assert_true(runs_deadline_ms(&room->runs) == UINT64_MAX);
    room->runs.tick_ms = room->self.now_ms + 500;
    run->state = RUN_STARTING; // the runner has not answered
    assert_int_equal(runs_deadline_ms(&room->runs), room->runs.tick_ms);
    room->runs.needs_resume = true;
    assert_int_equal(runs_deadline_ms(&room->runs), room->self.now_ms);
}

static void a_due_time_far_ahead_was_of_a_wrong_clock(void **state)
{
    (void)state;
    struct known_key key = {.due_ms = SUPPORT_WALL_MS + CLOCK_BACK_MS};
    assert_false(runs_is_unborn(&room->runs, &key));
    key.due_ms++;
    assert_true(runs_is_unborn(&room->runs, &key));
    key.cause.b[0] = 1;
    assert_false(runs_is_unborn(&room->runs, &key));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(the_runner_hears_that_an_end_was_heard_when_it_is_durable),
        SUPPORT_ROOM_TEST(what_is_durable_together_is_heard_of_together),
        SUPPORT_ROOM_TEST(a_write_covers_the_results_that_had_none),
        SUPPORT_ROOM_TEST(one_start_is_one_run),
        SUPPORT_ROOM_TEST(to_cancel_a_job_ends_its_runs_and_no_other),
        SUPPORT_ROOM_TEST(runs_are_looked_at_only_while_something_waits),
        SUPPORT_ROOM_TEST(a_due_time_far_ahead_was_of_a_wrong_clock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
