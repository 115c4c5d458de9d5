// scenario_requests.c - an accepted run request or event runs or gets a record, whatever happens to the node
// that took it, to its job, or to the node that is to run it.
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

static const char TEN[] = "2026-09-22 10:00:20";
static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};

static struct sim *begin(size_t node_count, struct sim_job job)
{
    struct sim *sim = scenario_begin(79, node_count, TEN);
    job.name = "work";
    job.waits = job.every_ms ? NULL : &ON_GO;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(40));
    return sim;
}

struct rows {
    enum reason_code code;
    size_t count;
};

static void count_row(const struct control_reply *reply, void *context)
{
    struct rows *rows = context;
    rows->count += reply->kind == CONTROL_REPLY_RUN && reason_find(reply->is.run.reason, rows->code);
}

static size_t rows_with(struct sim_node *node, enum reason_code code)
{
    struct rows rows = {.code = code};
    const struct control_request request = {.kind = CONTROL_RUNS, .job = "main/work", .limit = 100};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        count_row(&reply, &rows);
    }
    sim_answer_free(answer);
    return rows.count;
}

// Submits a run request, or has the node emit the event, as the commands do. Returns true if the user is
// warned.
static bool submit(struct sim_node *node, bool is_event)
{
    struct sim_record record = sim_job_run(node->sim, "work");
    const struct bytes bytes = buffer_view(&record.envelope);
    const struct control_request request = {.kind = is_event ? CONTROL_EMIT : CONTROL_PUT,
                                            .job = "main/go",
                                            .at_ms = sim_wall_ms(node->sim) + (int64_t)HOURS(1),
                                            .records = &bytes,
                                            .record_count = !is_event,
                                            .replicas = true};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    const bool has_warning = answer->text[0];
    assert_true(answer->is_done && answer->exit_status == 0 && answer->count == 1);
    sim_answer_free(answer);
    buffer_deinit(&record.envelope);
    return has_warning;
}

// The others lose power too, so that only their disks count.
static void accepted_work_outlives_the_node_that_took_it(void **state)
{
    (void)state;
    for (size_t is_event = 0; is_event < 2; is_event++) {
        struct sim *sim = begin(3, (struct sim_job){.node = "n2", .work = {"for=1000"}});
        sim_node_power_cut(sim->nodes[2]);
        sim_net_block_udp(sim, 0);
        assert_false(submit(sim->nodes[0], is_event));
        sim_node_power_cut(sim->nodes[0]);
        sim_node_power_cut(sim->nodes[1]);
        sim_node_switch_on(sim->nodes[1]);
        sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, SECONDS(30));
        assert_int_equal(
            sim_inspect_count(sim->nodes[2], is_event ? SIM_COUNT_EVENTS : SIM_COUNT_RUN_REQUESTS), 1);
        scenario_end(sim);
    }
}

static void user_is_told_if_no_peer_has_a_copy(void **state)
{
    (void)state;
    for (size_t node_count = 1; node_count <= 2; node_count++) {
        struct sim *sim = begin(node_count, (struct sim_job){0});
        sim_net_isolate(sim, 0);
        assert_int_equal(submit(sim->nodes[0], false), node_count > 1);
        sim_run(sim, SECONDS(30));
        assert_int_equal(submit(sim->nodes[0], true), node_count > 1);
        scenario_end(sim);
    }
}

static void peer_whose_disk_has_just_filled_up_confirms_nothing(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){0});
    sim_disk_fill(&sim->nodes[1]->disk, true);
    sim->nodes[1]->disk.reserve_bytes = 0;
    assert_true(submit(sim->nodes[0], false));
    sim_disk_fill(&sim->nodes[1]->disk, false);
    sim_run(sim, SECONDS(30));
    scenario_end(sim);
}

// Returns a node that is off, and has the only copy of a run request.
static struct sim_node *strand_request(struct sim *sim)
{
    struct sim_node *holder = scenario_other(sim, scenario_owner(sim, "work"));
    sim_net_isolate(sim, holder->index);
    scenario_run_now(holder, "work");
    sim_node_power_cut(holder);
    sim_net_heal_all(sim);
    return holder;
}

// The holder first returns without its peers. A request that has run must get no second record.
static void request_that_stays_offline_for_days_is_missed(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){0});
    scenario_run_now(sim->nodes[0], "work");
    sim_run(sim, SECONDS(10));
    struct sim_node *holder = strand_request(sim), *other = sim->nodes[1 - holder->index];
    sim_node_power_cut(other);
    for (size_t i = 0; i < 2; i++) // or records would expire only gradually
        sim_node_set_time_source(sim->nodes[i], true);
    sim_run(sim, HOURS(50));
    for (size_t i = 0; i < 3; i++) {
        sim_node_power_cut(holder);
        sim_node_switch_on(holder);
        sim_run(sim, SECONDS(1));
        assert_int_equal(sim_inspect_count(holder, SIM_COUNT_RUN_REQUESTS) > 0, i < 2);
        if (i == 1)
            sim_node_switch_on(other);
        sim_run(sim, MINUTES(3));
    }
    assert_int_equal(rows_with(other, REASON_NO_NODE_FOR_REQUEST), 1);
    assert_int_equal(scenario_starts(sim, "work"), 1);
    scenario_end(sim);
}

static void late_request_of_a_deleted_job_is_cancelled(void **state)
{
    (void)state;
    for (size_t is_per_node = 0; is_per_node < 2; is_per_node++) {
        struct sim *sim = begin(
            2, (struct sim_job){.every_ms = HOURS(24), .spread = is_per_node ? DEFINITION_SPREAD_ALL : 0});
        scenario_run_now(sim->nodes[0], "work");
        sim_run(sim, SECONDS(10));
        struct sim_node *holder = strand_request(sim), *other = sim->nodes[1 - holder->index];
        scenario_delete(other, "work");
        sim_run(sim, MINUTES(2));
        sim_node_switch_on(holder);
        sim_run(sim, MINUTES(3));
        // The holder of a per-node request has run its task, and no other node has seen it in time.
        assert_int_equal(scenario_starts(sim, "work"), is_per_node ? 3 : 1);
        assert_int_equal(rows_with(other, REASON_JOB_DELETED), !is_per_node);
        scenario_end(sim);
    }
}

static void request_that_outlasts_its_job_by_days_has_a_row(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){0});
    struct sim_node *holder = strand_request(sim), *other = sim->nodes[1 - holder->index];
    scenario_delete(other, "work");
    sim_node_power_cut(other);
    sim_run(sim, HOURS(50));
    for (size_t i = 0; i < 2; i++) {
        sim_node_set_time_source(sim->nodes[i], true);
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, MINUTES(3));
    assert_int_equal(rows_with(other, REASON_JOB_DELETED) + rows_with(other, REASON_NO_NODE_FOR_REQUEST), 1);
    assert_int_equal(scenario_starts(sim, "work"), 0);
    scenario_end(sim);
}

static void request_that_waits_for_a_node_is_cancelled_by_a_deletion(void **state)
{
    (void)state;
    struct sim *sim = begin(1, (struct sim_job){.node = "nowhere"});
    scenario_run_now(sim->nodes[0], "work");
    sim_run(sim, SECONDS(10));
    scenario_delete(sim->nodes[0], "work");
    sim_run(sim, MINUTES(1));
    assert_int_equal(rows_with(sim->nodes[0], REASON_JOB_DELETED), 1);
    scenario_end(sim);
}

static void drain(struct sim_node *node, bool undo)
{
    const struct control_request request = {.kind = CONTROL_DRAIN, .now = !undo, .undo = undo};
    sim_answer_free(sim_client_request(node->sim, node, &request));
}

// The node reboots meanwhile, and one event expires.
static void tasks_of_a_drained_node_start_after_the_drain(void **state)
{
    (void)state;
    static const char *const WORK[] = {"main/work"};
    static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = WORK, .job_count = 1};
    for (size_t node_count = 1; node_count <= 2; node_count++) {
        struct sim *sim = begin(node_count, (struct sim_job){.spread = DEFINITION_SPREAD_ALL});
        struct sim_node *node = sim->nodes[0];
        scenario_define(node,
                        &(struct sim_job){.name = "next", .waits = &AFTER, .spread = DEFINITION_SPREAD_ALL});
        scenario_define(node, &(struct sim_job){.name = "last", .waits = &AFTER});
        drain(node, false);
        for (uint64_t expires_ms = SECONDS(20); expires_ms < HOURS(1); expires_ms *= 100)
            assert_int_equal(sim_client_put(sim, node, sim_job_emit(sim, "go", expires_ms)), SIM_PUT_ADDED);
        scenario_run_now(node, "work");
        sim_run(sim, SECONDS(10));
        assert_int_equal(rows_with(node, REASON_DRAINED), 3);
        sim_node_power_cut(node);
        sim_node_switch_on(node);
        sim_run(sim, SECONDS(40));
        assert_int_equal(scenario_starts(sim, "work"), 3 * (node_count - 1));
        drain(node, true);
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "work"), 3 * node_count - 1);
        assert_int_equal(scenario_starts(sim, "next"), 3 * node_count - 1);
        assert_int_equal(scenario_starts(sim, "last"), 2);
        assert_int_equal(rows_with(node, REASON_DRAINED), 1);
        scenario_end(sim);
    }
}

static void held_task_outlasts_a_pause_during_the_drain(void **state)
{
    (void)state;
    struct sim *sim = begin(1, (struct sim_job){.spread = DEFINITION_SPREAD_ALL});
    struct sim_node *node = sim->nodes[0];
    drain(node, false);
    scenario_run_now(node, "work");
    sim_run(sim, SECONDS(5));
    scenario_pause(node, "work");
    sim_run(sim, SECONDS(5));
    scenario_resume(node, "work");
    sim_run(sim, SECONDS(5));
    drain(node, true);
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    scenario_end(sim);
}

static void upstream_result_waits_for_a_drained_node(void **state)
{
    (void)state;
    static const char *const WORK[] = {"main/work"};
    static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = WORK, .job_count = 1};
    struct sim *sim = begin(2, (struct sim_job){0});
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "next", .waits = &AFTER, .spread = DEFINITION_SPREAD_ALL});
    drain(sim->nodes[0], false);
    sim_run(sim, SECONDS(10));
    scenario_run_now(sim->nodes[1], "work");
    sim_run(sim, SECONDS(20));
    sim_node_power_cut(sim->nodes[0]);
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "next"), 1);
    drain(sim->nodes[0], true);
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "next"), 2);
    scenario_end(sim);
}

static void backfill_of_a_drained_node_goes_on_after_the_drain(void **state)
{
    (void)state;
    for (size_t has_begun = 0; has_begun < 2; has_begun++) {
        struct sim *sim = begin(
            1,
            (struct sim_job){.every_ms = HOURS(24), .spread = DEFINITION_SPREAD_ALL, .work = {"for=3000"}});
        struct sim_node *node = sim->nodes[0];
        if (!has_begun)
            drain(node, false);
        const int64_t until_ms = sim_wall_ms(sim);
        assert_int_equal(
            sim_client_put(sim, node,
                           sim_job_backfill(sim, "work", until_ms - (int64_t)HOURS(5 * 24), until_ms)),
            SIM_PUT_ADDED);
        sim_run(sim, SECONDS(2));
        drain(node, false);
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "work"), has_begun);
        drain(node, true);
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "work"), 5);
        assert_int_equal(rows_with(node, REASON_DRAINED), 0);
        scenario_end(sim);
    }
}

// The rerun waits for a slot, or the cancellation comes before the failover.
static void cancelled_run_says_that_an_offline_node_may_run_it(void **state)
{
    (void)state;
    for (size_t has_rerun = 0; has_rerun < 2; has_rerun++) {
        struct sim *sim = begin(2, (struct sim_job){.work = {"for=3600000"}});
        struct sim_node *owner = scenario_owner(sim, "work"), *other = scenario_other(sim, owner);
        scenario_define(other, &(struct sim_job){.name = "hog",
                                                 .waits = &ON_GO,
                                                 .node = other->identity->name,
                                                 .demand = other->capacity,
                                                 .work = {"for=3600000"}});
        scenario_run_now(other, "hog");
        scenario_run_now(other, "work");
        sim_run(sim, SECONDS(10));
        sim_node_power_cut(owner);
        sim_run(sim, SECONDS(30 * has_rerun));
        scenario_cancel(other, "work");
        sim_run(sim, SECONDS(30));
        assert_int_equal(scenario_starts(sim, "work"), 1);
        assert_int_equal(rows_with(other, REASON_CANCELLED_BUT_CUT_OFF), 1);
        scenario_end(sim);
    }
}

static void rollout_says_that_it_waits_for_a_reboot(void **state)
{
    (void)state;
    struct sim *sim =
        begin(3, (struct sim_job){
                     .parts = {.kind = SPREAD_ROLLING}, .files.takes_upstream = true, .work = {"for=20000"}});
    struct sim_node *owner = scenario_owner(sim, "work");
    scenario_run_now(owner, "work");
    while (!sim->check->start_count || sim->check->starts[sim->check->start_count - 1].node == owner->index)
        sim_run(sim, SECONDS(5));
    sim_node_power_cut(sim->nodes[sim->check->starts[sim->check->start_count - 1].node]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(rows_with(owner, REASON_ROLLOUT_AWAITS_REBOOT), 2); // the run and the task
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(accepted_work_outlives_the_node_that_took_it),
        cmocka_unit_test(user_is_told_if_no_peer_has_a_copy),
        cmocka_unit_test(peer_whose_disk_has_just_filled_up_confirms_nothing),
        cmocka_unit_test(held_task_outlasts_a_pause_during_the_drain),
        cmocka_unit_test(request_that_stays_offline_for_days_is_missed),
        cmocka_unit_test(late_request_of_a_deleted_job_is_cancelled),
        cmocka_unit_test(request_that_outlasts_its_job_by_days_has_a_row),
        cmocka_unit_test(request_that_waits_for_a_node_is_cancelled_by_a_deletion),
        cmocka_unit_test(tasks_of_a_drained_node_start_after_the_drain),
        cmocka_unit_test(upstream_result_waits_for_a_drained_node),
        cmocka_unit_test(backfill_of_a_drained_node_goes_on_after_the_drain),
        cmocka_unit_test(cancelled_run_says_that_an_offline_node_may_run_it),
        cmocka_unit_test(rollout_says_that_it_waits_for_a_reboot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
