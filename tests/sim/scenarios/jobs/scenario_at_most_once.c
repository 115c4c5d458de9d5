// scenario_at_most_once.c - at-most-once jobs under partitions, crashes, restored disks and changes of the
// voter list. Every start is also checked against all earlier ones (sim_votes.h).
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_votes.h"

#define AT(time) "2026-09-22 " time

enum { N1 = 1, N2 = 2, N3 = 4, N4 = 8, N5 = 16 };

// Due at 10:02 and then hourly.
static const struct sim_job PAY = {.name = "pay",
                                   .every_ms = HOURS(1),
                                   .anchor_ms = 120000,
                                   .guarantee = DEFINITION_AT_MOST_ONCE,
                                   .work = {"for=100"}};

static void put(struct sim_node *node, struct sim_record record)
{
    assert_int_equal(sim_client_put(node->sim, node, record), SIM_PUT_ADDED);
}

static void set_voters(struct sim_node *at, unsigned voters, bool is_forced)
{
    put(at, sim_votes_sign_list(at, voters, is_forced));
}

// Returns a fleet of five at 10:01, whose voters are n1 to n3.
static struct sim *begin(const struct sim_job *job)
{
    struct sim *sim = scenario_begin(1, 5, AT("10:00:00"));
    set_voters(sim->nodes[0], N1 | N2 | N3, false);
    scenario_until(sim, AT("10:00:55"));
    scenario_define(sim->nodes[0], job);
    scenario_until(sim, AT("10:01:00"));
    assert_int_equal(sim_inspect_member(sim->nodes[4], sim->nodes[0]).voter.state, MEMBER_VOTER_READY);
    return sim;
}

#define expect_starts_by(sim, time, count)                                                                   \
    do {                                                                                                     \
        scenario_until(sim, AT(time));                                                                       \
        assert_int_equal(scenario_starts(sim, "pay"), count);                                                \
    } while (0)

static struct sim_inspect_health health_on(const struct sim_node *node)
{
    return sim_inspect_health(node, "main/pay");
}

static void expect_rising_fences(const struct sim *sim)
{
    for (size_t i = 1; i < sim->check->start_count; i++)
        assert_true(sim->check->starts[i].fence > sim->check->starts[i - 1].fence);
}

static void dead_voter_delays_no_start(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.node = "n4";
    struct sim *sim = begin(&job);
    scenario_until(sim, AT("10:01:59"));
    sim_node_power_cut(sim->nodes[0]);
    expect_starts_by(sim, "10:02:01", 1);
    const struct sim_start *start = sim_check_last_start(sim, "pay");
    assert_in_range(start->started_wall_ms - start->due_ms, 0, 200);
    assert_int_equal(start->fence, start->due_ms * 64 + 1);
    scenario_end(sim);
}

static void only_the_side_with_the_majority_runs(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.every_ms = SECONDS(20);
    job.prefer = "n1";
    struct sim *sim = begin(&job);
    expect_starts_by(sim, "10:01:05", 1);
    scenario_partition(sim, N1 | N4, N2 | N3 | N5);
    expect_starts_by(sim, "10:02:10", 4);
    const struct sim_inspect_health health = health_on(sim->nodes[0]);
    assert_int_equal(health.state, HEALTH_PROBLEM);
    assert_string_equal(reason_string(health.problem.packed, "missing").text, "n2, n3");
    sim_net_heal_all(sim);
    expect_starts_by(sim, "10:03:10", 7);
    scenario_all(sim->nodes[0], "pay", LEDGER_OK);
    assert_int_equal(health_on(sim->nodes[0]).state, HEALTH_OK);
    scenario_end(sim);
}

static void catch_up_policy_applies_after_the_heal(void **state)
{
    (void)state;
    static const size_t RUN_COUNTS[] = {
        [DEFINITION_CATCH_UP_NONE] = 1, [DEFINITION_CATCH_UP_LAST] = 2, [DEFINITION_CATCH_UP_ALL] = 4};
    for (size_t policy = 0; policy < COUNT_OF(RUN_COUNTS); policy++) {
        struct sim_job job = PAY;
        job.every_ms = MINUTES(1);
        job.catch_up = (enum definition_catch_up)policy;
        job.prefer = "n1";
        struct sim *sim = begin(&job);
        expect_starts_by(sim, "10:01:10", 1);
        sim_net_isolate(sim, 1);
        sim_net_isolate(sim, 2);
        expect_starts_by(sim, "10:04:15", 1);
        sim_net_heal_all(sim);
        expect_starts_by(sim, "10:04:55", RUN_COUNTS[policy]);
        assert_int_equal(scenario_count(sim->nodes[0], "pay", LEDGER_BLOCKED), 4 - RUN_COUNTS[policy]);
        expect_rising_fences(sim);
        scenario_end(sim);
    }
}

static void death_before_the_vote_keeps_the_attempt(void **state)
{
    (void)state;
    struct sim *sim = begin(&PAY);
    scenario_until(sim, AT("10:01:59"));
    sim_node_power_cut(scenario_owner(sim, "pay"));
    expect_starts_by(sim, "10:02:15", 1);
    assert_int_equal(sim_check_last_start(sim, "pay")->attempt, 1);
    scenario_end(sim);
}

// The job moves to n2 just as n1 asks who would vote.
static void handover_lets_a_prompt_pre_vote_finish(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.prefer = "n1";
    struct sim *sim = begin(&job);
    scenario_until(sim, AT("10:01:59"));
    sim->net->min_ms = sim->net->max_ms = 30;
    sim_run(sim, 990);
    job.prefer = "n2";
    scenario_define(sim->nodes[1], &job);
    expect_starts_by(sim, "10:02:10", 1);
    assert_ptr_equal(scenario_owner(sim, "pay"), sim->nodes[1]);
    assert_int_equal(sim_check_last_start(sim, "pay")->node, 0);
    scenario_end(sim);
}

static void death_during_the_run_is_lost(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.work[0] = "for=30000";
    job.retry_times = 2;
    struct sim *sim = begin(&job);
    expect_starts_by(sim, "10:02:05", 1);
    struct sim_node *owner = scenario_owner(sim, "pay");
    sim_node_power_cut(owner);
    expect_starts_by(sim, "10:02:25", 1);
    scenario_all(scenario_owner(sim, "pay"), "pay", LEDGER_LOST);
    assert_int_equal(health_on(scenario_owner(sim, "pay")).state, HEALTH_FAILED);
    sim_node_switch_on(owner);
    expect_starts_by(sim, "10:03:30", 1);
    scenario_run_now(owner, "pay");
    expect_starts_by(sim, "10:03:35", 2);
    expect_rising_fences(sim);
    scenario_end(sim);
}

static void retry_follows_a_failure_on_a_dead_node(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.work[1] = "fails=2";
    job.retry_times = 3;
    job.retry_delay_ms = SECONDS(20);
    job.retry_on = DEFINITION_RETRY_ON_OTHER;
    struct sim *sim = begin(&job);
    expect_starts_by(sim, "10:02:05", 1);
    sim_node_power_cut(scenario_owner(sim, "pay"));
    expect_starts_by(sim, "10:03:10", 3);
    scenario_all(scenario_owner(sim, "pay"), "pay", LEDGER_OK);
    scenario_end(sim);
}

static void tasks_are_retried_on_peers_and_workers(void **state)
{
    (void)state;
    static const struct spread PARTS[] = {{.kind = SPREAD_SHARDS, .count = 5}, {.kind = SPREAD_ROLLING}};
    for (size_t i = 0; i < COUNT_OF(PARTS); i++) {
        struct sim *sim = scenario_begin_with_workers(1, 3, 2, AT("10:01:00"));
        struct sim_job job = PAY;
        job.parts = PARTS[i];
        job.workers = DEFINITION_WORKERS_YES;
        job.work[1] = "fails=1";
        job.retry_times = 1;
        set_voters(sim->nodes[0], N1 | N2 | N3, false);
        scenario_define(sim->nodes[0], &job);
        expect_starts_by(sim, "10:02:30", 10);
        assert_true(sim->nodes[4]->started_count > 0);
        scenario_all(sim->nodes[0], "pay", LEDGER_OK);
        scenario_end(sim);
    }
}

static void events_dependencies_and_backfills_wait_for_voters(void **state)
{
    (void)state;
    static const char *const UPSTREAM[] = {"main/pay", "main/next"};
    static const struct definition_trigger EVENT = {.kind = DEFINITION_EVENT, .name = "main/order"},
                                           AFTER = {.kind = DEFINITION_AFTER,
                                                    .jobs = UPSTREAM,
                                                    .job_count = 1},
                                           JOIN = {.kind = DEFINITION_AFTER,
                                                   .jobs = UPSTREAM,
                                                   .job_count = 2,
                                                   .all = true};
    struct sim *sim = scenario_begin(1, 3, AT("10:00:00"));
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = PAY;
    job.name = "past";
    scenario_define(node, &job);
    scenario_define(node, &(struct sim_job){.name = "pay", .waits = &EVENT, .guarantee = job.guarantee});
    scenario_define(node, &(struct sim_job){.name = "next", .waits = &AFTER, .guarantee = job.guarantee});
    scenario_define(node, &(struct sim_job){.name = "join", .waits = &JOIN, .guarantee = job.guarantee});
    for (size_t i = 0; i < 2; i++)
        put(node, sim_job_emit(sim, "order", HOURS(1)));
    put(node, sim_job_backfill(sim, "past", scenario_time(AT("07:00:00")), scenario_time(AT("10:00:00"))));
    expect_starts_by(sim, "10:00:40", 0);
    assert_int_equal(reason_code(health_on(scenario_owner(sim, "pay")).problem.packed), REASON_NO_VOTERS);
    set_voters(node, N1 | N2 | N3, false);
    expect_starts_by(sim, "10:01:00", 2);
    assert_int_equal(scenario_starts(sim, "next"), 2);
    assert_int_equal(scenario_starts(sim, "join"), 2);
    assert_int_equal(scenario_starts(sim, "past"), 3);
    scenario_end(sim);
}

static void restart_of_the_majority_gives_a_late_run(void **state)
{
    (void)state;
    // The voters die before, between and after the two phases.
    for (uint64_t delay_ms = 0; delay_ms <= 24; delay_ms += 4) {
        struct sim_job job = PAY;
        job.node = "n1";
        struct sim *sim = begin(&job);
        scenario_until(sim, AT("10:02:00"));
        sim_run(sim, delay_ms);
        sim_node_kill_network(sim->nodes[1]);
        sim_node_kill_network(sim->nodes[2]);
        expect_starts_by(sim, "10:02:50", 1);
        scenario_all(sim->nodes[0], "pay", LEDGER_OK);
        scenario_end(sim);
    }
}

static void no_vote_is_cast_before_conditions_and_permits(void **state)
{
    (void)state;
    static const struct conditions_item ON_MAINS = {.kind = CONDITIONS_MAINS};
    struct sim_job job = PAY;
    job.prefer = "n4";
    job.when = (struct conditions){&ON_MAINS, 1};
    job.wait_limit_ms = MINUTES(10);
    job.group = (struct definition_group){.name = "bank", .limit = 1};
    struct sim *sim = begin(&job);
    for (size_t i = 0; i < sim->node_count; i++) {
        sim->nodes[i]->runner.when_rule = FRAME_RULE_NOT_NOW;
        sim->nodes[i]->runner.when_reading = REASON_CONST(ON_BATTERY);
    }
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "other",
                                                     .at_ms = scenario_time(AT("10:01:50")),
                                                     .node = "n1",
                                                     .group = job.group,
                                                     .work = {"for=20000"}});
    expect_starts_by(sim, "10:02:20", 0);
    assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_VOTES), 0);
    sim_node_power_cut(sim->nodes[3]);
    sim->nodes[1]->runner.when_rule = 0;
    expect_starts_by(sim, "10:03:00", 1);
    scenario_end(sim);
}

static void blocked_shards_catch_up(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.every_ms = MINUTES(1);
    job.prefer = "n1";
    job.parts = (struct spread){.kind = SPREAD_SHARDS, .count = 3};
    struct sim *sim = begin(&job);
    expect_starts_by(sim, "10:01:10", 3);
    sim_net_isolate(sim, 1);
    sim_net_isolate(sim, 2);
    expect_starts_by(sim, "10:03:10", 3);
    sim_net_heal_all(sim);
    expect_starts_by(sim, "10:04:30", 9);
    assert_int_equal(scenario_count(sim->nodes[0], "pay", LEDGER_OK), 3);
    assert_int_equal(scenario_count(sim->nodes[0], "pay", LEDGER_BLOCKED), 1);
    scenario_end(sim);
}

static void blocked_minority_does_not_end_the_retries(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.catch_up = DEFINITION_CATCH_UP_NONE;
    job.work[1] = "fails=2";
    job.retry_times = 2;
    job.retry_delay_ms = MINUTES(1);
    struct sim *sim = begin(&job);
    scenario_partition(sim, N1 | N2, N3 | N4 | N5);
    expect_starts_by(sim, "10:02:20", 1);
    sim_net_heal_all(sim);
    expect_starts_by(sim, "10:04:30", 3);
    scenario_all(sim->nodes[0], "pay", LEDGER_OK);
    scenario_end(sim);
}

static void pause_ends_the_wait(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.node = "n4";
    struct sim *sim = begin(&job);
    sim_net_isolate(sim, 3);
    scenario_until(sim, AT("10:02:10"));
    scenario_pause(sim->nodes[3], "pay");
    sim_net_heal_all(sim);
    expect_starts_by(sim, "10:02:40", 0);
    scenario_all(sim->nodes[3], "pay", LEDGER_SKIPPED);
    scenario_end(sim);
}

// Runs the job on n1 with the votes of n1 and n2, while the other nodes are cut off and wait for a majority.
static struct sim *begin_with_hidden_run(void)
{
    struct sim_job job = PAY;
    job.prefer = "n1";
    struct sim *sim = begin(&job);
    sim_disk_save(&sim->nodes[1]->disk);
    scenario_partition(sim, N1 | N2, N3 | N4 | N5);
    expect_starts_by(sim, "10:02:10", 1);
    return sim;
}

// Lets n2 forget its vote and change sides.
static void restore_second_voter(struct sim *sim)
{
    sim_node_power_cut(sim->nodes[1]);
    sim_disk_restore(&sim->nodes[1]->disk);
    sim_net_heal_all(sim);
    sim_net_isolate(sim, 0);
    sim_node_switch_on(sim->nodes[1]);
}

static void restored_voter_abstains_until_it_has_copied_all_votes(void **state)
{
    (void)state;
    struct sim *sim = begin_with_hidden_run();
    restore_second_voter(sim);
    expect_starts_by(sim, "10:03:30", 1);
    const struct sim_node *restored = sim->nodes[1];
    assert_int_equal(sim_inspect_node(restored).voter.state, MEMBER_VOTER_RECOVERING);
    assert_int_equal(sim_inspect_node(restored).voter.awaited, N1);
    scenario_run_now(sim->nodes[2], "pay"); // a later date needs no copy
    expect_starts_by(sim, "10:03:50", 2);
    sim_net_heal_all(sim);
    expect_starts_by(sim, "10:04:30", 2);
    assert_int_equal(sim_inspect_node(restored).voter.state, MEMBER_VOTER_READY);
    assert_int_equal(sim_inspect_count(restored, SIM_COUNT_VOTES), 2);
    scenario_end(sim);
}

static void new_list_waits_for_seals_and_refuses_older_runs(void **state)
{
    (void)state;
    struct sim *sim = begin_with_hidden_run();
    // The second change must not rely on the first, which has not taken effect.
    set_voters(sim->nodes[2], N3 | N4 | N5, false);
    set_voters(sim->nodes[2], N3 | N4 | N5, false);
    expect_starts_by(sim, "10:02:40", 1);
    assert_int_equal(sim_inspect_node(sim->nodes[3]).voter.state, MEMBER_VOTER_AWAITS_SEALS);
    restore_second_voter(sim);
    expect_starts_by(sim, "10:03:30", 1);
    assert_int_equal(sim_inspect_node(sim->nodes[3]).voter.state, MEMBER_VOTER_READY);
    scenario_run_now(sim->nodes[2], "pay");
    expect_starts_by(sim, "10:03:40", 2);
    scenario_end(sim);
}

static void forced_list_refuses_older_runs(void **state)
{
    (void)state;
    struct sim *sim = begin_with_hidden_run();
    set_voters(sim->nodes[2], N3 | N4 | N5, true);
    expect_starts_by(sim, "10:02:30", 1);
    scenario_all(sim->nodes[2], "pay", LEDGER_BLOCKED);
    scenario_run_now(sim->nodes[2], "pay");
    expect_starts_by(sim, "10:02:40", 2);
    scenario_end(sim);
}

static void lists_set_on_both_sides_of_a_partition(void **state)
{
    (void)state;
    struct sim *sim = begin(&PAY);
    scenario_partition(sim, N1 | N2, N3 | N4 | N5);
    set_voters(sim->nodes[0], N1 | N2 | N4, false);
    set_voters(sim->nodes[2], N3 | N4 | N5, false);
    expect_starts_by(sim, "10:02:10", 1);
    sim_net_heal_all(sim);
    expect_starts_by(sim, "10:03:00", 1);
    scenario_run_now(sim->nodes[2], "pay");

    expect_starts_by(sim, "10:03:10", 2);
    scenario_end(sim);
}

static void edit_in_the_minority_does_not_repeat_a_due_time(void **state)
{
    (void)state;
    for (uint32_t shard_count = 0; shard_count <= 2; shard_count += 2) {
        struct sim_job job = PAY;
        struct sim *sim = begin(&job);
        scenario_partition(sim, N1 | N2, N3 | N4 | N5);
        job.every_ms = MINUTES(30);
        if (shard_count)
            job.parts = (struct spread){.kind = SPREAD_SHARDS, .count = shard_count};
        scenario_define(sim->nodes[2], &job);
        expect_starts_by(sim, "10:02:10", 1);
        sim_net_heal_all(sim);
        expect_starts_by(sim, "10:03:00", 1);
        scenario_end(sim);
    }
}

static void edit_of_the_guarantee_does_not_repeat_a_lost_run(void **state)
{
    (void)state;
    for (int is_added = 0; is_added <= 1; is_added++) {
        struct sim_job job = PAY;
        job.work[0] = "for=60000";
        job.guarantee = is_added ? DEFINITION_AT_LEAST_ONCE : DEFINITION_AT_MOST_ONCE;
        struct sim *sim = begin(&job);
        expect_starts_by(sim, "10:02:05", 1);
        job.guarantee = is_added ? DEFINITION_AT_MOST_ONCE : DEFINITION_AT_LEAST_ONCE;
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(5));
        sim_node_power_cut(scenario_owner(sim, "pay"));
        expect_starts_by(sim, "10:02:50", 1);
        scenario_all(scenario_owner(sim, "pay"), "pay", LEDGER_LOST);
        scenario_end(sim);
    }
}

static void runs_triggered_in_the_minority_start_after_the_heal(void **state)
{
    (void)state;
    static const struct definition_trigger EVENT = {.kind = DEFINITION_EVENT, .name = "main/order"};
    struct sim *sim =
        begin(&(struct sim_job){.name = "pay", .waits = &EVENT, .guarantee = PAY.guarantee, .prefer = "n1"});
    sim_net_isolate(sim, 2);
    put(sim->nodes[2], sim_job_emit(sim, "order", HOURS(1)));
    scenario_until(sim, AT("10:09:00"));
    put(sim->nodes[2], sim_job_emit(sim, "order", HOURS(1)));
    scenario_run_now(sim->nodes[2], "pay");
    expect_starts_by(sim, "10:12:00", 0);
    sim_net_heal_all(sim);
    expect_starts_by(sim, "10:13:00", 3);
    scenario_end(sim);
}

static void clock_set_back_during_the_vote_starts_nothing_early(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.cron = "2 * * * *";
    job.prefer = "n4";
    struct sim *sim = begin(&job);
    for (size_t i = 0; i < 3; i++)
        sim->nodes[i]->disk.min_ms = sim->nodes[i]->disk.max_ms = 1500;
    scenario_until(sim, AT("10:02:00"));
    sim_run(sim, 100);
    sim_node_step_clock(sim->nodes[3], -(int64_t)HOURS(2));
    expect_starts_by(sim, "10:03:30", 0);
    scenario_all(sim->nodes[0], "pay", LEDGER_LOST);
    scenario_end(sim);
}

static void retry_assigned_to_a_dead_node_does_not_keep_the_job_busy(void **state)
{
    (void)state;
    for (size_t victim = 1; victim < 5; victim++) {
        struct sim_job job = PAY;
        job.prefer = "n1";
        job.work[1] = "fails=1";
        job.retry_times = 1;
        job.retry_delay_ms = 300;
        job.retry_on = DEFINITION_RETRY_ON_OTHER;
        struct sim *sim = begin(&job);
        scenario_until(sim, AT("10:02:00"));
        sim_node_power_cut(sim->nodes[victim]);
        expect_starts_by(sim, "10:02:30", 2);
        sim_node_switch_on(sim->nodes[victim]);
        scenario_until(sim, AT("10:02:40"));
        scenario_run_now(sim->nodes[0], "pay");
        expect_starts_by(sim, "10:02:50", 4);
        scenario_end(sim);
    }
}

// Defines the chain export -> convert -> check -> pay from step `first` on. Only pay has the guarantee.
static void define_chain(struct sim *sim, size_t first)
{
    static const char *const UPSTREAM[] = {"main/export", "main/convert", "main/check"};
    static const char *const NAMES[] = {"convert", "check", "pay"};
    static const struct definition_trigger AFTER[] = {
        {.kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 1},
        {.kind = DEFINITION_AFTER, .jobs = UPSTREAM + 1, .job_count = 1},
        {.kind = DEFINITION_AFTER, .jobs = UPSTREAM + 2, .job_count = 1}};
    for (size_t i = first; i < COUNT_OF(NAMES); i++)
        scenario_define(sim->nodes[0], &(struct sim_job){.name = NAMES[i],
                                                         .waits = &AFTER[i == first ? 0 : i],
                                                         .guarantee = i == 2 ? DEFINITION_AT_MOST_ONCE
                                                                             : DEFINITION_AT_LEAST_ONCE});
}

static void upstream_that_runs_under_two_schedules_triggers_one_start(void **state)
{
    (void)state;
    for (size_t first = 0; first < 3; first++) {
        struct sim_job upstream = {.name = "export", .every_ms = PAY.every_ms, .anchor_ms = PAY.anchor_ms};
        struct sim *sim = begin(&upstream);
        define_chain(sim, first);
        scenario_until(sim, AT("10:01:10"));
        scenario_partition(sim, N1 | N2, N3 | N4 | N5);
        upstream.every_ms = MINUTES(30);
        scenario_define(sim->nodes[2], &upstream);
        expect_starts_by(sim, "10:02:10", 1);
        assert_int_equal(scenario_starts(sim, "export"), 2);
        sim_net_heal_all(sim);
        expect_starts_by(sim, "10:03:30", 1);
        scenario_end(sim);
    }
}

static void two_upstream_jobs_with_one_due_time_trigger_two_starts(void **state)
{
    (void)state;
    static const char *const UPSTREAM[] = {"main/east", "main/west"};
    static const struct definition_trigger AFTER = {
        .kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 2};
    struct sim_job upstream = {.name = "east", .every_ms = PAY.every_ms, .anchor_ms = PAY.anchor_ms};
    struct sim *sim = begin(&upstream);
    upstream.name = "west";
    scenario_define(sim->nodes[0], &upstream);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "export", .waits = &AFTER});
    define_chain(sim, 1);
    expect_starts_by(sim, "10:02:30", 2);
    scenario_end(sim);
}

static void retry_waits_for_votes_after_its_event_has_expired(void **state)
{
    (void)state;
    struct sim *sim = begin(
        &(struct sim_job){.name = "pay",
                          .node = "n1",
                          .waits = &(struct definition_trigger){.kind = DEFINITION_EVENT, .name = "main/go"},
                          .guarantee = DEFINITION_AT_MOST_ONCE,
                          .work = {"fails=1"},
                          .retry_times = 1,
                          .retry_delay_ms = MINUTES(3)});
    put(sim->nodes[0], sim_job_emit(sim, "go", MINUTES(1)));
    expect_starts_by(sim, "10:02:00", 1);
    sim_net_isolate(sim, 1);
    sim_net_isolate(sim, 2);
    expect_starts_by(sim, "10:05:30", 1);
    sim_net_heal_all(sim);
    expect_starts_by(sim, "10:07:00", 2);
    scenario_end(sim);
}

// The voters restart one after the other, so that for a while a majority answers but abstains.
static void events_that_waited_for_voters_run_in_order(void **state)
{
    (void)state;
    static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};
    for (uint32_t round = 0; round < 4; round++) {
        struct sim *sim = begin(&(struct sim_job){.name = "pay",
                                                  .node = "n1",
                                                  .waits = &ON_GO,
                                                  .guarantee = DEFINITION_AT_MOST_ONCE,
                                                  .work = {"fails=1"},
                                                  .retry_times = round % 2,
                                                  .retry_delay_ms = SECONDS(3)});
        sim_node_power_cut(sim->nodes[1]);
        sim_node_power_cut(sim->nodes[2]);
        for (int i = 0; i < 5; i++) {
            sim_run(sim, SECONDS(1));
            put(sim->nodes[0], sim_job_emit(sim, "go", HOURS(1)));
        }
        sim_node_switch_on(sim->nodes[1]);
        sim_run(sim, SECONDS(5 * round));
        sim_node_switch_on(sim->nodes[2]);
        expect_starts_by(sim, "10:03:00", 5 + 5 * (round % 2));
        expect_rising_fences(sim);
        scenario_end(sim);
    }
}

// After a power cut, the voters can decide on a new event sooner than on an old one.
static void new_event_does_not_pass_a_retry_while_the_voters_recover(void **state)
{
    (void)state;
    static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};
    struct sim *sim = begin(&(struct sim_job){.name = "pay",
                                              .node = "n1",
                                              .waits = &ON_GO,
                                              .guarantee = DEFINITION_AT_MOST_ONCE,
                                              .work = {"fails=1"},
                                              .retry_times = 1,
                                              .retry_delay_ms = SECONDS(10)});
    put(sim->nodes[0], sim_job_emit(sim, "go", HOURS(1)));
    expect_starts_by(sim, "10:01:05", 1);
    for (size_t i = 0; i < 3; i++) {
        sim_node_power_cut(sim->nodes[i]);
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(15));
    put(sim->nodes[0], sim_job_emit(sim, "go", HOURS(1)));
    expect_starts_by(sim, "10:03:00", 4);
    expect_rising_fences(sim);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(dead_voter_delays_no_start),
        cmocka_unit_test(only_the_side_with_the_majority_runs),
        cmocka_unit_test(catch_up_policy_applies_after_the_heal),
        cmocka_unit_test(death_before_the_vote_keeps_the_attempt),
        cmocka_unit_test(handover_lets_a_prompt_pre_vote_finish),
        cmocka_unit_test(death_during_the_run_is_lost),
        cmocka_unit_test(retry_follows_a_failure_on_a_dead_node),
        cmocka_unit_test(tasks_are_retried_on_peers_and_workers),
        cmocka_unit_test(events_dependencies_and_backfills_wait_for_voters),
        cmocka_unit_test(restart_of_the_majority_gives_a_late_run),
        cmocka_unit_test(no_vote_is_cast_before_conditions_and_permits),
        cmocka_unit_test(blocked_shards_catch_up),
        cmocka_unit_test(blocked_minority_does_not_end_the_retries),
        cmocka_unit_test(runs_triggered_in_the_minority_start_after_the_heal),
        cmocka_unit_test(clock_set_back_during_the_vote_starts_nothing_early),
        cmocka_unit_test(retry_assigned_to_a_dead_node_does_not_keep_the_job_busy),
        cmocka_unit_test(upstream_that_runs_under_two_schedules_triggers_one_start),
        cmocka_unit_test(two_upstream_jobs_with_one_due_time_trigger_two_starts),
        cmocka_unit_test(pause_ends_the_wait),
        cmocka_unit_test(restored_voter_abstains_until_it_has_copied_all_votes),
        cmocka_unit_test(new_list_waits_for_seals_and_refuses_older_runs),
        cmocka_unit_test(forced_list_refuses_older_runs),
        cmocka_unit_test(lists_set_on_both_sides_of_a_partition),
        cmocka_unit_test(edit_in_the_minority_does_not_repeat_a_due_time),
        cmocka_unit_test(edit_of_the_guarantee_does_not_repeat_a_lost_run),
        cmocka_unit_test(retry_waits_for_votes_after_its_event_has_expired),
        cmocka_unit_test(events_that_waited_for_voters_run_in_order),
        cmocka_unit_test(new_event_does_not_pass_a_retry_while_the_voters_recover),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
