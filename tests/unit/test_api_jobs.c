// test_api_jobs.c - jobs as people see them: whose they are, how they went last, and when they are due next.
#include "node/core/client/answer.h"
#include "node/core/intake/intake.h"
#include "proto/message.h"
#include "tests/unit/support_client.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define HOUR_MS (3600 * 1000LL)

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;

static struct job *job_called(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_room_job(room, &definition);
}

static void delete_job(const char *name)
{
    struct intake_note note;
    struct support_record record = support_delete(&room->paper, &room->paper.alice, name, 2, 1000);
    assert_int_equal(intake_record(&room->intake, buffer_view(&record.envelope), INTAKE_PEER, &note), 0);
    intake_follow(&room->intake);
    support_record_deinit(&record);
    support_room_forget(room);
}

static const struct support_heard *ask(struct control_request request)
{
    support_client_ask(room, request);
    return support_client_hear(room);
}

static const struct support_heard *ask_names(const char *const *names, size_t count)
{
    return ask((struct control_request){.kind = CONTROL_JOBS, .names = names, .name_count = count});
}

static const struct control_job *shown(const char *job)
{
    return &ask((struct control_request){.kind = CONTROL_JOB, .job = job, .local = true})->replies[0].is.job;
}

static void jobs_that_are_named_come_in_that_order_and_nobody_is_asked(void **state)
{
    (void)state;
    static const char *const names[] = {"main/c", "main/a", "main/nowhere"};
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    (void)job_called("a");
    (void)job_called("b");
    (void)job_called("c");
    const struct support_heard *heard = ask_names(names, COUNT_OF(names));
    assert_int_equal(heard->count, 2);
    assert_string_equal(heard->replies[0].is.job.job, "main/c");
    assert_string_equal(heard->replies[1].is.job.job, "main/a");
    assert_int_equal(heard->last.exit_status, 0);
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_QUERY_STATUS), 0);
}

static void of_a_deleted_job_only_its_life_is_told(void **state)
{
    (void)state;
    static const char *const names[] = {"main/backup"};
    (void)job_called("backup");
    delete_job("backup");
    const struct support_heard *heard = ask_names(names, 1);
    assert_int_equal(heard->count, 1);
    assert_int_equal(heard->replies[0].is.job.life, 2); // who defines it anew begins above
    assert_int_equal(heard->replies[0].is.job.definition.size, 0);
    heard = ask((struct control_request){.kind = CONTROL_JOB, .job = "main/backup"});
    assert_int_equal(heard->last.exit_status, 4);
    assert_non_null(strstr(heard->last.text, "was deleted"));
    heard = ask((struct control_request){.kind = CONTROL_JOB, .job = "main/typo"});
    assert_int_equal(heard->last.exit_status, 4);
    assert_non_null(strstr(heard->last.text, "there is no job"));
}

static void a_due_time_within_a_blackout_is_not_the_next(void **state)
{
    (void)state;
    static const struct definition_trigger hourly = {
        .kind = DEFINITION_EVERY, .period_ms = HOUR_MS, .anchor_ms = SUPPORT_WALL_MS};
    static const struct definition_blackout night = {.from_ms = SUPPORT_WALL_MS + 1,
                                                     .length_ms = 2 * HOUR_MS};
    struct definition definition = support_definition("backup");
    definition.triggers = &hourly;
    definition.blackouts = &night;
    definition.blackout_count = 1;
    (void)support_room_job(room, &definition);
    assert_int_equal(shown("main/backup")->next_ms, SUPPORT_WALL_MS + 3 * HOUR_MS);
}

// --- how it went last ---

static enum ledger_status last_status(void)
{
    return shown("main/backup")->last_status;
}

static void tell_latest(enum ledger_status status, int64_t after_ms)
{
    struct message_latest latest = {
        .job = "main/backup", .due_ms = SUPPORT_WALL_MS + after_ms, .status = status, .trouble = ""};
    api_latest(&room->api, room->answers.items[0]->query, &latest);
}

static void ask_all(void)
{
    support_client_ask(room, (struct control_request){.kind = CONTROL_JOBS});
    assert_int_equal(room->answers.count, 1); // the other has not answered
}

static void who_sees_to_a_job_knows_how_it_went_last(void **state)
{
    (void)state;
    (void)support_room_meet(room, OTHER, NULL);
    struct job *job = job_called("backup");
    jobs_note_last(&job->outcomes.last, LEDGER_OK, SUPPORT_WALL_MS);
    ask_all();
    tell_latest(LEDGER_FAILED, 2000);
    tell_latest(LEDGER_OK, 1000); // it had the job before
    assert_int_equal(last_status(), LEDGER_OK);
    job->tenure.role = TENURE_NOT_MINE;
    assert_int_equal(last_status(), LEDGER_FAILED);
}

static void of_a_job_for_every_node_what_went_wrong_anywhere_counts(void **state)
{
    (void)state;
    (void)support_room_meet(room, OTHER, NULL);
    struct job *job = job_called("backup");
    job->spec.is_per_node = true;
    jobs_note_last(&job->outcomes.last, LEDGER_OK, SUPPORT_WALL_MS);
    ask_all();
    tell_latest(LEDGER_FAILED, 1000);
    tell_latest(LEDGER_OK, 2000); // elsewhere
    assert_int_equal(last_status(), LEDGER_FAILED);
}

// --- whose it would be ---

static void who_would_own_it_without_a_node_is_told_in_advance(void **state)
{
    (void)state;
    (void)support_room_meet(room, OTHER, NULL);
    (void)job_called("backup");
    const char *owner =
        ask((struct control_request){.kind = CONTROL_OWNER, .job = "main/backup"})->replies[0].is.owner.owner;
    const char *const first[] = {strcmp(owner, "node-100") == 0 ? "node-100" : "node-101"};
    const char *const second = strcmp(owner, "node-100") == 0 ? "node-101" : "node-100";
    const struct support_heard *heard = ask((struct control_request){
        .kind = CONTROL_OWNER, .job = "main/backup", .names = first, .name_count = 1});
    assert_string_equal(heard->replies[0].is.owner.owner, second);
    assert_int_equal(heard->replies[0].is.owner.keeper_count, 1);
    static const char *const nobody[] = {"typo"};
    heard = ask((struct control_request){
        .kind = CONTROL_OWNER, .job = "main/backup", .names = nobody, .name_count = 1});
    assert_int_equal(heard->last.exit_status, 4);
    assert_int_equal(heard->count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(jobs_that_are_named_come_in_that_order_and_nobody_is_asked),
        SUPPORT_ROOM_TEST(of_a_deleted_job_only_its_life_is_told),
        SUPPORT_ROOM_TEST(a_due_time_within_a_blackout_is_not_the_next),
        SUPPORT_ROOM_TEST(who_sees_to_a_job_knows_how_it_went_last),
        SUPPORT_ROOM_TEST(of_a_job_for_every_node_what_went_wrong_anywhere_counts),
        SUPPORT_ROOM_TEST(who_would_own_it_without_a_node_is_told_in_advance),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
