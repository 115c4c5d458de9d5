// scenario_expired_history.c - a run whose records were pruned is neither repeated nor reported as missed.
#include "tests/sim/world/scenario.h"

#include <string.h>

static const char TEN[] = "2026-09-22 10:00:00";

static struct sim *begin(size_t node_count)
{
    struct sim *sim = scenario_begin(1, node_count, TEN);
    for (size_t i = 0; i < node_count; i++) {
        sim->nodes[i]->disk.prunes = true;
        sim_node_set_time_source(sim->nodes[i], true);
    }
    return sim;
}

// Counts the due times whose outcome on the node's disk is `status`.
static int64_t count_items(struct sim_node *node, enum ledger_status status)
{
    int64_t count = 0;
    assert_int_equal(database_number(&node->disk.database,
                                     "SELECT COUNT(*) FROM (SELECT 1 FROM item WHERE job = 'main/job' GROUP "
                                     "BY last, target HAVING MAX(status) = ?1)",
                                     SQL_VALUES(SQL_NUMBER(status)), &count),
                     0);
    return count;
}

// Runs for two minutes. Looks at a replica's disk every second, because a wrong record would be pruned too.
static void watch(struct sim *sim)
{
    for (int second = 0; second < 120; second++) {
        sim_run(sim, SECONDS(1));
        assert_int_equal(count_items(sim->nodes[sim->nodes[2]->is_on ? 2 : 0], LEDGER_MISSED), 0);
    }
    assert_string_equal(sim->failure, "");
    assert_int_equal(sim->check->duplicate_count, 0);
}

static void reboot_all(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_power_cut(sim->nodes[i]);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    watch(sim);
}

// Switches the node on. Its network comes up `late_ms` after its agent.
static void come_back(struct sim_node *node, uint64_t late_ms)
{
    sim_net_isolate(node->sim, node->index);
    sim_node_switch_on(node);
    sim_run(node->sim, late_ms);
    sim_net_heal_all(node->sim);
    watch(node->sim);
}

enum kind {
    ONCE,
    ONCE_ON_ALL,
    EVENT,
    REQUEST,
    SHARDED_REQUEST,
    BACKFILL,
    UPSTREAM,
    LATE_UPSTREAM,
    KIND_COUNT
};

static void define_kind(struct sim *sim, enum kind kind)
{
    static const char *const UP[] = {"main/on-request"};
    static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};
    static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};
    struct sim_job job = {.name = "job",
                          .keep_ms = MINUTES(1),
                          .catch_up =
                              kind == LATE_UPSTREAM ? DEFINITION_CATCH_UP_NONE : DEFINITION_CATCH_UP_ALL};
    if (kind <= ONCE_ON_ALL)
        job.at_ms = sim_wall_ms(sim) + (int64_t)SECONDS(90);
    else if (kind == BACKFILL)
        job.every_ms = HOURS(24);
    else
        job.waits = kind >= UPSTREAM ? &AFTER : &ON_GO;
    if (kind == ONCE_ON_ALL)
        job.spread = DEFINITION_SPREAD_ALL;
    else
        job.prefer = "n3";
    if (kind == SHARDED_REQUEST)
        job.parts = (struct spread){.kind = SPREAD_SHARDS, .count = 2};
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "on-request"});
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(40));
}

// Causes a run, and waits until it is older than the job's history. Returns the number of starts.
static size_t run_and_age(struct sim *sim, enum kind kind)
{
    const int64_t long_ago_ms = sim_wall_ms(sim) - (int64_t)HOURS(24 * 60);
    if (kind >= EVENT) {
        const struct sim_record cause =
            kind == EVENT      ? sim_job_emit(sim, "go", HOURS(24))
            : kind == BACKFILL ? sim_job_backfill(sim, "job", long_ago_ms, long_ago_ms + (int64_t)HOURS(72))
                               : sim_job_run(sim, kind >= UPSTREAM ? "on-request" : "job");
        assert_int_equal(sim_client_put(sim, sim->nodes[0], cause), SIM_PUT_ADDED);
    }
    sim_run(sim, MINUTES(6));
    assert_true(scenario_starts(sim, "job") > 0);
    if (kind <= ONCE_ON_ALL || kind >= UPSTREAM)
        assert_int_equal(count_items(sim->nodes[0], LEDGER_OK), 0);
    return scenario_starts(sim, "job");
}

static void pruned_run_stays_done_after_a_reboot(void **state)
{
    (void)state;
    for (enum kind kind = 0; kind < KIND_COUNT; kind++) {
        struct sim *sim = begin(3);
        define_kind(sim, kind);
        const size_t count = run_and_age(sim, kind);
        reboot_all(sim);
        sim_node_power_cut(sim->nodes[2]);
        watch(sim);
        assert_int_equal(scenario_starts(sim, "job"), count);
        scenario_end(sim);
    }
}

static void pruned_run_stays_done_when_the_owner_returns(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2 * KIND_COUNT; i++) {
        const enum kind kind = i / 2;
        struct sim *sim = begin(3);
        define_kind(sim, kind);
        sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, SECONDS(20));
        const size_t count = run_and_age(sim, kind);
        come_back(sim->nodes[2], i % 2 * SECONDS(15));
        assert_int_equal(scenario_starts(sim, "job"),
                         count + (kind == ONCE_ON_ALL)); // its own task is still due
        scenario_end(sim);
    }
}

// The owner dies between two runs or during one, and the schedule may be replaced while it is offline.
static void returning_owner_repeats_no_pruned_due_time(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 16; i++) {
        struct sim *sim = begin(3);
        struct sim_job job = {.name = "job",
                              .every_ms = MINUTES(1),
                              .catch_up = DEFINITION_CATCH_UP_ALL,
                              .prefer = "n3",
                              .work = {"for=5000"},
                              .keep_ms = i & 1 ? MINUTES(2) : 0,
                              .keep_runs = i & 1 ? 0 : 2};
        scenario_define(sim->nodes[0], &job);
        scenario_until(sim, i & 2 ? "2026-09-22 10:01:03" : "2026-09-22 10:01:30");
        sim_node_power_cut(sim->nodes[2]);
        scenario_until(sim, "2026-09-22 10:10:20");
        job.every_ms = HOURS(1);
        if (i & 4)
            scenario_define(sim->nodes[0], &job);
        come_back(sim->nodes[2], i & 8 ? SECONDS(15) : 0);
        scenario_end(sim);
    }
}

// Moves all clocks forward, as if the fleet had been idle for that long.
static void age(struct sim *sim, uint64_t by_ms)
{
    sim->jobs->ahead_ms += (int64_t)by_ms;
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_step_clock(sim->nodes[i], (int64_t)by_ms);
    sim_run(sim, MINUTES(4));
}

static void returning_owner_repeats_no_day_that_others_caught_up(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        struct sim *sim = begin(3);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "job",
                                                         .every_ms = HOURS(24),
                                                         .catch_up = DEFINITION_CATCH_UP_ALL,
                                                         .prefer = "n3",
                                                         .keep_ms = HOURS(48)});
        sim_run(sim, SECONDS(40));
        sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, SECONDS(10));
        age(sim, HOURS(24) * (i & 1 ? 400 : 10));
        const size_t count = scenario_starts(sim, "job");
        assert_int_equal(count, i & 1 ? 30 : 10);
        come_back(sim->nodes[2], i & 2 ? SECONDS(15) : 0);
        assert_int_equal(scenario_starts(sim, "job"), count);
        scenario_end(sim);
    }
}

static void backfill_ages_from_when_it_ran(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "job", .every_ms = HOURS(24), .keep_ms = HOURS(24 * 10)});
    assert_int_equal(run_and_age(sim, BACKFILL), 3);
    (void)scenario_pause(sim->nodes[0], "job");
    age(sim, HOURS(24 * 9));
    assert_int_equal(count_items(sim->nodes[0], LEDGER_OK), 3);
    age(sim, HOURS(24 * 2));
    assert_int_equal(count_items(sim->nodes[0], LEDGER_OK), 0);
    scenario_end(sim);
}

static void refute_accusation(const struct control_reply *reply, void *context)
{
    (void)context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        assert_int_not_equal(reason_code(reply->is.status.problems[i]), REASON_FINDING_RECORDS_IGNORED);
}

// A peer or worker is off or cut off for 3 or 400 days, during which its job is deleted or moved.
static void honest_returning_node_is_not_accused(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 16; i++) {
        struct sim *sim = scenario_begin_with_workers(1, 3 - (i & 1), i & 1, TEN);
        struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .node = "n3", .work = {"for=20000"}};
        for (size_t k = 0; k < sim->node_count; k++)
            sim_node_set_time_source(sim->nodes[k], true);
        scenario_define(sim->nodes[0], &job);
        scenario_until(sim, "2026-09-22 10:01:05");
        sim_net_isolate(sim, 2);
        if (i & 2)
            sim_node_power_cut(sim->nodes[2]);
        job.node = "n1";
        if (i & 4)
            scenario_delete(sim->nodes[0], "job");
        else
            scenario_define(sim->nodes[0], &job);
        age(sim, HOURS(24) * (i & 8 ? 400 : 3));
        if (i & 2)
            sim_node_switch_on(sim->nodes[2]);
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(2));
        for (size_t k = 0; k < 2; k++)
            scenario_request(sim->nodes[k],
                             &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                             refute_accusation, NULL);
        scenario_end(sim);
    }
}

static void waiting_retry_outlasts_the_history(void **state)
{
    (void)state;
    struct sim *sim = begin(3);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "job",
                                                     .at_ms = sim_wall_ms(sim) + (int64_t)SECONDS(30),
                                                     .keep_ms = MINUTES(1),
                                                     .retry_times = 1,
                                                     .retry_delay_ms = MINUTES(7),
                                                     .work = {"for=1000", "exit=1"}});
    sim_run(sim, MINUTES(5));
    reboot_all(sim);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "job"), 2);
    assert_int_equal(count_items(sim->nodes[0], LEDGER_FAILED), 0);
    scenario_end(sim);
}

static void waiting_upstream_result_outlasts_the_history(void **state)
{
    (void)state;
    static const char *const UP[] = {"main/on-request"};
    static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};
    struct sim *sim = begin(3);
    struct sim_job job = {.name = "job", .waits = &AFTER, .rate = 2, .keep_ms = MINUTES(1)};
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "on-request"});
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(40));
    for (int i = 0; i < 4; i++) {
        assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_run(sim, "on-request")), SIM_PUT_ADDED);
        sim_run(sim, SECONDS(1));
    }
    sim_run(sim, MINUTES(6));
    assert_int_equal(scenario_starts(sim, "job"), 2);
    reboot_all(sim);
    job.rate = 100;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(6));
    assert_int_equal(scenario_starts(sim, "job"), 4);
    assert_int_equal(count_items(sim->nodes[0], LEDGER_OK), 0);
    scenario_end(sim);
}

static void expect_success(const struct control_reply *reply, void *context)
{
    (void)context;
    if (reply->kind == CONTROL_REPLY_RUN)
        assert_string_equal(reply->is.run.status == LEDGER_OK ? "" : reply->is.run.job, "");
}

// Jobs that are due together share their claim records, which live as long as the longest history.
static void shared_record_revives_no_pruned_run(void **state)
{
    (void)state;
    static const char *const UP[] = {"main/up"}, *const NAMES[] = {"a", "b", "c", "d", "e", "f"};
    static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};
    for (size_t round = 0; round < 4; round++) {
        struct sim *sim = begin(3 + round % 2 * 2);
        const int64_t due_ms = sim_wall_ms(sim) + (int64_t)MINUTES(1);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "up", .at_ms = due_ms});
        for (size_t i = 0; i < COUNT_OF(NAMES); i++)
            scenario_define(sim->nodes[0],
                            &(struct sim_job){.name = NAMES[i],
                                              .waits = round < 2 ? &AFTER : NULL,
                                              .at_ms = round < 2 ? 0 : due_ms,
                                              .keep_ms = i < 3 ? MINUTES(1) : 0,
                                              .prefer = i % 3 == 0 ? "n3" : NULL,
                                              .node = i % 3 == 1 ? "n3" : NULL,
                                              .spread = i % 3 == 2 ? DEFINITION_SPREAD_ALL : 0});
        sim_run(sim, MINUTES(12));
        const size_t start_count = sim->check->start_count;
        for (size_t i = 0; i < 2 * sim->node_count; i++) {
            sim_node_power_cut(sim->nodes[i % sim->node_count]);
            sim_run(sim, SECONDS(15));
            sim_node_switch_on(sim->nodes[i % sim->node_count]);
            sim_run(sim, SECONDS(15));
            scenario_request(sim->nodes[0],
                             &(struct control_request){.kind = CONTROL_RUNS, .job = "", .limit = 50},
                             expect_success, NULL);
        }
        assert_int_equal(sim->check->start_count, start_count);
        scenario_end(sim);
    }
}

// The replica gets the claims and dies. When it returns, the results are too old to be copied.
static void returned_replica_keeps_no_pruned_run_open(void **state)
{
    (void)state;
    static const char *const UP[] = {"main/on-request"};
    static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};
    for (int is_per_node = 0; is_per_node < 2; is_per_node++) {
        struct sim *sim = begin(3);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "on-request"});
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "job",
                                                         .waits = &AFTER,
                                                         .keep_runs = 1,
                                                         .work = {"for=5000"},
                                                         .not_node = "n3",
                                                         .spread = is_per_node ? DEFINITION_SPREAD_ALL : 0});
        for (int i = 0; i < 4; i++) {
            sim_run(sim, SECONDS(40));
            assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_run(sim, "on-request")),
                             SIM_PUT_ADDED);
            sim_run(sim, SECONDS(3));
            if (i == 0)
                sim_node_power_cut(sim->nodes[2]);
        }
        for (size_t i = 0; i < 2; i++) { // the others forget what they had yet to send
            sim_run(sim, SECONDS(10));
            sim_node_power_cut(sim->nodes[i]);
            sim_node_switch_on(sim->nodes[i]);
        }
        sim_run(sim, MINUTES(1));
        sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, MINUTES(8));
        scenario_request(sim->nodes[0],
                         &(struct control_request){.kind = CONTROL_RUNS, .job = "", .limit = 50},
                         expect_success, NULL);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pruned_run_stays_done_after_a_reboot),
        cmocka_unit_test(pruned_run_stays_done_when_the_owner_returns),
        cmocka_unit_test(returning_owner_repeats_no_pruned_due_time),
        cmocka_unit_test(returning_owner_repeats_no_day_that_others_caught_up),
        cmocka_unit_test(backfill_ages_from_when_it_ran),
        cmocka_unit_test(waiting_retry_outlasts_the_history),
        cmocka_unit_test(waiting_upstream_result_outlasts_the_history),
        cmocka_unit_test(honest_returning_node_is_not_accused),
        cmocka_unit_test(shared_record_revives_no_pruned_run),
        cmocka_unit_test(returned_replica_keeps_no_pruned_run_open),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
