// test_problems.c - what needs a person, in words that name the next command.
#include "node/core/api/api.h"
#include "node/core/api/problems.h"
#include "node/core/ownership/takeover.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;
static const struct member_alive well = {
    .incarnation = 2, .slots = 4, .takes_work = true, .clock_trusted = true};

static struct problems find(void)
{
    struct problems problems;
    room->self.confined = MEMBER_CONFINED_FULL;
    problems_find(&room->api, 1, &problems);
    return problems;
}

static void none(void)
{
    assert_int_equal(find().count, 0);
}

// The one problem there is says both.
static void one(const char *what, const char *command)
{
    const struct problems problems = find();
    assert_int_equal(problems.count, 1);
    assert_non_null(strstr(reason_text(problems.reasons[0].packed).text, what));
    assert_non_null(strstr(reason_text(problems.reasons[0].packed).text, command));
}

static struct job *job_called(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_room_job(room, &definition);
}

static void while_all_is_well_nothing_is_said(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    (void)job_called("backup");
    none();
    support_room_lose(room, &other); // who left said so
    none();
}

static void a_dead_node_is_named_with_how_to_let_go_of_it(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    (void)support_room_meet(room, OTHER + 1, NULL);
    support_room_wait(room, &other);
    (void)support_room_hear(room, OTHER + 1, well);
    one("node-101 has been offline for", "`katydid expel node-101`");
    assert_int_equal(find().findings[0].matter, CONTROL_OF_NODE);
    assert_string_equal(find().findings[0].subject, "node-101");
}

static void a_job_that_went_wrong_is_told_until_it_goes_well(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    jobs_note_last(&job->outcomes.last, LEDGER_FAILED, SUPPORT_WALL_MS);
    one("job backup: failed", "`katydid why backup`");
    assert_int_equal(find().findings[0].matter, CONTROL_OF_JOB);
    assert_string_equal(find().findings[0].subject, "main/backup");
    job->spec.is_paused = true;
    none();
    job->spec.is_paused = false;
    job->tenure.role = TENURE_NOT_MINE; // then its owner knows better
    none();
    job->reported.last = job->outcomes.last;
    job->reported.received_ms = 1;
    one("job backup: failed", "`katydid why backup`");
    job->reported.received_ms = 0; // before somebody asked
    none();
}

static void the_longest_name_stands_whole_in_the_advice(void **state)
{
    (void)state;
    char name[NAME_JOB_ROOM] = "", advice[2 * NAME_JOB_ROOM];
    struct job *job = job_called("backup");
    const char *own = job->name;
    job->name = memset(name, 'x', sizeof name - 1);
    snprintf(advice, sizeof advice, "`katydid why %s`", name);
    jobs_note_last(&job->outcomes.last, LEDGER_FAILED, SUPPORT_WALL_MS);
    one("failed", advice);
    job->name = own;
}

static void jobs_that_share_a_problem_share_a_line(void **state)
{
    (void)state;
    static const struct definition_trigger daily = {.kind = DEFINITION_CRON, .expression = "0 3 * * *"};
    const char *problem;
    for (size_t i = 0; i < 3; i++) {
        struct definition definition = support_definition((const char *[]){"a", "b", "c"}[i]);
        definition.triggers = &daily;
        definition.zone = "Mars/Olympus";
        room->self.zones.known.unknown[0] = support_room_job(room, &definition)->spec.zone_tag;
    }
    (void)zones_find(&room->self, "Mars/Olympus", &problem);
    strcpy(room->self.zones.items[0].problem, "time zone Mars/Olympus is unknown: install or update tzdata");
    one("Mars/Olympus", "install or update tzdata");
}

static void a_problem_that_names_its_command_gets_no_other(void **state)
{
    (void)state;
    jobs_set_problem(job_called("a"),
                     reason_make(REASON_JOB_DENIED, reason_make(REASON_SIGNER_REVOKED, "ann").packed).packed);
    one("job a: denied", "`katydid key revoke ann --adopt`");
    assert_null(strstr(reason_text(find().reasons[0].packed).text, "katydid edit"));
}

static void of_many_the_last_line_says_how_many_more(void **state)
{
    (void)state;
    for (int i = 0; i < PROBLEMS_COUNT_MAX + 4; i++) {
        char name[NAME_ROOM];
        snprintf(name, sizeof name, "job-%d", i);
        jobs_set_problem(job_called(name), "trigger 1: no such day");
    }
    const struct problems problems = find(); // a copy: its `list` points to what is gone
    assert_int_equal(problems.count, PROBLEMS_COUNT_MAX);
    assert_non_null(strstr(reason_text(problems.reasons[0].packed).text, "`katydid edit job-0`"));
    assert_string_equal(reason_text(problems.reasons[PROBLEMS_COUNT_MAX - 1].packed).text, "and 5 more");
}

static void what_jobs_share_counts_once_where_no_line_is_left(void **state)
{
    (void)state;
    static const struct definition_trigger daily = {.kind = DEFINITION_CRON, .expression = "0 3 * * *"};
    const char *problem;
    char name[NAME_ROOM];
    for (int i = 0; i < PROBLEMS_COUNT_MAX + 3; i++) {
        snprintf(name, sizeof name, "job-%02d", i);
        struct definition definition = support_definition(name);
        bool is_lost = i >= PROBLEMS_COUNT_MAX - 1; // the last four are in one time zone, which is unknown
        definition.triggers = is_lost ? &daily : definition.triggers;
        definition.zone = is_lost ? "Mars/Olympus" : definition.zone;
        struct job *job = support_room_job(room, &definition);
        if (is_lost)
            room->self.zones.known.unknown[0] = job->spec.zone_tag;
        else
            jobs_set_problem(job, "trigger 1: no such day");
    }
    (void)zones_find(&room->self, "Mars/Olympus", &problem);
    strcpy(room->self.zones.items[0].problem, "time zone Mars/Olympus is unknown: install or update tzdata");
    const struct problems problems = find();
    assert_string_equal(reason_text(problems.reasons[PROBLEMS_COUNT_MAX - 1].packed).text, "and 1 more");
}

static void who_is_out_hears_of_nothing_else(void **state)
{
    (void)state;
    jobs_set_problem(job_called("backup"), "trigger 1: no such day");
    room->self.storage = EVENT_STORAGE_FULL;
    room->self.is_expelled = true;
    one("expelled", "`katydid join --anew -`");
    room->self.is_expelled = false;
    room->fleet.twin.is_aside = true;
    one("clone of node node-100", "`katydid join --anew -`");
}

static void a_node_says_of_others_what_they_say_themselves(void **state)
{
    (void)state;
    (void)support_room_meet(room, OTHER, NULL);
    struct member_alive full = well, doubtful = well;
    full.storage = MEMBER_STORAGE_FULL;
    (void)support_room_hear(room, OTHER, full);
    one("node-101 is degraded: its disk is full", "`katydid status` there");
    doubtful.incarnation = 3;
    doubtful.clock_trusted = false;
    (void)support_room_hear(room, OTHER, doubtful);
    one("its clock is not trusted", "`katydid status` there");
}

static void who_answers_no_take_holds_up_jobs(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct job *job = job_called("backup");
    const struct job_takeover_peer asked = {.id = other, .sent = true, .tries = TAKEOVER_SILENT_TRIES - 1};
    job->takeover.peers = base_copy(&asked, sizeof asked);
    job->takeover.peer_count = job->takeover.peer_capacity = 1;
    job->tenure.role = TENURE_TAKING;
    none();
    job->takeover.peers[0].tries++;
    one("node-101 does not answer takeover requests", "`katydid expel node-101`");
    job->takeover.peers[0].answered = true;
    none();
}

static void what_is_wrong_here_comes_first(void **state)
{
    (void)state;
    jobs_set_problem(job_called("backup"), "trigger 1: no such day");
    room->self.storage = EVENT_STORAGE_FAILED;
    room->self.slots = 0;
    room->self.clock.is_distrusted = true;
    strcpy(room->self.clock.reason, reason_make(REASON_CLOCK_BEHIND, 40000, 3).packed);
    const struct problems problems = find();
    assert_int_equal(problems.count, 4);
    assert_non_null(strstr(reason_text(problems.reasons[0].packed).text, "disk writes are failing"));
    assert_non_null(strstr(reason_text(problems.reasons[2].packed).text,
                           "40s behind the other nodes (3 compared); set it"));
    assert_non_null(strstr(reason_text(problems.reasons[3].packed).text, "job backup"));
}

static void zone_data_that_differ_are_told_with_both_versions(void **state)
{
    (void)state;
    (void)support_room_meet(room, OTHER, NULL);
    struct member_alive older = well;
    strcpy(room->self.zones.version, "2026b");
    strcpy(older.zone_data, "2025a");
    (void)support_room_hear(room, OTHER, older);
    one("node node-101: 2026b here", "2025a there");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(while_all_is_well_nothing_is_said),
        SUPPORT_ROOM_TEST(a_dead_node_is_named_with_how_to_let_go_of_it),
        SUPPORT_ROOM_TEST(a_job_that_went_wrong_is_told_until_it_goes_well),
        SUPPORT_ROOM_TEST(the_longest_name_stands_whole_in_the_advice),
        SUPPORT_ROOM_TEST(jobs_that_share_a_problem_share_a_line),
        SUPPORT_ROOM_TEST(a_problem_that_names_its_command_gets_no_other),
        SUPPORT_ROOM_TEST(of_many_the_last_line_says_how_many_more),
        SUPPORT_ROOM_TEST(what_jobs_share_counts_once_where_no_line_is_left),
        SUPPORT_ROOM_TEST(who_is_out_hears_of_nothing_else),
        SUPPORT_ROOM_TEST(a_node_says_of_others_what_they_say_themselves),
        SUPPORT_ROOM_TEST(who_answers_no_take_holds_up_jobs),
        SUPPORT_ROOM_TEST(what_is_wrong_here_comes_first),
        SUPPORT_ROOM_TEST(zone_data_that_differ_are_told_with_both_versions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
