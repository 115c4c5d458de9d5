// scenario_worker_chains.c - dependencies between jobs whose workers do not hold each other's definitions.
#include "tests/sim/world/scenario.h"

static const struct label NUMBER_4 = {"number", "4"};
static const char *const A_AND_B[] = {"main/a", "main/b"};
static const struct definition_trigger AFTER_A = {
    .kind = DEFINITION_AFTER, .jobs = A_AND_B, .job_count = 1, .outcome = DEFINITION_OUTCOME_ANY};
static const struct definition_trigger AFTER_B = {
    .kind = DEFINITION_AFTER, .jobs = A_AND_B + 1, .job_count = 1};

static struct sim *begin(uint64_t seed)
{
    return scenario_begin_with_workers(seed, 3, 4, "2026-09-22 10:00:00");
}

static void define(struct sim *sim, struct sim_job job)
{
    job.workers = DEFINITION_WORKERS_YES;
    job.every_ms = job.waits || job.at_ms ? 0 : MINUTES(1);
    scenario_define(sim->nodes[0], &job);
}

static void count_denied(const struct control_reply *reply, void *count)
{
    *(size_t *)count += reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_DENIED;
}

static void waiting_run_is_denied_when_its_upstream_node_is_expelled(void **state)
{
    (void)state;
    struct sim *sim = begin(3);
    size_t count = 0;
    define(sim, (struct sim_job){.name = "b", .node = "n5", .at_ms = sim_wall_ms(sim) + 5000});
    define(sim, (struct sim_job){.name = "a", .node = "n4", .waits = &AFTER_B, .work = {"for=20000"}});
    sim_run(sim, SECONDS(2));
    scenario_run_now(sim->nodes[0], "b");
    sim_run(sim, SECONDS(10));
    scenario_expel(sim->nodes[0], sim->nodes[4]);
    sim_run(sim, SECONDS(30));
    assert_int_equal(sim->check->denied_count, 1); // the simulator stops at every denial
    sim->failure[0] = 0;
    sim_run(sim, SECONDS(5));
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_RUNS, .job = "main/a"},
                     count_denied, &count);
    assert_int_equal(count, 1);
    assert_int_equal(scenario_starts(sim, "a"), 1);
    scenario_end(sim);
}

// The downstream node is cut off until after the expulsion: a peer, and then a worker.
static void result_of_an_expelled_node_gives_a_denied_run(void **state)
{
    (void)state;
    for (size_t index = 2; index <= 3; index++) {
        struct sim *sim = begin(3);
        struct sim_node *node = sim->nodes[index];
        size_t count = 0;
        define(sim, (struct sim_job){.name = "b", .node = "n5", .at_ms = sim_wall_ms(sim) + 15000});
        define(sim, (struct sim_job){.name = "a", .node = node->identity->name, .waits = &AFTER_B});
        sim_run(sim, SECONDS(5));
        scenario_partition(sim, 1U << 2 | 1U << 3, 0x7f & ~(1U << 2 | 1U << 3));
        sim_run(sim, SECONDS(30));
        scenario_expel(sim->nodes[2], sim->nodes[4]);
        sim_run(sim, SECONDS(5));
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(2));
        assert_int_equal(sim->check->denied_count, 1);
        sim->failure[0] = 0;
        sim_run(sim, SECONDS(5));
        sim_node_kill_network(node);
        sim_run(sim, SECONDS(30));
        scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_RUNS, .job = "main/a"},
                         count_denied, &count);
        assert_int_equal(count, 1);
        assert_int_equal(scenario_starts(sim, "a"), 0);
        scenario_end(sim);
    }
}

static void cycle_across_workers_is_throttled(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    define(sim, (struct sim_job){.name = "a", .node = "n4", .waits = &AFTER_B});
    define(sim, (struct sim_job){.name = "b", .node = "n5", .waits = &AFTER_A});
    scenario_run_now(sim->nodes[0], "a");
    sim_run(sim, SECONDS(30));
    assert_in_range(scenario_starts(sim, "b"), DEFINITION_RATE_DEFAULT, DEFINITION_RATE_DEFAULT + 1);
    scenario_end(sim);
}

static void each_skipped_run_of_a_worker_triggers(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    struct definition_trigger hook = AFTER_A; // a skip of a busy job fires only hooks
    hook.jobs = (const char *const[]){"main/*"};
    define(sim, (struct sim_job){.name = "b", .node = "n1", .waits = &hook});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "a",
                                                     .node = "n4",
                                                     .workers = DEFINITION_WORKERS_YES,
                                                     .every_ms = SECONDS(2),
                                                     .work = {"for=900000"}});
    sim_run(sim, SECONDS(5));
    sim_net_isolate(sim, 3);
    sim_run(sim, SECONDS(40));
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(35));
    assert_in_range(scenario_starts(sim, "b"), 38, 40);
    scenario_end(sim);
}

static void note_overdue(const struct control_reply *reply, void *is_overdue)
{
    *(bool *)is_overdue |= reply->kind == CONTROL_REPLY_JOB && reply->is.job.health == HEALTH_OVERDUE;
}

static void peers_report_an_overdue_join_of_workers(void **state)
{
    (void)state;
    static const struct definition_trigger join = {
        .kind = DEFINITION_AFTER, .jobs = A_AND_B, .job_count = 2, .all = true, .period_ms = MINUTES(1)};
    struct sim *sim = begin(1);
    define(sim, (struct sim_job){.name = "a", .node = "n1"});
    define(sim, (struct sim_job){.name = "b", .node = "n5", .work = {"exit=1"}});
    define(sim, (struct sim_job){.name = "join",
                                 .where = {&NUMBER_4, 1},
                                 .spread = DEFINITION_SPREAD_ALL,
                                 .waits = &join,
                                 .expect_within_ms = SECONDS(30)});
    for (size_t i = 0; i < 2; i++) {
        bool is_overdue = false;
        sim_run(sim, MINUTES(4));
        scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_JOBS}, note_overdue,
                         &is_overdue);
        assert_int_equal(is_overdue, i == 0);
        define(sim, (struct sim_job){.name = "b", .node = "n5"});
    }
    scenario_end(sim);
}

int main(int count, char **arguments)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_run_is_denied_when_its_upstream_node_is_expelled),
        cmocka_unit_test(result_of_an_expelled_node_gives_a_denied_run),
        cmocka_unit_test(cycle_across_workers_is_throttled),
        cmocka_unit_test(each_skipped_run_of_a_worker_triggers),
        cmocka_unit_test(peers_report_an_overdue_join_of_workers),
    };
    if (count > 1)
        cmocka_set_test_filter(arguments[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
