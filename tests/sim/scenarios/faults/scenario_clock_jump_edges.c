// scenario_clock_jump_edges.c - edge cases when a clock jump is corrected, mainly records for due times in
// the near future.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_report.h"

#include "node/core/effect.h"
#include "node/io/store/row_writer.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"
#include "tests/sim/invariants/sim_replicas.h"
#include "tests/sim/world/sim_fleet.h"
#include "tests/sim/world/sim_malicious.h"

#include <string.h>

static const struct sim_job pulse = {.name = "pulse", .every_ms = SECONDS(5), .work = {"for=300"}};
static const struct sim_job each = {
    .name = "pulse", .every_ms = SECONDS(5), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};

// Writes a skip record to the node's disk that marks an upcoming due time as missed.
static void put_skip_record(struct sim_node *node, const struct sim_node *signer, int64_t due_ms)
{
    const struct ledger_skip skip = {.occurrence = sim_malicious_due(node, "main/pulse", due_ms),
                                     .last_due_ms = due_ms,
                                     .count = 1,
                                     .status = LEDGER_MISSED,
                                     .reason = REASON_CONST(CLAIM_ABANDONED),
                                     .at_ms = due_ms + (int64_t)HOURS(24)};
    struct buffer body = {0}, envelope = {0};
    ledger_skips_encode(&skip, 1, &body);
    const struct record_id id =
        envelope_sign(&signer->identity->signer, ENVELOPE_SKIP, buffer_view(&body), &envelope);
    const struct effect_write write = {.kind = EFFECT_WRITE_LEDGER,
                                       .record = id.hash,
                                       .record_kind = ENVELOPE_SKIP,
                                       .signer = signer->identity->id,
                                       .envelope = buffer_view(&envelope)};
    assert_int_equal(writer_perform(&node->disk.database, &write), 0);
    buffer_deinit(&body);
    buffer_deinit(&envelope);
}

static void assert_all_outcomes(struct sim *sim)
{
    sim_run(sim, MINUTES(5));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(scenario_count(sim->nodes[i], "pulse", LEDGER_OPEN), 0);
    scenario_end(sim);
}

static void skip_record_for_next_minute_is_undone(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 12:00:00");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &pulse);
    sim_run(sim, MINUTES(1));
    const int64_t due_ms = scenario_time("2026-09-22 12:02:00");
    put_skip_record(node, node, due_ms);
    sim_node_power_cut(node);
    sim_node_step_clock(node, HOURS(24));
    sim_node_switch_on(node);
    sim_run(sim, SECONDS(10));
    sim_node_step_clock(node, -(int64_t)HOURS(24));
    assert_all_outcomes(sim);
}

static void skip_record_from_wrong_clock_stops_no_run_after_restart(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 12:00:00");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &(struct sim_job){.name = "pulse", .every_ms = MINUTES(1), .work = {"for=300"}});
    scenario_until(sim, "2026-09-22 12:01:30");
    put_skip_record(node, node, scenario_time("2026-09-22 12:02:00"));
    sim_node_kill_network(node);
    scenario_until(sim, "2026-09-22 12:02:30");
    assert_int_equal(scenario_starts(sim, "pulse"), 2);
    assert_all_outcomes(sim);
}

static void claim_far_ahead_is_renewed_only_when_nearly_due(void **state)
{
    (void)state;
    for (int is_per_node = 0; is_per_node < 2; is_per_node++) {
        struct sim *sim = scenario_begin(1, 1, "2026-09-22 11:59:00");
        struct sim_node *node = sim->nodes[0];
        scenario_define(
            node, &(struct sim_job){.name = "pulse",
                                    .at_ms = scenario_time("2026-09-22 12:00:00"),
                                    .spread = is_per_node ? DEFINITION_SPREAD_ALL : DEFINITION_SPREAD_ONE});
        scenario_until(sim, "2026-09-22 11:59:59");
        assert_int_equal(sim_inspect_job(node, "main/pulse").claimed_count, 1);
        sim_node_step_clock(node, -(int64_t)MINUTES(10));
        sim_node_kill_network(node);
        sim_run(sim, MINUTES(7));
        assert_int_equal(sim_inspect_job(node, "main/pulse").claimed_count, 0);
        sim_run(sim, MINUTES(3));
        assert_int_equal(scenario_starts(sim, "pulse"), 0);
        sim_run(sim, SECONDS(2));
        assert_int_equal(scenario_starts(sim, "pulse"), 1);
        assert_all_outcomes(sim);
    }
}

// Both clocks were ahead, and one is corrected just before the other.
static void node_unsure_of_time_hands_no_job_over(void **state)
{
    (void)state;
    const int64_t ahead_ms[] = {HOURS(11), HOURS(24)};
    for (uint64_t turn = 0; turn < 32; turn++) {
        uint64_t wait_ms = turn % 8 * 400;
        struct sim *sim = scenario_begin(2 + turn / 8, 2, "2026-09-22 12:00:00");
        scenario_define(sim->nodes[0], &pulse);
        sim_run(sim, MINUTES(1));
        for (size_t i = 0; i < 2; i++) {
            put_skip_record(sim->nodes[i], sim->nodes[1], scenario_time("2026-09-22 12:02:00"));
            sim_node_power_cut(sim->nodes[i]);
            sim_node_step_clock(sim->nodes[i], ahead_ms[i]);
            sim_node_switch_on(sim->nodes[i]);
        }
        sim_run(sim, SECONDS(10));
        sim_node_kill_network(sim->nodes[0]);
        sim_run(sim, wait_ms);
        for (size_t i = 0; i < 2; i++) {
            sim_node_step_clock(sim->nodes[i], -ahead_ms[i]);
            sim_run(sim, 200);
        }
        assert_all_outcomes(sim);
    }
}

// The node receives the job before it learns the fleet's time.
static void joining_node_with_slow_clock_skips_no_earlier_runs(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = sim_new(seed, 3, scenario_time("2026-09-22 12:00:00"));
        sim_fleet_make_late(sim->fleet, 2);
        sim_node_switch_on(sim->nodes[0]);
        sim_node_switch_on(sim->nodes[1]);
        sim_run(sim, SECONDS(5));
        scenario_define(sim->nodes[0], &each);
        scenario_pause(sim->nodes[0], "pulse");
        scenario_admit(sim->nodes[0], 2);
        sim_node_step_clock(sim->nodes[2], -(int64_t)HOURS(2));
        sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, SECONDS(20));
        sim_node_step_clock(sim->nodes[2], HOURS(2));
        scenario_resume(sim->nodes[0], "pulse");
        assert_all_outcomes(sim);
    }
}

// The disk has a future record that looked valid by the clock at load time. The clock is then corrected
// before any peer has compared clocks with the node.
static void future_record_is_undone_by_correction_after_boot(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 100; wait_ms < 2000; wait_ms += 200) {
        struct sim *sim = scenario_begin(93, 3, "2026-09-22 12:00:00");
        struct sim_node *node = sim->nodes[1];
        const int64_t due_ms = scenario_time("2026-09-22 23:00:00");
        scenario_define(node, &pulse);
        sim_run(sim, MINUTES(1));
        put_skip_record(node, sim->nodes[0], due_ms);
        sim_node_power_cut(node);
        sim_node_step_clock(node, HOURS(22));
        scenario_partition(sim, 1 << 1, 5);
        sim_node_switch_on(node);
        sim_run(sim, wait_ms);
        sim_node_step_clock(node, -(int64_t)HOURS(22));
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(3));
        sim_replicas_check(sim, node, "main/pulse");
        scenario_end(sim);
    }
}

// One skip record covers the time from the power cut to tomorrow and is undone. A second record, for one due
// time within that range, stays.
static void claim_closed_during_jump_hides_no_earlier_due_time(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 12:00:00");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &pulse);
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(node);
    sim_node_step_clock(node, HOURS(24));
    sim_node_switch_on(node);
    scenario_until(sim, "2026-09-22 12:02:10");
    put_skip_record(node, node, scenario_time("2026-09-22 12:02:00"));
    sim_node_step_clock(node, -(int64_t)HOURS(24));
    assert_all_outcomes(sim);
}

// The process that undoes a clock jump has only a wrong cursor and a wrong clock itself (seed 1080002473).
static void jump_undone_during_second_jump_leaves_no_cursor(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 12:00:00");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &pulse);
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(node);
    sim_node_step_clock(node, HOURS(24));
    sim_node_switch_on(node);
    sim_run(sim, SECONDS(10));
    sim_node_kill_network(node);
    sim_run(sim, SECONDS(10));
    sim_node_step_clock(node, (int64_t)MINUTES(110) - (int64_t)HOURS(24));
    for (int i = 0; i < 1000 && sim_node_is_up(node); i++)
        sim_run(sim, 10);
    assert_false(sim_node_is_up(node)); // the network process is restarting
    sim_node_step_clock(node, -(int64_t)MINUTES(110));
    assert_all_outcomes(sim);
}

static bool trusts_clock_after_boot(struct sim_node *node, int64_t step_ms)
{
    sim_node_power_cut(node);
    sim_node_set_time_source(node, false);
    sim_node_step_clock(node, step_ms);
    sim_node_switch_on(node);
    sim_run(node->sim, SECONDS(20));
    return sim_report_status(node).is_clock_trusted;
}

// Regression (seed 1250006740): the node trusted its wrong clock, so its only peer undid an hour of real
// history.
static void stored_time_detects_slow_clock_without_jobs(void **state)
{
    (void)state;
    for (int64_t back_ms = (int64_t)HOURS(1); back_ms <= (int64_t)HOURS(7); back_ms *= 7) {
        struct sim *sim = scenario_begin(1, 1, "2026-09-22 12:00:00");
        struct sim_node *node = sim->nodes[0];
        sim_run(sim, MINUTES(1));
        assert_false(trusts_clock_after_boot(node, -back_ms));
        assert_false(trusts_clock_after_boot(node, 0));
        sim_run(sim, MINUTES(40)); // the clock does not become trusted with time
        assert_false(sim_report_status(node).is_clock_trusted);
        assert_true(trusts_clock_after_boot(node, back_ms));
        scenario_end(sim);
    }
}

static void stored_time_from_wrong_clock_is_ignored(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 12:00:00");
    struct sim_node *node = sim->nodes[0];
    sim_node_step_clock(node, HOURS(7)); // far enough ahead for the node to store the time
    sim_node_set_time_source(node, true);
    sim_run(sim, MINUTES(1));
    sim_node_step_clock(node, -(int64_t)HOURS(2));
    sim_run(sim, MINUTES(15));
    assert_true(trusts_clock_after_boot(node, 0));
    scenario_end(sim);
}

// The failure was recorded by a clock that was 11 h ahead, and is loaded before the clock is checked (seed
// 910264).
static void retry_does_not_wait_for_failure_dated_in_future(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 12:00:00");
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &(struct sim_job){.name = "work",
                                            .at_ms = scenario_time("2026-09-22 12:01:00"),
                                            .retry_times = 1,
                                            .retry_delay_ms = SECONDS(30),
                                            .work = {"for=20000", "fails=1"}});
    scenario_until(sim, "2026-09-22 12:01:05");
    sim_node_step_clock(node, HOURS(11));
    sim_run(sim, SECONDS(25));
    sim_node_kill(node);
    sim_node_step_clock(node, -(int64_t)HOURS(11));
    sim_node_start(node);
    sim_run(sim, SECONDS(25));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "work"), 2);
    scenario_end(sim);
}

// Passes over five due times, of which the first is already claimed, by a clock step or a suspend.
static void skip_five_due_times(enum definition_catch_up catch_up, bool is_asleep, uint64_t length_ms)
{
    const struct sim_job job = {
        .name = "tick", .every_ms = SECONDS(10), .catch_up = catch_up, .work = {"for=100"}};
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 12:00:00");
    struct sim_node *node = sim->nodes[0];
    scenario_until(sim, "2026-09-22 12:01:01");
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 12:01:09");
    if (is_asleep) {
        sim_node_sleep(node);
        sim_run(sim, length_ms);
        sim_node_wake(node);
    } else {
        sim_node_step_clock(node, (int64_t)length_ms);
    }
    sim_run(sim, SECONDS(2));
    assert_int_equal(scenario_starts(sim, "tick"), catch_up == DEFINITION_CATCH_UP_ALL ? 5 : 1);
    assert_int_equal(sim_inspect_outcome(node, "main/tick", scenario_time("2026-09-22 12:01:50")), LEDGER_OK);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_count(node, "tick", LEDGER_MISSED),
                     catch_up == DEFINITION_CATCH_UP_ALL ? 0 : 4);
    scenario_end(sim);
}

static void latest_due_time_runs_after_step_or_suspend(void **state)
{
    (void)state;
    for (int is_asleep = 0; is_asleep < 2; is_asleep++) {
        skip_five_due_times(DEFINITION_CATCH_UP_LAST, is_asleep, SECONDS(45));
        skip_five_due_times(DEFINITION_CATCH_UP_LAST, is_asleep, SECONDS(48));
        skip_five_due_times(DEFINITION_CATCH_UP_ALL, is_asleep, SECONDS(45));
    }
}

static void find_job_finding(const struct control_reply *reply, void *is_found)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        *(bool *)is_found |= strcmp(reply->is.status.findings[i].subject, "main/next") == 0;
}

// A node that is cut off accepts its clock, so the result of its run has a date six days ahead.
static void failure_under_a_date_far_ahead_is_in_status(void **state)
{
    (void)state;
    static const char *const first[] = {"main/first"};
    static const struct definition_trigger after = {.kind = DEFINITION_AFTER, .jobs = first, .job_count = 1};
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    bool is_found = false;
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "first",
                                                     .at_ms = scenario_time("2026-09-22 10:01:00"),
                                                     .node = "n3",
                                                     .work = {"for=60000"}});
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "next", .waits = &after, .node = "n3", .work = {"exit=1"}});
    scenario_until(sim, "2026-09-22 10:01:05");
    scenario_partition(sim, 3, 4);
    sim_node_step_clock(sim->nodes[2], (int64_t)HOURS(144));
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "next"), 1);
    sim_node_step_clock(sim->nodes[2], -(int64_t)HOURS(144));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(5));
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     find_job_finding, &is_found);
    assert_true(is_found);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(failure_under_a_date_far_ahead_is_in_status),
        cmocka_unit_test(skip_record_for_next_minute_is_undone),
        cmocka_unit_test(skip_record_from_wrong_clock_stops_no_run_after_restart),
        cmocka_unit_test(claim_far_ahead_is_renewed_only_when_nearly_due),
        cmocka_unit_test(node_unsure_of_time_hands_no_job_over),
        cmocka_unit_test(future_record_is_undone_by_correction_after_boot),
        cmocka_unit_test(joining_node_with_slow_clock_skips_no_earlier_runs),
        cmocka_unit_test(claim_closed_during_jump_hides_no_earlier_due_time),
        cmocka_unit_test(jump_undone_during_second_jump_leaves_no_cursor),
        cmocka_unit_test(stored_time_detects_slow_clock_without_jobs),
        cmocka_unit_test(stored_time_from_wrong_clock_is_ignored),
        cmocka_unit_test(retry_does_not_wait_for_failure_dated_in_future),
        cmocka_unit_test(latest_due_time_runs_after_step_or_suspend),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
