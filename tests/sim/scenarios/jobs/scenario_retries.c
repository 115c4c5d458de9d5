// scenario_retries.c - a pending retry survives a process restart, a power cut and a change of owner.
#include "tests/sim/world/scenario.h"

#include <string.h>

// Due at 10:01:00 and then hourly. Each attempt fails after one second, and retries wait one minute.
static const struct sim_job flaky = {.name = "flaky",
                                     .every_ms = HOURS(1),
                                     .anchor_ms = 60000,
                                     .retry_times = 2,
                                     .retry_delay_ms = 60000,
                                     .work = {"for=1000", "exit=1"}};

static void expect_attempts(struct sim *sim, size_t count)
{
    assert_int_equal(scenario_starts(sim, "flaky"), count);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(sim->check->starts[i].attempt, i + 1);
    assert_int_equal(sim->check->duplicate_count, 0);
}

static void expect_delay(const struct sim *sim, size_t attempt, uint64_t from_ms, uint64_t to_ms)
{
    const struct sim_start *before = &sim->check->starts[attempt - 2], *start = before + 1;
    assert_in_range(start->started_wall_ms - before->ended_wall_ms, from_ms, to_ms);
}

static void a_waiting_attempt_outlives_the_network_process(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &flaky);
    scenario_until(sim, "2026-09-22 10:01:30");
    expect_attempts(sim, 1);
    sim_node_kill_network(node);
    scenario_until(sim, "2026-09-22 10:10:00");
    expect_attempts(sim, 3);
    expect_delay(sim, 2, 60000, 60100);
    expect_delay(sim, 3, 60000, 60100);
    scenario_all(node, "flaky", LEDGER_FAILED);
    scenario_end(sim);
}

static void a_waiting_attempt_outlives_a_power_cut(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &flaky);
    scenario_until(sim, "2026-09-22 10:01:20");
    sim_node_power_cut(node);
    sim_run(sim, SECONDS(10));
    sim_node_switch_on(node);
    scenario_until(sim, "2026-09-22 10:10:00");
    expect_attempts(sim, 3);
    expect_delay(sim, 2, 60000, 60100);
    scenario_end(sim);
}

static void a_wait_of_three_hours_is_not_forgotten(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job patient = flaky;
    patient.every_ms = HOURS(24);
    patient.anchor_ms = (int64_t)HOURS(10) + 60000;
    patient.retry_delay_ms = HOURS(3);
    patient.catch_up_within_ms = HOURS(12);
    const struct sim_job busy = {.name = "busy", .every_ms = SECONDS(60), .work = {"for=10"}};
    scenario_define(node, &patient);
    scenario_until(sim, "2026-09-22 10:02:00");
    // This job's records push the older ones out of memory and out of the startup load
    scenario_define(node, &busy);
    scenario_until(sim, "2026-09-22 12:50:00");
    sim_node_kill(node);
    sim_node_start(node);
    scenario_until(sim, "2026-09-22 13:05:00");
    assert_int_equal(scenario_starts(sim, "flaky"), 2);
    assert_int_equal(sim_check_last_start(sim, "flaky")->attempt, 2);
    assert_in_range(sim_check_last_start(sim, "flaky")->started_wall_ms, scenario_time("2026-09-22 13:01:01"),
                    scenario_time("2026-09-22 13:01:02"));
    scenario_end(sim);
}

static void next_owner_runs_pending_retry(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &flaky);
        scenario_until(sim, "2026-09-22 10:01:20");
        struct sim_node *owner = scenario_owner(sim, "flaky");
        assert_non_null(owner);
        sim_node_power_cut(owner);
        scenario_until(sim, "2026-09-22 10:10:00");
        expect_attempts(sim, 3);
        expect_delay(sim, 2, 60000, 60100);
        assert_int_not_equal(sim->check->starts[1].node, owner->index);
        scenario_all(scenario_other(sim, owner), "flaky", LEDGER_FAILED);
        scenario_end(sim);
    }
}

static void pending_retry_moves_with_drain(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(11, 3, "2026-09-22 10:00:00");
    const struct control_request request = {.kind = CONTROL_DRAIN};
    scenario_define(sim->nodes[0], &flaky);
    scenario_until(sim, "2026-09-22 10:01:20");
    struct sim_node *owner = scenario_owner(sim, "flaky");
    assert_non_null(owner);
    sim_answer_free(sim_client_request(sim, owner, &request));
    scenario_until(sim, "2026-09-22 10:10:00");
    expect_attempts(sim, 3);
    expect_delay(sim, 2, 60000, 60100);
    assert_int_not_equal(sim->check->starts[1].node, owner->index);
    scenario_end(sim);
}

static void cancel_while_owner_is_dead_stops_pending_retry(void **state)
{
    (void)state;
    for (uint64_t seed = 21; seed <= 24; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &flaky);
        scenario_until(sim, "2026-09-22 10:01:20");
        struct sim_node *owner = scenario_owner(sim, "flaky");
        assert_non_null(owner);
        sim_node_power_cut(owner);
        sim_run(sim, SECONDS(1));
        scenario_cancel(scenario_other(sim, owner), "flaky");
        scenario_until(sim, "2026-09-22 10:10:00");
        expect_attempts(sim, 1);
        sim_node_switch_on(owner);
        scenario_until(sim, "2026-09-22 10:20:00");
        expect_attempts(sim, 1);
        scenario_all(owner, "flaky", LEDGER_FAILED);
        scenario_end(sim);
    }
}

static void cancelled_retry_stays_cancelled_after_restart(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(31, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &flaky);
    scenario_until(sim, "2026-09-22 10:01:20");
    scenario_cancel(node, "flaky");
    sim_run(sim, SECONDS(5));
    sim_node_kill_network(node);
    scenario_until(sim, "2026-09-22 10:20:00");
    expect_attempts(sim, 1);
    scenario_end(sim);
}

static void a_run_lost_in_a_power_cut_is_run_again(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(41, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job slow = {
        .name = "slow", .every_ms = HOURS(1), .anchor_ms = 60000, .work = {"for=30000"}};
    scenario_define(node, &slow);
    scenario_until(sim, "2026-09-22 10:01:10");
    sim_node_power_cut(node);
    sim_run(sim, SECONDS(5));
    sim_node_switch_on(node);
    scenario_until(sim, "2026-09-22 10:05:00");
    assert_int_equal(scenario_starts(sim, "slow"), 2);
    scenario_all(node, "slow", LEDGER_OK);
    scenario_end(sim);
}

// The agent is killed before the claim of attempt 2 is stored, so only the runner knows of it (seed 7000011).
static void attempt_with_unstored_claim_is_not_repeated(void **state)
{
    (void)state;
    struct sim_job hasty = flaky;
    hasty.retry_delay_ms = 0;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct sim *sim = scenario_begin(seed, 1, "2026-09-22 10:00:20");
        struct sim_node *node = sim->nodes[0];
        scenario_define(node, &hasty);
        scenario_until(sim, "2026-09-22 10:01:00");
        for (uint64_t ms = 0; ms < SECONDS(5) && scenario_starts(sim, "flaky") < 2; ms++)
            sim_run(sim, 1);
        expect_attempts(sim, 2);
        sim_run(sim, seed);
        sim_node_kill(node);
        sim_run(sim, 500);
        sim_node_start(node);
        sim_run(sim, MINUTES(2));
        expect_attempts(sim, 3);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_waiting_attempt_outlives_the_network_process),
        cmocka_unit_test(a_waiting_attempt_outlives_a_power_cut),
        cmocka_unit_test(a_wait_of_three_hours_is_not_forgotten),
        cmocka_unit_test(next_owner_runs_pending_retry),
        cmocka_unit_test(pending_retry_moves_with_drain),
        cmocka_unit_test(cancel_while_owner_is_dead_stops_pending_retry),
        cmocka_unit_test(cancelled_retry_stays_cancelled_after_restart),
        cmocka_unit_test(a_run_lost_in_a_power_cut_is_run_again),
        cmocka_unit_test(attempt_with_unstored_claim_is_not_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
