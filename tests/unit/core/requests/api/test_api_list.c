// test_api_list.c - tests paged job listings filtered by name, failure, owner and due time.
#include "node/core/jobs/job/job_outcomes.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;
static const struct support_replies *got;
static struct control_tally tally;
static size_t step_count;

static struct job *job_every(const char *name, uint64_t period_ms)
{
    const struct definition_trigger every = {
        .kind = DEFINITION_EVERY, .period_ms = period_ms, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition(name);
    definition.triggers = &every;
    return support_core_job(core, &definition);
}

static void add_jobs(int count)
{
    char name[16];
    for (int i = 0; i < count; i++) {
        snprintf(name, sizeof name, "j%03d", i);
        (void)job_every(name, 1000 * (uint64_t)(count - i));
    }
}

// Sends a listing request and returns the job names in the reply, separated by spaces.
static const char *list(struct control_request request)
{
    static char names[1024];
    request.kind = request.kind ? request.kind : CONTROL_JOBS;
    request.local = true;
    support_client_send(core, request);
    for (step_count = 1; core->answers.count; step_count++)
        (void)timer_queue_run(&core->self.timers, core->self.now_ms);
    got = support_client_read(core);
    names[0] = 0;
    tally = (struct control_tally){0};
    for (const struct control_reply *one = got->replies; one < got->replies + got->count; one++) {
        if (one->kind == CONTROL_REPLY_TALLY)
            tally = one->is.tally;
        else
            strcat(strcat(names, names[0] ? " " : ""),
                   name_short_job(one->kind == CONTROL_REPLY_JOB ? one->is.job.job : one->is.owner.job));
    }
    return names;
}
#define LIST(...) list((struct control_request){__VA_ARGS__})

static void page_is_returned_with_total_match_count(void **state)
{
    (void)state;
    add_jobs(30);
    assert_string_equal(LIST(.search = "J01", .limit = 2), "j010 j011");
    assert_string_equal(LIST(.search = "j01", .limit = 2, .after = "main/j018"), "j019");
    assert_int_equal(tally.match_count, 10);
    assert_int_equal(tally.job_count, 30);
    assert_string_equal(LIST(.search = "mai", .limit = 2), ""); // the hidden "main/" prefix is not searched
    assert_string_equal(LIST(.search = "main/j029"), "j029");
    assert_int_equal(got->count, 1); // no tally without a limit, because older clients cannot decode it
    assert_string_equal(got->replies[0].is.job.when, "every 1s");
    assert_string_equal(got->replies[0].is.job.where, "any");
}

static void failing_and_conflicting_jobs_are_found(void **state)
{
    (void)state;
    add_jobs(5);
    struct job **jobs = core->jobs.items;
    outcomes_add(jobs[0], LEDGER_OK, SUPPORT_WALL_MS, "");
    outcomes_add(jobs[1], LEDGER_FAILED, SUPPORT_WALL_MS, "");
    outcomes_add(jobs[2], LEDGER_FAILED, SUPPORT_WALL_MS, "");
    FORCE(jobs[2]->spec.is_paused) = true; // a paused job is not listed as failing
    jobs_set_problem(jobs[3], "trigger 1: never");
    assert_string_equal(LIST(.failed = true), "j001 j003");
    assert_string_equal(LIST(.conflicts = true), "");
    (void)job_every("j004", 7000); // a conflicting version 1
    assert_string_equal(LIST(.conflicts = true), "j004");
    assert_int_equal(got->replies[0].is.job.conflict_total, 1);
}

static void large_conflicts_fit_into_the_reply(void **state)
{
    (void)state;
    static char input[32000];
    struct definition definition = support_definition("backup");
    definition.standard_input = input;
    for (int i = 0; i < 10; i++) {
        memset(input, 'a' + i, sizeof input - 1);
        (void)support_core_job(core, &definition);
    }
    assert_string_equal(LIST(.kind = CONTROL_JOB, .job = "main/backup"), "backup");
    assert_int_equal(got->replies[0].is.job.conflict_count, 3);
    assert_int_equal(got->replies[0].is.job.conflict_total, 9);
}

static void jobs_are_sorted_by_due_time_across_steps(void **state)
{
    (void)state;
    add_jobs(400);
    FORCE(core->jobs.items[398]->spec.is_paused) = true;
    assert_string_equal(LIST(.at_ms = SUPPORT_WALL_MS + 100000, .limit = 3), "j399 j397 j396");
    assert_int_equal(tally.match_count, 99);
    assert_int_equal(tally.job_count, 400);
    assert_true(step_count > 1);
}

static void jobs_of_a_node_list_their_next_owner(void **state)
{
    (void)state;
    static const char *const dead[] = {"node-101"};
    struct definition pinned = support_definition("pinned");
    size_t owned_count = 0;
    (void)support_core_add_peer(core, OTHER, NULL);
    strcpy(pinned.node, dead[0]);
    (void)support_core_job(core, &pinned);
    add_jobs(20);
    (void)LIST(.limit = 0);
    for (size_t i = 0; i < got->count; i++)
        owned_count += strcmp(got->replies[i].is.job.owner, dead[0]) == 0;
    assert_in_range(owned_count, 2, 20);
    (void)LIST(.node = dead[0]);
    assert_int_equal(got->count, owned_count);
    for (size_t i = 0; i < got->count; i++)
        assert_string_equal(got->replies[i].is.job.owner, dead[0]);
    (void)LIST(.kind = CONTROL_OWNER, .names = dead, .name_count = 1, .limit = 1);
    assert_string_equal(got->replies[0].is.owner.owner, "node-100");
    assert_int_equal(tally.match_count, owned_count);
    assert_int_equal(tally.orphan_count, 1);
    assert_string_equal(LIST(.kind = CONTROL_OWNER, .names = dead, .name_count = 1, .failed = true),
                        "pinned");
    assert_string_equal(got->replies[0].is.owner.owner, "");
    assert_string_equal(LIST(.node = "typo"), "");
    assert_int_equal(got->last.exit_status, 4);
    assert_string_equal(LIST(.kind = CONTROL_OWNER), "");
    assert_int_equal(got->last.exit_status, 2);
}

static void job_details_include_next_times_and_zone(void **state)
{
    (void)state;
    static const struct definition_trigger two[] = {
        {.kind = DEFINITION_CRON, .expression = "5 2 * * Mon-FRI"},
        {.kind = DEFINITION_EVERY, .period_ms = 1000, .anchor_ms = SUPPORT_WALL_MS}};
    struct definition definition = support_definition("backup");
    definition.triggers = two;
    definition.trigger_count = 2;
    (void)support_core_job(core, &definition);
    (void)LIST(.kind = CONTROL_JOB, .job = "main/backup");
    const struct control_job *job = &got->replies[0].is.job;
    assert_string_equal(job->when, "02:05 mon-fri; every 1s (UTC)");
    assert_int_equal(job->next_time_count, 5);
    assert_int_equal(job->next_times_ms[4], SUPPORT_WALL_MS + 5000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(page_is_returned_with_total_match_count),
        SUPPORT_CORE_TEST(failing_and_conflicting_jobs_are_found),
        SUPPORT_CORE_TEST(large_conflicts_fit_into_the_reply),
        SUPPORT_CORE_TEST(jobs_are_sorted_by_due_time_across_steps),
        SUPPORT_CORE_TEST(jobs_of_a_node_list_their_next_owner),
        SUPPORT_CORE_TEST(job_details_include_next_times_and_zone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
