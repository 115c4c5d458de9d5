// scenario_service_clock.c - services that restart as fill-in runs, after the clock was set back.
#include <string.h>

#include "tests/sim/world/scenario.h"

static struct sim *begin(size_t node_count, const char *duration, const char *exit_code)
{
    static const struct definition_trigger ALWAYS = {
        .kind = DEFINITION_EVERY, .period_ms = 1000, .from_end = true, .restarts = true};
    struct sim *sim = scenario_begin(7, node_count, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "bridge",
                                                     .waits = &ALWAYS,
                                                     .every_ms = 1000,
                                                     .from_end = true,
                                                     .not_node = "n1",
                                                     .work = {duration, exit_code}});
    return sim;
}

static void collect_health(const struct control_reply *reply, void *health)
{
    if (reply->kind == CONTROL_REPLY_JOB)
        *(enum health_state *)health = reply->is.job.health;
}

// Asserts that the service is healthy and runs on exactly one node, and returns that node's index.
static size_t assert_service_up(struct sim *sim)
{
    size_t count = 0, node = 0;
    assert_string_equal(sim->failure, "");
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        if (strcmp(start->job, "main/bridge") == 0 && !start->ended_ms && !start->is_lost) {
            count++;
            node = start->node;
        }
    }
    assert_int_equal(count, 1);
    enum health_state health = HEALTH_UNKNOWN;
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_JOB, .job = "main/bridge", .run = ""},
                     collect_health, &health);
    assert_int_equal(health, HEALTH_OK);
    return node;
}

static void service_keeps_running_after_the_clock_is_set_back(void **state)
{
    (void)state;
    struct sim *sim = begin(2, "for=300000", "exit=1");
    sim_run(sim, MINUTES(22));
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_step_clock(sim->nodes[i], -(int64_t)MINUTES(18));
    for (unsigned count = 6; count < 12; count++) {
        sim_run(sim, MINUTES(5));
        assert_int_equal(scenario_starts(sim, "bridge"), count);
        assert_service_up(sim);
    }
    scenario_end(sim);
}

static void service_runs_once_after_a_partition_with_the_clock_set_back(void **state)
{
    (void)state;
    struct sim *sim = begin(3, "for=600000", NULL);
    sim_run(sim, MINUTES(29));
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_step_clock(sim->nodes[i], -(int64_t)MINUTES(12));
    sim_run(sim, MINUTES(5));
    sim_net_isolate(sim, assert_service_up(sim)); // the node of a fill-in run
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "bridge"), 5);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(3));
    assert_service_up(sim);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(service_keeps_running_after_the_clock_is_set_back),
        cmocka_unit_test(service_runs_once_after_a_partition_with_the_clock_set_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
