// scenario_closed_port.c - a killed agent is replaced without a timeout, and nothing else passes for one.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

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
        for (size_t i = 0; i < node->sim->node_count; i++)
            if (i != node->index && sim_inspect_state(node->sim->nodes[i], node) == CONTROL_DEAD)
                return ms;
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

// Runs for `for_ms`, and returns true if another node than `owner` owned the job at any time.
static bool has_moved(struct sim_node *owner, uint64_t for_ms)
{
    bool is_moved = false;
    for (uint64_t ms = 0; ms < for_ms; ms += STEP_MS) {
        sim_run(owner->sim, STEP_MS);
        for (size_t i = 0; i < owner->sim->node_count; i++) {
            const struct sim_node *node = owner->sim->nodes[i];
            if (node == owner || !sim_inspect_has_job(node, "main/tick"))
                continue;
            const struct sim_inspect_job job = sim_inspect_job(node, "main/tick");
            is_moved |= job.is_owner || job.is_taking_over;
        }
    }
    return is_moved;
}

// All nodes restart in turn, as in an upgrade. For odd seeds one is dead, which the others must find out
// again.
static void restart_of_the_network_process_moves_no_job(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        struct sim_node *owner = begin(seed, 2 + seed, seed / 2);
        struct sim *sim = owner->sim;
        if (seed % 2)
            sim_node_power_cut(scenario_other(sim, owner));
        sim_run(sim, WATCH_MS);
        for (size_t i = 0; i < sim->node_count; i++) {
            sim_node_kill_network(sim->nodes[i]);
            assert_false(has_moved(owner, SECONDS(2 * seed)));
        }
        assert_false(has_moved(owner, WATCH_MS));
        sim_run(sim, (uint64_t)(1500 - sim_wall_ms(sim) % 1000)); // until no run is in progress
        const size_t start_count = scenario_starts(sim, "tick");
        sim_run(sim, SECONDS(5)); // younger outcomes are not counted
        scenario_all(owner, "tick", LEDGER_OK);
        assert_int_equal(scenario_count(owner, "tick", LEDGER_OK), start_count);
        scenario_end(sim);
    }
}

static void other_restarts_move_the_job(void **state)
{
    (void)state;
    enum { KILLED_AGENT, ERASED_DISK, CRASH_LOOP, DECLARED_DEAD, CASE_COUNT };
    for (int kind = 0; kind < CASE_COUNT; kind++) {
        struct sim_node *owner = begin(1, 3, 0);
        for (int i = 0; kind == CRASH_LOOP && i < 2; i++) {
            sim_node_kill_network(owner);
            assert_false(has_moved(owner, SECONDS(2)));
        }
        if (kind == DECLARED_DEAD) {
            sim_node_stop(owner);
            sim_run(owner->sim, WATCH_MS);
            sim_node_continue(owner);
        }
        (kind == KILLED_AGENT ? sim_node_kill : sim_node_kill_network)(owner);
        if (kind == ERASED_DISK)
            sim_disk_erase(&owner->disk);
        sim_node_start(owner);
        sim_run(owner->sim, SECONDS(3));
        assert_true(has_moved(owner, SECONDS(3)));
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

// As while a firewall loads its rules. It hits the owner or, for every fourth seed, a worker.
static void a_moment_of_resets_moves_no_run(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 2 * (uint64_t)SEED_COUNT; seed++) {
        struct sim_node *owner = begin(seed, 3 + seed % 3, 1);
        struct sim *sim = owner->sim;
        struct sim_node *node = seed % 4 ? owner : sim->nodes[sim->node_count - 1];
        scenario_define(owner, &(struct sim_job){.name = "long",
                                                 .at_ms = sim_wall_ms(sim) + 3000,
                                                 .prefer = node->identity->name,
                                                 .workers = DEFINITION_WORKERS_YES,
                                                 .work = {"for=60000"}});
        sim_run(sim, SECONDS(5));
        node->firewall.is_resetting = true;
        sim_run(sim, 1500);
        node->firewall.is_resetting = false;
        assert_int_equal(watch_ms(node, SECONDS(6)), SECONDS(6));
        assert_int_equal(scenario_starts(sim, "long"), 1);
        scenario_end(sim);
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
        for (size_t i = 0; i < 3; i++)
            sim_inject_belief(owner->sim->nodes[i], owner,
                              is_old ? SIM_BELIEF_OLD_RELEASE : SIM_BELIEF_OTHER_PORT);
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
        cmocka_unit_test(restart_of_the_network_process_moves_no_job),
        cmocka_unit_test(other_restarts_move_the_job),
        cmocka_unit_test(rejecting_firewall_is_no_death),
        cmocka_unit_test(a_moment_of_resets_moves_no_run),
        cmocka_unit_test(workers_are_no_witnesses),
        cmocka_unit_test(refusal_must_come_from_a_held_port),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
