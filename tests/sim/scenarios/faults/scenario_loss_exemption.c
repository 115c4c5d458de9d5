// scenario_loss_exemption.c - tests the checker: datagram loss excuses a duplicate only if it separated
// nodes.
#include "tests/sim/world/scenario.h"

// Returns a fleet in which no recent fault excuses a duplicate.
static struct sim *begin(size_t node_count)
{
    struct sim *sim = scenario_begin(1, node_count, "2026-09-22 10:00:00");
    sim->check->is_strict = true;
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "tick", .every_ms = SECONDS(10), .work = {"for=100"}});
    scenario_until(sim, "2026-09-22 10:03:05");
    return sim;
}

// Reports to the checker that another node has started the latest run again, as a broken scheduler would.
static void repeat_last_run(struct sim *sim)
{
    const struct sim_start first = *sim_check_last_start(sim, "tick");
    const struct sim_run run = {.id = {{1}},
                                .occurrence = first.occurrence,
                                .start.attempt = first.attempt,
                                .started_ms = sim->now_ms};
    assert_string_equal(sim->failure, "");
    sim_check_started(sim, scenario_other(sim, sim->nodes[first.node]), &run,
                      &(struct ledger_occurrence){.job = "main/tick", .due_ms = first.due_ms});
}

static void end_with_violation(struct sim *sim)
{
    assert_string_not_equal(sim->failure, "");
    assert_int_equal(sim->broken_rule, SIM_RULE_DUPLICATE);
    sim_free(sim);
}

// Even without any datagram, the nodes answer each other's probes over TCP.
static void background_loss_is_no_excuse(void **state)
{
    (void)state;
    static const unsigned rates[] = {1, 150, 1000};
    for (size_t i = 0; i < COUNT_OF(rates); i++) {
        struct sim *sim = begin(3);
        sim->net->loss = rates[i];
        sim_run(sim, MINUTES(2));
        repeat_last_run(sim);
        end_with_violation(sim);
    }
}

// The checker is not told of this cut, so to it the nodes take each other for dead without a cause.
static void false_death_without_drops_is_no_excuse(void **state)
{
    (void)state;
    struct sim *sim = begin(2);
    sim->net->loss = 150;
    sim->net->cuts[1] = sim->net->cuts[sim->node_count] = true;
    sim_run(sim, MINUTES(1));
    end_with_violation(sim);
}

static void loss_that_separates_nodes_is_an_excuse_for_a_while(void **state)
{
    (void)state;
    struct sim *sim = begin(3);
    sim->net->loss = sim->net->segment_loss = 1000;
    sim_run(sim, MINUTES(1));
    assert_true(sim->check->duplicate_count > 0);
    assert_int_equal(sim->excused[EXEMPT_DUPLICATE_PACKET_LOSS], sim->check->duplicate_count);
    sim->net->loss = 150;
    sim->net->segment_loss = 0;
    sim_run(sim, MINUTES(3));
    repeat_last_run(sim);
    end_with_violation(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(background_loss_is_no_excuse),
        cmocka_unit_test(false_death_without_drops_is_no_excuse),
        cmocka_unit_test(loss_that_separates_nodes_is_an_excuse_for_a_while),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
