// scenario_failure_policy.c - a job's failure policy (retries, limits, patterns, auto-pause) holds across
// owner changes.
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include <stdio.h>
#include <string.h>

// Due at 10:01:00 and then hourly. Each run fails after one second.
static const struct sim_job flaky = {
    .name = "flaky", .every_ms = HOURS(1), .anchor_ms = 60000, .work = {"for=1000", "exit=1"}};

enum fault { FAULT_NONE, FAULT_NETWORK, FAULT_DEATH, FAULT_COUNT };

// Restarts the owner's network process or cuts its power. Returns a node that is still up.
static struct sim_node *inject(struct sim *sim, enum fault fault)
{
    struct sim_node *owner = scenario_owner(sim, "flaky");
    assert_non_null(owner);
    if (fault == FAULT_NETWORK)
        sim_node_kill_network(owner);
    if (fault == FAULT_DEATH)
        sim_node_power_cut(owner);
    return scenario_other(sim, owner);
}

static int64_t waited_ms(const struct sim *sim, size_t attempt)
{
    const struct sim_start *start = &sim->check->starts[attempt - 1];
    assert_int_equal(start->attempt, attempt);
    return start->started_wall_ms - start[-1].ended_wall_ms;
}

static void linear_backoff_with_jitter_is_same_on_any_owner(void **state)
{
    (void)state;
    int64_t undisturbed_ms[5], jitter_ms = 0;
    struct sim_job job = flaky;
    job.retry_times = 3;
    job.retry_delay_ms = MINUTES(1);
    job.retry_is_linear = true;
    job.retry_jitter_ms = SECONDS(30);
    for (enum fault fault = FAULT_NONE; fault < FAULT_COUNT; fault++) {
        struct sim *sim = scenario_begin(1 + fault, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &job);
        scenario_until(sim, "2026-09-22 10:01:10");
        (void)inject(sim, fault);
        scenario_until(sim, "2026-09-22 10:10:00");
        assert_int_equal(scenario_starts(sim, "flaky"), 4);
        for (size_t attempt = 2; attempt <= 4; attempt++) {
            if (fault == FAULT_NONE)
                undisturbed_ms[attempt] = waited_ms(sim, attempt);
            assert_in_range(waited_ms(sim, attempt), MINUTES(attempt - 1), MINUTES(attempt - 1) + 30100);
            assert_in_range(waited_ms(sim, attempt), undisturbed_ms[attempt] - 100,
                            undisturbed_ms[attempt] + 100);
            jitter_ms = MAX_OF(jitter_ms, waited_ms(sim, attempt) % 60000);
        }
        scenario_end(sim);
    }
    assert_true(jitter_ms > 1000);
}

struct report { // a node's replies, one per line
    char text[16384];
};

static void collect_reply(const struct control_reply *reply, void *context)
{
    char *text = ((struct report *)context)->text, *end = text + strlen(text);
    size_t capacity = sizeof(struct report) - strlen(text);
    if (reply->kind == CONTROL_REPLY_RUN)
        snprintf(end, capacity, "%s: %s\n", ledger_status_text(reply->is.run.status),
                 reason_text(reply->is.run.reason).text);
    if (reply->kind == CONTROL_REPLY_JOB && reply->is.job.paused)
        snprintf(end, capacity, "%s\n", reason_text(reply->is.job.problem).text);
    if (reply->kind == CONTROL_REPLY_WHY)
        snprintf(end, capacity, "%s\n", reason_text(reply->is.why.reason).text);
    if (reply->kind == CONTROL_REPLY_STATUS && reply->is.status.problem_count)
        snprintf(end, capacity, "%s\n",
                 reason_text(reply->is.status.problems[reply->is.status.problem_count - 1]).text);
}

static bool reply_has(struct sim_node *node, struct control_request request, const char *part)
{
    struct report report = {""};
    request.job = request.kind == CONTROL_STATUS || request.kind == CONTROL_JOBS ? "" : "main/flaky";
    request.run = "";
    scenario_request(node, &request, collect_reply, &report);
    return strstr(report.text, part) != NULL;
}

static bool runs_have(struct sim_node *node, const char *part)
{
    return reply_has(node, (struct control_request){.kind = CONTROL_RUNS, .limit = 20}, part);
}

static void the_attempt_that_runs_at_the_total_limit_is_ended(void **state)
{
    (void)state;
    struct sim_job job = flaky;
    job.work[0] = "for=100000";
    job.retry_times = 5;
    job.retry_delay_ms = MINUTES(1);
    job.total_limit_ms = MINUTES(4);
    for (enum fault fault = FAULT_NONE; fault < FAULT_COUNT; fault++) {
        struct sim *sim = scenario_begin(4 + fault, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &job);
        scenario_until(sim, fault == FAULT_DEATH ? "2026-09-22 10:02:50" : "2026-09-22 10:04:00");
        struct sim_node *node = inject(sim, fault);
        scenario_until(sim, "2026-09-22 10:10:00");
        assert_int_equal(scenario_starts(sim, "flaky"), 2);
        assert_in_range(sim->check->starts[1].ended_wall_ms - scenario_time("2026-09-22 10:05:00"), 0, 200);
        // Same status as the first attempt
        assert_true(runs_have(node, "failed: still running when its total time limit passed"));
        scenario_end(sim);
    }
}

static void run_that_ignores_sigterm_is_a_timeout(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(20, 1, "2026-09-22 10:00:20");
    struct sim_job job = flaky;
    job.work[0] = "for=100000";
    job.work[1] = "deaf";
    job.total_limit_ms = SECONDS(30);
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:01:35");
    sim_node_kill_network(sim->nodes[0]);
    scenario_until(sim, "2026-09-22 10:02:00");
    assert_true(runs_have(sim->nodes[0], "timeout: still running when its total time limit passed"));
    scenario_end(sim);
}

static void manual_run_is_not_retried_after_total_limit(void **state)
{
    (void)state;
    struct sim_job job = flaky;
    job.anchor_ms = (int64_t)MINUTES(50);
    job.retry_times = 9;
    job.retry_delay_ms = MINUTES(1);
    job.total_limit_ms = SECONDS(150);
    for (enum fault fault = FAULT_NONE; fault < FAULT_COUNT; fault++) {
        struct sim *sim = scenario_begin(7 + fault, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &job);
        scenario_until(sim, "2026-09-22 10:01:00");
        scenario_run_now(sim->nodes[0], "flaky");
        scenario_until(sim, "2026-09-22 10:02:10");
        struct sim_node *node = inject(sim, fault);
        scenario_until(sim, "2026-09-22 10:10:00");
        assert_int_equal(scenario_starts(sim, "flaky"), 3);
        assert_true(runs_have(node, "failed: attempt 4 would begin after the total time limit"));
        scenario_end(sim);
    }
}

static void run_delayed_beyond_total_limit_is_missed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 1, "2026-09-22 10:00:20");
    struct sim_job job = flaky;
    job.total_limit_ms = MINUTES(2);
    scenario_define(sim->nodes[0], &job);
    sim_node_power_cut(sim->nodes[0]);
    scenario_until(sim, "2026-09-22 10:04:00"); // without the limit, this due time would be caught up
    sim_node_switch_on(sim->nodes[0]);
    scenario_until(sim, "2026-09-22 10:06:00");
    assert_int_equal(scenario_starts(sim, "flaky"), 0);
    assert_true(runs_have(sim->nodes[0], "missed: its total time limit passed"));
    scenario_end(sim);
}

#define PAUSED "failed (3 in a row); run `katydid resume flaky`"

static void failure_count_survives_takeover_and_all_report_pause(void **state)
{
    (void)state;
    struct sim_job job = flaky;
    job.every_ms = MINUTES(1);
    job.retry_times = 1;
    job.pause_after = 3;
    for (enum fault fault = FAULT_NONE; fault < FAULT_COUNT; fault++) {
        struct sim *sim = scenario_begin(11 + fault, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &job);
        scenario_until(sim, "2026-09-22 10:02:10");
        struct sim_node *node = inject(sim, fault);
        scenario_until(sim, "2026-09-22 10:06:30");
        assert_int_equal(scenario_starts(sim, "flaky"), 6);
        for (size_t i = 0; i < 3; i++) {
            const struct control_request why = {.kind = CONTROL_WHY,
                                                .at_ms = scenario_time("2026-09-22 10:04:00")};
            if (!sim_inspect_has_process(sim->nodes[i]))
                continue;
            assert_true(runs_have(sim->nodes[i], PAUSED));
            assert_true(reply_has(sim->nodes[i], why, PAUSED));
            assert_true(reply_has(sim->nodes[i], (struct control_request){.kind = CONTROL_JOBS}, PAUSED));
            assert_true(reply_has(sim->nodes[i], (struct control_request){.kind = CONTROL_STATUS}, PAUSED));
        }
        scenario_resume(node, "flaky");
        scenario_until(sim, "2026-09-22 10:07:30");
        assert_false(reply_has(node, (struct control_request){.kind = CONTROL_JOBS}, PAUSED));
        scenario_until(sim, "2026-09-22 10:12:30");
        assert_int_equal(scenario_starts(sim, "flaky"), 12); // the failure count restarts from zero
        job.work[1] = "exit=0";
        scenario_define(node, &job);
        job.work[1] = "exit=1";
        scenario_until(sim, "2026-09-22 10:17:30");
        assert_int_equal(scenario_starts(sim, "flaky"), 17);
        scenario_end(sim);
    }
}

static void a_pause_outlives_weeks_without_power(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(14, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = flaky;
    job.pause_after = 3;
    scenario_define(node, &job);
    for (size_t i = 0; i < 3; i++) {
        sim_run(sim, HOURS(5));
        sim_node_power_cut(node);
        sim_run(sim, HOURS(20 * 24));
        sim_node_switch_on(node);
    }
    sim_run(sim, HOURS(2));
    assert_int_equal(scenario_starts(sim, "flaky"), 3);
    scenario_resume(node, "flaky");
    sim_node_kill_network(node);
    sim_run(sim, HOURS(1));
    assert_int_equal(scenario_starts(sim, "flaky"), 4);
    scenario_end(sim);
}

static void failed_read_of_old_failures_is_repeated(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(14, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = flaky;
    job.pause_after = 1;
    scenario_define(node, &job);
    sim_run(sim, MINUTES(5));
    sim_node_kill_network(node);
    node->disk.failing_queries = UINT64_MAX;
    sim_run(sim, SECONDS(20));
    assert_false(sim_inspect_has_read_failures(node, "main/flaky"));
    node->disk.failing_queries = 0;
    sim_run(sim, HOURS(1));
    assert_true(sim_inspect_has_read_failures(node, "main/flaky"));
    assert_int_equal(scenario_starts(sim, "flaky"), 1);
    scenario_end(sim);
}

// A new process loads only recent records, and here those all belong to another job.
static void old_failures_are_read_from_disk_and_reach_the_next_owner(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(15, 2, "2026-09-22 10:00:00");
    struct sim_job job = flaky;
    job.every_ms = HOURS(24);
    job.anchor_ms = (int64_t)HOURS(10) + 60000;
    job.pause_after = 1;
    scenario_define(sim->nodes[0], &job);
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "busy", .every_ms = SECONDS(30), .work = {"exit=1"}});
    scenario_until(sim, "2026-09-22 10:00:30");
    struct sim_node *owner = scenario_owner(sim, "flaky"), *other = scenario_other(sim, owner);
    sim_node_power_cut(owner);
    scenario_until(sim, "2026-09-22 12:30:00");
    sim_node_power_cut(other);
    scenario_until(sim, "2026-09-25 10:00:00");
    sim_node_switch_on(other);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "flaky"), 1);
    sim_node_switch_on(owner);
    sim_run(sim, MINUTES(5));
    assert_ptr_equal(scenario_owner(sim, "flaky"), owner);
    assert_true(reply_has(owner, (struct control_request){.kind = CONTROL_JOBS}, "paused itself"));
    scenario_end(sim);
}

static void a_pattern_decides_whatever_the_exit_code(void **state)
{
    (void)state;
    static const struct {
        const char *exit, *success, *failure, *report;
        size_t attempts;
    } cases[] = {{"exit=1", "MARK", NULL, "ok: the output matches the success", 1},
                 {"exit=0", "DONE", NULL, "failed: the output does not match the success", 2},
                 {"exit=0", "abc", "MARK", "failed: the output matches the failure", 2},
                 {"exit=0", NULL, "ERROR", "ok: \n", 1}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct sim *sim = scenario_begin(16 + i, 1, "2026-09-22 10:00:20");
        const struct sim_job job = {.name = "flaky",
                                    .every_ms = HOURS(1),
                                    .anchor_ms = 60000,
                                    .retry_times = 1,
                                    .work = {"for=1000", "say=400", "mark=98", cases[i].exit},
                                    .success_pattern = cases[i].success,
                                    .failure_pattern = cases[i].failure};
        scenario_define(sim->nodes[0], &job);
        scenario_until(sim, "2026-09-22 10:02:00");
        assert_true(runs_have(sim->nodes[0], cases[i].report));
        assert_int_equal(scenario_starts(sim, "flaky"), cases[i].attempts);
        scenario_end(sim);
    }
}

// The job prints 32 KiB per second. MARK straddles the end of the tenth chunk, in output that gets dropped.
static void pattern_in_dropped_output_is_found_across_restart(void **state)
{
    (void)state;
    struct sim_job job = {.name = "flaky",
                          .every_ms = HOURS(1),
                          .anchor_ms = 60000,
                          .output_limit_bytes = 65536,
                          .work = {"for=20000", "say=655360", "mark=327678"},
                          .failure_pattern = "MARK"};
    for (uint64_t after_ms = 8500; after_ms <= 12000; after_ms += 500) {
        struct sim *sim = scenario_begin(after_ms, 1, "2026-09-22 10:00:20");
        job.failure_pattern = "MARK";
        scenario_define(sim->nodes[0], &job);
        scenario_until(sim, "2026-09-22 10:01:00");
        sim_run(sim, SECONDS(5));
        job.failure_pattern = "for the next run";
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, (uint64_t)(scenario_time("2026-09-22 10:01:00") - sim_wall_ms(sim)) + after_ms);
        sim_node_kill_network(sim->nodes[0]);
        scenario_until(sim, "2026-09-22 10:02:00");
        assert_true(runs_have(sim->nodes[0], "failed: the output matches the failure"));
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(linear_backoff_with_jitter_is_same_on_any_owner),
        cmocka_unit_test(the_attempt_that_runs_at_the_total_limit_is_ended),
        cmocka_unit_test(run_that_ignores_sigterm_is_a_timeout),
        cmocka_unit_test(manual_run_is_not_retried_after_total_limit),
        cmocka_unit_test(run_delayed_beyond_total_limit_is_missed),
        cmocka_unit_test(failure_count_survives_takeover_and_all_report_pause),
        cmocka_unit_test(a_pause_outlives_weeks_without_power),
        cmocka_unit_test(failed_read_of_old_failures_is_repeated),
        cmocka_unit_test(old_failures_are_read_from_disk_and_reach_the_next_owner),
        cmocka_unit_test(a_pattern_decides_whatever_the_exit_code),
        cmocka_unit_test(pattern_in_dropped_output_is_found_across_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
