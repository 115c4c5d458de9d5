// test_concurrency.c - what becomes of a run that is due while another one lives.
#include "node/core/schedule/concurrency.h"
#include "node/core/schedule/launch.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;

static struct job *job_that(enum definition_busy busy)
{
    struct definition definition = support_definition("backup");
    definition.busy = busy;
    return support_room_job(room, &definition);
}

static struct jobs_pending due(const struct job *job, int64_t minute, enum frame_cause cause)
{
    int64_t due_ms = SUPPORT_WALL_MS + minute * MINUTE_MS;
    return (struct jobs_pending){.key = schedule_key(&room->schedule, job, &job->triggers[0], due_ms),
                                 .attempt = 1,
                                 .start_ms = due_ms,
                                 .cause = (uint8_t)cause};
}

// The due time of minute 1 runs.
static void start_first(struct job *job)
{
    const struct jobs_pending pending = due(job, 1, FRAME_SCHEDULED);
    room->self.wall_ms = pending.start_ms;
    launch_run(&room->schedule, job, &pending);
    assert_int_equal(job->run_count, 1);
    support_room_forget(room);
}

// Asks about the due time of minute 2.
static enum verdict_on_start ask(struct job *job, enum frame_cause cause)
{
    struct jobs_pending pending = due(job, 2, cause);
    room->self.wall_ms = pending.start_ms;
    enum verdict_on_start verdict = concurrency_ask(&room->schedule, job, &pending);
    if (verdict == START_LATER)
        assert_int_equal(pending.cause, FRAME_QUEUED);
    return verdict;
}

static void what_is_due_alone_starts(void **state)
{
    (void)state;
    static const enum definition_busy policies[] = {DEFINITION_BUSY_DEFAULT, DEFINITION_BUSY_QUEUE,
                                                    DEFINITION_BUSY_REPLACE, DEFINITION_BUSY_SKIP};
    for (size_t i = 0; i < COUNT_OF(policies); i++) {
        struct definition definition = support_definition((const char *[]){"a", "b", "c", "d"}[i]);
        definition.busy = policies[i];
        assert_int_equal(ask(support_room_job(room, &definition), FRAME_SCHEDULED), START_NOW);
    }
}

static void a_due_time_is_skipped_for_it_comes_again(void **state)
{
    (void)state;
    struct job *job = job_that(DEFINITION_BUSY_DEFAULT);
    start_first(job);
    assert_int_equal(ask(job, FRAME_SCHEDULED), START_NEVER);
    assert_int_equal(room->ledger.writer.verdict_count, 1);
    assert_int_equal(room->ledger.writer.verdicts[0].status, LEDGER_SKIPPED);
    assert_int_equal(room->ledger.writer.verdicts[0].occurrence.due_ms, SUPPORT_WALL_MS + 2 * MINUTE_MS);
}

static void what_is_caught_up_waits_even_where_others_are_skipped(void **state)
{
    (void)state;
    struct job *job = job_that(DEFINITION_BUSY_SKIP);
    start_first(job);
    assert_int_equal(ask(job, FRAME_CATCH_UP), START_LATER);
    assert_int_equal(room->ledger.writer.verdict_count, 0);
}

static void what_happened_waits_unless_the_author_says_otherwise(void **state)
{
    (void)state;
    struct jobs_pending happened = {.key = {.schedule_version = 1, .cause = {{1}}}, .attempt = 1};
    struct job *job = job_that(DEFINITION_BUSY_DEFAULT);
    start_first(job);
    assert_int_equal(concurrency_ask(&room->schedule, job, &happened), START_LATER);
    struct definition definition = support_definition("report");
    definition.busy = DEFINITION_BUSY_SKIP;
    job = support_room_job(room, &definition);
    start_first(job);
    happened.cause = FRAME_SCHEDULED;
    assert_int_equal(concurrency_ask(&room->schedule, job, &happened), START_NEVER);
}

static void to_replace_a_run_is_to_end_it_and_wait(void **state)
{
    (void)state;
    struct job *job = job_that(DEFINITION_BUSY_REPLACE);
    start_first(job);
    assert_int_equal(ask(job, FRAME_SCHEDULED), START_LATER);
    const struct frame *signal = support_room_next_frame(room, FRAME_SIGNAL);
    assert_non_null(signal);
    assert_int_equal(signal->action, FRAME_TERM);
    assert_memory_equal(&signal->run, &room->runs.items[0]->id, sizeof signal->run);
}

static void runs_side_by_side_are_allowed_up_to_a_bound(void **state)
{
    (void)state;
    struct job *job = job_that(DEFINITION_BUSY_ALLOW);
    start_first(job);
    assert_int_equal(ask(job, FRAME_SCHEDULED), START_NOW);
    job->run_count = LIMIT_ATTEMPT_MAX;
    assert_int_equal(ask(job, FRAME_SCHEDULED), START_LATER);
    job->run_count = 1;
}

static void a_queue_that_is_full_takes_no_more(void **state)
{
    (void)state;
    struct job *job = job_that(DEFINITION_BUSY_QUEUE);
    start_first(job);
    struct jobs_pending waiting = due(job, 1, FRAME_QUEUED);
    for (size_t i = 0; i < SCHEDULE_QUEUE_MAX; i++)
        jobs_add_pending(job, &waiting);
    assert_int_equal(ask(job, FRAME_SCHEDULED), START_LATER);
    jobs_add_pending(job, &waiting);
    assert_int_equal(ask(job, FRAME_SCHEDULED), START_NEVER);
}

static void a_run_that_another_node_reported_counts_while_that_is_there(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct job *job = job_that(DEFINITION_BUSY_DEFAULT);
    const struct ledger_claim claim = support_room_claim(room, job, SUPPORT_WALL_MS + MINUTE_MS, &other);
    job->tenure.epoch.number++;
    assert_int_equal(ask(job, FRAME_CATCH_UP), START_NOW); // it answered the take, and did not run it
    known_mark_running(&job->known, &claim.run, &job->tenure.epoch);
    assert_int_equal(ask(job, FRAME_CATCH_UP), START_LATER);
    support_room_lose(room, &other);
    assert_int_equal(ask(job, FRAME_CATCH_UP), START_NOW);
}

static void what_is_ordered_anew_lets_others_go_first(void **state)
{
    (void)state;
    struct job *job = job_that(DEFINITION_BUSY_DEFAULT);
    struct jobs_pending again = due(job, 1, FRAME_ORDERED), regular = due(job, 2, FRAME_SCHEDULED);
    again.key.cause.b[0] = 1;
    jobs_add_pending(job, &again);
    jobs_add_pending(job, &regular);
    room->self.wall_ms = regular.start_ms;
    assert_int_equal(concurrency_ask(&room->schedule, job, &again), START_LATER);
    assert_int_equal(concurrency_ask(&room->schedule, job, &regular), START_NOW);
    launch_run(&room->schedule, job, &again); // and holds up, instead of skipping, what comes meanwhile
    assert_int_equal(concurrency_ask(&room->schedule, job, &regular), START_LATER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(what_is_due_alone_starts),
        SUPPORT_ROOM_TEST(a_due_time_is_skipped_for_it_comes_again),
        SUPPORT_ROOM_TEST(what_is_caught_up_waits_even_where_others_are_skipped),
        SUPPORT_ROOM_TEST(what_happened_waits_unless_the_author_says_otherwise),
        SUPPORT_ROOM_TEST(to_replace_a_run_is_to_end_it_and_wait),
        SUPPORT_ROOM_TEST(runs_side_by_side_are_allowed_up_to_a_bound),
        SUPPORT_ROOM_TEST(a_queue_that_is_full_takes_no_more),
        SUPPORT_ROOM_TEST(a_run_that_another_node_reported_counts_while_that_is_there),
        SUPPORT_ROOM_TEST(what_is_ordered_anew_lets_others_go_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
