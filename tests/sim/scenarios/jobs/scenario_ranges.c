// scenario_ranges.c - jobs due every second batch their records, yet every due time gets an outcome despite
// crashes.
#include "tests/sim/world/scenario.h"

#include <string.h>

static const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=50"}};

enum { CLAIMS = 64, RESULTS = 66, SKIP_RECORDS = 67 };

static size_t records(struct sim_node *node, int kind)
{
    sqlite3_stmt *statement;
    int result = sqlite3_prepare_v2(node->disk.database.connection,
                                    "SELECT COUNT(*) FROM ledger WHERE kind = ?1", -1, &statement, NULL);
    assert_int_equal(result, SQLITE_OK);
    sqlite3_bind_int(statement, 1, kind);
    assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
    size_t count = (size_t)sqlite3_column_int64(statement, 0);
    sqlite3_finalize(statement);
    return count;
}

static bool succeeded_before(const struct sim *sim, size_t start)
{
    const struct sim_start *later = &sim->check->starts[start];
    for (size_t i = 0; i < start; i++) {
        const struct sim_start *earlier = &sim->check->starts[i];
        if (hash_equal(&earlier->occurrence, &later->occurrence) && earlier->status == LEDGER_OK &&
            earlier->ended_ms <= later->started_ms)
            return true;
    }
    return false;
}

// Asserts that no successful run was started again and that every node reports it.
static void expect_no_end_was_lost(struct sim *sim)
{
    for (size_t i = 0; i < sim->check->start_count; i++)
        assert_false(succeeded_before(sim, i));
    for (size_t i = 0; i < sim->node_count; i++) {
        struct sim_node *node = sim->nodes[i];
        if (!sim_node_is_up(node))
            continue;
        struct sim_outcomes outcomes =
            sim_outcomes_check(sim, node, "tick", sim_node_wall_ms(node) - (int64_t)SECONDS(5));
        for (size_t k = 0; k < sim->check->start_count; k++)
            for (size_t due = 0; due < outcomes.count; due++)
                if (outcomes.items[due].due_ms == sim->check->starts[k].due_ms &&
                    sim->check->starts[k].status == LEDGER_OK)
                    assert_int_equal(outcomes.items[due].status, LEDGER_OK);
        sim_outcomes_deinit(&outcomes);
    }
}

static void an_hour_of_seconds_is_360_results(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, HOURS(1));
    for (size_t i = 0; i < 3; i++) {
        assert_in_range(records(sim->nodes[i], RESULTS), 327, 375); // each record has ten or eleven results
        assert_in_range(records(sim->nodes[i], CLAIMS), 350, 375);
        assert_int_equal(records(sim->nodes[i], SKIP_RECORDS), 0);
        scenario_all(sim->nodes[i], "tick", LEDGER_OK);
    }
    assert_int_equal(sim->check->duplicate_count, 0);
    assert_true(scenario_outcomes_equal(sim, "tick"));
    scenario_end(sim);
}

static void results_survive_death_within_claim_block(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(30) + sim_random(sim, 10000));
        struct sim_node *owner = scenario_owner(sim, "tick");
        assert_non_null(owner);
        if (seed % 2)
            sim_node_power_cut(owner);
        else
            sim_node_kill(owner);
        sim_run(sim, SECONDS(40));
        expect_no_end_was_lost(sim);
        if (seed % 2)
            sim_node_switch_on(owner);
        else
            sim_node_start(owner);
        sim_run(sim, SECONDS(40));
        expect_no_end_was_lost(sim);
        assert_true(scenario_outcomes_equal(sim, "tick"));
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_end(sim);
    }
}

// Kills a single node repeatedly. No peer can supply the results that it had buffered.
static void killed_again_and_again(uint64_t seed, bool both)
{
    struct sim *sim = scenario_begin(seed, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &tick);
    for (int round = 0; round < 20; round++) {
        sim_run(sim, SECONDS(5) + sim_random(sim, 10000));
        if (both) {
            sim_node_kill(node);
            sim_run(sim, sim_random(sim, 500));
            sim_node_start(node);
        } else {
            sim_node_kill_network(node);
        }
    }
    sim_run(sim, SECONDS(30));
    expect_no_end_was_lost(sim);
    assert_int_equal(sim->check->duplicate_count, 0);
    scenario_end(sim);
}

static void buffered_results_survive_network_process_kill(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 5; seed++)
        killed_again_and_again(seed, false);
}

static void buffered_results_survive_agent_kill(void **state)
{
    (void)state;
    for (uint64_t seed = 11; seed <= 15; seed++)
        killed_again_and_again(seed, true);
}

static bool has_owner(struct sim *sim, void *context)
{
    (void)context;
    return scenario_owner(sim, "tick");
}

static void buffered_results_survive_owner_change(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &tick);
    for (int round = 0; round < 10; round++) {
        sim_run(sim, SECONDS(20) + sim_random(sim, 10000));
        scenario_wait(sim, has_owner, NULL, 500); // the job may be changing owner right now
        sim_node_kill_network(scenario_owner(sim, "tick"));
    }
    sim_run(sim, SECONDS(30));
    expect_no_end_was_lost(sim);
    assert_int_equal(sim->check->duplicate_count, 0);
    assert_true(scenario_outcomes_equal(sim, "tick"));
    scenario_end(sim);
}

static void skipped_due_times_are_reported_as_ranges(void **state)
{
    (void)state;
    const struct sim_job slow = {.name = "slow", .every_ms = SECONDS(1), .work = {"for=59500"}};
    struct sim *sim = scenario_begin(3, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &slow);
    sim_run(sim, MINUTES(10));
    assert_in_range(records(node, SKIP_RECORDS), 50, 72);
    assert_in_range(scenario_count(node, "slow", LEDGER_SKIPPED), 585, 595);
    scenario_end(sim);
}

static void pause_is_at_most_two_ranges(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(33));
    scenario_pause(sim->nodes[1], "tick");
    sim_run(sim, MINUTES(5));
    scenario_resume(sim->nodes[2], "tick");
    sim_run(sim, SECONDS(33));
    for (size_t i = 0; i < 3; i++) {
        assert_in_range(records(sim->nodes[i], SKIP_RECORDS), 1, 3);
        assert_in_range(scenario_count(sim->nodes[i], "tick", LEDGER_SKIPPED), 295, 303);
    }
    scenario_end(sim);
}

// The machine reboots before it is declared dead. Its disk has the claim, but only its replica has the
// result.
static void result_sent_before_power_cut_overrides_lost(void **state)
{
    (void)state;
    for (uint64_t seed = 100; seed < 140; seed++) {
        struct sim *sim = scenario_begin(seed, 2, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(10) + sim_random(sim, 10000));
        struct sim_node *owner = scenario_owner(sim, "tick");
        size_t before = scenario_starts(sim, "tick");
        while (scenario_starts(sim, "tick") == before)
            sim_run(sim, 1);
        sim_run(sim, 150); // the run ended 100 ms ago
        sim_node_power_cut(owner);
        sim_run(sim, 300);
        sim_node_switch_on(owner);
        sim_run(sim, SECONDS(15));
        expect_no_end_was_lost(sim);
        scenario_end(sim);
    }
}

// No peer had the result and the runner had not synced it, so the checker must accept the second attempt
// (seed 8200058).
static void single_node_reruns_after_power_cut_loses_result(void **state)
{
    (void)state;
    struct sim_job job = tick;
    size_t repeated = 0;
    job.retry_times = 1;
    job.retry_delay_ms = 500; // long enough for `lost` to be stored and acknowledged
    job.busy = DEFINITION_BUSY_QUEUE;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct sim *sim = scenario_begin(seed, 1, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[0];
        sim->check->is_strict = true;
        scenario_define(node, &job);
        scenario_until(sim, "2026-09-22 10:01:10");
        sim_run(sim, sim_between(sim, 100, 500));
        sim_node_power_cut(node);
        sim_run(sim, 300);
        sim_node_switch_on(node);
        sim_run(sim, SECONDS(15));
        for (size_t i = 0; i < sim->check->start_count; i++)
            repeated += succeeded_before(sim, i);
        scenario_end(sim);
    }
    assert_true(repeated > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_hour_of_seconds_is_360_results),
        cmocka_unit_test(results_survive_death_within_claim_block),
        cmocka_unit_test(buffered_results_survive_network_process_kill),
        cmocka_unit_test(buffered_results_survive_agent_kill),
        cmocka_unit_test(buffered_results_survive_owner_change),
        cmocka_unit_test(skipped_due_times_are_reported_as_ranges),
        cmocka_unit_test(pause_is_at_most_two_ranges),
        cmocka_unit_test(result_sent_before_power_cut_overrides_lost),
        cmocka_unit_test(single_node_reruns_after_power_cut_loses_result),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
