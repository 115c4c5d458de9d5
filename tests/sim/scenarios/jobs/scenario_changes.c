// scenario_changes.c - operator actions on one node: pause, resume, edit, delete, manual run and cancel.
#include "tests/sim/world/scenario.h"

#include <string.h>

static const struct sim_job digest = {.name = "digest", .every_ms = SECONDS(60), .work = {"for=2000"}};

static void due_times_during_pause_are_recorded_as_skipped(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &digest);
    scenario_until(sim, "2026-09-22 10:05:30");
    scenario_pause(node, "digest");
    scenario_until(sim, "2026-09-22 10:15:30");
    scenario_resume(node, "digest");
    scenario_until(sim, "2026-09-22 10:20:30");
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 10);
    assert_int_equal(scenario_count(node, "digest", LEDGER_OK), 10);
    assert_int_equal(scenario_starts(sim, "digest"), 10);
    scenario_end(sim);
}

static void a_pause_after_the_claim_still_stops_the_start(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &digest);
    scenario_until(sim, "2026-09-22 10:04:59"); // 10:05 is already claimed
    scenario_pause(node, "digest");
    scenario_until(sim, "2026-09-22 10:06:30");
    scenario_resume(node, "digest");
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 2);
    assert_int_equal(scenario_starts(sim, "digest"), 6);
    scenario_end(sim);
}

static void two_pauses_need_two_resumes(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &digest);
    struct hash first = scenario_pause(node, "digest");
    scenario_pause(node, "digest");
    assert_int_equal(sim_client_put(sim, node, sim_job_resume(sim, "digest", &first)), SIM_PUT_ADDED);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "digest"), 0);
    scenario_resume(node, "digest");
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "digest"), 5);
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 5);
    scenario_end(sim);
}

static void editing_the_command_fires_nothing_again(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = digest;
    scenario_define(node, &job);
    for (int i = 0; i < 20; i++) {
        sim_run(sim, SECONDS(33)); // some edits fall between claim and start
        job.work[0] = i % 2 ? "for=1000" : "for=3000";
        scenario_define(node, &job);
    }
    sim_run(sim, MINUTES(1));
    scenario_all(node, "digest", LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "digest"), scenario_due_count(node, "digest"));
    assert_int_equal(sim_jobs_find(sim, "digest")->schedule_version, 1);
    scenario_end(sim);
}

static void a_new_schedule_counts_from_when_it_was_signed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = digest;
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:10:59"); // 10:11 is already claimed under the old schedule
    job.every_ms = SECONDS(45);
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:30:07");
    job.every_ms = SECONDS(60);
    job.anchor_ms = 13000;
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:45:00");
    scenario_all(node, "digest", LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "digest"), scenario_due_count(node, "digest"));
    scenario_end(sim);
}

static void recreated_job_gets_new_incarnation(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &digest);
    scenario_until(sim, "2026-09-22 10:05:59"); // 10:06 is already claimed
    scenario_delete(node, "digest");
    scenario_until(sim, "2026-09-22 10:10:30");
    assert_int_equal(scenario_starts(sim, "digest"), 5);
    scenario_define(node, &digest);
    scenario_until(sim, "2026-09-22 10:15:30");
    assert_int_equal(scenario_starts(sim, "digest"), 10);
    assert_int_equal(sim_jobs_find(sim, "digest")->incarnation, 3);
    scenario_all(node, "digest", LEDGER_OK);
    scenario_end(sim);
}

// The node learns only of the second deletion, and has missed due times from before the first.
static void node_offline_during_two_deletions_reports_missed_runs(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(12, 3, "2026-09-22 10:00:10");
    struct sim_node *there = sim->nodes[0], *away = sim->nodes[2];
    const struct sim_job job = {
        .name = "each", .every_ms = SECONDS(20), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    scenario_define(there, &job);
    sim_run(sim, MINUTES(1));
    sim_node_kill(away);
    sim_run(sim, MINUTES(1));
    for (int i = 0; i < 2; i++) {
        scenario_delete(there, "each");
        scenario_define(there, &job);
    }
    sim_run(sim, SECONDS(30));
    sim_node_start(away);
    sim_run(sim, MINUTES(5)); // the node had claimed one of these due times
    assert_int_equal(scenario_count(away, "each", LEDGER_MISSED), 4);
    scenario_end(sim);
}

static void deleting_while_it_runs_lets_the_run_end(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(7, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job slow = {.name = "slow", .every_ms = SECONDS(60), .work = {"for=40000", "say=2000"}};
    scenario_define(node, &slow);
    scenario_until(sim, "2026-09-22 10:02:10");
    scenario_delete(node, "slow");
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "slow"), 2);
    assert_int_equal(sim_check_last_start(sim, "slow")->status, LEDGER_OK);
    assert_true(sim_check_last_start(sim, "slow")->is_acknowledged);
    scenario_end(sim);
}

static void a_job_deleted_while_paused_leaves_no_gap(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &digest);
    scenario_until(sim, "2026-09-22 10:03:30");
    scenario_pause(node, "digest");
    scenario_until(sim, "2026-09-22 10:06:30");
    scenario_delete(node, "digest");
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 3);
    scenario_end(sim);
}

static void a_schedule_changed_while_paused_leaves_no_gap(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(9, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = digest;
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:03:30");
    scenario_pause(node, "digest");
    scenario_until(sim, "2026-09-22 10:06:30");
    job.every_ms = SECONDS(30);
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:08:15");
    scenario_resume(node, "digest");
    scenario_until(sim, "2026-09-22 10:10:15");
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 3 + 3);
    assert_int_equal(scenario_starts(sim, "digest"), 3 + 4);
    scenario_end(sim);
}

static void manual_run_starts_immediately_and_once(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job rare = {.name = "rare", .every_ms = HOURS(24), .anchor_ms = 1};
    scenario_define(node, &rare);
    scenario_run_now(node, "rare");
    sim_run(sim, SECONDS(5));
    assert_int_equal(scenario_starts(sim, "rare"), 1);
    sim_node_kill_network(node);
    sim_run(sim, SECONDS(30));
    sim_node_power_cut(node);
    sim_node_switch_on(node);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "rare"), 1);
    scenario_run_now(node, "rare");
    sim_run(sim, SECONDS(5));
    assert_int_equal(scenario_starts(sim, "rare"), 2);
    scenario_end(sim);
}

static void cancelling_ends_the_run_and_not_the_schedule(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(11, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job slow = {.name = "slow", .every_ms = SECONDS(60), .work = {"for=50000"}};
    scenario_define(node, &slow);
    scenario_until(sim, "2026-09-22 10:01:10");
    scenario_cancel(node, "slow");
    scenario_until(sim, "2026-09-22 10:03:00");
    scenario_until(sim, "2026-09-22 10:03:58");
    assert_int_equal(scenario_count(node, "slow", LEDGER_CANCELLED), 1);
    assert_int_equal(scenario_count(node, "slow", LEDGER_OK), 2);
    scenario_end(sim);
}

static void cancel_kills_run_that_ignores_sigterm(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(12, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job deaf = {.name = "deaf",
                                 .every_ms = HOURS(1),
                                 .anchor_ms = 60000,
                                 .grace_ms = 7000,
                                 .work = {"for=500000", "deaf"}};
    scenario_define(node, &deaf);
    scenario_until(sim, "2026-09-22 10:02:00");
    scenario_cancel(node, "deaf");
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_count(node, "deaf", LEDGER_CANCELLED), 1);
    const struct sim_start *start = sim_check_last_start(sim, "deaf");
    assert_in_range(start->ended_wall_ms - scenario_time("2026-09-22 10:02:00"), 7000, 7100);
    scenario_end(sim);
}

static void cancel_stops_pending_retries(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(13, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "job",
                                .every_ms = HOURS(1),
                                .anchor_ms = 60000,
                                .retry_times = 5,
                                .retry_delay_ms = 30000,
                                .work = {"exit=1"}};
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:01:40"); // two attempts have failed and the third is waiting
    scenario_cancel(node, "job");
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "job"), 2);
    assert_int_equal(scenario_due_count(node, "job"), 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(due_times_during_pause_are_recorded_as_skipped),
        cmocka_unit_test(a_pause_after_the_claim_still_stops_the_start),
        cmocka_unit_test(two_pauses_need_two_resumes),
        cmocka_unit_test(editing_the_command_fires_nothing_again),
        cmocka_unit_test(a_new_schedule_counts_from_when_it_was_signed),
        cmocka_unit_test(recreated_job_gets_new_incarnation),
        cmocka_unit_test(node_offline_during_two_deletions_reports_missed_runs),
        cmocka_unit_test(deleting_while_it_runs_lets_the_run_end),
        cmocka_unit_test(a_job_deleted_while_paused_leaves_no_gap),
        cmocka_unit_test(a_schedule_changed_while_paused_leaves_no_gap),
        cmocka_unit_test(manual_run_starts_immediately_and_once),
        cmocka_unit_test(cancelling_ends_the_run_and_not_the_schedule),
        cmocka_unit_test(cancel_kills_run_that_ignores_sigterm),
        cmocka_unit_test(cancel_stops_pending_retries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
