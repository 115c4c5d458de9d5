// scenario_intervals.c - interval jobs on nodes with a wrong clock follow fleet time and record no future due
// times.
#include "node/core/fleet/state/clock_trust.h"
#include "tests/sim/world/scenario.h"

#include <stdlib.h>

static const char NOON[] = "2026-09-22 12:00:00";

static const struct sim_job pulse = {
    .name = "pulse", .every_ms = SECONDS(5), .spread = DEFINITION_SPREAD_ALL, .work = {"for=100"}};

enum { ANY_NODE = -1 };

// Asserts that each due time in (from, until], in true time, started exactly once on this node, and on time.
static void assert_started_once(const struct sim *sim, int node, int64_t from_ms, int64_t until_ms)
{
    size_t count = (size_t)((until_ms - from_ms) / 5000);
    size_t *started = base_alloc(count + 1, sizeof *started);
    int64_t first_ms = from_ms / 5000 * 5000 + 5000;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        int64_t at_ms = sim->start_wall_ms + (int64_t)start->started_ms;
        if ((node != ANY_NODE && start->node != (size_t)node) || start->due_ms < first_ms ||
            start->due_ms >= first_ms + (int64_t)count * 5000)
            continue;
        assert_in_range(at_ms - start->due_ms + CLOCK_CORRECT_MS, 0, 7000 + CLOCK_CORRECT_MS);
        started[(start->due_ms - first_ms) / 5000]++;
    }
    for (size_t i = 0; i < count; i++)
        assert_int_equal(started[i], 1);
    free(started);
}

static void assert_past(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_RUN)
        assert_true(reply->is.run.last_due_ms <= sim_wall_ms(context) + 15000);
}

// Asserts that no history row covers a future due time.
static void assert_no_future_rows(struct sim *sim, struct sim_node *node)
{
    scenario_request(node,
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/pulse", .limit = 4000},
                     assert_past, sim);
}

static void set_wrong_and_right_again(uint64_t seed, int64_t by_ms)
{
    struct sim *sim = scenario_begin(seed, 3, NOON);
    scenario_define(sim->nodes[0], &pulse);
    sim_run(sim, MINUTES(3));
    int64_t from_ms = sim_wall_ms(sim) - (int64_t)MINUTES(2);
    sim_node_step_clock(sim->nodes[0], by_ms);
    sim_run(sim, MINUTES(12));
    for (int node = 0; node < 3; node++)
        assert_started_once(sim, node, from_ms, sim_wall_ms(sim) - 10000);
    assert_no_future_rows(sim, sim->nodes[0]);
    sim_node_step_clock(sim->nodes[0], -by_ms);
    sim_run(sim, MINUTES(12));
    for (int node = 0; node < 3; node++)
        assert_started_once(sim, node, from_ms, sim_wall_ms(sim) - 10000);
    assert_int_equal(scenario_count(sim->nodes[0], "pulse", LEDGER_MISSED), 0);
    scenario_end(sim);
}

static void a_clock_set_wrong_shifts_no_interval(void **state)
{
    (void)state;
    set_wrong_and_right_again(121, (int64_t)MINUTES(10));
    set_wrong_and_right_again(122, -(int64_t)MINUTES(10));
}

static void boot_with_wrong_clock(uint64_t seed, int64_t by_ms)
{
    struct sim *sim = scenario_begin(seed, 3, NOON);
    scenario_define(sim->nodes[1], &pulse);
    sim_run(sim, MINUTES(1));
    sim_node_kill(sim->nodes[0]);
    sim_node_step_clock(sim->nodes[0], by_ms);
    sim_run(sim, SECONDS(30));
    sim_node_start(sim->nodes[0]);
    sim_run(sim, SECONDS(10));
    int64_t from_ms = sim_wall_ms(sim);
    sim_run(sim, MINUTES(12));
    assert_started_once(sim, 0, from_ms, sim_wall_ms(sim) - 10000);
    assert_no_future_rows(sim, sim->nodes[0]);
    sim_node_step_clock(sim->nodes[0], -by_ms);
    sim_run(sim, MINUTES(12));
    assert_started_once(sim, 0, from_ms, sim_wall_ms(sim) - 10000);
    scenario_end(sim);
}

static void node_booted_with_wrong_clock_asks_peers_first(void **state)
{
    (void)state;
    boot_with_wrong_clock(123, (int64_t)MINUTES(10));
    boot_with_wrong_clock(124, -(int64_t)MINUTES(10));
}

// The job moves to a node with a correct clock and back again without missing a due time.
static void an_owner_with_a_wrong_clock_hands_over_a_right_cursor(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(125, 3, NOON);
    struct sim_job job = pulse;
    job.spread = DEFINITION_SPREAD_ONE;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(3));
    int64_t from_ms = sim_wall_ms(sim) - (int64_t)MINUTES(2);
    struct sim_node *owner = scenario_owner(sim, "pulse");
    assert_non_null(owner);
    sim_node_step_clock(owner, (int64_t)MINUTES(10));
    sim_run(sim, MINUTES(12));
    struct sim_node *successor = scenario_owner(sim, "pulse");
    assert_true(successor && successor != owner);
    assert_started_once(sim, ANY_NODE, from_ms, sim_wall_ms(sim) - 10000);
    sim_node_step_clock(owner, -(int64_t)MINUTES(10));
    sim_run(sim, MINUTES(5));
    sim_node_kill(successor); // forces another takeover
    sim_node_start(successor);
    sim_run(sim, MINUTES(5));
    assert_started_once(sim, ANY_NODE, from_ms, sim_wall_ms(sim) - 10000);
    scenario_end(sim);
}

static void pinned_job_runs_despite_wrong_clock(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(126, 3, NOON);
    struct sim_job job = pulse;
    job.spread = DEFINITION_SPREAD_ONE;
    job.node = sim->nodes[2]->identity->name;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(3));
    int64_t from_ms = sim_wall_ms(sim) - (int64_t)MINUTES(2);
    sim_node_step_clock(sim->nodes[2], (int64_t)MINUTES(10));
    sim_run(sim, MINUTES(12));
    assert_started_once(sim, 2, from_ms, sim_wall_ms(sim) - 10000);
    sim_node_kill(sim->nodes[1]); // the other nodes restart
    sim_run(sim, SECONDS(3));
    sim_node_start(sim->nodes[1]);
    sim_run(sim, MINUTES(5));
    sim_node_step_clock(sim->nodes[2], -(int64_t)MINUTES(10));
    sim_run(sim, MINUTES(5));
    assert_started_once(sim, 2, from_ms, sim_wall_ms(sim) - 10000);
    scenario_end(sim);
}

static void isolated_node_keeps_its_clock_correction(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(127, 3, NOON);
    scenario_define(sim->nodes[0], &pulse);
    sim_run(sim, MINUTES(3));
    int64_t from_ms = sim_wall_ms(sim) - (int64_t)MINUTES(2);
    sim_node_step_clock(sim->nodes[0], (int64_t)MINUTES(10));
    sim_run(sim, MINUTES(1));
    scenario_partition(sim, 1, 6);
    sim_run(sim, MINUTES(10));
    assert_started_once(sim, 0, from_ms, sim_wall_ms(sim) - 10000);
    sim_net_heal_all(sim);
    sim_node_step_clock(sim->nodes[0], -(int64_t)MINUTES(10));
    sim_run(sim, MINUTES(5));
    assert_started_once(sim, 0, from_ms, sim_wall_ms(sim) - 10000);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_clock_set_wrong_shifts_no_interval),
        cmocka_unit_test(node_booted_with_wrong_clock_asks_peers_first),
        cmocka_unit_test(an_owner_with_a_wrong_clock_hands_over_a_right_cursor),
        cmocka_unit_test(pinned_job_runs_despite_wrong_clock),
        cmocka_unit_test(isolated_node_keeps_its_clock_correction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
