// scenario_missed_tasks.c - a run that did not happen stays in the history and in `status`, whether its cause
// expires or its job's placement changes.
#include "tests/sim/scenarios/jobs/missed_work.h"

static const struct definition_trigger ON_OTHER = {.kind = DEFINITION_EVENT, .name = "main/other"};
static const struct sim_job PINNED = {.name = "work", .waits = &ON_GO, .node = "n3"};

// Checks the only run and the job's health before and after a restart, and then lets a later run succeed.
static void end_unhealthy(struct sim *sim, enum ledger_status status, size_t task_count)
{
    assert_one_run(sim, status, task_count);
    dismiss(sim);
    assert_named(sim, true);
    restart_all(sim);
    assert_one_run(sim, status, task_count);
    assert_named(sim, true);
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    job.work[0] = "for=10";
    job.work[1] = NULL;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    scenario_run_now(sim->nodes[0], "work");
    sim_run(sim, SECONDS(30));
    assert_named(sim, false);
    restart_all(sim);
    assert_named(sim, false);
    scenario_end(sim);
}

static void count_missed(const struct control_reply *reply, void *count)
{
    *(size_t *)count +=
        reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task && reply->is.run.status == LEDGER_MISSED;
}

static size_t count_missed_runs(struct sim_node *node)
{
    size_t count = 0;
    scenario_request(
        node, &(struct control_request){.kind = CONTROL_RUNS, .job = WORK[0], .failed = true, .limit = 1000},
        count_missed, &count);
    return count;
}

// 640 runs of two nodes pass while n3 is offline. They follow expired events.
static void every_task_of_a_long_absence_is_recorded(void **state)
{
    (void)state;
    const struct sim_job work = {.name = "work",
                                 .waits = &ON_GO,
                                 .spread = DEFINITION_SPREAD_ALL,
                                 .rate = LIMIT_RATE_MAX,
                                 .work = {"for=10"}};
    struct sim *sim = begin_without_n3(3, &work);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < 640; i++)
        emit(sim, "go", SECONDS(20));
    for (size_t i = 0; i < 2; i++)
        sim_node_kill(sim->nodes[i]);
    sim_run(sim, HOURS(48));
    for (size_t i = 0; i < 2; i++)
        sim_node_start(sim->nodes[i]);
    sim_run(sim, SECONDS(30));
    bring_back_after(sim, MINUTES(2));
    assert_int_equal(count_missed_runs(sim->nodes[2]), 640);
    scenario_end(sim);
}

// The node returns before or after the event is dropped. Of six nodes, most are no replicas.
static void task_is_missed_if_its_event_expires(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct sim *sim = begin_without_n3(i / 2 ? 6 : 3, &EVERYWHERE);
        emit(sim, "go", SECONDS(5));
        bring_back_after(sim, i % 2 ? MINUTES(3) : SECONDS(5));
        end_unhealthy(sim, LEDGER_MISSED, sim->node_count);
    }
}

static void task_is_missed_if_its_event_expires_in_a_partition(void **state)
{
    (void)state;
    struct sim *sim = begin(3, &EVERYWHERE);
    sim_run(sim, MINUTES(1));
    scenario_partition(sim, 3, 4);
    emit(sim, "go", SECONDS(5));
    sim_run(sim, MINUTES(3));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(3));
    end_unhealthy(sim, LEDGER_MISSED, 3);
}

static void task_is_missed_if_its_request_expires(void **state)
{
    (void)state;
    for (int is_dropped = 0; is_dropped < 2; is_dropped++) {
        struct sim *sim = begin_without_n3(3, &EVERYWHERE);
        scenario_run_now(sim->nodes[0], "work");
        bring_back_after_hours(sim, is_dropped ? 26 : 2);
        end_unhealthy(sim, LEDGER_MISSED, 3);
    }
}

static void request_for_one_node_misses_no_other(void **state)
{
    (void)state;
    struct sim *sim = begin_without_n3(3, &EVERYWHERE);
    const struct sim_record request = sim_job_run_on(sim, "work", &sim->nodes[0]->identity->id);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], request), SIM_PUT_ADDED);
    bring_back_after_hours(sim, 26);
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_OK);
    assert_named(sim, false);
    scenario_end(sim);
}

static void missed_task_is_excused_by_sleep_or_a_later_run(void **state)
{
    (void)state;
    for (int may_sleep = 0; may_sleep < 2; may_sleep++) {
        struct sim *sim = begin(3, &EVERYWHERE);
        if (may_sleep)
            scenario_allow_sleep(sim->nodes[2]);
        sim_run(sim, SECONDS(5));
        sim_node_kill(sim->nodes[2]);
        emit(sim, "go", SECONDS(5));
        if (!may_sleep)
            emit(sim, "go", HOURS(1));
        bring_back_after(sim, MINUTES(3));
        assert_named(sim, !may_sleep); // the job is healthy, but has dropped an event
        dismiss(sim);
        assert_named(sim, false);
        scenario_end(sim);
    }
}

static void task_is_missed_if_the_event_trigger_is_edited(void **state)
{
    (void)state;
    for (int expires = 0; expires < 2; expires++) {
        struct sim *sim = begin_without_n3(3, &EVERYWHERE);
        struct sim_job edited = EVERYWHERE;
        emit(sim, "go", expires ? SECONDS(20) : HOURS(1));
        edited.waits = &ON_OTHER;
        scenario_define(sim->nodes[0], &edited);
        bring_back_after(sim, expires ? MINUTES(3) : SECONDS(1));
        end_unhealthy(sim, LEDGER_MISSED, 3);
    }
}

enum cause { BY_EVENT, BY_REQUEST, BY_CALENDAR, BY_MEMBER, CAUSE_COUNT };

static void blocked_run_is_in_status(void **state)
{
    (void)state;
    static const struct definition_trigger ON_DEATH = {
        .kind = DEFINITION_MEMBER, .changes = DEFINITION_MEMBER_DEAD, .node = "n3"};
    for (enum cause cause = BY_EVENT; cause < CAUSE_COUNT; cause++) {
        struct sim_job job = PINNED;
        job.waits = cause == BY_CALENDAR ? NULL : cause == BY_MEMBER ? &ON_DEATH : &ON_GO;
        job.at_ms = cause == BY_CALENDAR ? scenario_time("2026-09-22 10:01:00") : 0;
        struct sim *sim = begin_without_n3(3, &job);
        if (cause == BY_EVENT)
            emit(sim, "go", SECONDS(5));
        if (cause == BY_REQUEST)
            scenario_run_now(sim->nodes[0], "work");
        bring_back_after(sim, cause == BY_EVENT ? SECONDS(5) : MINUTES(cause == BY_MEMBER ? 11 : 80));
        end_unhealthy(sim, LEDGER_BLOCKED, 0);
    }
}

static void missed_run_outlasts_an_edit_of_the_placement(void **state)
{
    (void)state;
    for (int was_everywhere = 0; was_everywhere < 2; was_everywhere++) {
        struct sim *sim = begin_without_n3(3, was_everywhere ? &EVERYWHERE : &PINNED);
        struct sim_job edited = was_everywhere ? EVERYWHERE : PINNED;
        emit(sim, "go", HOURS(1));
        edited.spread = was_everywhere ? 0 : DEFINITION_SPREAD_ALL;
        scenario_define(sim->nodes[0], &edited);
        bring_back_after(sim, SECONDS(5));
        assert_named(sim, true);
        restart_all(sim);
        assert_named(sim, true);
        scenario_end(sim);
    }
}

static void failure_outlasts_an_edit_of_the_placement(void **state)
{
    (void)state;
    for (int was_everywhere = 0; was_everywhere < 2; was_everywhere++) {
        struct sim_job job = {.name = "work", .waits = &ON_GO, .work = {"exit=1"}};
        job.spread = was_everywhere ? DEFINITION_SPREAD_ALL : 0;
        struct sim *sim = begin(5, &job);
        emit(sim, "go", HOURS(1));
        job.spread = was_everywhere ? 0 : DEFINITION_SPREAD_ALL;
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, MINUTES(1));
        end_unhealthy(sim, LEDGER_FAILED, was_everywhere ? 5 : 0);
    }
}

// The other nodes succeed later than the one that fails, which does not make up for it.
static void failed_task_outlasts_the_removal_of_spread(void **state)
{
    (void)state;
    for (size_t failing = 0; failing < 3; failing++) {
        struct sim_job job = EVERYWHERE;
        job.work[0] = "exit=1";
        struct sim *sim = begin(3, &job);
        for (size_t i = 0; i < 3; i++) {
            const struct node_id *id = &sim->nodes[(failing + i) % 3]->identity->id;
            assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_run_on(sim, "work", id)),
                             SIM_PUT_ADDED);
            sim_run(sim, SECONDS(5));
            scenario_define(sim->nodes[0], &EVERYWHERE);
            sim_run(sim, SECONDS(5));
        }
        sim_run(sim, MINUTES(11)); // the requests expire
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "work", .waits = &ON_GO});
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "work"), 3);
        assert_named(sim, true);
        restart_all(sim);
        assert_named(sim, true);
        scenario_end(sim);
    }
}

static void success_on_every_node_outlasts_the_removal_of_spread(void **state)
{
    (void)state;
    struct sim *sim = begin(3, &(struct sim_job){.name = "work", .waits = &ON_GO, .work = {"exit=1"}});
    emit(sim, "go", HOURS(1));
    scenario_define(sim->nodes[0], &EVERYWHERE);
    sim_run(sim, SECONDS(5));
    emit(sim, "go", HOURS(1));
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "work", .waits = &ON_GO});
    sim_run(sim, MINUTES(1));
    assert_named(sim, false);
    restart_all(sim);
    assert_named(sim, false);
    scenario_end(sim);
}

enum placement { ON_ONE, ON_ALL, IN_SHARDS, ROLLING, PLACEMENT_COUNT };

static void define_placed(struct sim *sim, enum placement placement)
{
    struct sim_job job = {.name = "work", .waits = &ON_GO};
    job.spread = placement == ON_ALL ? DEFINITION_SPREAD_ALL : 0;
    if (placement == IN_SHARDS)
        job.parts = (struct spread){.kind = SPREAD_SHARDS, .count = 2};
    if (placement == ROLLING)
        job.parts = (struct spread){.kind = SPREAD_ROLLING};
    scenario_define(sim->nodes[0], &job);
}

static void manual_run_is_not_repeated_by_an_edit_of_the_placement(void **state)
{
    (void)state;
    static const size_t START_COUNTS[] = {[ON_ONE] = 1, [ON_ALL] = 3, [IN_SHARDS] = 2, [ROLLING] = 3};
    for (enum placement from = ON_ONE; from < PLACEMENT_COUNT; from++)
        for (enum placement to = ON_ONE; to < PLACEMENT_COUNT; to++) {
            if (from == to)
                continue;
            struct sim *sim = scenario_begin(3, 3, "2026-09-22 10:00:00");
            define_placed(sim, from);
            sim_run(sim, SECONDS(10));
            scenario_run_now(sim->nodes[0], "work");
            sim_run(sim, SECONDS(20));
            define_placed(sim, to);
            sim_run(sim, SECONDS(20));
            assert_int_equal(scenario_starts(sim, "work"), START_COUNTS[from]);
            restart_all(sim);
            sim_run(sim, MINUTES(9)); // the request expires
            assert_int_equal(scenario_starts(sim, "work"), START_COUNTS[from]);
            assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).run_count, 1);
            assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_OK);
            assert_named(sim, false);
            scenario_run_now(sim->nodes[0], "work");
            sim_run(sim, SECONDS(20));
            assert_int_equal(scenario_starts(sim, "work"), START_COUNTS[from] + START_COUNTS[to]);
            scenario_end(sim);
        }
}

static void waiting_manual_run_is_missed_after_an_edit_of_the_placement(void **state)
{
    (void)state;
    for (int was_everywhere = 0; was_everywhere < 2; was_everywhere++) {
        struct sim_job job = PINNED;
        job.spread = was_everywhere ? DEFINITION_SPREAD_ALL : 0;
        struct sim *sim = begin_without_n3(3, &job);
        scenario_run_now(sim->nodes[0], "work");
        sim_run(sim, SECONDS(5));
        define_placed(sim, was_everywhere ? ON_ONE : ON_ALL);
        bring_back_after(sim, MINUTES(11));
        end_unhealthy(sim, LEDGER_MISSED, 0);
    }
}

// The only node that has the request goes down, and returns 2 or 20 minutes after its expiry.
static void late_manual_run_is_missed_after_an_edit_of_the_placement(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        const bool was_everywhere = i % 2;
        struct sim_job job = {.name = "work", .waits = &ON_GO, .node = "n2"};
        job.spread = was_everywhere ? DEFINITION_SPREAD_ALL : 0;
        struct sim *sim = begin(3, &job);
        sim_net_isolate(sim, 2);
        scenario_run_now(sim->nodes[2], "work");
        sim_node_kill(sim->nodes[2]);
        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(5));
        define_placed(sim, was_everywhere ? ON_ONE : ON_ALL);
        bring_back_after(sim, MINUTES(i / 2 ? 30 : 12));
        end_unhealthy(sim, LEDGER_MISSED, 0);
    }
}

// Of six nodes, some are no replicas.
static void run_is_missed_if_all_its_nodes_are_offline(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct sim_job job = EVERYWHERE;
        job.node = "n3";
        struct sim *sim = begin_without_n3(i / 2 ? 6 : 3, &job);
        if (i % 2)
            scenario_run_now(sim->nodes[0], "work");
        else
            emit(sim, "go", SECONDS(5));
        sim_run(sim, MINUTES(i % 2 ? 11 : 1));
        assert_one_run(sim, LEDGER_MISSED, 1);
        assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
        for (size_t k = 0; k < sim->node_count; k++)
            if (k != 2) {
                sim_node_kill(sim->nodes[k]);
                sim_node_start(sim->nodes[k]);
            }
        sim_run(sim, MINUTES(2));
        assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
        bring_back_after(sim, MINUTES(3));
        end_unhealthy(sim, LEDGER_MISSED, 1);
    }
}

static void run_in_a_partition_is_not_missed(void **state)
{
    (void)state;
    struct sim_job job = EVERYWHERE;
    job.node = "n3";
    job.work[0] = "for=5000";
    struct sim *sim = begin(3, &job);
    sim_run(sim, MINUTES(1));
    scenario_partition(sim, 3, 4);
    const struct sim_record event = sim_job_emit(sim, "go", MINUTES(1));
    struct sim_record copy = {.id = event.id};
    buffer_add(&copy.envelope, event.envelope.data, event.envelope.size);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], event), SIM_PUT_ADDED);
    assert_int_equal(sim_client_put(sim, sim->nodes[2], copy), SIM_PUT_ADDED);
    sim_run(sim, MINUTES(3));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(3));
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).run_count, 1);
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, LEDGER_OK);
    assert_named(sim, false);
    scenario_end(sim);
}

// The edit excludes the absent node, or another one.
static void absent_node_outlasts_an_edit_of_the_selector(void **state)
{
    (void)state;
    for (int stays_selected = 0; stays_selected < 2; stays_selected++) {
        struct sim *sim = begin_without_n3(3, &EVERYWHERE);
        struct sim_job edited = EVERYWHERE;
        emit(sim, "go", SECONDS(5));
        sim_run(sim, SECONDS(10));
        edited.node = stays_selected ? "n3" : "n1";
        scenario_define(sim->nodes[0], &edited);
        bring_back_after(sim, MINUTES(70));
        const struct report report = ask(sim->nodes[0], CONTROL_RUNS);
        assert_int_equal(report.status, LEDGER_MISSED);
        assert_int_equal(report.task_count, 3);
        assert_named(sim, stays_selected);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(task_is_missed_if_its_event_expires),
        cmocka_unit_test(every_task_of_a_long_absence_is_recorded),
        cmocka_unit_test(task_is_missed_if_its_event_expires_in_a_partition),
        cmocka_unit_test(task_is_missed_if_its_request_expires),
        cmocka_unit_test(request_for_one_node_misses_no_other),
        cmocka_unit_test(missed_task_is_excused_by_sleep_or_a_later_run),
        cmocka_unit_test(task_is_missed_if_the_event_trigger_is_edited),
        cmocka_unit_test(blocked_run_is_in_status),
        cmocka_unit_test(missed_run_outlasts_an_edit_of_the_placement),
        cmocka_unit_test(failure_outlasts_an_edit_of_the_placement),
        cmocka_unit_test(failed_task_outlasts_the_removal_of_spread),
        cmocka_unit_test(success_on_every_node_outlasts_the_removal_of_spread),
        cmocka_unit_test(manual_run_is_not_repeated_by_an_edit_of_the_placement),
        cmocka_unit_test(waiting_manual_run_is_missed_after_an_edit_of_the_placement),
        cmocka_unit_test(late_manual_run_is_missed_after_an_edit_of_the_placement),
        cmocka_unit_test(run_is_missed_if_all_its_nodes_are_offline),
        cmocka_unit_test(run_in_a_partition_is_not_missed),
        cmocka_unit_test(absent_node_outlasts_an_edit_of_the_selector),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
