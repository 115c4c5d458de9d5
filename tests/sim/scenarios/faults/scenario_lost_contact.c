// scenario_lost_contact.c - how long a node waits for peers that it cannot reach, and what it assumes they
// ran.
#include "tests/sim/scenarios/faults/staged_faults.h"

static const struct sim_job FREQUENT = {
    .name = "work", .every_ms = SECONDS(1), .prefer = "n1", .work = {"for=10"}};
// Due at 10:01.
static const struct sim_job HOURLY = {
    .name = "work", .every_ms = HOURS(1), .anchor_ms = MINUTES(1), .prefer = "n1", .work = {"for=10"}};

static struct sim *begin(const struct sim_job *job)
{
    struct sim *sim = scenario_begin(1, 3, AT("10:00:00"));
    scenario_define(sim->nodes[0], job);
    sim_run(sim, SECONDS(10));
    return sim;
}

// The wait is 2 s, instead of the 5 s for other stalled replicas.
static void restarted_owner_waits_only_briefly_for_a_replica_without_tcp(void **state)
{
    (void)state;
    struct sim *sim = begin(&FREQUENT);
    sim_net_block_tcp(sim, 2);
    sim_node_kill_network(sim->nodes[2]);
    sim_run(sim, MINUTES(1) + 500);
    sim_node_kill_network(sim->nodes[0]);
    assert_ptr_equal(await_start(sim, 4500), sim->nodes[0]);
    scenario_end(sim);
}

// The probes that waited in the stream of the stopped node must not count as a slow network. Dead nodes
// are probed at random times, so the length of the stop varies.
static void outage_of_a_peer_does_not_delay_the_next_failover_without_udp(void **state)
{
    (void)state;
    struct sim_job job = FREQUENT;
    job.not_node = "n2";
    for (uint64_t stop_s = 6; stop_s <= 12; stop_s += 2) {
        struct sim *sim = begin(&job);
        sim_net_block_udp(sim, 2);
        sim_run(sim, SECONDS(40));
        sim_node_stop(sim->nodes[1]);
        sim_run(sim, SECONDS(stop_s));
        sim_node_continue(sim->nodes[1]);
        sim_run(sim, SECONDS(15) + 250);
        sim_node_power_cut(sim->nodes[0]);
        assert_ptr_equal(await_start(sim, SECONDS(10)), sim->nodes[2]);
        scenario_end(sim);
    }
}

static void node_that_boots_first_after_a_power_cut_does_not_repeat_the_last_run(void **state)
{
    (void)state;
    struct sim *sim = begin(&HOURLY);
    assert_ptr_equal(await_start(sim, MINUTES(1)), sim->nodes[0]);
    sim_node_power_cut(sim->nodes[1]); // before the result arrives
    sim_run(sim, SECONDS(2));
    sim_node_power_cut(sim->nodes[0]);
    sim_node_power_cut(sim->nodes[2]);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_int_equal(count_runs(sim->nodes[1], LEDGER_OPEN), 1);
    sim_node_switch_on(sim->nodes[0]);
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_int_equal(count_runs(sim->nodes[1], LEDGER_OK), 1);
    scenario_end(sim);
}

static void lone_node_runs_what_fell_due_during_its_orderly_reboot(void **state)
{
    (void)state;
    struct sim *sim = begin(&HOURLY);
    sim_node_power_cut(sim->nodes[1]);
    sim_node_power_cut(sim->nodes[2]);
    scenario_until(sim, AT("10:00:58"));
    sim_node_shut_down(sim->nodes[0]);
    scenario_until(sim, AT("10:01:02"));
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_OK), 1);
    scenario_end(sim);
}

// To the others the node is merely offline, and it has taken the only record of its run along.
static void run_of_a_node_that_left_unheard_stays_open_until_it_is_expelled(void **state)
{
    (void)state;
    struct sim *sim = begin(&HOURLY);
    sim_node_power_cut(sim->nodes[1]);
    sim_node_power_cut(sim->nodes[2]);
    sim_net_isolate(sim, 0);
    scenario_until(sim, AT("10:01:10"));
    sim_node_switch_on(sim->nodes[1]);
    sim_node_switch_on(sim->nodes[2]);
    sim_answer_free(sim_client_request(sim, sim->nodes[0], &(struct control_request){.kind = CONTROL_LEAVE}));
    sim_run(sim, MINUTES(1));
    assert_true(sim->nodes[0]->has_left);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(2));
    assert_int_equal(count_runs(scenario_owner(sim, "work"), LEDGER_OPEN), 1);
    scenario_expel(sim->nodes[1], sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(count_runs(sim->nodes[1], LEDGER_LOST), 1);
    assert_int_equal(scenario_starts(sim, "work"), 1);
    scenario_end(sim);
}

static void metered_node_behind_a_new_nat_gets_its_job_when_it_next_probes(void **state)
{
    (void)state;
    struct sim *sim = sim_new(1, 3, scenario_time(AT("10:00:00")));
    sim->nodes[2]->profile = PROFILE_METERED;
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, MINUTES(3) + SECONDS(15));
    sim_firewall_set(sim->nodes[2], SIM_FIREWALL_SYMMETRIC_NAT);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "work", .every_ms = SECONDS(10), .node = "n3"});
    assert_ptr_equal(await_start(sim, MINUTES(2)), sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    assert_true(count_runs(sim->nodes[0], LEDGER_OK) >= 5);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(restarted_owner_waits_only_briefly_for_a_replica_without_tcp),
        cmocka_unit_test(outage_of_a_peer_does_not_delay_the_next_failover_without_udp),
        cmocka_unit_test(node_that_boots_first_after_a_power_cut_does_not_repeat_the_last_run),
        cmocka_unit_test(lone_node_runs_what_fell_due_during_its_orderly_reboot),
        cmocka_unit_test(run_of_a_node_that_left_unheard_stays_open_until_it_is_expelled),
        cmocka_unit_test(metered_node_behind_a_new_nat_gets_its_job_when_it_next_probes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
