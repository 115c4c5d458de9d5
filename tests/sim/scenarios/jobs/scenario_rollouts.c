// scenario_rollouts.c - a rollout keeps one version, watches its finished nodes and waits for offline ones.
#include "tests/sim/world/scenario.h"

#include "proto/reason/reason.h"
#include "tests/sim/world/sim_malicious.h"

static const struct spread CAREFUL = {.kind = SPREAD_ROLLING, .canary_count = 1, .wait_ms = 60000};
static const struct definition_trigger ON_DEPLOY = {.kind = DEFINITION_EVENT, .name = "main/deploy"};

// Starts a fleet with the job, which is due at 10:01 unless it has its own trigger.
static struct sim *begin(size_t node_count, struct sim_job job)
{
    struct sim *sim = scenario_begin(5, node_count, "2026-09-22 10:00:00");
    job.name = "work";
    job.at_ms = job.every_ms || job.waits ? 0 : scenario_time("2026-09-22 10:01:00");
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    return sim;
}

static void set_command(struct sim *sim, const char *work)
{
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    job.work[0] = work;
    scenario_define(scenario_other(sim, NULL), &job);
}

static void emit(struct sim *sim, uint64_t expires_ms)
{
    assert_int_equal(sim_client_put(sim, scenario_other(sim, NULL), sim_job_emit(sim, "deploy", expires_ms)),
                     SIM_PUT_ADDED);
}

static size_t starts_on(const struct sim *sim, size_t node)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        count += sim->check->starts[i].node == node;
    return count;
}

// Asserts that the starts from number `first` on used one version of the job.
static void assert_one_version(const struct sim *sim, size_t first)
{
    for (size_t i = first; i < sim->check->start_count; i++)
        assert_true(hash_equal(&sim->check->starts[i].definition, &sim->check->starts[first].definition));
}

struct report { // the newest run
    enum ledger_status status;
    struct reason reason;
    size_t count;
};

static void collect_reply(const struct control_reply *reply, void *context)
{
    struct report *report = context;
    if (reply->kind != CONTROL_REPLY_RUN || reply->is.run.is_task || report->count++)
        return;
    report->status = reply->is.run.status;
    reason_append(&report->reason, reply->is.run.reason);
}

static void assert_run(struct sim *sim, enum ledger_status status, enum reason_code code)
{
    struct report report = {0};
    scenario_request(scenario_other(sim, NULL),
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/work"}, collect_reply,
                     &report);
    if (!reason_find(report.reason.packed, code))
        fail_msg("unexpected reason: %s", reason_text(report.reason.packed).text);
    assert_int_equal(report.status, status);
}

static void edit_during_the_canary_changes_no_later_task(void **state)
{
    (void)state;
    for (int restarts = 0; restarts < 2; restarts++) {
        struct sim *sim = begin(3, (struct sim_job){.parts = CAREFUL, .work = {"for=10000"}});
        scenario_until(sim, "2026-09-22 10:01:05");
        set_command(sim, "exit=1");
        sim_run(sim, SECONDS(10));
        if (restarts)
            sim_node_kill_network(scenario_owner(sim, "work"));
        sim_run(sim, MINUTES(4));
        assert_int_equal(scenario_starts(sim, "work"), 3);
        assert_one_version(sim, 0);
        assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
        scenario_end(sim);
    }
}

static void resume_after_a_failed_canary_uses_the_fixed_command(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = CAREFUL, .work = {"exit=1"}});
    scenario_until(sim, "2026-09-22 10:01:10");
    set_command(sim, "for=10000");
    scenario_resume(sim->nodes[0], "work");
    sim_run(sim, SECONDS(20));
    set_command(sim, "exit=2");
    sim_node_kill_network(scenario_owner(sim, "work"));
    sim_run(sim, MINUTES(4));
    assert_int_equal(scenario_starts(sim, "work"), 4);
    assert_one_version(sim, 1);
    assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
    scenario_end(sim);
}

static void death_of_a_finished_node_stops_the_rollout_until_it_is_resumed(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        const size_t dead = i % 2;
        struct spread parts = CAREFUL;
        parts.failed_percent = dead ? 0 : 50; // no share of failures excuses the canary
        struct sim *sim = begin(4, (struct sim_job){.parts = parts});
        scenario_until(sim, "2026-09-22 10:01:10");
        sim_run(sim, MINUTES(dead));
        (i < 2 ? sim_node_power_cut : sim_node_shut_down)(sim->nodes[dead]);
        sim_run(sim, MINUTES(5));
        assert_int_equal(scenario_starts(sim, "work"), dead + 1);
        assert_run(sim, LEDGER_FAILED, REASON_ROLLOUT_NODE_DIED);
        scenario_resume(sim->nodes[3], "work");
        sim_run(sim, MINUTES(5));
        assert_int_equal(scenario_starts(sim, "work"), 4);
        assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
        scenario_end(sim);
    }
}

// The canary falls silent during or after its task. In the last two rounds, the owner restarts meanwhile.
static void silent_node_holds_the_rollout_until_it_reports_success(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct sim *sim = begin(4, (struct sim_job){.parts = CAREFUL, .prefer = "n4", .work = {"for=20000"}});
        scenario_until(sim, i % 2 ? "2026-09-22 10:01:30" : "2026-09-22 10:01:05");
        sim_node_sleep(sim->nodes[0]);
        sim_run(sim, MINUTES(3));
        if (i >= 2)
            sim_node_kill_network(sim->nodes[3]);
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "work"), 1);
        assert_run(sim, LEDGER_FAILED, REASON_ROLLOUT_NODE_DIED);
        sim_node_wake(sim->nodes[0]);
        sim_run(sim, MINUTES(7));
        for (size_t k = 0; k < 4; k++)
            assert_int_equal(starts_on(sim, k), 1);
        assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
        scenario_end(sim);
    }
}

static void reboot_within_the_wait_does_not_stop_the_rollout(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = CAREFUL});
    scenario_until(sim, "2026-09-22 10:01:05");
    sim_node_shut_down(sim->nodes[0]);
    sim_run(sim, SECONDS(30));
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(4));
    assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
    scenario_end(sim);
}

static void node_that_returns_gets_the_version_that_the_others_ran(void **state)
{
    (void)state;
    for (size_t i = 0; i < 9; i++) {
        const size_t away = i % 3, cause = i / 3;
        struct sim *sim = begin(3, (struct sim_job){.parts = CAREFUL, .waits = cause ? &ON_DEPLOY : NULL});
        (away ? sim_node_power_cut : sim_node_shut_down)(sim->nodes[away]);
        sim_run(sim, SECONDS(20));
        set_command(sim, "for=1000"); // the offline node never sees this version as the current one
        if (cause == 1)
            emit(sim, HOURS(1));
        if (cause == 2)
            scenario_run_now(scenario_other(sim, NULL), "work");
        sim_run(sim, MINUTES(5));
        assert_run(sim, LEDGER_MISSED, REASON_ROLLOUT_AWAITS_NODES);
        set_command(sim, "exit=1");
        sim_node_kill_network(scenario_owner(sim, "work"));
        sim_run(sim, MINUTES(2));
        sim_node_switch_on(sim->nodes[away]);
        sim_run(sim, MINUTES(2));
        for (size_t k = 0; k < 3; k++)
            assert_int_equal(starts_on(sim, k), 1);
        assert_one_version(sim, 0);
        assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
        scenario_end(sim);
    }
}

// The last node is still taken for online when its batch is due, and its link looks intact.
static void node_that_falls_asleep_just_before_its_batch_runs_its_task_later(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        struct sim *sim =
            begin(4, (struct sim_job){.parts = {.kind = SPREAD_ROLLING, .batch_count = i % 2 ? 4 : 1}});
        struct sim_node *owner = scenario_owner(sim, "work"),
                        *sleeper = sim->nodes[owner->index == 3 ? 2 : 3];
        scenario_until(sim, "2026-09-22 10:00:59");
        sim_run(sim, 900);
        (i < 2 ? sim_node_sleep : sim_node_power_cut)(sleeper);
        sim_run(sim, SECONDS(1));
        if (i >= 2)
            sim_node_kill_network(owner);
        sim_run(sim, MINUTES(1));
        assert_run(sim, LEDGER_MISSED, REASON_ROLLOUT_AWAITS_NODES);
        (i < 2 ? sim_node_wake : sim_node_switch_on)(sleeper);
        sim_run(sim, MINUTES(2));
        for (size_t k = 0; k < 4; k++)
            assert_int_equal(starts_on(sim, k), 1);
        assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
        scenario_end(sim);
    }
}

// The event outlives the day for which finished runs normally stay in memory.
static void event_reaches_a_node_after_days_and_the_others_once(void **state)
{
    (void)state;
    const struct sim_job jobs[] = {{.waits = &ON_DEPLOY, .parts = CAREFUL},
                                   {.waits = &ON_DEPLOY, .spread = DEFINITION_SPREAD_ALL}};
    for (size_t i = 0; i < COUNT_OF(jobs); i++) {
        struct sim *sim = begin(3, jobs[i]);
        sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, SECONDS(20));
        emit(sim, LIMIT_EVENT_MS_MAX);
        sim_run(sim, MINUTES(5));
        for (size_t k = 0; k < 2; k++)
            sim_node_shut_down(sim->nodes[k]);
        sim_run(sim, HOURS(24 * 29));
        for (size_t k = 0; k < 2; k++)
            sim_node_switch_on(sim->nodes[k]);
        sim_run(sim, MINUTES(5));
        sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, MINUTES(3));
        for (size_t k = 0; k < 3; k++)
            assert_int_equal(starts_on(sim, k), 1);
        if (jobs[i].parts.kind)
            assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
        scenario_end(sim);
    }
}

static void long_lived_events_fire_once_although_newer_runs_fill_the_memory(void **state)
{
    (void)state;
    struct sim *sim = begin(1, (struct sim_job){.waits = &ON_DEPLOY});
    for (size_t i = 0; i < 160; i++) {
        if (i < 10)
            emit(sim, LIMIT_EVENT_MS_MAX);
        else
            scenario_run_now(sim->nodes[0], "work");
        sim_run(sim, SECONDS(1));
    }
    sim_node_sleep(sim->nodes[0]);
    sim_run(sim, HOURS(48));
    sim_node_wake(sim->nodes[0]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(sim->check->asked_count, 160);
    scenario_end(sim);
}

static void wait_for_a_node_ends_with_the_event_a_cancellation_or_a_later_rollout(void **state)
{
    (void)state;
    for (int end = 0; end < 3; end++) {
        struct sim *sim = begin(3, (struct sim_job){.parts = CAREFUL, .waits = &ON_DEPLOY});
        sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, SECONDS(20));
        emit(sim, end ? HOURS(1) : MINUTES(6));
        sim_run(sim, MINUTES(4));
        if (end == 1)
            scenario_cancel(sim->nodes[0], "work");
        if (end == 2)
            emit(sim, HOURS(1));
        sim_run(sim, MINUTES(4));
        if (end < 2)
            assert_run(sim, end ? LEDGER_CANCELLED : LEDGER_MISSED,
                       end ? REASON_FANOUT_CANCELLED : REASON_FANOUT_TOO_LONG);
        sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, MINUTES(3));
        assert_int_equal(starts_on(sim, 2), end == 2);
        if (end == 2)
            assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
        scenario_end(sim);
    }
}

static void pause_holds_back_the_task_of_a_returning_node(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = CAREFUL});
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, MINUTES(5));
    (void)scenario_pause(sim->nodes[0], "work");
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(starts_on(sim, 2), 0);
    scenario_resume(sim->nodes[0], "work");
    sim_run(sim, MINUTES(1));
    assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
    scenario_end(sim);
}

static void blackout_holds_back_the_task_of_a_returning_node(void **state)
{
    (void)state;
    for (int by_event = 0; by_event < 2; by_event++) {
        struct sim *sim = begin(3, (struct sim_job){.parts = CAREFUL,
                                                    .waits = by_event ? &ON_DEPLOY : NULL,
                                                    .blackout_minute = 10,
                                                    .blackout_ms = MINUTES(10)});
        sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, SECONDS(20));
        if (by_event)
            emit(sim, HOURS(1));
        scenario_until(sim, "2026-09-22 10:12:00");
        sim_node_switch_on(sim->nodes[2]);
        scenario_until(sim, "2026-09-22 10:19:55");
        assert_int_equal(starts_on(sim, 2), 0);
        sim_run(sim, MINUTES(1));
        assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
        scenario_end(sim);
    }
}

static void nodes_that_may_sleep_come_last_and_stop_a_rollout_only_as_canaries(void **state)
{
    (void)state;
    for (size_t sleeper_count = 2; sleeper_count <= 3; sleeper_count++) {
        struct sim *sim = begin(3, (struct sim_job){.parts = CAREFUL});
        for (size_t i = 0; i < sleeper_count; i++)
            scenario_allow_sleep(sim->nodes[i]);
        scenario_until(sim, sleeper_count == 3 ? "2026-09-22 10:01:10" : "2026-09-22 10:02:10");
        assert_int_equal(starts_on(sim, 0), 1);
        assert_int_equal(starts_on(sim, 1), 0);
        sim_node_power_cut(sim->nodes[0]);
        sim_run(sim, MINUTES(4));
        if (sleeper_count == 3)
            assert_run(sim, LEDGER_FAILED, REASON_ROLLOUT_NODE_DIED);
        else
            assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
        scenario_end(sim);
    }
}

static const struct label WEB = {"role", "web"}, MISTYPED = {"role", "wbe"};

// Returns a fleet of three, whose rollout has passed its canary.
static struct sim *begin_labelled(void)
{
    struct sim *sim = begin(3, (struct sim_job){.parts = CAREFUL, .where = {.items = &WEB, .count = 1}});
    for (size_t i = 0; i < 3; i++)
        scenario_relabel(sim->nodes[0], sim->nodes[i], false, WEB);
    scenario_until(sim, "2026-09-22 10:01:10");
    assert_int_equal(sim->check->start_count, 1);
    return sim;
}

static void node_that_is_removed_before_its_turn_has_missed_the_rollout(void **state)
{
    (void)state;
    enum { BY_EDIT, BY_LABEL, BY_EXPULSION, WAY_COUNT };
    for (int way = 0; way < WAY_COUNT; way++) {
        struct sim *sim = begin_labelled();
        struct sim_job job = sim_jobs_find(sim, "work")->job;
        job.not_node = "n3";
        if (way == BY_EDIT)
            scenario_define(sim->nodes[0], &job);
        else if (way == BY_LABEL)
            scenario_relabel(sim->nodes[0], sim->nodes[2], false, MISTYPED);
        else
            scenario_expel(sim->nodes[0], sim->nodes[1]); // n3 owns the job
        for (size_t i = 0; way == BY_LABEL && i < 2; i++) // the new owner reads the claims from disk
            sim_node_kill_network(sim->nodes[i]);
        sim_run(sim, MINUTES(3));
        assert_int_equal(sim->check->start_count, 2);
        assert_run(sim, LEDGER_MISSED, REASON_ROLLOUT_NODES_REMOVED);
        scenario_end(sim);
    }
}

static void run_that_waited_during_the_removal_needs_only_the_other_nodes(void **state)
{
    (void)state;
    struct sim *sim = begin_labelled();
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    scenario_run_now(sim->nodes[0], "work");
    sim_run(sim, SECONDS(5));
    job.not_node = "n3";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(5));
    assert_int_equal(sim->check->start_count, 4);
    assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
    scenario_end(sim);
}

// The forger can stop the rollout, but cannot have the owner sign hundreds of claims.
static void forged_numbered_task_turns_no_rollout_into_shards(void **state)
{
    (void)state;
    struct sim *sim = begin_labelled();
    struct ledger_result result = {
        .occurrence = sim_malicious_due(sim->nodes[0], "main/work", scenario_time("2026-09-22 10:01:00")),
        .status = LEDGER_OK};
    result.occurrence.target = spread_target((struct spread_task){1, 200});
    sim_malicious_result(sim->nodes[0], sim->nodes[2], &result);
    sim_run(sim, MINUTES(3));
    struct sim_answer *answer = sim_client_request(
        sim, sim->nodes[2], &(struct control_request){.kind = CONTROL_RUNS, .job = "main/work"});
    assert_in_range(answer->count, 2, 6); // rows of the run and its tasks, and the end
    sim_answer_free(answer);
    scenario_end(sim);
}

static void node_whose_label_is_corrected_in_time_keeps_its_turn(void **state)
{
    (void)state;
    struct sim *sim = begin_labelled();
    scenario_relabel(sim->nodes[0], sim->nodes[2], false, MISTYPED);
    sim_run(sim, SECONDS(10));
    scenario_relabel(sim->nodes[0], sim->nodes[2], false, WEB);
    sim_run(sim, MINUTES(3));
    assert_int_equal(starts_on(sim, 2), 1);
    assert_run(sim, LEDGER_OK, REASON_TASKS_OK);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(edit_during_the_canary_changes_no_later_task),
        cmocka_unit_test(resume_after_a_failed_canary_uses_the_fixed_command),
        cmocka_unit_test(death_of_a_finished_node_stops_the_rollout_until_it_is_resumed),
        cmocka_unit_test(silent_node_holds_the_rollout_until_it_reports_success),
        cmocka_unit_test(reboot_within_the_wait_does_not_stop_the_rollout),
        cmocka_unit_test(node_that_returns_gets_the_version_that_the_others_ran),
        cmocka_unit_test(node_that_falls_asleep_just_before_its_batch_runs_its_task_later),
        cmocka_unit_test(event_reaches_a_node_after_days_and_the_others_once),
        cmocka_unit_test(long_lived_events_fire_once_although_newer_runs_fill_the_memory),
        cmocka_unit_test(wait_for_a_node_ends_with_the_event_a_cancellation_or_a_later_rollout),
        cmocka_unit_test(pause_holds_back_the_task_of_a_returning_node),
        cmocka_unit_test(blackout_holds_back_the_task_of_a_returning_node),
        cmocka_unit_test(nodes_that_may_sleep_come_last_and_stop_a_rollout_only_as_canaries),
        cmocka_unit_test(node_that_is_removed_before_its_turn_has_missed_the_rollout),
        cmocka_unit_test(run_that_waited_during_the_removal_needs_only_the_other_nodes),
        cmocka_unit_test(forged_numbered_task_turns_no_rollout_into_shards),
        cmocka_unit_test(node_whose_label_is_corrected_in_time_keeps_its_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
