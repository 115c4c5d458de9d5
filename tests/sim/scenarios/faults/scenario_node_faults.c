// scenario_node_faults.c - faults on one node: power cuts, killed processes, downtime, clock steps and disk
// failures.
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_report.h"

#include <string.h>

static void define_three(struct sim_node *node)
{
    const struct sim_job minutely = {
        .name = "minutely", .every_ms = SECONDS(60), .work = {"for=7000", "say=500"}};
    const struct sim_job often = {
        .name = "often", .every_ms = SECONDS(15), .work = {"for=1000", "spread=9000"}};
    const struct sim_job failing = {.name = "failing",
                                    .every_ms = SECONDS(90),
                                    .retry_times = 2,
                                    .retry_delay_ms = 3000,
                                    .work = {"for=500", "fails=1"}};
    scenario_define(node, &minutely);
    scenario_define(node, &often);
    scenario_define(node, &failing);
}

// Asserts that every due time has an outcome and that no acknowledged result was lost.
static void expect_outcomes(struct sim_node *node)
{
    assert_true(scenario_due_count(node, "minutely") > 0);
    assert_true(scenario_due_count(node, "often") > 0);
    assert_true(scenario_due_count(node, "failing") > 0);
    assert_int_equal(node->sim->check->duplicate_count, 0);
}

static void power_cuts_at_random_moments_lose_nothing_acknowledged(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct sim *sim = scenario_begin(seed, 1, "2026-09-22 10:00:20");
        struct sim_node *node = sim->nodes[0];
        define_three(node);
        for (int cut = 0; cut < 20; cut++) {
            sim_run(sim, sim_between(sim, 100, 60000));
            sim_node_power_cut(node);
            sim_run(sim, sim_between(sim, 0, 3000));
            sim_node_switch_on(node);
        }
        sim_run(sim, MINUTES(2));
        expect_outcomes(node);
        scenario_end(sim);
    }
}

static void kills_of_both_processes_lose_nothing_acknowledged(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct sim *sim = scenario_begin(100 + seed, 1, "2026-09-22 10:00:20");
        struct sim_node *node = sim->nodes[0];
        define_three(node);
        for (int kill = 0; kill < 20; kill++) {
            sim_run(sim, sim_between(sim, 100, 30000));
            sim_node_kill(node);
            sim_run(sim, sim_between(sim, 0, 2000));
            sim_node_start(node);
        }
        sim_run(sim, MINUTES(62)); // the poison-job guard may hold a due time for an hour
        expect_outcomes(node);
        scenario_end(sim);
    }
}

static void new_network_process_adopts_live_runs(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(7, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job slow = {.name = "slow", .every_ms = MINUTES(2), .work = {"for=60000", "say=4000"}};
    scenario_define(node, &slow);
    scenario_until(sim, "2026-09-22 10:02:20");
    sim_node_kill_network(node);
    scenario_until(sim, "2026-09-22 10:03:30");
    assert_int_equal(scenario_starts(sim, "slow"), 1);
    assert_int_equal(sim_check_last_start(sim, "slow")->status, LEDGER_OK);
    scenario_all(node, "slow", LEDGER_OK);
    scenario_end(sim);
}

static void network_processes_that_die_all_the_time_start_nothing_twice(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct sim *sim = scenario_begin(200 + seed, 1, "2026-09-22 10:00:20");
        struct sim_node *node = sim->nodes[0];
        define_three(node);
        for (int kill = 0; kill < 40; kill++) {
            sim_run(sim, sim_between(sim, 50, 20000));
            sim_node_kill_network(node);
        }
        sim_run(sim, MINUTES(2));
        expect_outcomes(node);
        scenario_end(sim);
    }
}

static void off_for_an_hour(enum definition_catch_up catch_up, uint64_t within_ms, size_t run, size_t missed)
{
    struct sim *sim = scenario_begin(8, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "job",
                                .every_ms = MINUTES(5),
                                .catch_up = catch_up,
                                .catch_up_within_ms = within_ms,
                                .busy = DEFINITION_BUSY_QUEUE,
                                .work = {"for=3000"}};
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:12:00");
    sim_node_power_cut(node);
    scenario_until(sim, "2026-09-22 11:12:00"); // 12 due times have passed
    sim_node_switch_on(node);
    scenario_until(sim, "2026-09-22 11:14:30");
    assert_int_equal(scenario_starts(sim, "job"), 2 + run);
    assert_int_equal(scenario_count(node, "job", LEDGER_MISSED), missed);
    scenario_until(sim, "2026-09-22 11:31:00");
    assert_int_equal(scenario_starts(sim, "job"), 2 + run + 4);
    scenario_end(sim);
}

static void an_hour_off_catches_up_none(void **state)
{
    (void)state;
    off_for_an_hour(DEFINITION_CATCH_UP_NONE, 0, 0, 12);
}

static void an_hour_off_catches_up_the_last(void **state)
{
    (void)state;
    off_for_an_hour(DEFINITION_CATCH_UP_LAST, 0, 1, 11);
}

static void an_hour_off_catches_up_all_within_the_window(void **state)
{
    (void)state;
    off_for_an_hour(DEFINITION_CATCH_UP_ALL, HOURS(2), 12, 0);
    off_for_an_hour(DEFINITION_CATCH_UP_ALL, MINUTES(21), 4, 8);
}

static void last_due_time_outside_window_is_not_caught_up(void **state)
{
    (void)state;
    off_for_an_hour(DEFINITION_CATCH_UP_LAST, SECONDS(90), 0, 12);
}

static void a_clock_that_jumps_ahead_catches_up_like_time_off(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(9, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(5), .work = {"for=3000"}};
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:06:00");
    sim_node_step_clock(node, (int64_t)MINUTES(30)); // the node's clock now shows 10:36
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "job"), 2);
    assert_int_equal(sim_check_last_start(sim, "job")->due_ms, scenario_time("2026-09-22 10:35:00"));
    sim_run(sim, MINUTES(4));
    assert_int_equal(scenario_starts(sim, "job"), 3);
    scenario_end(sim);
}

static void a_clock_that_falls_back_repeats_nothing(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(5), .work = {"for=3000"}};
    scenario_define(node, &job);
    scenario_until(sim, "2026-09-22 10:31:00");
    sim->check->lag_ms = MINUTES(1);                  // tolerated error until the node accepts the new time
    sim_node_step_clock(node, -(int64_t)MINUTES(20)); // back to 10:11
    sim_run(sim, MINUTES(45));
    scenario_all(node, "job", LEDGER_OK);
    size_t fill_in_count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        fill_in_count += !sim->check->starts[i].due_ms;
    assert_int_equal(fill_in_count, 3); // one per period while the clock repeats 10:21 to 10:40
    assert_int_equal(scenario_starts(sim, "job") - fill_in_count, 11); // 10:05 to 10:55, each once
    assert_int_equal(sim->check->duplicate_count, 0);
    scenario_end(sim);
}

static void run_claimed_before_sleep_starts_after_it(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(13, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job one = {.name = "one", .every_ms = MINUTES(1), .work = {"for=300"}};
    const struct sim_job each = {
        .name = "each", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    scenario_define(node, &one);
    scenario_define(node, &each);
    scenario_until(sim, "2026-09-22 10:04:59"); // 10:05 is already claimed
    sim_node_sleep(node);
    sim_run(sim, SECONDS(5));
    sim_node_wake(node);
    sim_run(sim, MINUTES(3));
    scenario_all(node, "one", LEDGER_OK);
    scenario_all(node, "each", LEDGER_OK);
    assert_int_equal(sim->check->duplicate_count, 0);
    scenario_end(sim);
}

static void full_disk_accepts_pauses_but_not_definitions(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(11, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=3000"}};
    scenario_define(node, &job);
    sim_run(sim, MINUTES(3));
    sim_disk_fill(&node->disk, true);
    sim_run(sim, MINUTES(3)); // runs write to the disk, so the core now knows that it is full
    job.work[0] = "for=1";
    assert_int_equal(sim_client_put(sim, node, sim_job_define(sim, &job)), SIM_PUT_REFUSED);
    scenario_pause(node, "job");
    size_t starts = scenario_starts(sim, "job");
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "job"), starts);
    sim_disk_fill(&node->disk, false);
    sim_run(sim, SECONDS(5));
    scenario_resume(node, "job");
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "job"), starts + 5);
    assert_int_equal(scenario_count(node, "job", LEDGER_SKIPPED), 5);
    scenario_end(sim);
}

static bool has_job(const struct sim_node *node, const char *name)
{
    char job[NAME_JOB_SIZE];
    name_join_job("main", name, job);
    return sim_inspect_records(node, job).incarnation % 2 == 1;
}

// The change itself reveals that the disk is full. A change that has taken effect must not be reported as
// rejected.
static void change_on_full_disk_is_applied_or_rejected(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(16, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=3000"}};
    const struct sim_job late = {.name = "late", .every_ms = MINUTES(1), .work = {"for=3000"}};
    sim_disk_fill(&node->disk, true);
    bool is_added = sim_client_put(sim, node, sim_job_define(sim, &job)) == SIM_PUT_ADDED;
    assert_true(has_job(node, "job") == is_added);
    assert_int_equal(sim_report_status(node).storage, MEMBER_STORAGE_FULL);
    assert_int_equal(sim_client_put(sim, node, sim_job_define(sim, &late)), SIM_PUT_REFUSED);
    assert_false(has_job(node, "late"));
    sim_node_kill(node);
    sim_node_start(node);
    sim_run(sim, MINUTES(3));
    assert_true(has_job(node, "job") == is_added);
    assert_int_equal(scenario_starts(sim, "job") > 0, is_added);
    scenario_end(sim);
}

static void a_disk_that_fails_starts_nothing_more(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(12, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=3000"}};
    scenario_define(node, &job);
    sim_run(sim, MINUTES(3));
    size_t starts = scenario_starts(sim, "job");
    sim_disk_break(&node->disk);
    sim_run(sim, MINUTES(10));
    assert_in_range(scenario_starts(sim, "job"), starts, starts + 1);
    assert_int_equal(sim_client_put(sim, node, sim_job_pause(sim, "job")), SIM_PUT_REFUSED);
    sim_disk_repair(&node->disk);
    sim_node_kill(node);
    sim_node_start(node);
    sim_run(sim, MINUTES(5));
    assert_true(scenario_due_count(node, "job") > 15);
    assert_int_equal(sim->check->duplicate_count, 0);
    scenario_end(sim);
}

// Cuts the power of the executor or of all nodes `after_ms` into a manual run. Returns the number of starts.
static size_t lose_manual_run(uint64_t seed, uint64_t after_ms, bool is_fleet_wide)
{
    struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "report", .every_ms = HOURS(24), .work = {"for=1200000"}});
    sim_run(sim, SECONDS(30));
    scenario_run_now(sim->nodes[0], "report");
    sim_run(sim, after_ms);
    const struct sim_node *owner = scenario_owner(sim, "report");
    for (size_t i = 0; i < sim->node_count; i++)
        if (is_fleet_wide || sim->nodes[i] == owner)
            sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, SECONDS(70));
    for (size_t i = 0; i < sim->node_count; i++)
        if (!sim->nodes[i]->is_on)
            sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, MINUTES(2));
    const size_t starts = scenario_starts(sim, "report");
    scenario_end(sim);
    return starts;
}

// The simulator's run requests are valid for 10 minutes.
static void lost_manual_run_starts_again_while_its_request_is_valid(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        assert_int_equal(lose_manual_run(seed, SECONDS(10), true), 2);
        assert_int_equal(lose_manual_run(seed, MINUTES(5), true), 2);
        assert_int_equal(lose_manual_run(seed, MINUTES(5), false), 2);
        assert_int_equal(lose_manual_run(seed, MINUTES(11), false), 1);
    }
}

static void note_longest_silence(const struct control_reply *reply, void *context)
{
    uint64_t *longest_ms = context;
    if (reply->kind == CONTROL_REPLY_MEMBER && reply->is.member.state == CONTROL_DEAD)
        *longest_ms = MAX_OF(*longest_ms, reply->is.member.silent_ms);
}

static void time_offline_is_not_overstated_in_a_large_fleet(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 40, "2026-09-22 10:00:00");
    uint64_t longest_ms = 0;
    sim_run(sim, MINUTES(2));
    sim_node_power_cut(sim->nodes[39]);
    sim_run(sim, SECONDS(30));
    for (size_t i = 0; i < 39; i++)
        scenario_request(sim->nodes[i], &(struct control_request){.kind = CONTROL_MEMBERS},
                         note_longest_silence, &longest_ms);
    assert_in_range(longest_ms, SECONDS(25), SECONDS(37));
    scenario_end(sim);
}

// The new owner finds the lost run and the next due time at the same moment.
static void catch_up_all_skips_neither_a_rerun_nor_the_next_run(void **state)
{
    (void)state;
    const struct sim_job job = {.name = "work",
                                .every_ms = MINUTES(1),
                                .anchor_ms = scenario_time("2026-09-22 10:01:00"),
                                .not_after_ms = scenario_time("2026-09-22 10:02:00"),
                                .catch_up = DEFINITION_CATCH_UP_ALL,
                                .work = {"for=70000"}};
    for (uint64_t early_s = 1; early_s <= 9; early_s += 2) {
        struct sim *sim = scenario_begin(early_s, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &job);
        scenario_until(sim, "2026-09-22 10:01:50");
        sim_run(sim, SECONDS(10 - early_s));
        struct sim_node *owner = scenario_owner(sim, "work");
        sim_node_shut_down(owner);
        sim_run(sim, MINUTES(4));
        assert_int_equal(scenario_starts(sim, "work"), 3);
        scenario_end(sim);
    }
}

static void manual_runs_that_waited_for_a_node_start_in_order(void **state)
{
    (void)state;
    const struct sim_job job = {.name = "work",
                                .at_ms = scenario_time("2026-09-23 10:00:00"),
                                .node = "n3",
                                .busy = DEFINITION_BUSY_QUEUE,
                                .work = {"for=1000"}};
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    struct hash requests[6];
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(10));
    sim_node_shut_down(sim->nodes[2]);
    for (size_t i = 0; i < COUNT_OF(requests); i++) {
        sim_run(sim, SECONDS(15));
        const struct sim_record record = sim_job_run(sim, "work");
        requests[i] = record.id.hash;
        assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
    }
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, SECONDS(30));
    int64_t last_ms = 0;
    for (size_t i = 0; i < COUNT_OF(requests); i++) {
        const int64_t settled_ms = sim_inspect_settled_ms(sim->nodes[2], "main/work", &requests[i]);
        assert_true(settled_ms > last_ms);
        last_ms = settled_ms;
    }
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(power_cuts_at_random_moments_lose_nothing_acknowledged),
        cmocka_unit_test(kills_of_both_processes_lose_nothing_acknowledged),
        cmocka_unit_test(new_network_process_adopts_live_runs),
        cmocka_unit_test(network_processes_that_die_all_the_time_start_nothing_twice),
        cmocka_unit_test(an_hour_off_catches_up_none),
        cmocka_unit_test(an_hour_off_catches_up_the_last),
        cmocka_unit_test(an_hour_off_catches_up_all_within_the_window),
        cmocka_unit_test(last_due_time_outside_window_is_not_caught_up),
        cmocka_unit_test(a_clock_that_jumps_ahead_catches_up_like_time_off),
        cmocka_unit_test(a_clock_that_falls_back_repeats_nothing),
        cmocka_unit_test(run_claimed_before_sleep_starts_after_it),
        cmocka_unit_test(full_disk_accepts_pauses_but_not_definitions),
        cmocka_unit_test(change_on_full_disk_is_applied_or_rejected),
        cmocka_unit_test(a_disk_that_fails_starts_nothing_more),
        cmocka_unit_test(lost_manual_run_starts_again_while_its_request_is_valid),
        cmocka_unit_test(time_offline_is_not_overstated_in_a_large_fleet),
        cmocka_unit_test(catch_up_all_skips_neither_a_rerun_nor_the_next_run),
        cmocka_unit_test(manual_runs_that_waited_for_a_node_start_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
