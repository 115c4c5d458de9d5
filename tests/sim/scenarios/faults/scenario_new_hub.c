// scenario_new_hub.c - a device behind NAT finds a peer that it has never heard of, and trusts nothing else.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

enum { OLD, DEVICE, NEW, NODE_COUNT };
enum { PEER_DEVICE = 1, NO_UDP = 2, WAS_OFF = 4, KNOWS_OF_REMOVAL = 8, VARIANT_COUNT = 16, WORKER_HUB = 16 };

// Starts the old hub and the device, which has that hub's address as its seed.
static struct sim *begin(unsigned variant)
{
    struct sim *sim = sim_new(1 + variant, NODE_COUNT, scenario_time("2026-09-22 10:00:00"));
    sim_fleet_make_late(sim->fleet, NEW);
    if (!(variant & PEER_DEVICE))
        sim_fleet_make_worker(sim->fleet, DEVICE);
    if (variant & WORKER_HUB)
        sim_fleet_make_worker(sim->fleet, NEW);
    sim_firewall_set(sim->nodes[DEVICE], SIM_FIREWALL_NAT);
    if (variant & NO_UDP)
        sim_net_block_udp(sim, DEVICE);
    sim_node_switch_on(sim->nodes[OLD]);
    sim_node_switch_on(sim->nodes[DEVICE]);
    sim_run(sim, SECONDS(20));
    return sim;
}

static void replace_hub(struct sim *sim)
{
    struct sim_identity *identities = sim->fleet->identities;
    sim_node_power_cut(sim->nodes[OLD]);
    identities[NEW].address = identities[OLD].address;
    sim_node_move(sim->nodes[OLD]);
    sim_node_switch_on(sim->nodes[NEW]);
}

static bool is_back(struct sim *sim, void *context)
{
    (void)context;
    const struct sim_node *device = sim->nodes[DEVICE], *hub = sim->nodes[NEW];
    return sim_inspect_is_loaded(device) && sim_inspect_is_loaded(hub) &&
           sim_inspect_member(device, hub).is_counted && sim_inspect_member(hub, device).is_counted;
}

// Returns the exit status of `rejoin` on the device, with the new hub's address.
static uint32_t rejoin(struct sim *sim)
{
    char text[ADDRESS_TEXT_SIZE];
    const char *names[] = {text};
    address_print(&sim->nodes[NEW]->identity->address, text);
    struct sim_answer *answer = sim_client_request(
        sim, sim->nodes[DEVICE],
        &(struct control_request){.kind = CONTROL_REJOIN, .names = names, .name_count = 1});
    const uint32_t status = answer->exit_status;
    sim_answer_free(answer);
    return status;
}

static void device_finds_the_new_hub_at_the_old_address(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < VARIANT_COUNT; variant++) {
        struct sim *sim = begin(variant);
        if (variant & KNOWS_OF_REMOVAL)
            scenario_expel(sim->nodes[DEVICE], sim->nodes[OLD]);
        if (variant & WAS_OFF)
            sim_node_power_cut(sim->nodes[DEVICE]);
        replace_hub(sim);
        if (variant & WAS_OFF)
            sim_node_switch_on(sim->nodes[DEVICE]);
        scenario_wait(sim, is_back, NULL, variant & KNOWS_OF_REMOVAL ? MINUTES(3) : SECONDS(40));
        scenario_define(sim->nodes[NEW], &(struct sim_job){.name = "tick",
                                                           .every_ms = SECONDS(5),
                                                           .node = "n2",
                                                           .workers = DEFINITION_WORKERS_YES});
        sim_run(sim, SECONDS(20));
        assert_true(scenario_starts(sim, "tick") > 0);
        scenario_end(sim);
    }
}

static void rejoin_finds_it_at_another_address(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < WAS_OFF; variant++) {
        struct sim *sim = begin(variant);
        sim_node_power_cut(sim->nodes[OLD]);
        sim_node_switch_on(sim->nodes[NEW]);
        sim_run(sim, SECONDS(30));
        assert_false(is_back(sim, NULL));
        assert_int_equal(rejoin(sim), 0);
        scenario_wait(sim, is_back, NULL, SECONDS(10));
        scenario_end(sim);
    }
}

static void workers_and_expelled_nodes_gain_nothing(void **state)
{
    (void)state;
    enum { WORKER, EXPELLED_HUB, EXPELLED_DEVICE, CASE_COUNT };
    for (int kind = 0; kind < CASE_COUNT; kind++) {
        struct sim *sim = begin(kind == WORKER ? WORKER_HUB : 0);
        struct sim_node *device = sim->nodes[DEVICE], *hub = sim->nodes[NEW];
        if (kind == EXPELLED_HUB)
            scenario_expel(device, hub);
        sim_net_isolate(sim, DEVICE);
        replace_hub(sim);
        sim_run(sim, SECONDS(5));
        if (kind == EXPELLED_DEVICE)
            scenario_expel(hub, device);
        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(30));
        assert_int_equal(rejoin(sim), 1);
        assert_false(sim_inspect_member(device, hub).is_counted);
        assert_false(sim_inspect_member(hub, device).is_linked);
        assert_true(kind == EXPELLED_HUB || !sim_inspect_member(device, hub).is_admitted);
        assert_true(kind != WORKER || !sim_inspect_member(hub, device).is_admitted);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(device_finds_the_new_hub_at_the_old_address),
        cmocka_unit_test(rejoin_finds_it_at_another_address),
        cmocka_unit_test(workers_and_expelled_nodes_gain_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
