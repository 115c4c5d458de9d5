// scenario_chain.c - five nodes that each reach only their neighbours. A path has at most one relay, so the
// first node, which owns the job, has no path to the last two, although all are alive.
#include "tests/sim/world/scenario.h"

enum { NODE_COUNT = 5, MIDDLE = 2, LAST = 4, SEED_COUNT = 4 };

static void cut_to_chain(struct sim *sim)
{
    for (size_t i = 0; i < NODE_COUNT; i++)
        for (size_t k = i + 2; k < NODE_COUNT; k++)
            sim_net_cut_wire(sim, i, k);
}

static struct sim *begin(uint64_t seed, struct sim_job job)
{
    struct sim *sim = scenario_begin(seed, NODE_COUNT, "2026-09-22 10:00:00");
    job.name = "work";
    job.prefer = job.node ? NULL : "n1";
    job.at_ms = job.every_ms ? 0 : scenario_time("2026-09-23 10:00:00");
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(10));
    assert_ptr_equal(scenario_owner(sim, "work"), sim->nodes[0]);
    return sim;
}

static struct sim *begin_chain(uint64_t seed, struct sim_job job)
{
    struct sim *sim = begin(seed, job);
    cut_to_chain(sim);
    sim_run(sim, MINUTES(1));
    return sim;
}

struct seen {
    enum reason_code code;
    size_t count;                       // problems or runs with that reason
    size_t duplicate_count, open_count; // runs and tasks
};

static void visit(const struct control_reply *reply, void *context)
{
    struct seen *seen = context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        seen->count += reason_find(reply->is.status.problems[i], seen->code) != NULL;
    if (reply->kind != CONTROL_REPLY_RUN)
        return;
    seen->count += reason_find(reply->is.run.reason, seen->code) != NULL;
    seen->duplicate_count += reply->is.run.is_duplicate;
    seen->open_count += reply->is.run.status == LEDGER_OPEN;
}

// Asks the middle node, which reaches all others.
static struct seen ask(struct sim *sim, enum control_request_kind kind, enum reason_code code)
{
    struct seen seen = {.code = code};
    const struct control_request request = {.kind = kind, .job = kind == CONTROL_RUNS ? "main/work" : NULL};
    scenario_request(sim->nodes[MIDDLE], &request, visit, &seen);
    return seen;
}

// No shard was sent to an unreachable node, so none counts as lost.
static void shards_go_to_reachable_nodes(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        struct sim *sim = begin_chain(seed, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 5},
                                                             .on_lost = DEFINITION_ON_LOST_REPORT});
        scenario_run_now(sim->nodes[MIDDLE], "work");
        sim_run(sim, SECONDS(50));
        assert_int_equal(ask(sim, CONTROL_RUNS, REASON_TASKS_OK).count, 1);
        assert_int_equal(scenario_starts(sim, "work"), 5);
        sim_run(sim, MINUTES(5));
        scenario_run_now(sim->nodes[MIDDLE], "work");
        sim_run(sim, SECONDS(20));
        assert_int_equal(scenario_starts(sim, "work"), 10);

        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(30));
        assert_int_equal(scenario_starts(sim, "work"), 10);
        assert_int_equal(ask(sim, CONTROL_STATUS, REASON_NODE_UNREACHABLE).count, 0);
        scenario_run_now(sim->nodes[MIDDLE], "work");
        sim_run(sim, SECONDS(10));
        assert_int_equal(sim->nodes[LAST]->started_count, 1);
        scenario_end(sim);
    }
}

static void rollout_ends_and_names_the_unreachable_nodes(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        struct sim *sim = begin_chain(seed, (struct sim_job){.parts = {.kind = SPREAD_ROLLING}});
        scenario_run_now(sim->nodes[MIDDLE], "work");
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "work"), 3);
        const struct seen runs = ask(sim, CONTROL_RUNS, REASON_NODE_UNREACHABLE);
        assert_int_equal(runs.open_count, 0);
        assert_int_equal(runs.count, 2);
        assert_int_equal(ask(sim, CONTROL_STATUS, REASON_NODE_UNREACHABLE).count, 1);
        scenario_end(sim);
    }
}

static void manual_run_on_unreachable_node_is_missed(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        struct sim *sim = begin_chain(seed, (struct sim_job){0});
        struct sim_node *last = sim->nodes[LAST];
        assert_int_equal(sim_client_put(sim, last, sim_job_run_on(sim, "work", &last->identity->id)),
                         SIM_PUT_ADDED);
        sim_run(sim, SECONDS(45));
        assert_int_equal(ask(sim, CONTROL_RUNS, REASON_NODE_UNREACHABLE).count, 1);
        assert_int_equal(ask(sim, CONTROL_STATUS, REASON_NODE_UNREACHABLE).count, 1);
        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(30));
        assert_int_equal(scenario_starts(sim, "work"), 0);
        scenario_end(sim);
    }
}

static void shards_that_lose_their_path_are_repeated_and_listed(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        struct sim *sim = begin(
            seed, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 5}, .work = {"for=90000"}});
        scenario_run_now(sim->nodes[MIDDLE], "work");
        sim_run(sim, SECONDS(5));
        cut_to_chain(sim);
        sim_run(sim, MINUTES(4));
        assert_int_equal(ask(sim, CONTROL_RUNS, REASON_TASKS_OK).count, 1);
        assert_int_equal(scenario_starts(sim, "work"), 7);
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(2));
        struct seen seen = {0};
        const struct control_request request = {.kind = CONTROL_RUNS, .job = "main/work", .duplicates = true};
        scenario_request(sim->nodes[MIDDLE], &request, visit, &seen);
        assert_int_equal(seen.duplicate_count, 2);
        scenario_end(sim);
    }
}

// The group's owner must hear from every node once, so only the middle node could grant permits.
static void blocked_group_reaches_status(void **state)
{
    (void)state;
    size_t blocked_count = 0;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        struct sim *sim = begin_chain(seed, (struct sim_job){.group = {.name = "db", .limit = 1}});
        scenario_run_now(sim->nodes[MIDDLE], "work");
        sim_run(sim, SECONDS(30));
        const bool is_blocked = scenario_starts(sim, "work") == 0;
        blocked_count += is_blocked;
        assert_int_equal(ask(sim, CONTROL_STATUS, REASON_GROUP_BLOCKED).count, is_blocked);
        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(30));
        assert_int_equal(scenario_starts(sim, "work"), 1);
        assert_int_equal(ask(sim, CONTROL_STATUS, REASON_GROUP_BLOCKED).count, 0);
        scenario_end(sim);
    }
    assert_true(blocked_count > 0);
}

static void upstream_result_without_a_path_reaches_status(void **state)
{
    (void)state;
    static const char *const UPSTREAM[] = {"main/work"};
    static const struct definition_trigger AFTER = {
        .kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 1};
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        struct sim *sim = begin_chain(seed, (struct sim_job){.node = "n1"});
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "next", .waits = &AFTER, .node = "n5"});
        sim_run(sim, MINUTES(1));
        scenario_run_now(sim->nodes[MIDDLE], "work");
        sim_run(sim, MINUTES(10));
        assert_int_equal(ask(sim, CONTROL_STATUS, REASON_RESULTS_BLOCKED).count, 1);
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(6));
        assert_int_equal(scenario_starts(sim, "next"), 1);
        assert_int_equal(ask(sim, CONTROL_STATUS, REASON_RESULTS_BLOCKED).count, 0);
        scenario_end(sim);
    }
}

static void alert_without_a_path_reaches_status(void **state)
{
    (void)state;
    static const struct definition_trigger OF_ALL = {
        .kind = DEFINITION_ALERT, .changes = DEFINITION_OF_ALL, .delay_ms = MINUTES(2)};
    struct sim *sim = begin_chain(1, (struct sim_job){.work = {"exit=1"}});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "phone", .waits = &OF_ALL, .node = "n5"});
    sim_run(sim, MINUTES(1));
    scenario_run_now(sim->nodes[MIDDLE], "work");
    for (int i = 0; i < 4; i++) {
        sim_run(sim, SECONDS(40));
        assert_int_equal(ask(sim, CONTROL_STATUS, REASON_ALERTS_BLOCKED).count, 1);
    }
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(90));
    assert_int_equal(scenario_starts(sim, "phone"), 1);
    assert_int_equal(ask(sim, CONTROL_STATUS, REASON_ALERTS_BLOCKED).count, 0);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shards_go_to_reachable_nodes),
        cmocka_unit_test(rollout_ends_and_names_the_unreachable_nodes),
        cmocka_unit_test(manual_run_on_unreachable_node_is_missed),
        cmocka_unit_test(shards_that_lose_their_path_are_repeated_and_listed),
        cmocka_unit_test(blocked_group_reaches_status),
        cmocka_unit_test(upstream_result_without_a_path_reaches_status),
        cmocka_unit_test(alert_without_a_path_reaches_status),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
