// scenario_dependencies.c - job dependencies: chains, fan-in, and owners that die partway through.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"

#include <string.h>

static const char *const A[] = {"main/a"}, *const B[] = {"main/b"}, *const BOTH[] = {"main/a", "main/b"},
                         *const ALL_JOBS[] = {"*"};
static const struct definition_trigger AFTER_A = {.kind = DEFINITION_AFTER, .jobs = A, .job_count = 1};
static const struct definition_trigger AFTER_B = {.kind = DEFINITION_AFTER, .jobs = B, .job_count = 1};
static const struct definition_trigger AFTER_BOTH = {
    .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true};
static const struct definition_trigger ALERT = {
    .kind = DEFINITION_AFTER, .jobs = ALL_JOBS, .job_count = 1, .outcome = DEFINITION_OUTCOME_NOT_OK};

static const struct sim_job JOB_B = {.name = "b", .waits = &AFTER_A, .work = {"for=700"}};
static const struct sim_job JOB_C = {.name = "c", .waits = &AFTER_B, .work = {"for=700"}};

static void define_chain(struct sim *sim, uint64_t every_ms)
{
    const struct sim_job a = {.name = "a", .every_ms = every_ms, .work = {"for=1000"}};
    scenario_define(sim->nodes[0], &a);
    scenario_define(sim->nodes[0], &JOB_B);
    scenario_define(sim->nodes[0], &JOB_C);
}

static void a_chain_runs_once_each_time_its_first_job_does(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(31, 3, "2026-09-22 10:00:20");
    define_chain(sim, MINUTES(2));
    sim_run(sim, MINUTES(11));
    assert_true(scenario_starts(sim, "a") >= 5);
    assert_int_equal(scenario_starts(sim, "b"), scenario_starts(sim, "a"));
    assert_int_equal(scenario_starts(sim, "c"), scenario_starts(sim, "a"));
    assert_true(scenario_outcomes_equal(sim, "c"));
    scenario_end(sim);
}

// The upstream run ends before the peers have said whether the new time is right.
static void clock_jump_at_the_end_of_a_run_does_not_break_the_chain(void **state)
{
    (void)state;
    for (int64_t sign = -1; sign <= 1; sign += 2) {
        struct sim *sim = scenario_begin(31, 3, "2026-09-22 10:00:20");
        define_chain(sim, MINUTES(2));
        while (!scenario_starts(sim, "a") && sim->now_ms < MINUTES(3))
            sim_run(sim, 1);
        assert_int_equal(scenario_starts(sim, "a"), 1);
        struct sim_node *node = sim->nodes[sim_check_last_start(sim, "a")->node];
        sim_run(sim, 995);
        sim_node_step_clock(node, sign * (int64_t)HOURS(400));
        sim_run(sim, SECONDS(10));
        sim_node_step_clock(node, -sign * (int64_t)HOURS(400));
        sim_run(sim, SECONDS(60));
        assert_int_equal(scenario_starts(sim, "b"), 1);
        assert_int_equal(scenario_starts(sim, "c"), 1);
        scenario_end(sim);
    }
}

static void count_missed(const struct control_reply *reply, void *count)
{
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_MISSED)
        *(size_t *)count += (size_t)reply->is.run.count;
}

static void runs_that_wait_for_the_rate_survive_restarts(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(132, 3, "2026-09-22 10:00:20");
    const struct sim_job a = {.name = "a", .every_ms = HOURS(24), .work = {"for=100"}};
    struct sim_job b = JOB_B;
    b.rate = 2;
    b.catch_up_within_ms = HOURS(6);
    scenario_define(sim->nodes[0], &a);
    scenario_define(sim->nodes[0], &b);
    for (int i = 0; i < 7; i++) {
        scenario_run_now(sim->nodes[0], "a");
        sim_run(sim, SECONDS(5));
    }
    for (size_t hour = 0; hour < 3; hour++) {
        assert_int_equal(scenario_starts(sim, "b"), 2 * (hour + 1));
        sim_run(sim, MINUTES(30));
        for (size_t i = 0; i < sim->node_count; i++) {
            sim_node_kill(sim->nodes[i]);
            sim_run(sim, MINUTES(1));
            sim_node_start(sim->nodes[i]);
            sim_run(sim, MINUTES(1));
        }
        sim_run(sim, MINUTES(26));
    }
    assert_int_equal(scenario_starts(sim, "b"), 7);
    size_t missed = 0;
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/b", .run = ""},
                     count_missed, &missed);
    assert_int_equal(missed, 0);
    scenario_end(sim);
}

static void edit_of_the_triggers_counts_what_waited_for_the_rate(void **state)
{
    (void)state;
    static const struct definition_trigger ON_EVENT = {.kind = DEFINITION_EVENT, .name = "main/go"};
    for (size_t is_event = 0; is_event < 2; is_event++) {
        struct sim *sim = scenario_begin(133, 3, "2026-09-22 10:00:20");
        struct sim_job b = {.name = "b", .waits = is_event ? &ON_EVENT : &AFTER_A, .rate = 2};
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "a", .waits = &ON_EVENT});
        scenario_define(sim->nodes[0], &b);
        for (int i = 0; i < 7; i++) {
            sim_run(sim, SECONDS(5));
            assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "go", HOURS(1))),
                             SIM_PUT_ADDED);
        }
        sim_run(sim, MINUTES(1));
        b.waits = &ALERT;
        scenario_define(sim->nodes[0], &b);
        scenario_pause(sim->nodes[0], "a");
        sim_run(sim, HOURS(2));
        size_t missed = 0;
        scenario_request(sim->nodes[0],
                         &(struct control_request){.kind = CONTROL_RUNS, .job = "main/b", .run = ""},
                         count_missed, &missed);
        assert_int_equal(scenario_starts(sim, "b"), 2);
        assert_int_equal(missed, 5);
        scenario_end(sim);
    }
}

static size_t missed_count(struct sim_node *node)
{
    size_t missed = 0;
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/b", .run = ""},
                     count_missed, &missed);
    return missed;
}

static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};

static void emit_go(struct sim_node *node, uint64_t valid_ms)
{
    assert_int_equal(sim_client_put(node->sim, node, sim_job_emit(node->sim, "go", valid_ms)), SIM_PUT_ADDED);
}

// The job follows an upstream job, waits for events, or does so as a per-node job.
static void edit_without_an_owner_records_no_cause_twice(void **state)
{
    (void)state;
    for (size_t variant = 0; variant < 3; variant++) {
        struct sim *sim = scenario_begin(134, 3, "2026-09-22 10:00:20");
        struct sim_job b = {.name = "b", .waits = variant ? &ON_GO : &AFTER_A, .node = "n3"};
        b.spread = variant == 2 ? DEFINITION_SPREAD_ALL : b.spread;
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "a", .waits = &ON_GO, .node = "n1"});
        scenario_define(sim->nodes[0], &b);
        sim_run(sim, MINUTES(1));
        emit_go(sim->nodes[0], HOURS(1));
        sim_run(sim, MINUTES(1));
        sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, MINUTES(1));
        emit_go(sim->nodes[0], HOURS(1));
        emit_go(sim->nodes[1], variant == 1 ? SECONDS(15) : HOURS(1)); // expires soon after the edit
        sim_run(sim, SECONDS(10));
        b.waits = &AFTER_B;
        scenario_define(sim->nodes[0], &b);
        sim_run(sim, MINUTES(5));
        if (variant == 1) // in the others, no owner has seen the causes, so no row is owed
            assert_int_equal(missed_count(sim->nodes[1]), 2);
        sim_node_switch_on(sim->nodes[2]);
        sim_node_kill_network(sim->nodes[0]);
        sim_run(sim, MINUTES(10));
        assert_int_equal(scenario_starts(sim, "b"), 1);
        assert_in_range(missed_count(sim->nodes[1]), variant == 1 ? 2 : 0, 2);
        scenario_end(sim);
    }
}

static void event_that_reaches_the_owner_after_an_edit_starts_nothing(void **state)
{
    (void)state;
    const uint64_t delays_ms[] = {0, MINUTES(20)};
    for (size_t i = 0; i < COUNT_OF(delays_ms); i++) {
        struct sim *sim = scenario_begin(135, 3, "2026-09-22 10:00:20");
        struct sim_job b = {.name = "b", .waits = &ON_GO};
        scenario_define(sim->nodes[0], &b);
        sim_run(sim, MINUTES(1));
        const struct sim_record event = sim_job_emit(sim, "go", HOURS(1));
        sim_run(sim, 5);
        b.waits = &AFTER_A;
        scenario_define(scenario_owner(sim, "b"), &b);
        sim_run(sim, delays_ms[i]);
        assert_int_equal(sim_client_put(sim, sim->nodes[0], event), SIM_PUT_ADDED);
        sim_run(sim, MINUTES(5));
        assert_int_equal(scenario_starts(sim, "b"), 0);
        scenario_end(sim);
    }
}

// Replicas evict the owner's finished runs when it has thousands. Results that wait are older than those
// runs.
static void runs_that_wait_for_the_rate_survive_eviction_and_failover(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(133, 3, "2026-09-22 10:00:20");
    const struct sim_job a = {.name = "a", .every_ms = HOURS(24), .work = {"for=100"}};
    const struct sim_job b = {
        .name = "b", .waits = &AFTER_A, .work = {"for=30000"}, .rate = 2, .catch_up_within_ms = HOURS(6)};
    scenario_define(sim->nodes[0], &a);
    scenario_define(sim->nodes[0], &b);
    for (int i = 0; i < 4; i++) {
        scenario_run_now(sim->nodes[0], "a");
        sim_run(sim, SECONDS(5));
    }
    sim_run(sim, MINUTES(58));
    assert_int_equal(scenario_starts(sim, "b"), 2);
    struct sim_node *owner = scenario_owner(sim, "b");
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i] != owner)
            sim_inject_eviction(sim->nodes[i], "main/b", owner, 2);
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(10));
    assert_int_equal(scenario_starts(sim, "b"), 4);
    scenario_end(sim);
}

static void downstream_job_is_not_repeated_after_restart(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(32, 1, "2026-09-22 10:00:20");
    define_chain(sim, HOURS(1));
    scenario_run_now(sim->nodes[0], "a");
    sim_run(sim, SECONDS(30));
    assert_int_equal(scenario_starts(sim, "c"), 1);
    for (int restart = 0; restart < 3; restart++) {
        sim_node_kill(sim->nodes[0]);
        sim_run(sim, SECONDS(5));
        sim_node_start(sim->nodes[0]);
        sim_run(sim, SECONDS(30));
    }
    assert_int_equal(scenario_starts(sim, "b"), 1);
    assert_int_equal(scenario_starts(sim, "c"), 1);
    scenario_end(sim);
}

// The owner of one job in the chain dies, at a different moment for each seed, and does not return.
static void chain_survives_death_of_any_owner(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c"};
    for (uint64_t seed = 0; seed < 24; seed++) {
        struct sim *sim = scenario_begin(100 + seed, 3, "2026-09-22 10:00:20");
        define_chain(sim, HOURS(1));
        sim_run(sim, SECONDS(10));
        struct sim_node *victim = scenario_owner(sim, names[seed % 3]);
        assert_non_null(victim);
        scenario_run_now(scenario_other(sim, victim), "a");
        sim_run(sim, seed / 3 * 500);
        sim_node_kill(victim);
        sim_run(sim, MINUTES(3));
        assert_true(scenario_starts(sim, "a") >= 1);
        assert_true(scenario_starts(sim, "b") >= 1);
        assert_true(scenario_starts(sim, "c") >= 1);
        sim_node_start(victim);
        sim_run(sim, MINUTES(3));
        assert_true(scenario_outcomes_equal(sim, "b"));
        assert_true(scenario_outcomes_equal(sim, "c"));
        scenario_end(sim);
    }
}

static void fan_in_runs_once_per_shared_due_time(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(33, 3, "2026-09-22 10:00:20");
    const struct sim_job a = {.name = "a", .every_ms = MINUTES(1), .work = {"for=1000"}};
    const struct sim_job b = {.name = "b", .every_ms = MINUTES(2), .work = {"for=20000"}};
    const struct sim_job both = {.name = "both", .waits = &AFTER_BOTH, .work = {"for=500"}};
    scenario_define(sim->nodes[0], &a);
    scenario_define(sim->nodes[1], &b);
    scenario_define(sim->nodes[2], &both);
    sim_run(sim, MINUTES(9));
    assert_true(scenario_starts(sim, "b") >= 4);
    assert_true(scenario_starts(sim, "both") <= scenario_starts(sim, "b"));
    assert_true(scenario_starts(sim, "both") + 1 >= scenario_starts(sim, "b"));
    scenario_end(sim);
}

static void downstream_job_runs_on_both_sides_of_partition(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(34, 4, "2026-09-22 10:00:20");
    define_chain(sim, MINUTES(2));
    sim_run(sim, MINUTES(3));
    scenario_partition(sim, 3, 12);
    sim_run(sim, MINUTES(6));
    size_t runs_of_a = scenario_starts(sim, "a");
    assert_true(scenario_starts(sim, "c") + 1 >= runs_of_a);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(10));
    assert_true(scenario_outcomes_equal(sim, "a"));
    assert_true(scenario_outcomes_equal(sim, "b"));
    assert_true(scenario_outcomes_equal(sim, "c"));
    scenario_end(sim);
}

static void successful_retry_triggers_no_failure_job(void **state)
{
    (void)state;
    static const struct definition_trigger not_ok = {
        .kind = DEFINITION_AFTER, .jobs = A, .job_count = 1, .outcome = DEFINITION_OUTCOME_NOT_OK};
    struct sim *sim = scenario_begin(35, 2, "2026-09-22 10:00:20");
    const struct sim_job a = {
        .name = "a", .every_ms = HOURS(1), .work = {"exit=1"}, .retry_times = 2, .retry_delay_ms = 2000};
    const struct sim_job alarm = {.name = "alarm", .waits = &not_ok, .work = {"for=100"}};
    scenario_define(sim->nodes[0], &a);
    scenario_define(sim->nodes[0], &alarm);
    scenario_run_now(sim->nodes[0], "a");
    sim_run(sim, SECONDS(3));
    assert_int_equal(scenario_starts(sim, "alarm"),
                     0); // the first attempt has failed, and two retries remain
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "a"), 3);
    assert_int_equal(scenario_starts(sim, "alarm"), 1);
    scenario_end(sim);
}

static void failing_alert_job_does_not_trigger_itself(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(36, 2, "2026-09-22 10:00:20");
    const struct sim_job a = {.name = "a", .every_ms = HOURS(1), .work = {"exit=1"}};
    const struct sim_job alert = {.name = "alert", .waits = &ALERT, .work = {"exit=1"}};
    scenario_define(sim->nodes[0], &a);
    scenario_define(sim->nodes[0], &alert);
    scenario_run_now(sim->nodes[0], "a");
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "alert"), 1);
    scenario_end(sim);
}

// Consecutive missed due times are recorded as one range, which triggers the alert job once.
static void range_of_missed_due_times_is_one_alert(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(37, 1, "2026-09-22 10:00:20");
    const struct sim_job a = {
        .name = "a", .every_ms = MINUTES(1), .catch_up = DEFINITION_CATCH_UP_NONE, .work = {"for=100"}};
    const struct sim_job alert = {.name = "alert", .waits = &ALERT, .work = {"for=100"}};
    scenario_define(sim->nodes[0], &a);
    scenario_define(sim->nodes[0], &alert);
    sim_run(sim, MINUTES(3));
    sim_node_kill(sim->nodes[0]);
    sim_run(sim, HOURS(8));
    sim_node_start(sim->nodes[0]);
    sim_run(sim, MINUTES(5));
    assert_true(scenario_starts(sim, "alert") >= 1 && scenario_starts(sim, "alert") <= 2);
    scenario_end(sim);
}

static void failing_alert_jobs_do_not_trigger_each_other(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(38, 2, "2026-09-22 10:00:20");
    const struct sim_job a = {.name = "a", .every_ms = HOURS(2), .work = {"exit=1"}};
    struct sim_job alert = {.name = "x", .waits = &ALERT, .work = {"exit=1"}};
    scenario_define(sim->nodes[0], &a);
    scenario_define(sim->nodes[0], &alert);
    alert.name = "y";
    scenario_define(sim->nodes[0], &alert);
    scenario_run_now(sim->nodes[0], "a");
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "x"), 1);
    assert_int_equal(scenario_starts(sim, "y"), 1);
    scenario_end(sim);
}

// The CLI rejects cycles, but two operators can still create one with concurrent edits.
static void dependency_cycle_is_rate_limited(void **state)
{
    (void)state;
    static const char *const OF_X[] = {"main/a", "main/y"}, *const OF_Y[] = {"main/x"};
    static const struct definition_trigger after_y = {
        .kind = DEFINITION_AFTER, .jobs = OF_X, .job_count = 2, .outcome = DEFINITION_OUTCOME_NOT_OK};
    static const struct definition_trigger after_x = {
        .kind = DEFINITION_AFTER, .jobs = OF_Y, .job_count = 1, .outcome = DEFINITION_OUTCOME_NOT_OK};
    struct sim *sim = scenario_begin(38, 1, "2026-09-22 10:00:20");
    const struct sim_job a = {.name = "a", .every_ms = HOURS(2), .work = {"exit=1"}};
    const struct sim_job x = {.name = "x", .waits = &after_y, .work = {"exit=1"}};
    const struct sim_job y = {.name = "y", .waits = &after_x, .work = {"exit=1"}};
    scenario_define(sim->nodes[0], &a);
    scenario_define(sim->nodes[0], &x);
    scenario_define(sim->nodes[0], &y);
    scenario_run_now(sim->nodes[0], "a");
    sim_run(sim, MINUTES(50));
    assert_true(scenario_starts(sim, "x") <= 61); // includes the run triggered by job a
    assert_true(scenario_starts(sim, "y") <= 60);
    assert_true(scenario_starts(sim, "x") >= 10);
    scenario_end(sim);
}

struct row_counts {
    size_t runs, ok_tasks, missed_tasks;
};

static void count_row(const struct control_reply *reply, void *context)
{
    struct row_counts *counts = context;
    if (reply->kind != CONTROL_REPLY_RUN)
        return;
    counts->runs += !reply->is.run.is_task;
    counts->ok_tasks += reply->is.run.is_task && reply->is.run.status == LEDGER_OK;
    counts->missed_tasks += reply->is.run.is_task && reply->is.run.status == LEDGER_MISSED;
}

static void assert_rows(struct sim_node *node, struct row_counts expected)
{
    struct row_counts counts = {0};
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/b", .run = ""},
                     count_row, &counts);
    assert_int_equal(counts.runs, expected.runs);
    assert_int_equal(counts.ok_tasks, expected.ok_tasks);
    assert_int_equal(counts.missed_tasks, expected.missed_tasks);
}

// n3 has to repeat its task of `a`, which then ends after the edit.
static void task_that_starts_after_an_edit_belongs_to_the_same_run(void **state)
{
    (void)state;
    static const struct definition_trigger AFTER_ANY_A = {
        .kind = DEFINITION_AFTER, .jobs = A, .job_count = 1, .outcome = DEFINITION_OUTCOME_ANY};
    struct sim *sim = scenario_begin(136, 3, "2026-09-22 02:29:00");
    struct sim_job b = {.name = "b", .waits = &AFTER_A, .spread = DEFINITION_SPREAD_ALL};
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "a",
                                                     .every_ms = HOURS(24),
                                                     .anchor_ms = scenario_time("2026-09-22 02:30:00"),
                                                     .work = {"for=60000"},
                                                     .spread = DEFINITION_SPREAD_ALL});
    scenario_define(sim->nodes[0], &b);
    scenario_define(sim->nodes[0], &JOB_C);
    scenario_until(sim, "2026-09-22 02:30:30");
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, SECONDS(5));
    sim_node_switch_on(sim->nodes[2]);
    scenario_until(sim, "2026-09-22 02:31:15");
    assert_int_equal(scenario_starts(sim, "b"), 2);
    b.waits = &AFTER_ANY_A;
    scenario_define(sim->nodes[0], &b);
    for (size_t i = 0; i < 2; i++) {
        sim_run(sim, i ? MINUTES(70) : MINUTES(3));
        assert_rows(sim->nodes[i], (struct row_counts){.runs = 1, .ok_tasks = 3});
        assert_int_equal(scenario_starts(sim, "c"), 1);
    }
    scenario_end(sim);
}

static void node_that_was_offline_during_an_edit_records_the_runs_that_it_missed(void **state)
{
    (void)state;
    static const struct definition_trigger ON_OTHER = {.kind = DEFINITION_EVENT, .name = "main/other"};
    for (size_t variant = 0; variant < 2; variant++) {
        struct sim *sim = scenario_begin(137, 5, "2026-09-22 10:00:20");
        struct sim_job b = {.name = "b", .waits = &AFTER_A, .spread = DEFINITION_SPREAD_ALL};
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "a", .waits = &ON_GO, .node = "n1"});
        scenario_define(sim->nodes[0], &b);
        for (size_t i = 0; i < 3; i++) {
            sim_run(sim, MINUTES(1));
            if (i == 1)
                sim_node_power_cut(sim->nodes[4]);
            emit_go(sim->nodes[0], MINUTES(1));
        }
        sim_run(sim, MINUTES(1));
        b.waits = &ON_OTHER;
        scenario_define(sim->nodes[0], &b);
        sim_run(sim, variant ? MINUTES(90) : MINUTES(5));
        sim_node_switch_on(sim->nodes[4]);
        sim_run(sim, MINUTES(5));
        assert_rows(sim->nodes[0], (struct row_counts){.runs = 3, .ok_tasks = 13, .missed_tasks = 2});
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_chain_runs_once_each_time_its_first_job_does),
        cmocka_unit_test(clock_jump_at_the_end_of_a_run_does_not_break_the_chain),
        cmocka_unit_test(runs_that_wait_for_the_rate_survive_restarts),
        cmocka_unit_test(edit_without_an_owner_records_no_cause_twice),
        cmocka_unit_test(event_that_reaches_the_owner_after_an_edit_starts_nothing),
        cmocka_unit_test(runs_that_wait_for_the_rate_survive_eviction_and_failover),
        cmocka_unit_test(edit_of_the_triggers_counts_what_waited_for_the_rate),
        cmocka_unit_test(downstream_job_is_not_repeated_after_restart),
        cmocka_unit_test(chain_survives_death_of_any_owner),
        cmocka_unit_test(fan_in_runs_once_per_shared_due_time),
        cmocka_unit_test(downstream_job_runs_on_both_sides_of_partition),
        cmocka_unit_test(successful_retry_triggers_no_failure_job),
        cmocka_unit_test(failing_alert_job_does_not_trigger_itself),
        cmocka_unit_test(range_of_missed_due_times_is_one_alert),
        cmocka_unit_test(failing_alert_jobs_do_not_trigger_each_other),
        cmocka_unit_test(dependency_cycle_is_rate_limited),
        cmocka_unit_test(task_that_starts_after_an_edit_belongs_to_the_same_run),
        cmocka_unit_test(node_that_was_offline_during_an_edit_records_the_runs_that_it_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
