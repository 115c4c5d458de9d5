// scenario_quarantine.c - what was due for a job during its quarantine runs afterwards, or gets a record.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"

enum { CAUSE_COUNT = 90 }; // more than a restart reads back, over more time than it loads

static const char *const A[] = {"main/a"}, *const BOTH[] = {"main/a", "main/b"};
static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};
static const struct definition_trigger AFTER_A = {.kind = DEFINITION_AFTER, .jobs = A, .job_count = 1};
static const struct definition_trigger AFTER_BOTH = {
    .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true};

static void restart(struct sim_node *node, size_t crash_count)
{
    sim_inject_crashes(node, "main/work", crash_count);
    sim_run(node->sim, SECONDS(30));
}

static void count_ended(const struct control_reply *reply, void *count)
{
    if (reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task && reply->is.run.status != LEDGER_OPEN)
        *(size_t *)count += (size_t)reply->is.run.count;
}

// An upgrade ends the quarantine, so nothing in memory outlasts it.
static void every_cause_has_an_outcome(void **trigger)
{
    for (size_t is_per_node = 0; is_per_node < 2; is_per_node++) {
        struct sim *sim = scenario_begin(12, 1, "2026-09-22 10:00:30");
        struct sim_node *node = sim->nodes[0];
        scenario_define(node, &(struct sim_job){.name = "a", .waits = &ON_GO});
        scenario_define(node, &(struct sim_job){.name = "b", .waits = &AFTER_A});
        scenario_define(node, &(struct sim_job){.name = "work",
                                                .waits = *trigger,
                                                .spread = is_per_node ? DEFINITION_SPREAD_ALL : 0});
        restart(node, 2);
        for (size_t i = 0; i < CAUSE_COUNT; i++) {
            assert_int_equal(sim_client_put(sim, node, sim_job_emit(sim, "go", MINUTES(10))), SIM_PUT_ADDED);
            sim_run(sim, MINUTES(2));
        }
        assert_int_equal(scenario_starts(sim, "work"), 0);
        restart(node, 0);
        sim_run(sim, MINUTES(10));
        size_t count = 0;
        scenario_request(node,
                         &(struct control_request){.kind = CONTROL_RUNS, .job = "main/work", .limit = 500},
                         count_ended, &count);
        assert_int_equal(count, CAUSE_COUNT);
        assert_true(scenario_starts(sim, "work") > 0);
        scenario_end(sim);
    }
}

int main(void)
{
    struct definition_trigger triggers[] = {ON_GO, AFTER_A, AFTER_BOTH};
    const struct CMUnitTest tests[] = {
        {.name = "events", .test_func = every_cause_has_an_outcome, .initial_state = &triggers[0]},
        {.name = "upstream_results", .test_func = every_cause_has_an_outcome, .initial_state = &triggers[1]},
        {.name = "joins", .test_func = every_cause_has_an_outcome, .initial_state = &triggers[2]},
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
