// scenario_long_chains.c - a chain of per-node jobs behaves the same at any length.
#include "tests/sim/world/scenario.h"

#include <stdio.h>

static void keep_status(const struct control_reply *reply, void *status)
{
    if (reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task)
        *(enum ledger_status *)status = reply->is.run.status;
}

static void long_chain_from_a_boot_awaits_no_other_node(void **state)
{
    (void)state;
    enum { STEP_COUNT = 80 };
    static char names[STEP_COUNT][NAME_SIZE];
    struct sim *sim = scenario_begin(31, 2, "2026-09-22 10:08:20");
    for (int i = 0; i <= STEP_COUNT; i++) {
        const char *upstream = i > 1 ? names[i - 1] : "main/*-0";
        const struct definition_trigger boot = {.kind = DEFINITION_BOOT},
                                        after = {.kind = DEFINITION_AFTER, .jobs = &upstream, .job_count = 1};
        if (i < STEP_COUNT)
            snprintf(names[i], sizeof names[i], "main/step-%d", i);
        scenario_define(sim->nodes[0],
                        &(struct sim_job){.name = i < STEP_COUNT ? name_short_job(names[i]) : "dump",
                                          .waits = i ? &after : &boot,
                                          .spread = DEFINITION_SPREAD_ALL});
    }
    sim_run(sim, SECONDS(5));
    sim_node_power_cut(sim->nodes[1]);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "dump"), 1);
    enum ledger_status status = LEDGER_OPEN;
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_RUNS, .job = "main/dump"},
                     keep_status, &status);
    assert_int_equal(status, LEDGER_OK);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(long_chain_from_a_boot_awaits_no_other_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
