// scenario_transient.c - transient jobs run once, also on a node that returns hours later, and leave nothing
// behind when they expire. The simulator's run requests for them are valid for 130 minutes.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

#include "node/io/store/database.h"
#include "node/io/store/prune_storage.h"
#include "node/io/store/schema.h"
#include "proto/record/transient_job.h"

#define START "2026-09-22 10:50:00"

static struct sim_job job_of(struct sim *sim, uint64_t life_ms, char name[NAME_SIZE])
{
    transient_name(TRANSIENT_EXEC, (uint32_t)sim->jobs->name_count, sim_wall_ms(sim) + (int64_t)life_ms,
                   name);
    return (struct sim_job){.name = name,
                            .spread = DEFINITION_SPREAD_ALL,
                            .on_lost = DEFINITION_ON_LOST_REPORT,
                            .work = {"for=100", "say=100"}};
}

static void start(struct sim *sim, struct sim_job job)
{
    scenario_define(sim->nodes[0], &job);
    scenario_run_now(sim->nodes[0], job.name);
    sim_run(sim, SECONDS(1));
}

static int64_t count(struct sim_node *node, const char *sql)
{
    int64_t number = -1;
    assert_int_equal(database_number(&node->disk.database, sql, NULL, &number), 0);
    return number;
}

static void late_nodes_run_it_once(void **state)
{
    (void)state;
    char late[NAME_SIZE], cancelled[NAME_SIZE], rolled[NAME_SIZE];
    struct sim *sim = scenario_begin(1, 3, START);
    sim_node_power_cut(sim->nodes[1]);
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    start(sim, job_of(sim, HOURS(9), late));
    start(sim, job_of(sim, HOURS(9), cancelled));
    scenario_cancel(sim->nodes[0], cancelled);
    struct sim_job rollout = job_of(sim, HOURS(9), rolled);
    rollout.spread = DEFINITION_SPREAD_ONE;
    rollout.parts.kind = SPREAD_ROLLING;
    start(sim, rollout);
    // Its history pushes the first runs out of the recent records that a node loads when it starts.
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "beat", .every_ms = SECONDS(20)});
    sim_run(sim, MINUTES(123));
    sim_node_kill(sim->nodes[0]);
    sim_node_start(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(count(sim->nodes[0], "SELECT COUNT(*) FROM item WHERE job GLOB '*.00000000.*'"),
                     3); // a claim, a result and the run record
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(8));
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, late), 2);
    assert_int_equal(scenario_starts(sim, rolled), 2);
    assert_int_equal(scenario_starts(sim, cancelled), 1);
    scenario_end(sim);
}

// The same holds for `run --within` of an ordinary job. The node boots with a clock that is `behind_ms` slow.
static void return_after_days(int64_t behind_ms)
{
    char name[NAME_SIZE];
    struct sim *sim = scenario_begin(4, 2, START);
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    transient_name("on-request", 0, sim_wall_ms(sim) + (int64_t)HOURS(120), name);
    start(sim, (struct sim_job){.name = name, .spread = DEFINITION_SPREAD_ALL});
    start(sim, (struct sim_job){.name = "on-request-all", .spread = DEFINITION_SPREAD_ALL});
    start(sim, (struct sim_job){.name = "on-request-pinned", .node = "n2"});
    start(sim, (struct sim_job){.name = "on-request-done"});
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(sim->nodes[0]);
    sim_run(sim, HOURS(72));
    sim_node_switch_on(sim->nodes[0]);
    sim_node_step_clock(sim->nodes[1], -behind_ms);
    sim->nodes[1]->has_time_source = !behind_ms;
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(2));
    sim->nodes[1]->has_time_source = true;
    sim_node_step_clock(sim->nodes[1], behind_ms);
    sim_run(sim, MINUTES(3));
    sim_node_power_cut(sim->nodes[0]);
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, name), 2);
    assert_int_equal(scenario_starts(sim, "on-request-all"), 2);
    assert_int_equal(scenario_starts(sim, "on-request-pinned"), 1);
    assert_int_equal(scenario_starts(sim, "on-request-done"), 1);
    sim_node_switch_on(sim->nodes[0]);
    scenario_end(sim);
}

static void requests_wait_for_days(void **state)
{
    (void)state;
    return_after_days(0);
    return_after_days((int64_t)HOURS(72));
}

static void a_request_whose_outcome_was_deleted_does_not_run_again(void **state)
{
    (void)state;
    static const char MANUAL[] = "SELECT COUNT(*) FROM item WHERE cause IS NOT NULL";
    struct sim *sim = scenario_begin(5, 1, START);
    start(sim, (struct sim_job){.name = "on-request", .every_ms = MINUTES(5), .keep_runs = 4});
    assert_true(count(sim->nodes[0], MANUAL) > 0);
    sim_run(sim, MINUTES(131));
    struct database *database = &sim->nodes[0]->disk.database; // the simulated disk does not prune by itself
    struct prune_task task;
    assert_int_equal(prune_plan(database, "main/on-request", 0, 4, &task), 0);
    while (!prune_is_done(&task))
        assert_int_equal(prune_step(database, &task), 0);
    assert_true(count(sim->nodes[0], MANUAL) > 0); // kept with its request; 1.0.0 would have deleted it
    assert_int_equal(database_execute(database, "DELETE FROM item WHERE cause IS NOT NULL"), 0);
    assert_int_equal(count(sim->nodes[0], MANUAL), 0);
    assert_int_equal(database_execute(database, SCHEMA_MARK_UNPINNED), 0); // as the upgrade does
    sim_node_kill(sim->nodes[0]);
    sim_node_start(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(count(sim->nodes[0], MANUAL), 1); // the skip record that says why
    assert_int_equal(count(sim->nodes[0], "SELECT COUNT(run) FROM item WHERE cause IS NOT NULL"), 0);
    scenario_end(sim);
}

static void nothing_remains_after_the_expiry(void **state)
{
    (void)state;
    static const char ROWS[] =
        "SELECT (SELECT COUNT(*) FROM ledger) + (SELECT COUNT(*) FROM item) + (SELECT COUNT(*) FROM segment) "
        "+ (SELECT COUNT(*) FROM history_end) + (SELECT COUNT(*) FROM record WHERE kind BETWEEN 32 AND 35) + "
        "(SELECT COUNT(*) FROM meta WHERE key GLOB '*.tmp*')";
    char names[6][NAME_SIZE];
    struct sim *sim = scenario_begin(2, 5, "2026-09-22 10:45:00");
    sim_run(sim, MINUTES(10));
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        struct sim_job job = job_of(sim, MINUTES(1), names[i]);
        job.spread = i % 2 ? DEFINITION_SPREAD_ONE : DEFINITION_SPREAD_ALL;
        job.parts = i % 2 ? (struct spread){.kind = SPREAD_ROLLING, .batch_count = 5} : (struct spread){0};
        start(sim, job);
        assert_int_equal(scenario_starts(sim, names[i]), 5);
    }
    scenario_pause(sim->nodes[0], names[0]);
    scenario_resume(sim->nodes[0], names[0]);
    scenario_delete(sim->nodes[0], names[1]);
    sim_run(sim, MINUTES(1));
    assert_true(count(sim->nodes[4], ROWS) > 30);
    sim_node_power_cut(sim->nodes[4]);
    sim_run(sim, MINUTES(7));
    sim_node_switch_on(sim->nodes[4]);
    sim_run(sim, MINUTES(10));
    for (size_t i = 0; i < sim->node_count; i++) {
        assert_int_equal(sim_inspect_count(sim->nodes[i], SIM_COUNT_TABLE_ENTRIES), 0);
        assert_int_equal(sim_inspect_count(sim->nodes[i], SIM_COUNT_JOBS), 0);
        assert_int_equal(count(sim->nodes[i], ROWS), 0);
        assert_int_equal(sim_inspect_count(sim->nodes[i], SIM_COUNT_SETTLED_HISTORIES), 0);
    }
    scenario_end(sim);
}

enum fate { FINISHED, AWAITS_NODE, AWAITS_RETRY, DISMISSED, INTERRUPTED, UNSTARTED, STRANDED };

// Returns the exit status of `status` after a power cut that outlasts the work.
static uint32_t status_after_outage(size_t node_count, enum spread_kind kind, enum fate fate)
{
    char name[NAME_SIZE];
    struct sim *sim = scenario_begin(6, node_count, START);
    struct sim_job job = job_of(sim, HOURS(27), name);
    job.spread = kind ? DEFINITION_SPREAD_ONE : DEFINITION_SPREAD_ALL;
    job.parts = (struct spread){.kind = kind, .count = kind ? 2 : 0};
    job.work[0] = fate < DISMISSED ? "for=100" : "for=600000";
    if (fate == AWAITS_RETRY) {
        job.work[1] = "exit=1";
        job.retry_times = 1;
        job.retry_delay_ms = MINUTES(10);
    }
    if (fate == AWAITS_NODE)
        sim_node_kill(sim->nodes[1]);
    job.node = fate >= UNSTARTED ? "nowhere" : NULL;
    if (fate == STRANDED)
        sim_net_isolate(sim, 0);
    scenario_define(sim->nodes[0], &job);
    struct sim_record record = sim_job_run(sim, name);
    const struct bytes bytes = buffer_view(&record.envelope);
    sim_answer_free(
        sim_client_request(sim, sim->nodes[0],
                           &(struct control_request){
                               .kind = CONTROL_PUT, .records = &bytes, .record_count = 1, .replicas = true}));
    buffer_deinit(&record.envelope);
    if (fate == DISMISSED)
        scenario_cancel(sim->nodes[0], name);
    sim_run(sim, SECONDS(40));
    for (size_t i = 0; i < node_count; i++) {
        sim_node_power_cut(sim->nodes[i]);
        sim_node_set_time_source(sim->nodes[i], true); // or records would expire only gradually
    }
    sim_net_heal_all(sim);
    sim_run(sim, HOURS(60));
    for (size_t i = node_count; i-- > 0;) {
        sim_node_switch_on(sim->nodes[i]);
        sim_run(sim, i > 1 ? 1 : SECONDS(90));
    }
    assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_JOBS), 0);
    for (size_t i = 0; i < node_count; i++) { // the report outlasts a restart
        sim_node_kill(sim->nodes[i]);
        assert_int_equal(count(sim->nodes[i], "SELECT count(*) FROM meta WHERE key LIKE 'witness/%'"), 0);
        sim_node_start(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(30));
    struct sim_answer *answer = sim_client_request(sim, sim->nodes[node_count - 1],
                                                   &(struct control_request){.kind = CONTROL_STATUS});
    const uint32_t status = answer->exit_status;
    sim_answer_free(answer);
    scenario_end(sim);
    return status;
}

static void work_that_expires_unfinished_in_an_outage_reaches_status(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        const enum spread_kind kind = i ? SPREAD_SHARDS : 0;
        assert_int_equal(status_after_outage(1, kind, FINISHED), 0);
        assert_int_equal(status_after_outage(5, kind, FINISHED), 0);
        assert_int_equal(status_after_outage(1, kind, DISMISSED), 0);
        assert_int_equal(status_after_outage(1, kind, INTERRUPTED), 1);
        assert_int_equal(status_after_outage(5, kind, INTERRUPTED), 1);
        assert_int_equal(status_after_outage(2, kind, UNSTARTED), 1);
        assert_int_equal(status_after_outage(5, kind, STRANDED), 1);
        assert_int_equal(status_after_outage(7, kind, UNSTARTED), 1);
        assert_int_equal(status_after_outage(2, kind, AWAITS_RETRY), 1);
    }
    assert_int_equal(status_after_outage(5, 0, AWAITS_NODE), 1);
}

static void a_hidden_job_cannot_have_a_trigger_or_last_long(void **state)
{
    (void)state;
    char names[2][NAME_SIZE];
    struct sim *sim = scenario_begin(3, 1, START);
    struct sim_job job = job_of(sim, TRANSIENT_LIFE_MS_MAX + HOURS(1), names[0]);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_define(sim, &job)), SIM_PUT_REFUSED);
    job = job_of(sim, HOURS(1), names[1]);
    job.every_ms = MINUTES(1);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_define(sim, &job)), SIM_PUT_REFUSED);
    scenario_end(sim);
}

static void waiting_commands_run_in_order_and_none_expires(void **state)
{
    (void)state;
    char names[4][NAME_SIZE];
    struct sim *sim = scenario_begin(1, 2, START);
    sim_node_power_cut(sim->nodes[1]);
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        sim_run(sim, MINUTES(1));
        struct sim_job job = job_of(sim, HOURS(9), names[i]);
        job.work[0] = i == 2 ? "for=36000000" : "for=150000";
        job.time_limit_ms = HOURS(11);
        start(sim, job);
        if (i == 1)
            sim_node_switch_on(sim->nodes[1]);
    }
    for (size_t turn = 0; turn < 3; turn++, sim_run(sim, SECONDS(150)))
        for (size_t i = 0; i < COUNT_OF(names); i++)
            assert_int_equal(scenario_starts(sim, names[i]), 1 + (i <= turn));
    for (int hours = 0; hours < 9 && scenario_starts(sim, names[3]) < 2; hours++)
        sim_run(sim, HOURS(1));
    assert_int_equal(scenario_starts(sim, names[3]), 2);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_commands_run_in_order_and_none_expires),
        cmocka_unit_test(late_nodes_run_it_once),
        cmocka_unit_test(requests_wait_for_days),
        cmocka_unit_test(a_request_whose_outcome_was_deleted_does_not_run_again),
        cmocka_unit_test(nothing_remains_after_the_expiry),
        cmocka_unit_test(work_that_expires_unfinished_in_an_outage_reaches_status),
        cmocka_unit_test(a_hidden_job_cannot_have_a_trigger_or_last_long),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
