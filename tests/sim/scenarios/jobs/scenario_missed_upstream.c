// scenario_missed_upstream.c - a node of a `--spread all --after` job returns, and the upstream results that
// it has missed are no longer offered from memory. Also covers a run whose tasks are pruned before it has
// ended.
#include "tests/sim/scenarios/jobs/missed_work.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

static const char *const UP[] = {"main/up", "main/other"};
static const struct definition_trigger AFTER_UP = {.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};
static const struct definition_trigger AFTER_BOTH = {
    .kind = DEFINITION_AFTER, .jobs = UP, .job_count = 2, .all = true};

enum { NODE_COUNT = 5 };

// `work` runs on every node after `up`, which runs on n1. Returns the fleet once `absent` is switched off.
static struct sim *begin_without(size_t peer_count, size_t absent, struct sim_job work)
{
    struct sim *sim =
        scenario_begin_with_workers(3, peer_count, NODE_COUNT - peer_count, "2026-09-22 10:00:00");
    work.name = "work";
    work.spread = DEFINITION_SPREAD_ALL;
    work.workers = DEFINITION_WORKERS_YES;
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "up", .waits = &ON_GO, .node = "n1"});
    scenario_define(sim->nodes[0], &work);
    sim_run(sim, SECONDS(10));
    if (absent < NODE_COUNT)
        sim_node_power_cut(sim->nodes[absent]);
    sim_run(sim, SECONDS(20));
    return sim;
}

static const struct sim_job PATIENT = {.waits = &AFTER_UP, .catch_up_within_ms = HOURS(12)};

// Asserts that the last node has started its tasks in the same order as the first.
static void assert_same_order(const struct sim *sim)
{
    const struct sim_start *end = sim->check->starts + sim->check->start_count, *last = sim->check->starts;
    for (const struct sim_start *first = sim->check->starts; first < end; first++) {
        if (first->node != 0 || strcmp(first->job, WORK[0]) != 0)
            continue;
        while (last < end && (last->node != NODE_COUNT - 1 || strcmp(last->job, WORK[0]) != 0))
            last++;
        assert_true(last < end && hash_equal(&first->cause, &last->cause));
        last++;
    }
}

static void assert_all_ran(struct sim *sim, size_t run_count)
{
    assert_same_order(sim);
    assert_int_equal(scenario_starts(sim, "work"), run_count * NODE_COUNT);
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_OK);
    assert_named(sim, false);
}

// The absent node is a peer or a worker. The first time, the results fill several pages of history.
static void results_within_a_long_window_are_run(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        const size_t run_count = i ? 2 : 150;
        struct sim *sim = begin_without(i ? 3 : NODE_COUNT, 4, PATIENT);
        for (size_t k = 0; k < run_count; k++)
            emit(sim, "go", MINUTES(1));
        sim_run(sim, MINUTES(70));
        emit(sim, "go", MINUTES(1)); // this result is offered from memory, and arrives first
        sim_run(sim, MINUTES(1));
        sim_node_switch_on(sim->nodes[4]);
        sim_run(sim, MINUTES(4));
        assert_all_ran(sim, run_count + 1);
        restart_all(sim);
        assert_all_ran(sim, run_count + 1);
        scenario_end(sim);
    }
}

// No process that is running has seen the node go. It then leaves again before anything is sent.
static void results_outlast_restarts_and_a_brief_return(void **state)
{
    (void)state;
    struct sim *sim = begin_without(3, 4, PATIENT);
    emit(sim, "go", MINUTES(1));
    sim_run(sim, SECONDS(10));
    for (size_t i = 0; i < 4; i++)
        sim_node_kill(sim->nodes[i]);
    sim_run(sim, HOURS(3));
    for (size_t i = 0; i < 4; i++)
        sim_node_start(sim->nodes[i]);
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(sim->nodes[4]);
    sim_run(sim, SECONDS(8));
    sim_node_power_cut(sim->nodes[4]);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "work"), 4);
    sim_node_switch_on(sim->nodes[4]);
    sim_run(sim, MINUTES(3));
    assert_all_ran(sim, 1);
    scenario_end(sim);
}

// The upstream job runs on the smaller side, so that the other side has none of its results.
static void results_cross_a_healed_partition(void **state)
{
    (void)state;
    struct sim *sim = begin_without(NODE_COUNT, NODE_COUNT, PATIENT);
    sim_net_isolate(sim, 0);
    sim_run(sim, MINUTES(1));
    emit(sim, "go", MINUTES(1));
    sim_run(sim, MINUTES(70));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(5));
    assert_all_ran(sim, 1);
    scenario_end(sim);
}

static void backfill(struct sim *sim, const char *from, const char *until)
{
    const struct sim_record request = sim_job_backfill(sim, "up", scenario_time(from), scenario_time(until));
    assert_int_equal(sim_client_put(sim, sim->nodes[0], request), SIM_PUT_ADDED);
    sim_run(sim, MINUTES(5));
}

// The missed results are filed under due times that lie behind pages of older history.
static void results_of_a_backfill_are_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(3, 3, NODE_COUNT - 3, "2026-09-22 10:00:00");
    struct sim_job work = PATIENT;
    work.workers = DEFINITION_WORKERS_YES;
    work.name = "work";
    work.spread = DEFINITION_SPREAD_ALL;
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "up", .every_ms = HOURS(4), .node = "n1"});
    backfill(sim, "2026-09-05 00:00:00", "2026-09-22 00:00:00");
    assert_true(scenario_starts(sim, "up") > 100);
    scenario_define(sim->nodes[0], &work);
    sim_run(sim, SECONDS(10));
    sim_node_power_cut(sim->nodes[4]);
    sim_run(sim, SECONDS(20));
    backfill(sim, "2026-09-01 01:00:00", "2026-09-01 13:00:00");
    sim_run(sim, MINUTES(70));
    assert_int_equal(scenario_starts(sim, "work"), 3 * (NODE_COUNT - 1));
    sim_node_switch_on(sim->nodes[4]);
    sim_run(sim, SECONDS(40));
    assert_int_equal(scenario_starts(sim, "work"), 3 * (NODE_COUNT - 1));
    sim_run(sim, SECONDS(20));
    assert_all_ran(sim, 3);
    scenario_end(sim);
}

// Each of these has several records per run, of which one triggers the downstream job.
static void retried_and_divided_runs_trigger_once(void **state)
{
    (void)state;
    static const struct sim_job KINDS[] = {
        {.retry_times = 2, .retry_delay_ms = SECONDS(1), .work = {"fails=2"}},
        {.parts = {.kind = SPREAD_SHARDS, .count = 3}},
        {.spread = DEFINITION_SPREAD_ALL}};
    for (size_t i = 0; i < COUNT_OF(KINDS); i++) {
        struct sim *sim = begin_without(3, 4, PATIENT);
        struct sim_job up = KINDS[i];
        up.name = "up";
        up.waits = &ON_GO;
        up.workers = DEFINITION_WORKERS_NO;
        scenario_define(sim->nodes[0], &up);
        sim_run(sim, SECONDS(10));
        for (size_t k = 0; k < 2; k++) {
            emit(sim, "go", MINUTES(1));
            sim_run(sim, MINUTES(1));
        }
        sim_run(sim, MINUTES(70));
        sim_node_switch_on(sim->nodes[4]);
        sim_run(sim, MINUTES(3));
        assert_int_equal(scenario_starts(sim, "work"), 2 * NODE_COUNT);
        assert_named(sim, false);
        scenario_end(sim);
    }
}

// The returning node, a peer or a worker, runs what the others have run: not the upstream result or event
// that fell into the pause.
static void ended_pause_holds_for_a_returning_node(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct sim *sim = begin_without(i % 2 ? 3 : NODE_COUNT, 4, i < 2 ? PATIENT : EVERYWHERE);
        emit(sim, "go", HOURS(2));
        sim_run(sim, MINUTES(1));
        scenario_pause(sim->nodes[0], "work");
        sim_run(sim, MINUTES(1));
        emit(sim, "go", HOURS(2));
        sim_run(sim, MINUTES(1));
        scenario_resume(sim->nodes[0], "work");
        emit(sim, "go", HOURS(2));
        sim_run(sim, MINUTES(i < 2 ? 70 : 5));
        assert_int_equal(scenario_starts(sim, "work"), 2 * (NODE_COUNT - 1));
        sim_node_switch_on(sim->nodes[4]);
        sim_run(sim, MINUTES(3));
        assert_all_ran(sim, 2);
        scenario_end(sim);
    }
}

// The event is from before the pause. Its quiet period ends within the pause, and a peer restarts then.
static void delayed_event_waits_through_a_pause(void **state)
{
    (void)state;
    struct definition_trigger on_quiet = ON_GO;
    struct sim_job work = EVERYWHERE;
    on_quiet.quiet_ms = MINUTES(2);
    work.waits = &on_quiet;
    struct sim *sim = begin_without(NODE_COUNT, NODE_COUNT, work);
    emit(sim, "go", HOURS(2));
    scenario_pause(sim->nodes[0], "work");
    sim_run(sim, MINUTES(3));
    sim_node_kill(sim->nodes[4]);
    sim_run(sim, MINUTES(1));
    sim_node_start(sim->nodes[4]);
    sim_run(sim, MINUTES(1));
    scenario_resume(sim->nodes[0], "work");
    sim_run(sim, MINUTES(1));
    assert_all_ran(sim, 1);
    scenario_end(sim);
}

// The workers went offline at different times, and return together.
static void many_workers_get_each_their_own_results(void **state)
{
    (void)state;
    enum { PEER_COUNT = 3, WORKER_COUNT = 24 };
    struct sim *sim = scenario_begin_with_workers(3, PEER_COUNT, WORKER_COUNT, "2026-09-22 10:00:00");
    struct sim_job work = PATIENT;
    work.name = "work";
    work.spread = DEFINITION_SPREAD_ALL;
    work.workers = DEFINITION_WORKERS_YES;
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "up", .waits = &ON_GO, .node = "n1"});
    scenario_define(sim->nodes[0], &work);
    sim_run(sim, SECONDS(30));
    for (size_t i = PEER_COUNT; i < sim->node_count; i++) {
        sim_node_power_cut(sim->nodes[i]);
        emit(sim, "go", MINUTES(1));
        sim_run(sim, SECONDS(20));
    }
    sim_run(sim, MINUTES(70));
    for (size_t i = PEER_COUNT; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "work"), WORKER_COUNT * sim->node_count);
    scenario_end(sim);
}

// The upstream job's node is cut off, and has not seen the dependency, so its failure has the signed event.
static void worker_gets_a_result_that_was_signed_without_the_dependency(void **state)
{
    (void)state;
    struct definition_trigger after_failure = AFTER_UP;
    after_failure.outcome = DEFINITION_OUTCOME_NOT_OK;
    struct sim *sim = scenario_begin_with_workers(3, 3, 1, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "up", .waits = &ON_GO, .node = "n1", .work = {"exit=1"}});
    sim_run(sim, SECONDS(10));
    sim_net_isolate(sim, 0);
    sim_run(sim, MINUTES(1));
    scenario_define(sim->nodes[1], &(struct sim_job){.name = "work",
                                                     .waits = &after_failure,
                                                     .catch_up_within_ms = HOURS(12),
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .workers = DEFINITION_WORKERS_YES});
    sim_run(sim, MINUTES(1));
    emit(sim, "go", MINUTES(1));
    sim_run(sim, MINUTES(70));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "work"), 4);
    scenario_end(sim);
}

// One part of the join is older than the catch-up window, and the other is recent.
static void join_gets_its_old_part(void **state)
{
    (void)state;
    struct sim *sim = begin_without(3, 4, (struct sim_job){.waits = &AFTER_BOTH});
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "other", .waits = &ON_GO, .node = "n2", .work = {"for=4200000"}});
    sim_run(sim, SECONDS(10));
    emit(sim, "go", MINUTES(1));
    sim_run(sim, MINUTES(75));
    assert_int_equal(scenario_starts(sim, "work"), 4);
    sim_node_switch_on(sim->nodes[4]);
    sim_run(sim, MINUTES(3));
    assert_all_ran(sim, 1);
    scenario_end(sim);
}

// The result was written for peers alone, and has the data of its event.
static void worker_gets_no_result_from_before_it_was_selected(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(3, 3, 1, "2026-09-22 10:00:00");
    struct sim_job work = PATIENT;
    work.name = "work";
    work.spread = DEFINITION_SPREAD_ALL;
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "up", .waits = &ON_GO, .node = "n1"});
    scenario_define(sim->nodes[0], &work);
    sim_run(sim, SECONDS(10));
    sim_node_power_cut(sim->nodes[3]);
    emit(sim, "go", MINUTES(1));
    sim_run(sim, MINUTES(61));
    work.workers = DEFINITION_WORKERS_YES;
    scenario_define(sim->nodes[0], &work);
    sim_node_switch_on(sim->nodes[3]);
    sim_run(sim, MINUTES(3));
    assert_int_equal(sim_inspect_count(sim->nodes[3], SIM_COUNT_UPSTREAM_RESULTS), 0);
    assert_int_equal(scenario_starts(sim, "work"), 3);
    scenario_end(sim);
}

enum { PEER_COUNT = 7 };

static bool has_run_ended(const struct sim *sim)
{
    return sim->check->starts[0].ended_ms && sim->check->starts[1].ended_ms;
}

// Returns a fleet in which the first run of `work` has outlasted the history, and lacks its last task.
static struct sim *begin_long_run(void)
{
    struct sim *sim = scenario_begin_with_workers(3, PEER_COUNT, 2, "2026-09-22 10:00:00");
    for (size_t i = 0; i < sim->node_count; i++)
        sim->nodes[i]->disk.prunes = true;
    const struct label edge = {"role", "edge"};
    for (size_t i = PEER_COUNT; i < sim->node_count; i++)
        scenario_relabel(sim->nodes[0], sim->nodes[i], true, edge);
    sim_run(sim, SECONDS(10));
    struct sim_job work = {.name = "work",
                           .every_ms = SECONDS(30),
                           .spread = DEFINITION_SPREAD_ALL,
                           .workers = DEFINITION_WORKERS_YES,
                           .where = {&edge, 1},
                           .busy = DEFINITION_BUSY_ALLOW,
                           .keep_ms = MINUTES(1),
                           .work = {"spread=3600000"}};
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "ship", .waits = &AFTER_WORK});
    scenario_define(sim->nodes[0], &work);
    while (scenario_starts(sim, "work") < 2)
        sim_run(sim, SECONDS(1));
    work.work[0] = NULL;
    scenario_define(sim->nodes[0], &work);
    while (!sim->check->starts[0].ended_ms && !sim->check->starts[1].ended_ms)
        sim_run(sim, SECONDS(10));
    sim_run(sim, MINUTES(4));
    return sim;
}

static void for_each_peer(struct sim *sim, const bool is_chosen[PEER_COUNT], void (*act)(struct sim_node *))
{
    for (size_t i = 0; i < PEER_COUNT; i++)
        if (is_chosen[i])
            act(sim->nodes[i]);
}

// All replicas are replaced during the run. The second time, the new ones restart just after its end.
static void run_with_pruned_tasks_is_reported(void **state)
{
    (void)state;
    for (size_t restart_count = 0; restart_count < 2; restart_count++) {
        struct sim *sim = begin_long_run();
        struct sim_node *survivor = NULL;
        bool survives[PEER_COUNT];
        for (size_t i = 0; i < PEER_COUNT; i++)
            survives[i] = !sim_inspect_job(sim->nodes[i], WORK[0]).has_replica_role;
        for (size_t i = 0; i < PEER_COUNT; i++)
            if (survives[i])
                survivor = sim->nodes[i];
            else
                sim_node_power_cut(sim->nodes[i]);
        sim_run(sim, MINUTES(2));
        assert_false(has_run_ended(sim));
        assert_false(ask(survivor, CONTROL_STATUS).is_named);
        while (!has_run_ended(sim))
            sim_run(sim, SECONDS(10));
        sim_run(sim, SECONDS(10));
        if (restart_count) {
            for_each_peer(sim, survives, sim_node_kill);
            for_each_peer(sim, survives, sim_node_start);
        }
        sim_run(sim, MINUTES(4));
        assert_true(ask(survivor, CONTROL_STATUS).is_named);
        sim_run(sim, MINUTES(10)); // the rest of the run is pruned
        for_each_peer(sim, survives, sim_node_kill);
        for_each_peer(sim, survives, sim_node_start);
        sim_run(sim, MINUTES(2));
        assert_true(ask(survivor, CONTROL_STATUS).is_named);
        scenario_end(sim);
    }
}

// The last task ends while its worker reaches no peer, for longer than the history is kept. The run then
// counts as missed on that node. The second time, the peers are down meanwhile.
static void run_that_ends_out_of_reach_is_reported(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        struct sim *sim = begin_long_run();
        bool is_down[PEER_COUNT];
        memset(is_down, i > 0, sizeof is_down);
        for_each_peer(sim, is_down, sim_node_kill);
        sim_net_isolate(sim, sim->check->starts[sim->check->starts[0].ended_ms ? 1 : 0].node);
        sim_run(sim, MINUTES(1));
        assert_false(has_run_ended(sim));
        while (!has_run_ended(sim))
            sim_run(sim, SECONDS(10));
        sim_run(sim, MINUTES(10));
        sim_net_heal_all(sim);
        for_each_peer(sim, is_down, sim_node_start);
        sim_run(sim, MINUTES(10));
        assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
        scenario_end(sim);
    }
}

// The replicas have kept the run's tasks, so it gets its summary, which is soon pruned.
static void long_run_with_a_summary_is_not_reported(void **state)
{
    (void)state;
    struct sim *sim = begin_long_run();
    while (!has_run_ended(sim))
        sim_run(sim, SECONDS(10));
    for (size_t i = 0; i < 3; i++) {
        sim_run(sim, SECONDS(10));
        restart_all(sim);
        assert_false(ask(sim->nodes[0], CONTROL_STATUS).is_named);
    }
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(results_within_a_long_window_are_run),
        cmocka_unit_test(results_outlast_restarts_and_a_brief_return),
        cmocka_unit_test(results_cross_a_healed_partition),
        cmocka_unit_test(worker_gets_no_result_from_before_it_was_selected),
        cmocka_unit_test(run_with_pruned_tasks_is_reported),
        cmocka_unit_test(long_run_with_a_summary_is_not_reported),
        cmocka_unit_test(run_that_ends_out_of_reach_is_reported),
        cmocka_unit_test(join_gets_its_old_part),
        cmocka_unit_test(results_of_a_backfill_are_run),
        cmocka_unit_test(retried_and_divided_runs_trigger_once),
        cmocka_unit_test(ended_pause_holds_for_a_returning_node),
        cmocka_unit_test(delayed_event_waits_through_a_pause),
        cmocka_unit_test(many_workers_get_each_their_own_results),
        cmocka_unit_test(worker_gets_a_result_that_was_signed_without_the_dependency),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
