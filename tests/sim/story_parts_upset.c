// story_parts_upset.c - while parts go on, their job is changed or deleted, or their whole is decided by
// another.
#include "tests/sim/story.h"

#include "node/core/state.h"
#include "proto/reason.h"
#include "tests/sim/sim_liar.h"

#include <stdio.h>
#include <string.h>

static const struct parts ROLLING = {.kind = PARTS_ROLLING, .wait_ms = 5000};
static const struct definition_trigger ON_DEPLOY = {.kind = DEFINITION_EVENT, .name = "main/deploy"};

// Due at 10:01, unless it has a trigger.
static struct sim *begin(size_t node_count, struct sim_job job)
{
    struct sim *sim = story_begin(5, node_count, "2026-09-22 10:00:00");
    job.name = "work";
    job.at_ms = job.every_ms || job.waits ? 0 : story_time("2026-09-22 10:01:00");
    story_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    return sim;
}

static void spread(struct sim *sim, enum definition_spread how, struct parts parts)
{
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    job.spread = how;
    job.parts = parts;
    story_define(sim->nodes[0], &job);
}

struct told { // of the oldest due time
    enum ledger_status status;
    char reason[256];
};

static void note(const struct control_reply *reply, void *context)
{
    struct told *told = context;
    if (reply->kind != CONTROL_REPLY_RUN || reply->is.run.is_part)
        return;
    told->status = reply->is.run.status;
    reason_copy(told->reason, sizeof told->reason, reason_text(reply->is.run.reason).text);
}

static void assert_first(struct sim *sim, enum ledger_status status, const char *reason)
{
    struct told told = {0};
    story_ask(story_other(sim, NULL), &(struct control_request){.kind = CONTROL_RUNS, .job = "main/work"},
              note, &told);
    if (reason)
        assert_string_equal(told.reason, reason);
    assert_int_equal(told.status, status);
}

static size_t starts_of(const struct sim *sim, const char *due)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        count += sim->check->starts[i].due_ms == story_time(due);
    return count;
}

// In the middle of each part, and between them.
static void roll_no_more(enum definition_spread how, struct parts parts, size_t start_count)
{
    for (uint64_t after_ms = 2000; after_ms < 30000; after_ms += 5000) {
        struct sim *sim =
            begin(3, (struct sim_job){.every_ms = MINUTES(1), .parts = ROLLING, .work = {"for=10000"}});
        story_until(sim, "2026-09-22 10:01:00");
        sim_run(sim, after_ms);
        spread(sim, how, parts);
        story_until(sim, "2026-09-22 10:02:30");
        assert_int_equal(starts_of(sim, "2026-09-22 10:02:00"), start_count);
        assert_first(sim, LEDGER_SKIPPED, NULL);
        story_end(sim);
    }
}

static void a_rollout_ends_when_its_job_is_made_to_run_on_one(void **state)
{
    (void)state;
    roll_no_more(DEFINITION_SPREAD_ONE, (struct parts){0}, 1);
}

static void a_rollout_ends_when_its_job_is_made_to_run_on_all(void **state)
{
    (void)state;
    roll_no_more(DEFINITION_SPREAD_ALL, (struct parts){0}, 3);
}

static void a_rollout_ends_when_its_job_is_made_to_run_in_shards(void **state)
{
    (void)state;
    roll_no_more(DEFINITION_SPREAD_ONE, (struct parts){.kind = PARTS_SHARDS, .count = 4}, 4);
}

static void what_ran_on_all_and_is_made_to_roll_has_one_owner(void **state)
{
    (void)state;
    struct sim *sim = begin(5, (struct sim_job){.every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL});
    story_until(sim, "2026-09-22 10:01:50");
    spread(sim, DEFINITION_SPREAD_ONE, ROLLING);
    story_until(sim, "2026-09-22 10:02:02");
    assert_int_equal(story_owner_count(sim, "work"), 1);
    assert_int_equal(starts_of(sim, "2026-09-22 10:02:00"), 1);
    story_until(sim, "2026-09-22 10:02:50");
    assert_int_equal(starts_of(sim, "2026-09-22 10:02:00"), 5);
    story_end(sim);
}

static void shards_that_have_begun_stay_as_many_as_they_were(void **state)
{
    (void)state;
    for (int is_ordered = 0; is_ordered < 2; is_ordered++) {
        struct sim *sim = begin(3, (struct sim_job){.every_ms = is_ordered ? HOURS(24) : 0,
                                                    .parts = {.kind = PARTS_SHARDS, .count = 2},
                                                    .work = {"for=20000"}});
        story_until(sim, "2026-09-22 10:01:00");
        if (is_ordered)
            story_run_now(sim->nodes[0], "work");
        sim_run(sim, SECONDS(5));
        spread(sim, DEFINITION_SPREAD_ONE, (struct parts){.kind = PARTS_SHARDS, .count = 3});
        sim_run(sim, MINUTES(1));
        assert_int_equal(story_starts(sim, "work"), 2);
        assert_first(sim, LEDGER_OK, "2 of 2 tasks ok");
        story_end(sim);
    }
}

static void a_run_ordered_elsewhere_does_not_hold_up_a_job_that_runs_on_all_by_now(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.every_ms = MINUTES(1), .work = {"for=20000"}});
    struct sim_node *other = story_other(sim, story_owner(sim, "work"));
    assert_int_equal(sim_person_put(sim, other, sim_job_run_on(sim, "work", &other->identity->id)),
                     SIM_PUT_ADDED);
    sim_run(sim, SECONDS(5));
    spread(sim, DEFINITION_SPREAD_ALL, (struct parts){0});
    story_until(sim, "2026-09-22 10:02:30");
    assert_int_equal(starts_of(sim, "2026-09-22 10:02:00"), 3);
    story_end(sim);
}

static void the_whole_of_a_deleted_job_has_an_outcome(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = ROLLING, .work = {"for=10000"}});
    story_until(sim, "2026-09-22 10:01:20");
    story_delete(sim->nodes[0], "work");
    sim_run(sim, MINUTES(5));
    assert_first(sim, LEDGER_SKIPPED, "the job was deleted");
    story_end(sim);
}

static void the_most_shards_run_once_each_though_their_owner_starts_anew(void **state)
{
    (void)state;
    static const struct resources_item slots = {RESOURCES_SLOTS, 8};
    struct sim *sim = sim_new(5, 6, story_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < 6; i++) {
        sim->nodes[i]->capacity = (struct resources){&slots, 1};
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(15));
    story_define(sim->nodes[0], &(struct sim_job){.name = "work",
                                                  .at_ms = story_time("2026-09-22 10:01:00"),
                                                  .parts = {.kind = PARTS_SHARDS, .count = PARTS_COUNT_MAX},
                                                  .work = {"for=10000", "spread=10000"}});
    story_until(sim, "2026-09-22 10:01:25");
    sim_node_kill_network(story_owner(sim, "work"));
    sim_run(sim, SECONDS(25));
    sim_node_kill_network(story_owner(sim, "work"));
    sim_run(sim, MINUTES(3));
    assert_int_equal(story_starts(sim, "work"), PARTS_COUNT_MAX);
    assert_first(sim, LEDGER_OK, "256 of 256 shards ok");
    story_end(sim);
}

static void emit(struct sim *sim)
{
    assert_int_equal(sim_person_put(sim, sim->nodes[0], sim_job_emit(sim, "deploy", HOURS(1))),
                     SIM_PUT_ADDED);
}

static void shards_do_not_count_as_events(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.waits = &ON_DEPLOY,
                                                .parts = {.kind = PARTS_SHARDS, .count = 64},
                                                .work = {"for=20000"}});
    emit(sim);
    sim_run(sim, SECONDS(5));
    emit(sim);
    sim_run(sim, MINUTES(5));
    assert_int_equal(story_starts(sim, "work"), 128);
    story_end(sim);
}

static void a_rollout_outlasts_the_order_that_began_it(void **state)
{
    (void)state;
    struct sim *sim = begin(
        3, (struct sim_job){.every_ms = HOURS(24), .parts = {.kind = PARTS_ROLLING, .wait_ms = HOURS(1)}});
    story_run_now(sim->nodes[0], "work");
    sim_run(sim, MINUTES(125));
    assert_first(sim, LEDGER_OK, "3 of 3 nodes ok");
    story_end(sim);
}

// The other side of a cut may have written the same.
static void parts_start_once_though_another_has_judged_their_whole(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = {.kind = PARTS_SHARDS, .count = 3},
                                                .work = {"for=5000", "spread=20000"}});
    struct sim_node *owner = story_owner(sim, "work"), *other = story_other(sim, owner);
    story_until(sim, "2026-09-22 10:01:02");
    const struct ledger_verdict verdict = {
        .occurrence = sim_liar_due(other, "main/work", story_time("2026-09-22 10:01:00")),
        .status = LEDGER_MISSED};
    sim_liar_verdict(other, owner, &verdict);
    sim_run(sim, MINUTES(2));
    assert_int_equal(story_starts(sim, "work"), 3);
    assert_first(sim, LEDGER_OK, "3 of 3 shards ok");
    story_end(sim);
}

static void a_false_claim_of_the_whole_holds_up_no_rollout(void **state)
{
    (void)state;
    struct sim *sim = begin(3, (struct sim_job){.parts = ROLLING, .work = {"for=10000"}});
    struct sim_node *owner = story_owner(sim, "work"), *liar = story_other(sim, owner);
    story_until(sim, "2026-09-22 10:01:02");
    const struct ledger_claim claim = {.occurrence =
                                           sim_liar_due(liar, "main/work", story_time("2026-09-22 10:01:00")),
                                       .epoch.number = 999};
    sim_liar_claim(liar, owner, &claim);
    sim_run(sim, MINUTES(2));
    assert_int_equal(story_starts(sim, "work"), 3);
    assert_first(sim, LEDGER_OK, "3 of 3 nodes ok");
    story_end(sim);
}

// Seed 1360001018: these claims came from the other side of a cut, which then gave the job up.
static void shards_that_failed_do_not_go_on_because_somebody_claimed_them_later(void **state)
{
    (void)state;
    struct sim *sim =
        begin(3, (struct sim_job){.parts = {.kind = PARTS_SHARDS, .count = 2}, .work = {"exit=1"}});
    struct sim_node *other = story_other(sim, story_owner(sim, "work"));
    story_until(sim, "2026-09-22 10:01:10");
    struct ledger_claim claim = {.occurrence =
                                     sim_liar_due(other, "main/work", story_time("2026-09-22 10:01:00")),
                                 .attempt = 2,
                                 .epoch.number = 1};
    for (size_t i = 0; i < 2; i++) {
        sim_liar_claim(other, story_owner(sim, "work"), &claim);
        claim.occurrence.target = parts_target((struct parts_place){.number = 1, .count = 2});
    }
    sim_run(sim, MINUTES(2));
    assert_first(sim, LEDGER_FAILED, "2 of 2 shards failed");
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rollout_ends_when_its_job_is_made_to_run_on_one),
        cmocka_unit_test(a_rollout_ends_when_its_job_is_made_to_run_on_all),
        cmocka_unit_test(a_rollout_ends_when_its_job_is_made_to_run_in_shards),
        cmocka_unit_test(what_ran_on_all_and_is_made_to_roll_has_one_owner),
        cmocka_unit_test(shards_that_have_begun_stay_as_many_as_they_were),
        cmocka_unit_test(a_run_ordered_elsewhere_does_not_hold_up_a_job_that_runs_on_all_by_now),
        cmocka_unit_test(the_whole_of_a_deleted_job_has_an_outcome),
        cmocka_unit_test(the_most_shards_run_once_each_though_their_owner_starts_anew),
        cmocka_unit_test(shards_do_not_count_as_events),
        cmocka_unit_test(a_rollout_outlasts_the_order_that_began_it),
        cmocka_unit_test(parts_start_once_though_another_has_judged_their_whole),
        cmocka_unit_test(a_false_claim_of_the_whole_holds_up_no_rollout),
        cmocka_unit_test(shards_that_failed_do_not_go_on_because_somebody_claimed_them_later),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
