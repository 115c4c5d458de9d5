// scenario_modifiers.c - schedule modifiers: jitter, catch-up, blackouts, intervals from the end of a run
// and timed pauses.
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"

#include <stdio.h>
#include <string.h>

static const char TEN[] = "2026-09-22 10:00:20";

// Returns how long after its due time the job's last run started.
static int64_t late_ms(struct sim *sim, const char *name)
{
    const struct sim_start *start = sim_check_last_start(sim, name);
    assert_non_null(start);
    return start->started_wall_ms - start->due_ms;
}

static void jitter_is_the_same_at_every_start_and_after_a_hand_off(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(61, 3, TEN);
    const struct sim_job digest = {
        .name = "digest", .every_ms = MINUTES(5), .jitter_ms = MINUTES(3), .work = {"for=1000"}};
    scenario_define(sim->nodes[0], &digest);
    sim_run(sim, MINUTES(9));
    int64_t jitter_ms = late_ms(sim, "digest");
    assert_in_range(jitter_ms, 1000, MINUTES(3));
    struct sim_node *owner = scenario_owner(sim, "digest");
    // The owner dies between the due time and the jittered start. The next owner must not start the run
    // earlier.
    scenario_until(sim, "2026-09-22 10:15:01");
    size_t starts = scenario_starts(sim, "digest");
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(4));
    assert_int_equal(scenario_starts(sim, "digest"), starts + 1);
    assert_in_range(late_ms(sim, "digest"), jitter_ms - 20, MINUTES(3));
    sim_run(sim, MINUTES(5));
    assert_in_range(late_ms(sim, "digest"), jitter_ms - 20, jitter_ms + 20);
    scenario_until(sim, "2026-09-22 10:28:30");
    scenario_all(scenario_other(sim, owner), "digest", LEDGER_OK);
    scenario_end(sim);
}

// A delay due to jitter is not reported as lateness.
static void jitter_is_reported_separately_from_due_time(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(83, 3, TEN);
    const struct sim_job digest = {
        .name = "digest", .every_ms = MINUTES(5), .jitter_ms = MINUTES(3), .work = {"for=1000"}};
    scenario_define(sim->nodes[0], &digest);
    sim_run(sim, MINUTES(9));
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = "main/digest", .run = "", .limit = 9};
    struct sim_answer *answer = sim_client_request(sim, sim->nodes[1], &request);
    struct arena arena = {0};
    struct control_reply reply;
    sim_answer_get(answer, 0, &arena, &reply);
    const struct control_run *run = &reply.is.run;
    assert_in_range(run->jitter_ms, 1000, MINUTES(3));
    assert_in_range(run->started_ms - run->due_ms - (int64_t)run->jitter_ms, 0, 20);
    arena_deinit(&arena);
    sim_answer_free(answer);
    scenario_end(sim);
}

static void each_node_has_a_jitter_of_its_own(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(62, 3, TEN);
    const struct sim_job sweep = {.name = "sweep",
                                  .every_ms = MINUTES(10),
                                  .jitter_ms = MINUTES(5),
                                  .spread = DEFINITION_SPREAD_ALL,
                                  .work = {"for=1000"}};
    scenario_define(sim->nodes[0], &sweep);
    sim_run(sim, MINUTES(28));
    assert_int_equal(sim->check->start_count, 6);
    int64_t of_node_ms[3] = {0};
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        int64_t jitter_ms = start->started_wall_ms - start->due_ms, *first_ms = &of_node_ms[start->node];
        if (*first_ms)
            assert_in_range(jitter_ms, *first_ms - 20, *first_ms + 20);
        *first_ms = jitter_ms;
    }
    assert_true(of_node_ms[0] != of_node_ms[1] && of_node_ms[1] != of_node_ms[2]);
    scenario_end(sim);
}

static void missed_runs_are_caught_up_sequentially(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(63, 1, TEN);
    struct sim_node *node = sim->nodes[0];
    const struct sim_job digest = {.name = "digest",
                                   .every_ms = MINUTES(1),
                                   .catch_up = DEFINITION_CATCH_UP_ALL,
                                   .catch_up_within_ms = HOURS(1),
                                   .work = {"for=1000"}};
    scenario_define(node, &digest);
    sim_run(sim, MINUTES(5));
    sim_node_power_cut(node);
    sim_run(sim, MINUTES(20));
    sim_node_switch_on(node);
    sim_run(sim, MINUTES(5));
    scenario_all(node, "digest", LEDGER_OK);
    assert_in_range(scenario_starts(sim, "digest"), 29, 31);
    scenario_end(sim);
}

// Due times of the last few seconds are claimed together, and do not count as missed.
static void short_outage_skips_nothing_of_a_frequent_job(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(263, 1, TEN);
    struct sim_node *node = sim->nodes[0];
    const struct sim_job often = {
        .name = "often", .every_ms = SECONDS(2), .catch_up = DEFINITION_CATCH_UP_ALL, .work = {"for=5"}};
    scenario_define(node, &often);
    for (uint64_t outage_ms = 2000; outage_ms < 9000; outage_ms += 700) {
        sim_run(sim, SECONDS(10));
        sim_node_power_cut(node);
        sim_run(sim, outage_ms);
        sim_node_switch_on(node);
    }
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_count(node, "often", LEDGER_SKIPPED), 0);
    scenario_end(sim);
}

static void late_runs_do_not_push_out_the_present_one(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(163, 1, TEN);
    struct sim_node *node = sim->nodes[0];
    const struct sim_job all = {
        .name = "all", .every_ms = MINUTES(5), .catch_up = DEFINITION_CATCH_UP_ALL, .work = {"for=200000"}};
    const struct sim_job last = {.name = "last", .every_ms = MINUTES(5), .work = {"for=150000"}};
    scenario_define(node, &all);
    scenario_define(node, &last);
    sim_run(sim, MINUTES(9));
    sim_node_power_cut(node);
    sim_run(sim, MINUTES(99));
    sim_node_switch_on(node);
    sim_run(sim, MINUTES(241));
    assert_int_equal(scenario_count(node, "last", LEDGER_SKIPPED), 0);
    scenario_all(node, "all", LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "all"), 69);
    scenario_end(sim);
}

// The run that waited for the late one is itself still running at the next due time.
static void delay_by_the_last_late_run_is_worked_off_unless_the_job_is_too_slow(void **state)
{
    (void)state;
    for (int is_too_slow = 0; is_too_slow < 2; is_too_slow++) {
        struct sim *sim = scenario_begin(164, 1, TEN);
        struct sim_node *node = sim->nodes[0];
        scenario_define(node, &(struct sim_job){.name = "last",
                                                .every_ms = MINUTES(5),
                                                .work = {is_too_slow ? "for=400000" : "for=270000"}});
        sim_run(sim, MINUTES(4));
        sim_node_power_cut(node);
        sim_run(sim, MINUTES(105));
        sim_node_switch_on(node);
        sim_run(sim, MINUTES(60) + SECONDS(45));
        assert_int_equal(scenario_count(node, "last", LEDGER_SKIPPED) > 0, is_too_slow);
        scenario_end(sim);
    }
}

static void only_newest_of_many_missed_runs_are_caught_up(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(64, 1, TEN);
    struct sim_node *node = sim->nodes[0];
    const struct sim_job digest = {.name = "digest",
                                   .every_ms = MINUTES(1),
                                   .catch_up = DEFINITION_CATCH_UP_ALL,
                                   .catch_up_within_ms = HOURS(24),
                                   .work = {"for=100"}};
    scenario_define(node, &digest);
    sim_run(sim, MINUTES(5));
    sim_node_power_cut(node);
    sim_run(sim, HOURS(10));
    sim_node_switch_on(node);
    sim_run(sim, MINUTES(5));
    assert_in_range(scenario_starts(sim, "digest"), 256 + 8, 256 + 12);
    assert_in_range(scenario_count(node, "digest", LEDGER_MISSED), 600 - 256 - 2, 600 - 256 + 2);
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 0);
    scenario_end(sim);
}

static void a_fleet_that_comes_back_does_not_start_everything_at_once(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(65, 3, TEN);
    const struct sim_job sweep = {.name = "sweep",
                                  .every_ms = MINUTES(30),
                                  .catch_up_spread_ms = MINUTES(10),
                                  .spread = DEFINITION_SPREAD_ALL,
                                  .work = {"for=1000"}};
    scenario_define(sim->nodes[0], &sweep);
    sim_run(sim, MINUTES(5));
    for (size_t i = 0; i < 3; i++)
        sim_node_power_cut(sim->nodes[i]);
    scenario_until(sim, "2026-09-22 10:35:00");
    for (size_t i = 0; i < 3; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, MINUTES(11));
    assert_int_equal(sim->check->start_count, 3);
    for (size_t i = 0; i < 3; i++)
        for (size_t k = 0; k < i; k++)
            assert_true(sim->check->starts[k].started_wall_ms + 5000 < sim->check->starts[i].started_wall_ms);
    assert_in_range(late_ms(sim, "sweep"), MINUTES(5), MINUTES(16));
    scenario_end(sim);
}

// --- blackouts ---

struct reason_count {
    const char *reason;
    size_t count;
};

static void count_reason(const struct control_reply *reply, void *context)
{
    struct reason_count *rows = context;
    rows->count +=
        reply->kind == CONTROL_REPLY_RUN && strstr(reason_text(reply->is.run.reason).text, rows->reason);
}

// Counts the job's history rows that contain this reason.
static size_t rows_with(struct sim_node *node, const char *job, const char *reason)
{
    struct reason_count rows = {.reason = reason};
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = 1000},
                     count_reason, &rows);
    return rows.count;
}

static void copy_why(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_WHY)
        reason_copy(context, 256, reason_text(reply->is.why.reason).text);
}

static void why_of(struct sim_node *node, const char *job, int64_t due_ms, char out[256])
{
    out[0] = 0;
    scenario_request(node, &(struct control_request){.kind = CONTROL_WHY, .job = job, .at_ms = due_ms},
                     copy_why, out);
}

// Has a 20-minute blackout that starts at half past each hour.
static const struct sim_job with_blackouts = {.name = "digest",
                                              .every_ms = MINUTES(1),
                                              .blackout_minute = 30,
                                              .blackout_ms = MINUTES(20),
                                              .work = {"for=1000"}};

static void due_times_in_blackout_are_one_range(void **state)
{
    (void)state;
    char reason[256];
    struct sim *sim = scenario_begin(66, 3, TEN);
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &with_blackouts);
    scenario_until(sim, "2026-09-22 10:40:30");
    assert_int_equal(scenario_starts(sim, "digest"), 29);
    assert_int_equal(rows_with(node, "main/digest", "blackout"), 0); // the blackout is not over yet
    why_of(node, "main/digest", scenario_time("2026-09-22 10:35:00"), reason);
    assert_string_equal(reason, "blackout until 2026-09-22T10:50:00.000Z");
    why_of(node, "main/digest", scenario_time("2026-09-22 11:35:00"), reason);
    assert_string_equal(reason, "blackout until 2026-09-22T11:50:00.000Z");
    scenario_until(sim, "2026-09-22 12:00:30");
    assert_int_equal(rows_with(node, "main/digest", "blackout"), 2);
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 40);
    assert_int_equal(scenario_count(node, "digest", LEDGER_OK), 80);
    assert_true(scenario_outcomes_equal(sim, "digest"));
    scenario_end(sim);
}

static void a_blackout_is_not_caught_up(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(67, 1, TEN);
    struct sim_node *node = sim->nodes[0];
    struct sim_job all = with_blackouts;
    all.catch_up = DEFINITION_CATCH_UP_ALL;
    all.catch_up_within_ms = HOURS(4);
    all.work[0] = "for=100";
    scenario_define(node, &all);
    scenario_until(sim, "2026-09-22 10:25:30");
    sim_node_power_cut(node);
    scenario_until(sim, "2026-09-22 12:05:30");
    sim_node_switch_on(node);
    scenario_until(sim, "2026-09-22 12:20:30");
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 40);
    assert_int_equal(scenario_count(node, "digest", LEDGER_MISSED), 0);
    assert_int_equal(rows_with(node, "main/digest", "blackout"), 2);
    scenario_end(sim);
}

static void the_last_before_a_blackout_is_caught_up(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(68, 1, TEN);
    struct sim_node *node = sim->nodes[0];
    struct sim_job last = with_blackouts;
    last.catch_up_within_ms = HOURS(1);
    scenario_define(node, &last);
    scenario_until(sim, "2026-09-22 10:20:30");
    sim_node_power_cut(node);
    scenario_until(sim, "2026-09-22 10:40:30");
    sim_node_switch_on(node);
    scenario_until(sim, "2026-09-22 10:45:30");
    assert_int_equal(sim_check_last_start(sim, "digest")->due_ms, scenario_time("2026-09-22 10:29:00"));
    assert_int_equal(scenario_starts(sim, "digest"), 21);
    scenario_until(sim, "2026-09-22 10:55:30");
    assert_int_equal(scenario_count(node, "digest", LEDGER_MISSED), 8);
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 20);
    scenario_end(sim);
}

static void schedule_retired_in_blackout_reports_blackout(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(82, 3, TEN);
    struct sim_node *node = sim->nodes[0];
    struct sim_job other = with_blackouts;
    scenario_define(node, &with_blackouts);
    scenario_until(sim, "2026-09-22 10:40:30");
    other.every_ms = MINUTES(2);
    other.blackout_ms = 0;
    scenario_define(node, &other);
    scenario_until(sim, "2026-09-22 10:45:30");
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 11);
    assert_int_equal(scenario_count(node, "digest", LEDGER_MISSED), 0);
    assert_int_equal(rows_with(node, "main/digest", "blackout"), 1);
    scenario_end(sim);
}

static void manual_run_ignores_blackout(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(69, 3, "2026-09-22 10:32:20");
    scenario_define(sim->nodes[0], &with_blackouts);
    sim_run(sim, SECONDS(10));
    scenario_run_now(sim->nodes[0], "digest");
    sim_run(sim, SECONDS(10));
    assert_int_equal(scenario_starts(sim, "digest"), 1);
    scenario_end(sim);
}

static void claims_of_every_second_end_where_a_blackout_begins(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(70, 1, "2026-09-22 10:28:17");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job tick = {.name = "tick",
                                 .every_ms = SECONDS(1),
                                 .blackout_minute = 30,
                                 .blackout_ms = SECONDS(35),
                                 .work = {"for=100"}};
    scenario_define(node, &tick);
    scenario_until(sim, "2026-09-22 10:31:30");
    assert_int_equal(scenario_count(node, "tick", LEDGER_SKIPPED), 35);
    assert_int_equal(scenario_count(node, "tick", LEDGER_MISSED), 0);
    scenario_end(sim);
}

// --- intervals from the end of a run ---

static const struct sim_job from_the_end = {
    .name = "sync", .every_ms = MINUTES(10), .from_end = true, .work = {"for=180000"}};

// Asserts that the gap between each run's end and the next start, on any node, is within the bounds.
static void check_gaps(const struct sim *sim, uint64_t min_ms, uint64_t max_ms)
{
    for (size_t i = 1; i < sim->check->start_count; i++) {
        const struct sim_start *before = &sim->check->starts[i - 1], *start = &sim->check->starts[i];
        assert_in_range(start->started_ms - before->ended_ms, min_ms, max_ms);
    }
}

static void an_interval_counts_from_the_end_of_the_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(71, 3, TEN);
    scenario_define(sim->nodes[0], &from_the_end);
    sim_run(sim, MINUTES(64)); // the first run starts after 10 minutes, then one every 13
    assert_int_equal(scenario_starts(sim, "sync"), 5);
    check_gaps(sim, MINUTES(10), MINUTES(10) + 3000);
    assert_in_range(sim->check->starts[0].started_ms, MINUTES(10), MINUTES(11));
    scenario_end(sim);
}

static void next_owner_continues_from_last_end(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(72, 3, TEN);
    scenario_define(sim->nodes[0], &from_the_end);
    sim_run(sim, MINUTES(31)); // two runs
    assert_int_equal(scenario_starts(sim, "sync"), 2);
    struct sim_node *owner = scenario_owner(sim, "sync");
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(14));
    assert_int_equal(scenario_starts(sim, "sync"), 3);
    check_gaps(sim, MINUTES(10), MINUTES(10) + 3000);
    sim_node_switch_on(owner); // the previous owner takes the job back
    sim_run(sim, MINUTES(28));
    check_gaps(sim, MINUTES(10), MINUTES(10) + 3000);
    assert_int_equal(scenario_starts(sim, "sync"), 5);
    scenario_end(sim);
}

static void interval_continues_after_restart_and_pause(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(73, 1, TEN);
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &from_the_end);
    sim_run(sim, MINUTES(16)); // one run
    sim_node_kill(node);
    sim_node_start(node);
    sim_run(sim, MINUTES(10)); // the second run is in progress
    assert_int_equal(scenario_starts(sim, "sync"), 2);
    check_gaps(sim, MINUTES(10), MINUTES(10) + 3000);
    scenario_pause(node, "sync");
    sim_run(sim, MINUTES(30));
    assert_int_equal(scenario_starts(sim, "sync"), 2);
    scenario_resume(node, "sync");
    sim_run(sim, MINUTES(5)); // the next run starts immediately and takes three minutes
    assert_int_equal(scenario_starts(sim, "sync"), 3);
    sim_run(sim, MINUTES(12));
    assert_int_equal(scenario_starts(sim, "sync"), 4);
    scenario_end(sim);
}

static void a_failed_run_is_tried_again_before_the_interval_begins(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(74, 1, TEN);
    struct sim_job job = from_the_end;
    job.work[1] = "fails=1";
    job.retry_times = 1;
    job.retry_delay_ms = SECONDS(30);
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(29));
    assert_int_equal(scenario_starts(sim, "sync"), 3);
    assert_int_equal(sim->check->starts[1].attempt, 2);
    assert_in_range(sim->check->starts[1].started_ms - sim->check->starts[0].ended_ms, 30000, 33000);
    assert_in_range(sim->check->starts[2].started_ms - sim->check->starts[1].ended_ms, MINUTES(10),
                    MINUTES(10) + 3000);
    scenario_end(sim);
}

// --- timed pauses ---

static const struct sim_job each_minute = {.name = "digest", .every_ms = MINUTES(1), .work = {"for=3000"}};

static void pause_until(struct sim_node *node, const char *name, const char *until)
{
    struct sim_record pause = sim_job_pause_until(node->sim, name, scenario_time(until));
    assert_int_equal(sim_client_put(node->sim, node, pause), SIM_PUT_ADDED);
}

static void a_pause_ends_by_itself_at_its_time(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(79, 3, TEN);
    struct sim_node *node = sim->nodes[0];
    scenario_define(node, &each_minute);
    scenario_until(sim, "2026-09-22 10:10:30");
    pause_until(node, "digest", "2026-09-22 10:40:30");
    scenario_until(sim, "2026-09-22 10:40:29");
    assert_int_equal(scenario_starts(sim, "digest"), 10);
    scenario_until(sim, "2026-09-22 10:50:30");
    assert_int_equal(scenario_starts(sim, "digest"), 20);
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 30);
    assert_int_equal(rows_with(node, "main/digest", "paused"), 1); // one range
    assert_true(scenario_outcomes_equal(sim, "digest"));
    scenario_end(sim);
}

static void timed_pause_ends_after_owner_dies(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(80, 3, TEN);
    scenario_define(sim->nodes[0], &each_minute);
    scenario_until(sim, "2026-09-22 10:10:30");
    struct sim_node *owner = scenario_owner(sim, "digest");
    pause_until(scenario_other(sim, owner), "digest", "2026-09-22 10:40:30");
    scenario_until(sim, "2026-09-22 10:30:30");
    sim_node_power_cut(owner);
    scenario_until(sim, "2026-09-22 10:50:30");
    assert_int_equal(scenario_starts(sim, "digest"), 20);
    struct sim_node *node = scenario_owner(sim, "digest");
    assert_int_equal(scenario_count(node, "digest", LEDGER_SKIPPED), 30);
    assert_int_equal(scenario_count(node, "digest", LEDGER_OK), 20);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(jitter_is_the_same_at_every_start_and_after_a_hand_off),
        cmocka_unit_test(jitter_is_reported_separately_from_due_time),
        cmocka_unit_test(each_node_has_a_jitter_of_its_own),
        cmocka_unit_test(missed_runs_are_caught_up_sequentially),
        cmocka_unit_test(short_outage_skips_nothing_of_a_frequent_job),
        cmocka_unit_test(late_runs_do_not_push_out_the_present_one),
        cmocka_unit_test(delay_by_the_last_late_run_is_worked_off_unless_the_job_is_too_slow),
        cmocka_unit_test(only_newest_of_many_missed_runs_are_caught_up),
        cmocka_unit_test(a_fleet_that_comes_back_does_not_start_everything_at_once),
        cmocka_unit_test(due_times_in_blackout_are_one_range),
        cmocka_unit_test(a_blackout_is_not_caught_up),
        cmocka_unit_test(the_last_before_a_blackout_is_caught_up),
        cmocka_unit_test(schedule_retired_in_blackout_reports_blackout),
        cmocka_unit_test(manual_run_ignores_blackout),
        cmocka_unit_test(claims_of_every_second_end_where_a_blackout_begins),
        cmocka_unit_test(an_interval_counts_from_the_end_of_the_run),
        cmocka_unit_test(next_owner_continues_from_last_end),
        cmocka_unit_test(interval_continues_after_restart_and_pause),
        cmocka_unit_test(a_failed_run_is_tried_again_before_the_interval_begins),
        cmocka_unit_test(a_pause_ends_by_itself_at_its_time),
        cmocka_unit_test(timed_pause_ends_after_owner_dies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
