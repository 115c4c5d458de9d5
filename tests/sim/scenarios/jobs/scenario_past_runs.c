// scenario_past_runs.c - a run that an offline node has missed stays so, whatever happens to the node or the
// job.
#include "tests/sim/scenarios/jobs/missed_work.h"

static const struct label EDGE = {"edge", "yes"};

static struct sim *begin_labelled(struct sim_job job)
{
    job.where = (struct labels){.items = &EDGE, .count = 1};
    struct sim *sim = begin_without_n3(3, &job);
    for (size_t i = 0; i < 3; i++)
        scenario_relabel(sim->nodes[0], sim->nodes[i], false, EDGE);
    sim_run(sim, SECONDS(5));
    return sim;
}

static void relabel_n3(struct sim *sim)
{
    scenario_relabel(sim->nodes[0], sim->nodes[2], false, (struct label){"edge", "no"});
    sim_run(sim, SECONDS(20));
}

static void frequent_job_keeps_a_relabelled_node(void **state)
{
    (void)state;
    struct sim *sim = begin_labelled((struct sim_job){.name = "work",
                                                      .every_ms = SECONDS(2),
                                                      .spread = DEFINITION_SPREAD_ALL,
                                                      .not_before_ms = scenario_time("2026-09-22 10:01:00"),
                                                      .not_after_ms = scenario_time("2026-09-22 10:01:09")});
    sim_run(sim, MINUTES(1));
    relabel_n3(sim);
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_MISSED);
    scenario_end(sim);
}

// Counts the runs of `work` with this status in a listing.
static size_t count_runs(struct sim *sim, enum ledger_status status, bool is_failed_only)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = WORK[0], .limit = 100, .failed = is_failed_only};
    struct sim_answer *answer = sim_client_request(sim, sim->nodes[0], &request);
    size_t count = 0;
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply = {0};
        sim_answer_get(answer, i, &arena, &reply);
        count += reply.kind == CONTROL_REPLY_RUN && !reply.is.run.is_task && reply.is.run.status == status;
    }
    sim_answer_free(answer);
    return count;
}

static void frequent_runs_stay_missed_without_the_spread(void **state)
{
    (void)state;
    struct sim_job job = {.name = "work",
                          .every_ms = SECONDS(2),
                          .spread = DEFINITION_SPREAD_ALL,
                          .not_before_ms = scenario_time("2026-09-22 10:01:03"),
                          .not_after_ms = scenario_time("2026-09-22 10:01:43")};
    struct sim *sim = begin(3, &job);
    sim_run(sim, (uint64_t)(job.not_before_ms - sim_node_wall_ms(sim->nodes[0])) + SECONDS(4));
    sim_node_kill(sim->nodes[2]); // inside its first block
    sim_run(sim, MINUTES(1));
    job.spread = DEFINITION_SPREAD_ONE;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(20));
    assert_in_range(count_runs(sim, LEDGER_OK, false), 0, 2);
    assert_in_range(count_runs(sim, LEDGER_MISSED, false), 17, 20);
    assert_in_range(count_runs(sim, LEDGER_MISSED, true), 17, 20);
    scenario_end(sim);
}

static void catch_up_of_one_node_keeps_the_others(void **state)
{
    (void)state;
    struct sim_job job = {.name = "work", .every_ms = MINUTES(30), .spread = DEFINITION_SPREAD_ALL};
    struct sim *sim = begin(3, &job);
    for (size_t i = 0; i < 3; i++)
        sim_node_kill(sim->nodes[i]);
    sim_run(sim, MINUTES(33));
    sim_node_start(sim->nodes[0]);
    sim_run(sim, MINUTES(5));
    job.spread = DEFINITION_SPREAD_ONE;
    scenario_define(sim->nodes[0], &job);
    assert_one_run(sim, LEDGER_MISSED, 3);
    scenario_end(sim);
}

static void edit_right_after_the_start_keeps_the_offline_node(void **state)
{
    (void)state;
    struct sim_job job = EVERYWHERE;
    struct sim *sim = begin_without_n3(3, &job);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "go", MINUTES(1))), SIM_PUT_ADDED);
    sim_run(sim, 400);
    job.spread = DEFINITION_SPREAD_ONE;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    assert_one_run(sim, LEDGER_MISSED, 3);
    scenario_end(sim);
}

static void deselected_node_leaves_no_run_open(void **state)
{
    (void)state;
    struct sim_job job = {.name = "work",
                          .every_ms = SECONDS(2),
                          .spread = DEFINITION_SPREAD_ALL,
                          .not_before_ms = scenario_time("2026-09-22 10:01:03"),
                          .not_after_ms = scenario_time("2026-09-22 10:01:43")};
    struct sim *sim = begin(3, &job);
    sim_run(sim, (uint64_t)(job.not_before_ms - sim_node_wall_ms(sim->nodes[0])) + SECONDS(4));
    job.node = "n1";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    assert_int_equal(count_runs(sim, LEDGER_OPEN, false), 0);
    scenario_end(sim);
}

static void throttled_run_is_never_ok_without_a_node(void **state)
{
    (void)state;
    struct definition_trigger throttled = ON_GO;
    struct sim_job job = EVERYWHERE;
    throttled.throttle_ms = SECONDS(5);
    job.waits = &throttled;
    struct sim *sim = begin_without_n3(3, &job);
    emit(sim, "go", MINUTES(1));
    sim_run(sim, SECONDS(20));
    assert_int_equal(count_runs(sim, LEDGER_OK, false), 0);
    sim_run(sim, MINUTES(2));
    assert_int_equal(count_runs(sim, LEDGER_MISSED, true), 1);
    scenario_end(sim);
}

static void rollout_keeps_a_relabelled_node(void **state)
{
    (void)state;
    struct sim *sim =
        begin_labelled((struct sim_job){.name = "work", .waits = &ON_GO, .parts.kind = SPREAD_ROLLING});
    sim_run(sim, SECONDS(20));
    emit(sim, "go", MINUTES(10));
    sim_run(sim, SECONDS(20));
    relabel_n3(sim);
    assert_one_run(sim, LEDGER_MISSED, 2);
    scenario_end(sim);
}

static void run_stays_closed_when_its_job_becomes_a_rollout(void **state)
{
    (void)state;
    struct sim *sim = begin_without_n3(3, &EVERYWHERE);
    emit(sim, "go", SECONDS(10));
    sim_run(sim, SECONDS(30));
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "work", .waits = &ON_GO, .parts.kind = SPREAD_ROLLING});
    assert_one_run(sim, LEDGER_MISSED, 3);
    scenario_end(sim);
}

static void backfill_keeps_its_nodes(void **state)
{
    (void)state;
    const int64_t due_ms = scenario_time("2026-09-22 00:00:00");
    struct sim_job job = {.name = "work", .every_ms = HOURS(24), .spread = DEFINITION_SPREAD_ALL};
    struct sim *sim = begin_without_n3(3, &job);
    assert_int_equal(
        sim_client_put(sim, sim->nodes[0], sim_job_backfill(sim, "work", due_ms - 1, due_ms + 1)),
        SIM_PUT_ADDED);
    sim_run(sim, SECONDS(30));
    job.spread = DEFINITION_SPREAD_ONE;
    scenario_define(sim->nodes[0], &job);
    assert_one_run(sim, LEDGER_MISSED, 3);
    scenario_end(sim);
}

static void check_whole(const struct control_reply *reply, void *context)
{
    size_t *count = context;
    if (reply->kind == CONTROL_REPLY_WHY)
        assert_int_equal(reply->is.why.status, LEDGER_OK);
    else if (reply->kind == CONTROL_REPLY_RUN)
        assert_int_equal(reply->is.run.status, LEDGER_OK);
    *count += reply->kind == CONTROL_REPLY_RUN || reply->kind == CONTROL_REPLY_WHY;
}

// The node that returns lists the older run as its newest, but the other nodes do not.
static void late_task_of_an_older_run_is_not_shown_as_the_newest_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(3, 2, 1, "2026-09-22 10:00:00");
    struct sim_job job = EVERYWHERE;
    job.workers = DEFINITION_WORKERS_YES;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(10));
    sim_node_kill(sim->nodes[2]);
    emit(sim, "go", HOURS(1));
    assert_int_equal(
        sim_client_put(sim, sim->nodes[0], sim_job_run_on(sim, "work", &sim->nodes[0]->identity->id)),
        SIM_PUT_ADDED);
    bring_back_after(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "work"), 4);
    for (int is_why = 0; is_why < 2; is_why++) {
        const struct control_request request = {
            .kind = is_why ? CONTROL_WHY : CONTROL_RUNS, .job = WORK[0], .limit = 1};
        size_t count = 0;
        scenario_request(sim->nodes[0], &request, check_whole, &count);
        assert_true(count > 0);
    }
    const struct control_request recent = {
        .kind = CONTROL_RUNS, .job = WORK[0], .since_ms = sim_wall_ms(sim) - (int64_t)SECONDS(150)};
    scenario_request(sim->nodes[0], &recent, check_whole, &(size_t){0});
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frequent_job_keeps_a_relabelled_node),
        cmocka_unit_test(frequent_runs_stay_missed_without_the_spread),
        cmocka_unit_test(catch_up_of_one_node_keeps_the_others),
        cmocka_unit_test(edit_right_after_the_start_keeps_the_offline_node),
        cmocka_unit_test(deselected_node_leaves_no_run_open),
        cmocka_unit_test(throttled_run_is_never_ok_without_a_node),
        cmocka_unit_test(rollout_keeps_a_relabelled_node),
        cmocka_unit_test(run_stays_closed_when_its_job_becomes_a_rollout),
        cmocka_unit_test(backfill_keeps_its_nodes),
        cmocka_unit_test(late_task_of_an_older_run_is_not_shown_as_the_newest_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
