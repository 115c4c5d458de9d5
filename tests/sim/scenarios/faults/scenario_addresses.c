// scenario_addresses.c - addresses change while nodes are running, as with DHCP, a VPN or a renumbered
// network.
#include "proto/base/address.h"
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

#include <string.h>

static const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=50"}};

static bool knows_address(const struct sim_node *node, const struct sim_node *other)
{
    if (!sim_inspect_is_loaded(node))
        return false;
    const struct sim_inspect_member member = sim_inspect_member(node, other);
    return member.is_counted && address_equal(&member.address, &other->identity->address);
}

// Returns whether every node has the current address of every other node.
static bool all_know_addresses(struct sim *sim, void *context)
{
    (void)context;
    for (size_t i = 0; i < sim->node_count; i++)
        for (size_t k = 0; k < sim->node_count; k++)
            if (i != k && !knows_address(sim->nodes[i], sim->nodes[k]))
                return false;
    return true;
}

static void a_new_address_is_known_to_all_within_two_seconds(void **state)
{
    (void)state;
    uint64_t worst_ms = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        size_t count = 2 + seed;
        struct sim *sim = scenario_begin(seed, count, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(15) + sim_random(sim, 3000));
        sim_node_move(sim->nodes[sim_random(sim, count)]);
        uint64_t took_ms = scenario_wait(sim, all_know_addresses, NULL, SECONDS(60));
        worst_ms = MAX_OF(worst_ms, took_ms);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_all(sim->nodes[0], "tick", LEDGER_OK);
        assert_true(scenario_outcomes_equal(sim, "tick"));
        scenario_end(sim);
    }
    print_message("all nodes know a new address after at most %llu ms\n", (unsigned long long)worst_ms);
    assert_in_range(worst_ms, 0, 2000);
}

static void all_but_one_move_at_once_and_nothing_runs_twice(void **state)
{
    (void)state;
    uint64_t worst_ms = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct sim *sim = scenario_begin(seed, 2 + seed % 6, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(15) + sim_random(sim, 3000));
        for (size_t i = 1; i < sim->node_count; i++)
            sim_node_move(sim->nodes[i]);
        uint64_t took_ms = scenario_wait(sim, all_know_addresses, NULL, SECONDS(60));
        worst_ms = MAX_OF(worst_ms, took_ms);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->duplicate_count, 0);
        assert_true(scenario_outcomes_equal(sim, "tick"));
        scenario_end(sim);
    }
    print_message("all but one moved: reconnected after at most %llu ms\n", (unsigned long long)worst_ms);
    assert_in_range(worst_ms, 0, 2000);
}

// No node has a valid address of any other, so they must find each other by broadcast.
static void all_move_at_once_and_find_each_other(void **state)
{
    (void)state;
    uint64_t worst_ms = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct sim *sim = scenario_begin(seed, 2 + seed % 6, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(15) + sim_random(sim, 3000));
        for (size_t i = 0; i < sim->node_count; i++)
            sim_node_move(sim->nodes[i]);
        uint64_t took_ms = scenario_wait(sim, all_know_addresses, NULL, SECONDS(60));
        worst_ms = MAX_OF(worst_ms, took_ms);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->duplicate_count, 0);
        assert_true(scenario_outcomes_equal(sim, "tick"));
        scenario_end(sim);
    }
    print_message("all moved: reconnected after at most %llu ms\n", (unsigned long long)worst_ms);
    assert_in_range(worst_ms, 0, 2000);
}

// No node is isolated, so the nodes broadcast only at the slow rate.
static void two_halves_that_moved_apart_find_each_other(void **state)
{
    (void)state;
    uint64_t worst_ms = 0;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct sim *sim = scenario_begin(seed, 6, "2026-09-22 10:00:00");
        sim_run(sim, SECONDS(15));
        scenario_partition(sim, 7, 7 << 3);
        sim_run(sim, SECONDS(20));
        for (size_t i = 0; i < sim->node_count; i++)
            sim_node_move(sim->nodes[i]);
        sim_run(sim, SECONDS(20));
        sim_net_heal_all(sim);
        uint64_t took_ms = scenario_wait(sim, scenario_all_connected, NULL, MINUTES(5));
        worst_ms = MAX_OF(worst_ms, took_ms);
        scenario_end(sim);
    }
    print_message("two halves moved: reconnected after at most %llu ms\n", (unsigned long long)worst_ms);
    assert_in_range(worst_ms, 0, SECONDS(60));
}

// Two nodes join during a partition and can reach only each other. All addresses have changed by the time the
// partition heals.
static void node_that_joined_during_partition_finds_unknown_peers(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = sim_new(seed, 4, scenario_time("2026-09-22 10:00:00"));
        sim_fleet_make_late(sim->fleet, 2);
        for (size_t i = 0; i < 2; i++)
            sim_node_switch_on(sim->nodes[i]);
        sim_run(sim, SECONDS(15));
        for (size_t i = 2; i < sim->node_count; i++)
            scenario_admit(sim->nodes[0], i);
        sim_run(sim, SECONDS(1));
        scenario_partition(sim, 3, 3 << 2);
        for (size_t i = 2; i < sim->node_count; i++)
            sim_node_switch_on(sim->nodes[i]);
        sim_run(sim, SECONDS(30));
        for (size_t i = 0; i < sim->node_count; i++)
            sim_node_move(sim->nodes[i]);
        sim_run(sim, SECONDS(30));
        sim_net_heal_all(sim);
        scenario_wait(sim, scenario_all_connected, NULL, SECONDS(60));
        scenario_end(sim);
    }
}

static void nodes_find_each_other_after_renumbering_while_off(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 5, "2026-09-22 10:00:00");
    for (size_t i = 0; i < 5; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, MINUTES(5));
    for (size_t i = 0; i < 5; i++) {
        sim_node_move(sim->nodes[i]);
        sim_node_switch_on(sim->nodes[i]);
    }
    scenario_wait(sim, all_know_addresses, NULL, SECONDS(10));
    scenario_end(sim);
}

// The node has the fleet's records, but has never received a peer's address.
static void new_node_finds_peers_that_have_moved(void **state)
{
    (void)state;
    struct sim *sim = sim_new(6, 4, scenario_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < 3; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(20));
    for (size_t i = 0; i < 4; i++)
        sim_node_move(sim->nodes[i]);
    sim_run(sim, MINUTES(5));
    sim_node_switch_on(sim->nodes[3]);
    scenario_wait(sim, all_know_addresses, NULL, SECONDS(10));
    scenario_end(sim);
}

static void find_advice(const struct control_reply *reply, void *context)
{
    bool *is_advised = context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        *is_advised |= reason_code(reply->is.status.problems[i]) == REASON_FINDING_ISOLATED;
}

// A node that has been isolated for a while shows the operator which command to run, until its peers return.
static void isolated_node_advises_the_operator(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 3, "2026-09-22 10:00:00");
    const struct control_request status = {.kind = CONTROL_STATUS, .job = "", .run = ""};
    scenario_partition(sim, 1, 6);
    for (int is_back = 0; is_back < 2; is_back++) {
        bool is_advised = false;
        sim_run(sim, MINUTES(3));
        scenario_request(sim->nodes[0], &status, find_advice, &is_advised);
        assert_int_equal(is_advised, !is_back);
        sim_net_heal_all(sim);
    }
    scenario_end(sim);
}

static void node_whose_only_company_may_sleep_is_not_isolated(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 2, "2026-09-22 10:00:00");
    const struct control_request status = {.kind = CONTROL_STATUS, .job = "", .run = ""};
    scenario_allow_sleep(sim->nodes[1]);
    sim_run(sim, SECONDS(5));
    scenario_partition(sim, 1, 2);
    sim_run(sim, MINUTES(3));
    for (int is_laptop = 0; is_laptop < 2; is_laptop++) {
        bool is_advised = false;
        scenario_request(sim->nodes[is_laptop], &status, find_advice, &is_advised);
        assert_int_equal(is_advised, is_laptop);
    }
    scenario_end(sim);
}

// A healthy fleet sends no broadcasts.
static void healthy_fleet_sends_no_broadcasts(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 5, "2026-09-22 10:00:00");
    uint64_t before = sim->net->broadcast_count;
    sim_run(sim, HOURS(1));
    assert_int_equal(sim->net->broadcast_count, before);
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, HOURS(1));
    assert_in_range(sim->net->broadcast_count - before, 1,
                    150); // with one node missing, the fleet broadcasts about once a minute
    scenario_end(sim);
}

// The only address that the new node was given belongs to a node that has left (seeds 8000050, 8000284).
static void new_node_finds_fleet_after_founder_has_left(void **state)
{
    (void)state;
    const struct control_request leave = {.kind = CONTROL_LEAVE};
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim *sim = sim_new(seed, 4, scenario_time("2026-09-22 10:00:00"));
        sim_fleet_make_late(sim->fleet, 1);
        sim_node_switch_on(sim->nodes[0]);
        sim_run(sim, SECONDS(3));
        for (size_t i = 1; i < 3; i++) {
            scenario_admit(sim->nodes[0], i);
            sim_node_switch_on(sim->nodes[i]);
            sim_run(sim, SECONDS(10));
        }
        sim_answer_free(sim_client_request(sim, sim->nodes[0], &leave));
        sim_run(sim, SECONDS(30));
        assert_true(sim->nodes[0]->has_left);
        sim_node_power_cut(sim->nodes[0]);
        scenario_admit(sim->nodes[1], 3);
        sim_node_switch_on(sim->nodes[3]);
        scenario_wait(sim, scenario_all_connected, NULL, SECONDS(10));
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_address_is_known_to_all_within_two_seconds),
        cmocka_unit_test(all_but_one_move_at_once_and_nothing_runs_twice),
        cmocka_unit_test(all_move_at_once_and_find_each_other),
        cmocka_unit_test(two_halves_that_moved_apart_find_each_other),
        cmocka_unit_test(node_that_joined_during_partition_finds_unknown_peers),
        cmocka_unit_test(nodes_find_each_other_after_renumbering_while_off),
        cmocka_unit_test(new_node_finds_peers_that_have_moved),
        cmocka_unit_test(isolated_node_advises_the_operator),
        cmocka_unit_test(node_whose_only_company_may_sleep_is_not_isolated),
        cmocka_unit_test(healthy_fleet_sends_no_broadcasts),
        cmocka_unit_test(new_node_finds_fleet_after_founder_has_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
