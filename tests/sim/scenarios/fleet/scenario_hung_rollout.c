// scenario_hung_rollout.c - `status` reports a rollout that does not end, whichever node owns it.
#include "tests/sim/scenarios/jobs/missed_work.h"

// The rollout pauses for an hour after its first node. Each new owner claims the run again.
static void takeovers_do_not_restart_the_grace(void **state)
{
    (void)state;
    struct sim *sim = begin(3, &(struct sim_job){.name = "work",
                                                 .waits = &ON_GO,
                                                 .prefer = "n2",
                                                 .parts = {.kind = SPREAD_ROLLING, .wait_ms = HOURS(1)},
                                                 .expect_within_ms = MINUTES(5)});
    emit(sim, "go", HOURS(1));
    sim_run(sim, MINUTES(3));
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, SECONDS(30));
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    assert_false(ask(sim->nodes[0], CONTROL_STATUS).is_named);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(takeovers_do_not_restart_the_grace),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
