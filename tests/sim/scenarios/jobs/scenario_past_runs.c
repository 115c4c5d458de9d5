// scenario_past_runs.c - a run that an offline node has missed stays so, whatever happens to the node or the
// job.
#include "tests/sim/scenarios/jobs/missed_work.h"

static const struct label EDGE = {"edge", "yes"};

static struct sim *begin_labelled(struct sim_job job)
{
    job.where = (struct labels){.items = &EDGE, .count = 1};
    struct sim *sim = begin_without_n3(3, &job);
    for (size_t i = 0; i < 3; i++)
        scenario_relabel(sim->nodes[0], sim->nodes[i], false, EDGE);
    sim_run(sim, SECONDS(5));
    return sim;
}

static void relabel_n3(struct sim *sim)
{
    scenario_relabel(sim->nodes[0], sim->nodes[2], false, (struct label){"edge", "no"});
    sim_run(sim, SECONDS(20));
}

static void frequent_job_keeps_a_relabelled_node(void **state)
{
    (void)state;
    struct sim *sim = begin_labelled((struct sim_job){.name = "work",
                                                      .every_ms = SECONDS(2),
                                                      .spread = DEFINITION_SPREAD_ALL,
                                                      .not_before_ms = scenario_time("2026-09-22 10:01:00"),
                                                      .not_after_ms = scenario_time("2026-09-22 10:01:09")});
    sim_run(sim, MINUTES(1));
    relabel_n3(sim);
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_MISSED);
    scenario_end(sim);
}

static void rollout_keeps_a_relabelled_node(void **state)
{
    (void)state;
    struct sim *sim =
        begin_labelled((struct sim_job){.name = "work", .waits = &ON_GO, .parts.kind = SPREAD_ROLLING});
    sim_run(sim, SECONDS(20));
    emit(sim, "go", MINUTES(10));
    sim_run(sim, SECONDS(20));
    relabel_n3(sim);
    assert_one_run(sim, LEDGER_MISSED, 2);
    scenario_end(sim);
}

static void run_stays_closed_when_its_job_becomes_a_rollout(void **state)
{
    (void)state;
    struct sim *sim = begin_without_n3(3, &EVERYWHERE);
    emit(sim, "go", SECONDS(10));
    sim_run(sim, SECONDS(30));
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "work", .waits = &ON_GO, .parts.kind = SPREAD_ROLLING});
    assert_one_run(sim, LEDGER_MISSED, 3);
    scenario_end(sim);
}

static void backfill_keeps_its_nodes(void **state)
{
    (void)state;
    const int64_t due_ms = scenario_time("2026-09-22 00:00:00");
    struct sim_job job = {.name = "work", .every_ms = HOURS(24), .spread = DEFINITION_SPREAD_ALL};
    struct sim *sim = begin_without_n3(3, &job);
    assert_int_equal(
        sim_client_put(sim, sim->nodes[0], sim_job_backfill(sim, "work", due_ms - 1, due_ms + 1)),
        SIM_PUT_ADDED);
    sim_run(sim, SECONDS(30));
    job.spread = DEFINITION_SPREAD_ONE;
    scenario_define(sim->nodes[0], &job);
    assert_one_run(sim, LEDGER_MISSED, 3);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frequent_job_keeps_a_relabelled_node),
        cmocka_unit_test(rollout_keeps_a_relabelled_node),
        cmocka_unit_test(run_stays_closed_when_its_job_becomes_a_rollout),
        cmocka_unit_test(backfill_keeps_its_nodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
