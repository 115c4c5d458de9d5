// test_status_problems.c - tests the problem list for operators: each entry names the problem and the command
// to run next.
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/requests/api/api.h"
#include "node/core/requests/api/status_problems.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"
#include "tests/unit/support/support_nodes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;
static const struct member_alive healthy = {
    .incarnation = 2, .slots = 4, .accepts_work = true, .clock_trusted = true};

static struct problems find(void)
{
    struct problems problems;
    core->self.confined = MEMBER_CONFINED_FULL;
    problems_find(&core->api, &(struct answer){.asked_ms = 1, .health_query = 1}, &problems);
    return problems;
}

static void assert_no_problem(void)
{
    assert_int_equal(find().count, 0);
}

// Asserts that there is exactly one problem and that its text contains both `what` and `command`.
static void assert_one_problem(const char *what, const char *command)
{
    const struct problems problems = find();
    assert_int_equal(problems.count, 1);
    assert_non_null(strstr(reason_text(problems.reasons[0].packed).text, what));
    assert_non_null(strstr(reason_text(problems.reasons[0].packed).text, command));
}

static struct job *job_called(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_core_job(core, &definition);
}

static void healthy_fleet_has_no_problems(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    (void)job_called("backup");
    assert_no_problem();
    support_core_lose(core, &other); // a node that left cleanly is not a problem
    assert_no_problem();
}

static void second_runner_key_is_reported(void **state)
{
    (void)state;
    const struct invite invite = {.token_key = support_signer(NULL, SUPPORT_TOKEN).key,
                                  .inviter = core->self.id,
                                  .uses = 1,
                                  .expires_ms = SUPPORT_WALL_MS,
                                  .name_pattern = "*",
                                  .authority_number = authority_log_get_head(&core->self.authority).number};
    struct support_envelope records[3] = {support_sign_invite(&core->keys.alice, &invite)};
    struct admission admission = {.invite = records[0].id.hash,
                                  .node_key = support_signer(NULL, OTHER).key,
                                  .name = "gateway",
                                  .at_ms = SUPPORT_WALL_MS};
    for (size_t i = 0; i < COUNT_OF(records); i++) {
        assert_no_problem();
        admission.runner_key.b[0]++;
        if (i)
            records[i] = support_sign_admission(&core->self.signer, &admission);
        assert_int_equal(
            directory_add(&core->self.directory, &core->self.authority, buffer_view(&records[i].bytes)), 0);
        support_envelope_deinit(&records[i]);
    }
    assert_one_problem("different runner keys", "invite --replace");
}

static void dead_node_gets_expel_hint_only_after_an_hour(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    (void)support_core_add_peer(core, OTHER + 1, NULL);
    support_core_wait(core, &other);
    (void)support_core_alive(core, OTHER + 1, healthy);
    assert_one_problem("node-101 has been offline for", "`katydid doctor`");
    core->self.now_ms += 3600 * 1000;
    assert_one_problem("node-101 has been offline for 1h", "`katydid expel node-101`");
    assert_int_equal(find().findings[0].topic, CONTROL_OF_NODE);
    assert_string_equal(find().findings[0].subject, "node-101");
}

static void failed_job_is_reported_until_it_succeeds(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    outcomes_add(job, LEDGER_FAILED, SUPPORT_WALL_MS, "");
    assert_one_problem("job backup: failed", "`katydid why backup`");
    assert_int_equal(find().findings[0].topic, CONTROL_OF_JOB);
    assert_string_equal(find().findings[0].subject, "main/backup");
    FORCE(job->spec.is_paused) = true;
    assert_no_problem();
    FORCE(job->spec.is_paused) = false;
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    assert_one_problem("job backup: failed", "`katydid why backup`"); // as a replica
    FORCE(job->ownership.promised.number) = 0; // any other node's outcome may be out of date
    assert_no_problem();
    const struct message_health report = {.problem = "",
                                          .summary = {.state = HEALTH_FAILED,
                                                      .status = LEDGER_FAILED,
                                                      .bad_ms = SUPPORT_WALL_MS,
                                                      .since_ms = SUPPORT_WALL_MS}};
    outcomes_add_report(job, &report, 0, true); // no report has been received from the owner yet
    assert_no_problem();
    outcomes_add_report(job, &report, 1, true);
    assert_one_problem("job backup: failed", "`katydid why backup`");
}

static void longest_job_name_is_not_truncated_in_the_hint(void **state)
{
    (void)state;
    char name[NAME_JOB_SIZE] = "", advice[2 * NAME_JOB_SIZE];
    struct job *job = job_called("backup");
    const char *own = job->name;
    FORCE(job->name) = memset(name, 'x', sizeof name - 1);
    snprintf(advice, sizeof advice, "`katydid why %s`", name);
    outcomes_add(job, LEDGER_FAILED, SUPPORT_WALL_MS, "");
    assert_one_problem("failed", advice);
    FORCE(job->name) = own;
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
        core->self.zones.announced.unknown[0] = support_core_job(core, &definition)->spec.zone_tag;
    }
    (void)zones_find(&core->self, "Mars/Olympus", &problem);
    strcpy(core->self.zones.items[0].problem, "time zone Mars/Olympus is unknown: install or update tzdata");
    assert_one_problem("Mars/Olympus", "install or update tzdata");
}

static void problem_with_its_own_hint_gets_no_second_one(void **state)
{
    (void)state;
    jobs_set_problem(job_called("a"),
                     reason_make(REASON_JOB_DENIED, reason_make(REASON_SIGNER_REVOKED, "ann").packed).packed);
    assert_one_problem("job a: denied", "`katydid key revoke ann --adopt`");
    assert_null(strstr(reason_text(find().reasons[0].packed).text, "katydid edit"));
}

static void job_that_waits_for_an_offline_node_needs_no_edit(void **state)
{
    (void)state;
    jobs_set_problem(job_called("a"), reason_make(REASON_NODE_OFFLINE, "nas").packed);
    assert_one_problem("job a", "nas");
    assert_null(strstr(reason_text(find().reasons[0].packed).text, "katydid edit"));
}

static void overflow_line_counts_the_remaining_problems(void **state)
{
    (void)state;
    for (int i = 0; i < PROBLEMS_COUNT_MAX + 4; i++) {
        char name[NAME_SIZE];
        snprintf(name, sizeof name, "job-%d", i);
        jobs_set_problem(job_called(name), "trigger 1: no such day");
    }
    const struct problems problems = find(); // a copy, so its `list` pointer is dangling
    assert_int_equal(problems.count, PROBLEMS_COUNT_MAX);
    assert_non_null(strstr(reason_text(problems.reasons[0].packed).text, "`katydid edit job-0`"));
    assert_string_equal(reason_text(problems.reasons[PROBLEMS_COUNT_MAX - 1].packed).text, "and 5 more");
}

static void shared_problem_counts_once_in_the_overflow(void **state)
{
    (void)state;
    static const struct definition_trigger daily = {.kind = DEFINITION_CRON, .expression = "0 3 * * *"};
    const char *problem;
    char name[NAME_SIZE];
    for (int i = 0; i < PROBLEMS_COUNT_MAX + 3; i++) {
        snprintf(name, sizeof name, "job-%02d", i);
        struct definition definition = support_definition(name);
        bool is_lost = i >= PROBLEMS_COUNT_MAX - 1; // the last four jobs share one unknown time zone
        definition.triggers = is_lost ? &daily : definition.triggers;
        definition.zone = is_lost ? "Mars/Olympus" : definition.zone;
        struct job *job = support_core_job(core, &definition);
        if (is_lost)
            core->self.zones.announced.unknown[0] = job->spec.zone_tag;
        else
            jobs_set_problem(job, "trigger 1: no such day");
    }
    (void)zones_find(&core->self, "Mars/Olympus", &problem);
    strcpy(core->self.zones.items[0].problem, "time zone Mars/Olympus is unknown: install or update tzdata");
    const struct problems problems = find();
    assert_string_equal(reason_text(problems.reasons[PROBLEMS_COUNT_MAX - 1].packed).text, "and 1 more");
}

static void expelled_or_cloned_node_reports_only_that(void **state)
{
    (void)state;
    jobs_set_problem(job_called("backup"), "trigger 1: no such day");
    core->self.storage = EVENT_STORAGE_FULL;
    core->self.is_expelled = true;
    assert_one_problem("expelled", "`katydid join --new-identity -`");
    core->self.is_expelled = false;
    core->fleet.clone.is_passive = true;
    assert_one_problem("clone of node node-100", "`katydid join --new-identity -`");
}

static void problems_advertised_by_peers_are_reported(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    struct member_alive full = healthy, doubtful = healthy;
    full.storage = MEMBER_STORAGE_FULL;
    (void)support_core_alive(core, OTHER, full);
    assert_one_problem("node-101 is degraded: its disk is full", "`katydid status` there");
    doubtful.incarnation = 3;
    doubtful.clock_trusted = false;
    (void)support_core_alive(core, OTHER, doubtful);
    assert_one_problem("its clock is not trusted", "`katydid status` there");
}

static void node_ignoring_takeover_requests_is_reported(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct job *job = job_called("backup");
    const struct job_takeover_peer asked = {.id = other, .sent = true};
    const struct job_takeover takeover = {
        .peers = base_copy(&asked, sizeof asked), .peer_count = 1, .peer_capacity = 1};
    FORCE(job->takeover) = base_copy(&takeover, sizeof takeover);
    FORCE(job->ownership.role) = OWNER_STATE_TAKING;
    assert_no_problem();
    jobs_takeover(job)->peers[0].is_overdue = true;
    assert_one_problem("node-101 does not answer takeover requests", "`katydid doctor` there");
    jobs_takeover(job)->peers[0].answered = true;
    assert_no_problem();
}

static void local_problems_are_listed_first(void **state)
{
    (void)state;
    jobs_set_problem(job_called("backup"), "trigger 1: no such day");
    core->self.storage = EVENT_STORAGE_FAILED;
    core->self.slots = 0;
    core->self.clock.is_distrusted = true;
    strcpy(core->self.clock.reason, reason_make(REASON_CLOCK_BEHIND, 40000, 3).packed);
    const struct problems problems = find();
    assert_int_equal(problems.count, 4);
    assert_non_null(strstr(reason_text(problems.reasons[0].packed).text, "disk writes are failing"));
    assert_non_null(strstr(reason_text(problems.reasons[2].packed).text,
                           "40s behind the other nodes (3 compared); set it"));
    assert_non_null(strstr(reason_text(problems.reasons[3].packed).text, "job backup"));
}

static void tzdata_mismatch_is_reported_with_both_versions(void **state)
{
    (void)state;
    struct member_alive older = healthy;
    strcpy(core->self.zones.version, "2026b");
    strcpy(older.zone_data, "2025a");
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    (void)support_core_alive(core, OTHER, older);
    const char *problem;
    (void)zones_find(&core->self, "America/Havana", &problem);
    core->self.zones.items[0].agreement = (struct zones_agreement){.other = other, .counting = core->self.id};
    assert_one_problem("America/Havana from that of node node-101: 2026b here", "2025a there");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(healthy_fleet_has_no_problems),
        SUPPORT_CORE_TEST(second_runner_key_is_reported),
        SUPPORT_CORE_TEST(dead_node_gets_expel_hint_only_after_an_hour),
        SUPPORT_CORE_TEST(failed_job_is_reported_until_it_succeeds),
        SUPPORT_CORE_TEST(longest_job_name_is_not_truncated_in_the_hint),
        SUPPORT_CORE_TEST(jobs_that_share_a_problem_share_a_line),
        SUPPORT_CORE_TEST(problem_with_its_own_hint_gets_no_second_one),
        SUPPORT_CORE_TEST(job_that_waits_for_an_offline_node_needs_no_edit),
        SUPPORT_CORE_TEST(overflow_line_counts_the_remaining_problems),
        SUPPORT_CORE_TEST(shared_problem_counts_once_in_the_overflow),
        SUPPORT_CORE_TEST(expelled_or_cloned_node_reports_only_that),
        SUPPORT_CORE_TEST(problems_advertised_by_peers_are_reported),
        SUPPORT_CORE_TEST(node_ignoring_takeover_requests_is_reported),
        SUPPORT_CORE_TEST(local_problems_are_listed_first),
        SUPPORT_CORE_TEST(tzdata_mismatch_is_reported_with_both_versions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
