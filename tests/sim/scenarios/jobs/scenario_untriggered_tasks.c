// scenario_untriggered_tasks.c - `ship` follows `work` node by node. If only one node drops its task of
// `work`, the run of `ship` ends without waiting for that node.
#include "tests/sim/scenarios/jobs/staged_runs.h"

static struct sim *begin_with_ship(void)
{
    struct sim *sim = staged_begin(3);
    staged_define(sim,
                  (struct sim_job){.name = "ship", .waits = &AFTER_WORK, .spread = DEFINITION_SPREAD_ALL});
    return sim;
}

// Asserts that `count` runs of `ship` have ended with only two of their three tasks, and that none is open.
static void end_with_partial_runs(struct sim *sim, size_t count)
{
    const struct staged_history history = staged_history(sim->nodes[0], "ship");
    size_t partial_count = 0;
    for (size_t i = 0; i < history.count; i++) {
        assert_int_not_equal(history.runs[i].status, LEDGER_OPEN);
        partial_count += history.runs[i].ok_count == 2;
    }
    assert_int_equal(partial_count, count);
    scenario_end(sim);
}

static void end_with_pause(struct sim *sim, const char *time)
{
    scenario_until(sim, time);
    scenario_pause(sim->nodes[0], "work");
    sim_run(sim, SECONDS(40));
    end_with_partial_runs(sim, 1);
}

static void pause_drops_the_retry_of_one_node(void **state)
{
    (void)state;
    struct sim *sim = begin_with_ship();
    staged_define_minutely(sim, 1,
                           (struct sim_job){.spread = DEFINITION_SPREAD_ALL,
                                            .work = {"failing-node=3"},
                                            .retry_times = 1,
                                            .retry_delay_ms = SECONDS(20)});
    end_with_pause(sim, "2026-09-22 10:01:10");
}

static void pause_drops_the_queued_task_of_one_node(void **state)
{
    (void)state;
    struct sim *sim = begin_with_ship();
    staged_define_minutely(sim, 2,
                           (struct sim_job){.spread = DEFINITION_SPREAD_ALL,
                                            .work = {"for=80000", "slow-node=3"},
                                            .busy = DEFINITION_BUSY_QUEUE});
    end_with_pause(sim, "2026-09-22 10:02:10");
}

static void pause_begins_before_the_chain_of_one_node_has_reached_the_job(void **state)
{
    (void)state;
    static const char *const FIRST[] = {"main/first"};
    static const struct definition_trigger AFTER_FIRST = {
        .kind = DEFINITION_AFTER, .jobs = FIRST, .job_count = 1};
    struct sim *sim = begin_with_ship();
    staged_define(sim,
                  (struct sim_job){.name = "work", .waits = &AFTER_FIRST, .spread = DEFINITION_SPREAD_ALL});
    staged_define(sim, (struct sim_job){.name = "first",
                                        .at_ms = scenario_time("2026-09-22 10:01:00"),
                                        .spread = DEFINITION_SPREAD_ALL,
                                        .work = {"for=20000", "slow-node=3"}});
    end_with_pause(sim, "2026-09-22 10:01:10");
}

// The node writes one record for all three due times.
static void one_node_misses_a_range_of_due_times(void **state)
{
    (void)state;
    struct sim *sim = begin_with_ship();
    staged_define_minutely(
        sim, 3, (struct sim_job){.spread = DEFINITION_SPREAD_ALL, .catch_up = DEFINITION_CATCH_UP_NONE});
    sim_node_kill(sim->nodes[2]);
    bring_back_after(sim, MINUTES(4));
    end_with_partial_runs(sim, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pause_drops_the_retry_of_one_node),
        cmocka_unit_test(pause_drops_the_queued_task_of_one_node),
        cmocka_unit_test(pause_begins_before_the_chain_of_one_node_has_reached_the_job),
        cmocka_unit_test(one_node_misses_a_range_of_due_times),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
