// scenario_clocks.c - wrong and stepped clocks: which clocks are trusted, and which jobs run.
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

#include "proto/base/arena.h"
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <stdio.h>
#include <string.h>

static const char NOON[] = "2026-09-22 12:00:00";

// Returns a cron job that is due every five minutes on the day of these scenarios.
static struct sim_job cron_job(void)
{
    static int64_t due_ms[288];
    for (size_t i = 0; i < COUNT_OF(due_ms); i++)
        due_ms[i] = scenario_time("2026-09-22 00:00:00") + (int64_t)i * 300000;
    return (struct sim_job){.name = "digest",
                            .cron = "*/5 * * * *",
                            .zone = "UTC",
                            .due_ms = due_ms,
                            .due_count = COUNT_OF(due_ms),
                            .work = {"for=1000"}};
}

static struct control_status status_of(struct sim_node *node, char reason[160])
{
    struct arena arena = {0};
    struct control_reply reply;
    const struct control_request request = {.kind = CONTROL_STATUS, .job = "", .run = ""};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    assert_true(answer->count);
    sim_answer_get(answer, 0, &arena, &reply);
    reason_copy(reason, 160, reason_text(reply.is.status.clock_reason).text);
    struct control_status status = reply.is.status;
    arena_deinit(&arena);
    sim_answer_free(answer);
    return status;
}

static bool is_trusted(struct sim_node *node)
{
    char reason[160];
    return status_of(node, reason).clock_trusted;
}

static void trust_clock(struct sim_node *node)
{
    const struct control_request request = {.kind = CONTROL_CLOCK_TRUST, .job = "", .run = ""};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    assert_true(answer->is_done);
    sim_answer_free(answer);
}

static void outlier_clock_is_not_trusted(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(21, 3, NOON);
    char reason[160];
    const struct sim_job job = cron_job();
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(20));
    struct sim_node *owner = scenario_owner(sim, "digest");
    sim_node_step_clock(owner, (int64_t)MINUTES(30));
    sim_run(sim, SECONDS(30));
    assert_false(status_of(owner, reason).clock_trusted);
    assert_non_null(strstr(reason, "ahead of the other nodes (2 compared)"));
    assert_true(is_trusted(scenario_other(sim, owner)));
    struct sim_node *heir = scenario_owner(sim, "digest");
    assert_non_null(heir);
    assert_ptr_not_equal(heir, owner);
    // A node with an untrusted clock rejects changes.
    assert_int_equal(sim_client_put(sim, owner, sim_job_pause(sim, "digest")), SIM_PUT_REFUSED);
    sim_node_step_clock(owner, -(int64_t)MINUTES(30));
    sim_run(sim, MINUTES(10));
    assert_true(is_trusted(owner));
    scenario_end(sim);
}

static void two_disagreeing_clocks_both_stay_trusted(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(22, 2, NOON);
    sim_node_step_clock(sim->nodes[1], (int64_t)MINUTES(5));
    sim_run(sim, MINUTES(2));
    assert_true(is_trusted(sim->nodes[0]));
    assert_true(is_trusted(sim->nodes[1]));
    scenario_end(sim);
}

static void node_booted_in_past_waits_for_its_clock(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(23, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    char reason[160];
    const struct sim_job job = cron_job();
    scenario_define(node, &job);
    sim_run(sim, MINUTES(45)); // long enough for the node to store the current time
    sim_node_kill(node);
    sim_node_step_clock(node, -(int64_t)HOURS(9));
    sim_run(sim, SECONDS(5));
    sim_node_start(node);
    sim_run(sim, MINUTES(10));
    assert_false(status_of(node, reason).clock_trusted);
    assert_non_null(strstr(reason, "earlier than the last time saved"));
    size_t starts = scenario_starts(sim, "digest");
    sim_run(sim, MINUTES(20));
    assert_int_equal(scenario_starts(sim, "digest"), starts);
    sim_node_step_clock(node, (int64_t)HOURS(9)); // as if the node had found a time source
    sim_run(sim, MINUTES(10));
    assert_true(is_trusted(node));
    assert_in_range(scenario_starts(sim, "digest"), starts + 2,
                    starts + 3); // one catch-up run, then runs on schedule
    scenario_end(sim);
}

static void intervals_run_without_trusted_clock(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(24, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "pulse", .every_ms = SECONDS(60), .work = {"for=1000"}};
    scenario_define(node, &job);
    sim_run(sim, MINUTES(45));
    sim_node_step_clock(node, (int64_t)HOURS(3)); // the stored time ends up far ahead too
    sim_run(sim, MINUTES(45));
    sim_node_kill(node);
    sim_node_start(node);
    sim_node_step_clock(node, -(int64_t)MINUTES(40));
    sim_run(sim, SECONDS(10));
    assert_false(is_trusted(node));
    sim_run(sim, MINUTES(60));
    size_t starts = scenario_starts(sim, "pulse");
    sim_run(sim, MINUTES(30));
    assert_in_range(scenario_starts(sim, "pulse") - starts, 29, 31);
    scenario_end(sim);
}

static void operator_can_trust_clock_without_time_source(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(25, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = cron_job();
    sim_run(sim, MINUTES(45));
    sim_node_kill(node);
    sim_node_step_clock(node, -(int64_t)MINUTES(50));
    sim_node_start(node);
    sim_run(sim, SECONDS(20));
    assert_false(is_trusted(node));
    trust_clock(node);
    sim_run(sim, SECONDS(2));
    assert_true(is_trusted(node));
    sim_node_kill(node); // the operator's confirmation survives a restart
    sim_node_start(node);
    sim_run(sim, SECONDS(20));
    assert_true(is_trusted(node));
    (void)job;
    scenario_end(sim);
}

static void a_step_back_fires_nothing_twice(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(26, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = cron_job();
    scenario_define(node, &job);
    sim_run(sim, MINUTES(31));
    size_t starts = scenario_starts(sim, "digest");
    sim_node_step_clock(node, -(int64_t)MINUTES(12));
    sim_run(sim, MINUTES(11));
    assert_int_equal(scenario_starts(sim, "digest"), starts);
    sim_node_step_clock(node, (int64_t)MINUTES(12));
    sim_run(sim, MINUTES(10));
    assert_in_range(scenario_starts(sim, "digest") - starts, 3, 4); // one catch-up run, then runs on schedule
    scenario_end(sim);
}

// Gets the problem that `jobs` reports for the only job.
static void problem_of(struct sim_node *node, char out[256])
{
    const struct control_request request = {.kind = CONTROL_JOBS, .job = "", .run = ""};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    struct arena arena = {0};
    struct control_reply reply;
    assert_true(answer->count);
    sim_answer_get(answer, 0, &arena, &reply);
    reason_copy(out, 256, reason_text(reply.is.job.problem).text);
    arena_deinit(&arena);
    sim_answer_free(answer);
}

static void count_blocked(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_BLOCKED)
        *(uint64_t *)context += reply->is.run.count;
}

static uint64_t blocked_count(struct sim_node *node)
{
    uint64_t count = 0;
    scenario_request(node,
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/digest", .limit = 100},
                     count_blocked, &count);
    return count;
}

static void job_with_tight_clock_limit_reports_clock_error(void **state)
{
    (void)state;
    char problem[256];
    struct sim *sim = scenario_begin(38, 3, NOON);
    struct sim_job job = cron_job();
    job.max_clock_error_ms = 1;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    problem_of(sim->nodes[1], problem);
    assert_non_null(strstr(problem, "no eligible node: "));
    assert_non_null(strstr(problem, "the clock on n2 may be off by 100ms; the job allows 1ms"));
    assert_null(strstr(problem, "not trusted"));
    scenario_end(sim);
    sim = scenario_begin(39, 3, NOON);
    job.spread = DEFINITION_SPREAD_ALL;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, HOURS(2));
    problem_of(sim->nodes[1], problem);
    assert_string_equal(problem, "the clock on this node may be off by 100ms; the job allows 1ms");
    assert_true(blocked_count(sim->nodes[1]) > 5); // the due times are recorded as blocked, not left open
    assert_int_equal(scenario_starts(sim, "digest"), 0);
    scenario_end(sim);
}

// BusyBox ntpd keeps the clock accurate, but leaves the kernel reporting it as unsynchronized.
static void agreeing_clocks_count_as_synchronized(void **state)
{
    (void)state;
    char problem[256];
    struct sim_job job = cron_job();
    job.max_clock_error_ms = 1000;
    for (size_t count = 1; count <= 3; count++) {
        struct sim *sim = scenario_begin(40, count, NOON);
        for (size_t i = 0; i < count; i++)
            sim_node_set_time_source(sim->nodes[i], false);
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, MINUTES(11));
        problem_of(sim->nodes[0], problem);
        // A single node has no peer to compare clocks with
        assert_int_equal(scenario_starts(sim, "digest"), count > 1 ? 2 : 0);
        assert_int_equal(strstr(problem, "no eligible node") != NULL, count == 1);
        scenario_end(sim);
    }
}

// Regression (seed 1220001034): the node followed the peer closer to its own wrong clock and undid its
// history.
static void untrusted_node_follows_peer_that_matches_stored_time(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(89, 3, NOON);
    const struct sim_job pulse = {.name = "pulse", .every_ms = SECONDS(20), .work = {"for=300"}};
    scenario_define(sim->nodes[0], &pulse);
    sim_run(sim, MINUTES(3));
    struct sim_node *lost = scenario_owner(sim, "pulse"), *behind = scenario_other(sim, lost);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_set_time_source(sim->nodes[i], false);
    sim_node_power_cut(lost);
    sim_node_step_clock(behind, -(int64_t)HOURS(2));
    sim_node_step_clock(lost, -sim_wall_ms(sim) + 1000);
    sim_run(sim, SECONDS(50));
    sim_node_switch_on(lost);
    for (int i = 0; i < 60; i++) {
        sim_run(sim, SECONDS(1));
        if (sim_inspect_is_ready(lost))
            assert_true(sim_inspect_node(lost).wall_ms > sim_wall_ms(sim) - (int64_t)MINUTES(5));
    }
    scenario_end(sim);
}

// --- clock steps and sleep ---

static void all_step(struct sim *sim, int64_t by_ms)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_step_clock(sim->nodes[i], by_ms);
}

static void all_sleep(struct sim *sim, int64_t for_ms)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_sleep(sim->nodes[i]);
    sim_run(sim, (uint64_t)for_ms);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_wake(sim->nodes[i]);
}

// Makes all three nodes jump over six due times, and checks how many of those run and how many are missed.
static void jump_ahead(uint64_t seed, void (*pass)(struct sim *sim, int64_t ms),
                       enum definition_catch_up catch_up, size_t expected)
{
    struct sim *sim = scenario_begin(seed, 3, NOON);
    struct sim_job job = cron_job();
    job.catch_up = catch_up;
    job.catch_up_within_ms = HOURS(2);
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 12:22:30");
    size_t starts = scenario_starts(sim, "digest");
    assert_int_equal(starts, 4);
    pass(sim, (int64_t)MINUTES(30)); // to 12:52:30
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "digest"), starts + expected);
    sim_run(sim, MINUTES(10)); // 12:55 and 13:00 run, and nothing is repeated
    assert_int_equal(scenario_starts(sim, "digest"), starts + expected + 2);
    struct sim_node *node = scenario_owner(sim, "digest");
    assert_non_null(node);
    assert_int_equal(scenario_count(node, "digest", LEDGER_MISSED), 6 - expected);
    assert_int_equal(scenario_count(node, "digest", LEDGER_OK), starts + expected + 2);
    scenario_end(sim);
}

static void a_step_forward_is_caught_up_once(void **state)
{
    (void)state;
    jump_ahead(31, all_step, DEFINITION_CATCH_UP_LAST, 1);
    jump_ahead(32, all_step, DEFINITION_CATCH_UP_NONE, 0);
    jump_ahead(33, all_step, DEFINITION_CATCH_UP_ALL, 6);
}

static void a_sleep_is_no_different_from_a_step(void **state)
{
    (void)state;
    jump_ahead(34, all_sleep, DEFINITION_CATCH_UP_LAST, 1);
    jump_ahead(35, all_sleep, DEFINITION_CATCH_UP_NONE, 0);
    jump_ahead(36, all_sleep, DEFINITION_CATCH_UP_ALL, 6);
}

static void a_fleet_that_steps_back_fires_nothing_twice(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(37, 3, NOON);
    const struct sim_job job = cron_job();
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 12:32:30");
    size_t starts = scenario_starts(sim, "digest");
    all_step(sim, -(int64_t)MINUTES(20));
    sim_run(sim, MINUTES(19)); // the clocks repeat times that have already run
    assert_int_equal(scenario_starts(sim, "digest"), starts);
    sim_run(sim, MINUTES(11));
    assert_int_equal(scenario_starts(sim, "digest"), starts + 2);
    scenario_end(sim);
}

// The job changes owner during a run, and the run ends before its due time by the new owner's clock.
static void run_started_by_fast_clock_blocks_nothing(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 3, NOON);
    const struct sim_job job = {.name = "tick", .every_ms = SECONDS(30), .work = {"for=4000"}};
    const struct control_request drain = {.kind = CONTROL_DRAIN};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(20));
    struct sim_node *owner = scenario_owner(sim, "tick");
    sim_node_step_clock(owner, (int64_t)SECONDS(20));
    sim_run(sim, SECONDS(60));
    while (!sim_inspect_has_process(owner) || !sim_inspect_count(owner, SIM_COUNT_RUNS))
        sim_run(sim, 500);
    sim_answer_free(sim_client_request(sim, owner, &drain));
    sim_run(sim, SECONDS(10));
    size_t before = sim->check->start_count;
    assert_ptr_not_equal(scenario_owner(sim, "tick"), owner);
    sim_run(sim, MINUTES(3));
    assert_in_range(sim->check->start_count - before, 5, 7);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(run_started_by_fast_clock_blocks_nothing),
        cmocka_unit_test(outlier_clock_is_not_trusted),
        cmocka_unit_test(two_disagreeing_clocks_both_stay_trusted),
        cmocka_unit_test(node_booted_in_past_waits_for_its_clock),
        cmocka_unit_test(intervals_run_without_trusted_clock),
        cmocka_unit_test(operator_can_trust_clock_without_time_source),
        cmocka_unit_test(a_step_back_fires_nothing_twice),
        cmocka_unit_test(job_with_tight_clock_limit_reports_clock_error),
        cmocka_unit_test(agreeing_clocks_count_as_synchronized),
        cmocka_unit_test(untrusted_node_follows_peer_that_matches_stored_time),
        cmocka_unit_test(a_step_forward_is_caught_up_once),
        cmocka_unit_test(a_sleep_is_no_different_from_a_step),
        cmocka_unit_test(a_fleet_that_steps_back_fires_nothing_twice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
