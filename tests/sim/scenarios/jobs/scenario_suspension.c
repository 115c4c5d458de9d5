// scenario_suspension.c - suspended jobs: each due time gets a reason, and each range of them one skip
// record.
#include "tests/sim/world/scenario.h"

#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <stdio.h>
#include <string.h>

struct skip_rows {
    char *reason; // reason of the newest row; holds 256 bytes
    size_t count;
};

static void count_runless(const struct control_reply *reply, void *context)
{
    struct skip_rows *skip_rows = context;
    if (reply->kind == CONTROL_REPLY_RUN && !reply->is.run.has_run && skip_rows->count++ == 0)
        reason_copy(skip_rows->reason, 256, reason_text(reply->is.run.reason).text);
}

// Counts the job's history rows that have no run, and gets the reason of the newest.
static size_t runless_rows(struct sim_node *node, const char *job, char reason[256])
{
    struct skip_rows skip_rows = {.reason = reason};
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = 1000},
                     count_runless, &skip_rows);
    return skip_rows.count;
}

static void count_skipped(const struct control_reply *reply, void *context)
{
    *(size_t *)context += reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_SKIPPED;
}

// Counts the job's history rows with status skipped.
static size_t skipped_rows(struct sim_node *node, const char *job)
{
    size_t count = 0;
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = 1000},
                     count_skipped, &count);
    return count;
}

static const struct sim_job pinned = {.name = "pinned",
                                      .every_ms = SECONDS(20),
                                      .node = "n3",
                                      .catch_up = DEFINITION_CATCH_UP_NONE,
                                      .work = {"for=300"}};

static void replicas_report_no_eligible_node(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        char reason[256] = "";
        scenario_define(sim->nodes[0], &pinned);
        scenario_until(sim, "2026-09-22 10:02:05");
        sim_node_power_cut(sim->nodes[2]);
        scenario_until(sim, "2026-09-22 11:02:00");
        assert_int_equal(runless_rows(sim->nodes[0], "main/pinned", reason), 1);
        assert_string_equal(reason, "no eligible node: n3 is offline");
        sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, MINUTES(2));
        for (size_t i = 0; i < 3; i++) {
            assert_int_equal(scenario_count(sim->nodes[i], "pinned", LEDGER_OPEN), 0);
            assert_true(scenario_count(sim->nodes[i], "pinned", LEDGER_BLOCKED) > 80);
        }
        assert_true(scenario_outcomes_equal(sim, "pinned"));
        assert_int_equal(sim->check->duplicate_count, 0);
        assert_int_equal(sim_check_last_start(sim, "pinned")->node, 2);
        scenario_end(sim);
    }
}

static void a_node_that_comes_back_still_catches_up(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(11, 3, "2026-09-22 10:00:00");
    struct sim_job job = pinned;
    job.every_ms = HOURS(1);
    job.anchor_ms = (int64_t)MINUTES(5);
    job.catch_up = DEFINITION_CATCH_UP_LAST;
    job.catch_up_within_ms = HOURS(1);
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:04:00");
    sim_node_power_cut(sim->nodes[2]);
    // 10:05, 11:05 and 12:05 have passed; only the last is within the catch-up window
    scenario_until(sim, "2026-09-22 12:35:00");
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "pinned"), 1);
    assert_int_equal(sim_check_last_start(sim, "pinned")->due_ms, scenario_time("2026-09-22 12:05:00"));
    assert_int_equal(scenario_count(sim->nodes[0], "pinned", LEDGER_OK), 1);
    assert_true(scenario_outcomes_equal(sim, "pinned"));
    scenario_end(sim);
}

static void unknown_node_name_blocks_job(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(21, 3, "2026-09-22 10:00:00");
    struct sim_job job = pinned;
    char reason[256] = "";
    job.node = "nas";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(10));
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(runless_rows(sim->nodes[i], "main/pinned", reason), 1);
        assert_string_equal(reason, "no eligible node: nas is not in the fleet");
    }
    assert_int_equal(scenario_starts(sim, "pinned"), 0);
    sim_run(sim, HOURS(30)); // the record is rewritten at doubling intervals, then daily, but stays one range
    assert_int_equal(runless_rows(sim->nodes[1], "main/pinned", reason), 1);
    scenario_end(sim);
}

static void ongoing_pause_is_one_range_naming_operator(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(31, 3, "2026-09-22 10:00:00");
    const struct sim_job job = {.name = "job", .every_ms = SECONDS(20), .work = {"for=300"}};
    char reason[256] = "";
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:05:05");
    scenario_pause(sim->nodes[0], "job");
    scenario_until(sim, "2026-09-22 10:30:00");
    assert_int_equal(runless_rows(sim->nodes[1], "main/job", reason), 1);
    assert_int_equal(strncmp(reason, "paused by ", 10), 0);
    sim_node_power_cut(scenario_owner(sim, "job"));
    sim_run(sim, MINUTES(10));
    for (size_t i = 0; i < 3; i++)
        if (!sim_node_is_up(sim->nodes[i]))
            sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, MINUTES(5));
    scenario_resume(sim->nodes[0], "job");
    sim_run(sim, MINUTES(5));
    for (size_t i = 0; i < 3; i++)
        assert_in_range(scenario_count(sim->nodes[i], "job", LEDGER_SKIPPED), 119, 123); // 40 minutes
    assert_true(scenario_outcomes_equal(sim, "job"));
    scenario_end(sim);
}

// The pause is one history row, however it aligns with claim blocks and whichever node receives it.
static void short_pause_of_frequent_job_is_one_range(void **state)
{
    (void)state;
    for (uint64_t seed = 51; seed < 61; seed++) {
        struct sim *sim = scenario_begin(seed, 1 + (size_t)seed % 3, "2026-09-22 10:00:00");
        const struct sim_job job = {.name = "tick", .every_ms = SECONDS(2), .work = {"for=100"}};
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(25) + (seed - 51) * 1300);
        scenario_pause(sim->nodes[0], "tick");
        sim_run(sim, SECONDS(13) + (seed - 51) * 700);
        assert_true(skipped_rows(sim->nodes[0], "main/tick") <= 1);
        scenario_resume(sim->nodes[0], "tick");
        sim_run(sim, SECONDS(30));
        for (size_t i = 0; i < sim->node_count; i++)
            assert_int_equal(skipped_rows(sim->nodes[i], "main/tick"), 1);
        assert_int_equal(scenario_count(sim->nodes[0], "tick", LEDGER_MISSED), 0);
        scenario_end(sim);
    }
}

static void due_times_before_pause_are_missed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(41, 2, "2026-09-22 10:00:00");
    struct sim_job job = pinned;
    job.node = "n2";
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:02:05");
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, SECONDS(2));
    sim_node_kill(sim->nodes[0]);
    scenario_until(sim, "2026-09-22 10:12:05");
    sim_node_start(sim->nodes[0]);
    sim_run(sim, SECONDS(5));
    scenario_pause(sim->nodes[0], "pinned");
    scenario_until(sim, "2026-09-22 10:20:05");
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    scenario_resume(sim->nodes[0], "pinned");
    sim_run(sim, MINUTES(3));
    for (size_t i = 0; i < 2; i++) {
        assert_in_range(scenario_count(sim->nodes[i], "pinned", LEDGER_SKIPPED), 24, 29);
        assert_in_range(scenario_count(sim->nodes[i], "pinned", LEDGER_MISSED) +
                            scenario_count(sim->nodes[i], "pinned", LEDGER_BLOCKED),
                        29, 32);
    }
    scenario_end(sim);
}

static void drained_node_skips_its_per_node_runs(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(51, 2, "2026-09-22 10:00:00");
    const struct sim_job each = {
        .name = "each", .every_ms = SECONDS(20), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    struct control_request request = {.kind = CONTROL_DRAIN, .now = true};
    scenario_define(sim->nodes[0], &each);
    scenario_until(sim, "2026-09-22 10:02:05");
    sim_answer_free(sim_client_request(sim, sim->nodes[1], &request));
    scenario_until(sim, "2026-09-22 10:12:05");
    request.undo = true;
    sim_answer_free(sim_client_request(sim, sim->nodes[1], &request));
    sim_run(sim, MINUTES(2));
    assert_in_range(scenario_count(sim->nodes[1], "each", LEDGER_SKIPPED), 29, 31);
    assert_int_equal(scenario_count(sim->nodes[0], "each", LEDGER_SKIPPED), 0);
    scenario_end(sim);
}

static void job_needing_unsupported_feature_is_denied(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(61, 3, "2026-09-22 10:00:00");
    struct sim_job job = {.name = "job", .every_ms = SECONDS(20), .needs = "teleport", .work = {"for=300"}};
    char reason[256] = "";
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:30:10");
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(runless_rows(sim->nodes[i], "main/job", reason), 1);
        assert_string_equal(reason, "this version does not support teleport");
    }
    job.needs = NULL;
    scenario_define(sim->nodes[1], &job);
    scenario_until(sim, "2026-09-22 10:40:10");
    for (size_t i = 0; i < 3; i++) {
        assert_in_range(scenario_count(sim->nodes[i], "job", LEDGER_DENIED), 89, 91);
        assert_in_range(scenario_count(sim->nodes[i], "job", LEDGER_OK), 29, 31);
    }
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replicas_report_no_eligible_node),
        cmocka_unit_test(a_node_that_comes_back_still_catches_up),
        cmocka_unit_test(unknown_node_name_blocks_job),
        cmocka_unit_test(ongoing_pause_is_one_range_naming_operator),
        cmocka_unit_test(short_pause_of_frequent_job_is_one_range),
        cmocka_unit_test(due_times_before_pause_are_missed),
        cmocka_unit_test(drained_node_skips_its_per_node_runs),
        cmocka_unit_test(job_needing_unsupported_feature_is_denied),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
