// scenario_interrupted_attempts.c - retries and dispatched attempts whose nodes stall, die or lose records.
#include "tests/sim/scenarios/faults/staged_faults.h"

#include "tests/sim/world/sim_votes.h"

// Due at 10:01, when its first attempt fails on n1. The retry follows 20 s later.
static const struct sim_job FAILS_ONCE = {.name = "work",
                                          .every_ms = HOURS(1),
                                          .anchor_ms = MINUTES(1),
                                          .prefer = "n1",
                                          .retry_times = 1,
                                          .retry_delay_ms = SECONDS(20),
                                          .work = {"for=100", "fails=1"}};

static struct sim *begin(size_t node_count, const struct sim_job *job)
{
    struct sim *sim = scenario_begin(1, node_count, AT("10:00:00"));
    scenario_define(sim->nodes[0], job);
    sim_run(sim, SECONDS(10));
    return sim;
}

// The worker never receives its attempt, and so has no result to report when it is back.
static void executor_that_returns_after_the_rerun_does_not_keep_the_job_busy(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(1, 1, 1, AT("10:00:00"));
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "work",
                                                     .every_ms = MINUTES(2),
                                                     .prefer = "n2",
                                                     .workers = DEFINITION_WORKERS_YES});
    await_start_request(sim, MINUTES(2));
    sim_node_power_cut(sim->nodes[1]);
    assert_ptr_equal(await_start(sim, MINUTES(1)), sim->nodes[0]);
    sim_run(sim, SECONDS(10));
    sim_node_switch_on(sim->nodes[1]);
    scenario_until(sim, AT("10:04:30"));
    assert_int_equal(scenario_starts(sim, "work"), 2);
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_OK), 2);
    scenario_end(sim);
}

// n2 receives the claim that names it, but no dispatch. It then claims the same retry as the new owner.
static void retry_that_two_owners_give_to_one_node_starts_once(void **state)
{
    (void)state;
    struct sim_job job = FAILS_ONCE;
    job.retry_on = DEFINITION_RETRY_ON_OTHER;
    job.not_node = "n3";
    struct sim *sim = begin(3, &job);
    scenario_until(sim, AT("10:01:20"));
    sim_net_cut_wire(sim, 0, 2); // n1 waits in vain for n3 to confirm the claim
    sim_run(sim, 300);
    sim_net_isolate(sim, 0);
    sim_node_stop(sim->nodes[0]);
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_ptr_equal(await_start(sim, SECONDS(30)), sim->nodes[1]);
    assert_int_equal(sim_check_last_start(sim, "work")->attempt, 2);
    sim_net_heal_all(sim);
    sim_node_continue(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "work"), 2);
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_OK), 1);
    scenario_end(sim);
}

// The restored node asks for the first attempt again, which its runner denies. The two results are ordered by
// their run ids, which change with the due time.
static void denied_duplicate_after_a_restore_does_not_hide_the_pending_retry(void **state)
{
    (void)state;
    for (uint64_t second = 0; second < 8; second++) {
        struct sim_job job = FAILS_ONCE;
        job.anchor_ms += (int64_t)SECONDS(second);
        job.prefer = NULL;
        job.node = "n1";
        job.retry_delay_ms = MINUTES(2);
        struct sim *sim = begin(2, &job);
        struct sim_node *node = sim->nodes[0];
        sim_disk_save(&node->disk);
        scenario_until(sim, AT("10:01:20"));
        sim_net_isolate(sim, 0);
        sim_node_kill(node);
        sim_disk_restore(&node->disk);
        sim_node_start(node);
        sim_run(sim, SECONDS(30));
        assert_int_equal(count_runs(node, LEDGER_DENIED), 1);
        sim_net_heal_all(sim);
        scenario_until(sim, AT("10:04:00"));
        assert_int_equal(scenario_starts(sim, "work"), 2);
        assert_int_equal(count_runs(node, LEDGER_OK), 1);
        scenario_end(sim);
    }
}

// Stops n1 from 10:01:25 to 10:02:05, while the retry waits for its only slot. A node that wakes up holds
// retries back for 5 s, so the next due time gets ahead. The simulator fails a node that spins meanwhile.
static void expect_retry_to_expire_without_a_busy_loop(struct sim_job job)
{
    static const struct resources_item ONE_SLOT = {RESOURCES_SLOTS, 1};
    struct sim *sim = sim_new(1, 2, scenario_time(AT("10:00:00")));
    struct sim_node *node = sim->nodes[0];
    node->capacity = (struct resources){&ONE_SLOT, 1};
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(10));
    job.every_ms = MINUTES(1);
    job.anchor_ms = 0;
    job.prefer = NULL;
    job.node = "n1";
    scenario_define(node, &job);
    scenario_define(node, &(struct sim_job){.name = "hog",
                                            .at_ms = scenario_time(AT("10:01:10")),
                                            .node = "n1",
                                            .work = {"for=62000"}});
    scenario_until(sim, AT("10:01:25"));
    sim_node_stop(node);
    scenario_until(sim, AT("10:02:05"));
    sim_node_continue(node);
    scenario_until(sim, AT("10:02:09"));
    scenario_run_now(node, "work"); // makes the node plan the job's next step again
    scenario_until(sim, AT("10:02:25"));
    assert_int_equal(count_runs(node, LEDGER_FAILED), 3);
    assert_int_equal(scenario_starts(sim, "work"), 3);
    scenario_end(sim);
}

static void wait_limit_of_a_retry_passes_while_its_node_is_stopped(void **state)
{
    (void)state;
    struct sim_job job = FAILS_ONCE;
    job.wait_limit_ms = SECONDS(15);
    expect_retry_to_expire_without_a_busy_loop(job);
}

static void total_limit_of_a_retry_passes_just_after_its_node_continues(void **state)
{
    (void)state;
    struct sim_job job = FAILS_ONCE;
    job.total_limit_ms = SECONDS(67);
    expect_retry_to_expire_without_a_busy_loop(job);
}

// By the clock of n2 the run is hours away, so n2 ignores its records and gives the retry up. The simulator
// fails a node whose `status` goes on passing over the job as idle.
static void idle_job_wakes_up_for_an_attempt_that_its_node_cannot_run(void **state)
{
    (void)state;
    struct sim_job job = FAILS_ONCE;
    job.every_ms = HOURS(24);
    job.anchor_ms = HOURS(21) + MINUTES(2);
    job.retry_on = DEFINITION_RETRY_ON_OTHER;
    struct sim *sim = begin(2, &job);
    sim->check->is_time_unknown = true;
    sim_node_step_clock(sim->nodes[0], HOURS(11));
    scenario_until(sim, AT("10:04:00"));
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_FAILED), 1);
    assert_int_equal(scenario_starts(sim, "work"), 1);
    scenario_end(sim);
}

// n2 loses the job while it waits for binding votes, and is the executor of a manual run when that wait ends.
// It may ask for votes again only for the manual run.
static void former_owner_gives_up_its_run_although_it_is_sent_another(void **state)
{
    (void)state;
    enum { LAST_THREE_NODES = 0x1c, LATENCY_MS = 100 };
    struct sim_job job = {.name = "work",
                          .every_ms = HOURS(1),
                          .anchor_ms = MINUTES(2),
                          .prefer = "n2",
                          .guarantee = DEFINITION_AT_MOST_ONCE,
                          .max_parallel = 2,
                          .work = {"for=100"}};
    struct sim *sim = scenario_begin(1, 5, AT("10:00:00"));
    struct sim_node *successor = sim->nodes[0], *former = sim->nodes[1];
    submit(successor, sim_votes_sign_list(successor, LAST_THREE_NODES, false));
    scenario_until(sim, AT("10:00:50"));
    scenario_define(successor, &job);
    sim->net->min_ms = sim->net->max_ms = LATENCY_MS;
    await_start_request(sim, MINUTES(2));
    sim_run(sim, LATENCY_MS * 5 / 2); // the requests for binding votes are on their way
    // The voters must seem alive, or the wait would end before the takeover does.
    sim_net_block_tcp(sim, 3);
    sim_net_block_tcp(sim, 4);
    job.prefer = "n1";
    scenario_define(successor, &job);
    sim_run(sim, SECONDS(1));
    submit(successor, sim_job_run_on(sim, "work", &former->identity->id));
    sim_run(sim, SECONDS(40));
    assert_int_equal(count_runs(successor, LEDGER_LOST), 1);
    assert_int_equal(scenario_starts(sim, "work"), 0);
    sim_net_heal_all(sim);
    assert_ptr_equal(await_start(sim, MINUTES(1)), former);
    sim_run(sim, SECONDS(30));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_int_equal(count_runs(successor, LEDGER_OK), 1);
    assert_int_equal(count_runs(successor, LEDGER_LOST), 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(executor_that_returns_after_the_rerun_does_not_keep_the_job_busy),
        cmocka_unit_test(retry_that_two_owners_give_to_one_node_starts_once),
        cmocka_unit_test(denied_duplicate_after_a_restore_does_not_hide_the_pending_retry),
        cmocka_unit_test(wait_limit_of_a_retry_passes_while_its_node_is_stopped),
        cmocka_unit_test(total_limit_of_a_retry_passes_just_after_its_node_continues),
        cmocka_unit_test(idle_job_wakes_up_for_an_attempt_that_its_node_cannot_run),
        cmocka_unit_test(former_owner_gives_up_its_run_although_it_is_sent_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
