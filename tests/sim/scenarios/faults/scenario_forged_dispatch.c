// scenario_forged_dispatch.c - a malicious node dispatches runs of a job that it does not own.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "tests/sim/world/sim_malicious.h"

struct world { // five nodes; the attacker and the victim are the two that are not replicas
    struct sim *sim;
    struct sim_node *attacker, *victim, *replica;
};

static struct world begin(void)
{
    struct world world = {.sim = scenario_begin(5, 5, "2026-09-22 08:55:00")};
    // A takeover asks every node that joined within the last hour
    scenario_until(world.sim, "2026-09-22 10:00:20");
    scenario_define(world.sim->nodes[0], &(struct sim_job){.name = "work", .every_ms = MINUTES(1)});
    scenario_until(world.sim, "2026-09-22 10:02:05");
    struct sim_node *owner = scenario_owner(world.sim, "work");
    const struct sim_inspect_rank rank = sim_inspect_replicas(owner, "main/work");
    for (size_t i = 0; i < 5; i++) {
        struct sim_node *node = world.sim->nodes[i];
        if (!sim_inspect_rank_has(rank, node))
            *(world.attacker ? &world.victim : &world.attacker) = node;
        else if (node != owner)
            world.replica = node;
    }
    return world;
}

static struct ledger_claim claim_of(const struct sim_node *attacker, const struct sim_node *to,
                                    int64_t due_ms)
{
    const struct ledger_occurrence of = sim_malicious_due(attacker, "main/work", due_ms);
    return sim_malicious_remote_claim(attacker, to, &of, 2);
}

static size_t count_known(struct sim_node *node)
{
    return sim_inspect_job(node, "main/work").occurrence_count;
}

static void dispatch_from_unranked_node_starts_nothing(void **state)
{
    (void)state;
    const struct world world = begin();
    const struct ledger_claim claim =
        claim_of(world.attacker, world.victim, scenario_time("2026-09-22 10:02:00"));
    sim_malicious_dispatch(world.attacker, world.victim, MESSAGE_DISPATCH_START, &claim);
    sim_run(world.sim, SECONDS(10));
    assert_int_equal(scenario_starts(world.sim, "work"), 2);
    scenario_end(world.sim);
}

static void claim_with_run_of_another_executor_is_ignored(void **state)
{
    (void)state;
    const struct world world = begin();
    const struct ledger_claim claim =
        claim_of(world.replica, world.victim, scenario_time("2026-09-22 10:02:00"));
    struct ledger_claim forged = claim;
    forged.executor = world.replica->identity->id;
    sim_malicious_claim(world.replica, world.victim, &forged);
    sim_run(world.sim, SECONDS(1));
    sim_malicious_dispatch(world.replica, world.victim, MESSAGE_DISPATCH_CANCEL, &claim);
    sim_run(world.sim, MINUTES(1));
    assert_int_equal(scenario_starts(world.sim, "work"), 3);
    scenario_end(world.sim);
}

static void node_cannot_be_made_to_sign_future_result(void **state)
{
    (void)state;
    const struct world world = begin();
    const struct ledger_claim claim =
        claim_of(world.replica, world.victim, scenario_time("2026-09-23 10:00:00"));
    sim_malicious_dispatch(world.replica, world.victim, MESSAGE_DISPATCH_CANCEL, &claim);
    sim_malicious_dispatch(world.replica, world.victim, MESSAGE_DISPATCH_START, &claim);
    sim_run(world.sim, SECONDS(5));
    assert_int_equal(count_known(world.victim), 0);
    scenario_end(world.sim);
}

// Regression (seed 1340001051): a clone of the executor had reported the first attempt as lost.
static void no_attempt_starts_while_previous_one_runs(void **state)
{
    (void)state;
    const struct world world = begin();
    scenario_define(world.sim->nodes[0], &(struct sim_job){.name = "work",
                                                           .every_ms = MINUTES(1),
                                                           .busy = DEFINITION_BUSY_ALLOW,
                                                           .work = {"for=40000"}});
    sim_run(world.sim, SECONDS(3));
    struct ledger_claim claim = claim_of(world.replica, world.victim, scenario_time("2026-09-22 10:02:00"));
    const struct occurrence_id id = occurrence_id_of(&claim.occurrence);
    for (; claim.attempt <= 2; claim.attempt++) {
        claim.run = run_id_of(&id, &claim.executor, claim.executor_generation, claim.attempt);
        sim_malicious_dispatch(world.replica, world.victim, MESSAGE_DISPATCH_START, &claim);
        sim_run(world.sim, SECONDS(3));
        assert_int_equal(sim_inspect_count(world.victim, SIM_COUNT_RUNS), 1);
    }
    scenario_end(world.sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(dispatch_from_unranked_node_starts_nothing),
        cmocka_unit_test(claim_with_run_of_another_executor_is_ignored),
        cmocka_unit_test(node_cannot_be_made_to_sign_future_result),
        cmocka_unit_test(no_attempt_starts_while_previous_one_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
