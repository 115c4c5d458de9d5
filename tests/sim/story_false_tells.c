// story_false_tells.c - a member hands over runs of a job that it does not own.
#include "tests/sim/story.h"

#include "node/core/state.h"
#include "tests/sim/sim_liar.h"

struct world { // of five nodes; the liar and its victim are those that are no keepers
    struct sim *sim;
    struct sim_node *liar, *victim, *keeper;
};

static struct world begin(void)
{
    struct world world = {.sim = story_begin(5, 5, "2026-09-22 08:55:00")};
    struct owner_rank rank;
    story_until(world.sim, "2026-09-22 10:00:20"); // a take asks all who have come within an hour
    story_define(world.sim->nodes[0], &(struct sim_job){.name = "work", .every_ms = MINUTES(1)});
    story_until(world.sim, "2026-09-22 10:02:05");
    struct sim_node *owner = story_owner(world.sim, "work");
    assert_true(replication_find_keepers(&owner->core->ledger, "main/work", &rank));
    for (size_t i = 0; i < 5; i++) {
        struct sim_node *node = world.sim->nodes[i];
        if (!node_id_is_among(&node->identity->id, rank.nodes, rank.count))
            *(world.liar ? &world.victim : &world.liar) = node;
        else if (node != owner)
            world.keeper = node;
    }
    return world;
}

static struct ledger_claim claim_of(const struct sim_node *liar, const struct sim_node *to, int64_t due_ms)
{
    const struct ledger_occurrence of = sim_liar_due(liar, "main/work", due_ms);
    return sim_liar_hand_over(liar, to, &of, 2);
}

static size_t count_known(struct sim_node *node)
{
    return jobs_find(&node->core->jobs, "main/work")->known.count;
}

static void who_is_not_in_line_for_a_job_makes_nobody_run_it(void **state)
{
    (void)state;
    const struct world world = begin();
    const struct ledger_claim claim = claim_of(world.liar, world.victim, story_time("2026-09-22 10:02:00"));
    sim_liar_tell(world.liar, world.victim, MESSAGE_TELL_START, &claim);
    sim_run(world.sim, SECONDS(10));
    assert_int_equal(story_starts(world.sim, "work"), 2);
    story_end(world.sim);
}

static void a_claim_with_the_run_of_another_executor_teaches_nothing(void **state)
{
    (void)state;
    const struct world world = begin();
    const struct ledger_claim claim = claim_of(world.keeper, world.victim, story_time("2026-09-22 10:02:00"));
    struct ledger_claim forged = claim;
    forged.executor = world.keeper->identity->id;
    sim_liar_claim(world.keeper, world.victim, &forged);
    sim_run(world.sim, SECONDS(1));
    sim_liar_tell(world.keeper, world.victim, MESSAGE_TELL_CANCEL, &claim);
    sim_run(world.sim, MINUTES(1));
    assert_int_equal(story_starts(world.sim, "work"), 3);
    story_end(world.sim);
}

static void nobody_is_made_to_sign_the_end_of_what_is_to_come(void **state)
{
    (void)state;
    const struct world world = begin();
    const struct ledger_claim claim = claim_of(world.keeper, world.victim, story_time("2026-09-23 10:00:00"));
    sim_liar_tell(world.keeper, world.victim, MESSAGE_TELL_CANCEL, &claim);
    sim_liar_tell(world.keeper, world.victim, MESSAGE_TELL_START, &claim);
    sim_run(world.sim, SECONDS(5));
    assert_int_equal(count_known(world.victim), 0);
    story_end(world.sim);
}

// Seed 1340001051: there a copy of the executor had called the first attempt lost.
static void no_attempt_starts_where_the_one_before_still_runs(void **state)
{
    (void)state;
    const struct world world = begin();
    story_define(world.sim->nodes[0], &(struct sim_job){.name = "work",
                                                        .every_ms = MINUTES(1),
                                                        .busy = DEFINITION_BUSY_ALLOW,
                                                        .work = {"for=40000"}});
    sim_run(world.sim, SECONDS(3));
    struct ledger_claim claim = claim_of(world.keeper, world.victim, story_time("2026-09-22 10:02:00"));
    const struct occurrence_id id = occurrence_id_of(&claim.occurrence);
    for (; claim.attempt <= 2; claim.attempt++) {
        claim.run = run_id_of(&id, &claim.executor, claim.executor_generation, claim.attempt);
        sim_liar_tell(world.keeper, world.victim, MESSAGE_TELL_START, &claim);
        sim_run(world.sim, SECONDS(3));
        assert_int_equal(world.victim->core->runs.count, 1);
    }
    story_end(world.sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_is_not_in_line_for_a_job_makes_nobody_run_it),
        cmocka_unit_test(a_claim_with_the_run_of_another_executor_teaches_nothing),
        cmocka_unit_test(nobody_is_made_to_sign_the_end_of_what_is_to_come),
        cmocka_unit_test(no_attempt_starts_where_the_one_before_still_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
