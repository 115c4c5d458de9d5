// scenario_node_preference.c - jobs that prefer one node, and jobs that exclude one.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_report.h"

#include "proto/reason/reason.h"

#include <string.h>

enum { NODE_COUNT = 4 };

static const char *const NAMES[NODE_COUNT] = {"n1", "n2", "n3", "n4"};

static struct sim *begin(uint64_t slot_count)
{
    static struct resources_item slots = {RESOURCES_SLOTS, 0};
    struct sim *sim = sim_new(5, NODE_COUNT, scenario_time("2026-09-22 10:00:00"));
    slots.amount = slot_count;
    sim->check->is_strict = true;
    for (size_t i = 0; i < NODE_COUNT; i++) {
        sim->nodes[i]->capacity = (struct resources){&slots, 1};
        sim_node_switch_on(sim->nodes[i]);
    }
    scenario_until(sim, "2026-09-22 10:00:15");
    return sim;
}

static size_t starts_on(const struct sim *sim, const char *job, size_t node)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        count +=
            sim->check->starts[i].node == node && strcmp(name_short_job(sim->check->starts[i].job), job) == 0;
    return count;
}

static void assert_owner(struct sim *sim, const struct sim_node *owner)
{
    assert_ptr_equal(scenario_owner(sim, "work"), owner);
    for (size_t i = 0; i < NODE_COUNT; i++)
        if (sim_inspect_has_process(sim->nodes[i]))
            assert_ptr_equal(sim_inspect_replicas(sim->nodes[i], "main/work").nodes[0], owner);
}

static void preferred_node_owns_job_unless_offline(void **state)
{
    (void)state;
    struct sim *sim = begin(4);
    struct sim_job job = {.name = "work", .every_ms = SECONDS(20)};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(30));
    struct sim_node *other = scenario_owner(sim, "work"), *liked = scenario_other(sim, other);
    job.prefer = liked->identity->name;
    scenario_define(other, &job);
    sim_run(sim, SECONDS(45));
    assert_owner(sim, liked);
    assert_int_equal(sim_check_last_start(sim, "work")->node, liked->index);
    sim_node_kill(liked);
    sim_run(sim, SECONDS(60));
    assert_owner(sim, other);
    assert_int_equal(sim_check_last_start(sim, "work")->node, other->index);
    sim_node_start(liked);
    sim_run(sim, SECONDS(120));
    assert_owner(sim, liked);
    assert_int_equal(sim_check_last_start(sim, "work")->node, liked->index);
    scenario_all(other, "work", LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "work"), scenario_due_count(other, "work"));
    scenario_end(sim);
}

static void a_run_waits_for_the_preferred_node_and_a_retry_need_not(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    const int64_t at_ms = scenario_time("2026-09-22 10:00:30");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "hog", .node = "n3", .at_ms = at_ms, .work = {"for=20000"}});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "work",
                                                     .prefer = "n3",
                                                     .at_ms = at_ms + 2000,
                                                     .retry_times = 1,
                                                     .retry_on = DEFINITION_RETRY_ON_OTHER,
                                                     .work = {"exit=1"}});
    scenario_until(sim, "2026-09-22 10:00:49");
    assert_int_equal(scenario_starts(sim, "work"), 0);
    scenario_until(sim, "2026-09-22 10:01:00");
    assert_int_equal(scenario_starts(sim, "work"), 2);
    assert_int_equal(starts_on(sim, "work", 2), 1);
    assert_int_not_equal(sim_check_last_start(sim, "work")->node, 2);
    scenario_end(sim);
}

static void task_goes_to_preferred_node_first(void **state)
{
    (void)state;
    struct sim *sim = begin(4);
    for (size_t i = 0; i < NODE_COUNT; i++)
        scenario_define(sim->nodes[0], &(struct sim_job){.name = NAMES[i],
                                                         .prefer = NAMES[i],
                                                         .parts = {.kind = SPREAD_NODES, .count = 2},
                                                         .at_ms = scenario_time("2026-09-22 10:00:30")});
    scenario_until(sim, "2026-09-22 10:00:40");
    for (size_t i = 0; i < NODE_COUNT; i++) {
        assert_int_equal(scenario_starts(sim, NAMES[i]), 2);
        assert_int_equal(starts_on(sim, NAMES[i], i), 1);
    }
    scenario_end(sim);
}

static void nothing_runs_on_excluded_node(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    const struct sim_job jobs[] = {
        {.name = "each", .spread = DEFINITION_SPREAD_ALL},
        {.name = "shards",
         .parts = {.kind = SPREAD_SHARDS, .count = 6},
         .work = {"for=2000"}}, // some shards wait although the excluded n2 is idle
        {.name = "rolls", .parts = {.kind = SPREAD_ROLLING}},
        {.name = "retried", .retry_times = 3, .retry_on = DEFINITION_RETRY_ON_OTHER, .work = {"exit=1"}},
    };
    const size_t start_counts[] = {3, 6, 3, 4};
    for (size_t i = 0; i < COUNT_OF(jobs); i++) {
        struct sim_job job = jobs[i];
        job.not_node = "n2";
        job.at_ms = scenario_time("2026-09-22 10:00:30");
        scenario_define(sim->nodes[1], &job);
    }
    scenario_until(sim, "2026-09-22 10:01:00");
    for (size_t i = 0; i < COUNT_OF(jobs); i++) {
        assert_int_equal(scenario_starts(sim, jobs[i].name), start_counts[i]);
        assert_int_equal(starts_on(sim, jobs[i].name, 1), 0);
    }
    scenario_end(sim);
}

static void excluded_node_is_not_used_as_last_resort(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 2, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "work", .not_node = "n2", .every_ms = SECONDS(10)});
    sim_run(sim, SECONDS(15));
    sim_node_kill(sim->nodes[0]);
    sim_run(sim, SECONDS(60));
    assert_int_equal(starts_on(sim, "work", 1), 0);
    const struct reason problem = sim_report_job(sim->nodes[1], "main/work").problem;
    assert_non_null(strstr(reason_text(problem.packed).text, "n1 is offline"));
    assert_non_null(strstr(reason_text(problem.packed).text, "n2 is excluded by not_node"));
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(preferred_node_owns_job_unless_offline),
        cmocka_unit_test(a_run_waits_for_the_preferred_node_and_a_retry_need_not),
        cmocka_unit_test(task_goes_to_preferred_node_first),
        cmocka_unit_test(nothing_runs_on_excluded_node),
        cmocka_unit_test(excluded_node_is_not_used_as_last_resort),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
