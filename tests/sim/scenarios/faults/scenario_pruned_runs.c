// scenario_pruned_runs.c - the nodes prune a run at different times, or hold different parts of it. What is
// left must not start again or be listed as open.
#include "tests/sim/scenarios/jobs/missed_work.h"
#include "tests/sim/world/sim_host.h"

#define PRUNE_MS MINUTES(4) // one minute of history, and then a node prunes one job a minute

static const char *const UP[] = {"main/up"};
static const struct definition_trigger AFTER_UP = {.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};

// Defines `work` with one minute of history, and `other` unless that is NULL.
static struct sim *begin_pruning(size_t node_count, struct sim_job work, const struct sim_job *other)
{
    struct sim *sim = scenario_begin(1, node_count, "2026-09-22 10:00:00");
    for (size_t i = 0; i < node_count; i++)
        sim->nodes[i]->disk.prunes = true;
    work.name = "work";
    work.keep_ms = MINUTES(1);
    if (other)
        scenario_define(sim->nodes[0], other);
    scenario_define(sim->nodes[0], &work);
    scenario_until(sim, "2026-09-22 10:00:50");
    return sim;
}

static void reboot_all(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_power_cut(sim->nodes[i]);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
}

// Checks often, because a wrong record would soon be pruned too.
static void end_without_runs(struct sim *sim, size_t start_count)
{
    for (int i = 0; i < 9; i++) {
        sim_run(sim, SECONDS(10));
        assert_string_equal(sim->failure, "");
        assert_int_equal(scenario_starts(sim, "work"), start_count);
        assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).run_count, 0);
    }
    scenario_end(sim);
}

// The upstream task on n3 ends 40 s after the others, and its result outlives the history of `work`.
static void late_task_is_not_claimed_again(void **state)
{
    (void)state;
    struct sim *sim = begin_pruning(3, (struct sim_job){.waits = &AFTER_UP, .spread = DEFINITION_SPREAD_ALL},
                                    &(struct sim_job){.name = "up",
                                                      .waits = &ON_GO,
                                                      .spread = DEFINITION_SPREAD_ALL,
                                                      .work = {"for=40000", "slow-node=3"}});
    emit(sim, "go", HOURS(1));
    sim_run(sim, PRUNE_MS);
    sim_node_power_cut(sim->nodes[2]);
    sim_node_switch_on(sim->nodes[2]);
    end_without_runs(sim, 3);
}

static void tasks_are_kept_until_the_last_node_has_run_its_own(void **state)
{
    (void)state;
    struct sim *sim = begin_pruning(3,
                                    (struct sim_job){.at_ms = scenario_time("2026-09-22 10:01:00"),
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .catch_up_within_ms = HOURS(1)},
                                    &(struct sim_job){.name = "ship", .waits = &AFTER_WORK});
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, PRUNE_MS);
    assert_int_equal(scenario_starts(sim, "ship"), 0);
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "work"), 3);
    assert_int_equal(scenario_starts(sim, "ship"), 1);
    scenario_end(sim);
}

// n3 gets the claim of a scheduled rollout, and returns when that and the next one have been pruned.
static void replica_that_missed_the_end_of_a_rollout_drops_its_claim(void **state)
{
    (void)state;
    const int64_t due_ms[] = {scenario_time("2026-09-22 10:01:00"), scenario_time("2026-09-22 10:02:00")};
    struct sim *sim = begin_pruning(3,
                                    (struct sim_job){.cron = "1,2 10 * * *",
                                                     .due_ms = due_ms,
                                                     .due_count = COUNT_OF(due_ms),
                                                     .parts = {.kind = SPREAD_ROLLING},
                                                     .not_node = "n3",
                                                     .prefer = "n1",
                                                     .work = {"for=10000"}},
                                    NULL);
    scenario_until(sim, "2026-09-22 10:01:15");
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, PRUNE_MS);
    reboot_all(sim); // the others forget what they had yet to send, and report where their history ends
    sim_run(sim, MINUTES(1));
    restart_all(sim); // n3 reads that low-water mark when it starts
    sim_run(sim, MINUTES(1));
    end_without_runs(sim, 4);
}

static void refute_new_attempt(const struct control_reply *reply, void *since_ms)
{
    if (reply->kind == CONTROL_REPLY_EVENT_LOG && reply->is.log_entry.at_ms >= *(int64_t *)since_ms)
        assert_int_not_equal(reason_code(reply->is.log_entry.what), REASON_LOG_RETRY);
    if (reply->kind != CONTROL_REPLY_RUN)
        return;
    assert_int_not_equal(reply->is.run.status, LEDGER_MISSED);
    assert_true(reply->is.run.claimed_ms < *(int64_t *)since_ms);
}

// `runs` may list what a returning node has kept, but no new claim, and nothing as missed. The event log
// shows no new retry.
static void end_without_repeat(struct sim *sim, size_t start_count)
{
    int64_t since_ms = sim_wall_ms(sim);
    for (int i = 0; i < 10; i++) {
        sim_run(sim, SECONDS(3));
        assert_int_equal(scenario_starts(sim, "work"), start_count);
        scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_RUNS, .job = WORK[0]},
                         refute_new_attempt, &since_ms);
        scenario_request(sim->nodes[0],
                         &(struct control_request){.kind = CONTROL_EVENT_LOG, .job = WORK[0], .limit = 100},
                         refute_new_attempt, &since_ms);
    }
    scenario_end(sim);
}

// n3 gets the lost first attempt, and is off during the second.
static void lost_attempt_does_not_revive_the_run_of_a_line(void **state)
{
    (void)state;
    static const struct definition_trigger ON_LINE = {.kind = DEFINITION_STREAM, .command = "subscribe"};
    struct sim *sim =
        begin_pruning(3, (struct sim_job){.waits = &ON_LINE, .node = "n1", .work = {"for=10000"}}, NULL);
    sim_host_print_line(&sim->nodes[0]->runner, "work", bytes_of_text("line"));
    sim_run(sim, SECONDS(5));
    sim_node_shut_down(sim->nodes[0]);
    sim_run(sim, SECONDS(5));
    sim_node_power_cut(sim->nodes[2]);
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, PRUNE_MS);
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).run_count, 0);
    reboot_all(sim);
    end_without_repeat(sim, 2);
}

// A restart makes n1 claim the queued runs of two jobs again, in one record. That stays with the history of
// `other`, and comes back in the next takeover, without the first claim or the result of `work`.
static void second_claim_does_not_revive_its_run(void **state)
{
    (void)state;
    const struct sim_job other = {
        .name = "other", .every_ms = HOURS(240), .node = "n1", .work = {"for=40000"}};
    struct sim *sim =
        begin_pruning(3, (struct sim_job){.waits = &ON_GO, .node = "n1", .work = {"for=40000"}}, &other);
    for (int i = 0; i < 2; i++) {
        emit(sim, "go", MINUTES(1));
        scenario_run_now(sim->nodes[0], "other");
        sim_run(sim, SECONDS(10));
        assert_string_equal(sim->failure, "");
    }
    sim_node_kill_network(sim->nodes[0]);
    sim_run(sim, MINUTES(1) + PRUNE_MS);
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).run_count, 0);
    reboot_all(sim);
    end_without_repeat(sim, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(late_task_is_not_claimed_again),
        cmocka_unit_test(tasks_are_kept_until_the_last_node_has_run_its_own),
        cmocka_unit_test(replica_that_missed_the_end_of_a_rollout_drops_its_claim),
        cmocka_unit_test(lost_attempt_does_not_revive_the_run_of_a_line),
        cmocka_unit_test(second_claim_does_not_revive_its_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
