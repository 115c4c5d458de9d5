// scenario_fanout_changes.c - a fan-out run in progress has its job edited or deleted, or its outcome decided
// by another node.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "node/core/jobs/job/jobs.h"
#include "proto/reason/reason.h"
#include "tests/sim/world/sim_malicious.h"

#include <stdio.h>
#include <string.h>

static const struct spread ROLLING = {.kind = SPREAD_ROLLING, .wait_ms = 5000};
static const struct definition_trigger ON_DEPLOY = {.kind = DEFINITION_EVENT, .name = "main/deploy"};

// Starts a fleet with the job, which is due at 10:01 unless it has its own trigger.
static struct sim *begin(size_t node_count, struct sim_job job)
{
    struct sim *sim = scenario_begin(5, node_count, "2026-09-22 10:00:00");
    job.name = "work";
    job.at_ms = job.every_ms || job.waits ? 0 : scenario_time("2026-09-22 10:01:00");
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    return sim;
}

static void spread(struct sim *sim, enum definition_spread how, struct spread parts)
{
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    job.spread = how;
    job.parts = parts;
    scenario_define(sim->nodes[0], &job);
}

struct report { // status and reason of the oldest due time
    enum ledger_status status;
    char reason[256];
};

static void collect_reply(const struct control_reply *reply, void *context)
{
    struct report *report = context;
    if (reply->kind != CONTROL_REPLY_RUN || reply->is.run.is_task)
        return;
    report->status = reply->is.run.status;
    reason_copy(report->reason, sizeof report->reason, reason_text(reply->is.run.reason).text);
}

static void assert_first(struct sim *sim, enum ledger_status status, const char *reason)
{
    struct report report = {0};
    scenario_request(scenario_other(sim, NULL),
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/work"}, collect_reply,
                     &report);
    if (reason)
        assert_string_equal(report.reason, reason);
    assert_int_equal(report.status, status);
}

static size_t starts_of(const struct sim *sim, const char *due)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        count += sim->check->starts[i].due_ms == scenario_time(due);
    return count;
}

// Changes how the job fans out during a rollout: once during each task, and once between tasks.
static void edit_during_rollout(enum definition_spread how, struct spread parts, size_t start_count)
{
    for (uint64_t after_ms = 2000; after_ms < 30000; after_ms += 5000) {
        struct sim *sim =
            begin(3, (struct sim_job){.every_ms = MINUTES(1), .parts = ROLLING, .work = {"for=10000"}});
        scenario_until(sim, "2026-09-22 10:01:00");
        sim_run(sim, after_ms);
        spread(sim, how, parts);
        scenario_until(sim, "2026-09-22 10:02:30");
        assert_int_equal(starts_of(sim, "2026-09-22 10:02:00"), start_count);
        assert_first(sim, LEDGER_MISSED, NULL);
        scenario_end(sim);
    }
}

static void rollout_ends_when_job_is_changed_to_one_node(void **state)
{
    (void)state;
    edit_during_rollout(DEFINITION_SPREAD_ONE, (struct spread){0}, 1);
}

static void rollout_ends_when_job_is_changed_to_all_nodes(void **state)
{
    (void)state;
    edit_during_rollout(DEFINITION_SPREAD_ALL, (struct spread){0}, 3);
}

static void rollout_ends_when_job_is_changed_to_shards(void **state)
{
    (void)state;
    edit_during_rollout(DEFINITION_SPREAD_ONE, (struct spread){.kind = SPREAD_SHARDS, .count = 4}, 4);
}

static void per_node_job_changed_to_rolling_has_one_owner(void **state)
{
    (void)state;
    struct sim *sim = begin(5, (struct sim_job){.every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL});
    scenario_until(sim, "2026-09-22 10:01:50");
    spread(sim, DEFINITION_SPREAD_ONE, ROLLING);
    scenario_until(sim, "2026-09-22 10:02:02");
    assert_int_equal(scenario_owner_count(sim, "work"), 1);
    assert_int_equal(starts_of(sim, "2026-09-22 10:02:00"), 1);
    scenario_until(sim, "2026-09-22 10:02:50");
    assert_int_equal(starts_of(sim, "2026-09-22 10:02:00"), 5);
    scenario_end(sim);
}

static void started_run_keeps_its_shard_count(void **state)
{
    (void)state;
    for (int is_manual = 0; is_manual < 2; is_manual++) {
        struct sim *sim = begin(3, (struct sim_job){.every_ms = is_manual ? HOURS(24) : 0,
                                                    .parts = {.kind = SPREAD_SHARDS, .count = 2},
                                                    .work = {"for=20000"}});
        scenario_until(sim, "2026-09-22 10:01:00");
        if (is_manual)
            scenario_run_now(sim->nodes[0], "work");
        sim_run(sim, SECONDS(5));
        spread(sim, DEFINITION_SPREAD_ONE, (struct spread){.kind = SPREAD_SHARDS, .count = 3});
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "work"), 2);
        assert_first(sim, LEDGER_OK, "2 of 2 shards ok");
        scenario_end(sim);
    }
}

static void remote_manual_run_does_not_block_job_changed_to_per_node(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.every_ms = MINUTES(1), .work = {"for=20000"}});
    struct sim_node *other = scenario_other(sim, scenario_owner(sim, "work"));
    assert_int_equal(sim_client_put(sim, other, sim_job_run_on(sim, "work", &other->identity->id)),
                     SIM_PUT_ADDED);
    sim_run(sim, SECONDS(5));
    spread(sim, DEFINITION_SPREAD_ALL, (struct spread){0});
    scenario_until(sim, "2026-09-22 10:02:30");
    assert_int_equal(starts_of(sim, "2026-09-22 10:02:00"), 3);
    scenario_end(sim);
}

static void manual_run_is_not_repeated_when_job_changes_to_per_node(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.every_ms = HOURS(1), .work = {"for=20000"}});
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_run(sim, "work")), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(5));
    spread(sim, DEFINITION_SPREAD_ALL, (struct spread){0});
    sim_run(sim, SECONDS(30));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_int_equal(sim_check_last_start(sim, "work")->status, LEDGER_OK);
    scenario_end(sim);
}

static void fanout_run_of_deleted_job_has_an_outcome(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = ROLLING, .work = {"for=10000"}});
    scenario_until(sim, "2026-09-22 10:01:20");
    scenario_delete(sim->nodes[0], "work");
    sim_run(sim, MINUTES(5));
    assert_first(sim, LEDGER_SKIPPED, "the job was deleted");
    scenario_end(sim);
}

static void max_shards_run_once_each_despite_owner_restart(void **state)
{
    (void)state;
    static const struct resources_item slots = {RESOURCES_SLOTS, 8};
    struct sim *sim = sim_new(5, 6, scenario_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < 6; i++) {
        sim->nodes[i]->capacity = (struct resources){&slots, 1};
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(15));
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "work",
                                      .at_ms = scenario_time("2026-09-22 10:01:00"),
                                      .parts = {.kind = SPREAD_SHARDS, .count = SPREAD_COUNT_MAX},
                                      .work = {"for=10000", "spread=10000"}});
    scenario_until(sim, "2026-09-22 10:01:25");
    sim_node_kill_network(scenario_owner(sim, "work"));
    sim_run(sim, SECONDS(25));
    sim_node_kill_network(scenario_owner(sim, "work"));
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "work"), SPREAD_COUNT_MAX);
    assert_first(sim, LEDGER_OK, "256 of 256 shards ok");
    scenario_end(sim);
}

static void emit(struct sim *sim)
{
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "deploy", HOURS(1))),
                     SIM_PUT_ADDED);
}

static void shards_do_not_count_as_events(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.waits = &ON_DEPLOY,
                                                .parts = {.kind = SPREAD_SHARDS, .count = 64},
                                                .work = {"for=20000"}});
    emit(sim);
    sim_run(sim, SECONDS(5));
    emit(sim);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "work"), 128);
    scenario_end(sim);
}

static void rollout_outlasts_its_run_request(void **state)
{
    (void)state;
    struct sim *sim = begin(
        3, (struct sim_job){.every_ms = HOURS(24), .parts = {.kind = SPREAD_ROLLING, .wait_ms = HOURS(1)}});
    scenario_run_now(sim->nodes[0], "work");
    sim_run(sim, MINUTES(125));
    assert_first(sim, LEDGER_OK, "3 of 3 nodes ok");
    scenario_end(sim);
}

// The other side of a partition could have written such a record.
static void tasks_start_once_despite_outcome_from_another_node(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 3},
                                                .work = {"for=5000", "spread=20000"}});
    struct sim_node *owner = scenario_owner(sim, "work"), *other = scenario_other(sim, owner);
    scenario_until(sim, "2026-09-22 10:01:02");
    const struct ledger_skip skip = {
        .occurrence = sim_malicious_due(other, "main/work", scenario_time("2026-09-22 10:01:00")),
        .status = LEDGER_MISSED};
    sim_malicious_skip(other, owner, &skip);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "work"), 3);
    assert_first(sim, LEDGER_OK, "3 of 3 shards ok");
    scenario_end(sim);
}

static void forged_fanout_claim_blocks_no_rollout(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = ROLLING, .work = {"for=10000"}});
    struct sim_node *owner = scenario_owner(sim, "work"), *attacker = scenario_other(sim, owner);
    scenario_until(sim, "2026-09-22 10:01:02");
    const struct ledger_claim claim = {
        .occurrence = sim_malicious_due(attacker, "main/work", scenario_time("2026-09-22 10:01:00")),
        .epoch.number = 999};
    sim_malicious_claim(attacker, owner, &claim);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "work"), 3);
    assert_first(sim, LEDGER_OK, "3 of 3 nodes ok");
    scenario_end(sim);
}

// The tasks on the far side of a partition are given up, and succeed. Their results reach the owner, or are
// there before it takes the job over again.
static void late_successes_raise_a_failed_run(void **state)
{
    (void)state;
    static const char *const work[] = {"main/work"};
    static const struct definition_trigger after = {.kind = DEFINITION_AFTER, .jobs = work, .job_count = 1};
    static const struct spread parts[] = {{.kind = SPREAD_SHARDS, .count = 3},
                                          {.kind = SPREAD_ROLLING, .batch_count = 3, .failed_percent = 100}};
    for (size_t i = 0; i < 2 * COUNT_OF(parts); i++) {
        struct sim *sim =
            begin(3, (struct sim_job){
                         .parts = parts[i / 2], .on_lost = DEFINITION_ON_LOST_REPORT, .work = {"for=20000"}});
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "next", .waits = &after});
        scenario_until(sim, "2026-09-22 10:01:05");
        struct sim_node *owner = scenario_owner(sim, "work"), *other = scenario_other(sim, owner);
        sim_node_stop(other);
        sim_run(sim, MINUTES(2));
        assert_first(sim, LEDGER_FAILED, NULL);
        for (size_t k = 0; i % 2 && k < sim->node_count; k++)
            if (sim->nodes[k] != other)
                sim_node_kill(sim->nodes[k]);
        sim_node_continue(other);
        sim_run(sim, SECONDS(10));
        for (size_t k = 0; i % 2 && k < sim->node_count; k++)
            if (sim->nodes[k] != other)
                sim_node_start(sim->nodes[k]);
        sim_run(sim, MINUTES(2));
        assert_first(sim, LEDGER_OK, NULL);
        assert_int_equal(scenario_starts(sim, "work"), 3);
        assert_int_equal(scenario_starts(sim, "next"), 1);
        scenario_end(sim);
    }
}

// The only copy of a shard's success is on a node that stays off for two days.
static void success_that_arrives_after_days_raises_its_run(void **state)
{
    (void)state;
    static const char *const work[] = {"main/work"};
    static const struct definition_trigger after = {.kind = DEFINITION_AFTER, .jobs = work, .job_count = 1};
    struct sim *sim = begin(5, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 5},
                                                .on_lost = DEFINITION_ON_LOST_REPORT,
                                                .work = {"for=20000"}});
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "next", .waits = &after, .catch_up_within_ms = HOURS(72)});
    scenario_until(sim, "2026-09-22 10:01:19");
    struct sim_node *other = NULL;
    for (size_t i = 0; i < sim->node_count; i++)
        other = sim_inspect_is_replica(sim->nodes[i], "main/work") ? other : sim->nodes[i];
    assert_non_null(other);
    scenario_partition(sim, 1U << other->index, 31 ^ 1U << other->index);
    sim_run(sim, SECONDS(3));
    sim_node_kill(other);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(2));
    assert_first(sim, LEDGER_FAILED, NULL);
    for (size_t i = 0; i < sim->node_count; i++) {
        sim_node_set_time_source(sim->nodes[i], true);
        if (sim->nodes[i] != other)
            sim_node_kill(sim->nodes[i]);
    }
    sim_run(sim, HOURS(48));
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i] != other)
            sim_node_start(sim->nodes[i]);
    sim_run(sim, MINUTES(1));
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    job.work[0] = NULL;
    job.at_ms = 0;
    job.every_ms = SECONDS(2);
    job.not_after_ms = sim_wall_ms(sim) + (int64_t)MINUTES(3);
    scenario_define(scenario_other(sim, NULL), &job);
    sim_run(sim, MINUTES(4));
    const size_t later_count = scenario_starts(sim, "next");
    assert_true(later_count > JOBS_SETTLED_KEEP_COUNT);
    sim_node_start(other);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "next"), later_count + 1);
    scenario_end(sim);
}

// Claims like these came from the other side of a partition, which then gave up the job (seed 1360001018).
static void late_claims_do_not_reopen_failed_shards(void **state)
{
    (void)state;
    struct sim *sim =
        begin(3, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 2}, .work = {"exit=1"}});
    struct sim_node *other = scenario_other(sim, scenario_owner(sim, "work"));
    scenario_until(sim, "2026-09-22 10:01:10");
    struct ledger_claim claim = {
        .occurrence = sim_malicious_due(other, "main/work", scenario_time("2026-09-22 10:01:00")),
        .attempt = 2,
        .epoch.number = 1};
    for (size_t i = 0; i < 2; i++) {
        sim_malicious_claim(other, scenario_owner(sim, "work"), &claim);
        claim.occurrence.target = spread_target((struct spread_task){.number = 1, .count = 2});
    }
    sim_run(sim, MINUTES(2));
    assert_first(sim, LEDGER_FAILED, "2 of 2 shards failed");
    scenario_end(sim);
}

// A task's claim can be dated after the stop because it comes from the other side of a partition (seed
// 910375) or from a clock that was ahead (seed 910132).
static void late_claim_does_not_reopen_stopped_rollout(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = ROLLING, .work = {"exit=1"}});
    struct sim_node *other = scenario_other(sim, scenario_owner(sim, "work"));
    scenario_until(sim, "2026-09-22 10:01:10");
    struct ledger_claim claim = {
        .occurrence = sim_malicious_due(other, "main/work", scenario_time("2026-09-22 10:01:00")),
        .attempt = 2,
        .epoch.number = 1};
    claim.occurrence.target = sim->nodes[0]->identity->id;
    sim_malicious_claim(other, scenario_owner(sim, "work"), &claim);
    sim_run(sim, MINUTES(2));
    assert_first(sim, LEDGER_FAILED, NULL);
    scenario_end(sim);
}

// The new owner claims the run again, long after its due time. Claims sort by run id, so try several fleets.
static void failover_does_not_turn_a_punctual_run_into_a_late_one(void **state)
{
    (void)state;
    const struct sim_job job = {.name = "work",
                                .every_ms = MINUTES(1),
                                .anchor_ms = scenario_time("2026-09-22 10:01:00"),
                                .not_after_ms = scenario_time("2026-09-22 10:02:00"),
                                .parts = {.kind = SPREAD_SHARDS, .count = 2},
                                .work = {"for=80000"}};
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &job);
        scenario_until(sim, "2026-09-22 10:01:30");
        sim_node_power_cut(scenario_owner(sim, "work"));
        scenario_until(sim, "2026-09-22 10:05:00");
        assert_true(sim->check->start_count >= 2);
        for (size_t i = 0; i < sim->check->start_count; i++) // the second due time was skipped
            assert_int_equal(sim->check->starts[i].due_ms, job.anchor_ms);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(manual_run_is_not_repeated_when_job_changes_to_per_node),
        cmocka_unit_test(rollout_ends_when_job_is_changed_to_one_node),
        cmocka_unit_test(rollout_ends_when_job_is_changed_to_all_nodes),
        cmocka_unit_test(rollout_ends_when_job_is_changed_to_shards),
        cmocka_unit_test(per_node_job_changed_to_rolling_has_one_owner),
        cmocka_unit_test(started_run_keeps_its_shard_count),
        cmocka_unit_test(remote_manual_run_does_not_block_job_changed_to_per_node),
        cmocka_unit_test(fanout_run_of_deleted_job_has_an_outcome),
        cmocka_unit_test(max_shards_run_once_each_despite_owner_restart),
        cmocka_unit_test(shards_do_not_count_as_events),
        cmocka_unit_test(rollout_outlasts_its_run_request),
        cmocka_unit_test(tasks_start_once_despite_outcome_from_another_node),
        cmocka_unit_test(forged_fanout_claim_blocks_no_rollout),
        cmocka_unit_test(late_successes_raise_a_failed_run),
        cmocka_unit_test(success_that_arrives_after_days_raises_its_run),
        cmocka_unit_test(late_claims_do_not_reopen_failed_shards),
        cmocka_unit_test(late_claim_does_not_reopen_stopped_rollout),
        cmocka_unit_test(failover_does_not_turn_a_punctual_run_into_a_late_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
