// scenario_fanout.c - fan-out runs: shards, runs on N nodes, and rolling runs across all nodes.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "proto/reason/reason.h"

#include <stdio.h>
#include <string.h>

// Starts a fleet with the job, which is due at 10:01 unless it has its own trigger.
static struct sim *begin(size_t node_count, struct sim_job job)
{
    struct sim *sim = scenario_begin(5, node_count, "2026-09-22 10:00:00");
    sim->check->is_strict = true;
    job.name = "work";
    job.at_ms = job.every_ms || job.waits ? 0 : scenario_time("2026-09-22 10:01:00");
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    return sim;
}

struct report { // status and reason of the newest due time
    enum ledger_status status;
    char reason[256];
    size_t count; // number of due times reported
};

static void collect_reply(const struct control_reply *reply, void *context)
{
    struct report *report = context;
    if (reply->kind != CONTROL_REPLY_RUN || reply->is.run.is_task || report->count++)
        return;
    report->status = reply->is.run.status;
    reason_copy(report->reason, sizeof report->reason, reason_text(reply->is.run.reason).text);
}

static void assert_fanout(struct sim *sim, enum ledger_status status, const char *reason)
{
    struct report report = {0};
    scenario_request(scenario_other(sim, NULL),
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/work"}, collect_reply,
                     &report);
    if (reason)
        assert_string_equal(report.reason, reason);
    assert_int_equal(report.status, status);
}

static size_t starts_on(const struct sim *sim, size_t node)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        count += sim->check->starts[i].node == node;
    return count;
}

static void shards_spread_evenly_and_run_is_ok_when_all_are(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 6},
                                                .work = {"for=5000", "spread=20000"}});
    scenario_until(sim, "2026-09-22 10:01:01");
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(starts_on(sim, i), 2);
    scenario_until(sim, "2026-09-22 10:01:12");
    assert_fanout(sim, LEDGER_OPEN, NULL);
    scenario_until(sim, "2026-09-22 10:01:30");
    assert_fanout(sim, LEDGER_OK, "6 of 6 shards ok");
    assert_int_equal(sim_inspect_job(scenario_owner(sim, "work"), "main/work").occurrence_count, 1);
    scenario_end(sim);
}

static void shard_of_any_dead_node_runs_elsewhere(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct sim *sim =
            begin(4, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 4}, .work = {"for=30000"}});
        scenario_until(sim, "2026-09-22 10:01:05");
        sim_node_power_cut(sim->nodes[i]);
        scenario_until(sim, "2026-09-22 10:03:00");
        assert_int_equal(scenario_starts(sim, "work"), 5);
        assert_fanout(sim, LEDGER_OK, "4 of 4 shards ok");
        scenario_end(sim);
    }
}

static void shards_are_retried_but_fanout_run_is_not(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 3},
                                                .retry_times = 1,
                                                .retry_delay_ms = 4000,
                                                .work = {"exit=1"}});
    scenario_until(sim, "2026-09-22 10:01:03");
    assert_fanout(sim, LEDGER_OPEN, NULL);
    scenario_until(sim, "2026-09-22 10:03:00");
    assert_int_equal(scenario_starts(sim, "work"), 6);
    assert_fanout(sim, LEDGER_FAILED, "3 of 3 shards failed");
    scenario_end(sim);
}

static void downstream_job_runs_once_after_all_shards(void **state)
{
    (void)state;
    static const char *const upstream[] = {"main/work"};
    static const struct definition_trigger after = {
        .kind = DEFINITION_AFTER, .jobs = upstream, .job_count = 1};
    struct sim *sim = begin(4, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 4},
                                                .work = {"for=1000", "spread=9000"}});
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "next", .waits = &after, .parts = {.kind = SPREAD_NODES, .count = 4}});
    scenario_until(sim, "2026-09-22 10:02:00");
    assert_int_equal(scenario_starts(sim, "next"), 4);
    for (size_t i = 0; i < 4; i++)
        assert_true(sim->check->starts[i].ended_ms < sim->check->starts[4].started_ms);
    scenario_end(sim);
}

static void job_is_busy_while_tasks_run(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.every_ms = MINUTES(1),
                                                .parts = {.kind = SPREAD_NODES, .count = 2},
                                                .work = {"for=90000"}});
    scenario_until(sim, "2026-09-22 10:04:50");
    assert_int_equal(scenario_starts(sim, "work"), 4);
    assert_int_equal(scenario_count(sim->nodes[0], "work", LEDGER_SKIPPED), 2);
    scenario_end(sim);
}

static void run_on_n_nodes_reports_shortfall(void **state)
{
    (void)state;
    struct sim *sim =
        begin(3, (struct sim_job){.every_ms = MINUTES(1), .parts = {.kind = SPREAD_NODES, .count = 3}});
    scenario_until(sim, "2026-09-22 10:01:10");
    assert_fanout(sim, LEDGER_OK, "3 of 3 nodes ok");
    sim_node_power_cut(sim->nodes[2]);
    scenario_until(sim, "2026-09-22 10:02:10");
    assert_int_equal(starts_on(sim, 0), 2);
    assert_int_equal(starts_on(sim, 1), 2);
    assert_fanout(sim, LEDGER_MISSED, "1 of 3 nodes did not finish");
    scenario_end(sim);
}

static void cancel_ends_all_tasks(void **state)
{
    (void)state;
    struct sim *sim =
        begin(3, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 5}, .work = {"for=600000"}});
    scenario_until(sim, "2026-09-22 10:01:10");
    scenario_cancel(sim->nodes[0], "work");
    sim_run(sim, SECONDS(10));
    assert_fanout(sim, LEDGER_CANCELLED, "5 of 5 shards did not finish; cancelled");
    scenario_end(sim);
}

// Regression for seed 116.
static void tasks_are_retried_after_the_schedule_is_replaced(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 2},
                                                .retry_times = 1,
                                                .work = {"for=20000", "exit=1"}});
    scenario_until(sim, "2026-09-22 10:01:05");
    struct sim_job later = sim_jobs_find(sim, "work")->job;
    later.at_ms += (int64_t)HOURS(1);
    scenario_define(sim->nodes[0], &later);
    scenario_until(sim, "2026-09-22 10:01:50");
    assert_int_equal(scenario_starts(sim, "work"), 4);
    assert_fanout(sim, LEDGER_FAILED, "2 of 2 shards failed");
    scenario_end(sim);
}

// The restored node raises its generation above the one that its process started with (seed 123).
static void restored_node_runs_its_task(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){.parts = {.kind = SPREAD_NODES, .count = 2}});
    struct sim_node *node = scenario_other(sim, scenario_owner(sim, "work"));
    sim_node_power_cut(node);
    sim_disk_save(&node->disk);
    for (int i = 0; i < 2; i++) {
        sim_node_switch_on(node);
        sim_run(sim, SECONDS(5));
        sim_node_power_cut(node);
    }
    sim_disk_restore(&node->disk);
    sim_node_switch_on(node);
    scenario_until(sim, "2026-09-22 10:01:10");
    assert_true(sim_inspect_node(node).announced_generation > sim_inspect_node(node).generation);
    assert_fanout(sim, LEDGER_OK, "2 of 2 nodes ok");
    scenario_end(sim);
}

// --- rolling ---

static const struct spread ROLLING = {
    .kind = SPREAD_ROLLING, .canary_count = 1, .batch_count = 2, .wait_ms = 30000};

// Asserts that the batches n1, n2 and n3, n4 and n5 each ran once, in that order, with the wait between them.
static void assert_rolled(struct sim *sim)
{
    const struct sim_start *of[5] = {0};
    assert_int_equal(sim->check->start_count, 5);
    for (size_t i = 0; i < 5; i++)
        of[sim->check->starts[i].node] = &sim->check->starts[i];
    for (size_t i = 1; i < 5; i++)
        assert_true(of[i]->started_ms >= of[i < 3 ? 0 : 1]->ended_ms + 30000 &&
                    (i < 3 || of[i]->started_ms >= of[2]->ended_ms + 30000));
    assert_true(of[2]->started_ms < of[1]->ended_ms && of[4]->started_ms < of[3]->ended_ms);
    assert_fanout(sim, LEDGER_OK, "5 of 5 nodes ok");
}

static void rollout_runs_canary_and_then_batches(void **state)
{
    (void)state;
    struct sim *sim = begin(5, (struct sim_job){.parts = ROLLING, .work = {"for=10000"}});
    scenario_until(sim, "2026-09-22 10:02:35");
    assert_rolled(sim);
    scenario_end(sim);
}

static void rollout_survives_owner_restart_at_any_time(void **state)
{
    (void)state;
    for (uint64_t after_ms = 0; after_ms < 92000; after_ms += after_ms < 40 ? 8 : 9973) {
        struct sim *sim = begin(5, (struct sim_job){.parts = ROLLING, .work = {"for=10000"}});
        scenario_until(sim, "2026-09-22 10:01:00");
        sim_run(sim, after_ms);
        sim_node_kill_network(scenario_owner(sim, "work"));
        scenario_until(sim, "2026-09-22 10:04:00");
        assert_rolled(sim);
        scenario_end(sim);
    }
}

static void rollout_survives_owner_death(void **state)
{
    (void)state;
    struct sim *sim =
        begin(4, (struct sim_job){.parts = {.kind = SPREAD_ROLLING, .wait_ms = 60000, .failed_percent = 25}});
    struct sim_node *owner = scenario_owner(sim, "work");
    assert_true(owner->index < 3);
    scenario_until(sim, "2026-09-22 10:01:20");
    sim_run(sim, MINUTES(owner->index));
    sim_node_power_cut(owner);
    scenario_until(sim, "2026-09-22 10:06:00");
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(starts_on(sim, i), 1);
    assert_fanout(sim, LEDGER_OK, "4 of 4 nodes ok");
    scenario_end(sim);
}

static void old_tasks_are_not_repeated_after_fleet_power_cut(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = {.kind = SPREAD_ROLLING, .wait_ms = HOURS(2)}});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "noise", .every_ms = 15000});
    scenario_until(sim, "2026-09-22 13:50:00");
    for (size_t i = 0; i < 3; i++)
        sim_node_power_cut(sim->nodes[i]);
    for (size_t i = 0; i < 3; i++)
        sim_node_switch_on(sim->nodes[i]);
    scenario_until(sim, "2026-09-22 14:00:00");
    assert_int_equal(scenario_starts(sim, "work"), 2);
    scenario_until(sim, "2026-09-22 14:02:00");
    assert_int_equal(scenario_starts(sim, "work"), 3);
    assert_fanout(sim, LEDGER_OK, "3 of 3 nodes ok");
    scenario_end(sim);
}

static void failed_canary_stops_rollout_until_resumed_on_new_owner(void **state)
{
    (void)state;
    struct spread parts = ROLLING;
    parts.failed_percent = 100;
    struct sim *sim = begin(5, (struct sim_job){.parts = parts, .work = {"fails=1"}});
    scenario_until(sim, "2026-09-22 10:30:00");
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_fanout(sim, LEDGER_FAILED,
                  "1 of 5 nodes failed, 4 did not finish; stopped: continue with `katydid resume work`");
    struct sim_node *owner = scenario_owner(sim, "work");
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(owner);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    scenario_resume(sim->nodes[0], "work");
    sim_run(sim, MINUTES(3));
    assert_int_equal(starts_on(sim, 0), 2);
    assert_int_equal(scenario_starts(sim, "work"), 6);
    assert_fanout(sim, LEDGER_FAILED, "4 of 5 nodes failed");
    scenario_end(sim);
}

static void rollout_stops_at_failure_limit_and_resume_retries(void **state)
{
    (void)state;
    struct sim *sim = begin(
        5, (struct sim_job){.parts = {.kind = SPREAD_ROLLING, .batch_percent = 40, .failed_percent = 40},
                            .work = {"exit=1"}});
    scenario_until(sim, "2026-09-22 10:05:00");
    assert_int_equal(scenario_starts(sim, "work"), 4);
    struct sim_job mended = sim_jobs_find(sim, "work")->job;
    mended.work[0] = NULL;
    scenario_define(sim->nodes[0], &mended);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "work"), 4);
    scenario_resume(sim->nodes[0], "work");
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "work"), 9);
    assert_fanout(sim, LEDGER_OK, "5 of 5 nodes ok");
    scenario_end(sim);
}

static void next_due_time_replaces_stopped_rollout(void **state)
{
    (void)state;
    struct sim *sim =
        begin(3, (struct sim_job){.every_ms = MINUTES(1), .parts = ROLLING, .work = {"exit=1"}});
    scenario_until(sim, "2026-09-22 10:03:10");
    scenario_resume(sim->nodes[0], "work");
    scenario_until(sim, "2026-09-22 10:03:50");
    assert_int_equal(starts_on(sim, 0), 4);
    assert_int_equal(sim_check_last_start(sim, "work")->due_ms, scenario_time("2026-09-22 10:03:00"));
    scenario_all(sim->nodes[1], "work", LEDGER_FAILED);
    scenario_end(sim);
}

// Each side of a partition started a rollout, and both continue after it heals (seed 1340000554).
static void two_rollouts_do_not_overlap_on_one_node(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){.every_ms = HOURS(24),
                                                .max_parallel = 1,
                                                .parts = {.kind = SPREAD_ROLLING},
                                                .work = {"for=100000"}});
    scenario_partition(sim, 1, 2);
    for (size_t i = 0; i < 2; i++) {
        sim_run(sim, SECONDS(30));
        scenario_run_now(sim->nodes[i], "work");
    }
    sim_run(sim, SECONDS(5));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(6));
    assert_int_equal(scenario_starts(sim, "work"), 4);
    assert_fanout(sim, LEDGER_OK, "2 of 2 nodes ok");
    scenario_end(sim);
}

// The canary was declared lost although it had succeeded (seed 1340000850).
static void stopped_rollout_stays_failed_unless_completed(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = ROLLING, .work = {"for=30000"}});
    assert_true(scenario_owner(sim, "work")->index > 0);
    scenario_until(sim, "2026-09-22 10:01:05");
    sim_node_stop(sim->nodes[0]);
    scenario_until(sim, "2026-09-22 10:01:30");
    sim_node_continue(sim->nodes[0]);
    scenario_until(sim, "2026-09-22 10:02:00");
    scenario_cancel(sim->nodes[0], "work");
    sim_run(sim, SECONDS(5));
    assert_fanout(sim, LEDGER_FAILED, "2 of 3 nodes did not finish; cancelled");
    scenario_end(sim);
}

static void offline_node_comes_last_and_is_not_the_canary(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = ROLLING});
    sim_node_power_cut(sim->nodes[0]);
    scenario_until(sim, "2026-09-22 10:01:10");
    assert_int_equal(starts_on(sim, 1), 1);
    scenario_until(sim, "2026-09-22 10:03:00");
    assert_int_equal(starts_on(sim, 2), 1);
    assert_fanout(sim, LEDGER_MISSED,
                  "2 of 3 nodes ok; waiting for n1 to come online until 2026-10-22T10:01:00.000Z");
    scenario_end(sim);
}

static void pause_holds_rollout_and_cancel_ends_it(void **state)
{
    (void)state;
    struct sim *sim = begin(5, (struct sim_job){.parts = ROLLING});
    scenario_until(sim, "2026-09-22 10:01:10");
    scenario_pause(sim->nodes[0], "work");
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    scenario_resume(sim->nodes[0], "work");
    sim_run(sim, SECONDS(10));
    scenario_cancel(sim->nodes[0], "work");
    sim_run(sim, MINUTES(5));
    assert_fanout(sim, LEDGER_CANCELLED, "2 of 5 nodes did not finish; cancelled");
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shards_spread_evenly_and_run_is_ok_when_all_are),
        cmocka_unit_test(shard_of_any_dead_node_runs_elsewhere),
        cmocka_unit_test(shards_are_retried_but_fanout_run_is_not),
        cmocka_unit_test(downstream_job_runs_once_after_all_shards),
        cmocka_unit_test(job_is_busy_while_tasks_run),
        cmocka_unit_test(run_on_n_nodes_reports_shortfall),
        cmocka_unit_test(cancel_ends_all_tasks),
        cmocka_unit_test(tasks_are_retried_after_the_schedule_is_replaced),
        cmocka_unit_test(restored_node_runs_its_task),
        cmocka_unit_test(rollout_runs_canary_and_then_batches),
        cmocka_unit_test(rollout_survives_owner_restart_at_any_time),
        cmocka_unit_test(rollout_survives_owner_death),
        cmocka_unit_test(old_tasks_are_not_repeated_after_fleet_power_cut),
        cmocka_unit_test(failed_canary_stops_rollout_until_resumed_on_new_owner),
        cmocka_unit_test(rollout_stops_at_failure_limit_and_resume_retries),
        cmocka_unit_test(next_due_time_replaces_stopped_rollout),
        cmocka_unit_test(two_rollouts_do_not_overlap_on_one_node),
        cmocka_unit_test(stopped_rollout_stays_failed_unless_completed),
        cmocka_unit_test(offline_node_comes_last_and_is_not_the_canary),
        cmocka_unit_test(pause_holds_rollout_and_cancel_ends_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
