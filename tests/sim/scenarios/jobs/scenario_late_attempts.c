// scenario_late_attempts.c - a retry, a catch-up run or a late task meets what has happened since its run was
// due: a later run, an edit, or the expiry of its event.
#include "tests/sim/scenarios/jobs/staged_runs.h"
#include "tests/sim/world/sim_host.h"

static const struct sim_work FAILURE = {.for_ms = 100, .exit_code = 1};

// Asserts that the last of `count` commands was a retry, which began after the second had succeeded.
static void assert_retry_has_waited(const struct sim *sim, size_t count)
{
    const struct sim_start *starts = sim->check->starts;
    assert_int_equal(scenario_starts(sim, "work"), count);
    assert_int_equal(starts[1].status, LEDGER_OK);
    assert_int_equal(starts[count - 1].attempt, 2);
    assert_int_equal(starts[count - 1].status, LEDGER_OK);
    assert_true(starts[count - 1].started_ms >= starts[1].ended_ms);
}

// Two later runs reach the limit during the retry delay. With a limit of one, they would wait for the retry.
static void retry_for_a_file_waits_despite_busy_skip(void **state)
{
    (void)state;
    struct sim *sim = staged_begin(1);
    staged_define(sim, (struct sim_job){.name = "work",
                                        .waits = &ON_FILE,
                                        .node = "n1",
                                        .work = {"for=20000"},
                                        .busy = DEFINITION_BUSY_SKIP,
                                        .max_parallel = 2,
                                        .retry_times = 1,
                                        .retry_delay_ms = SECONDS(15)});
    staged_next_command(sim->nodes[0], FAILURE);
    for (uint8_t i = 1; i <= 3; i++) {
        sim_host_offer_files(&sim->nodes[0]->runner, "work", &(struct hash){{i}}, FRAME_BATCH_WAITING);
        sim_run(sim, SECONDS(5));
    }
    sim_run(sim, MINUTES(1));
    assert_retry_has_waited(sim, 4);
    scenario_end(sim);
}

// The run of 10:01 fails. Its retry is due at 10:02:10, amid the run of 10:02.
static struct sim *retry_during_the_next_run(enum definition_busy busy)
{
    struct sim *sim = staged_begin(1);
    staged_define_minutely(
        sim, 2,
        (struct sim_job){
            .work = {"for=20000"}, .busy = busy, .retry_times = 1, .retry_delay_ms = SECONDS(70)});
    staged_next_command(sim->nodes[0], FAILURE);
    scenario_until(sim, "2026-09-22 10:02:55");
    return sim;
}

static void retry_of_a_due_time_gives_way_with_busy_skip(void **state)
{
    (void)state;
    struct sim *sim = retry_during_the_next_run(DEFINITION_BUSY_SKIP);
    const struct staged_history history = staged_history(sim->nodes[0], "work");
    assert_int_equal(scenario_starts(sim, "work"), 2);
    assert_int_equal(history.runs[0].status, LEDGER_OK);
    assert_int_equal(history.runs[1].status, LEDGER_FAILED);
    scenario_end(sim);
}

static void retry_does_not_replace_a_later_due_time(void **state)
{
    (void)state;
    struct sim *sim = retry_during_the_next_run(DEFINITION_BUSY_REPLACE);
    assert_retry_has_waited(sim, 3);
    scenario_end(sim);
}

// The agent is back just in time for 10:03, and also claims 10:01 and 10:02.
static void catch_up_does_not_replace_the_newest_due_time(void **state)
{
    (void)state;
    struct sim *sim = staged_begin(1);
    staged_define_minutely(sim, 3,
                           (struct sim_job){.work = {"for=5000"},
                                            .busy = DEFINITION_BUSY_REPLACE,
                                            .catch_up = DEFINITION_CATCH_UP_ALL});
    sim_node_kill(sim->nodes[0]);
    scenario_until(sim, "2026-09-22 10:03:00");
    sim_node_start(sim->nodes[0]);
    sim_run(sim, SECONDS(40));
    const struct staged_history history = staged_history(sim->nodes[0], "work");
    assert_int_equal(history.count, 3);
    assert_int_equal(history.runs[0].status, LEDGER_OK);
    scenario_end(sim);
}

// Only n2 can tell that its run was lost. When it returns, a newer file replaces the waiting rerun.
static void pinned_run_ends_as_lost_only_when_its_node_returns(void **state)
{
    (void)state;
    struct sim *sim = staged_begin(3);
    struct sim_node *node = sim->nodes[1];
    staged_define(sim, (struct sim_job){.name = "work",
                                        .waits = &ON_FILE,
                                        .node = "n2",
                                        .work = {"for=10000"},
                                        .busy = DEFINITION_BUSY_REPLACE,
                                        .retry_times = 1,
                                        .retry_delay_ms = SECONDS(20)});
    sim_host_offer_files(&node->runner, "work", &(struct hash){{1}}, FRAME_BATCH_WAITING);
    sim_run(sim, SECONDS(5));
    sim_node_power_cut(node);
    sim_run(sim, MINUTES(2));
    struct staged_history history = staged_history(sim->nodes[0], "work");
    assert_int_equal(history.count, 1);
    assert_int_equal(history.runs[0].status, LEDGER_OPEN);
    sim_node_switch_on(node);
    sim_run(sim, SECONDS(5));
    sim_host_offer_files(&node->runner, "work", &(struct hash){{1}}, FRAME_BATCH_STARTED);
    sim_host_offer_files(&node->runner, "work", &(struct hash){{2}}, FRAME_BATCH_WAITING);
    sim_run(sim, MINUTES(1));
    history = staged_history(sim->nodes[0], "work");
    assert_int_equal(scenario_starts(sim, "work"), 2);
    assert_int_equal(history.runs[0].status, LEDGER_OK);
    assert_int_equal(history.runs[1].status, LEDGER_LOST);
    scenario_end(sim);
}

static void find_unusable_version(const struct control_reply *reply, void *is_found)
{
    *(bool *)is_found |= reply->kind == CONTROL_REPLY_EVENT_LOG &&
                         reason_find(reply->is.log_entry.what, REASON_VERSION_UNUSABLE);
}

// The files of a failed command get no new run, so the edit must not pass for a harmless change of schedule.
static void retry_for_a_file_is_missed_after_an_edit_of_the_path(void **state)
{
    (void)state;
    struct sim *sim = staged_begin(1);
    struct definition_trigger trigger = ON_FILE;
    const struct sim_job job = {.name = "work",
                                .waits = &trigger,
                                .node = "n1",
                                .work = {"fails=1"},
                                .retry_times = 1,
                                .retry_delay_ms = SECONDS(15)};
    staged_define(sim, job);
    sim_host_offer_files(&sim->nodes[0]->runner, "work", &(struct hash){{1}}, FRAME_BATCH_WAITING);
    sim_run(sim, SECONDS(5));
    trigger.path = "/inbox";
    staged_define(sim, job);
    sim_run(sim, SECONDS(30));
    const struct staged_history history = staged_history(sim->nodes[0], "work");
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_int_equal(history.runs[0].status, LEDGER_FAILED);
    assert_named(sim, true);
    bool is_explained = false;
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_WHY, .job = WORK[0]},
                     find_unusable_version, &is_explained);
    assert_true(is_explained);
    scenario_end(sim);
}

// The event expires during the second task, at 20 s. n3 returns at 33 s, and its turn comes at 60 s.
static void node_that_is_back_for_its_turn_runs_after_the_event_has_expired(void **state)
{
    (void)state;
    struct sim *sim = staged_begin(3);
    staged_define(sim, (struct sim_job){.name = "work",
                                        .waits = &ON_GO,
                                        .work = {"for=60000", "slow-node=2"},
                                        .parts = {.kind = SPREAD_ROLLING, .batch_count = 1}});
    sim_node_kill(sim->nodes[2]);
    sim_run(sim, SECONDS(15));
    emit(sim, "go", SECONDS(20));
    assert_int_equal(scenario_starts(sim, "work"), 2);
    bring_back_after(sim, SECONDS(30));
    assert_int_equal(sim->nodes[2]->started_count, 1);
    assert_int_equal(staged_history(sim->nodes[0], "work").runs[0].status, LEDGER_OK);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(retry_for_a_file_waits_despite_busy_skip),
        cmocka_unit_test(retry_of_a_due_time_gives_way_with_busy_skip),
        cmocka_unit_test(retry_does_not_replace_a_later_due_time),
        cmocka_unit_test(catch_up_does_not_replace_the_newest_due_time),
        cmocka_unit_test(pinned_run_ends_as_lost_only_when_its_node_returns),
        cmocka_unit_test(retry_for_a_file_is_missed_after_an_edit_of_the_path),
        cmocka_unit_test(node_that_is_back_for_its_turn_runs_after_the_event_has_expired),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
