// scenario_runs.c - runs on one node: retries, busy policies, time limits and output limits.
#include "tests/sim/world/scenario.h"

#include <string.h>

static void a_failure_is_tried_again_with_growing_delay(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "upload",
                                .every_ms = HOURS(1),
                                .anchor_ms = 60000,
                                .retry_times = 5,
                                .retry_delay_ms = 10000,
                                .retry_growth_milli = 2000,
                                .work = {"for=1000", "fails=3"}};
    scenario_define(node, &job);
    sim_run(sim, MINUTES(10));
    scenario_all(node, "upload", LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "upload"), 4);
    const uint64_t wanted_ms[] = {0, 10000, 20000, 40000};
    for (size_t i = 1; i < 4; i++) {
        const struct sim_start *before = &sim->check->starts[i - 1], *start = &sim->check->starts[i];
        assert_int_equal(start->attempt, i + 1);
        assert_in_range(start->started_ms - before->ended_ms, wanted_ms[i], wanted_ms[i] + 50);
    }
    scenario_end(sim);
}

static void retries_stop_after_last_attempt(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "upload",
                                .every_ms = MINUTES(10),
                                .anchor_ms = 60000,
                                .retry_times = 2,
                                .retry_delay_ms = 5000,
                                .work = {"for=1000", "exit=7"}};
    scenario_define(node, &job);
    sim_run(sim, MINUTES(30));
    scenario_all(node, "upload", LEDGER_FAILED);
    assert_int_equal(scenario_starts(sim, "upload"), 9);
    scenario_end(sim);
}

// The job is deleted and re-added during a run. The new job must not wait for that run (seed 8100207).
static void recreated_job_does_not_wait_for_old_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(9, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "backup", .every_ms = SECONDS(20), .work = {"for=90000"}};
    const struct sim_job again = {.name = "backup", .every_ms = SECONDS(20), .work = {"for=100"}};
    scenario_define(node, &job);
    sim_run(sim, SECONDS(30));
    scenario_delete(node, "backup");
    scenario_define(node, &again);
    sim_run(sim, MINUTES(5));
    assert_true(scenario_count(node, "backup", LEDGER_OK) >= 14);
    scenario_end(sim);
}

// The runner denies a START that arrives too late, and the run queued behind it must then start.
static void queued_run_starts_when_previous_start_is_denied(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "cutover",
                                .at_ms = scenario_time("2026-09-22 10:01:00"),
                                .expires_ms = 1500,
                                .busy = DEFINITION_BUSY_QUEUE,
                                .work = {"for=1000"}};
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:00:59");
    node->runner.receive_ms = sim->now_ms + 3500; // delays all frames to the runner, as if it were stalled
    sim_run(sim, 1500);
    scenario_run_now(node, "cutover");
    sim_run(sim, SECONDS(30));
    assert_int_equal(scenario_starts(sim, "cutover"), 1);
    scenario_end(sim);
}

static struct sim *busy(enum definition_busy policy, const char *work)
{
    struct sim *sim = scenario_begin(3, 1, "2026-09-22 10:00:20");
    const struct sim_job job = {.name = "long", .every_ms = SECONDS(60), .busy = policy, .work = {work}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(30));
    return sim;
}

static void a_busy_job_skips(void **state)
{
    (void)state;
    struct sim *sim = busy(DEFINITION_BUSY_SKIP, "for=150000"); // two and a half minutes
    assert_int_equal(scenario_starts(sim, "long"), 10);
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_count(sim->nodes[0], "long", LEDGER_SKIPPED), 22);
    assert_int_equal(scenario_count(sim->nodes[0], "long", LEDGER_OK), 10);
    scenario_end(sim);
}

static void a_busy_job_queues_and_catches_up(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = {
        .name = "long", .every_ms = SECONDS(60), .busy = DEFINITION_BUSY_QUEUE, .work = {"for=90000"}};
    scenario_define(node, &job);
    sim_run(sim, MINUTES(10));
    job.work[0] = "for=1000";
    scenario_define(node, &job);
    sim_run(sim, MINUTES(10));
    scenario_all(node, "long", LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "long"), 20);
    for (size_t i = 1; i < sim->check->start_count; i++) {
        assert_true(sim->check->starts[i].started_ms >= sim->check->starts[i - 1].ended_ms);
        assert_true(sim->check->starts[i].due_ms > sim->check->starts[i - 1].due_ms);
    }
    scenario_end(sim);
}

static void a_busy_job_is_replaced(void **state)
{
    (void)state;
    struct sim *sim = busy(DEFINITION_BUSY_REPLACE, "for=150000");
    assert_int_equal(scenario_starts(sim, "long"), 30);
    sim_run(sim, SECONDS(30));
    for (size_t i = 1; i < sim->check->start_count; i++)
        assert_true(sim->check->starts[i].started_ms >= sim->check->starts[i - 1].ended_ms);
    scenario_end(sim);
}

static void catch_up_does_not_replace_a_later_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &(struct sim_job){.name = "long",
                                            .every_ms = MINUTES(10),
                                            .busy = DEFINITION_BUSY_REPLACE,
                                            .catch_up = DEFINITION_CATCH_UP_ALL,
                                            .catch_up_spread_ms = MINUTES(2),
                                            .work = {"for=150000"}});
    sim_node_power_cut(node);
    scenario_until(sim, "2026-09-22 10:19:57");
    sim_node_switch_on(node);
    scenario_until(sim, "2026-09-22 10:29:00");
    assert_true(sim->check->starts[0].due_ms > sim->check->starts[1].due_ms);
    scenario_all(node, "long", LEDGER_OK);
    scenario_end(sim);
}

static void busy_job_may_run_concurrently(void **state)
{
    (void)state;
    struct sim *sim = busy(DEFINITION_BUSY_ALLOW, "for=150000");
    assert_int_equal(scenario_starts(sim, "long"), 30);
    sim_run(sim, MINUTES(3));
    assert_true(sim->check->starts[1].started_ms < sim->check->starts[0].ended_ms);
    scenario_end(sim);
}

static void a_run_that_takes_too_long_is_ended(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "stuck",
                                .every_ms = MINUTES(5),
                                .anchor_ms = 60000,
                                .time_limit_ms = 20000,
                                .work = {"for=900000"}};
    scenario_define(node, &job);
    sim_run(sim, MINUTES(20));
    scenario_all(node, "stuck", LEDGER_TIMEOUT);
    assert_int_equal(scenario_starts(sim, "stuck"), 4);
    scenario_end(sim);
}

// Summary of a node's `logs` reply for the job's last run.
struct log_summary {
    uint64_t bytes;   // bytes of output kept
    uint64_t dropped; // bytes missing between chunks
    uint64_t end;     // offset of the end of the output
    bool is_in_order;
};

static struct log_summary logs(struct sim_node *node, const char *job)
{
    const struct control_request request = {.kind = CONTROL_LOGS, .job = job};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    struct log_summary log_summary = {.is_in_order = true};
    assert_true(answer->is_done);
    for (size_t i = 0; i < answer->count; i++) {
        struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        if (reply.kind == CONTROL_REPLY_LOG && reply.is.log.stream == 1) {
            const struct control_log *log = &reply.is.log;
            log_summary.is_in_order = log_summary.is_in_order && log->offset >= log_summary.end;
            log_summary.dropped += log->offset - log_summary.end;
            for (size_t k = 0; k < log->data.size; k++) {
                uint64_t at = log->offset + k;
                uint8_t wanted = at % 64 == 63 ? '\n' : (uint8_t)('a' + at % 26);
                assert_int_equal(log->data.data[k], wanted);
            }
            log_summary.bytes += log->data.size;
            log_summary.end = log->offset + log->data.size;
        }
        arena_deinit(&arena);
    }
    assert_int_equal(answer->exit_status, log_summary.dropped ? 5 : 0);
    sim_answer_free(answer);
    return log_summary;
}

static void output_is_kept_to_the_byte(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {
        .name = "chatty", .every_ms = MINUTES(1), .work = {"for=20000", "say=123457"}};
    scenario_define(node, &job);
    sim_run(sim, SECONDS(90));
    struct log_summary log_summary = logs(node, "main/chatty");
    assert_int_equal(log_summary.bytes, 123457);
    assert_int_equal(log_summary.dropped, 0);
    assert_true(log_summary.is_in_order);
    scenario_end(sim);
}

static void a_flood_keeps_its_head_and_its_tail(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(7, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "flood",
                                .every_ms = HOURS(1),
                                .anchor_ms = 60000,
                                .output_limit_bytes = 300000,
                                .work = {"for=20000", "say=5000000"}};
    scenario_define(node, &job);
    sim_run(sim, SECONDS(90));
    scenario_all(node, "flood", LEDGER_OK); // exceeding the output limit does not fail the run
    struct log_summary log_summary = logs(node, "main/flood");
    assert_in_range(log_summary.bytes, 250000, 300000 + 16384);
    assert_int_equal(log_summary.end, 5000000);
    assert_int_equal(log_summary.bytes + log_summary.dropped, 5000000);
    assert_true(log_summary.is_in_order);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failure_is_tried_again_with_growing_delay),
        cmocka_unit_test(retries_stop_after_last_attempt),
        cmocka_unit_test(a_busy_job_skips),
        cmocka_unit_test(a_busy_job_queues_and_catches_up),
        cmocka_unit_test(a_busy_job_is_replaced),
        cmocka_unit_test(catch_up_does_not_replace_a_later_run),
        cmocka_unit_test(busy_job_may_run_concurrently),
        cmocka_unit_test(a_run_that_takes_too_long_is_ended),
        cmocka_unit_test(output_is_kept_to_the_byte),
        cmocka_unit_test(a_flood_keeps_its_head_and_its_tail),
        cmocka_unit_test(recreated_job_does_not_wait_for_old_run),
        cmocka_unit_test(queued_run_starts_when_previous_start_is_denied),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
