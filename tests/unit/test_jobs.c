// test_jobs.c - where a job may run, what waits of it, what people are told, and when it is let go.
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;
static const struct label berlin[] = {{"site", "berlin"}}, hamburg[] = {{"site", "hamburg"}};

static void a_job_runs_where_its_labels_and_its_node_say(void **state)
{
    (void)state;
    const struct node_id there = support_room_meet(room, OTHER, &(struct labels){berlin, 1});
    const struct node_id elsewhere = support_room_meet(room, OTHER + 1, &(struct labels){hamburg, 1});
    struct definition definition = support_definition("backup");
    definition.where = (struct labels){berlin, 1};
    const struct job *job = support_room_job(room, &definition);
    assert_true(jobs_runs_on(&room->jobs, job, &there));
    assert_false(jobs_runs_on(&room->jobs, job, &elsewhere));
    assert_false(jobs_runs_on(&room->jobs, job, &room->self.id));
    assert_false(jobs_runs_on(&room->jobs, job, &(struct node_id){{1}})); // nobody

    definition = support_definition("report");
    strcpy(definition.node, "node-102");
    job = support_room_job(room, &definition);
    assert_true(jobs_runs_on(&room->jobs, job, &elsewhere));
    assert_false(jobs_runs_on(&room->jobs, job, &there));
}

static void a_node_that_stands_aside_runs_nothing(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    const struct definition definition = support_definition("backup");
    const struct job *job = support_room_job(room, &definition);
    assert_true(jobs_runs_on(&room->jobs, job, &room->self.id));
    room->fleet.twin.is_aside = true;
    assert_false(jobs_runs_on(&room->jobs, job, &room->self.id));
    assert_true(jobs_runs_on(&room->jobs, job, &other));
}

static void a_deleted_job_runs_nowhere_and_goes_with_its_last_run(void **state)
{
    (void)state;
    const struct definition first = support_definition("a"), second = support_definition("b");
    struct job *job = support_room_job(room, &first);
    const struct job *stays = support_room_job(room, &second);
    const uint32_t index = job->index;
    heap_set(&room->jobs.due, job->index, SUPPORT_WALL_MS);
    jobs_forget_if_gone(&room->jobs, job);
    assert_ptr_equal(jobs_find(&room->jobs, "main/a"), job); // it is not deleted
    support_room_take(room, support_delete(&room->paper, &room->paper.alice, "a", 2, 1000));
    assert_false(jobs_runs_on(&room->jobs, job, &room->self.id));
    job->row = NULL;
    job->run_count = 1;
    jobs_forget_if_gone(&room->jobs, job);
    assert_ptr_equal(jobs_find(&room->jobs, "main/a"), job);
    job->run_count = 0;
    jobs_forget_if_gone(&room->jobs, job);
    assert_null(jobs_find(&room->jobs, "main/a"));
    assert_ptr_equal(jobs_find(&room->jobs, "main/b"), stays);
    struct heap_entry entry;
    assert_false(heap_first(&room->jobs.due, &entry)); // nobody is woken for it
    assert_int_equal(jobs_get(&room->jobs, "main/c")->index, index);
}

static void what_waits_is_in_the_order_of_its_start(void **state)
{
    (void)state;
    static const int64_t starts_ms[] = {30, 10, 20, 10, 40};
    struct job *job = jobs_get(&room->jobs, "main/a");
    for (size_t i = 0; i < COUNT_OF(starts_ms); i++)
        jobs_add_pending(job, &(struct jobs_pending){.start_ms = starts_ms[i], .attempt = (uint32_t)i + 1});
    static const uint32_t order[] = {2, 4, 3, 1, 5}; // who came first goes first
    assert_int_equal(job->pending.count, COUNT_OF(order));
    for (size_t i = 0; i < COUNT_OF(order); i++)
        assert_int_equal(job->pending.items[i].attempt, order[i]);
}

static void the_moment_it_takes_to_read_a_time_zone_is_no_complaint(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    struct job *job = support_room_job(room, &definition);
    assert_null(jobs_complaint(&room->jobs, job));
    jobs_set_problem(job, REASON_CONST(ZONE_LOADING));
    job->spec.zone_requested_ms = room->self.now_ms;
    assert_null(jobs_complaint(&room->jobs, job));
    support_room_pass(room, JOBS_ZONE_MS);
    assert_non_null(jobs_complaint(&room->jobs, job));
    jobs_set_problem(job, "denied: signer revoked");
    job->spec.zone_requested_ms = room->self.now_ms;
    assert_string_equal(jobs_complaint(&room->jobs, job), "denied: signer revoked");
}

static void a_trouble_is_news_once_and_none_of_a_paused_job(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    struct job *job = support_room_job(room, &definition);
    assert_false(jobs_set_trouble(&job->triggers[0], ""));
    assert_true(jobs_set_trouble(&job->triggers[0], "cannot look at /spool"));
    assert_false(jobs_set_trouble(&job->triggers[0], "cannot look at /spool"));
    assert_string_equal(jobs_complaint(&room->jobs, job), "cannot look at /spool");
    job->spec.is_paused = true;
    assert_null(jobs_complaint(&room->jobs, job));
    assert_true(jobs_set_trouble(&job->triggers[0], ""));
    job->spec.is_paused = false;
    assert_null(jobs_complaint(&room->jobs, job));
}

static void how_it_went_last_is_told_by_the_latest_due_time(void **state)
{
    (void)state;
    struct jobs_last last = {0};
    assert_false(jobs_went_wrong(&last));
    jobs_note_last(&last, LEDGER_FAILED, 2000);
    jobs_note_last(&last, LEDGER_OK, 1000); // came later, was due earlier
    assert_true(jobs_went_wrong(&last));
    jobs_note_last(&last, LEDGER_OK, 2000); // a retry of it
    assert_false(jobs_went_wrong(&last));
    static const enum ledger_status by_people[] = {LEDGER_SKIPPED, LEDGER_CANCELLED};
    for (size_t i = 0; i < COUNT_OF(by_people); i++) {
        jobs_note_last(&last, by_people[i], 3000);
        assert_false(jobs_went_wrong(&last));
    }
    jobs_note_last(&last, LEDGER_MISSED, 4000);
    assert_true(jobs_went_wrong(&last));
}

static void history_is_kept_as_long_as_the_definition_says(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    const struct job *job = support_room_job(room, &definition);
    struct jobs_history history = jobs_history(&room->jobs, job->name);
    assert_int_equal(history.since_ms, SUPPORT_WALL_MS - DEFINITION_KEEP_MS_DEFAULT);
    assert_int_equal(history.keep_runs, DEFINITION_KEEP_RUNS_DEFAULT);
    definition = support_definition("report");
    definition.keep_ms = 5000;
    definition.keep_runs = 7;
    job = support_room_job(room, &definition);
    room->self.wall_ms += 365LL * 24 * 3600 * 1000; // a clock in a wrong year throws nothing away
    history = jobs_history(&room->jobs, job->name);
    assert_int_equal(history.since_ms, SUPPORT_WALL_MS - 5000);
    assert_int_equal(history.keep_runs, 7);
    assert_int_equal(jobs_history(&room->jobs, "main/nobody").keep_runs, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_job_runs_where_its_labels_and_its_node_say),
        SUPPORT_ROOM_TEST(a_node_that_stands_aside_runs_nothing),
        SUPPORT_ROOM_TEST(a_deleted_job_runs_nowhere_and_goes_with_its_last_run),
        SUPPORT_ROOM_TEST(what_waits_is_in_the_order_of_its_start),
        SUPPORT_ROOM_TEST(the_moment_it_takes_to_read_a_time_zone_is_no_complaint),
        SUPPORT_ROOM_TEST(a_trouble_is_news_once_and_none_of_a_paused_job),
        SUPPORT_ROOM_TEST(how_it_went_last_is_told_by_the_latest_due_time),
        SUPPORT_ROOM_TEST(history_is_kept_as_long_as_the_definition_says),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
