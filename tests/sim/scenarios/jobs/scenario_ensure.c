// scenario_ensure.c - jobs that run once per version on every node, through power cuts, pauses and the loss
// of history.
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "tests/sim/world/scenario.h"

#include <string.h>

static const struct definition_trigger ENSURE = {.kind = DEFINITION_ENSURE};

static void define(struct sim *sim, uint64_t version, struct sim_job job)
{
    job.name = "app";
    job.waits = &ENSURE;
    job.spread = DEFINITION_SPREAD_ALL;
    job.node = "n2";
    job.workers = DEFINITION_WORKERS_YES;
    job.release = version;
    job.keep_ms = MINUTES(1);
    scenario_define(sim->nodes[0], &job);
}

static size_t starts_after(struct sim *sim, uint64_t span_ms)
{
    sim_run(sim, span_ms);
    return scenario_starts(sim, "app");
}

static void cut_power(struct sim *sim, uint64_t span_ms)
{
    for (size_t i = 0; i < 2; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, span_ms);
    for (size_t i = 0; i < 2; i++)
        sim_node_switch_on(sim->nodes[i]);
}

static void count_problems(const struct control_reply *reply, void *count)
{
    if (reply->kind == CONTROL_REPLY_STATUS)
        *(size_t *)count = reply->is.status.problem_count;
}

static bool needs_attention(struct sim *sim)
{
    size_t count = 0;
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_STATUS}, count_problems,
                     &count);
    return count > 0;
}

static void a_version_is_repeated_only_if_it_was_interrupted(void **state)
{
    (void)state;
    for (size_t workers = 0; workers < 2; workers++)
        for (uint64_t off_ms = SECONDS(30); off_ms < HOURS(24 * 400); off_ms *= 1030) {
            struct sim *sim = scenario_begin_with_workers(1, 2 - workers, workers, "2026-09-22 10:00:20");
            define(sim, 1, (struct sim_job){.work = {"for=60000"}});
            assert_int_equal(starts_after(sim, SECONDS(30)), 1);
            cut_power(sim, off_ms);
            assert_int_equal(starts_after(sim, MINUTES(15)), 2);
            for (int i = 0; i < 2; i++) {
                cut_power(sim, off_ms);
                assert_int_equal(starts_after(sim, MINUTES(15)), 2);
            }
            assert_false(needs_attention(sim));
            scenario_end(sim);
        }
}

static void a_command_that_takes_its_node_down_is_given_up(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 2, "2026-09-22 10:00:20");
    define(sim, 1, (struct sim_job){.work = {"for=600000"}});
    for (int i = 0; i < 5; i++) {
        sim_run(sim, MINUTES(1));
        cut_power(sim, SECONDS(30));
    }
    assert_int_equal(starts_after(sim, MINUTES(90)), 3);
    assert_true(needs_attention(sim));
    scenario_end(sim);
}

static void a_failure_is_retried_and_outlasts_its_history(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 2, "2026-09-22 10:00:20");
    define(sim, 1, (struct sim_job){.work = {"exit=1"}, .retry_times = 2, .retry_delay_ms = 5000});
    assert_int_equal(starts_after(sim, MINUTES(15)), 3);
    for (int i = 0; i < 2; i++) {
        cut_power(sim, HOURS(24 * 60));
        assert_int_equal(starts_after(sim, MINUTES(15)), 3);
        assert_true(needs_attention(sim));
    }
    define(sim, 2, (struct sim_job){.work = {"exit=1"}, .retry_times = 2, .retry_delay_ms = MINUTES(10)});
    assert_int_equal(starts_after(sim, MINUTES(1)), 4);
    define(sim, 3, (struct sim_job){.retry_times = 2}); // does not wait for that retry
    assert_int_equal(starts_after(sim, MINUTES(1)), 5);
    assert_int_equal(starts_after(sim, MINUTES(30)), 5);
    assert_false(needs_attention(sim));
    scenario_end(sim);
}

static void only_the_newest_version_runs_after_a_blackout_or_pause(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 2, "2026-09-22 10:05:20");
    define(sim, 1, (struct sim_job){.blackout_minute = 5, .blackout_ms = MINUTES(10)});
    assert_int_equal(starts_after(sim, MINUTES(8)), 0);
    assert_int_equal(starts_after(sim, MINUTES(8)), 1);
    scenario_pause(sim->nodes[0], "app");
    for (uint64_t version = 2; version < 4; version++) {
        define(sim, version, (struct sim_job){.work = {"for=600000"}});
        assert_int_equal(starts_after(sim, MINUTES(1)), 1);
    }
    scenario_resume(sim->nodes[0], "app");
    assert_int_equal(starts_after(sim, SECONDS(20)), 2);
    scenario_cancel(sim->nodes[0], "app");
    assert_int_equal(starts_after(sim, MINUTES(30)), 2);
    scenario_end(sim);
}

static void count_skipped(const struct control_reply *reply, void *count)
{
    *(size_t *)count += reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_SKIPPED;
}

static void a_held_version_gets_one_record(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(6, 1, 1, "2026-09-22 10:00:20");
    size_t count = 0;
    scenario_request(sim->nodes[1], &(struct control_request){.kind = CONTROL_DRAIN}, count_skipped, &count);
    define(sim, 1, (struct sim_job){0});
    assert_int_equal(starts_after(sim, SECONDS(50)), 0);
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/app", .limit = 10},
                     count_skipped, &count);
    assert_int_equal(count, 1);
    scenario_request(sim->nodes[1], &(struct control_request){.kind = CONTROL_DRAIN, .undo = true},
                     count_skipped, &count);
    assert_int_equal(starts_after(sim, SECONDS(20)), 1);
    assert_false(needs_attention(sim));
    scenario_end(sim);
}

static void a_missed_version_gets_another_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 2, "2026-09-22 10:00:20");
    const struct definition_group group = {.name = "disk", .limit = 1};
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "other",
                                                     .at_ms = scenario_time("2026-09-22 10:01:00"),
                                                     .group = group,
                                                     .work = {"for=120000"}});
    sim_run(sim, MINUTES(1));
    define(sim, 1, (struct sim_job){.group = group, .wait_limit_ms = 10000});
    assert_int_equal(starts_after(sim, MINUTES(9)), 0);
    assert_int_equal(starts_after(sim, MINUTES(6)), 1);
    scenario_end(sim);
}

static void copy_version(const struct control_reply *reply, void *version)
{
    if (reply->kind == CONTROL_REPLY_JOB && strcmp(reply->is.job.job, "main/app") == 0) {
        assert_int_equal(reply->is.job.rollout.group_count, 1);
        *(uint64_t *)version = reply->is.job.rollout.groups[0].version;
    }
}

static uint64_t version_after(struct sim *sim, uint64_t span_ms)
{
    uint64_t version = 0;
    sim_run(sim, span_ms);
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_JOBS, .job = "", .run = ""},
                     copy_version, &version);
    return version;
}

// The second version is cancelled while it waits for a group's permit, waits for the runner, or runs.
static void a_version_counts_on_a_node_only_once_it_has_started(void **state)
{
    (void)state;
    enum { QUEUED, REFUSED, RUNNING };
    static const struct conditions_item CHARGED = {.kind = CONDITIONS_BATTERY, .limit_centi = 3000};
    const struct sim_job job = {
        .group = {.name = "disk", .limit = 1}, .when = {&CHARGED, 1}, .work = {"for=60000"}};
    for (int stage = QUEUED; stage <= RUNNING; stage++) {
        struct sim *sim = scenario_begin(7, 2, "2026-09-22 10:00:20");
        const uint64_t expected = stage == RUNNING ? 2 : 1;
        define(sim, 1, job);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "other",
                                                         .at_ms = scenario_time("2026-09-22 10:02:00"),
                                                         .group = job.group,
                                                         .work = {stage == QUEUED ? "for=120000" : "for=1"}});
        assert_int_equal(version_after(sim, MINUTES(2)), 1);
        sim->nodes[1]->runner.when_rule = stage == REFUSED ? FRAME_RULE_PENDING : 0;
        sim->nodes[1]->runner.when_reading = REASON_CONST(WAITS_FOR_FILES);
        define(sim, 2, job);
        assert_int_equal(version_after(sim, SECONDS(20)), expected);
        scenario_cancel(sim->nodes[0], "app");
        assert_int_equal(version_after(sim, SECONDS(20)), expected);
        sim->nodes[1]->runner.when_rule = 0;
        cut_power(sim, SECONDS(30));
        assert_int_equal(version_after(sim, MINUTES(15)), expected);
        assert_int_equal(scenario_starts(sim, "app"), expected);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_held_version_gets_one_record),
        cmocka_unit_test(a_missed_version_gets_another_run),
        cmocka_unit_test(a_version_is_repeated_only_if_it_was_interrupted),
        cmocka_unit_test(a_command_that_takes_its_node_down_is_given_up),
        cmocka_unit_test(a_failure_is_retried_and_outlasts_its_history),
        cmocka_unit_test(only_the_newest_version_runs_after_a_blackout_or_pause),
        cmocka_unit_test(a_version_counts_on_a_node_only_once_it_has_started),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
