// scenario_sparse_networks.c - fleets in which few nodes reach each other, or only over lossy TCP, stay whole
// and run every due time once.
#include "proto/base/sorted_array.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_firewall.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include <string.h>

enum { HUB = 0, STAR_COUNT = 31, PINNED_COUNT = 8, FREE_COUNT = 4, NO_NODE = -1 };

// Runs the fleet and fails if any node takes another for dead. Node `down` is left out.
static void run_whole(struct sim *sim, uint64_t for_ms, int down)
{
    for (uint64_t ms = 0; ms < for_ms; ms += 250) {
        sim_run(sim, 250);
        for (int i = 0; i < (int)sim->node_count; i++)
            for (int k = 0; i != down && k < (int)sim->node_count; k++)
                if (k != down && sim_inspect_state(sim->nodes[i], sim->nodes[k]) == CONTROL_DEAD)
                    fail_msg("node %d takes node %d for dead at %llu ms", i, k,
                             (unsigned long long)sim->now_ms);
    }
}

static const char *const JOBS[PINNED_COUNT + FREE_COUNT] = {"job0", "job1", "job2", "job3", "job4",  "job5",
                                                            "job6", "job7", "job8", "job9", "job10", "job11"};

// Defines jobs that are pinned to nodes 1 to PINNED_COUNT, then jobs that may run anywhere.
static void define_jobs(struct sim_node *node, uint64_t every_ms)
{
    for (size_t i = 0; i < PINNED_COUNT + FREE_COUNT; i++) {
        const char *pin = i < PINNED_COUNT ? node->sim->nodes[i + 1]->identity->name : NULL;
        scenario_define(node, &(struct sim_job){.name = JOBS[i], .every_ms = every_ms, .node = pin});
    }
}

// Asserts that each due time of the first `count` jobs has run. Returns how many ran more than once.
static size_t assert_nothing_missed(struct sim_node *node, size_t count)
{
    const struct sim_check *check = node->sim->check;
    size_t duplicates = 0;
    for (size_t i = 0; i < count; i++) {
        const char *job = sim_jobs_find(node->sim, JOBS[i])->full;
        scenario_all(node, JOBS[i], LEDGER_OK);
        for (size_t k = 0; k < check->start_count; k++)
            duplicates += strcmp(check->starts[k].job, job) == 0 &&
                          FIND_BY(check->starts, k, occurrence, &check->starts[k].occurrence);
    }
    return duplicates;
}

static void reboot(struct sim *sim, int node, uint64_t down_ms)
{
    sim_node_power_cut(sim->nodes[node]);
    run_whole(sim, down_ms, node);
    sim_node_switch_on(sim->nodes[node]);
    run_whole(sim, SECONDS(10), node);
    assert_true(scenario_all_connected(sim, NULL));
}

// Runs until the middle of a period of 20 s, when no run is in progress.
static void run_to_a_pause(struct sim *sim)
{
    run_whole(sim, SECONDS(30) - (uint64_t)sim_wall_ms(sim) % SECONDS(20), NO_NODE);
}

static void hub_with_thirty_spokes_misses_nothing(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, STAR_COUNT, "2026-09-22 10:00:00");
    scenario_wait(sim, scenario_all_connected, NULL, SECONDS(30));
    sim_net_star(sim, HUB);
    run_whole(sim, MINUTES(2), NO_NODE);
    define_jobs(sim->nodes[STAR_COUNT - 1], SECONDS(20));
    run_whole(sim, MINUTES(1), NO_NODE);
    for (int node = 20; node < 23; node++) {
        run_to_a_pause(sim);
        reboot(sim, node, node == 20 ? SECONDS(1) : SECONDS(15));
    }
    run_to_a_pause(sim);
    assert_int_equal(assert_nothing_missed(sim->nodes[12], PINNED_COUNT + FREE_COUNT), 0);

    // Without the hub every spoke is alone, so only the pinned jobs must run exactly once.
    run_to_a_pause(sim);
    sim_node_power_cut(sim->nodes[HUB]);
    sim_run(sim, SECONDS(25));
    sim_node_switch_on(sim->nodes[HUB]);
    scenario_wait(sim, scenario_all_connected, NULL, SECONDS(15));
    run_whole(sim, MINUTES(1), NO_NODE);
    run_to_a_pause(sim);
    assert_int_equal(assert_nothing_missed(sim->nodes[12], PINNED_COUNT), 0);
    (void)assert_nothing_missed(sim->nodes[12], PINNED_COUNT + FREE_COUNT);
    scenario_end(sim);
}

// Without the hub, each spoke owns every job. They must agree on one owner quickly once it is back.
static void return_hub(uint64_t seed)
{
    struct sim *sim = scenario_begin(seed, 16, "2026-09-22 10:00:00");
    scenario_wait(sim, scenario_all_connected, NULL, SECONDS(30));
    sim_net_star(sim, HUB);
    sim_run(sim, SECONDS(30));
    for (size_t i = 0; i < FREE_COUNT; i++)
        scenario_define(sim->nodes[HUB], &(struct sim_job){.name = JOBS[i], .every_ms = SECONDS(20)});
    sim_run(sim, SECONDS(10));
    sim_node_power_cut(sim->nodes[HUB]);
    sim_run(sim, SECONDS(20));
    sim_node_switch_on(sim->nodes[HUB]);
    uint64_t ownerless_ms[FREE_COUNT] = {0};
    for (uint64_t ms = 0; ms < SECONDS(20); ms += 100) {
        sim_run(sim, 100);
        for (size_t i = 0; i < FREE_COUNT; i++) {
            bool has_owner = false;
            const char *job = sim_jobs_find(sim, JOBS[i])->full;
            for (size_t k = 0; k < sim->node_count; k++)
                has_owner |=
                    sim_inspect_has_job(sim->nodes[k], job) && sim_inspect_job(sim->nodes[k], job).is_owner;
            ownerless_ms[i] += has_owner ? 0 : 100;
        }
    }
    for (size_t i = 0; i < FREE_COUNT; i++)
        assert_in_range(ownerless_ms[i], 0, SECONDS(4));
    scenario_end(sim);
}

static void spokes_agree_on_owners_when_the_hub_returns(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++)
        return_hub(seed);
}

// Only the first two nodes can be dialled. The others get new ports whenever a mapping has expired.
static void fleet_behind_nat_stays_whole_while_quiet(void **state)
{
    (void)state;
    static const enum sim_firewall_kind KINDS[] = {SIM_FIREWALL_SYMMETRIC_NAT, SIM_FIREWALL_NAT,
                                                   SIM_FIREWALL_DROP};
    struct sim *sim = scenario_begin(2, 24, "2026-09-22 10:00:00");
    scenario_wait(sim, scenario_all_connected, NULL, SECONDS(30));
    for (size_t i = 2; i < sim->node_count; i++) {
        sim_firewall_set(sim->nodes[i], KINDS[i % COUNT_OF(KINDS)]);
        sim_run(sim, SECONDS(2));
    }
    scenario_wait(sim, scenario_all_connected, NULL, SECONDS(30));
    run_whole(sim, MINUTES(10), NO_NODE);
    define_jobs(sim->nodes[9], SECONDS(20));
    run_to_a_pause(sim);
    reboot(sim, 12, SECONDS(15));
    run_to_a_pause(sim);
    reboot(sim, 0, SECONDS(15));
    run_to_a_pause(sim);
    assert_int_equal(assert_nothing_missed(sim->nodes[15], PINNED_COUNT + FREE_COUNT), 0);
    scenario_end(sim);
}

static void fleet_without_udp_survives_thirty_percent_loss(void **state)
{
    (void)state;
    for (uint64_t seed = 10; seed < 20; seed++) {
        struct sim *sim = scenario_begin(seed, 5, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "job0", .every_ms = SECONDS(2)});
        sim_run(sim, SECONDS(15));
        for (size_t i = 0; i < sim->node_count; i++)
            sim_net_block_udp(sim, i);
        sim->net->segment_loss = 300;
        run_whole(sim, MINUTES(3), NO_NODE);
        sim->net->segment_loss = 0;
        run_whole(sim, SECONDS(21) - (uint64_t)sim_wall_ms(sim) % SECONDS(2), NO_NODE);
        assert_int_equal(assert_nothing_missed(sim->nodes[0], 1), 0);
        scenario_end(sim);
    }
}

static void fleet_without_udp_forms_and_survives_reboots(void **state)
{
    (void)state;
    for (uint64_t seed = 20; seed < 26; seed++) {
        struct sim *sim = sim_new(seed, 5, scenario_time("2026-09-22 10:00:00"));
        sim->net->loss = 1000;
        sim->net->segment_loss = seed % 2 ? 300 : 0;
        for (int boot = 0; boot < 3; boot++) {
            for (size_t i = 0; i < sim->node_count; i++) {
                if (boot == 2) // the last boot is without a network, so each node gives up on all others
                    sim_net_isolate(sim, i);
                sim_node_switch_on(sim->nodes[i]);
            }
            sim_run(sim, boot == 2 ? MINUTES(1) : 0);
            sim_net_heal_all(sim);
            scenario_wait(sim, scenario_all_connected, NULL, SECONDS(15));
            run_whole(sim, MINUTES(1), NO_NODE);
            for (size_t i = 0; i < sim->node_count && boot < 2; i++)
                sim_node_power_cut(sim->nodes[i]);
        }
        scenario_end(sim);
    }
}

// Datagrams pass between the firewalls, so those nodes find each other first. The open node is their last
// seed.
static void nodes_behind_firewalls_keep_looking_for_the_rest(void **state)
{
    (void)state;
    struct sim *sim = sim_new(30, 10, scenario_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < sim->node_count; i++) {
        if (i + 1 < sim->node_count)
            sim_firewall_set(sim->nodes[i], i < 4 ? SIM_FIREWALL_DROP : SIM_FIREWALL_NAT);
        sim_node_switch_on(sim->nodes[i]);
    }
    scenario_wait(sim, scenario_all_connected, NULL, SECONDS(15));
    run_whole(sim, MINUTES(1), NO_NODE);
    scenario_end(sim);
}

// Only the jobs of the returning node may move. All others must keep their owner and their epoch.
static void returning_node_makes_no_owner_retake_its_jobs(void **state)
{
    (void)state;
    enum { JOB_COUNT = COUNT_OF(JOBS) };
    struct sim *sim = scenario_begin(3, 10, "2026-09-22 10:00:00");
    sim_net_star(sim, HUB);
    define_jobs(sim->nodes[HUB], SECONDS(20));
    run_whole(sim, MINUTES(1), NO_NODE);
    for (int node = 1; node < (int)sim->node_count; node++) {
        const struct sim_node *owners[JOB_COUNT];
        struct ledger_epoch epochs[JOB_COUNT];
        run_to_a_pause(sim);
        for (size_t i = 0; i < JOB_COUNT; i++) {
            owners[i] = scenario_owner(sim, JOBS[i]);
            epochs[i] = sim_inspect_job(owners[i], sim_jobs_find(sim, JOBS[i])->full).epoch;
        }
        reboot(sim, node, SECONDS(15));
        for (size_t i = 0; i < JOB_COUNT; i++) {
            if (owners[i] == sim->nodes[node])
                continue;
            const struct sim_inspect_job job = sim_inspect_job(owners[i], sim_jobs_find(sim, JOBS[i])->full);
            if (!job.is_owner || ledger_epoch_compare(&job.epoch, &epochs[i]) != 0)
                fail_msg("the return of node %d caused a takeover of %s", node, JOBS[i]);
        }
    }
    scenario_end(sim);
}

// A spoke can measure only the hub's clock, so its first clock check takes all of CLOCK_QUERY_MS (seed
// 920190).
static void restarted_spoke_answers_takeover_before_clock_check_ends(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 4, "2026-09-22 10:00:00");
    sim_net_star(sim, HUB);
    scenario_define(
        sim->nodes[HUB],
        &(struct sim_job){.name = "work", .every_ms = SECONDS(1), .node = sim->nodes[HUB]->identity->name});
    run_whole(sim, MINUTES(1), NO_NODE);
    for (size_t i = 1; i < sim->node_count; i++)
        sim_node_kill_network(sim->nodes[i]);
    sim_run(sim, 500);
    sim_inject_takeovers(sim->nodes[HUB]);
    sim_run(sim, SECONDS(3));
    assert_ptr_equal(scenario_owner(sim, "work"), sim->nodes[HUB]);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spokes_agree_on_owners_when_the_hub_returns),
        cmocka_unit_test(hub_with_thirty_spokes_misses_nothing),
        cmocka_unit_test(fleet_behind_nat_stays_whole_while_quiet),
        cmocka_unit_test(fleet_without_udp_survives_thirty_percent_loss),
        cmocka_unit_test(fleet_without_udp_forms_and_survives_reboots),
        cmocka_unit_test(nodes_behind_firewalls_keep_looking_for_the_rest),
        cmocka_unit_test(returning_node_makes_no_owner_retake_its_jobs),
        cmocka_unit_test(restarted_spoke_answers_takeover_before_clock_check_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
