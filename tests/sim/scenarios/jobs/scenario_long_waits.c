// scenario_long_waits.c - runs that wait, or causes that stay valid, for longer than the history is kept.
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

#define KEEP_MS MINUTES(10)

static const char *const A[] = {"main/a"};
static const struct definition_trigger AFTER_A = {.kind = DEFINITION_AFTER, .jobs = A, .job_count = 1};
static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};

static struct sim *begin(size_t node_count)
{
    struct sim *sim = scenario_begin(1, node_count, "2026-09-22 10:00:20");
    for (size_t i = 0; i < node_count; i++)
        sim->nodes[i]->disk.prunes = true;
    return sim;
}

// A job without a trigger is due at 10:01, and not again during the scenario.
static void define(struct sim *sim, const char *name, struct sim_job job)
{
    job.name = name;
    job.every_ms = job.waits ? 0 : HOURS(72);
    job.anchor_ms = job.waits ? 0 : scenario_time("2026-09-22 10:01:00");
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
}

static void put(struct sim *sim, struct sim_record record)
{
    assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
}

static void reboot_all(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, SECONDS(1));
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
}

static void end_with_starts(struct sim *sim, size_t expected_count)
{
    sim_run(sim, MINUTES(30));
    const size_t count = scenario_starts(sim, "j");
    scenario_end(sim);
    assert_int_equal(count, expected_count);
}

// --- a replica that was offline during the run ---

static struct sim *begin_without_replica(const struct definition_trigger *trigger)
{
    struct sim *sim = begin(2);
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, SECONDS(15));
    define(sim, "j", (struct sim_job){.waits = trigger, .keep_ms = KEEP_MS});
    return sim;
}

static void check_failover_to_returned_replica(struct sim *sim)
{
    sim_run(sim, MINUTES(30));
    assert_int_equal(scenario_starts(sim, "j"), 1);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(10));
    sim_node_power_cut(sim->nodes[0]);
    end_with_starts(sim, 1);
}

static void returned_replica_does_not_repeat_a_request(void **state)
{
    (void)state;
    struct sim *sim = begin_without_replica(&ON_GO);
    put(sim, sim_job_run_within(sim, "j", HOURS(24)));
    sim_run(sim, HOURS(2));
    check_failover_to_returned_replica(sim);
}

static void returned_replica_does_not_repeat_an_event(void **state)
{
    (void)state;
    struct sim *sim = begin_without_replica(&ON_GO);
    put(sim, sim_job_emit(sim, "go", HOURS(24)));
    check_failover_to_returned_replica(sim);
}

static void returned_replica_does_not_repeat_a_dependent_run(void **state)
{
    (void)state;
    struct sim *sim = begin_without_replica(&AFTER_A);
    define(sim, "a", (struct sim_job){0});
    check_failover_to_returned_replica(sim);
}

static void returned_replica_does_not_repeat_a_join(void **state)
{
    (void)state;
    static const char *const both[] = {"main/a", "main/b"};
    const struct definition_trigger join = {.kind = DEFINITION_AFTER,
                                            .jobs = both,
                                            .job_count = 2,
                                            .all = true,
                                            .period_ms = HOURS(72),
                                            .anchor_ms = scenario_time("2026-09-22 10:01:00")};
    struct sim *sim = begin_without_replica(&join);
    define(sim, "a", (struct sim_job){0});
    define(sim, "b", (struct sim_job){0});
    check_failover_to_returned_replica(sim);
}

static void returned_owner_does_not_repeat_a_pruned_rerun(void **state)
{
    (void)state;
    struct sim *sim = begin(2);
    define(sim, "j", (struct sim_job){.waits = &ON_GO, .work = {"for=120000"}, .keep_ms = KEEP_MS});
    put(sim, sim_job_emit(sim, "go", MINUTES(5)));
    sim_run(sim, MINUTES(1));
    struct sim_node *owner = scenario_owner(sim, "j");
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(30));
    assert_int_equal(scenario_starts(sim, "j"), 2);
    sim_node_switch_on(owner);
    end_with_starts(sim, 2);
}

// The owner dies before a retry, which the other node runs and prunes. `*ret_owner` is still off.
static struct sim *begin_with_pruned_retry(struct sim_node **ret_owner)
{
    struct sim *sim = begin(2);
    define(sim, "j",
           (struct sim_job){.waits = &AFTER_A,
                            .work = {"fails=1"},
                            .retry_times = 1,
                            .retry_delay_ms = MINUTES(2),
                            .keep_ms = MINUTES(1)});
    define(sim, "a", (struct sim_job){0});
    sim_run(sim, MINUTES(1));
    struct sim_node *owner = scenario_owner(sim, "j");
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(6));
    assert_int_equal(scenario_starts(sim, "j"), 2);
    *ret_owner = owner;
    return sim;
}

static void returned_owner_does_not_repeat_a_pruned_retry(void **state)
{
    (void)state;
    struct sim_node *owner;
    struct sim *sim = begin_with_pruned_retry(&owner);
    sim_node_switch_on(owner);
    end_with_starts(sim, 2);
}

static void returned_owner_remembers_its_gap_over_a_pause_and_a_reboot(void **state)
{
    (void)state;
    struct sim_node *owner;
    struct sim *sim = begin_with_pruned_retry(&owner);
    (void)scenario_pause(sim->nodes[!owner->index], "j");
    sim_node_switch_on(owner);
    sim_run(sim, SECONDS(40));
    reboot_all(sim);
    sim_run(sim, SECONDS(20));
    put(sim, sim_job_resume(sim, "j", NULL));
    end_with_starts(sim, 2);
}

// --- fan-out runs ---

static void rollout_that_outlasts_the_history_survives_a_reboot(void **state)
{
    (void)state;
    struct sim *sim = begin(3);
    define(sim, "j",
           (struct sim_job){.parts = {.kind = SPREAD_ROLLING, .wait_ms = MINUTES(20)}, .keep_ms = KEEP_MS});
    sim_run(sim, MINUTES(30));
    assert_int_equal(scenario_starts(sim, "j"), 2);
    reboot_all(sim);
    end_with_starts(sim, 3);
}

static void finished_shard_of_an_open_run_is_not_started_again(void **state)
{
    (void)state;
    struct sim *sim = begin(2);
    define(sim, "j",
           (struct sim_job){.waits = &ON_GO,
                            .parts = {.kind = SPREAD_SHARDS, .count = 8},
                            .work = {"spread=3000000"},
                            .keep_ms = KEEP_MS});
    scenario_run_now(sim->nodes[0], "j");
    sim_run(sim, MINUTES(30));
    assert_int_equal(scenario_starts(sim, "j"), 8);
    sim_node_kill_network(scenario_owner(sim, "j"));
    end_with_starts(sim, 8);
}

// n5 is offline during the rollout. The other nodes prune their tasks unless they are replicas.
static struct sim *begin_waiting_rollout(void)
{
    struct sim *sim = begin(5);
    sim_node_power_cut(sim->nodes[4]);
    define(sim, "j",
           (struct sim_job){.parts = {.kind = SPREAD_ROLLING}, .prefer = "n1", .keep_ms = MINUTES(1)});
    sim_run(sim, MINUTES(4));
    assert_int_equal(scenario_starts(sim, "j"), 4);
    return sim;
}

static void pruned_rollout_is_not_revived_by_its_former_owner(void **state)
{
    (void)state;
    struct sim *sim = begin_waiting_rollout();
    sim_node_power_cut(sim->nodes[0]);
    sim_run(sim, SECONDS(20));
    sim_node_switch_on(sim->nodes[4]);
    sim_run(sim, MINUTES(4));
    assert_int_equal(scenario_starts(sim, "j"), 5);
    reboot_all(sim);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "j"), 5);
    scenario_end(sim);
}

// --- nodes that prune without knowing what waits ---

enum move { RESTART, FAILOVER, HANDBACK, MOVE_COUNT };

static void move_job(struct sim *sim, enum move move)
{
    struct sim_node *owner = scenario_owner(sim, "j");
    if (move == RESTART) {
        sim_node_kill_network(owner);
        return;
    }
    sim_node_power_cut(owner);
    sim_run(sim, SECONDS(40));
    if (move == HANDBACK)
        sim_node_switch_on(owner);
}

static void rollout_continues_although_executors_have_pruned_their_tasks(void **state)
{
    (void)state;
    struct sim *sim = begin(5);
    define(sim, "j",
           (struct sim_job){.waits = &ON_GO,
                            .parts = {.kind = SPREAD_ROLLING, .wait_ms = MINUTES(4)},
                            .keep_ms = MINUTES(1)});
    put(sim, sim_job_emit(sim, "go", MINUTES(1)));
    sim_run(sim, MINUTES(15));
    reboot_all(sim);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "j"), 5);
    scenario_end(sim);
}

// n3 returns while the fourth of 14 results runs, and is told that the earlier runs are not copied.
static void waiting_runs_survive_the_mark_of_a_new_replica(void **state)
{
    (void)state;
    for (enum move move = 0; move < MOVE_COUNT; move++) {
        struct sim *sim = begin(3);
        define(sim, "a", (struct sim_job){.waits = &ON_GO});
        define(
            sim, "j",
            (struct sim_job){
                .waits = &AFTER_A, .prefer = "n1", .not_node = "n3", .work = {"for=60000"}, .keep_runs = 1});
        sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, MINUTES(1));
        for (int i = 0; i < 14; i++)
            scenario_run_now(sim->nodes[0], "a");
        sim_run(sim, SECONDS(190));
        sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, MINUTES(5));
        move_job(sim, move);
        sim_run(sim, MINUTES(7));
        assert_int_equal(scenario_starts(sim, "j"), 14 + (move != RESTART));
        scenario_end(sim);
    }
}

// --- claimed runs that wait, with the default history ---

static void check_condition_wait_survives_a_restart(const struct definition_trigger *trigger)
{
    static const struct conditions_item charged = {.kind = CONDITIONS_BATTERY, .limit_centi = 3000};
    const struct reason reading = reason_make(REASON_SENSOR_TOO_LOW, "battery", "12", " %", "30");
    struct sim *sim = begin(1);
    struct sim_node *node = sim->nodes[0];
    node->runner.when_rule = FRAME_RULE_NOT_NOW;
    node->runner.when_reading = reading.packed;
    define(sim, "j", (struct sim_job){.waits = trigger, .when = {&charged, 1}, .wait_limit_ms = HOURS(10)});
    define(sim, "a", (struct sim_job){0});
    put(sim, sim_job_emit(sim, "go", HOURS(24)));
    sim_run(sim, MINUTES(15));
    sim_node_kill_network(node);
    sim_run(sim, MINUTES(1));
    node->runner.when_rule = 0;
    end_with_starts(sim, 1);
}

static void event_waits_for_its_condition_across_a_restart(void **state)
{
    (void)state;
    check_condition_wait_survives_a_restart(&ON_GO);
}

static void dependent_run_waits_for_its_condition_across_a_restart(void **state)
{
    (void)state;
    check_condition_wait_survives_a_restart(&AFTER_A);
}

static void event_waits_for_its_group_across_a_restart(void **state)
{
    (void)state;
    const struct definition_group group = {.name = "disk", .limit = 1};
    struct sim *sim = begin(1);
    define(sim, "a", (struct sim_job){.group = group, .work = {"for=1500000"}});
    define(sim, "j", (struct sim_job){.group = group, .waits = &ON_GO, .wait_limit_ms = HOURS(10)});
    sim_run(sim, MINUTES(2));
    put(sim, sim_job_emit(sim, "go", HOURS(24)));
    sim_run(sim, MINUTES(15));
    assert_int_equal(scenario_starts(sim, "j"), 0);
    sim_node_kill_network(sim->nodes[0]);
    end_with_starts(sim, 1);
}

static void retry_outlives_its_event(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    define(sim, "j",
           (struct sim_job){
               .waits = &ON_GO, .work = {"fails=1"}, .retry_times = 1, .retry_delay_ms = MINUTES(80)});
    put(sim, sim_job_emit(sim, "go", HOURS(1)));
    sim_run(sim, HOURS(1));
    end_with_starts(sim, 2);
}

static void retry_outlives_its_event_across_a_reboot(void **state)
{
    (void)state;
    struct sim *sim = begin(2);
    define(sim, "j",
           (struct sim_job){.waits = &ON_GO,
                            .work = {"fails=1"},
                            .retry_times = 1,
                            .retry_delay_ms = MINUTES(30),
                            .keep_ms = KEEP_MS});
    put(sim, sim_job_emit(sim, "go", MINUTES(1)));
    sim_run(sim, MINUTES(20));
    reboot_all(sim);
    sim_run(sim, MINUTES(25));
    assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_KEPT_EVENTS), 0);
    end_with_starts(sim, 2);
}

// Two of the nodes are not replicas, and get the expired event from the owner.
static void rollout_outlives_its_event(void **state)
{
    (void)state;
    struct sim *sim = begin(5);
    define(sim, "j",
           (struct sim_job){.waits = &ON_GO, .parts = {.kind = SPREAD_ROLLING, .wait_ms = MINUTES(5)}});
    put(sim, sim_job_emit(sim, "go", MINUTES(1)));
    end_with_starts(sim, 5);
}

static void retry_that_falls_due_during_an_outage_runs(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    define(sim, "j",
           (struct sim_job){
               .waits = &ON_GO, .work = {"fails=1"}, .retry_times = 1, .retry_delay_ms = MINUTES(5)});
    put(sim, sim_job_emit(sim, "go", HOURS(24)));
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(sim->nodes[0]);
    sim_run(sim, MINUTES(20));
    sim_node_switch_on(sim->nodes[0]);
    end_with_starts(sim, 2);
}

static void retry_that_was_cancelled_while_its_node_slept_does_not_start(void **state)
{
    (void)state;
    for (int kind = 0; kind < 4; kind++) {
        struct sim *sim = begin(2);
        define(sim, "j",
               (struct sim_job){.waits = kind & 1 ? &ON_GO : NULL,
                                .spread = kind & 2 ? 0 : DEFINITION_SPREAD_ALL,
                                .not_node = "n1",
                                .work = {"fails=1"},
                                .retry_times = 1,
                                .retry_delay_ms = MINUTES(2)});
        put(sim, sim_job_emit(sim, "go", HOURS(1)));
        sim_run(sim, MINUTES(1));
        sim_node_stop(sim->nodes[1]);
        sim_run(sim, SECONDS(20));
        put(sim, sim_job_cancel(sim, "j"));
        sim_run(sim, MINUTES(3));
        sim_node_continue(sim->nodes[1]);
        end_with_starts(sim, 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(returned_replica_does_not_repeat_a_request),
        cmocka_unit_test(returned_replica_does_not_repeat_an_event),
        cmocka_unit_test(returned_replica_does_not_repeat_a_dependent_run),
        cmocka_unit_test(returned_replica_does_not_repeat_a_join),
        cmocka_unit_test(returned_owner_does_not_repeat_a_pruned_rerun),
        cmocka_unit_test(returned_owner_does_not_repeat_a_pruned_retry),
        cmocka_unit_test(rollout_that_outlasts_the_history_survives_a_reboot),
        cmocka_unit_test(finished_shard_of_an_open_run_is_not_started_again),
        cmocka_unit_test(pruned_rollout_is_not_revived_by_its_former_owner),
        cmocka_unit_test(rollout_continues_although_executors_have_pruned_their_tasks),
        cmocka_unit_test(waiting_runs_survive_the_mark_of_a_new_replica),
        cmocka_unit_test(event_waits_for_its_condition_across_a_restart),
        cmocka_unit_test(dependent_run_waits_for_its_condition_across_a_restart),
        cmocka_unit_test(event_waits_for_its_group_across_a_restart),
        cmocka_unit_test(retry_outlives_its_event),
        cmocka_unit_test(retry_outlives_its_event_across_a_reboot),
        cmocka_unit_test(rollout_outlives_its_event),
        cmocka_unit_test(retry_that_falls_due_during_an_outage_runs),
        cmocka_unit_test(returned_owner_remembers_its_gap_over_a_pause_and_a_reboot),
        cmocka_unit_test(retry_that_was_cancelled_while_its_node_slept_does_not_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
