// scenario_stalls.c - nodes that answer probes but cannot work, and what a node's return costs the owners.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include <stdio.h>

enum fault { STARVED, NO_TCP, HUNG_RUNNER, FAULT_COUNT };

static const struct sim_job TICK = {
    .name = "tick", .every_ms = SECONDS(2), .prefer = "n1", .work = {"for=100"}};

static void set_fault(struct sim_node *node, enum fault fault, bool is_on)
{
    if (fault == STARVED)
        sim_node_starve(node, is_on);
    else if (fault == NO_TCP && is_on)
        sim_net_block_tcp(node->sim, node->index);
    else if (fault == NO_TCP)
        sim_net_heal_all(node->sim);
    node->runner.is_hung = is_on && fault == HUNG_RUNNER;
    if (fault == HUNG_RUNNER && !is_on)
        sim_runner_thaw(&node->runner, MINUTES(1));
    sim_check_disturbed(node->sim);
}

struct search {
    enum reason_code code;
    bool is_found;
};

static void search_status(const struct control_reply *reply, void *context)
{
    struct search *search = context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        search->is_found |= reason_find(reply->is.status.problems[i], search->code) != NULL;
}

static bool status_reports(struct sim_node *node, enum reason_code code)
{
    struct search search = {.code = code};
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS}, search_status, &search);
    return search.is_found;
}

static size_t starts_within(struct sim *sim, const char *name, uint64_t within_ms)
{
    size_t before = scenario_starts(sim, name);
    sim_run(sim, within_ms);
    return scenario_starts(sim, name) - before;
}

static uint64_t epoch_of(struct sim *sim, const char *name)
{
    char full[NAME_JOB_SIZE];
    snprintf(full, sizeof full, "main/%s", name);
    struct sim_node *owner = scenario_owner(sim, name);
    assert_non_null(owner);
    return sim_inspect_job(owner, full).epoch.number;
}

static void stalled_owner_loses_its_jobs_and_gets_them_back(void **state)
{
    (void)state;
    static const enum reason_code CAUSES[] = {REASON_STALL_STARVED, REASON_STALL_NO_LINKS,
                                              REASON_STALL_RUNNER};
    for (uint64_t seed = 0; seed < UINT64_C(4) * FAULT_COUNT; seed++) {
        const enum fault fault = seed % FAULT_COUNT;
        struct sim *sim = scenario_begin(seed + 1, seed % 2 ? 5 : 3, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[0];
        scenario_define(sim->nodes[1], &TICK);
        sim_run(sim, SECONDS(30) + sim_random(sim, 2000));
        assert_ptr_equal(scenario_owner(sim, "tick"), node);
        set_fault(node, fault, true);
        sim_run(sim, SECONDS(25));
        const uint64_t starts = node->started_count;
        assert_in_range(starts_within(sim, "tick", MINUTES(2)), 59, 61);
        assert_int_equal(node->started_count, starts);
        // A suspicion of a starved node can end in its death, which `status` then reports instead.
        for (int i = 0; i < 100 && sim_inspect_state(sim->nodes[1], node) != CONTROL_ALIVE; i++)
            sim_run(sim, 100);
        assert_true(status_reports(sim->nodes[1], CAUSES[fault]));
        set_fault(node, fault, false);
        sim_run(sim, SECONDS(15));
        assert_ptr_not_equal(scenario_owner(sim, "tick"), node);
        sim_run(sim, SECONDS(45));
        assert_ptr_equal(scenario_owner(sim, "tick"), node);
        assert_false(status_reports(sim->nodes[1], REASON_FINDING_NODE_STALLED));
        assert_false(status_reports(sim->nodes[1], REASON_FINDING_TAKEOVER_BLOCKED));
        assert_true(scenario_outcomes_equal(sim, "tick"));
        scenario_end(sim);
    }
}

static void relapses_keep_jobs_away_for_longer(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[1], &TICK);
    sim_run(sim, SECONDS(30));
    size_t returns = 0;
    for (int i = 0; i < 10; i++) {
        set_fault(sim->nodes[0], STARVED, true);
        sim_run(sim, SECONDS(20));
        set_fault(sim->nodes[0], STARVED, false);
        sim_run(sim, SECONDS(60));
        returns += scenario_owner(sim, "tick") == sim->nodes[0];
    }
    assert_in_range(returns, 1, 2);
    sim_run(sim, MINUTES(2));
    assert_ptr_equal(scenario_owner(sim, "tick"), sim->nodes[0]);
    scenario_end(sim);
}

// The fleet has been quiet for ten minutes, so no link is open and the node has not noticed its fault yet.
static void node_without_tcp_stops_no_job(void **state)
{
    (void)state;
    const struct sim_job jobs[] = {
        {.name = "pinned", .every_ms = SECONDS(5), .node = "n1", .work = {"for=100"}},
        {.name = "there", .every_ms = SECONDS(5), .node = "n3", .work = {"for=100"}},
        {.name = "preferred", .every_ms = SECONDS(5), .prefer = "n3", .work = {"for=100"}},
        {.name = "grouped",
         .every_ms = SECONDS(5),
         .node = "n2",
         .group = {.name = "one", .limit = 1},
         .work = {"for=100"}},
        {.name = "shards",
         .every_ms = SECONDS(5),
         .parts = {.kind = SPREAD_SHARDS, .count = 3},
         .work = {"for=100"}}};
    for (size_t i = 0; i < 2 * COUNT_OF(jobs); i++) {
        const struct sim_job *job = &jobs[i / 2];
        const size_t tasks = job->parts.count ? job->parts.count : 1;
        struct sim *sim = scenario_begin(i + 1, i % 2 ? 5 : 3, "2026-09-22 10:00:00");
        set_fault(sim->nodes[2], NO_TCP, true);
        sim_run(sim, MINUTES(10));
        scenario_define(sim->nodes[0], job);
        sim_run(sim, SECONDS(35));
        assert_in_range(starts_within(sim, job->name, MINUTES(1)), 11 * tasks, 13 * tasks);
        scenario_end(sim);
    }
}

static void failover_does_not_wait_for_a_node_without_tcp(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[1], &TICK);
        sim_run(sim, SECONDS(30));
        set_fault(sim->nodes[2], NO_TCP, true);
        sim_run(sim, SECONDS(seed % 2 ? 100 : 0));
        sim_node_power_cut(sim->nodes[0]);
        sim_run(sim, SECONDS(30));
        assert_in_range(starts_within(sim, "tick", MINUTES(1)), 29, 31);
        assert_true(status_reports(scenario_owner(sim, "tick"), REASON_FINDING_TAKEOVER_BLOCKED));
        scenario_end(sim);
    }
}

// Neither node can tell which of them is at fault, so neither announces a stall.
static void two_nodes_without_tcp_agree_on_one_owner(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 2, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[1], &TICK);
    sim_run(sim, SECONDS(30));
    sim_node_power_cut(sim->nodes[0]);
    sim_run(sim, SECONDS(30));
    set_fault(sim->nodes[0], NO_TCP, true);
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, SECONDS(50));
    assert_ptr_equal(scenario_owner(sim, "tick"), sim->nodes[0]);
    assert_in_range(starts_within(sim, "tick", MINUTES(1)), 29, 31);
    assert_int_equal(sim_inspect_node(sim->nodes[1]).stall, MEMBER_STALL_NONE);
    scenario_end(sim);
}

static void partition_is_not_a_stall(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 10, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[1], &TICK);
    sim_run(sim, SECONDS(30));
    scenario_partition(sim, 0x001, 0x3fe);
    sim_run(sim, SECONDS(40));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(sim_inspect_node(sim->nodes[i]).stall_hold_ms, 0);
    scenario_end(sim);
}

static void return_of_a_node_interrupts_no_owner(void **state)
{
    (void)state;
    const struct sim_job pinned = {
        .name = "pinned", .every_ms = SECONDS(2), .node = "n2", .work = {"for=100"}};
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = scenario_begin(seed, 5, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[2 + seed % 3];
        scenario_define(sim->nodes[0], &TICK);
        scenario_define(sim->nodes[0], &pinned);
        sim_run(sim, SECONDS(30));
        const uint64_t epoch = epoch_of(sim, "tick"), pinned_epoch = epoch_of(sim, "pinned");
        sim_node_power_cut(node);
        sim_run(sim, SECONDS(30));
        sim_node_switch_on(node);
        while (sim->now_ms < node->on_ms + SECONDS(30) && sim_step(sim))
            assert_int_equal(sim_inspect_job(sim->nodes[1], "main/pinned").asked_count, 0);
        assert_int_equal(epoch_of(sim, "tick"), epoch);
        assert_int_equal(epoch_of(sim, "pinned"), pinned_epoch);
        assert_int_equal(sim_inspect_job(node, "main/tick").promised.number, epoch);
        scenario_all(sim->nodes[0], "tick", LEDGER_OK);
        scenario_end(sim);
    }
}

static void two_owners_become_one_after_a_partition(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct sim *sim = scenario_begin(seed, 5, "2026-09-22 10:00:00");
        const unsigned side = 1 | (unsigned)sim_random(sim, 15) << 1;
        scenario_define(sim->nodes[0], &TICK);
        sim_run(sim, SECONDS(30));
        scenario_partition(sim, side, 0x1f & ~side);
        sim_run(sim, SECONDS(40));
        assert_int_equal(scenario_owner_count(sim, "tick"), 2);
        sim_net_heal_all(sim);
        (void)scenario_wait(sim, scenario_all_connected, NULL, SECONDS(30));
        sim_run(sim, SECONDS(2));
        for (int i = 0; i < 300; i++) {
            assert_in_range(scenario_owner_count(sim, "tick"), 0, 1);
            sim_run(sim, 100);
        }
        assert_ptr_equal(scenario_owner(sim, "tick"), sim->nodes[0]);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stalled_owner_loses_its_jobs_and_gets_them_back),
        cmocka_unit_test(relapses_keep_jobs_away_for_longer),
        cmocka_unit_test(node_without_tcp_stops_no_job),
        cmocka_unit_test(failover_does_not_wait_for_a_node_without_tcp),
        cmocka_unit_test(two_nodes_without_tcp_agree_on_one_owner),
        cmocka_unit_test(partition_is_not_a_stall),
        cmocka_unit_test(return_of_a_node_interrupts_no_owner),
        cmocka_unit_test(two_owners_become_one_after_a_partition),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
