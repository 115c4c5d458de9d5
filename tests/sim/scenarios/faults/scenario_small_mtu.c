// scenario_small_mtu.c - links with a small MTU that silently drop large datagrams, as some modems and
// tunnels do.
#include "gossip/failure_detector.h"
#include "proto/base/limits.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

#include <stdio.h>
#include <string.h>

enum { NODES = 4, SMALL_MAX = 576 - 20 - 8 }; // the minimum IPv4 packet size, less the IP and UDP headers

static char names[50][16]; // static because the simulator keeps pointers to the names

// Defines a job whose definition does not fit in a small datagram.
static void define(struct sim_node *node, int number)
{
    static char word[500] = "say=";
    const struct sim_job job = {.name = names[number], .every_ms = SECONDS(60), .work = {"for=100", word}};
    memset(word + 4, '0', sizeof word - 5);
    snprintf(names[number], sizeof names[number], "job%d", number);
    scenario_define(node, &job);
}

static bool are_tables_equal(struct sim *sim, void *context)
{
    (void)context;
    return scenario_tables_equal(sim);
}

static void assert_all_alive(struct sim *sim)
{
    for (size_t i = 0; i < NODES; i++)
        assert_int_equal(sim_inspect_count(sim->nodes[i], SIM_COUNT_ALIVE_MEMBERS), NODES);
}

static void changes_spread_over_small_mtu(void **state)
{
    (void)state;
    uint64_t worst_ms = 0;
    struct sim *sim = sim_new(1, NODES, scenario_time("2026-09-22 10:00:00"));
    sim->net->datagram_max = SMALL_MAX;
    for (size_t i = 0; i < NODES; i++)
        sim_node_switch_on(sim->nodes[i]);
    scenario_wait(sim, scenario_all_connected, NULL, SECONDS(5));
    for (int i = 0; i < 40; i++) {
        define(sim->nodes[i % NODES], i);
        if (i % 4 != 3) // batches of several changes would fill a large datagram
            continue;
        uint64_t took_ms = scenario_wait(sim, are_tables_equal, NULL, SECONDS(20));
        worst_ms = MAX_OF(worst_ms, took_ms);
        sim_run(sim, SECONDS(5));
        assert_all_alive(sim);
    }
    print_message("changes reached all nodes after at most %llu ms\n", (unsigned long long)worst_ms);
    scenario_end(sim);
}

// Large packets are used again once the MTU has grown.
static void larger_mtu_is_detected(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, NODES, "2026-09-22 10:00:00");
    const struct sim_node *node = sim->nodes[0], *peer = sim->nodes[1];
    sim->net->datagram_max = SMALL_MAX;
    for (int i = 0; i < (int)COUNT_OF(names) && !sim_inspect_gossip(node, peer).has_small_mtu; i++) {
        define(sim->nodes[0], i);
        sim_run(sim, i % 4 == 3 ? SECONDS(10) : 0);
    }
    assert_true(sim_inspect_gossip(node, peer).has_small_mtu);
    assert_int_equal(sim_inspect_gossip(node, peer).missed_count, 0);
    sim->net->datagram_max = LIMIT_DATAGRAM_SIZE_MAX;
    sim_run(sim, DETECTOR_SMALL_MTU_MS + SECONDS(30));
    assert_false(sim_inspect_gossip(node, peer).has_small_mtu);
    assert_all_alive(sim);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes_spread_over_small_mtu),
        cmocka_unit_test(larger_mtu_is_detected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
