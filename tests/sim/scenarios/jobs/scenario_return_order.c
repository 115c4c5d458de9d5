// scenario_return_order.c - a node returns, and a new run request reaches it before or among the older ones.
#include "tests/sim/world/scenario.h"

enum { AWAY = 2, REQUEST_COUNT = 2 };

struct trial {
    struct sim *sim;
    struct hash requests[REQUEST_COUNT];
    size_t count;
};

static void request_run(struct trial *trial, size_t node)
{
    const struct sim_record record = sim_job_run(trial->sim, "work");
    trial->requests[trial->count++] = record.id.hash;
    assert_int_equal(sim_client_put(trial->sim, trial->sim->nodes[node], record), SIM_PUT_ADDED);
}

static void isolate(struct sim_node *node)
{
    sim_net_isolate(node->sim, node->index);
}

// The job's only node goes offline and misses a request. By the end, only a table sync can bring that one.
static struct trial begin(void (*take_offline)(struct sim_node *), enum definition_spread spread)
{
    static const struct label THIRD = {"number", "3"};
    struct trial trial = {.sim = scenario_begin(1, 3, "2026-09-22 10:00:00")};
    scenario_define(
        trial.sim->nodes[0],
        &(struct sim_job){.name = "work", .every_ms = HOURS(240), .spread = spread, .where = {&THIRD, 1}});
    sim_run(trial.sim, SECONDS(10));
    take_offline(trial.sim->nodes[AWAY]);
    sim_run(trial.sim, SECONDS(20));
    request_run(&trial, 0);
    sim_run(trial.sim, SECONDS(30));
    return trial;
}

static void end_in_order(struct trial *trial)
{
    sim_net_heal_all(trial->sim);
    sim_run(trial->sim, SECONDS(40));
    assert_int_equal(scenario_starts(trial->sim, "work"), REQUEST_COUNT);
    for (size_t i = 0; i < REQUEST_COUNT; i++)
        assert_true(hash_equal(&trial->sim->check->starts[i].cause, &trial->requests[i]));
    scenario_end(trial->sim);
}

// The sync needs TCP, which comes up half a second after the machine.
static void request_right_after_waking_up_waits_for_the_sync(void **state)
{
    (void)state;
    struct trial trial = begin(sim_node_sleep, DEFINITION_SPREAD_ALL);
    sim_net_block_tcp(trial.sim, AWAY);
    sim_node_wake(trial.sim->nodes[AWAY]);
    sim_run(trial.sim, 200);
    request_run(&trial, AWAY);
    sim_run(trial.sim, 300);
    end_in_order(&trial);
}

// The old request arrives late, so its owner doubts for 2 s whether another node has run it.
static void request_in_doubt_keeps_its_place(void **state)
{
    (void)state;
    struct trial trial = begin(sim_node_power_cut, 0);
    sim_node_switch_on(trial.sim->nodes[AWAY]);
    sim_run(trial.sim, 1500);
    request_run(&trial, AWAY);
    end_in_order(&trial);
}

// Gossip works again before TCP does.
static void request_right_after_a_partition_waits_for_the_sync(void **state)
{
    (void)state;
    struct trial trial = begin(isolate, DEFINITION_SPREAD_ALL);
    sim_net_heal_all(trial.sim);
    sim_net_block_tcp(trial.sim, AWAY);
    scenario_wait(trial.sim, scenario_all_connected, NULL, MINUTES(1));
    request_run(&trial, 0);
    sim_run(trial.sim, 500);
    end_in_order(&trial);
}

// The new process has never heard from the others.
static void restart_during_a_partition_does_not_end_the_wait_for_the_sync(void **state)
{
    (void)state;
    struct trial trial = begin(isolate, DEFINITION_SPREAD_ALL);
    sim_node_kill_network(trial.sim->nodes[AWAY]);
    sim_run(trial.sim, SECONDS(30));
    sim_net_heal_all(trial.sim);
    sim_net_block_tcp(trial.sim, AWAY);
    scenario_wait(trial.sim, scenario_all_connected, NULL, MINUTES(1));
    request_run(&trial, 0);
    sim_run(trial.sim, 500);
    end_in_order(&trial);
}

// The partition opens in one direction at a time. The others see the node
// return and send it a rumor, while it still has no answer to its own probes.
static void request_that_outruns_the_return_of_its_sender_waits_for_the_sync(void **state)
{
    (void)state;
    struct trial trial = begin(isolate, DEFINITION_SPREAD_ALL);
    struct sim *sim = trial.sim;
    sim_net_block_tcp(sim, AWAY);
    sim_net_heal(sim, 0, AWAY);
    sim_run(sim, SECONDS(10)); // the node learns that it was declared dead, and signs a new record
    sim_net_isolate(sim, AWAY);
    sim_net_heal(sim, AWAY, 0);
    sim_net_heal(sim, AWAY, 1);
    sim_run(sim, 1500);
    sim_net_isolate(sim, AWAY);
    sim_net_heal(sim, 0, AWAY);
    request_run(&trial, 0);
    sim_run(sim, 300);
    end_in_order(&trial);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(request_right_after_waking_up_waits_for_the_sync),
        cmocka_unit_test(request_in_doubt_keeps_its_place),
        cmocka_unit_test(request_right_after_a_partition_waits_for_the_sync),
        cmocka_unit_test(restart_during_a_partition_does_not_end_the_wait_for_the_sync),
        cmocka_unit_test(request_that_outruns_the_return_of_its_sender_waits_for_the_sync),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
