// scenario_features.c - a fleet in which some nodes lack a feature that a job needs.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"

#include <stdio.h>
#include <string.h>

// Starts three nodes. Only those in the bit set `newer` support the feature of test builds.
static struct sim *begin(uint64_t seed, unsigned newer)
{
    if (definition_find_unmet_need(
            &(struct definition){.needs = (const char *[]){"test-feature"}, .need_count = 1})) {
        print_message("needs a build with KATYDID_TESTING\n"); // only it has a feature that a node could lack
        skip();
    }
    struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
    for (size_t i = 0; i < sim->node_count; i++) {
        sim_inject_features(sim->nodes[i], newer >> i & 1 ? features_of_build() : (struct features){0});
        sim_inject_announce(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(15));
    return sim;
}

static void find_too_old(const struct control_reply *reply, void *context)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++) {
        const char *clause = reason_find(reply->is.status.problems[i], REASON_OWNER_TOO_OLD);
        *(bool *)context |= clause && strcmp(reason_string(clause, "node").text, "n3") == 0;
    }
}

static bool status_names_n3(struct sim_node *node)
{
    bool is_named = false;
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS}, find_too_old, &is_named);
    return is_named;
}

static const struct sim_job JOB = {
    .name = "job", .every_ms = SECONDS(10), .needs = "test-feature", .work = {"for=100"}};

static void older_node_neither_owns_nor_runs_the_job(void **state)
{
    (void)state;
    struct sim *sim = begin(1, 0x3);
    struct sim_job job = JOB, shards = JOB;
    job.prefer = "n3";
    shards.name = "shards";
    shards.parts = (struct spread){.kind = SPREAD_SHARDS, .count = 6};
    scenario_define(sim->nodes[2], &job);
    scenario_define(sim->nodes[2], &shards);
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(scenario_owner(sim, "job"));
    sim_run(sim, SECONDS(58));
    assert_int_equal(sim->nodes[2]->started_count, 0);
    assert_in_range(scenario_starts(sim, "job"), 11, 13);
    assert_in_range(scenario_starts(sim, "shards"), 10 * 6, 13 * 6);
    assert_false(status_names_n3(scenario_owner(sim, "job")));
    scenario_end(sim);
}

static void job_moves_when_an_edit_adds_a_feature(void **state)
{
    (void)state;
    struct sim *sim = begin(2, 0x3);
    struct sim_job job = JOB;
    job.prefer = "n3";
    job.needs = NULL;
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:01:03");
    assert_ptr_equal(scenario_owner(sim, "job"), sim->nodes[2]);
    job.needs = JOB.needs;
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:03:05");
    scenario_all(sim->nodes[0], "job", LEDGER_OK);
    scenario_end(sim);
}

static void job_for_all_nodes_names_the_node_that_it_leaves_out(void **state)
{
    (void)state;
    struct sim *sim = begin(3, 0x3);
    struct sim_job job = JOB;
    job.spread = DEFINITION_SPREAD_ALL;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    assert_true(sim->nodes[0]->started_count && sim->nodes[1]->started_count);
    assert_int_equal(sim->nodes[2]->started_count, 0);
    assert_true(status_names_n3(sim->nodes[0]));
    scenario_end(sim);
}

static void job_pinned_to_an_older_node_runs_after_its_upgrade(void **state)
{
    (void)state;
    struct sim *sim = begin(4, 0x3);
    struct sim_job job = JOB;
    job.node = "n3";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "job"), 0);
    assert_true(status_names_n3(sim->nodes[0]) && status_names_n3(sim->nodes[1]));
    sim_node_kill_network(sim->nodes[2]); // the new process has all features
    sim_run(sim, MINUTES(1));
    assert_in_range(scenario_starts(sim, "job"), 5, 7);
    assert_false(status_names_n3(sim->nodes[0]));
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(older_node_neither_owns_nor_runs_the_job),
        cmocka_unit_test(job_moves_when_an_edit_adds_a_feature),
        cmocka_unit_test(job_for_all_nodes_names_the_node_that_it_leaves_out),
        cmocka_unit_test(job_pinned_to_an_older_node_runs_after_its_upgrade),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
