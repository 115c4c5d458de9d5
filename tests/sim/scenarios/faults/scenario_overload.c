// scenario_overload.c - manual runs on a host so overloaded that most of its nodes are taken for dead.
//
// The operator's node then sees a small fleet, which has its own owner for every job. The other nodes receive
// the request later, without its outcome.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

enum { NODE_COUNT = 20, FEW = 3, JOB_COUNT = 4 };
static const char *const NAMES[JOB_COUNT] = {"a", "b", "c", "d"};

static bool sees_few(struct sim *sim, void *context)
{
    (void)context;
    return sim_inspect_state_count(sim->nodes[0], CONTROL_DEAD) == NODE_COUNT - FEW;
}

static struct sim *begin(uint64_t seed, enum definition_spread spread)
{
    struct sim *sim = scenario_begin(seed, NODE_COUNT, "2026-09-22 10:00:00");
    for (size_t i = 0; i < JOB_COUNT; i++)
        scenario_define(
            sim->nodes[0],
            &(struct sim_job){.name = NAMES[i], .every_ms = HOURS(24), .spread = spread, .work = {"for=50"}});
    sim_run(sim, SECONDS(15));
    for (size_t i = FEW; i < NODE_COUNT; i++)
        sim_node_stop(sim->nodes[i]);
    scenario_wait(sim, sees_few, NULL, MINUTES(2));
    sim_run(sim, SECONDS(1));
    return sim;
}

static void recover(struct sim *sim)
{
    for (size_t i = FEW; i < NODE_COUNT; i++) {
        sim_node_continue(sim->nodes[i]);
        sim_run(sim, sim_random(sim, 300));
    }
    sim_run(sim, SECONDS(40));
}

static void returning_owner_does_not_repeat_a_manual_run(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct sim *sim = begin(seed, 0);
        for (size_t i = 0; i < JOB_COUNT; i++)
            scenario_run_now(sim->nodes[0], NAMES[i]);
        sim_run(sim, SECONDS(3));
        assert_int_equal(sim->check->start_count, JOB_COUNT);
        recover(sim);
        assert_int_equal(sim->check->start_count, JOB_COUNT);
        scenario_end(sim);
    }
}

// The reverse: the run is over when the overload begins, and the new owner has the request but not the
// outcome.
static void new_owner_does_not_repeat_a_manual_run(void **state)
{
    (void)state;
    struct sim *sim = begin(4, 0);
    recover(sim);
    for (size_t i = 0; i < JOB_COUNT; i++)
        scenario_run_now(sim->nodes[0], NAMES[i]);
    sim_run(sim, SECONDS(3));
    assert_int_equal(sim->check->start_count, JOB_COUNT);
    for (size_t i = FEW; i < NODE_COUNT; i++)
        sim_node_stop(sim->nodes[i]);
    scenario_wait(sim, sees_few, NULL, MINUTES(2));
    sim_run(sim, SECONDS(20));
    recover(sim);
    assert_int_equal(sim->check->start_count, JOB_COUNT);
    scenario_end(sim);
}

// More nodes return than a takeover queries. The other side's owner must be among those that it does.
static void one_owner_remains_after_many_nodes_return(void **state)
{
    enum { LARGE_COUNT = 60 };
    size_t job_count = 12;
    (void)state;
    struct sim *sim = scenario_begin_large(6, LARGE_COUNT, "2026-09-22 10:00:00");
    scenario_define_many(sim->nodes[0], job_count);
    sim_run(sim, SECONDS(5));
    for (size_t i = 0; i < 2 * FEW; i++)
        for (size_t k = 2 * FEW; k < LARGE_COUNT; k++)
            sim_net_cut_wire(sim, i, k);
    sim_run(sim, SECONDS(30));
    assert_false(scenario_all_owned(sim, &job_count));
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(30));
    const size_t before = sim->check->start_count;
    for (size_t i = 0; i < job_count; i++)
        scenario_run_now(sim->nodes[0], sim->jobs->names[i].job.name);
    sim_run(sim, SECONDS(3));
    assert_int_equal(sim->check->start_count - before, job_count);
    assert_true(scenario_all_owned(sim, &job_count));
    scenario_end(sim);
}

static void keep_run(const struct control_reply *reply, void *run)
{
    if (reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task)
        *(struct control_run *)run = reply->is.run;
}

static void run_on_all_nodes_counts_those_that_seem_dead(void **state)
{
    (void)state;
    struct sim *sim = begin(5, DEFINITION_SPREAD_ALL);
    const struct sim_record record = sim_job_run(sim, "a");
    struct control_run run = {0};
    char id[2 * HASH_SIZE + 1];
    hex_encode(record.id.hash.b, HASH_SIZE, id);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_WAIT, .run = id}, keep_run,
                     &run);
    assert_int_equal(run.task_count, NODE_COUNT);
    assert_int_equal(run.ok_count, FEW);
    assert_int_equal(run.offline_count, NODE_COUNT - FEW);
    assert_int_not_equal(run.status, LEDGER_OK);
    recover(sim);
    assert_int_equal(scenario_starts(sim, "a"), NODE_COUNT);
    scenario_end(sim);
}

static uint64_t count_dials(const struct sim *sim)
{
    uint64_t count = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        count += sim_inspect_count(sim->nodes[i], SIM_COUNT_DIALS);
    return count;
}

// The nodes take turns on the CPU, each waiting for over a second.
static void large_fleet_backs_off_while_its_host_is_overloaded(void **state)
{
    enum { LARGE_COUNT = 70, TURN_COUNT = 15 };
    (void)state;
    struct sim *sim = scenario_begin_large(7, LARGE_COUNT, "2026-09-22 10:00:00");
    sim_run(sim, SECONDS(25));
    const uint64_t dial_count = count_dials(sim);
    for (size_t i = 0; i < LARGE_COUNT; i++)
        sim_node_stop(sim->nodes[i]);
    for (size_t i = 0; i < LARGE_COUNT * TURN_COUNT; i++) {
        sim_node_continue(sim->nodes[i % LARGE_COUNT]);
        sim_run(sim, 20);
        sim_node_stop(sim->nodes[i % LARGE_COUNT]);
    }
    for (size_t i = 0; i < LARGE_COUNT; i++)
        sim_node_continue(sim->nodes[i]);
    assert_true(scenario_all_connected(sim, NULL));
    assert_in_range(count_dials(sim) - dial_count, 0, 3 * LARGE_COUNT);
    sim_run(sim, SECONDS(15));
    for (size_t i = 0; i < LARGE_COUNT; i++)
        assert_int_equal(sim_inspect_backoff_ms(sim->nodes[i]), 0);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(large_fleet_backs_off_while_its_host_is_overloaded),
        cmocka_unit_test(one_owner_remains_after_many_nodes_return),
        cmocka_unit_test(returning_owner_does_not_repeat_a_manual_run),
        cmocka_unit_test(new_owner_does_not_repeat_a_manual_run),
        cmocka_unit_test(run_on_all_nodes_counts_those_that_seem_dead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
