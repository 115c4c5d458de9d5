// scenario_expired_tasks.c - a throttled or debounced event, or a `run --on`, expires while a node of a
// `--spread all` job is offline.
#include "tests/sim/scenarios/jobs/missed_work.h"
#include "tests/sim/world/sim_report.h"

static const struct definition_trigger PACED[] = {
    {.kind = DEFINITION_EVENT, .name = "main/go", .throttle_ms = MINUTES(10)},
    {.kind = DEFINITION_EVENT, .name = "main/go", .quiet_ms = SECONDS(5)}};

static void miss_paced_burst(const char *node, size_t task_count)
{
    for (size_t i = 0; i < COUNT_OF(PACED); i++) {
        struct sim_job job = EVERYWHERE;
        job.waits = &PACED[i];
        job.node = node;
        struct sim *sim = begin_without_n3(3, &job);
        for (size_t k = 0; k < 3; k++)
            emit(sim, "go", SECONDS(20));
        sim_run(sim, MINUTES(2));
        assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
        bring_back_after(sim, MINUTES(1));
        assert_named(sim, true);
        if (node || PACED[i].quiet_ms) // otherwise the newest row counts the throttled events
            assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).task_count, task_count);
        if (node)
            assert_one_run(sim, LEDGER_MISSED, task_count);
        scenario_end(sim);
    }
}

static void paced_burst_is_one_missed_run(void **state)
{
    (void)state;
    miss_paced_burst("n3", 1);
}

static void paced_burst_is_missed_by_one_node(void **state)
{
    (void)state;
    miss_paced_burst(NULL, 3);
}

// Only n3 runs for the first event, so it owes no run for the second, whether or not the others start one.
static void paced_event_is_not_missed_within_the_throttle(void **state)
{
    (void)state;
    for (int is_alone = 0; is_alone < 2; is_alone++) {
        struct sim_job job = EVERYWHERE;
        job.waits = &PACED[0];
        job.node = "n3";
        struct sim *sim = begin(3, &job);
        emit(sim, "go", SECONDS(5));
        sim_run(sim, MINUTES(2));
        job.node = NULL;
        if (!is_alone)
            scenario_define(sim->nodes[0], &job);
        sim_node_kill(sim->nodes[2]);
        sim_run(sim, SECONDS(15));
        emit(sim, "go", SECONDS(5));
        bring_back_after(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "work"), is_alone ? 1 : 3);
        assert_named(sim, false);
        scenario_end(sim);
    }
}

static void run_on(struct sim *sim, size_t index)
{
    const struct sim_record request = sim_job_run_on(sim, "work", &sim->nodes[index]->identity->id);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], request), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(10));
}

// Only a success on that node makes up for it.
static void request_for_an_offline_node_is_missed(void **state)
{
    (void)state;
    for (size_t i = 0; i < 3; i++) {
        struct sim *sim = begin_without_n3(i == 2 ? 6 : 3, &EVERYWHERE);
        run_on(sim, 2);
        sim_run(sim, MINUTES(11));
        assert_one_run(sim, LEDGER_MISSED, 0);
        run_on(sim, 0);
        assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
        if (i == 1)
            bring_back_after_hours(sim, 26);
        else
            bring_back_after(sim, MINUTES(10));
        assert_named(sim, true);
        restart_all(sim);
        assert_named(sim, true);
        run_on(sim, 2);
        assert_named(sim, false);
        scenario_end(sim);
    }
}

static void request_for_an_offline_worker_is_missed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(3, 2, 3, "2026-09-22 10:00:00");
    struct sim_job job = EVERYWHERE;
    job.workers = DEFINITION_WORKERS_YES;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(10));
    sim_node_kill(sim->nodes[2]);
    run_on(sim, 2);
    sim_run(sim, MINUTES(11));
    assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
    bring_back_after(sim, MINUTES(10));
    assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
    run_on(sim, 2);
    assert_false(ask(sim->nodes[0], CONTROL_STATUS).is_named);
    scenario_end(sim);
}

// Of the job's two workers, n3 goes offline and n4 runs the event. Only the first four fates are a miss.
static void event_for_an_offline_worker_is_missed(void **state)
{
    (void)state;
    enum {
        PLAIN,
        BOTH_GO_OFFLINE,
        EDITED,
        PAUSED_LATER,
        HAS_RUN,
        MAY_SLEEP,
        SELECTED_LATER,
        PAUSED,
        CANCELLED
    };
    const struct label edge = {"edge", "yes"}, sleeper = {"may-sleep", "yes"};
    for (int fate = PLAIN; fate <= CANCELLED; fate++) {
        struct sim *sim = scenario_begin_with_workers(3, 2, 2, "2026-09-22 10:00:00");
        struct sim_node *peer = sim->nodes[0];
        struct sim_job job = EVERYWHERE;
        const struct label label = fate == MAY_SLEEP ? sleeper : edge;
        job.workers = DEFINITION_WORKERS_YES;
        job.where = (struct labels){.items = &label, .count = 1};
        for (size_t i = fate == SELECTED_LATER ? 3 : 2; i < 4; i++)
            scenario_relabel(peer, sim->nodes[i], true, label);
        scenario_define(peer, &job);
        if (fate == PAUSED)
            scenario_pause(peer, "work");
        sim_run(sim, SECONDS(10));
        if (fate != HAS_RUN)
            sim_node_kill(sim->nodes[2]);
        emit(sim, "go", MINUTES(2));
        if (fate == HAS_RUN || fate == BOTH_GO_OFFLINE)
            sim_node_kill(sim->nodes[fate == HAS_RUN ? 2 : 3]);
        if (fate == EDITED) {
            job.not_node = "n4";
            scenario_define(peer, &job);
        }
        if (fate == CANCELLED)
            scenario_cancel(peer, "work");
        sim_run(sim, MINUTES(2));
        if (fate == SELECTED_LATER)
            scenario_relabel(peer, sim->nodes[2], true, label);
        if (fate == PAUSED_LATER) {
            scenario_pause(peer, "work");
            sim_run(sim, MINUTES(1));
        }
        if (fate == PAUSED || fate == PAUSED_LATER)
            scenario_resume(peer, "work");
        bring_back_after(sim, MINUTES(2));
        if (fate <= PAUSED_LATER)
            dismiss(sim);
        assert_int_equal(ask(peer, CONTROL_STATUS).is_named, fate <= PAUSED_LATER);
        emit(sim, "go", MINUTES(2));
        assert_false(ask(peer, CONTROL_STATUS).is_named);
        scenario_end(sim);
    }
}

static void missed_run_outlasts_a_change_of_labels(void **state)
{
    (void)state;
    const struct label edge = {"edge", "yes"};
    struct sim_job job = EVERYWHERE;
    job.where = (struct labels){.items = &edge, .count = 1};
    struct sim *sim = begin_without_n3(3, &job);
    for (size_t i = 0; i < 3; i++)
        scenario_relabel(sim->nodes[0], sim->nodes[i], false, edge);
    sim_run(sim, SECONDS(10));
    emit(sim, "go", MINUTES(1));
    bring_back_after(sim, MINUTES(3));
    scenario_relabel(sim->nodes[0], sim->nodes[2], false, (struct label){"edge", "no"});
    restart_all(sim);
    assert_one_run(sim, LEDGER_MISSED, 3);
    scenario_end(sim);
}

static void count_missed(const struct control_reply *reply, void *count)
{
    *(size_t *)count +=
        reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task && reply->is.run.status == LEDGER_MISSED;
}

static void missed_run_outlasts_pruning_and_an_expulsion(void **state)
{
    (void)state;
    struct sim_job job = EVERYWHERE;
    job.keep_runs = 2;
    struct sim *sim = begin_without_n3(3, &job);
    for (size_t i = 0; i < 5; i++)
        emit(sim, "go", HOURS(3));
    sim_run(sim, MINUTES(70));
    scenario_expel(sim->nodes[0], sim->nodes[2]);
    size_t missed_count = 0;
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_RUNS, .job = WORK[0], .limit = 9},
                     count_missed, &missed_count);
    assert_int_equal(missed_count, 5);
    scenario_end(sim);
}

static void cancelled_run_is_not_missed(void **state)
{
    (void)state;
    struct sim *sim = begin_without_n3(3, &EVERYWHERE);
    emit(sim, "go", MINUTES(1));
    scenario_cancel(sim->nodes[0], "work");
    bring_back_after(sim, MINUTES(10));
    assert_one_run(sim, LEDGER_CANCELLED, 3);
    scenario_end(sim);
}

// At least one of the absent peers is no replica.
static void returning_peer_follows_its_missed_task(void **state)
{
    (void)state;
    static const struct definition_trigger FAILURE = {
        .kind = DEFINITION_AFTER, .jobs = WORK, .job_count = 1, .outcome = DEFINITION_OUTCOME_NOT_OK};
    for (size_t absent = 1; absent < 5; absent++) {
        struct sim *sim = begin(5, &EVERYWHERE);
        scenario_define(sim->nodes[0],
                        &(struct sim_job){.name = "fix", .waits = &FAILURE, .spread = DEFINITION_SPREAD_ALL});
        sim_run(sim, SECONDS(10));
        sim_node_power_cut(sim->nodes[absent]);
        emit(sim, "go", SECONDS(30));
        sim_run(sim, MINUTES(6));
        sim_node_switch_on(sim->nodes[absent]);
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "fix"), 1);
        scenario_end(sim);
    }
}

static void each_of_many_offline_workers_gets_a_record(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(3, 1, 270, "2026-09-22 10:00:00");
    struct sim_job job = EVERYWHERE;
    job.workers = DEFINITION_WORKERS_YES;
    for (size_t i = 1; i < sim->node_count; i++)
        sim_node_kill(sim->nodes[i]);
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < 3; i++)
        emit(sim, "go", MINUTES(1));
    sim_run(sim, MINUTES(3));
    assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
    job.spread = DEFINITION_SPREAD_ONE; // only the two pages of the record still name the workers
    scenario_define(sim->nodes[0], &job);
    const struct report report = ask(sim->nodes[0], CONTROL_RUNS);
    assert_int_equal(report.task_count, 271);
    assert_int_equal(report.status, LEDGER_MISSED);
    scenario_end(sim);
}

// The run outlasts the partition.
static void request_for_a_node_in_a_partition_is_not_missed(void **state)
{
    (void)state;
    struct sim_job job = EVERYWHERE;
    job.work[0] = "for=780000";
    struct sim *sim = begin(3, &job);
    scenario_partition(sim, 3, 4);
    const struct sim_record request = sim_job_run_on(sim, "work", &sim->nodes[2]->identity->id);
    struct sim_record copy = {.id = request.id};
    buffer_add(&copy.envelope, request.envelope.data, request.envelope.size);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], request), SIM_PUT_ADDED);
    assert_int_equal(sim_client_put(sim, sim->nodes[2], copy), SIM_PUT_ADDED);
    sim_run(sim, MINUTES(11));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(4));
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "ship"), 1);
    assert_named(sim, false);
    scenario_end(sim);
}

// An edit moves the job away from its offline node. A waiting event moves with it, and `run --on` cannot.
static void request_for_an_excluded_node_is_missed(void **state)
{
    (void)state;
    for (int is_request = 0; is_request < 2; is_request++) {
        struct sim_job job = EVERYWHERE;
        job.node = "n3";
        struct sim *sim = begin_without_n3(3, &job);
        if (is_request)
            run_on(sim, 2);
        else
            emit(sim, "go", MINUTES(5));
        job.node = "n1";
        scenario_define(sim->nodes[0], &job);
        bring_back_after(sim, MINUTES(1));
        sim_run(sim, MINUTES(9));
        assert_int_equal(scenario_starts(sim, "work"), !is_request);
        if (is_request)
            assert_one_run(sim, LEDGER_MISSED, 0);
        else
            assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_OK);
        assert_int_equal(scenario_starts(sim, "ship"), !is_request);
        assert_named(sim, false);
        scenario_end(sim);
    }
}

// `work` runs on every node after `up`. Returns the fleet after `up` has run without node `absent`.
static struct sim *miss_upstream(size_t peer_count, size_t absent, const struct sim_job *up)
{
    static const char *const UP[] = {"main/up"};
    static const struct definition_trigger AFTER_UP = {.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};
    struct sim *sim = scenario_begin_with_workers(3, peer_count, 5 - peer_count, "2026-09-22 10:00:00");
    struct sim_job work = EVERYWHERE;
    work.waits = &AFTER_UP;
    work.workers = DEFINITION_WORKERS_YES;
    scenario_define(sim->nodes[0], up);
    scenario_define(sim->nodes[0], &work);
    sim_run(sim, SECONDS(10));
    sim_node_power_cut(sim->nodes[absent]);
    sim_run(sim, SECONDS(20));
    emit(sim, "go", HOURS(3));
    return sim;
}

static const struct sim_job UP_ON_N1 = {.name = "up", .waits = &ON_GO, .node = "n1"};

// The absent node is a replica of `work`, another peer, or a worker.
static void task_after_an_expired_result_is_missed(void **state)
{
    (void)state;
    for (size_t absent = 2; absent < 5; absent++) {
        struct sim *sim = miss_upstream(absent == 4 ? 3 : 5, absent, &UP_ON_N1);
        sim_run(sim, MINUTES(63));
        sim_node_switch_on(sim->nodes[absent]);
        sim_run(sim, MINUTES(3));
        assert_int_equal(scenario_starts(sim, "work"), 4);
        assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_MISSED);
        assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
        restart_all(sim);
        assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
        emit(sim, "go", MINUTES(1));
        sim_run(sim, SECONDS(10));
        assert_named(sim, false);
        scenario_end(sim);
    }
}

// The node returns in time for the result, or runs its own upstream task after the record was written.
static void task_after_a_late_result_is_not_missed(void **state)
{
    (void)state;
    for (size_t i = 0; i < 3; i++) {
        struct sim_job up = EVERYWHERE;
        up.name = "up";
        struct sim *sim = miss_upstream(5, i ? 1 + i : 3, i ? &up : &UP_ON_N1);
        sim_run(sim, MINUTES(i ? 63 : 5));
        sim_node_switch_on(sim->nodes[i ? 1 + i : 3]);
        sim_run(sim, MINUTES(i ? 3 : 60));
        assert_int_equal(scenario_starts(sim, "work"), 5);
        assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_OK);
        assert_named(sim, false);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(task_after_an_expired_result_is_missed),
        cmocka_unit_test(task_after_a_late_result_is_not_missed),
        cmocka_unit_test(paced_burst_is_one_missed_run),
        cmocka_unit_test(paced_burst_is_missed_by_one_node),
        cmocka_unit_test(paced_event_is_not_missed_within_the_throttle),
        cmocka_unit_test(request_for_an_offline_node_is_missed),
        cmocka_unit_test(request_for_an_offline_worker_is_missed),
        cmocka_unit_test(event_for_an_offline_worker_is_missed),
        cmocka_unit_test(missed_run_outlasts_a_change_of_labels),
        cmocka_unit_test(missed_run_outlasts_pruning_and_an_expulsion),
        cmocka_unit_test(cancelled_run_is_not_missed),
        cmocka_unit_test(returning_peer_follows_its_missed_task),
        cmocka_unit_test(each_of_many_offline_workers_gets_a_record),
        cmocka_unit_test(request_for_a_node_in_a_partition_is_not_missed),
        cmocka_unit_test(request_for_an_excluded_node_is_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
