// scenario_quiet_jobs.c - idle jobs cost no housekeeping and no replies, and hide no problem.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

#include <string.h>

enum { JOB_COUNT = 40 };

struct overview {
    size_t row_count, bad_count, retry_count, soon_count, problem_count;
};

static void add_reply(const struct control_reply *reply, void *context)
{
    struct overview *overview = context;
    if (reply->kind == CONTROL_REPLY_STATUS)
        overview->problem_count = reply->is.status.problem_count;
    if (reply->kind != CONTROL_REPLY_JOB)
        return;
    overview->row_count++;
    overview->bad_count += health_is_bad(reply->is.job.health);
    overview->retry_count += reply->is.job.retry_ms != 0;
    overview->soon_count += strstr(reply->is.job.job, "soon") != NULL;
}

static struct overview fetch(struct sim_node *node)
{
    struct overview overview = {0};
    scenario_request(node, &(struct control_request){.kind = CONTROL_JOBS, .overview = true}, add_reply,
                     &overview);
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS, .overview = true}, add_reply,
                     &overview);
    return overview;
}

static struct sim *begin(size_t node_count)
{
    struct sim *sim = scenario_begin(1, node_count, "2026-09-22 12:50:00");
    scenario_define_many(sim->nodes[0], JOB_COUNT);
    return sim;
}

static void run_until_quiet(struct sim *sim)
{
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_true(sim_inspect_upkeep(sim->nodes[i]).are_jobs_quiet);
}

static void overview_has_the_next_jobs_and_few_others(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "soon-a", .every_ms = HOURS(1)});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "soon-b", .every_ms = HOURS(2)});
    run_until_quiet(sim);
    const struct overview overview = fetch(sim->nodes[0]);
    assert_int_equal(overview.soon_count, 2);
    assert_in_range(overview.row_count, 2, JOB_COUNT / 4);
    scenario_end(sim);
}

// Two of the five nodes are no replicas, and learn of the trouble only by asking.
static void every_node_shows_the_retry_and_failure_of_a_quiet_job(void **state)
{
    (void)state;
    struct sim *sim = begin(5);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "work",
                                                     .every_ms = HOURS(24),
                                                     .retry_times = 1,
                                                     .retry_delay_ms = MINUTES(1),
                                                     .work = {"for=10", "exit=1"}});
    run_until_quiet(sim);
    scenario_run_now(scenario_owner(sim, "work"), "work");
    sim_run(sim, SECONDS(20));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(fetch(sim->nodes[i]).retry_count, 1);
    sim_run(sim, MINUTES(3));
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct overview overview = fetch(sim->nodes[i]);
        assert_int_equal(overview.bad_count, 1);
        assert_int_equal(overview.problem_count, 1);
    }
    scenario_end(sim);
}

static void job_is_quiet_again_after_a_success(void **state)
{
    (void)state;
    struct sim *sim = begin(5);
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "work", .every_ms = HOURS(1), .work = {"for=10"}});
    scenario_until(sim, "2026-09-22 13:00:00");
    run_until_quiet(sim);
    assert_int_equal(scenario_starts(sim, "work"), 1);
    scenario_end(sim);
}

static void alert_channel_lets_jobs_rest_and_still_gets_failures(void **state)
{
    (void)state;
    static const struct definition_trigger ALERTS = {.kind = DEFINITION_ALERT, .changes = DEFINITION_OF_JOBS};
    struct sim *sim = begin(1);
    struct sim_node *node = sim->nodes[0];
    scenario_define(node,
                    &(struct sim_job){.name = "work", .every_ms = HOURS(1), .work = {"for=10", "exit=1"}});
    run_until_quiet(sim);
    scenario_define(node, &(struct sim_job){.name = "phone", .waits = &ALERTS});
    sim_run(sim, MINUTES(2));
    assert_int_equal(sim_inspect_visit_count(node, MINUTES(1)), 1); // the channel
    scenario_until(sim, "2026-09-22 13:00:30");
    assert_int_equal(scenario_starts(sim, "phone"), 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(overview_has_the_next_jobs_and_few_others),
        cmocka_unit_test(every_node_shows_the_retry_and_failure_of_a_quiet_job),
        cmocka_unit_test(job_is_quiet_again_after_a_success),
        cmocka_unit_test(alert_channel_lets_jobs_rest_and_still_gets_failures),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
