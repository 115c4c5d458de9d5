// scenario_overdue_runs.c - `status` calls a job overdue when its grace has passed, despite restarts and
// later runs, and not if nothing is owed (docs/reference/health-rules.md).
#include "tests/sim/scenarios/jobs/staged_runs.h"
#include "tests/sim/world/sim_host.h"

static const char *const BRANCHES[] = {"main/left", "main/right"};
static const struct definition_trigger AFTER_BRANCHES = {
    .kind = DEFINITION_AFTER, .jobs = BRANCHES, .job_count = 2, .all = true};

// The branches are work-left and work-step-right. A failure of `step` is no excuse.
static void pause_further_upstream_excuses_a_join(void **state)
{
    (void)state;
    static const char *const STEP[] = {"main/step"};
    static const struct definition_trigger AFTER_STEP = {
        .kind = DEFINITION_AFTER, .jobs = STEP, .job_count = 1};
    for (int is_paused = 0; is_paused < 2; is_paused++) {
        struct sim *sim = staged_begin(1);
        staged_define_minutely(sim, 1, (struct sim_job){0});
        staged_define(sim, (struct sim_job){.name = "left", .waits = &AFTER_WORK});
        staged_define(sim, (struct sim_job){.name = "step", .waits = &AFTER_WORK, .work = {"exit=1"}});
        staged_define(sim, (struct sim_job){.name = "right", .waits = &AFTER_STEP});
        staged_define(
            sim, (struct sim_job){.name = "join", .waits = &AFTER_BRANCHES, .expect_within_ms = SECONDS(30)});
        if (is_paused)
            scenario_pause(sim->nodes[0], "step");
        scenario_until(sim, "2026-09-22 10:03:00");
        assert_int_equal(scenario_starts(sim, "left"), 1);
        assert_int_equal(staged_has_finding(sim->nodes[0], "join", REASON_OVERDUE_JOIN), !is_paused);
        scenario_end(sim);
    }
}

static void join_that_was_not_reached_has_no_default_deadline(void **state)
{
    (void)state;
    struct sim *sim = staged_begin(1);
    staged_define_minutely(sim, 1, (struct sim_job){0});
    staged_define(sim, (struct sim_job){.name = "left", .waits = &AFTER_WORK});
    staged_define(sim, (struct sim_job){.name = "right", .waits = &AFTER_WORK, .work = {"exit=1"}});
    staged_define(sim, (struct sim_job){.name = "join", .waits = &AFTER_BRANCHES});
    sim_run(sim, HOURS(27));
    assert_false(staged_has_finding(sim->nodes[0], "join", REASON_OVERDUE_JOIN));
    scenario_end(sim);
}

// A file changes on n2. n1 gets the result of `left` too, but will never have a task of `right`.
static void join_after_a_file_change_is_owed_only_on_that_node(void **state)
{
    (void)state;
    const enum definition_spread all = DEFINITION_SPREAD_ALL;
    for (int fails = 0; fails < 2; fails++) {
        struct sim *sim = staged_begin(2);
        staged_define(sim, (struct sim_job){.name = "work", .waits = &ON_FILE, .spread = all});
        staged_define(sim, (struct sim_job){.name = "left", .waits = &AFTER_WORK});
        staged_define(sim, (struct sim_job){.name = "right",
                                            .waits = &AFTER_WORK,
                                            .spread = all,
                                            .work = {fails ? "exit=1" : "exit=0"}});
        staged_define(sim, (struct sim_job){.name = "join",
                                            .waits = &AFTER_BRANCHES,
                                            .spread = all,
                                            .expect_within_ms = SECONDS(30)});
        sim_host_offer_files(&sim->nodes[1]->runner, "work", &(struct hash){{1}}, FRAME_BATCH_WAITING);
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "join"), !fails);
        assert_int_equal(staged_has_finding(sim->nodes[0], "join", REASON_OVERDUE_JOIN), fails);
        scenario_end(sim);
    }
}

// The task hangs on each of four nodes in turn. One is no replica, and does not learn of the later success.
static void later_success_does_not_hide_a_hung_task(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct sim *sim = staged_begin(4);
        staged_define_minutely(sim, 2,
                               (struct sim_job){.parts = {.kind = SPREAD_NODES, .count = 4},
                                                .busy = DEFINITION_BUSY_ALLOW,
                                                .expect_within_ms = SECONDS(45)});
        staged_next_command(sim->nodes[i], (struct sim_work){.for_ms = HOURS(1)});
        scenario_until(sim, "2026-09-22 10:02:15");
        assert_int_equal(staged_history(sim->nodes[0], "work").runs[0].status, LEDGER_OK);
        for (size_t k = 0; k < sim->node_count; k++)
            assert_true(staged_has_finding(sim->nodes[k], "work", REASON_OVERDUE_RUNNING));
        scenario_end(sim);
    }
}

static void shutdown_does_not_restart_the_grace_of_a_task(void **state)
{
    (void)state;
    struct sim *sim = staged_begin(3);
    staged_define_minutely(sim, 1,
                           (struct sim_job){.spread = DEFINITION_SPREAD_ALL,
                                            .work = {"for=600000", "slow-node=3"},
                                            .expect_within_ms = MINUTES(2)});
    scenario_until(sim, "2026-09-22 10:02:00");
    sim_node_shut_down(sim->nodes[2]);
    scenario_until(sim, "2026-09-22 10:02:45");
    assert_false(staged_has_finding(sim->nodes[0], "work", REASON_OVERDUE));
    scenario_until(sim, "2026-09-22 10:03:15");
    assert_true(staged_has_finding(sim->nodes[0], "work", REASON_OVERDUE_NODE_OFFLINE));
    scenario_end(sim);
}

// The run of 10:02 waits for that of 10:01, with the default grace of 10 minutes. The restart of the network
// process makes the node take the job over again.
static void takeover_does_not_restart_the_grace_of_a_queued_run(void **state)
{
    (void)state;
    struct sim *sim = staged_begin(1);
    staged_define_minutely(sim, 2,
                           (struct sim_job){.work = {"for=3600000"},
                                            .busy = DEFINITION_BUSY_QUEUE,
                                            .catch_up_within_ms = HOURS(1)});
    scenario_until(sim, "2026-09-22 10:08:00");
    sim_node_kill_network(sim->nodes[0]);
    scenario_until(sim, "2026-09-22 10:11:30");
    assert_false(staged_has_finding(sim->nodes[0], "work", REASON_OVERDUE));
    scenario_until(sim, "2026-09-22 10:12:30");
    assert_true(staged_has_finding(sim->nodes[0], "work", REASON_OVERDUE_PREVIOUS_RUN));
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pause_further_upstream_excuses_a_join),
        cmocka_unit_test(join_that_was_not_reached_has_no_default_deadline),
        cmocka_unit_test(join_after_a_file_change_is_owed_only_on_that_node),
        cmocka_unit_test(later_success_does_not_hide_a_hung_task),
        cmocka_unit_test(shutdown_does_not_restart_the_grace_of_a_task),
        cmocka_unit_test(takeover_does_not_restart_the_grace_of_a_queued_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
