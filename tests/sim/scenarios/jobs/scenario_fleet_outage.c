// scenario_fleet_outage.c - an event or run request expires while every node that knows it is offline.
#include "tests/sim/scenarios/jobs/missed_work.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_report.h"

static void cut_power(struct sim *sim, uint64_t for_ms)
{
    for (size_t i = 0; i < sim->node_count; i++) {
        if (sim_inspect_has_process(sim->nodes[i]))
            sim_node_power_cut(sim->nodes[i]);
        sim_node_set_time_source(sim->nodes[i], true); // or events would be pruned only gradually
    }
    sim_net_heal_all(sim);
    sim_run(sim, for_ms);
}

// Each node first boots briefly, which must not cost it the event. Node `first` then stays alone for a while.
static void restore_power(struct sim *sim, size_t first)
{
    for (size_t i = 0; i < sim->node_count; i++) {
        sim_node_switch_on(sim->nodes[i]);
        sim_run(sim, SECONDS(25));
        sim_node_power_cut(sim->nodes[i]);
    }
    for (size_t i = 0; i < sim->node_count; i++) {
        sim_node_switch_on(sim->nodes[(first + i) % sim->node_count]);
        sim_run(sim, i ? 1 : MINUTES(2));
    }
    sim_run(sim, MINUTES(4));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(sim_inspect_count(sim->nodes[i], SIM_COUNT_KEPT_EVENTS), 0);
}

static struct sim_job job_on_n3(bool is_per_node)
{
    return (struct sim_job){
        .name = "work", .waits = &ON_GO, .node = "n3", .spread = is_per_node ? DEFINITION_SPREAD_ALL : 0};
}

static void waiting_event_is_missed(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        const struct sim_job job = job_on_n3(i % 2);
        struct sim *sim = begin(i < 2 ? 3 : 7, &job);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "other", .waits = &ON_GO, .node = "n1"});
        sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, SECONDS(20));
        if (i >= 2) // n1 has the only copy
            sim_net_isolate(sim, 0);
        emit(sim, "go", MINUTES(30));
        cut_power(sim, HOURS(i < 2 ? 2 : 60));
        restore_power(sim, 1);
        const struct report report = ask(sim->nodes[1], CONTROL_RUNS);
        assert_int_equal(report.run_count, 1);
        assert_int_equal(report.status, LEDGER_MISSED);
        assert_named(sim, true);
        emit(sim, "go", MINUTES(1));
        assert_named(sim, true);
        dismiss(sim);
        assert_named(sim, false);
        scenario_end(sim);
    }
}

// The node that returns first need not be a replica, and n1 misses the end of a burst.
static void handled_event_is_not_missed(void **state)
{
    (void)state;
    static const struct definition_trigger TRIGGERS[] = {
        {.kind = DEFINITION_EVENT, .name = "main/go"},
        {.kind = DEFINITION_EVENT, .name = "main/go", .throttle_ms = MINUTES(10)},
        {.kind = DEFINITION_EVENT, .name = "main/go", .quiet_ms = SECONDS(20)}};
    for (size_t i = 0; i < 2 * COUNT_OF(TRIGGERS); i++) {
        struct sim_job job = job_on_n3(i % 2);
        job.waits = &TRIGGERS[i / 2];
        struct sim *sim = begin(5, &job);
        emit(sim, "go", MINUTES(30));
        sim_node_power_cut(sim->nodes[0]);
        assert_int_equal(sim_client_put(sim, sim->nodes[1], sim_job_emit(sim, "go", MINUTES(30))),
                         SIM_PUT_ADDED);
        sim_run(sim, MINUTES(1));
        const size_t run_count = ask(sim->nodes[1], CONTROL_RUNS).run_count;
        cut_power(sim, HOURS(2));
        restore_power(sim, i % 5);
        assert_int_equal(ask(sim->nodes[1], CONTROL_RUNS).run_count, run_count);
        for (size_t k = 0; k < sim->node_count; k++)
            assert_int_equal(
                sim_report_outcome_count(sim->nodes[k], LEDGER_MISSED, REASON_CONST(EXPIRED_WHILE_OFFLINE)),
                0);
        assert_named(sim, false);
        scenario_end(sim);
    }
}

// The job is a dead man's switch. The events that debounced the last one that n3 saw have expired too.
static void reboot_during_heartbeats_is_no_miss(void **state)
{
    (void)state;
    static const struct definition_trigger QUIET = {
        .kind = DEFINITION_EVENT, .name = "main/go", .quiet_ms = SECONDS(40)};
    for (size_t is_per_node = 0; is_per_node < 2; is_per_node++) {
        struct sim *sim =
            begin(3, &(struct sim_job){
                         .name = "work", .waits = &QUIET, .spread = is_per_node ? DEFINITION_SPREAD_ALL : 0});
        for (size_t beat = 0; beat < 40; beat++) {
            emit(sim, "go", MINUTES(2));
            if (beat == 3)
                sim_node_power_cut(sim->nodes[2]);
            if (beat == 25)
                sim_node_switch_on(sim->nodes[2]);
            sim_run(sim, SECONDS(17));
        }
        assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).run_count, 0);
        assert_named(sim, false);
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "work"), is_per_node ? 3 : 1);
        scenario_end(sim);
    }
}

static void debounced_burst_that_no_node_could_run_is_missed(void **state)
{
    (void)state;
    static const struct definition_trigger QUIET = {
        .kind = DEFINITION_EVENT, .name = "main/go", .quiet_ms = MINUTES(1)};
    struct sim *sim = begin(3, &(struct sim_job){.name = "work", .waits = &QUIET});
    for (size_t i = 0; i < 3; i++)
        emit(sim, "go", MINUTES(30));
    cut_power(sim, HOURS(2));
    restore_power(sim, 0);
    assert_one_run(sim, LEDGER_MISSED, 0);
    scenario_end(sim);
}

static void event_that_matches_no_node_is_missed(void **state)
{
    (void)state;
    struct sim_job job = EVERYWHERE;
    job.node = "nowhere";
    struct sim *sim = begin(2, &job);
    emit(sim, "go", MINUTES(30));
    cut_power(sim, HOURS(2));
    restore_power(sim, 0);
    assert_one_run(sim, LEDGER_MISSED, 0);
    scenario_end(sim);
}

// The node with the only copy learns of the cancellation after it has found the event.
static void cancelled_event_is_not_missed(void **state)
{
    (void)state;
    const struct sim_job job = job_on_n3(false);
    struct sim *sim = begin(3, &job);
    sim_net_isolate(sim, 0);
    emit(sim, "go", MINUTES(30));
    scenario_cancel(sim->nodes[1], "work");
    cut_power(sim, HOURS(2));
    restore_power(sim, 0);
    assert_one_run(sim, LEDGER_CANCELLED, 0);
    assert_named(sim, false);
    scenario_end(sim);
}

static void each_node_that_held_the_event_has_a_missed_task(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(3, 2, 1, "2026-09-22 10:00:00");
    struct sim_job job = EVERYWHERE;
    job.workers = DEFINITION_WORKERS_YES;
    job.rate = 1;
    scenario_define(sim->nodes[0], &job);
    for (size_t i = 0; i < 2; i++)
        emit(sim, "go", MINUTES(30));
    cut_power(sim, HOURS(2));
    restore_power(sim, 2);
    const struct report report = ask(sim->nodes[0], CONTROL_RUNS);
    assert_int_equal(report.status, LEDGER_MISSED);
    assert_int_equal(report.task_count, 3);
    scenario_end(sim);
}

static void task_of_a_paused_job_is_skipped(void **state)
{
    (void)state;
    struct sim *sim = begin_without_n3(3, &EVERYWHERE);
    scenario_pause(sim->nodes[0], "work");
    emit(sim, "go", MINUTES(1));
    bring_back_after(sim, MINUTES(5));
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_SKIPPED);
    scenario_end(sim);
}

static void task_of_an_offline_worker_is_missed(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct sim *sim = scenario_begin_with_workers(3, 2, 2, "2026-09-22 10:00:00");
        struct sim_job job = EVERYWHERE;
        const bool is_missed = i % 2;
        job.workers = DEFINITION_WORKERS_YES;
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(10));
        if (is_missed)
            sim_node_power_cut(sim->nodes[2]);
        if (i < 2)
            emit(sim, "go", MINUTES(30));
        else
            scenario_run_now(sim->nodes[0], "work");
        sim_run(sim, SECONDS(10));
        cut_power(sim, HOURS(i < 2 ? 2 : 60));
        restore_power(sim, 0);
        assert_int_equal(ask(sim->nodes[0], CONTROL_STATUS).is_named, is_missed);
        scenario_end(sim);
    }
}

static size_t expired_count(struct sim_node *node)
{
    struct sim_answer *answer =
        sim_client_request(node->sim, node, &(struct control_request){.kind = CONTROL_STATUS});
    size_t count = 0;
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply = {0};
        sim_answer_get(answer, i, &arena, &reply);
        for (size_t k = 0; reply.kind == CONTROL_REPLY_STATUS && k < reply.is.status.finding_count; k++)
            count += reason_code(reply.is.status.findings[k].text) == REASON_FINDING_WORK_EXPIRED;
    }
    sim_answer_free(answer);
    return count;
}

static void event_that_never_leaves_its_worker_is_reported(void **state)
{
    (void)state;
    enum { STAYS_ISOLATED, LOSES_POWER, RETURNS_IN_TIME };
    for (int fate = STAYS_ISOLATED; fate <= RETURNS_IN_TIME; fate++) {
        struct sim *sim = scenario_begin_with_workers(3, 1, 1, "2026-09-22 10:00:00");
        const struct control_request request = {.kind = CONTROL_EMIT,
                                                .job = "main/go",
                                                .at_ms = sim_wall_ms(sim) + (int64_t)MINUTES(5),
                                                .replicas = true};
        sim_net_isolate(sim, 1);
        sim_answer_free(sim_client_request(sim, sim->nodes[1], &request));
        sim_run(sim, MINUTES(fate == STAYS_ISOLATED ? 10 : 1));
        if (fate != LOSES_POWER)
            sim_net_heal_all(sim);
        sim_run(sim, MINUTES(2));
        cut_power(sim, HOURS(2));
        restore_power(sim, 0);
        assert_int_equal(expired_count(sim->nodes[0]), fate != RETURNS_IN_TIME);
        cut_power(sim, HOURS(24));
        restore_power(sim, 0);
        assert_int_equal(expired_count(sim->nodes[0]), 0);
        scenario_end(sim);
    }
}

// The worker listens to the event too, and so keeps it when its peer has a copy.
static void event_that_leaves_its_worker_just_too_late_is_reported(void **state)
{
    (void)state;
    static const struct definition_trigger FROM_N2 = {
        .kind = DEFINITION_EVENT, .name = "main/go", .from = DEFINITION_FROM_NODES, .node = "n2"};
    for (uint64_t late_ms = 0; late_ms < SECONDS(20); late_ms += SECONDS(4)) {
        struct sim *sim = scenario_begin_with_workers(3, 1, 1, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "own",
                                                         .waits = &FROM_N2,
                                                         .node = "n2",
                                                         .workers = DEFINITION_WORKERS_YES});
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "work", .waits = &FROM_N2, .node = "n1"});
        sim_run(sim, SECONDS(10));
        const struct control_request request = {.kind = CONTROL_EMIT,
                                                .job = "main/go",
                                                .at_ms = sim_wall_ms(sim) + (int64_t)SECONDS(40),
                                                .replicas = true};
        sim_net_isolate(sim, 1);
        sim_answer_free(sim_client_request(sim, sim->nodes[1], &request));
        sim_run(sim, (uint64_t)(request.at_ms - sim_wall_ms(sim)) + late_ms);
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "own"), 1);
        assert_int_equal(scenario_starts(sim, "work"), 0);
        assert_int_equal(expired_count(sim->nodes[0]), 1);
        scenario_end(sim);
    }
}

// A device without a real-time clock boots in 1970, and has neither a time source nor a peer.
static void node_with_an_unknown_clock_goes_on_pruning(void **state)
{
    (void)state;
    struct sim *sim = begin(1, &(struct sim_job){.name = "work", .waits = &ON_GO});
    struct sim_node *node = sim->nodes[0];
    emit(sim, "go", MINUTES(5));
    scenario_run_now(node, "work");
    sim_run(sim, SECONDS(10));
    sim_node_power_cut(node);
    sim_node_step_clock(node, -(int64_t)HOURS(24 * 365 * 56));
    sim_node_switch_on(node);
    sim_run(sim, MINUTES(1));
    assert_false(sim_inspect_node(node).is_clock_known);
    assert_int_equal(sim_inspect_count(node, SIM_COUNT_KEPT_EVENTS), 1);
    assert_true(sim_inspect_has_request(node, WORK[0]));
    sim_run(sim, HOURS(28));
    assert_int_equal(sim_inspect_count(node, SIM_COUNT_KEPT_EVENTS), 0);
    assert_false(sim_inspect_has_request(node, WORK[0]));
    assert_int_equal(scenario_starts(sim, "work"), 2);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_event_is_missed),
        cmocka_unit_test(handled_event_is_not_missed),
        cmocka_unit_test(reboot_during_heartbeats_is_no_miss),
        cmocka_unit_test(debounced_burst_that_no_node_could_run_is_missed),
        cmocka_unit_test(event_that_matches_no_node_is_missed),
        cmocka_unit_test(cancelled_event_is_not_missed),
        cmocka_unit_test(each_node_that_held_the_event_has_a_missed_task),
        cmocka_unit_test(task_of_a_paused_job_is_skipped),
        cmocka_unit_test(task_of_an_offline_worker_is_missed),
        cmocka_unit_test(event_that_never_leaves_its_worker_is_reported),
        cmocka_unit_test(event_that_leaves_its_worker_just_too_late_is_reported),
        cmocka_unit_test(node_with_an_unknown_clock_goes_on_pruning),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
