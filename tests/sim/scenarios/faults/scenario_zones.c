// scenario_zones.c - nodes with different time zone data: outdated names, outdated rules, or no data at all.
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_malicious.h"

#include <stdio.h>
#include <string.h>

enum { JOB_COUNT = 9 };

static const char NOON[] = "2026-09-22 12:00:00";

static struct sim_job in_berlin(const char *name)
{
    static int64_t due_ms[24 * 60];
    for (size_t i = 0; i < COUNT_OF(due_ms); i++)
        due_ms[i] = scenario_time("2026-09-22 00:00:00") + (int64_t)i * 60000;
    return (struct sim_job){.name = name,
                            .cron = "* * * * *",
                            .zone = "Europe/Berlin",
                            .due_ms = due_ms,
                            .due_count = COUNT_OF(due_ms),
                            .work = {"for=1000"}};
}

static const char *name_of(size_t index)
{
    static char names[JOB_COUNT][8];
    snprintf(names[index], sizeof names[index], "j%zu", index);
    return names[index];
}

static size_t owned_count(struct sim *sim, const struct sim_node *node)
{
    size_t count = 0;
    for (size_t i = 0; i < JOB_COUNT; i++)
        count += scenario_owner(sim, name_of(i)) == node;
    return count;
}

// Appends the status problems that mention time zones to the text in `context`.
static void add_status(const struct control_reply *reply, void *context)
{
    char *text = context;
    for (size_t i = 0; i < reply->is.status.problem_count; i++)
        if (strstr(reason_text(reply->is.status.problems[i]).text, "time zone"))
            snprintf(text + strlen(text), 512 - strlen(text), "%s\n",
                     reason_text(reply->is.status.problems[i]).text);
}

static void status_of(struct sim_node *node, char text[512])
{
    text[0] = 0;
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     add_status, text);
}

static void add_job(const struct control_reply *reply, void *context)
{
    reason_copy(context, 512, reason_text(reply->is.job.problem).text);
}

static void problem_of(struct sim_node *node, char text[512])
{
    scenario_request(node, &(struct control_request){.kind = CONTROL_JOB, .job = "main/j0", .run = ""},
                     add_job, text);
}

static void add_why(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_WHY)
        reason_copy(context, 512, reason_text(reply->is.why.reason).text);
}

static void node_without_zone_owns_no_job_in_it(void **state)
{
    (void)state;
    char text[512];
    struct sim *sim = scenario_begin(201, 3, NOON);
    struct sim_node *no_zone = sim->nodes[1];
    sim_runner_set_zones(&no_zone->runner, "");
    for (size_t i = 0; i < JOB_COUNT; i++) {
        const struct sim_job job = in_berlin(name_of(i));
        scenario_define(sim->nodes[i % 3], &job);
    }
    sim_run(sim, MINUTES(10));
    assert_int_equal(owned_count(sim, no_zone), 0);
    assert_int_equal(owned_count(sim, sim->nodes[0]) + owned_count(sim, sim->nodes[2]), JOB_COUNT);
    for (size_t i = 0; i < JOB_COUNT; i++)
        scenario_all(no_zone, name_of(i), LEDGER_OK);
    status_of(no_zone, text);
    assert_string_equal(text,
                        "time zone Europe/Berlin is unknown on this machine: install or update tzdata\n");
    status_of(sim->nodes[0], text);
    assert_string_equal(text, "");

    sim_runner_set_zones(&no_zone->runner, NULL); // tzdata is installed
    sim_run(sim, MINUTES(10));
    assert_true(owned_count(sim, no_zone) > 0);
    status_of(no_zone, text);
    assert_string_equal(text, "");
    for (size_t i = 0; i < JOB_COUNT; i++)
        scenario_all(no_zone, name_of(i), LEDGER_OK);
    scenario_end(sim);
}

static void retry_is_not_started_without_its_zone(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(202, 1, NOON);
    struct sim_job job = in_berlin("j0");
    job.spread = DEFINITION_SPREAD_ALL;
    job.work[1] = "exit=1";
    job.retry_times = 1;
    job.retry_delay_ms = SECONDS(40);
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 12:01:05");
    sim_runner_set_zones(&sim->nodes[0]->runner, "");
    sim_run(sim, MINUTES(2)); // a denial by the runner fails the simulation
    assert_int_equal(scenario_starts(sim, "j0"), 1);
    scenario_end(sim);
}

// The job's two other replicas have broken disks and would lose its records at a restart. The remaining nodes
// lack the time zone, but can store records.
static void node_with_broken_disk_is_last_choice_as_replica(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(203, 5, NOON);
    const struct sim_job job = in_berlin("j0");
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(2));
    struct sim_node *owner = scenario_owner(sim, "j0");
    const struct sim_inspect_rank rank = sim_inspect_replicas(owner, "main/j0");
    for (size_t i = 0; i < sim->node_count; i++) {
        if (!sim_inspect_rank_has(rank, sim->nodes[i]))
            sim_runner_set_zones(&sim->nodes[i]->runner, "");
        else if (sim->nodes[i] != owner)
            sim_disk_break(&sim->nodes[i]->disk);
    }
    sim_run(sim, MINUTES(2));
    assert_ptr_equal(scenario_owner(sim, "j0"), owner);
    size_t starts = scenario_starts(sim, "j0");
    while (scenario_starts(sim, "j0") == starts)
        sim_run(sim, 10);
    sim_run(sim, SECONDS(2));
    sim_node_power_cut(owner);
    for (size_t k = 1; k < COUNT_OF(rank.nodes); k++) {
        struct sim_node *replica = rank.nodes[k];
        sim_disk_repair(&replica->disk);
        sim_node_kill_network(replica);
    }
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "j0"), starts + 1);
    scenario_end(sim);
}

static void count_open(const struct control_reply *reply, void *context)
{
    *(size_t *)context += reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_OPEN;
}

// A claim with no target node is invalid for a per-node job, but must still be closed.
static void untargeted_claim_settles_no_per_node_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(204, 2, NOON);
    struct sim_node *no_zone = sim->nodes[0], *attacker = sim->nodes[1];
    struct sim_job job = in_berlin("j0"), other = in_berlin("j0");
    job.spread = other.spread = DEFINITION_SPREAD_ALL;
    other.cron = "*/2 * * * *";
    int64_t due_ms[60];
    for (size_t i = 0; i < COUNT_OF(due_ms); i++)
        due_ms[i] = scenario_time(NOON) + (int64_t)(i * MINUTES(2));
    other.due_ms = due_ms;
    other.due_count = COUNT_OF(due_ms);
    scenario_define(attacker, &job);
    scenario_until(sim, "2026-09-22 12:02:30");
    sim_runner_set_zones(&no_zone->runner, "");
    const struct ledger_claim claim = {
        .occurrence = sim_malicious_due(attacker, "main/j0", scenario_time("2026-09-22 12:04:00")),
        .epoch.number = 2};
    sim_malicious_claim(attacker, no_zone, &claim);
    scenario_until(sim, "2026-09-22 12:05:30");
    scenario_define(attacker, &other);
    sim_run(sim, SECONDS(5));
    sim_runner_set_zones(&no_zone->runner, NULL);
    sim_run(sim, MINUTES(5));
    size_t open = 0;
    assert_int_equal(scenario_count(no_zone, "j0", LEDGER_OPEN), 0);
    scenario_request(no_zone,
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/j0", .limit = 1000},
                     count_open, &open);
    assert_int_equal(open, 0);
    scenario_end(sim);
}

static void a_job_moves_when_its_owner_loses_the_data(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(202, 3, NOON);
    const struct sim_job job = in_berlin("j0");
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(5));
    struct sim_node *owner = scenario_owner(sim, "j0");
    sim_runner_set_zones(&owner->runner, "");
    sim_run(sim, MINUTES(5));
    assert_non_null(scenario_owner(sim, "j0"));
    assert_ptr_not_equal(scenario_owner(sim, "j0"), owner);
    scenario_all(owner, "j0", LEDGER_OK);
    scenario_end(sim);
}

static void zone_unknown_on_all_nodes_is_reported(void **state)
{
    (void)state;
    static const char all[] =
        "no eligible node: no node knows the time zone Europe/Berlin; install or update tzdata";
    char text[512], expected[512];
    struct sim *sim = scenario_begin(203, 3, NOON);
    for (size_t i = 0; i < 3; i++)
        sim_runner_set_zones(&sim->nodes[i]->runner, "");
    const struct sim_job job = in_berlin("j0");
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(3));
    for (size_t i = 0; i < 3; i++) {
        problem_of(sim->nodes[i], text);
        assert_string_equal(text, all);
        status_of(sim->nodes[i], text);
        snprintf(expected, sizeof expected, "job j0: %s\n", all);
        assert_string_equal(text, expected);
        scenario_request(sim->nodes[i],
                         &(struct control_request){.kind = CONTROL_WHY,
                                                   .job = "main/j0",
                                                   .run = "",
                                                   .at_ms = scenario_time("2026-09-22 12:02:00")},
                         add_why, text);
        assert_string_equal(text, all);
    }
    assert_int_equal(scenario_starts(sim, "j0"), 0);
    sim_runner_set_zones(&sim->nodes[2]->runner, NULL);
    sim_run(sim, MINUTES(3));
    assert_ptr_equal(scenario_owner(sim, "j0"), sim->nodes[2]);
    assert_true(scenario_starts(sim, "j0") >= 3);
    scenario_end(sim);
}

// A new process loads its records before it has any time zone. They include a forged claim for the due time
// after the next one.
static void due_time_before_claim_is_not_skipped_during_zone_load(void **state)
{
    (void)state;
    static int64_t due_ms[60];
    struct sim *sim = scenario_begin(5, 4, "2026-09-22 10:00:00");
    struct sim_job job = in_berlin("job");
    for (size_t i = 0; i < COUNT_OF(due_ms); i++)
        due_ms[i] = scenario_time("2026-09-22 10:00:00") + (int64_t)i * 30000;
    job.cron = "*/30 * * * * *";
    job.due_ms = due_ms;
    job.due_count = COUNT_OF(due_ms);
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:02:10");
    struct sim_node *owner = scenario_owner(sim, "job"), *attacker = scenario_other(sim, owner);
    const struct ledger_claim claim = {
        .occurrence = sim_malicious_due(attacker, "main/job", scenario_time("2026-09-22 10:03:00")),
        .epoch.number = 1};
    sim_node_step_clock(attacker, 45000); // makes the forged claim look timely
    for (size_t i = 0; i < 4; i++)
        sim_malicious_claim(attacker, sim->nodes[i], &claim);
    sim_node_step_clock(attacker, -45000);
    sim_run(sim, 500);
    sim_node_kill_network(owner);
    scenario_until(sim, "2026-09-22 10:06:15");
    scenario_all(owner, "job", LEDGER_OK);
    scenario_end(sim);
}

// On a node's own disk, a claim implies that all earlier due times are decided (seed 1050003532).
static void claim_and_preceding_skip_record_are_stored_atomically(void **state)
{
    (void)state;
    static int64_t due_ms[60];
    struct sim *sim = scenario_begin(6, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = in_berlin("job");
    for (size_t i = 0; i < COUNT_OF(due_ms); i++)
        due_ms[i] = scenario_time("2026-09-22 10:00:00") + (int64_t)i * 15000;
    job.cron = "*/15 * * * * *";
    job.due_ms = due_ms;
    job.due_count = COUNT_OF(due_ms);
    node->disk.min_ms = node->disk.max_ms = 100;
    sim_runner_set_zones(&node->runner, "");
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:01:01");
    sim_runner_set_zones(&node->runner, NULL);
    while (!scenario_starts(sim, "job"))
        sim_run(sim, 1);
    node->disk.min_ms = node->disk.max_ms = 5000; // delays the writes that have not started yet
    sim_run(sim, 150);
    sim_disk_fill(&node->disk, true); // ensures that those writes are lost
    sim_node_power_cut(node);
    sim_disk_fill(&node->disk, false);
    node->disk.min_ms = node->disk.max_ms = 5;
    sim_node_switch_on(node);
    scenario_until(sim, "2026-09-22 10:03:10");
    assert_true(scenario_count(node, "job", LEDGER_BLOCKED) > 0);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(node_without_zone_owns_no_job_in_it),
        cmocka_unit_test(a_job_moves_when_its_owner_loses_the_data),
        cmocka_unit_test(retry_is_not_started_without_its_zone),
        cmocka_unit_test(node_with_broken_disk_is_last_choice_as_replica),
        cmocka_unit_test(untargeted_claim_settles_no_per_node_run),
        cmocka_unit_test(zone_unknown_on_all_nodes_is_reported),
        cmocka_unit_test(due_time_before_claim_is_not_skipped_during_zone_load),
        cmocka_unit_test(claim_and_preceding_skip_record_are_stored_atomically),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
