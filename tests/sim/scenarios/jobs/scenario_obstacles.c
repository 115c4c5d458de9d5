// scenario_obstacles.c - work waits for an obstacle to pass, and late results start their downstream jobs.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_report.h"

static const char *const UP[] = {"main/up"};
static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};
static const struct definition_trigger AFTER_UP = {.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};

static void set_obstacle(struct sim *sim, bool is_set)
{
    for (size_t i = 0; i < 3; i++)
        sim->nodes[i]->runner.lacks_account = is_set;
}

// The simulated runner starts the command where a real one would fail the run, so a start shows giving up.
static struct sim *begin(struct sim_job job)
{
    struct sim *sim = scenario_begin_with_workers(1, 2, 1, "2026-09-22 10:00:00");
    sim_run(sim, SECONDS(15));
    set_obstacle(sim, true);
    job.name = "job";
    job.work[0] = "for=100";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    return sim;
}

static void visit(const struct control_reply *reply, void *is_named)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        *(bool *)is_named |= reason_find(reply->is.status.problems[i], REASON_ADD_USER) != NULL;
    if (reply->kind == CONTROL_REPLY_QUEUE_ENTRY)
        *(bool *)is_named |= reason_find(reply->is.queue_entry.waits_for, REASON_ADD_USER) != NULL;
}

static void assert_named(struct sim *sim, bool is_expected)
{
    const struct control_request requests[] = {{.kind = CONTROL_STATUS}, {.kind = CONTROL_QUEUE}};
    for (size_t i = 0; i < COUNT_OF(requests); i++) {
        bool is_named = false;
        scenario_request(sim->nodes[0], &requests[i], visit, &is_named);
        assert_int_equal(is_named, is_expected);
    }
}

static void events_wait_wherever_they_run(void **state)
{
    (void)state;
    static const struct {
        struct sim_job job;
        size_t start_count;
    } CASES[] = {{{.waits = &ON_GO}, 5},
                 {{.waits = &ON_GO, .node = "n3", .workers = DEFINITION_WORKERS_YES}, 5},
                 {{.waits = &ON_GO, .workers = DEFINITION_WORKERS_YES, .prefer = "n3"}, 5},
                 {{.waits = &ON_GO, .spread = DEFINITION_SPREAD_ALL}, 10},
                 {{.waits = &ON_GO, .parts = {.kind = SPREAD_SHARDS, .count = 2}}, 10},
                 {{.waits = &ON_GO, .node = "n2", .busy = DEFINITION_BUSY_REPLACE}, 1}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        struct sim *sim = begin(CASES[i].job);
        for (size_t k = 0; k < 5; k++) {
            assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "go", HOURS(1))),
                             SIM_PUT_ADDED);
            sim_run(sim, SECONDS(2));
        }
        sim_run(sim, MINUTES(7));
        assert_int_equal(scenario_starts(sim, "job"), 0);
        assert_named(sim, true);
        set_obstacle(sim, false);
        sim_run(sim, SECONDS(30));
        assert_int_equal(scenario_starts(sim, "job"), CASES[i].start_count);
        assert_named(sim, false);
        scenario_end(sim);
    }
}

static void due_times_wait_as_long_as_they_could_be_caught_up(void **state)
{
    (void)state;
    static const enum definition_catch_up POLICIES[] = {DEFINITION_CATCH_UP_NONE, DEFINITION_CATCH_UP_LAST,
                                                        DEFINITION_CATCH_UP_ALL};
    static const size_t GIVEN_UP[] = {3, 2, 0};
    for (size_t i = 0; i < COUNT_OF(POLICIES); i++) {
        struct sim *sim =
            begin((struct sim_job){.every_ms = MINUTES(1), .node = "n2", .catch_up = POLICIES[i]});
        scenario_until(sim, "2026-09-22 10:03:20");
        assert_int_equal(scenario_starts(sim, "job"), GIVEN_UP[i]);
        set_obstacle(sim, false);
        sim_run(sim, SECONDS(20));
        assert_int_equal(scenario_starts(sim, "job"), 3);
        scenario_end(sim);
    }
}

static void late_results_start_their_downstream_job_once(void **state)
{
    (void)state;
    for (size_t absent = 0; absent < 4; absent++) { // each possible owner of "down", and the upstream node
        struct sim *sim = scenario_begin_with_workers(1, 3, 1, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "down", .waits = &AFTER_UP});
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "up",
                                                         .every_ms = SECONDS(3),
                                                         .not_after_ms = sim_wall_ms(sim) + 270000,
                                                         .node = "n4",
                                                         .workers = DEFINITION_WORKERS_YES,
                                                         .work = {"for=100"}});
        sim_run(sim, SECONDS(20));
        sim_net_isolate(sim, absent);
        sim_run(sim, MINUTES(5));
        // Both sides of the cut may have run the last results before it.
        const size_t count = MAX_OF(scenario_starts(sim, "down"), scenario_starts(sim, "up"));
        for (size_t i = 0; i < 4; i++)
            sim_node_power_cut(sim->nodes[i]);
        sim_run(sim, HOURS(50));
        for (size_t i = 0; i < 4; i++)
            sim_node_switch_on(sim->nodes[i]);
        sim_run(sim, MINUTES(1));
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(5));
        assert_int_equal(scenario_starts(sim, "down"), count);
        sim_node_power_cut(scenario_owner(sim, "down"));
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "down"), count);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(events_wait_wherever_they_run),
        cmocka_unit_test(due_times_wait_as_long_as_they_could_be_caught_up),
        cmocka_unit_test(late_results_start_their_downstream_job_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
