// scenario_vote_crossings.c - at-most-once jobs with drained nodes, and with voters that are idle, metered,
// behind NAT or out of disk space.
#include "tests/sim/world/scenario.h"

#include "tests/sim/world/sim_votes.h"

#define AT(time) "2026-09-22 " time

enum { FIRST_THREE = 7 };

// Due at 10:12 and then hourly.
static const struct sim_job PAY = {.name = "pay",
                                   .every_ms = HOURS(1),
                                   .anchor_ms = MINUTES(12),
                                   .node = "n4",
                                   .guarantee = DEFINITION_AT_MOST_ONCE,
                                   .work = {"for=100"}};

// Returns a fleet of five that is still switched off.
static struct sim *new_fleet(const char *time)
{
    return sim_new(1, 5, scenario_time(time));
}

// Starts the fleet with the voters n1 to n3, and defines the job 50 s later.
static struct sim *begin(struct sim *sim, const struct sim_job *job)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(10));
    assert_int_equal(
        sim_client_put(sim, sim->nodes[0], sim_votes_sign_list(sim->nodes[0], FIRST_THREE, false)),
        SIM_PUT_ADDED);
    sim_run(sim, SECONDS(40));
    scenario_define(sim->nodes[0], job);
    return sim;
}

static void drain(struct sim_node *node)
{
    sim_answer_free(
        sim_client_request(node->sim, node, &(struct control_request){.kind = CONTROL_DRAIN, .now = true}));
}

static void end_after_prompt_start(struct sim *sim)
{
    scenario_until(sim, AT("10:12:30"));
    assert_int_equal(scenario_starts(sim, "pay"), 1);
    const struct sim_start *start = sim_check_last_start(sim, "pay");
    assert_in_range(start->started_wall_ms - start->due_ms, 0, 1000);
    scenario_all(sim->nodes[3], "pay", LEDGER_OK);
    scenario_end(sim);
}

static void run_starts_after_ten_idle_minutes(void **state)
{
    (void)state;
    end_after_prompt_start(begin(new_fleet(AT("10:00:00")), &PAY));
}

// Lets the fleet idle for ten minutes, and then switches off n1, so that the run needs the vote of n3.
static void expect_vote_of_third(struct sim *sim)
{
    scenario_until(begin(sim, &PAY), AT("10:11:59"));
    sim_node_power_cut(sim->nodes[0]);
    end_after_prompt_start(sim);
}

static void metered_voter_completes_the_majority(void **state)
{
    (void)state;
    struct sim *sim = new_fleet(AT("10:00:00"));
    sim->nodes[2]->profile = PROFILE_METERED;
    expect_vote_of_third(sim);
}

static void outbound_only_voter_completes_the_majority(void **state)
{
    (void)state;
    struct sim *sim = new_fleet(AT("10:00:00"));
    sim_firewall_set(sim->nodes[2], SIM_FIREWALL_SYMMETRIC_NAT);
    expect_vote_of_third(sim);
}

static void voter_with_full_disk_votes_once_it_has_space(void **state)
{
    (void)state;
    struct sim *sim = begin(new_fleet(AT("10:10:30")), &PAY);
    struct sim_disk *disk = &sim->nodes[2]->disk;
    scenario_until(sim, AT("10:11:59"));
    sim_node_power_cut(sim->nodes[0]);
    sim_disk_fill(disk, true);
    disk->reserve_bytes = 0;
    scenario_until(sim, AT("10:12:30"));
    assert_int_equal(scenario_starts(sim, "pay"), 0);
    sim_disk_fill(disk, false);
    scenario_until(sim, AT("10:14:00"));
    assert_int_equal(scenario_starts(sim, "pay"), 1);
    scenario_all(sim->nodes[3], "pay", LEDGER_OK);
    scenario_end(sim);
}

static void begin_to_stop(struct sim_node *node)
{
    sim_runner_stop(&node->runner);
}

static void break_disk(struct sim_node *node)
{
    sim_disk_break(&node->disk);
}

static void task_starts_although_its_executor_drops_out(void **state)
{
    (void)state;
    static void (*const FAULTS[])(struct sim_node *) = {drain, sim_node_kill_network, begin_to_stop,
                                                        break_disk};
    for (size_t i = 0; i < COUNT_OF(FAULTS); i++) {
        struct sim_job job = PAY;
        job.node = NULL;
        job.prefer = "n1";
        job.parts = (struct spread){.kind = SPREAD_SHARDS, .count = 5};
        struct sim *sim = begin(new_fleet(AT("10:11:00")), &job);
        scenario_until(sim, AT("10:12:00")); // the tasks are assigned, but not yet dispatched
        FAULTS[i](sim->nodes[4]);
        scenario_until(sim, AT("10:12:40"));
        assert_int_equal(scenario_starts(sim, "pay"), 5);
        scenario_all(sim->nodes[0], "pay", LEDGER_OK);
        scenario_end(sim);
    }
}

static void task_that_no_other_node_can_run_ends(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.node = NULL;
    job.prefer = "n1";
    job.parts = (struct spread){.kind = SPREAD_NODES, .count = 5};
    struct sim *sim = begin(new_fleet(AT("10:11:00")), &job);
    scenario_until(sim, AT("10:12:00"));
    begin_to_stop(sim->nodes[4]);
    scenario_until(sim, AT("10:13:30"));
    assert_int_equal(scenario_starts(sim, "pay"), 4);
    assert_int_equal(scenario_count(sim->nodes[0], "pay", LEDGER_OK), 0); // fails if the run is still open
    scenario_end(sim);
}

static void count_status(const struct control_reply *reply, void *counts)
{
    if (reply->kind == CONTROL_REPLY_RUN)
        ((size_t *)counts)[reply->is.run.status] += reply->is.run.count;
}

// Drains the only eligible node while it holds claims, takes it down, and deletes the job.
static void expect_claims_closed(void (*take_down)(struct sim_node *), bool is_back)
{
    for (int is_guaranteed = 0; is_guaranteed <= 1; is_guaranteed++) {
        struct sim_job job = PAY;
        job.every_ms = SECONDS(2);
        job.anchor_ms = 0;
        job.guarantee = is_guaranteed ? DEFINITION_AT_MOST_ONCE : DEFINITION_AT_LEAST_ONCE;
        struct sim *sim = begin(new_fleet(AT("10:00:00")), &job);
        scenario_until(sim, AT("10:01:01"));
        drain(sim->nodes[3]);
        sim_run(sim, SECONDS(4));
        take_down(sim->nodes[3]);
        if (is_back)
            sim_node_switch_on(sim->nodes[3]);
        sim_run(sim, SECONDS(4));
        scenario_delete(sim->nodes[0], "pay");
        sim_run(sim, SECONDS(30));
        size_t counts[LEDGER_OK + 1] = {0};
        const struct control_request request = {
            .kind = CONTROL_RUNS, .job = "main/pay", .run = "", .limit = 100};
        scenario_request(sim->nodes[0], &request, count_status, counts);
        assert_int_equal(counts[LEDGER_OPEN], 0);
        assert_int_equal(counts[LEDGER_LOST], 0);
        assert_true(counts[LEDGER_BLOCKED] + counts[LEDGER_MISSED] >= 5);
        scenario_end(sim);
    }
}

static void drained_node_closes_its_claims_when_it_stops(void **state)
{
    (void)state;
    expect_claims_closed(sim_node_shut_down, false);
    expect_claims_closed(sim_node_shut_down, true);
}

static void deletion_closes_the_claims_of_a_restarted_node(void **state)
{
    (void)state;
    expect_claims_closed(sim_node_power_cut, true);
}

static void due_times_blocked_by_a_fast_clock_run_after_failover(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.node = NULL;
    job.prefer = "n4";
    job.every_ms = SECONDS(3);
    job.anchor_ms = 0;
    struct sim *sim = begin(new_fleet(AT("10:00:00")), &job);
    scenario_until(sim, AT("10:01:01"));
    sim_node_step_clock(sim->nodes[3], SECONDS(22));
    scenario_until(sim, AT("10:01:12"));
    sim_node_power_cut(sim->nodes[3]);
    scenario_until(sim, AT("10:01:26"));
    const size_t start_count = scenario_starts(sim, "pay");
    scenario_until(sim, AT("10:01:35"));
    assert_int_equal(scenario_starts(sim, "pay") - start_count, 3);
    scenario_end(sim);
}

static size_t count_starts_due(const struct sim *sim, const char *time)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        count += sim->check->starts[i].due_ms == scenario_time(time);
    return count;
}

static void expect_no_overlap(const struct sim *sim)
{
    const struct sim_start *starts = sim->check->starts;
    for (size_t i = 0; i < sim->check->start_count; i++)
        for (size_t k = 0; k < i; k++)
            if (starts[k].due_ms != starts[i].due_ms)
                assert_in_range(starts[k].ended_ms, 1, starts[i].started_ms);
}

// With n1 offline and n2 rebooted, the runs up to 10:02 have no majority, but later ones do. n1 returns
// during one of those, and in the second pass takes the job over.
static void expect_later_runs_to_pass(struct sim_job job, const char *reboot_time, size_t start_count)
{
    job.node = NULL;
    job.every_ms = MINUTES(1);
    job.anchor_ms = 0;
    job.catch_up = DEFINITION_CATCH_UP_ALL;
    job.work[0] = "for=10000";
    for (int has_takeover = 0; has_takeover <= 1; has_takeover++) {
        job.prefer = has_takeover ? "n1" : "n4";
        struct sim *sim = begin(new_fleet(AT("10:00:00")), &job);
        sim_run(sim, SECONDS(1));
        sim_node_power_cut(sim->nodes[0]);
        scenario_until(sim, reboot_time);
        sim_node_power_cut(sim->nodes[1]);
        scenario_until(sim, AT("10:02:05"));
        sim_node_switch_on(sim->nodes[1]);
        scenario_until(sim, AT("10:04:30"));
        assert_true(count_starts_due(sim, AT("10:02:00")) < start_count);
        assert_int_equal(count_starts_due(sim, AT("10:03:00")), start_count);
        assert_int_equal(count_starts_due(sim, AT("10:04:00")), start_count);
        sim_node_switch_on(sim->nodes[0]);
        scenario_until(sim, AT("10:06:50"));
        assert_int_equal(scenario_starts(sim, "pay"), 6 * start_count);
        expect_no_overlap(sim);
        scenario_end(sim);
    }
}

static void later_runs_pass_shards_without_votes(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.parts = (struct spread){.kind = SPREAD_SHARDS, .count = 4};
    expect_later_runs_to_pass(job, AT("10:00:52"), 4);
}

static void later_runs_pass_a_remote_retry_without_votes(void **state)
{
    (void)state;
    struct sim_job job = PAY;
    job.work[1] = "fails=1";
    job.retry_times = 1;
    job.retry_delay_ms = 1000;
    job.retry_on = DEFINITION_RETRY_ON_OTHER;
    job.busy = DEFINITION_BUSY_QUEUE;
    expect_later_runs_to_pass(job, AT("10:02:04"), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(run_starts_after_ten_idle_minutes),
        cmocka_unit_test(metered_voter_completes_the_majority),
        cmocka_unit_test(outbound_only_voter_completes_the_majority),
        cmocka_unit_test(voter_with_full_disk_votes_once_it_has_space),
        cmocka_unit_test(task_starts_although_its_executor_drops_out),
        cmocka_unit_test(task_that_no_other_node_can_run_ends),
        cmocka_unit_test(drained_node_closes_its_claims_when_it_stops),
        cmocka_unit_test(deletion_closes_the_claims_of_a_restarted_node),
        cmocka_unit_test(due_times_blocked_by_a_fast_clock_run_after_failover),
        cmocka_unit_test(later_runs_pass_shards_without_votes),
        cmocka_unit_test(later_runs_pass_a_remote_retry_without_votes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
