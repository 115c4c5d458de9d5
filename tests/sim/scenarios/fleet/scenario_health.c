// scenario_health.c - overdue jobs, pending retries and sleeping nodes, as every view and every node reports
// them, and the alerts that they cause.
#include "node/core/jobs/job/alert_policy.h"
#include "node/core/jobs/job/job_health.h"
#include "proto/record/authority_records.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_fleet.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_protocol.h"

#include <stdio.h>
#include <string.h>

static const struct definition_trigger OF_ALL = {
    .kind = DEFINITION_ALERT, .changes = DEFINITION_OF_ALL, .delay_ms = MINUTES(10)};
static const struct sim_job PHONE = {.name = "phone", .waits = &OF_ALL, .work = {"for=400"}, .node = "n1"};
static const struct resources_item ONE_SLOT = {RESOURCES_SLOTS, 1};

// Starts a fleet with a channel on n1. Every other node has one slot.
static struct sim *begin(size_t node_count, const char *discipline)
{
    struct sim *sim = sim_new(7, node_count, scenario_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < node_count; i++) {
        if (i)
            sim->nodes[i]->capacity = (struct resources){&ONE_SLOT, 1};
        sim->nodes[i]->discipline = discipline;
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(20));
    scenario_define(sim->nodes[0], &PHONE);
    return sim;
}

static void define_once(struct sim *sim, uint64_t in_s, struct sim_job job)
{
    job.at_ms = sim_wall_ms(sim) / 1000 * 1000 + (int64_t)SECONDS(in_s);
    scenario_define(sim->nodes[0], &job);
}

// --- what the fleet reports ---

struct views {
    char job[NAME_JOB_SIZE];
    size_t problem_count;      // in `status`, about anything
    bool is_named, is_failing; // by `status`, and by the metrics
    enum health_state health;  // in `jobs`, like the next two
    int64_t retry_ms;
    struct reason problem;
    uint32_t node_counts[4]; // in the metrics: healthy, failing, offline, and failing or overdue
    bool is_retrying;        // in `runs`
};

static void collect(const struct control_reply *reply, void *context)
{
    struct views *views = context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++) {
        views->problem_count++;
        views->is_named |= strcmp(reply->is.status.findings[i].subject, views->job) == 0;
    }
    if (reply->kind == CONTROL_REPLY_HEALTH && strcmp(reply->is.health.job, views->job) == 0) {
        views->is_failing = reply->is.health.failing > 0;
        views->node_counts[0] = reply->is.health.healthy_count;
        views->node_counts[1] = reply->is.health.failing_count;
        views->node_counts[3] = reply->is.health.failing;
        views->node_counts[2] = reply->is.health.offline_count;
    }
    if (reply->kind == CONTROL_REPLY_RUN && strcmp(reply->is.run.job, views->job) == 0)
        views->is_retrying |= reply->is.run.is_retrying;
    if (reply->kind == CONTROL_REPLY_JOB && strcmp(reply->is.job.job, views->job) == 0) {
        views->health = reply->is.job.health;
        views->retry_ms = reply->is.job.retry_ms;
        reason_append(&views->problem, reply->is.job.problem);
    }
}

static struct views ask(struct sim_node *node, const char *name, enum control_request_kind kind)
{
    struct views views = {0};
    snprintf(views.job, sizeof views.job, "main/%s", name);
    scenario_request(
        node, &(struct control_request){.kind = kind, .job = kind == CONTROL_JOB ? views.job : "", .run = ""},
        collect, &views);
    return views;
}

static uint32_t status_exit_code(struct sim_node *node)
{
    struct sim_answer *answer = sim_client_request(
        node->sim, node, &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""});
    const uint32_t code = answer->exit_status;
    sim_answer_free(answer);
    return code;
}

// Asserts that status, jobs, show and metrics agree on every node. `cause` must be part of the job's problem.
static void assert_health(struct sim *sim, const char *name, enum health_state health, enum reason_code cause)
{
    for (size_t i = 0; i < sim->node_count; i++) {
        if (!sim_node_is_up(sim->nodes[i]))
            continue;
        assert_int_equal(ask(sim->nodes[i], name, CONTROL_JOB).health, health);
        if (health_is_bad(health))
            assert_int_equal(status_exit_code(sim->nodes[i]), 1);
        const struct views jobs = ask(sim->nodes[i], name, CONTROL_JOBS);
        assert_int_equal(jobs.health, health);
        assert_true(cause ? reason_find(jobs.problem.packed, cause) != NULL : !jobs.problem.packed[0]);
        assert_int_equal(ask(sim->nodes[i], name, CONTROL_STATUS).is_named, health_is_bad(health));
        assert_int_equal(ask(sim->nodes[i], name, CONTROL_METRICS).is_failing, health_is_bad(health));
    }
}

static void assert_quiet(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim_node_is_up(sim->nodes[i]))
            assert_int_equal(ask(sim->nodes[i], "", CONTROL_STATUS).problem_count, 0);
}

// Returns all alerts so far, one letter each: F(ailing), S(till), R(ecovered), T(ransient). Alerts about
// nodes are in lower case.
static const char *alerts(const struct sim *sim)
{
    static char letters[256];
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count && count + 1 < sizeof letters; i++) {
        struct alert alert;
        if (strcmp(sim->check->starts[i].job, "main/phone") == 0 &&
            alert_decode(&sim->check->starts[i].cause, &alert))
            letters[count++] = (alert.status ? " FSRT" : " fsrt")[alert.kind];
    }
    letters[count] = 0;
    return letters;
}

// --- services ---

static const struct definition_trigger ALWAYS = {
    .kind = DEFINITION_EVERY, .period_ms = 1000, .from_end = true, .restarts = true};

static void define_service(struct sim *sim, const char *duration, const char *exit_code)
{
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "bridge",
                                                     .waits = &ALWAYS,
                                                     .expect_within_ms = MINUTES(5),
                                                     .every_ms = 1000,
                                                     .from_end = true,
                                                     .not_node = "n1",
                                                     .work = {duration, exit_code}});
}

// Asserts that the service is healthy and runs on exactly one node, and returns that node's index.
static size_t assert_service_up(struct sim *sim)
{
    size_t count = 0, node = 0;
    assert_string_equal(sim->failure, "");
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        if (strcmp(start->job, "main/bridge") == 0 && !start->ended_ms && !start->is_lost) {
            count++;
            node = start->node;
        }
    }
    assert_int_equal(count, 1);
    assert_health(sim, "bridge", HEALTH_OK, 0);
    return node;
}

static void service_backs_off_and_alerts_once_for_a_crash_loop(void **state)
{
    (void)state;
    struct sim *sim = begin(3, NULL);
    define_service(sim, "for=100", "exit=1");
    sim_run(sim, SECONDS(15 * 60 + 30));
    assert_int_equal(scenario_starts(sim, "bridge"), 7 + 14); // after 1, 1, 2, 4 ... 32 s, then every minute
    assert_health(sim, "bridge", HEALTH_PROBLEM, REASON_SERVICE_CRASH_LOOP);
    assert_string_equal(alerts(sim), "F");
    define_service(sim, "for=999000000", NULL);
    sim_run(sim, SECONDS(5));
    assert_service_up(sim);
    sim_run(sim, MINUTES(15));
    assert_string_equal(alerts(sim), "FR");
    scenario_end(sim);
}

static void service_has_no_time_limit_and_is_never_overdue(void **state)
{
    (void)state;
    struct sim *sim = begin(2, NULL);
    define_service(sim, "for=999000000", NULL);
    sim_run(sim, MINUTES(12));
    assert_service_up(sim);
    assert_int_equal(definition_time_limit_ms(&(struct definition){.triggers = &ALWAYS, .trigger_count = 1}),
                     DEFINITION_TIME_LIMIT_MS_NONE);
    assert_int_equal(scenario_starts(sim, "bridge"), 1);
    assert_string_equal(alerts(sim), "");
    scenario_delete(sim->nodes[1], "bridge");
    sim_node_kill_network(sim->nodes[1]);
    sim_run(sim, SECONDS(30));
    assert_true(sim->check->starts[0].ended_ms);
    scenario_end(sim);
}

static void service_fails_over_and_runs_once_after_a_partition(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 2; round++) {
        struct sim *sim = begin(5, NULL);
        define_service(sim, "for=999000000", NULL);
        sim_run(sim, MINUTES(12));
        const size_t first = assert_service_up(sim);
        if (round)
            sim_net_isolate(sim, first);
        else
            sim_node_power_cut(sim->nodes[first]);
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "bridge"), 2);
        if (round)
            sim_net_heal_all(sim);
        else
            sim_node_switch_on(sim->nodes[first]);
        sim_run(sim, MINUTES(3));
        assert_service_up(sim);
        assert_int_equal(scenario_starts(sim, "bridge"), 2);
        scenario_end(sim);
    }
}

// --- webhooks ---

static void expelled_gateway_is_reported_until_it_is_replaced(void **state)
{
    (void)state;
    const struct definition_trigger event = {.kind = DEFINITION_EVENT, .name = "main/deploy"};
    struct sim_job job = {.name = "deploy", .waits = &event, .webhook = {.gateways = "n1,n5", .port = 5281}};
    struct sim *sim = begin(5, NULL);
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(11));
    assert_quiet(sim);
    sim_node_power_cut(sim->nodes[4]);
    scenario_expel(sim->nodes[0], sim->nodes[4]);
    sim_run(sim, MINUTES(15));
    assert_health(sim, "deploy", HEALTH_PROBLEM, REASON_WEBHOOK_GATEWAY_MISSING);
    assert_string_equal(alerts(sim), "F");
    job.webhook.gateways = "n1";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    assert_quiet(sim);
    scenario_end(sim);
}

// --- overdue jobs ---

static void job_behind_a_held_slot_is_overdue_until_it_runs(void **state)
{
    (void)state;
    struct sim *sim = begin(5, NULL);
    define_once(sim, 3, (struct sim_job){.name = "server", .node = "n2", .work = {"for=900000"}});
    sim_run(sim, SECONDS(5));
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "backup", .node = "n2", .every_ms = MINUTES(1)});
    sim_run(sim, MINUTES(10));
    assert_quiet(sim);
    sim_run(sim, MINUTES(2));
    assert_health(sim, "backup", HEALTH_OVERDUE, REASON_OVERDUE_QUEUED);
    assert_health(sim, "server", HEALTH_OK, 0);
    assert_string_equal(alerts(sim), "F");
    sim_run(sim, MINUTES(4));
    assert_quiet(sim);
    assert_string_equal(alerts(sim), "FR");
    scenario_end(sim);
}

static void hung_run_is_overdue_also_after_a_restart_but_not_while_paused(void **state)
{
    (void)state;
    struct sim *sim = begin(3, NULL);
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "backup", .node = "n2", .every_ms = MINUTES(5), .work = {"for=36000000"}});
    sim_run(sim, MINUTES(21));
    assert_health(sim, "backup", HEALTH_OVERDUE, REASON_BUSY_RUNNING);
    sim_node_kill_network(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    assert_health(sim, "backup", HEALTH_OVERDUE, REASON_BUSY_RUNNING);
    assert_string_equal(alerts(sim), "F");
    scenario_pause(sim->nodes[0], "backup");
    sim_run(sim, SECONDS(5));
    assert_health(sim, "backup", HEALTH_PAUSED, 0);
    scenario_end(sim);
}

static void expect_within_sets_the_grace_or_turns_the_check_off(void **state)
{
    (void)state;
    struct sim *sim = begin(3, NULL);
    struct sim_job job = {
        .name = "backup", .node = "n2", .work = {"for=36000000"}, .expect_within_ms = MINUTES(1)};
    job.at_ms = scenario_time("2026-09-22 10:01:00");
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:01:55");
    assert_quiet(sim);
    scenario_until(sim, "2026-09-22 10:02:08");
    assert_health(sim, "backup", HEALTH_OVERDUE, REASON_OVERDUE_RUNNING);
    assert_string_equal(alerts(sim), "F");
    job.expect_within_ms = DEFINITION_EXPECT_MS_NONE;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    assert_quiet(sim);
    scenario_end(sim);
}

static void condition_that_never_holds_is_overdue(void **state)
{
    (void)state;
    static const struct conditions_item charged = {.kind = CONDITIONS_BATTERY, .limit_centi = 3000};
    struct sim *sim = begin(2, NULL);
    sim->nodes[1]->runner.when_rule = FRAME_RULE_NOT_NOW;
    sim->nodes[1]->runner.when_reading = "";
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "backup", .node = "n2", .every_ms = MINUTES(1), .when = {&charged, 1}});
    sim_run(sim, MINUTES(12));
    assert_health(sim, "backup", HEALTH_OVERDUE, REASON_OVERDUE_SKIPPED);
    sim->nodes[1]->runner.when_rule = 0;
    sim_run(sim, MINUTES(2));
    assert_quiet(sim);
    assert_string_equal(alerts(sim), "FR");
    scenario_end(sim);
}

static void frozen_run_is_overdue(void **state)
{
    (void)state;
    struct sim *sim = begin(2, "priority");
    define_once(sim, 3,
                (struct sim_job){.name = "holder",
                                 .node = "n2",
                                 .priority = 10,
                                 .preemptible = DEFINITION_PREEMPTIBLE_YES,
                                 .work = {"for=36000000"}});
    define_once(sim, 9,
                (struct sim_job){.name = "waiter",
                                 .node = "n2",
                                 .priority = 100,
                                 .preemptible = DEFINITION_PREEMPTIBLE_NO,
                                 .work = {"for=36000000"}});
    sim_run(sim, MINUTES(90));
    assert_health(sim, "holder", HEALTH_OVERDUE, REASON_OVERDUE_FROZEN);
    scenario_end(sim);
}

static void job_whose_upstream_was_deleted_is_unhealthy(void **state)
{
    (void)state;
    static const char *const DUMP[] = {"main/dump"};
    static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = DUMP, .job_count = 1};
    struct sim *sim = begin(2, NULL);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "dump", .every_ms = HOURS(24)});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "upload", .waits = &AFTER});
    sim_run(sim, SECONDS(5));
    assert_quiet(sim);
    scenario_delete(sim->nodes[0], "dump");
    sim_run(sim, SECONDS(2));
    assert_health(sim, "upload", HEALTH_PROBLEM, REASON_UPSTREAM_MISSING);
    sim_run(sim, MINUTES(11));
    assert_string_equal(alerts(sim), "F");
    scenario_end(sim);
}

static void job_or_join_whose_upstream_never_existed_is_unhealthy(void **state)
{
    (void)state;
    static const char *const BOTH[] = {"main/typo", "main/dump"};
    for (size_t count = 1; count <= 2; count++) {
        const struct definition_trigger after = {
            .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = count, .all = count > 1};
        struct sim *sim = begin(3, NULL);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "dump", .every_ms = MINUTES(1)});
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "upload", .waits = &after});
        sim_run(sim, MINUTES(2));
        assert_health(sim, "upload", HEALTH_PROBLEM, REASON_UPSTREAM_MISSING);
        scenario_end(sim);
    }
}

static void join_whose_other_upstream_never_runs_is_overdue(void **state)
{
    (void)state;
    static const char *const BOTH[] = {"main/often", "main/rare"};
    static const struct definition_trigger JOIN = {
        .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true};
    struct sim *sim = begin(3, NULL);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "often", .every_ms = MINUTES(1)});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "rare", .every_ms = HOURS(24)});
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "report", .waits = &JOIN, .expect_within_ms = MINUTES(5)});
    sim_run(sim, MINUTES(5));
    assert_quiet(sim);
    sim_run(sim, MINUTES(2));
    assert_health(sim, "report", HEALTH_OVERDUE, REASON_OVERDUE_JOIN);
    (void)scenario_pause(sim->nodes[0], "rare");
    sim_run(sim, SECONDS(5));
    assert_quiet(sim);
    scenario_end(sim);
}

// The owner answers every query, but has stopped scheduling the job and believes that nothing is expected.
static void replicas_report_an_owner_that_does_nothing(void **state)
{
    (void)state;
    struct sim *sim = begin(5, NULL);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "backup", .node = "n2", .every_ms = MINUTES(1)});
    scenario_until(sim, "2026-09-22 10:05:30");
    sim_inject_neglect(sim->nodes[1], "main/backup", scenario_time("2026-09-22 11:00:00"));
    sim_check_disturbed(sim);
    sim_run(sim, MINUTES(13));
    assert_health(sim, "backup", HEALTH_OVERDUE, REASON_OVERDUE_UNCLAIMED);
    assert_string_equal(alerts(sim), "F");
    sim_free(sim); // the invariants do not hold for such an owner
}

static void pending_retry_is_shown_and_is_no_failure(void **state)
{
    (void)state;
    struct sim *sim = begin(4, NULL);
    define_once(
        sim, 3,
        (struct sim_job){.name = "pay", .retry_times = 1, .retry_delay_ms = HOURS(2), .work = {"exit=1"}});
    sim_run(sim, MINUTES(110));
    assert_health(sim, "pay", HEALTH_RETRYING, 0);
    for (size_t i = 0; i < sim->node_count; i++)
        assert_in_range(ask(sim->nodes[i], "pay", CONTROL_JOBS).retry_ms - sim_wall_ms(sim), MINUTES(9),
                        MINUTES(11));
    assert_true(ask(sim->nodes[0], "pay", CONTROL_RUNS).is_retrying);
    assert_string_equal(alerts(sim), "");
    sim_run(sim, MINUTES(11));
    assert_health(sim, "pay", HEALTH_FAILED, 0);
    assert_false(ask(sim->nodes[0], "pay", CONTROL_RUNS).is_retrying);
    assert_string_equal(alerts(sim), "F");
    scenario_end(sim);
}

static void skipped_run_does_not_hide_a_failure(void **state)
{
    (void)state;
    struct sim *sim = begin(2, NULL);
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "backup", .every_ms = MINUTES(1), .work = {"for=90000", "exit=1"}});
    scenario_until(sim, "2026-09-22 10:04:15");
    assert_health(sim, "backup", HEALTH_FAILED, 0);
    scenario_end(sim);
}

static void healthy_fleet_stays_quiet_through_restarts_pauses_and_blackouts(void **state)
{
    (void)state;
    const struct sim_job jobs[] = {
        {.name = "often", .every_ms = SECONDS(5)},
        {.name = "catches-up",
         .every_ms = SECONDS(20),
         .catch_up_within_ms = HOURS(1),
         .catch_up = DEFINITION_CATCH_UP_ALL},
        {.name = "overlaps", .every_ms = MINUTES(1), .work = {"for=150000"}, .node = "n1"},
        {.name = "dark", .every_ms = MINUTES(2), .blackout_minute = 10, .blackout_ms = MINUTES(30)},
        {.name = "spaced", .every_ms = MINUTES(3), .from_end = true},
        {.name = "jittered", .every_ms = HOURS(1), .jitter_ms = MINUTES(50), .expect_within_ms = MINUTES(1)},
        {.name = "everywhere", .every_ms = MINUTES(5), .spread = DEFINITION_SPREAD_ALL},
        {.name = "paused", .every_ms = MINUTES(1)}};
    struct sim *sim = begin(5, NULL);
    for (size_t i = 0; i < COUNT_OF(jobs); i++)
        scenario_define(sim->nodes[0], &jobs[i]);
    for (size_t minute = 0; minute < 130; minute++) {
        if (minute == 3)
            (void)scenario_pause(sim->nodes[0], "paused");
        if (minute == 50)
            scenario_resume(sim->nodes[0], "paused");
        if (minute % 25 == 24)
            sim_node_kill_network(sim->nodes[minute / 25]);
        sim_run(sim, MINUTES(1));
        assert_quiet(sim);
    }
    assert_string_equal(alerts(sim), "");
    scenario_end(sim);
}

// --- runs with several tasks ---

static void sharded_run_is_healthy_until_its_other_half_fails_or_is_overdue(void **state)
{
    (void)state;
    for (size_t fails = 0; fails < 2; fails++) {
        struct sim *sim = begin(2, NULL);
        define_once(sim, 3,
                    (struct sim_job){.name = "index",
                                     .node = "n2",
                                     .parts = {.kind = SPREAD_SHARDS, .count = 2},
                                     .expect_within_ms = MINUTES(5),
                                     .work = {"for=60000", fails ? "exit=1" : NULL}});
        sim_run(sim, SECONDS(5));
        if (!fails) // takes the only slot when the first shard has ended
            define_once(
                sim, 3,
                (struct sim_job){.name = "server", .node = "n2", .priority = 100, .work = {"for=900000"}});
        sim_run(sim, SECONDS(85));
        assert_health(sim, "index", HEALTH_OK, 0);
        sim_run(sim, MINUTES(8));
        assert_int_equal(scenario_starts(sim, "index"), fails ? 2 : 1);
        assert_health(sim, "index", fails ? HEALTH_FAILED : HEALTH_OVERDUE, fails ? 0 : REASON_OVERDUE);
        sim_run(sim, MINUTES(10));
        assert_health(sim, "index", fails ? HEALTH_FAILED : HEALTH_OK, 0);
        assert_string_equal(alerts(sim), fails ? "F" : "FR");
        scenario_end(sim);
    }
}

static void job_on_every_node_counts_failing_and_offline_nodes(void **state)
{
    (void)state;
    for (uint32_t fails = 0; fails < 2; fails++) {
        struct sim *sim = begin(4, NULL);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "check",
                                                         .every_ms = MINUTES(5),
                                                         .spread = DEFINITION_SPREAD_ALL,
                                                         .work = {fails ? "failing-node=3" : NULL}});
        sim_run(sim, SECONDS(5));
        if (!fails)
            sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, MINUTES(21));
        assert_health(sim, "check", fails ? HEALTH_FAILED : HEALTH_OVERDUE,
                      fails ? 0 : REASON_OVERDUE_NODE_OFFLINE);
        const struct views metrics = ask(sim->nodes[1], "check", CONTROL_METRICS);
        const uint32_t counts[] = {3, fails, !fails, 1};
        assert_memory_equal(metrics.node_counts, counts, sizeof counts);
        assert_int_equal(status_exit_code(sim->nodes[1]), 1);
        assert_string_equal(alerts(sim), fails ? "F" : "f");
        scenario_end(sim);
    }
}

// --- offline nodes ---

static void define_pinned(struct sim *sim)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        scenario_define(sim->nodes[0],
                        &(struct sim_job){.name = names[i],
                                          .node = i % 4 ? "n2" : NULL,
                                          .spread = i % 4 ? DEFINITION_SPREAD_ONE : DEFINITION_SPREAD_ALL,
                                          .every_ms = MINUTES(1)});
    scenario_until(sim, "2026-09-22 10:02:30");
}

static void node_with_many_jobs_causes_one_alert_and_one_on_return(void **state)
{
    (void)state;
    struct sim *sim = begin(3, NULL);
    define_pinned(sim);
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, MINUTES(30));
    assert_health(sim, "b", HEALTH_PROBLEM, REASON_NODE_OFFLINE);
    assert_string_equal(alerts(sim), "f");
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(10));
    assert_quiet(sim);
    assert_string_equal(alerts(sim), "fr");
    scenario_end(sim);
}

static void rollouts_that_wait_for_a_node_share_its_alert(void **state)
{
    (void)state;
    struct sim *sim = begin(3, NULL);
    sim_node_power_cut(sim->nodes[2]);
    define_once(sim, 60, (struct sim_job){.name = "a", .parts = {.kind = SPREAD_ROLLING}});
    define_once(sim, 60, (struct sim_job){.name = "b", .parts = {.kind = SPREAD_ROLLING}});
    sim_run(sim, MINUTES(30));
    assert_true(ask(sim->nodes[0], "a", CONTROL_STATUS).is_named);
    assert_string_equal(alerts(sim), "f");
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, MINUTES(10));
    assert_int_equal(scenario_starts(sim, "a"), 3);
    assert_quiet(sim);
    assert_string_equal(alerts(sim), "fr");
    scenario_end(sim);
}

static void stopped_rollout_has_no_pending_retry(void **state)
{
    (void)state;
    struct sim *sim = begin(3, NULL);
    define_once(sim, 10,
                (struct sim_job){.name = "a", .parts = {.kind = SPREAD_ROLLING}, .work = {"exit=1"}});
    sim_run(sim, MINUTES(1));
    assert_int_equal(ask(sim->nodes[0], "a", CONTROL_JOBS).health, HEALTH_FAILED);
    assert_int_equal(ask(sim->nodes[0], "a", CONTROL_JOBS).retry_ms, 0);
    scenario_end(sim);
}

static void short_outage_causes_one_alert_for_all_missed_runs(void **state)
{
    (void)state;
    struct sim *sim = begin(3, NULL);
    define_pinned(sim);
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, MINUTES(5));
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(10));
    assert_string_equal(alerts(sim), "t");
    scenario_end(sim);
}

static void node_that_may_sleep_is_reported_only_for_real_failures(void **state)
{
    (void)state;
    struct sim *sim = begin(3, NULL);
    scenario_allow_sleep(sim->nodes[1]);
    define_pinned(sim);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "hourly",
                                                     .node = "n2",
                                                     .every_ms = HOURS(1),
                                                     .catch_up = DEFINITION_CATCH_UP_NONE,
                                                     .work = {"exit=1"}});
    sim_node_sleep(sim->nodes[1]);
    sim_run(sim, MINUTES(80));
    assert_health(sim, "hourly", HEALTH_ASLEEP, 0);
    assert_quiet(sim);
    sim_node_wake(sim->nodes[1]);
    sim_run(sim, MINUTES(2));
    assert_quiet(sim);
    assert_string_equal(alerts(sim), "");
    scenario_until(sim, "2026-09-22 12:00:30");
    assert_health(sim, "hourly", HEALTH_FAILED, 0);
    assert_string_equal(alerts(sim), "F");
    scenario_end(sim);
}

static void dropped_reports_are_in_status(void **state)
{
    (void)state;
    struct sim *sim = begin(2, NULL);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "backup", .every_ms = HOURS(24)});
    sim_run(sim, SECONDS(10));
    const struct message_health report = {
        .job = "main/backup", .incarnation = 1, .summary.state = HEALTH_OK, .problem = ""};
    for (uint32_t i = 1; i <= HEALTH_REPORT_COUNT_MAX + 1; i++) {
        if (i == HEALTH_REPORT_COUNT_MAX + 1)
            assert_int_equal(ask(sim->nodes[1], "phone", CONTROL_STATUS).problem_count, 0);
        sim_protocol_deliver_health(sim->nodes[0], &(struct node_id){{(uint8_t)(i >> 8), (uint8_t)i}},
                                    &report);
    }
    for (size_t i = 0; i < 2; i++)
        assert_true(ask(sim->nodes[i], "phone", CONTROL_STATUS).is_named);
    assert_non_null(
        reason_find(ask(sim->nodes[1], "phone", CONTROL_JOBS).problem.packed, REASON_HEALTH_REPORTS_DROPPED));
    sim_run(sim, 2 * HEALTH_KEEP_MS); // the reports expire, and then the problem does
    assert_int_equal(ask(sim->nodes[1], "phone", CONTROL_STATUS).problem_count, 0);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(job_behind_a_held_slot_is_overdue_until_it_runs),
        cmocka_unit_test(hung_run_is_overdue_also_after_a_restart_but_not_while_paused),
        cmocka_unit_test(expect_within_sets_the_grace_or_turns_the_check_off),
        cmocka_unit_test(condition_that_never_holds_is_overdue),
        cmocka_unit_test(frozen_run_is_overdue),
        cmocka_unit_test(job_whose_upstream_was_deleted_is_unhealthy),
        cmocka_unit_test(job_or_join_whose_upstream_never_existed_is_unhealthy),
        cmocka_unit_test(sharded_run_is_healthy_until_its_other_half_fails_or_is_overdue),
        cmocka_unit_test(job_on_every_node_counts_failing_and_offline_nodes),
        cmocka_unit_test(join_whose_other_upstream_never_runs_is_overdue),
        cmocka_unit_test(replicas_report_an_owner_that_does_nothing),
        cmocka_unit_test(pending_retry_is_shown_and_is_no_failure),
        cmocka_unit_test(service_backs_off_and_alerts_once_for_a_crash_loop),
        cmocka_unit_test(service_has_no_time_limit_and_is_never_overdue),
        cmocka_unit_test(service_fails_over_and_runs_once_after_a_partition),
        cmocka_unit_test(expelled_gateway_is_reported_until_it_is_replaced),
        cmocka_unit_test(dropped_reports_are_in_status),
        cmocka_unit_test(skipped_run_does_not_hide_a_failure),
        cmocka_unit_test(healthy_fleet_stays_quiet_through_restarts_pauses_and_blackouts),
        cmocka_unit_test(node_with_many_jobs_causes_one_alert_and_one_on_return),
        cmocka_unit_test(rollouts_that_wait_for_a_node_share_its_alert),
        cmocka_unit_test(stopped_rollout_has_no_pending_retry),
        cmocka_unit_test(short_outage_causes_one_alert_for_all_missed_runs),
        cmocka_unit_test(node_that_may_sleep_is_reported_only_for_real_failures),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
