// scenario_closed_port.c - a killed agent is replaced without a timeout, and nothing else passes for one.
#include "tests/sim/world/scenario.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/core_state.h"

enum { SEED_COUNT = 4, STEP_MS = 10, WATCH_MS = 15000, TIMEOUT_MS = 2000 }; // the shortest ordinary suspicion

// Starts a fleet with a job, and returns the job's owner.
static struct sim_node *begin(uint64_t seed, size_t peer_count, size_t worker_count)
{
    struct sim *sim = scenario_begin_with_workers(seed, peer_count, worker_count, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "tick", .every_ms = SECONDS(1), .work = {"for=100"}});
    sim_run(sim, SECONDS(8) + 230 * seed);
    return scenario_owner(sim, "tick");
}

// Returns the time until another node declares `node` dead, or `limit_ms`.
static uint64_t watch_ms(struct sim_node *node, uint64_t limit_ms)
{
    for (uint64_t ms = 0; ms < limit_ms; ms += STEP_MS) {
        for (size_t i = 0; i < node->sim->node_count; i++) {
            const struct core *core = node->sim->nodes[i]->core;
            if (i != node->index && fleet_state_of(&core->fleet, &node->identity->id) == FLEET_DEAD)
                return ms;
        }
        sim_run(node->sim, STEP_MS);
    }
    return limit_ms;
}

static void killed_owner_is_replaced_after_one_probe(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        struct sim_node *owner = begin(seed, 2 + seed, 0);
        sim_node_kill(owner);
        const size_t start_count = scenario_starts(owner->sim, "tick");
        sim_run(owner->sim, 1600);
        assert_true(scenario_starts(owner->sim, "tick") > start_count);
        scenario_end(owner->sim);
    }
}

static void slow_restart_of_the_network_process_is_no_death(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        struct sim_node *owner = begin(seed, 3, 0);
        owner->runner.back_off_ms = 2000;
        sim_node_kill_network(owner);
        assert_int_equal(watch_ms(owner, SECONDS(6)), SECONDS(6));
        scenario_end(owner->sim);
    }
}

// The firewall answers with resets. It appears while the node runs, which then restarts, and pauses.
static void rejecting_firewall_is_no_death(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        struct sim_node *owner = begin(seed, 3, 0);
        sim_firewall_set(owner, SIM_FIREWALL_REJECT);
        if (seed % 2)
            sim_node_kill_network(owner);
        assert_int_equal(watch_ms(owner, SECONDS(2 * seed)), SECONDS(2 * seed));
        sim_node_stop(owner);
        assert_int_equal(watch_ms(owner, TIMEOUT_MS), TIMEOUT_MS);
        sim_node_continue(owner);
        assert_int_equal(watch_ms(owner, SECONDS(4)), SECONDS(4));
        scenario_end(owner->sim);
    }
}

static void workers_are_no_witnesses(void **state)
{
    (void)state;
    struct sim_node *owner = begin(1, 2, 2);
    sim_node_kill(owner);
    assert_in_range(watch_ms(owner, WATCH_MS), TIMEOUT_MS, WATCH_MS - 1);
    scenario_end(owner->sim);
}

// The node is of a release that does not hold its port, or the port is that of a NAT router.
static void refusal_must_come_from_a_held_port(void **state)
{
    (void)state;
    for (int is_old = 0; is_old < 2; is_old++) {
        struct sim_node *owner = begin(1, 3, 0);
        for (size_t i = 0; i < 3; i++) {
            struct members_node *member =
                members_find(gossip_members(owner->sim->nodes[i]->core->fleet.gossip), &owner->identity->id);
            if (is_old)
                member->features = (struct features){0};
            else
                member->addresses[0].port++;
        }
        sim_node_kill(owner);
        assert_in_range(watch_ms(owner, WATCH_MS), TIMEOUT_MS, WATCH_MS - 1);
        scenario_end(owner->sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(killed_owner_is_replaced_after_one_probe),
        cmocka_unit_test(slow_restart_of_the_network_process_is_no_death),
        cmocka_unit_test(rejecting_firewall_is_no_death),
        cmocka_unit_test(workers_are_no_witnesses),
        cmocka_unit_test(refusal_must_come_from_a_held_port),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
