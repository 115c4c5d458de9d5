// scenario_job_status.c - every node reports correct job results, offline nodes and skipped runs to the user.
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect_job.h"

#include <stdio.h>
#include <string.h>

static const struct sim_job broken = {
    .name = "backup", .every_ms = MINUTES(1), .work = {"for=300", "exit=1"}};

static void collect_job(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_JOB)
        *(enum ledger_status *)context = reply->is.job.last_status;
}

// Returns the job's last status, and asserts that `jobs` and `show` agree on it.
static enum ledger_status last_status(struct sim_node *node)
{
    enum ledger_status status = LEDGER_OPEN, shown = LEDGER_OPEN;
    scenario_request(node, &(struct control_request){.kind = CONTROL_JOBS, .job = "", .run = ""}, collect_job,
                     &status);
    scenario_request(node, &(struct control_request){.kind = CONTROL_JOB, .job = "main/backup", .run = ""},
                     collect_job, &shown);
    assert_int_equal(status, shown);
    return status;
}

struct problems {
    size_t count;
    char text[2048]; // one problem per line
};

static void collect_status(const struct control_reply *reply, void *context)
{
    struct problems *problems = context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++) {
        size_t used = strlen(problems->text);
        snprintf(problems->text + used, sizeof problems->text - used, "%s\n",
                 reason_text(reply->is.status.problems[i]).text);
        problems->count++;
    }
}

static struct problems status(struct sim_node *node)
{
    struct problems problems = {0};
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     collect_status, &problems);
    return problems;
}

// Only three of the six nodes are replicas. The other three have no results of the job.
static void every_node_reports_last_status(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 6, "2026-09-22 10:00:20");
    struct sim_job fixed = broken;
    fixed.work[1] = NULL;
    scenario_define(sim->nodes[0], &broken);
    scenario_until(sim, "2026-09-22 10:03:30");
    for (size_t i = 0; i < sim->node_count; i++) {
        assert_int_equal(last_status(sim->nodes[i]), LEDGER_FAILED);
        struct problems found = status(sim->nodes[i]);
        assert_int_equal(found.count, 1);
        assert_non_null(strstr(found.text, "job backup: failed; see `katydid why backup`"));
    }
    scenario_define(sim->nodes[0], &fixed);
    scenario_until(sim, "2026-09-22 10:06:30");
    for (size_t i = 0; i < sim->node_count; i++) {
        assert_int_equal(last_status(sim->nodes[i]), LEDGER_OK);
        assert_int_equal(status(sim->nodes[i]).count, 0);
    }
    scenario_end(sim);
}

static void failure_is_reported_only_after_the_last_retry(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 4, "2026-09-22 10:00:20");
    const struct sim_job job = {.name = "backup",
                                .at_ms = scenario_time("2026-09-22 10:01:00"),
                                .retry_times = 1,
                                .retry_delay_ms = MINUTES(1),
                                .work = {"for=300", "exit=1"}};
    scenario_define(sim->nodes[0], &job);
    for (size_t failed = 0; failed < 2; failed++) {
        scenario_until(sim, failed ? "2026-09-22 10:02:30" : "2026-09-22 10:01:30");
        for (size_t i = 0; i < sim->node_count; i++)
            assert_int_equal(status(sim->nodes[i]).count, failed);
    }
    scenario_end(sim);
}

static void status_names_a_machine_that_died_and_not_one_that_left(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 4, "2026-09-22 10:00:20");
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    struct problems found = status(sim->nodes[0]);
    assert_int_equal(found.count, 1);
    assert_non_null(strstr(found.text, "node n3 has been offline"));
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(status(sim->nodes[0]).count, 0);
    scenario_end(sim);
}

static void status_names_node_with_broken_disk(void **state)
{
    (void)state;
    const struct sim_job job = {.name = "backup", .every_ms = MINUTES(1), .work = {"for=300"}};
    struct sim *sim = scenario_begin(5, 3, "2026-09-22 10:00:20");
    sim_disk_break(&sim->nodes[1]->disk);
    scenario_define(sim->nodes[0], &job); // a broken disk is noticed only on a write
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < sim->node_count; i++) {
        struct problems found = status(sim->nodes[i]);
        assert_int_equal(found.count, 1);
        assert_non_null(strstr(found.text, i == 1 ? "disk writes are failing: this node"
                                                  : "node n2 is degraded: its disk writes are failing"));
    }
    sim_disk_repair(&sim->nodes[1]->disk);
    sim_node_power_cut(sim->nodes[1]);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(status(sim->nodes[i]).count, 0);
    scenario_end(sim);
}

// The node is alive and answers everything except takeover requests, as a malicious node might.
static void status_names_a_machine_that_holds_up_jobs(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 3, "2026-09-22 10:00:20");
    const struct sim_job job = {.name = "backup", .every_ms = MINUTES(1), .work = {"for=300"}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    struct sim_node *owner = scenario_owner(sim, "backup"), *others[2], *mute;
    for (size_t i = 0, count = 0; i < 3; i++)
        if (sim->nodes[i] != owner)
            others[count++] = sim->nodes[i];
    mute = sim_inspect_successors(owner, "main/backup").nodes[0] == others[0] ? others[1] : others[0];
    sim_node_power_cut(owner);
    for (size_t i = 0; i < 12000;
         // A node that is not ready ignores takeovers; repeat because each runner heartbeat resets the flag
         i++) {
        sim_inject_not_ready(mute);
        sim_check_disturbed(sim); // the simulator must know of this injected fault
        sim_run(sim, 10);
    }
    char wanted[128];
    snprintf(wanted, sizeof wanted, "node %s does not answer takeover requests", mute->identity->name);
    assert_non_null(strstr(status(mute == others[0] ? others[1] : others[0]).text, wanted));
    scenario_end(sim);
}

static void count_run(const struct control_reply *reply, void *context)
{
    *(size_t *)context += reply->kind == CONTROL_REPLY_RUN;
}

static void collect_why(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_WHY)
        *(enum ledger_status *)context = reply->is.why.status;
}

static void count_output(const struct control_reply *reply, void *context)
{
    *(size_t *)context +=
        reply->kind == CONTROL_REPLY_LOG && reply->is.log.stream == 1 ? reply->is.log.data.size : 0;
}

static void every_node_finds_history_in_large_fleet(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 72, "2026-09-22 10:00:00");
    const struct sim_job job = {.name = "backup", .every_ms = MINUTES(1), .work = {"for=300", "say=100"}};
    sim_run(sim, SECONDS(15));
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:02:30");
    for (size_t i = 0; i < sim->node_count; i += 7) {
        size_t rows = 0;
        scenario_request(
            sim->nodes[i],
            &(struct control_request){.kind = CONTROL_RUNS, .job = "main/backup", .run = "", .limit = 20},
            count_run, &rows);
        assert_true(rows >= 2);
        struct control_request request = {.kind = CONTROL_WHY,
                                          .job = "main/backup",
                                          .run = "",
                                          .at_ms = scenario_time("2026-09-22 10:01:00")};
        enum ledger_status why = LEDGER_OPEN;
        scenario_request(sim->nodes[i], &request, collect_why, &why);
        assert_int_equal(why, LEDGER_OK);
        size_t bytes = 0;
        request = (struct control_request){.kind = CONTROL_LOGS, .job = "main/backup", .run = ""};
        scenario_request(sim->nodes[i], &request, count_output, &bytes);
        assert_int_equal(bytes, 100);
    }
    scenario_end(sim);
}

struct expired {
    size_t rows, count;
};

static void count_expired(const struct control_reply *reply, void *context)
{
    struct expired *expired = context;
    if (reply->kind != CONTROL_REPLY_RUN || reason_code(reply->is.run.reason) != REASON_RATE_EXPIRED)
        return;
    assert_int_equal(reply->is.run.status, LEDGER_MISSED);
    expired->rows++;
    expired->count += (size_t)reply->is.run.count;
}

static const char *const ALL_JOBS[] = {"*"};
static const struct definition_trigger ALERT = {
    .kind = DEFINITION_AFTER, .jobs = ALL_JOBS, .job_count = 1, .outcome = DEFINITION_OUTCOME_NOT_OK};

// A job that fails every few seconds exhausts only its own alert rate limit.
static void one_failing_job_silences_no_other_alert(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 2, "2026-09-22 10:00:20");
    const struct sim_job alert = {.name = "alert", .waits = &ALERT, .rate = 60, .work = {"for=100"}};
    const struct sim_job poll = {.name = "poll", .every_ms = SECONDS(20), .work = {"for=100", "exit=1"}};
    struct sim_job backup = broken;
    backup.every_ms = HOURS(1);
    scenario_define(sim->nodes[0], &alert);
    scenario_define(sim->nodes[0], &poll);
    scenario_define(sim->nodes[0], &backup);
    scenario_until(sim, "2026-09-22 10:50:00");
    size_t alerts = scenario_starts(sim, "alert");
    assert_in_range(alerts, 58, 61);
    assert_int_equal(scenario_starts(sim, "backup"), 0);
    scenario_until(sim, "2026-09-22 11:00:10");
    assert_int_equal(scenario_starts(sim, "backup"), 1);
    assert_int_equal(scenario_starts(sim, "alert"), alerts + 1);
    scenario_delete(sim->nodes[0], "poll");
    scenario_delete(sim->nodes[0], "backup");
    sim_run(sim, MINUTES(70));
    struct expired expired = {0};
    scenario_request(
        sim->nodes[1],
        &(struct control_request){.kind = CONTROL_RUNS, .job = "main/alert", .run = "", .limit = 200},
        count_expired, &expired);
    assert_int_equal(expired.rows, 1);
    assert_int_equal(scenario_starts(sim, "alert") + expired.count, scenario_starts(sim, "poll") + 1);
    for (size_t i = 0; i < sim->node_count; i++)
        assert_non_null(strstr(status(sim->nodes[i]).text,
                               "poll triggered more than 60 runs in an hour; further runs wait or expire"));
    scenario_run_now(sim->nodes[0], "alert");
    sim_run(sim, MINUTES(55));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(status(sim->nodes[i]).count, 0);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_node_reports_last_status),
        cmocka_unit_test(failure_is_reported_only_after_the_last_retry),
        cmocka_unit_test(status_names_a_machine_that_died_and_not_one_that_left),
        cmocka_unit_test(status_names_node_with_broken_disk),
        cmocka_unit_test(status_names_a_machine_that_holds_up_jobs),
        cmocka_unit_test(every_node_finds_history_in_large_fleet),
        cmocka_unit_test(one_failing_job_silences_no_other_alert),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
