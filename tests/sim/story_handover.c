// story_handover.c - owner and executor differ, and either meets misfortune at each moment of the handover.
#include "tests/sim/story.h"

#include "node/core/state.h"
#include "proto/reason.h"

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
    story_define(sim->nodes[0], &(struct sim_job){.name = names[node->index],
                                                  .node = node->identity->name,
                                                  .at_ms = sim_wall_ms(sim) / 1000 * 1000 + 3000,
                                                  .on_lost = DEFINITION_ON_LOST_REPORT,
                                                  .work = {"for=600000"}});
}

// Now, or when the owner is gone.
static bool keeps(struct sim_node *owner, const struct sim_node *node)
{
    struct jobs *jobs = &owner->core->jobs;
    struct owner_rank rank;
    owner_rank(jobs, jobs_find(jobs, "main/work"), &owner->identity->id, 1, &rank);
    return node == owner || node_id_is_among(&node->identity->id, rank.nodes, rank.count);
}

// Each node has one slot. All are taken but that of one which is no keeper: a take would not ask it by rank.
static struct world begin_since(const char *switched_on, struct sim_job job)
{
    static const struct resources_item slot = {RESOURCES_SLOTS, 1};
    struct world world = {.sim = sim_new(11, NODE_COUNT, story_time(switched_on))};
    struct sim *sim = world.sim;
    sim->check->is_strict = true;
    for (size_t i = 0; i < NODE_COUNT; i++) {
        sim->nodes[i]->capacity = (struct resources){&slot, 1};
        sim_node_switch_on(sim->nodes[i]);
    }
    story_until(sim, "2026-09-22 10:00:15");
    job.name = "work";
    job.at_ms = job.every_ms || job.waits ? 0 : story_time("2026-09-22 10:01:00");
    job.work[0] = job.work[0] ? job.work[0] : "for=20000";
    story_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    world.owner = story_owner(sim, "work");
    for (size_t i = 0; i < NODE_COUNT; i++)
        if (!world.executor && !keeps(world.owner, sim->nodes[i]))
            world.executor = sim->nodes[i];
        else
            occupy(sim, sim->nodes[i]);
    return world;
}

static struct world begin(struct sim_job job)
{
    return begin_since("2026-09-22 10:00:00", job);
}

struct told {
    struct control_run run;
    char node[NAME_ROOM], owner[NAME_ROOM], reason[256];
    size_t count;
};

static void note(const struct control_reply *reply, void *context)
{
    struct told *told = context;
    if (reply->kind != CONTROL_REPLY_RUN || told->count++)
        return;
    told->run = reply->is.run;
    snprintf(told->node, sizeof told->node, "%s", reply->is.run.node);
    snprintf(told->owner, sizeof told->owner, "%s", reply->is.run.owner);
    reason_copy(told->reason, sizeof told->reason, reason_text(reply->is.run.reason).text);
}

static struct told ask(struct sim *sim)
{
    struct told told = {0};
    story_ask(story_other(sim, NULL), &(struct control_request){.kind = CONTROL_RUNS, .job = "main/work"},
              note, &told);
    return told;
}

enum moment { OFFERED, CLAIMED, TOLD, ACCEPTED, STARTED, ENDED, MOMENT_COUNT };

static bool has_come(const struct world *world, enum moment moment)
{
    static const enum handover_state states[] = {HANDOVER_OFFERED, HANDOVER_CLAIMED, HANDOVER_TOLD};
    const struct handover *handover = &world->owner->core->schedule.handover;
    const struct sim_start *start = sim_check_last_start(world->sim, "work");
    if (moment <= TOLD)
        return handover->count && handover->items[handover->count - 1].state == states[moment];
    if (moment == ACCEPTED)
        return jobs_find(&world->executor->core->jobs, "main/work")->tenure.is_told;
    return start && (moment == STARTED || start->ended_ms);
}

static void go_to(const struct world *world, enum moment moment)
{
    for (uint64_t i = 0; !has_come(world, moment); i++) {
        assert_true(i < MINUTES(2));
        sim_run(world->sim, 1);
    }
}

static void assert_no_attempt_twice(const struct sim *sim)
{
    bool has_begun[LIMIT_ATTEMPT_MAX + 1] = {0};
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        if (strcmp(start->job, "main/work") != 0)
            continue;
        assert_false(has_begun[start->attempt]);
        has_begun[start->attempt] = true;
    }
}

// At each moment in a world of its own. It ends well, having begun at most so often.
static void befall(void (*misfortune)(const struct world *world), size_t start_count_max)
{
    for (enum moment moment = OFFERED; moment < MOMENT_COUNT; moment++) {
        const struct world world = begin((struct sim_job){0});
        go_to(&world, moment);
        misfortune(&world);
        sim_run(world.sim, MINUTES(12));
        assert_no_attempt_twice(world.sim);
        assert_in_range(story_starts(world.sim, "work"), 1, start_count_max);
        assert_int_equal(ask(world.sim).run.status, LEDGER_OK);
        story_end(world.sim);
    }
}

static void a_busy_owner_hands_a_run_to_who_has_room(void **state)
{
    (void)state;
    const struct world world = begin((struct sim_job){0});
    story_until(world.sim, "2026-09-22 10:01:30");
    const struct told told = ask(world.sim);
    assert_int_equal(told.count, 1);
    assert_int_equal(told.run.status, LEDGER_OK);
    assert_int_equal(told.run.attempt, 1);
    assert_string_equal(told.node, world.executor->identity->name);
    assert_string_equal(told.owner, world.owner->identity->name);
    assert_in_range(told.run.started_ms - told.run.due_ms, HANDOVER_WAITED_MS, 2000);
    assert_ptr_equal(story_owner(world.sim, "work"), world.owner);
    story_end(world.sim);
}

static void owner_dies(const struct world *world)
{
    sim_node_power_cut(world->owner);
}

static void the_owner_dies_at_any_moment(void **state)
{
    (void)state;
    befall(owner_dies, 1);
}

// Within an hour of their coming all nodes are asked, whatever they have to do with the job.
static void who_takes_the_job_asks_an_executor_that_has_long_been_there(void **state)
{
    (void)state;
    for (enum moment moment = TOLD; moment <= STARTED; moment++) {
        const struct world world =
            begin_since("2026-09-22 08:55:00", (struct sim_job){.work = {"for=700000"}}); // outlasts the hogs
        go_to(&world, moment);
        owner_dies(&world);
        sim_run(world.sim, MINUTES(25));
        assert_int_equal(story_starts(world.sim, "work"), 1);
        assert_int_equal(ask(world.sim).run.status, LEDGER_OK);
        story_end(world.sim);
    }
}

static void owner_restarts(const struct world *world)
{
    sim_node_kill_network(world->owner);
}

static void the_owner_starts_anew_at_any_moment(void **state)
{
    (void)state;
    befall(owner_restarts, 1);
}

static void executor_dies(const struct world *world)
{
    sim_node_power_cut(world->executor);
}

static void the_executor_dies_at_any_moment(void **state)
{
    (void)state;
    befall(executor_dies, 2);
}

static void executor_restarts(const struct world *world)
{
    sim_node_kill_network(world->executor);
}

static void the_executor_starts_anew_at_any_moment(void **state)
{
    (void)state;
    befall(executor_restarts, 1);
}

static void executor_reboots(const struct world *world)
{
    sim_run(world->sim, has_come(world, STARTED) ? 1100 : 0); // what its journal forgets, nobody can know
    sim_node_power_cut(world->executor);
    sim_node_switch_on(world->executor);
}

static void the_executor_reboots_at_any_moment(void **state)
{
    (void)state;
    befall(executor_reboots, 2);
}

static void both_die(const struct world *world)
{
    owner_dies(world);
    executor_dies(world);
}

static void both_die_at_any_moment(void **state)
{
    (void)state;
    befall(both_die, 2);
}

static void one_after_the_other(const struct world *world)
{
    owner_dies(world);
    sim_run(world->sim, SECONDS(2));
    executor_restarts(world);
}

static void the_owner_dies_and_then_the_executor_starts_anew(void **state)
{
    (void)state;
    befall(one_after_the_other, 1);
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
    befall(executor_sleeps, 2);
}

// The tell is on its way, and arrives when another has taken the job.
static void wire_breaks(const struct world *world)
{
    story_cut(world->sim, 1U << world->owner->index, 1U << world->executor->index);
    sim_run(world->sim, 50);
    sim_node_stop(world->owner);
    sim_run(world->sim, SECONDS(12));
    sim_net_heal_all(world->sim);
    sim_run(world->sim, SECONDS(12));
    sim_node_continue(world->owner);
}

static void a_tell_that_comes_after_a_take_starts_nothing(void **state)
{
    (void)state;
    befall(wire_breaks, 1);
}

static void nobody_is_told_before_the_keepers_know(void **state)
{
    (void)state;
    const struct world world = begin((struct sim_job){0});
    struct sim_node *keeper = world.sim->nodes[0];
    while (keeper == world.owner || !keeps(world.owner, keeper))
        keeper = world.sim->nodes[keeper->index + 1];
    go_to(&world, OFFERED);
    sim_node_stop(keeper);
    sim_run(world.sim, 1000);
    assert_true(has_come(&world, CLAIMED));
    sim_node_continue(keeper);
    sim_run(world.sim, 500);
    assert_true(has_come(&world, STARTED));
    story_end(world.sim);
}

static void who_has_no_room_any_more_says_so_and_nothing_is_claimed(void **state)
{
    (void)state;
    const struct world world = begin((struct sim_job){0});
    occupy(world.sim, world.executor);
    story_until(world.sim, "2026-09-22 10:01:00");
    for (int i = 0; i < 300; i++) {
        gossip_note_free_slots(world.owner->core->fleet.gossip, &world.executor->identity->id, 1);
        sim_run(world.sim, 100);
    }
    assert_int_equal(jobs_find(&world.owner->core->jobs, "main/work")->pending.queued_count, 1);
    sim_run(world.sim, MINUTES(11));
    assert_int_equal(story_starts(world.sim, "work"), 1);
    story_end(world.sim);
}

static void a_run_elsewhere_makes_its_job_busy(void **state)
{
    (void)state;
    const struct world world = begin((struct sim_job){.every_ms = MINUTES(1), .work = {"for=90000"}});
    story_until(world.sim, "2026-09-22 10:04:50");
    assert_int_equal(story_count(world.owner, "work", LEDGER_OK), 2);
    assert_int_equal(story_count(world.owner, "work", LEDGER_SKIPPED), 2);
    story_end(world.sim);
}

static void a_run_elsewhere_is_replaced(void **state)
{
    (void)state;
    const struct world world = begin(
        (struct sim_job){.every_ms = MINUTES(1), .busy = DEFINITION_BUSY_REPLACE, .work = {"for=90000"}});
    story_until(world.sim, "2026-09-22 10:03:30");
    assert_int_equal(story_starts(world.sim, "work"), 3);
    assert_int_equal(story_count(world.owner, "work", LEDGER_CANCELLED), 2);
    story_end(world.sim);
}

static void a_cancel_holds_at_any_moment(void **state)
{
    (void)state;
    for (enum moment moment = OFFERED; moment < ENDED; moment++) {
        const struct world world = begin((struct sim_job){0});
        go_to(&world, moment);
        story_cancel(world.owner, "work");
        sim_run(world.sim, MINUTES(1));
        assert_int_equal(ask(world.sim).run.status, LEDGER_CANCELLED);
        story_end(world.sim);
    }
}

static void what_comes_after_another_job_is_handed_over_with_its_evidence(void **state)
{
    (void)state;
    static const char *const upstream[] = {"main/first"};
    static const struct definition_trigger after = {
        .kind = DEFINITION_AFTER, .jobs = upstream, .job_count = 1};
    const struct world world = begin((struct sim_job){.waits = &after});
    story_define(world.owner, &(struct sim_job){.name = "first",
                                                .node = world.owner->identity->name,
                                                .at_ms = sim_wall_ms(world.sim) / 1000 * 1000 + 2000,
                                                .work = {"for=3000"}});
    sim_run(world.sim, MINUTES(1));
    const struct told told = ask(world.sim);
    assert_string_equal(told.node, world.executor->identity->name);
    assert_non_null(strstr(told.reason, "after first ok"));
    story_end(world.sim);
}

static void a_retry_goes_where_it_has_not_failed(void **state)
{
    (void)state;
    struct sim *sim = story_begin(3, 3, "2026-09-22 10:00:00");
    story_define(sim->nodes[0], &(struct sim_job){.name = "work",
                                                  .at_ms = story_time("2026-09-22 10:01:00"),
                                                  .retry_times = 3,
                                                  .retry_delay_ms = 2000,
                                                  .retry_on = DEFINITION_RETRY_ON_OTHER,
                                                  .work = {"fails=3"}});
    story_until(sim, "2026-09-22 10:02:00");
    const struct sim_start *starts = sim->check->starts;
    assert_int_equal(sim->check->start_count, 4);
    assert_int_equal(1U << starts[0].node | 1U << starts[1].node | 1U << starts[2].node, 7);
    assert_int_equal(starts[3].node, starts[0].node); // where it failed longest ago
    assert_true(starts[2].started_ms >= starts[1].ended_ms + 2000);
    story_all(sim->nodes[1], "work", LEDGER_OK);
    story_end(sim);
}

static void an_order_runs_on_the_node_it_names_or_says_that_it_is_away(void **state)
{
    (void)state;
    struct sim *sim = story_begin(3, 3, "2026-09-22 10:00:00");
    story_define(sim->nodes[0],
                 &(struct sim_job){.name = "work", .at_ms = story_time("2026-09-23 10:00:00")});
    sim_run(sim, SECONDS(5));
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(
            sim_person_put(sim, sim->nodes[0], sim_job_run_on(sim, "work", &sim->nodes[i]->identity->id)),
            SIM_PUT_ADDED);
        sim_run(sim, SECONDS(5));
        assert_int_equal(story_starts(sim, "work"), i + 1);
        assert_int_equal(sim_check_last_start(sim, "work")->node, i);
    }
    struct sim_node *owner = story_owner(sim, "work"), *away = story_other(sim, owner);
    sim_node_power_cut(away);
    sim_run(sim, SECONDS(30));
    assert_int_equal(sim_person_put(sim, owner, sim_job_run_on(sim, "work", &away->identity->id)),
                     SIM_PUT_ADDED);
    sim_run(sim, SECONDS(5));
    assert_int_equal(ask(sim).run.status, LEDGER_MISSED);
    assert_non_null(strstr(ask(sim).reason, "is offline"));
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_busy_owner_hands_a_run_to_who_has_room),
        cmocka_unit_test(the_owner_dies_at_any_moment),
        cmocka_unit_test(who_takes_the_job_asks_an_executor_that_has_long_been_there),
        cmocka_unit_test(the_owner_starts_anew_at_any_moment),
        cmocka_unit_test(the_executor_dies_at_any_moment),
        cmocka_unit_test(the_executor_starts_anew_at_any_moment),
        cmocka_unit_test(the_executor_reboots_at_any_moment),
        cmocka_unit_test(both_die_at_any_moment),
        cmocka_unit_test(the_owner_dies_and_then_the_executor_starts_anew),
        cmocka_unit_test(the_executor_sleeps_at_any_moment),
        cmocka_unit_test(a_tell_that_comes_after_a_take_starts_nothing),
        cmocka_unit_test(nobody_is_told_before_the_keepers_know),
        cmocka_unit_test(who_has_no_room_any_more_says_so_and_nothing_is_claimed),
        cmocka_unit_test(a_run_elsewhere_makes_its_job_busy),
        cmocka_unit_test(a_run_elsewhere_is_replaced),
        cmocka_unit_test(a_cancel_holds_at_any_moment),
        cmocka_unit_test(what_comes_after_another_job_is_handed_over_with_its_evidence),
        cmocka_unit_test(a_retry_goes_where_it_has_not_failed),
        cmocka_unit_test(an_order_runs_on_the_node_it_names_or_says_that_it_is_away),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
