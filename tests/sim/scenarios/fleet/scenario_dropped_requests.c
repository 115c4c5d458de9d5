// scenario_dropped_requests.c - what `status` says about dropped requests, and about jobs that run nowhere.
#include "node/core/jobs/job/lost_requests.h"
#include "tests/sim/scenarios/jobs/missed_work.h"

static const struct sim_job ONCE = {
    .name = "work", .waits = &ON_GO, .work = {"for=10000"}, .on_lost = DEFINITION_ON_LOST_REPORT};

static void read_count(const struct control_reply *reply, void *count)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        if (reason_code(reply->is.status.findings[i].text) == REASON_FINDING_REQUESTS_DROPPED)
            *(int64_t *)count = reason_number(reply->is.status.findings[i].text, "count");
}

static void assert_dropped(struct sim *sim, int64_t expected)
{
    for (size_t i = 0; i < sim->node_count; i++) {
        int64_t count = 0;
        scenario_request(sim->nodes[i], &(struct control_request){.kind = CONTROL_STATUS}, read_count,
                         &count);
        assert_int_equal(count, expected);
    }
    assert_named(sim, expected > 0);
}

static void read_lost_root(const struct control_reply *reply, void *root)
{
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_LOST)
        *(struct ledger_root *)root = reply->is.run.root;
}

static void put(struct sim *sim, struct sim_record record)
{
    assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(20));
}

// Emits an event, and returns the node that runs it.
static struct sim_node *start_run(struct sim *sim)
{
    emit(sim, "go", MINUTES(5));
    return sim->nodes[sim->check->starts[sim->check->start_count - 1].node];
}

static void lose_one_then_succeed(struct sim *sim)
{
    struct sim_node *node = start_run(sim);
    sim_node_power_cut(node);
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(node);
    sim_run(sim, MINUTES(2));
    put(sim, sim_job_emit(sim, "go", MINUTES(1)));
}

static void lost_request_is_reported_until_it_is_retried_or_dismissed(void **state)
{
    (void)state;
    struct sim *sim = begin(5, &ONCE);
    struct ledger_root root = {0};
    lose_one_then_succeed(sim);
    lose_one_then_succeed(sim);
    assert_dropped(sim, 2);
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_RUNS, .job = WORK[0]},
                     read_lost_root, &root);
    put(sim, sim_job_retry(sim, "work", &root));
    assert_dropped(sim, 1);
    restart_all(sim);
    assert_dropped(sim, 1);
    start_run(sim);
    put(sim, sim_job_dismiss(sim, "work"));
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_OK);
    restart_all(sim);
    assert_dropped(sim, 0);
    lose_one_then_succeed(sim);
    assert_dropped(sim, 1);
    put(sim, sim_job_cancel(sim, "work"));
    assert_dropped(sim, 0);
    scenario_end(sim);
}

static void report_outlasts_the_history_and_has_a_bound(void **state)
{
    (void)state;
    const struct sim_job job = {.name = "work", .waits = &ON_GO, .node = "n3", .keep_runs = 1};
    struct sim *sim = begin_without_n3(3, &job);
    for (int i = 0; i < LOST_COUNT_MAX + 3; i++)
        emit(sim, "go", MINUTES(1));
    bring_back_after(sim, MINUTES(10));
    put(sim, sim_job_emit(sim, "go", MINUTES(1)));
    sim_node_kill(sim->nodes[2]);
    bring_back_after_hours(sim, 72);
    sim_run(sim, MINUTES(15));
    restart_all(sim);
    assert_dropped(sim, LOST_COUNT_MAX + 1);
    scenario_delete(sim->nodes[0], "work");
    scenario_define(sim->nodes[0], &job);
    restart_all(sim);
    assert_dropped(sim, 0);
    scenario_end(sim);
}

static void request_that_ran_behind_a_partition_is_not_dropped(void **state)
{
    (void)state;
    struct sim *sim = begin(3, &ONCE);
    const unsigned executor = 1U << start_run(sim)->index;
    scenario_partition(sim, executor, 7 & ~executor);
    sim_run(sim, MINUTES(2));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(5));
    assert_dropped(sim, 0);
    scenario_end(sim);
}

// The fleet learns of the first run only after the second has succeeded.
static void lost_run_that_a_later_one_replaces_is_no_problem(void **state)
{
    (void)state;
    struct sim *sim =
        begin(3, &(struct sim_job){
                     .name = "work", .waits = &ON_GO, .work = {"for=5000"}, .busy = DEFINITION_BUSY_REPLACE});
    sim_run(sim, MINUTES(1));
    struct sim_node *node = scenario_owner(sim, "work");
    sim_net_isolate(sim, node->index);
    assert_int_equal(sim_client_put(sim, node, sim_job_emit(sim, "go", HOURS(1))), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(2));
    sim_node_power_cut(node);
    assert_int_equal(sim_client_put(sim, scenario_other(sim, node), sim_job_emit(sim, "go", HOURS(1))),
                     SIM_PUT_ADDED);
    sim_run(sim, MINUTES(1));
    sim_net_heal_all(sim);
    sim_node_switch_on(node);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "work"), 2);
    assert_dropped(sim, 0);
    scenario_end(sim);
}

static void job_for_all_nodes_is_reported_while_it_matches_none(void **state)
{
    (void)state;
    static const struct label TILL = {"role", "till"};
    struct sim_job job = EVERYWHERE;
    job.where = (struct labels){&TILL, 1};
    struct sim *sim = begin(3, &job);
    assert_named(sim, true);
    scenario_relabel(sim->nodes[0], sim->nodes[2], false, TILL);
    sim_run(sim, SECONDS(10));
    assert_named(sim, false);
    scenario_end(sim);
}

// The tasks that the rollout has finished do not pass for a late start of the whole run.
static void report_outlasts_a_change_of_the_spread(void **state)
{
    (void)state;
    struct sim_job job = {.name = "work", .waits = &ON_GO, .parts.kind = SPREAD_ROLLING};
    struct sim *sim = begin_without_n3(3, &job);
    emit(sim, "go", SECONDS(20));
    sim_run(sim, MINUTES(1));
    emit(sim, "go", HOURS(1)); // supersedes the first run, and succeeds once n3 is back
    bring_back_after(sim, SECONDS(10));
    assert_dropped(sim, 1);
    scenario_define(sim->nodes[0], &EVERYWHERE);
    restart_all(sim);
    assert_dropped(sim, 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lost_request_is_reported_until_it_is_retried_or_dismissed),
        cmocka_unit_test(report_outlasts_the_history_and_has_a_bound),
        cmocka_unit_test(request_that_ran_behind_a_partition_is_not_dropped),
        cmocka_unit_test(lost_run_that_a_later_one_replaces_is_no_problem),
        cmocka_unit_test(job_for_all_nodes_is_reported_while_it_matches_none),
        cmocka_unit_test(report_outlasts_a_change_of_the_spread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
