// test_api_list.c - looking through many jobs: by name, need, owner and due time, a page at a time.
#include "tests/unit/support_client.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;
static const struct support_heard *heard;
static struct control_tally tally;
static size_t step_count;

static struct job *job_every(const char *name, uint64_t period_ms)
{
    const struct definition_trigger every = {
        .kind = DEFINITION_EVERY, .period_ms = period_ms, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition(name);
    definition.triggers = &every;
    return support_room_job(room, &definition);
}

static void add_jobs(int count)
{
    char name[16];
    for (int i = 0; i < count; i++) {
        snprintf(name, sizeof name, "j%03d", i);
        (void)job_every(name, 1000 * (uint64_t)(count - i));
    }
}

// The names that are told, with blanks between them.
static const char *list(struct control_request request)
{
    static char names[1024];
    request.kind = request.kind ? request.kind : CONTROL_JOBS;
    request.local = true;
    support_client_ask(room, request);
    for (step_count = 1; room->answers.count; step_count++)
        api_tick(&room->api);
    heard = support_client_hear(room);
    names[0] = 0;
    tally = (struct control_tally){0};
    for (const struct control_reply *one = heard->replies; one < heard->replies + heard->count; one++) {
        if (one->kind == CONTROL_REPLY_TALLY)
            tally = one->is.tally;
        else
            strcat(strcat(names, names[0] ? " " : ""),
                   name_short_job(one->kind == CONTROL_REPLY_JOB ? one->is.job.job : one->is.owner.job));
    }
    return names;
}
#define LIST(...) list((struct control_request){__VA_ARGS__})

static void a_page_is_told_and_all_that_match_are_counted(void **state)
{
    (void)state;
    add_jobs(30);
    assert_string_equal(LIST(.search = "J01", .limit = 2), "j010 j011");
    assert_string_equal(LIST(.search = "j01", .limit = 2, .after = "main/j018"), "j019");
    assert_int_equal(tally.match_count, 10);
    assert_int_equal(tally.job_count, 30);
    assert_string_equal(LIST(.search = "mai", .limit = 2), ""); // nobody sees "main/"
    assert_string_equal(LIST(.search = "main/j029"), "j029");
    assert_int_equal(heard->count, 1); // without a limit no tally, which an older command would not know
    assert_string_equal(heard->replies[0].is.job.when, "every 1s");
    assert_string_equal(heard->replies[0].is.job.where, "any");
}

static void what_needs_a_person_is_found(void **state)
{
    (void)state;
    add_jobs(5);
    struct job **jobs = room->jobs.items;
    jobs_note_last(&jobs[0]->outcomes.last, LEDGER_OK, SUPPORT_WALL_MS);
    jobs_note_last(&jobs[1]->outcomes.last, LEDGER_FAILED, SUPPORT_WALL_MS);
    jobs_note_last(&jobs[2]->outcomes.last, LEDGER_FAILED, SUPPORT_WALL_MS);
    jobs[2]->spec.is_paused = true; // somebody has seen to it
    jobs_set_problem(jobs[3], "trigger 1: never");
    assert_string_equal(LIST(.failed = true), "j001 j003");
    assert_string_equal(LIST(.conflicts = true), "");
    (void)job_every("j004", 7000); // another first version
    assert_string_equal(LIST(.conflicts = true), "j004");
    assert_int_equal(heard->replies[0].is.job.conflict_total, 1);
}

static void the_soonest_come_first_however_many_steps_that_takes(void **state)
{
    (void)state;
    add_jobs(400);
    room->jobs.items[398]->spec.is_paused = true;
    assert_string_equal(LIST(.at_ms = SUPPORT_WALL_MS + 100000, .limit = 3), "j399 j397 j396");
    assert_int_equal(tally.match_count, 99);
    assert_int_equal(tally.job_count, 400);
    assert_true(step_count > 1);
}

static void the_jobs_of_a_node_have_heirs_or_none(void **state)
{
    (void)state;
    static const char *const dead[] = {"node-101"};
    struct definition pinned = support_definition("pinned");
    size_t owned_count = 0;
    (void)support_room_meet(room, OTHER, NULL);
    strcpy(pinned.node, dead[0]);
    (void)support_room_job(room, &pinned);
    add_jobs(20);
    (void)LIST(.limit = 0);
    for (size_t i = 0; i < heard->count; i++)
        owned_count += strcmp(heard->replies[i].is.job.owner, dead[0]) == 0;
    assert_in_range(owned_count, 2, 20);
    (void)LIST(.node = dead[0]);
    assert_int_equal(heard->count, owned_count);
    for (size_t i = 0; i < heard->count; i++)
        assert_string_equal(heard->replies[i].is.job.owner, dead[0]);
    (void)LIST(.kind = CONTROL_OWNER, .names = dead, .name_count = 1, .limit = 1);
    assert_string_equal(heard->replies[0].is.owner.owner, "node-100");
    assert_int_equal(tally.match_count, owned_count);
    assert_int_equal(tally.orphan_count, 1);
    assert_string_equal(LIST(.kind = CONTROL_OWNER, .names = dead, .name_count = 1, .failed = true),
                        "pinned");
    assert_string_equal(heard->replies[0].is.owner.owner, "");
    assert_string_equal(LIST(.node = "typo"), "");
    assert_int_equal(heard->last.exit_status, 4);
    assert_string_equal(LIST(.kind = CONTROL_OWNER), "");
    assert_int_equal(heard->last.exit_status, 2);
}

static void one_job_tells_its_next_times_and_names_its_zone(void **state)
{
    (void)state;
    static const struct definition_trigger two[] = {
        {.kind = DEFINITION_CRON, .expression = "5 2 * * Mon-FRI"},
        {.kind = DEFINITION_EVERY, .period_ms = 1000, .anchor_ms = SUPPORT_WALL_MS}};
    struct definition definition = support_definition("backup");
    definition.triggers = two;
    definition.trigger_count = 2;
    (void)support_room_job(room, &definition);
    (void)LIST(.kind = CONTROL_JOB, .job = "main/backup");
    const struct control_job *job = &heard->replies[0].is.job;
    assert_string_equal(job->when, "02:05 mon-fri; every 1s (UTC)");
    assert_int_equal(job->next_time_count, 5);
    assert_int_equal(job->next_times_ms[4], SUPPORT_WALL_MS + 5000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_page_is_told_and_all_that_match_are_counted),
        SUPPORT_ROOM_TEST(what_needs_a_person_is_found),
        SUPPORT_ROOM_TEST(the_soonest_come_first_however_many_steps_that_takes),
        SUPPORT_ROOM_TEST(the_jobs_of_a_node_have_heirs_or_none),
        SUPPORT_ROOM_TEST(one_job_tells_its_next_times_and_names_its_zone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
