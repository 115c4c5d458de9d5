// scenario_clock_behind.c - a clock that went back stops no interval job and repeats no calendar job.
#include "tests/sim/world/scenario.h"

#include "proto/reason/reason.h"

static const char NOON[] = "2026-09-22 12:00:00";

static const struct sim_job digest = {
    .name = "digest", .cron = "*/5 * * * *", .zone = "UTC", .every_ms = MINUTES(5), .work = {"for=1000"}};
static const struct sim_job pulse = {.name = "pulse", .every_ms = SECONDS(5), .work = {"for=300"}};
static const struct sim_job drain = {
    .name = "drain", .every_ms = SECONDS(10), .from_end = true, .work = {"for=2000"}};

static struct sim *begin(uint64_t seed, size_t node_count)
{
    struct sim *sim = scenario_begin(seed, node_count, NOON);
    for (size_t i = 0; i < node_count; i++)
        sim_node_set_time_source(sim->nodes[i], false);
    scenario_define(sim->nodes[0], &digest);
    scenario_define(sim->nodes[0], &pulse);
    scenario_define(sim->nodes[0], &drain);
    scenario_until(sim, "2026-09-22 12:40:33");
    sim->check->lag_ms = MINUTES(2);
    return sim;
}

static void reboot(struct sim_node *node, int64_t step_ms)
{
    sim_node_power_cut(node);
    sim_node_step_clock(node, step_ms);
    sim_run(node->sim, SECONDS(5));
    sim_node_switch_on(node);
    sim_run(node->sim, SECONDS(3));
}

static void assert_intervals_run(struct sim *sim)
{
    size_t pulses = scenario_starts(sim, "pulse"), drains = scenario_starts(sim, "drain");
    sim_run(sim, SECONDS(40));
    assert_in_range(scenario_starts(sim, "pulse") - pulses, 6, 10);
    assert_in_range(scenario_starts(sim, "drain") - drains, 2, 4);
}

static void intervals_continue_after_any_step_at_boot(void **state)
{
    (void)state;
    static const int64_t STEPS_MS[] = {MINUTES(1),  MINUTES(10), MINUTES(29),
                                       MINUTES(35), HOURS(72),   HOURS(24 * 365 * 56)};
    for (size_t i = 0; i < COUNT_OF(STEPS_MS); i++) {
        struct sim *sim = begin(300 + i, 1);
        struct sim_node *node = sim->nodes[0];
        size_t digests = scenario_starts(sim, "digest");
        reboot(node, -STEPS_MS[i]);
        assert_intervals_run(sim);
        reboot(node, -(int64_t)SECONDS(45)); // the clock starts from the same saved time again
        assert_intervals_run(sim);
        assert_int_equal(scenario_starts(sim, "digest"), digests);
        sim_node_step_clock(node, STEPS_MS[i] + (int64_t)SECONDS(45)); // NTP
        sim_run(sim, SECONDS(10));
        assert_intervals_run(sim);
        scenario_until(sim, "2026-09-22 12:46:00");
        assert_int_equal(scenario_starts(sim, "digest"), digests + 1);
        scenario_end(sim);
    }
}

static void get_until(const struct control_reply *reply, void *context)
{
    for (size_t i = 0; i < reply->is.status.problem_count; i++)
        if (reason_code(reply->is.status.problems[i]) == REASON_FINDING_CLOCK_WENT_BACK)
            *(int64_t *)context = reason_number(reply->is.status.problems[i], "until");
}

static int64_t reported_until_ms(struct sim_node *node)
{
    int64_t until_ms = 0;
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""}, get_until,
                     &until_ms);
    return until_ms;
}

static void get_next(const struct control_reply *reply, void *context)
{
    *(int64_t *)context = reply->is.job.next_ms;
}

static int64_t next_ms(struct sim_node *node, const char *job)
{
    int64_t due_ms = 0;
    scenario_request(node, &(struct control_request){.kind = CONTROL_JOB, .job = job, .run = ""}, get_next,
                     &due_ms);
    return due_ms;
}

static void status_says_what_waits_until_clock_has_caught_up(void **state)
{
    (void)state;
    struct sim *sim = begin(310, 1);
    struct sim_node *node = sim->nodes[0];
    size_t digests = scenario_starts(sim, "digest");
    assert_int_equal(reported_until_ms(node), 0);
    reboot(node, -(int64_t)MINUTES(10));
    assert_in_range(reported_until_ms(node), scenario_time("2026-09-22 12:40:30"),
                    scenario_time("2026-09-22 12:40:46"));
    assert_int_equal(next_ms(node, "main/digest"), scenario_time("2026-09-22 12:45:00"));
    assert_in_range(next_ms(node, "main/pulse") - sim_node_wall_ms(node), 0, SECONDS(5));
    for (int i = 0; i < 18; i++) // passes the moment at which the clock catches up
        assert_intervals_run(sim);
    assert_int_equal(scenario_starts(sim, "digest"), digests);
    assert_int_equal(reported_until_ms(node), 0);
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "digest"), digests + 1);
    scenario_end(sim);
}

static void fleet_that_steps_back_keeps_intervals_through_pause_and_failover(void **state)
{
    (void)state;
    struct sim *sim = begin(311, 3);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_step_clock(sim->nodes[i], -(int64_t)MINUTES(20));
    sim_run(sim, SECONDS(10));
    assert_intervals_run(sim);
    sim->jobs->ahead_ms = -(int64_t)MINUTES(20); // the operator has the same clock
    scenario_pause(sim->nodes[0], "pulse");
    sim_run(sim, SECONDS(2));
    size_t pulses = scenario_starts(sim, "pulse");
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "pulse"), pulses);
    scenario_resume(sim->nodes[0], "pulse");
    sim_node_power_cut(scenario_owner(sim, "drain"));
    sim_run(sim, SECONDS(30));
    assert_intervals_run(sim);
    scenario_end(sim);
}

static void fill_in_runs_fan_out_retry_and_start_downstream_jobs(void **state)
{
    (void)state;
    static const char *const upstream[] = {"main/plain"};
    static const struct definition_trigger after = {
        .kind = DEFINITION_AFTER, .jobs = upstream, .job_count = 1};
    static const struct {
        struct sim_job job;
        size_t starts; // per period
    } CASES[] = {
        {{.name = "plain", .every_ms = MINUTES(2)}, 1},
        {{.name = "upload", .waits = &after}, 1},
        {{.name = "each", .every_ms = MINUTES(2), .spread = DEFINITION_SPREAD_ALL}, 3},
        {{.name = "shards", .every_ms = MINUTES(2), .parts = {.kind = SPREAD_SHARDS, .count = 4}}, 4},
        {{.name = "rollout", .every_ms = MINUTES(2), .parts = {.kind = SPREAD_ROLLING, .batch_count = 1}}, 3},
        {{.name = "retried",
          .every_ms = MINUTES(2),
          .work = {"exit=1"},
          .retry_times = 1,
          .retry_delay_ms = 5000},
         2},
    };
    size_t before[COUNT_OF(CASES)];
    struct sim *sim = scenario_begin(313, 3, NOON);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_set_time_source(sim->nodes[i], false);
    for (size_t i = 0; i < COUNT_OF(CASES); i++)
        scenario_define(sim->nodes[0], &CASES[i].job);
    scenario_until(sim, "2026-09-22 12:40:33");
    sim->check->lag_ms = MINUTES(2);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_step_clock(sim->nodes[i], -(int64_t)MINUTES(20));
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < COUNT_OF(CASES); i++)
        before[i] = scenario_starts(sim, CASES[i].job.name);
    sim_run(sim, MINUTES(10));
    for (size_t i = 0; i < COUNT_OF(CASES); i++)
        assert_int_equal(scenario_starts(sim, CASES[i].job.name) - before[i], 5 * CASES[i].starts);
    scenario_end(sim);
}

static void ordinary_restart_causes_no_fill_in_run(void **state)
{
    (void)state;
    struct sim *sim = begin(312, 1);
    for (int i = 0; i < 10; i++) {
        sim_node_kill(sim->nodes[0]);
        sim_node_start(sim->nodes[0]);
        sim_run(sim, SECONDS(13));
    }
    for (size_t i = 0; i < sim->check->start_count; i++)
        assert_int_not_equal(sim->check->starts[i].due_ms, 0);
    scenario_end(sim);
}

static void expect_a_record(const struct control_reply *reply, void *context)
{
    (void)context;
    if (reply->kind == CONTROL_REPLY_WHY)
        assert_int_not_equal(reason_code(reply->is.why.reason), REASON_WHY_NO_RECORD);
}

static void manual_runs_and_why_work_while_the_clock_catches_up(void **state)
{
    (void)state;
    struct sim *sim = begin(320, 1);
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &(struct sim_job){.name = "report", .every_ms = HOURS(24)});
    scenario_define(node, &(struct sim_job){.name = "young", .every_ms = SECONDS(2)});
    sim_run(sim, SECONDS(10));
    reboot(node, -(int64_t)MINUTES(10));
    sim->jobs->ahead_ms = -(int64_t)MINUTES(10); // the operator has the same clock
    scenario_run_now(node, "report");
    for (int i = 0; i < 60; i++) {
        sim_run(sim, 700);
        scenario_request(node, &(struct control_request){.kind = CONTROL_WHY, .job = "main/young", .run = ""},
                         expect_a_record, NULL);
    }
    assert_int_equal(scenario_starts(sim, "report"), 1);
    scenario_end(sim);
}

static void node_on_fleet_time_retries_its_runs(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(320, 3, NOON);
    const struct sim_job flaky = {.name = "flaky",
                                  .every_ms = SECONDS(10),
                                  .node = "n2",
                                  .retry_times = 2,
                                  .work = {"for=100", "fails=2"}};
    scenario_define(sim->nodes[0], &flaky);
    sim_run(sim, SECONDS(20));
    sim_node_step_clock(sim->nodes[1], -(int64_t)HOURS(24 * 365 * 56));
    scenario_until(sim, "2026-09-22 12:01:05");
    const size_t before = scenario_starts(sim, "flaky");
    sim_run(sim, MINUTES(1));
    assert_true(sim_check_last_start(sim, "flaky")->uses_fleet_time);
    assert_int_equal(scenario_starts(sim, "flaky") - before, 6 * 3);
    scenario_end(sim);
}

// The clock then shows a time from before the downstream job was added.
static void run_during_which_the_clock_is_set_back_triggers_its_downstream_job(void **state)
{
    (void)state;
    static const char *const UP[] = {"main/up"};
    static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:20");
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){
            .name = "up", .every_ms = HOURS(1), .anchor_ms = 60000, .node = "n2", .work = {"for=1200"}});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "down", .waits = &AFTER, .node = "n1"});
    scenario_until(sim, "2026-09-22 10:01:01");
    sim_node_step_clock(sim->nodes[1], -45000);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "down"), 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(run_during_which_the_clock_is_set_back_triggers_its_downstream_job),
        cmocka_unit_test(node_on_fleet_time_retries_its_runs),
        cmocka_unit_test(intervals_continue_after_any_step_at_boot),
        cmocka_unit_test(status_says_what_waits_until_clock_has_caught_up),
        cmocka_unit_test(fleet_that_steps_back_keeps_intervals_through_pause_and_failover),
        cmocka_unit_test(fill_in_runs_fan_out_retry_and_start_downstream_jobs),
        cmocka_unit_test(ordinary_restart_causes_no_fill_in_run),
        cmocka_unit_test(manual_runs_and_why_work_while_the_clock_catches_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
