// scenario_remote_dispatch.c - remote dispatch, with a fault in the owner or the executor at every stage.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "node/core/scheduling/scheduler/remote_dispatch.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <string.h>

enum { NODE_COUNT = 5, WORK_MS = 20000 };

struct world {
    struct sim *sim;
    struct sim_node *owner, *executor;
};

static void occupy(struct sim *sim, const struct sim_node *node)
{
    static const char *const names[NODE_COUNT] = {"hog-1", "hog-2", "hog-3", "hog-4", "hog-5"};
    scenario_define(sim->nodes[0], &(struct sim_job){.name = names[node->index],
                                                     .node = node->identity->name,
                                                     .at_ms = sim_wall_ms(sim) / 1000 * 1000 + 3000,
                                                     .on_lost = DEFINITION_ON_LOST_REPORT,
                                                     .work = {"for=600000"}});
}

// Returns whether the node is a replica of the job, now or once the owner is gone.
static bool is_replica(struct sim_node *owner, const struct sim_node *node)
{
    return node == owner || sim_inspect_rank_has(sim_inspect_successors(owner, "main/work"), node);
}

// Sets up nodes with one slot each. The only free slot is on a node that is not a replica, so a takeover
// would not ask that node based on rank.
static struct world begin_since(const char *switched_on, struct sim_job job)
{
    static const struct resources_item slot = {RESOURCES_SLOTS, 1};
    struct world world = {.sim = sim_new(11, NODE_COUNT, scenario_time(switched_on))};
    struct sim *sim = world.sim;
    sim->check->is_strict = true;
    for (size_t i = 0; i < NODE_COUNT; i++) {
        sim->nodes[i]->capacity = (struct resources){&slot, 1};
        sim_node_switch_on(sim->nodes[i]);
    }
    scenario_until(sim, "2026-09-22 10:00:15");
    job.name = "work";
    job.at_ms = job.every_ms || job.waits ? 0 : scenario_time("2026-09-22 10:01:00");
    job.work[0] = job.work[0] ? job.work[0] : "for=20000";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    world.owner = scenario_owner(sim, "work");
    for (size_t i = 0; i < NODE_COUNT; i++)
        if (!world.executor && !is_replica(world.owner, sim->nodes[i]))
            world.executor = sim->nodes[i];
        else
            occupy(sim, sim->nodes[i]);
    return world;
}

static struct world begin(struct sim_job job)
{
    return begin_since("2026-09-22 10:00:00", job);
}

struct report {
    struct control_run run;
    char node[NAME_SIZE], owner[NAME_SIZE], reason[256];
    size_t count;
};

static void collect_reply(const struct control_reply *reply, void *context)
{
    struct report *report = context;
    if (reply->kind != CONTROL_REPLY_RUN || report->count++)
        return;
    report->run = reply->is.run;
    snprintf(report->node, sizeof report->node, "%s", reply->is.run.node);
    snprintf(report->owner, sizeof report->owner, "%s", reply->is.run.owner);
    reason_copy(report->reason, sizeof report->reason, reason_text(reply->is.run.reason).text);
}

static struct report query(struct sim *sim)
{
    struct report report = {0};
    scenario_request(scenario_other(sim, NULL),
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/work"}, collect_reply,
                     &report);
    return report;
}

enum moment { OFFERED, CLAIMED, DISPATCHED, ACCEPTED, STARTED, ENDED, MOMENT_COUNT };

static bool has_reached(const struct world *world, enum moment moment)
{
    static const enum sim_dispatch stages[] = {SIM_DISPATCH_OFFERED, SIM_DISPATCH_CLAIMED, SIM_DISPATCH_SENT};
    const struct sim_start *start = sim_check_last_start(world->sim, "work");
    if (moment <= DISPATCHED)
        return sim_inspect_dispatch(world->owner) == stages[moment];
    if (moment == ACCEPTED)
        return sim_inspect_job(world->executor, "main/work").is_executor;
    return start && (moment == STARTED || start->ended_ms);
}

static void go_to(const struct world *world, enum moment moment)
{
    for (uint64_t i = 0; !has_reached(world, moment); i++) {
        assert_true(i < MINUTES(2));
        sim_run(world->sim, 1);
    }
}

static void assert_no_attempt_twice(const struct sim *sim)
{
    bool has_started[LIMIT_ATTEMPT_MAX + 1] = {0};
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        if (strcmp(start->job, "main/work") != 0)
            continue;
        assert_false(has_started[start->attempt]);
        has_started[start->attempt] = true;
    }
}

// Injects the fault at each stage, in a fresh fleet. The run must succeed within `start_count_max` starts.
static void inject_at_each_stage(void (*fault)(const struct world *world), size_t start_count_max)
{
    for (enum moment moment = OFFERED; moment < MOMENT_COUNT; moment++) {
        const struct world world = begin((struct sim_job){0});
        go_to(&world, moment);
        fault(&world);
        sim_run(world.sim, MINUTES(12));
        assert_no_attempt_twice(world.sim);
        assert_in_range(scenario_starts(world.sim, "work"), 1, start_count_max);
        assert_int_equal(query(world.sim).run.status, LEDGER_OK);
        scenario_end(world.sim);
    }
}

static void busy_owner_dispatches_to_idle_node(void **state)
{
    (void)state;
    const struct world world = begin((struct sim_job){0});
    scenario_until(world.sim, "2026-09-22 10:01:30");
    const struct report report = query(world.sim);
    assert_int_equal(report.count, 1);
    assert_int_equal(report.run.status, LEDGER_OK);
    assert_int_equal(report.run.attempt, 1);
    assert_string_equal(report.node, world.executor->identity->name);
    assert_string_equal(report.owner, world.owner->identity->name);
    assert_in_range(report.run.started_ms - report.run.due_ms, REMOTE_DISPATCH_WAITED_MS, 2000);
    assert_ptr_equal(scenario_owner(world.sim, "work"), world.owner);
    scenario_end(world.sim);
}

static void owner_dies(const struct world *world)
{
    sim_node_power_cut(world->owner);
}

static void the_owner_dies_at_any_moment(void **state)
{
    (void)state;
    inject_at_each_stage(owner_dies, 1);
}

// A takeover asks every node that joined within the last hour, so this fleet starts earlier than that.
static void takeover_asks_long_standing_executor(void **state)
{
    (void)state;
    for (enum moment moment = DISPATCHED; moment <= STARTED; moment++) {
        // Outlasts the jobs that fill the other slots
        const struct world world =
            begin_since("2026-09-22 08:55:00", (struct sim_job){.work = {"for=700000"}});
        go_to(&world, moment);
        owner_dies(&world);
        sim_run(world.sim, MINUTES(25));
        assert_int_equal(scenario_starts(world.sim, "work"), 1);
        assert_int_equal(query(world.sim).run.status, LEDGER_OK);
        scenario_end(world.sim);
    }
}

static void owner_restarts(const struct world *world)
{
    sim_node_kill_network(world->owner);
}

static void the_owner_restarts_at_any_moment(void **state)
{
    (void)state;
    inject_at_each_stage(owner_restarts, 1);
}

static void executor_dies(const struct world *world)
{
    sim_node_power_cut(world->executor);
}

static void the_executor_dies_at_any_moment(void **state)
{
    (void)state;
    inject_at_each_stage(executor_dies, 2);
}

static void executor_restarts(const struct world *world)
{
    sim_node_kill_network(world->executor);
}

static void the_executor_restarts_at_any_moment(void **state)
{
    (void)state;
    inject_at_each_stage(executor_restarts, 1);
}

static void executor_reboots(const struct world *world)
{
    // Wait for the journal sync; an unsynced start would leave no trace
    sim_run(world->sim, has_reached(world, STARTED) ? 1100 : 0);
    sim_node_power_cut(world->executor);
    sim_node_switch_on(world->executor);
}

static void the_executor_reboots_at_any_moment(void **state)
{
    (void)state;
    inject_at_each_stage(executor_reboots, 2);
}

static void both_die(const struct world *world)
{
    owner_dies(world);
    executor_dies(world);
}

static void both_die_at_any_moment(void **state)
{
    (void)state;
    inject_at_each_stage(both_die, 2);
}

static void one_after_the_other(const struct world *world)
{
    owner_dies(world);
    sim_run(world->sim, SECONDS(2));
    executor_restarts(world);
}

static void owner_dies_and_then_executor_restarts(void **state)
{
    (void)state;
    inject_at_each_stage(one_after_the_other, 1);
}

static void executor_sleeps(const struct world *world)
{
    sim_node_sleep(world->executor);
    sim_run(world->sim, MINUTES(1));
    sim_node_wake(world->executor);
}

static void the_executor_sleeps_at_any_moment(void **state)
{
    (void)state;
    inject_at_each_stage(executor_sleeps, 2);
}

// Delays the dispatch message until another node has taken the job over.
static void link_breaks(const struct world *world)
{
    scenario_partition(world->sim, 1U << world->owner->index, 1U << world->executor->index);
    sim_run(world->sim, 50);
    sim_node_stop(world->owner);
    sim_run(world->sim, SECONDS(12));
    sim_net_heal_all(world->sim);
    sim_run(world->sim, SECONDS(12));
    sim_node_continue(world->owner);
}

static void dispatch_after_takeover_starts_nothing(void **state)
{
    (void)state;
    inject_at_each_stage(link_breaks, 1);
}

static void dispatch_waits_until_replicas_have_claim(void **state)
{
    (void)state;
    const struct world world = begin((struct sim_job){0});
    struct sim_node *replica = world.sim->nodes[0];
    while (replica == world.owner || !is_replica(world.owner, replica))
        replica = world.sim->nodes[replica->index + 1];
    go_to(&world, OFFERED);
    sim_node_stop(replica);
    sim_run(world.sim, 1000);
    assert_true(has_reached(&world, CLAIMED));
    sim_node_continue(replica);
    sim_run(world.sim, 500);
    assert_true(has_reached(&world, STARTED));
    scenario_end(world.sim);
}

static void full_executor_declines_and_nothing_is_claimed(void **state)
{
    (void)state;
    const struct world world = begin((struct sim_job){0});
    occupy(world.sim, world.executor);
    scenario_until(world.sim, "2026-09-22 10:01:00");
    for (int i = 0; i < 300; i++) {
        sim_inject_belief(world.owner, world.executor, SIM_BELIEF_FREE_SLOT);
        sim_run(world.sim, 100);
    }
    assert_int_equal(sim_inspect_job(world.owner, "main/work").queued_count, 1);
    sim_run(world.sim, MINUTES(11));
    assert_int_equal(scenario_starts(world.sim, "work"), 1);
    scenario_end(world.sim);
}

static void a_run_elsewhere_makes_its_job_busy(void **state)
{
    (void)state;
    const struct world world = begin((struct sim_job){.every_ms = MINUTES(1), .work = {"for=90000"}});
    scenario_until(world.sim, "2026-09-22 10:04:50");
    assert_int_equal(scenario_count(world.owner, "work", LEDGER_OK), 2);
    assert_int_equal(scenario_count(world.owner, "work", LEDGER_SKIPPED), 2);
    scenario_end(world.sim);
}

static void a_run_elsewhere_is_replaced(void **state)
{
    (void)state;
    const struct world world = begin(
        (struct sim_job){.every_ms = MINUTES(1), .busy = DEFINITION_BUSY_REPLACE, .work = {"for=90000"}});
    scenario_until(world.sim, "2026-09-22 10:03:30");
    assert_int_equal(scenario_starts(world.sim, "work"), 3);
    assert_int_equal(scenario_count(world.owner, "work", LEDGER_CANCELLED), 2);
    scenario_end(world.sim);
}

static void a_cancel_holds_at_any_moment(void **state)
{
    (void)state;
    for (enum moment moment = OFFERED; moment < ENDED; moment++) {
        const struct world world = begin((struct sim_job){0});
        go_to(&world, moment);
        scenario_cancel(world.owner, "work");
        sim_run(world.sim, MINUTES(1));
        assert_int_equal(query(world.sim).run.status, LEDGER_CANCELLED);
        scenario_end(world.sim);
    }
}

static void downstream_job_is_dispatched_with_upstream_results(void **state)
{
    (void)state;
    static const char *const upstream[] = {"main/first"};
    static const struct definition_trigger after = {
        .kind = DEFINITION_AFTER, .jobs = upstream, .job_count = 1};
    const struct world world = begin((struct sim_job){.waits = &after});
    scenario_define(world.owner, &(struct sim_job){.name = "first",
                                                   .node = world.owner->identity->name,
                                                   .at_ms = sim_wall_ms(world.sim) / 1000 * 1000 + 2000,
                                                   .work = {"for=3000"}});
    sim_run(world.sim, MINUTES(1));
    const struct report report = query(world.sim);
    assert_string_equal(report.node, world.executor->identity->name);
    assert_non_null(strstr(report.reason, "after first ok"));
    scenario_end(world.sim);
}

static void retry_prefers_node_without_failure(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "work",
                                                     .at_ms = scenario_time("2026-09-22 10:01:00"),
                                                     .retry_times = 3,
                                                     .retry_delay_ms = 2000,
                                                     .retry_on = DEFINITION_RETRY_ON_OTHER,
                                                     .work = {"fails=3"}});
    scenario_until(sim, "2026-09-22 10:02:00");
    const struct sim_start *starts = sim->check->starts;
    assert_int_equal(sim->check->start_count, 4);
    assert_int_equal(1U << starts[0].node | 1U << starts[1].node | 1U << starts[2].node, 7);
    assert_int_equal(starts[3].node, starts[0].node); // the node where the job failed longest ago
    assert_true(starts[2].started_ms >= starts[1].ended_ms + 2000);
    scenario_all(sim->nodes[1], "work", LEDGER_OK);
    scenario_end(sim);
}

static void manual_run_uses_named_node_or_reports_it_offline(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "work", .at_ms = scenario_time("2026-09-23 10:00:00")});
    sim_run(sim, SECONDS(5));
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(
            sim_client_put(sim, sim->nodes[0], sim_job_run_on(sim, "work", &sim->nodes[i]->identity->id)),
            SIM_PUT_ADDED);
        sim_run(sim, SECONDS(5));
        assert_int_equal(scenario_starts(sim, "work"), i + 1);
        assert_int_equal(sim_check_last_start(sim, "work")->node, i);
    }
    struct sim_node *owner = scenario_owner(sim, "work"), *away = scenario_other(sim, owner);
    sim_node_power_cut(away);
    sim_run(sim, SECONDS(30));
    assert_int_equal(sim_client_put(sim, owner, sim_job_run_on(sim, "work", &away->identity->id)),
                     SIM_PUT_ADDED);
    sim_run(sim, SECONDS(5));
    assert_int_equal(query(sim).run.status, LEDGER_MISSED);
    assert_non_null(strstr(query(sim).reason, "is offline"));
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(busy_owner_dispatches_to_idle_node),
        cmocka_unit_test(the_owner_dies_at_any_moment),
        cmocka_unit_test(takeover_asks_long_standing_executor),
        cmocka_unit_test(the_owner_restarts_at_any_moment),
        cmocka_unit_test(the_executor_dies_at_any_moment),
        cmocka_unit_test(the_executor_restarts_at_any_moment),
        cmocka_unit_test(the_executor_reboots_at_any_moment),
        cmocka_unit_test(both_die_at_any_moment),
        cmocka_unit_test(owner_dies_and_then_executor_restarts),
        cmocka_unit_test(the_executor_sleeps_at_any_moment),
        cmocka_unit_test(dispatch_after_takeover_starts_nothing),
        cmocka_unit_test(dispatch_waits_until_replicas_have_claim),
        cmocka_unit_test(full_executor_declines_and_nothing_is_claimed),
        cmocka_unit_test(a_run_elsewhere_makes_its_job_busy),
        cmocka_unit_test(a_run_elsewhere_is_replaced),
        cmocka_unit_test(a_cancel_holds_at_any_moment),
        cmocka_unit_test(downstream_job_is_dispatched_with_upstream_results),
        cmocka_unit_test(retry_prefers_node_without_failure),
        cmocka_unit_test(manual_run_uses_named_node_or_reports_it_offline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
