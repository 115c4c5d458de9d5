// scenario_retired_schedules.c - retired schedules: jobs that are deleted or rescheduled while their owner is
// dead.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <string.h>

// Frequent enough to be claimed in blocks, so a dead owner's claims extend past the end of the schedule.
static const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(2), .work = {"for=300"}};
// Pinned to one node, so there are no claims while that node is dead.
static const struct sim_job pinned = {
    .name = "tick", .every_ms = SECONDS(15), .node = "n3", .work = {"for=300"}};

// Kills the owner and then changes the job on another node.
static struct sim_node *change_in_the_gap(struct sim *sim, const struct sim_job *job,
                                          void (*change)(struct sim_node *node))
{
    scenario_define(sim->nodes[0], job);
    sim_run(sim, SECONDS(30) + sim_random(sim, 5000));
    struct sim_node *owner = scenario_owner(sim, "tick");
    assert_non_null(owner);
    sim_node_power_cut(owner);
    sim_run(sim, job->node ? sim_between(sim, 20000, 90000) : sim_between(sim, 200, 2500));
    change(scenario_other(sim, owner));
    return owner;
}

static void delete (struct sim_node *node)
{
    scenario_delete(node, "tick");
}

static void reschedule(struct sim_node *node)
{
    struct sim_job slower = sim_jobs_find(node->sim, "tick")->job;
    slower.every_ms = SECONDS(7);
    scenario_define(node, &slower);
}

static void delete_and_create(struct sim_node *node)
{
    scenario_delete(node, "tick");
    sim_run(node->sim, SECONDS(3));
    scenario_define(node, &sim_jobs_find(node->sim, "tick")->job);
}

// Queries every running node, which fails the simulation if a due time has no outcome.
static void expect_outcomes(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim_node_is_up(sim->nodes[i]))
            assert_true(scenario_due_count(sim->nodes[i], "tick") > 0);
    assert_true(scenario_outcomes_equal(sim, "tick"));
    assert_int_equal(sim->check->duplicate_count, 0);
}

static void run_cases(uint64_t first_seed, const struct sim_job *job, void (*change)(struct sim_node *node))
{
    size_t missed = 0;
    for (uint64_t seed = first_seed; seed < first_seed + 4; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        struct sim_node *owner = change_in_the_gap(sim, job, change);
        sim_run(sim, MINUTES(1));
        // Otherwise the new schedule is suspended and its due times stay open
        if (!job->node || change == delete)
            expect_outcomes(sim);
        sim_node_switch_on(owner);
        sim_run(sim, MINUTES(1));
        expect_outcomes(sim);
        missed += scenario_count(owner, "tick", LEDGER_MISSED) + scenario_count(owner, "tick", LEDGER_LOST) +
                  scenario_count(owner, "tick", LEDGER_BLOCKED);
        scenario_end(sim);
    }
    assert_true(missed > 0);
}

static void deleted_while_its_owner_is_dead(void **state)
{
    (void)state;
    run_cases(1, &tick, delete);
    run_cases(5, &pinned, delete);
}

static void rescheduled_while_its_owner_is_dead(void **state)
{
    (void)state;
    run_cases(11, &tick, reschedule);
    run_cases(15, &pinned, reschedule);
}

static void deleted_and_recreated_while_its_owner_is_dead(void **state)
{
    (void)state;
    run_cases(21, &tick, delete_and_create);
    run_cases(25, &pinned, delete_and_create);
}

static void rescheduled_then_deleted_while_its_owner_is_dead(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(29, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &pinned);
    scenario_until(sim, "2026-09-22 10:00:59");
    sim_node_power_cut(sim->nodes[2]); // this node has claimed the next due time
    sim_run(sim, SECONDS(5));
    reschedule(sim->nodes[0]);
    sim_run(sim, SECONDS(20));
    scenario_delete(sim->nodes[0], "tick");
    sim_run(sim, MINUTES(5));
    expect_outcomes(sim);
    scenario_end(sim);
}

static void the_next_replica_settles_when_the_first_dies_too(void **state)
{
    (void)state;
    for (uint64_t seed = 31; seed <= 34; seed++) {
        struct sim *sim = scenario_begin(seed, 5, "2026-09-22 10:00:00");
        struct sim_node *owner = change_in_the_gap(sim, seed % 2 ? &tick : &pinned, delete);
        sim_run(sim, SECONDS(2));
        struct sim_node *next = scenario_other(sim, owner);
        sim_node_power_cut(next);
        sim_run(sim, MINUTES(2));
        expect_outcomes(sim);
        sim_node_switch_on(owner);
        sim_node_switch_on(next);
        sim_run(sim, MINUTES(2));
        expect_outcomes(sim);
        scenario_end(sim);
    }
}

// The restart keeps the nodes from recording the due times so far as blocked when the job is deleted.
static void restart_and_delete(struct sim_node *node)
{
    struct sim *sim = node->sim;
    for (size_t i = 0; i < 2; i++)
        sim_node_kill(sim->nodes[i]);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < 2; i++)
        sim_node_start(sim->nodes[i]);
    sim_run(sim, SECONDS(10));
    scenario_delete(node, "tick");
}

static void fleet_offline_after_delete_settles_it_later(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(41, 3, "2026-09-22 10:00:00");
    struct sim_node *owner = change_in_the_gap(sim, &pinned, restart_and_delete);
    for (size_t i = 0; i < 3; i++)
        if (sim->nodes[i] != owner)
            sim_node_kill(sim->nodes[i]); // before any node has closed the old schedule
    sim_run(sim, MINUTES(10));
    for (size_t i = 0; i < 3; i++)
        if (sim->nodes[i] != owner)
            sim_node_start(sim->nodes[i]);
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(owner);
    sim_run(sim, MINUTES(1));
    expect_outcomes(sim);
    scenario_end(sim);
}

static void returning_node_closes_its_per_node_due_times(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(51, 3, "2026-09-22 10:00:00");
    const struct sim_job each = {
        .name = "each", .every_ms = SECONDS(5), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    sim->check->propagation_ms = MINUTES(2); // the node returns before it learns of the deletion
    scenario_define(sim->nodes[0], &each);
    sim_run(sim, SECONDS(30));
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    scenario_delete(sim->nodes[0], "each");
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, MINUTES(4)); // the node's open claims are closed too
    for (size_t i = 0; i < 3; i++)
        assert_true(scenario_due_count(sim->nodes[i], "each") > 0);
    assert_int_equal(scenario_count(sim->nodes[2], "each", LEDGER_MISSED), 12);
    scenario_end(sim);
}

static void delete_with_live_owner_writes_no_extra_records(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(61, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(30));
    size_t starts = scenario_starts(sim, "tick");
    scenario_delete(sim->nodes[1], "tick");
    sim_run(sim, MINUTES(4));
    for (size_t i = 0; i < 3; i++) {
        scenario_all(sim->nodes[i], "tick", LEDGER_OK);
        assert_int_equal(sim_inspect_count(sim->nodes[i], SIM_COUNT_RETIRED_SCHEDULES), 0);
    }
    assert_int_equal(scenario_starts(sim, "tick"), starts);
    scenario_end(sim);
}

static void count_row(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_RUN)
        ((size_t *)context)[reply->is.run.status]++;
}

static size_t count_rows(struct sim_node *node, enum ledger_status status)
{
    size_t rows[LEDGER_OK + 1] = {0};
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/tick", .limit = 1000},
                     count_row, rows);
    return rows[status];
}

// The isolated node takes the job over, and finds claims that the old owner gave up because of the deletion.
static void deletion_during_a_partition_leaves_nothing_open_or_lost(void **state)
{
    (void)state;
    for (uint64_t seed = 71; seed <= 76; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        sim->check->propagation_ms = MINUTES(2);
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(40) + sim_random(sim, 5000));
        const unsigned isolated = 1U << seed % 3;
        scenario_partition(sim, isolated, 7 & ~isolated);
        sim_run(sim, SECONDS(1));
        scenario_delete(sim->nodes[(seed + 1) % 3], "tick");
        sim_run(sim, SECONDS(seed <= 73 ? 11 : 40));
        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(20));
        for (size_t i = 0; i < 3; i++)
            assert_int_equal(count_rows(sim->nodes[i], LEDGER_OPEN) + count_rows(sim->nodes[i], LEDGER_LOST),
                             0);
        scenario_end(sim);
    }
}

// A job that runs on every node has no owner that could close the claims of another node.
static void claims_of_a_departed_node_are_closed(void **state)
{
    enum { EXPELLED, DELETED_AND_EXPELLED, EXPELLED_AND_RESTARTED, OFFLINE_FOR_A_DAY, CASE_COUNT };
    const struct sim_job each = {
        .name = "tick", .every_ms = HOURS(12), .spread = DEFINITION_SPREAD_ALL, .work = {"for=60000"}};
    (void)state;
    for (uint64_t kind = 0; kind < CASE_COUNT; kind++) {
        struct sim *sim = scenario_begin(81 + kind, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &each);
        scenario_run_now(sim->nodes[0], "tick");
        sim_run(sim, SECONDS(10));
        sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, MINUTES(2));
        if (kind == DELETED_AND_EXPELLED)
            scenario_delete(sim->nodes[0], "tick");
        assert_int_equal(count_rows(sim->nodes[0], LEDGER_OPEN), 1);
        if (kind == OFFLINE_FOR_A_DAY)
            sim_run(sim, HOURS(24));
        else
            scenario_expel(sim->nodes[0], sim->nodes[2]);
        sim_run(sim, SECONDS(3));
        for (size_t i = 0; kind == EXPELLED_AND_RESTARTED && i < 2; i++) {
            sim_node_kill(sim->nodes[i]);
            sim_node_start(sim->nodes[i]);
        }
        sim_run(sim, SECONDS(40));
        for (size_t i = 0; i < 2; i++) {
            assert_int_equal(count_rows(sim->nodes[i], LEDGER_OPEN), 0);
            assert_int_equal(count_rows(sim->nodes[i], LEDGER_LOST), 1);
        }
        scenario_end(sim);
    }
}

static void restarted_node_closes_its_run_of_a_deleted_job(void **state)
{
    (void)state;
    const struct sim_job job = {.name = "tick",
                                .every_ms = HOURS(1),
                                .anchor_ms = scenario_time("2026-09-22 10:01:00"),
                                .spread = DEFINITION_SPREAD_ALL,
                                .work = {"for=20000"}};
    struct sim *sim = scenario_begin(90, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:01:02");
    scenario_delete(sim->nodes[2], "tick");
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, SECONDS(10));
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_count(sim->nodes[2], "tick", LEDGER_LOST), 1);
    scenario_end(sim);
}

static void run_of_a_deleted_job_keeps_its_outcome_through_a_restart(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++) { // on a peer, and on a worker
        const struct sim_job job = {.name = "tick",
                                    .every_ms = HOURS(1),
                                    .anchor_ms = scenario_time("2026-09-22 10:01:00"),
                                    .node = i ? "n2" : "n1",
                                    .workers = DEFINITION_WORKERS_YES,
                                    .work = {"for=20000", "say=100"}};
        struct sim *sim = scenario_begin_with_workers(90, 1, 1, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &job);
        scenario_until(sim, "2026-09-22 10:01:02");
        scenario_delete(sim->nodes[0], "tick");
        sim_run(sim, SECONDS(5));
        sim_node_kill_network(sim->nodes[i]);
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_count(sim->nodes[0], "tick", LEDGER_OK), 1);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(deleted_while_its_owner_is_dead),
        cmocka_unit_test(rescheduled_while_its_owner_is_dead),
        cmocka_unit_test(deleted_and_recreated_while_its_owner_is_dead),
        cmocka_unit_test(rescheduled_then_deleted_while_its_owner_is_dead),
        cmocka_unit_test(the_next_replica_settles_when_the_first_dies_too),
        cmocka_unit_test(fleet_offline_after_delete_settles_it_later),
        cmocka_unit_test(returning_node_closes_its_per_node_due_times),
        cmocka_unit_test(deletion_during_a_partition_leaves_nothing_open_or_lost),
        cmocka_unit_test(claims_of_a_departed_node_are_closed),
        cmocka_unit_test(delete_with_live_owner_writes_no_extra_records),
        cmocka_unit_test(restarted_node_closes_its_run_of_a_deleted_job),
        cmocka_unit_test(run_of_a_deleted_job_keeps_its_outcome_through_a_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
