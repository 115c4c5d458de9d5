// scenario_idle_rounds.c - an idle metered node defers its housekeeping rounds, and its jobs stay punctual.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_report.h"

#include <string.h>

// Starts a fleet with 20 daily jobs whose first node is metered, and leaves it idle until 12:10.
static struct sim *begin_idle(size_t node_count)
{
    struct sim *sim = sim_new(1, node_count, scenario_time("2026-09-22 12:00:00"));
    sim->nodes[0]->profile = PROFILE_METERED;
    for (size_t i = 0; i < node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(30));
    scenario_define_many(sim->nodes[0], 20);
    scenario_until(sim, "2026-09-22 12:10:00");
    return sim;
}

// Runs for ten minutes and returns the node's number of rounds. None may be more than 11 s after the last.
static size_t count_rounds(struct sim_node *node)
{
    size_t count = 0;
    for (int i = 0; i < 600; i++) {
        const uint64_t before_ms = sim_inspect_upkeep(node).next_round_ms;
        sim_run(node->sim, SECONDS(1));
        count += sim_inspect_upkeep(node).next_round_ms != before_ms;
        assert_true(sim_node_now_ms(node) <= sim_inspect_upkeep(node).next_round_ms + SECONDS(10));
    }
    return count;
}

// Runs for `ms` and asserts that the job "work" starts once, within a second of the end of that time.
static void assert_start_after(struct sim *sim, uint64_t ms)
{
    const size_t before = scenario_starts(sim, "work");
    assert_true(ms > SECONDS(1));
    sim_run(sim, ms - SECONDS(1));
    assert_int_equal(scenario_starts(sim, "work"), before);
    sim_run(sim, SECONDS(2));
    assert_int_equal(scenario_starts(sim, "work"), before + 1);
}

static void only_the_metered_node_defers_rounds(void **state)
{
    (void)state;
    struct sim *sim = begin_idle(5);
    assert_in_range(count_rounds(sim->nodes[0]), 54, 150);
    assert_in_range(count_rounds(sim->nodes[1]), 595, 600);
    sim_node_power_cut(sim->nodes[4]);
    sim_run(sim, MINUTES(10));
    assert_in_range(count_rounds(sim->nodes[0]), 54, 150);
    scenario_end(sim);
}

static void due_time_and_retry_are_punctual(void **state)
{
    (void)state;
    for (size_t node_count = 1; node_count <= 5; node_count += 4) {
        struct sim *sim = begin_idle(node_count);
        struct sim_node *node = sim->nodes[0];
        scenario_define(node, &(struct sim_job){.name = "work",
                                                .every_ms = HOURS(1),
                                                .node = node->identity->name,
                                                .retry_times = 1,
                                                .retry_delay_ms = MINUTES(2),
                                                .work = {"for=10", "exit=1"}});
        scenario_until(sim, "2026-09-22 12:59:00");
        assert_start_after(sim, MINUTES(1));
        assert_start_after(sim, MINUTES(2) - SECONDS(1));
        assert_in_range(count_rounds(node), 54, 150);
        scenario_end(sim);
    }
}

static void due_time_just_after_a_pause_is_punctual(void **state)
{
    (void)state;
    struct sim *sim = begin_idle(1);
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &(struct sim_job){.name = "work", .every_ms = MINUTES(1), .work = {"for=10"}});
    int64_t due_ms = scenario_time("2026-09-22 12:10:00");
    for (uint64_t minutes = 2; minutes < 8; minutes++) { // each length ends at another phase of the rounds
        due_ms += (int64_t)MINUTES(minutes);
        assert_int_equal(
            sim_client_put(sim, node, sim_job_pause_until(sim, "work", due_ms - (minutes % 2 ? 1000 : 1))),
            SIM_PUT_ADDED);
        assert_start_after(sim, (uint64_t)(due_ms - sim_node_wall_ms(node)));
    }
    scenario_end(sim);
}

static void paused_job_rests_and_resumes_on_time(void **state)
{
    (void)state;
    struct sim *sim = begin_idle(1);
    struct sim_node *node = sim->nodes[0];
    const int64_t due_ms = scenario_time("2026-09-22 13:00:00");
    scenario_define(node, &(struct sim_job){.name = "work", .every_ms = MINUTES(1), .work = {"for=10"}});
    assert_int_equal(sim_client_put(sim, node, sim_job_pause_until(sim, "work", due_ms - 1000)),
                     SIM_PUT_ADDED);
    scenario_until(sim, "2026-09-22 12:33:30");
    assert_true(sim_inspect_visit_ms(node, "main/work") > sim_node_now_ms(node));
    assert_start_after(sim, (uint64_t)(due_ms - sim_node_wall_ms(node)));
    scenario_end(sim);
}

static void retention_advances_every_minute(void **state)
{
    (void)state;
    struct sim *sim = begin_idle(1);
    for (int i = 0; i < 10; i++) {
        const struct sim_inspect_upkeep before = sim_inspect_upkeep(sim->nodes[0]);
        sim_run(sim, SECONDS(71));
        const struct sim_inspect_upkeep after = sim_inspect_upkeep(sim->nodes[0]);
        assert_string_not_equal(before.next_pruned, after.next_pruned);
    }
    scenario_end(sim);
}

static void starvation_is_detected_and_ends(void **state)
{
    (void)state;
    struct sim *sim = begin_idle(3);
    struct sim_node *node = sim->nodes[0];
    sim_node_starve(node, true);
    sim_run(sim, SECONDS(25));
    assert_int_equal(sim_inspect_node(node).stall, MEMBER_STALL_STARVED);
    assert_false(sim_inspect_upkeep(node).is_idle);
    sim_node_starve(node, false);
    sim_run(sim, SECONDS(35));
    assert_int_equal(sim_inspect_node(node).stall, MEMBER_STALL_NONE);
    sim_run(sim, MINUTES(5));
    assert_in_range(count_rounds(node), 54, 150);
    scenario_end(sim);
}

static void wrong_clock_is_detected(void **state)
{
    (void)state;
    struct sim *sim = begin_idle(3);
    sim_node_step_clock(sim->nodes[0], HOURS(24));
    sim_run(sim, SECONDS(15));
    assert_false(sim_report_status(sim->nodes[0]).is_clock_trusted);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_metered_node_defers_rounds),
        cmocka_unit_test(due_time_and_retry_are_punctual),
        cmocka_unit_test(due_time_just_after_a_pause_is_punctual),
        cmocka_unit_test(paused_job_rests_and_resumes_on_time),
        cmocka_unit_test(retention_advances_every_minute),
        cmocka_unit_test(starvation_is_detected_and_ends),
        cmocka_unit_test(wrong_clock_is_detected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
