// story_found.c - lives made up from seeds that went wrong once, told as stories.
#include "tests/sim/story.h"

#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/membership/fleet.h"
#include "node/core/ownership/takeover.h"
#include "node/core/state.h"
#include "proto/bytes.h"
#include "proto/control.h"
#include "proto/definition.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/message.h"
#include "tests/sim/sim_liar.h"
#include "tests/sim/sim_life.h"

#include <string.h>

static void an_edited_schedule_repeats_no_order(void **state)
{
    (void)state;
    struct sim *sim = story_begin(24, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = {.name = "rare", .every_ms = HOURS(24), .anchor_ms = 1, .work = {"for=300"}};
    story_define(node, &job);
    story_run_now(node, "rare");
    sim_run(sim, SECONDS(10));
    job.every_ms = HOURS(12);
    story_define(node, &job);
    sim_run(sim, SECONDS(10));
    assert_int_equal(story_starts(sim, "rare"), 1);
    sim_node_kill_network(node);
    sim_run(sim, MINUTES(1));
    assert_int_equal(story_starts(sim, "rare"), 1);
    story_end(sim);
}

static void an_order_is_retried_under_a_new_schedule(void **state)
{
    (void)state;
    struct sim *sim = story_begin(47, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = {.name = "rare",
                          .every_ms = HOURS(24),
                          .anchor_ms = 1,
                          .retry_times = 1,
                          .retry_delay_ms = 10000,
                          .work = {"fails=1"}};
    story_define(node, &job);
    story_run_now(node, "rare");
    sim_run(sim, SECONDS(5));
    job.every_ms = HOURS(12);
    story_define(node, &job);
    sim_run(sim, MINUTES(1));
    assert_int_equal(story_starts(sim, "rare"), 2);
    assert_true(sim_check_last_start(sim, "rare")->is_acknowledged);
    const struct job *own = jobs_find(&node->core->jobs, "main/rare");
    assert_int_equal(own->run_count, 0);
    story_end(sim);
}

static bool is_asked_for(struct sim *sim, void *context)
{
    const size_t *before = context;
    return sim->check->asked_count > *before;
}

static void a_definition_replaced_while_the_runner_asks_for_it_blocks_nothing(void **state)
{
    (void)state;
    struct sim *sim = story_begin(29, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=300"}};
    story_define(node, &job);
    size_t asked = sim->check->asked_count;
    assert_true(sim_run_until(sim, is_asked_for, &asked, MINUTES(2)));
    job.work[0] = "for=200"; // the runner has not answered yet
    story_define(node, &job);
    sim_run(sim, MINUTES(5));
    story_all(node, "job", LEDGER_OK);
    story_end(sim);
}

static void a_start_under_way_when_its_node_is_stopped_is_not_repeated_without_a_take(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = story_begin(seed, 3, "2026-09-22 10:00:00");
        const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(5), .work = {"for=300"}};
        story_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(20));
        struct sim_node *owner = story_owner(sim, "tick");
        assert_non_null(owner);
        size_t asked = sim->check->asked_count;
        assert_true(sim_run_until(sim, is_asked_for, &asked, MINUTES(1)));
        sim_node_stop(owner); // the runner has not answered yet
        sim_run(sim, SECONDS(30));
        sim_node_continue(owner);
        sim_run(sim, MINUTES(1));
        assert_int_equal(sim->check->double_count, 0);
        for (size_t i = 0; i < 3; i++)
            story_all(sim->nodes[i], "tick", LEDGER_OK);
        story_end(sim);
    }
}

// Of two nodes the second joins when the first has the job, paused.
static void join_when_it_is_paused(uint64_t seed, const struct sim_job *job, bool is_ordered)
{
    struct sim *sim = sim_new(seed, 2, story_time("2026-09-22 10:00:20"));
    sim_fleet_make_late(sim->fleet, 1);
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, SECONDS(3));
    story_define(sim->nodes[0], job);
    if (is_ordered)
        story_run_now(sim->nodes[0], job->name);
    story_pause(sim->nodes[0], job->name);
    size_t starts = story_starts(sim, job->name);
    story_admit(sim->nodes[0], 1);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(story_starts(sim, job->name), starts);
    assert_true(story_tables_equal(sim));
    story_end(sim);
}

static void a_newcomer_starts_nothing_that_is_paused(void **state)
{
    (void)state;
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(5), .work = {"for=300"}};
    const struct sim_job each = {
        .name = "each", .every_ms = HOURS(24), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    for (uint64_t seed = 1; seed <= 8; seed++) {
        join_when_it_is_paused(seed, &tick, false);
        join_when_it_is_paused(seed, &each, true);
    }
}

static void a_node_that_starts_anew_is_asked_before_its_runs_are_thought_lost(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = story_begin(seed, 2, "2026-09-22 10:00:05");
        const struct sim_job slow = {.name = "slow", .every_ms = MINUTES(1), .work = {"for=20000"}};
        story_define(sim->nodes[0], &slow);
        story_until(sim, "2026-09-22 10:01:05");
        struct sim_node *owner = story_owner(sim, "slow");
        assert_non_null(owner);
        sim_node_kill_network(owner); // its run goes on
        story_until(sim, "2026-09-22 10:01:50");
        assert_int_equal(story_starts(sim, "slow"), 1);
        sim_run(sim, SECONDS(5));
        story_all(story_other(sim, owner), "slow", LEDGER_OK);
        story_end(sim);
    }
}

static void drain(struct sim_node *node, bool undo)
{
    const struct control_request request = {.kind = CONTROL_DRAIN, .undo = undo};
    struct sim_answer *answer = sim_person_ask(node->sim, node, &request);
    assert_int_equal(answer->exit_status, 0);
    sim_answer_free(answer);
}

static void a_claim_that_one_keeper_knows_and_another_knows_the_end_of_has_ended(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = story_begin(seed, 4, "2026-09-22 10:00:05");
        const struct sim_job tick = {.name = "tick",
                                     .every_ms = SECONDS(15),
                                     .catch_up = DEFINITION_CATCH_UP_ALL,
                                     .catch_up_within_ms = MINUTES(1),
                                     .work = {"for=300"}};
        story_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(5));
        struct sim_node *first = story_owner(sim, "tick");
        drain(first, false); // and keeps nothing from here on
        story_until(sim, "2026-09-22 10:00:59");
        struct sim_node *second = story_owner(sim, "tick"), *keeper = NULL;
        for (size_t i = 0; i < 4; i++)
            if (sim->nodes[i] != first && sim->nodes[i] != second)
                keeper = sim->nodes[i];
        assert_non_null(second);
        sim_node_kill(keeper); // it has the claim, and the first one keeps the job again
        story_until(sim, "2026-09-22 10:01:18");
        drain(first, true);
        sim_run(sim, SECONDS(3));
        sim_node_start(keeper);
        sim_run(sim, SECONDS(20));
        assert_ptr_equal(story_owner(sim, "tick"), first);
        assert_int_equal(story_starts(sim, "tick"), story_due_count(first, "tick"));
        assert_int_equal(sim->check->double_count, 0);
        story_end(sim);
    }
}

static void who_met_somebody_while_its_disk_was_full_remembers_it(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim *sim = sim_new(seed, 2, story_time("2026-09-22 10:00:05"));
        const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(5), .work = {"for=300"}};
        sim_fleet_make_late(sim->fleet, 1);
        sim_node_switch_on(sim->nodes[0]);
        sim_run(sim, SECONDS(3));
        story_define(sim->nodes[0], &tick);
        story_admit(sim->nodes[0], 1);
        sim_disk_fill(&sim->nodes[0]->disk, true);
        sim_run(sim, SECONDS(10));
        sim_node_switch_on(sim->nodes[1]);
        sim_run(sim, SECONDS(20));
        sim_node_kill(sim->nodes[0]);
        sim_run(sim, SECONDS(30));
        sim_node_start(sim->nodes[0]);
        sim_run(sim, MINUTES(1));
        assert_int_equal(sim->check->double_count, 0);
        story_end(sim);
    }
}

static enum ledger_status status_of(const struct sim_node *node, const char *job, int64_t due_ms)
{
    const struct job *found = jobs_find(&node->core->jobs, job);
    for (size_t i = 0; i < found->known.count; i++)
        if (found->known.items[i].key.due_ms == due_ms)
            return found->known.items[i].status;
    return LEDGER_OPEN;
}

static bool is_among(const struct node_id *id, const struct owner_rank *rank)
{
    for (size_t i = 0; i < rank->count; i++)
        if (node_id_equal(&rank->nodes[i], id))
            return true;
    return false;
}

static void take(struct sim *sim, struct sim_node *asked, size_t taker, uint64_t life, uint64_t epoch)
{
    struct buffer body = {0};
    struct message_take_job job = {.job = "main/later", .life = life, .epoch_number = epoch};
    assert_int_equal(message_take_encode(&job, 1, &body), 1);
    assert_true(
        takeover_asked(&asked->core->takeovers, &sim->fleet->identities[taker].id, buffer_view(&body)));
    buffer_deinit(&body);
}

// The definition is on its way when somebody who has it already takes the job.
static void who_asks_for_a_job_before_it_is_known_is_answered_when_it_is(void **state)
{
    (void)state;
    struct sim *sim = story_begin(5, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job later = {.name = "later", .every_ms = HOURS(24), .anchor_ms = 1000};
    take(sim, node, 0, 3, 8); // nobody has signed this life
    take(sim, node, 0, 1, 7);
    assert_int_equal(node->core->takeovers.waiting_count, 2);
    story_define(node, &later);
    assert_int_equal(jobs_find(&node->core->jobs, "main/later")->tenure.promised.number, 7);
    sim_run(sim, SECONDS(2));
    assert_int_equal(node->core->takeovers.waiting_count, 0);
    assert_int_equal(node->core->takeovers.promise_count, 0);
    story_end(sim);
}

static void what_was_due_while_its_only_node_was_drained_starts_in_time_or_never(void **state)
{
    (void)state;
    struct sim *sim = story_begin(3, 1, "2026-09-22 10:00:05");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job tick = {.name = "tick", .every_ms = MINUTES(1), .work = {"for=300"}};
    story_define(node, &tick);
    story_until(sim, "2026-09-22 10:00:59");
    drain(node, false); // it has claimed the next one
    story_until(sim, "2026-09-22 10:03:30");
    assert_int_equal(status_of(node, "main/tick", story_time("2026-09-22 10:01:00")), LEDGER_BLOCKED);
    drain(node, true);
    sim_run(sim, MINUTES(1));
    assert_int_equal(sim->check->denied_count, 0);
    assert_int_equal(status_of(node, "main/tick", story_time("2026-09-22 10:04:00")), LEDGER_OK);
    story_end(sim);
}

static void a_keeper_that_had_no_power_is_told_soon_what_ended_meanwhile(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = story_begin(seed, 2, "2026-09-22 10:00:05");
        const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(30), .work = {"for=300"}};
        story_define(sim->nodes[0], &tick);
        story_until(sim, "2026-09-22 10:00:55");
        struct sim_node *owner = story_owner(sim, "tick"), *keeper = story_other(sim, owner);
        sim_node_power_cut(keeper); // nothing tells the owner that what it says now reaches nobody
        story_until(sim, "2026-09-22 10:01:02");
        sim_node_switch_on(keeper);
        story_wait(sim, story_all_see_all, NULL, SECONDS(10));
        sim_run(sim, SECONDS(5));
        assert_int_equal(status_of(keeper, "main/tick", story_time("2026-09-22 10:01:00")), LEDGER_OK);
        sim_node_power_cut(owner);
        sim_run(sim, SECONDS(10));
        assert_ptr_equal(story_owner(sim, "tick"), keeper);
        assert_int_equal(story_starts(sim, "tick"), 2);
        story_end(sim);
    }
}

// A member that is no keeper of the job tells all that it is decided up to a time to come. They have that on
// their disks when they start anew.
static void what_a_liar_says_is_decided_is_due_all_the_same(void **state)
{
    const int64_t first_ms = story_time("2026-09-22 10:01:00");
    const int64_t due_ms[] = {first_ms, first_ms + 60000, first_ms + 120000, first_ms + 180000};
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct sim *sim = story_begin(seed, 5, "2026-09-22 10:00:00");
        const struct sim_job tick = {.name = "tick",
                                     .cron = "* * * * *",
                                     .zone = "Europe/Berlin",
                                     .due_ms = due_ms,
                                     .due_count = COUNT_OF(due_ms),
                                     .work = {"for=300"}};
        struct owner_rank rank;
        story_define(sim->nodes[0], &tick);
        story_until(sim, "2026-09-22 10:01:30");
        owner_rank(&sim->nodes[0]->core->jobs, jobs_find(&sim->nodes[0]->core->jobs, "main/tick"), NULL, 0,
                   &rank);
        struct sim_node *liar = sim->nodes[0];
        for (size_t i = 0; i < 5; i++)
            if (!is_among(&sim->nodes[i]->identity->id, &rank))
                liar = sim->nodes[i];
        struct ledger_cursor cursor = {.life = 1,
                                       .schedule_version =
                                           sim_liar_due(liar, "main/tick", 0).schedule_version,
                                       .decided_ms = sim_wall_ms(sim) + 55000,
                                       .epoch.number = 1};
        memcpy(cursor.job, "main/tick", sizeof "main/tick");
        for (size_t i = 0; i < 5; i++)
            sim_liar_cursor(liar, sim->nodes[i], &cursor);
        sim_run(sim, SECONDS(2));
        for (size_t i = 0; i < 5; i++)
            sim_node_power_cut(sim->nodes[i]);
        story_until(sim, "2026-09-22 10:01:50");
        for (size_t i = 0; i < 5; i++)
            sim_node_switch_on(sim->nodes[i]);
        story_until(sim, "2026-09-22 10:03:30");
        assert_int_equal(story_starts(sim, "tick"), 3);
        story_all(sim->nodes[0], "tick", LEDGER_OK);
        story_end(sim);
    }
}

static void loses_power(struct sim *sim, void *node, uint64_t number)
{
    (void)sim;
    (void)number;
    sim_node_power_cut(node);
}

// The others have heard that it left. When it is back it is a member like any other, and not an owner whom
// nobody asks.
static void who_loses_power_while_it_leaves_is_back_like_anybody(void **state)
{
    (void)state;
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=50"}};
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = story_begin(seed, 3, "2026-09-22 10:00:00");
        const struct control_request leave = {.kind = CONTROL_LEAVE};
        story_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(20));
        struct sim_node *owner = story_owner(sim, "tick");
        sim_after(sim, 300, loses_power, owner, 0);
        sim_answer_free(sim_person_ask(sim, owner, &leave));
        sim_node_switch_on(owner);
        sim_run(sim, SECONDS(30));
        for (size_t i = 0; i < 3; i++)
            for (size_t k = 0; k < 3; k++)
                assert_int_equal(fleet_state_of(&sim->nodes[i]->core->fleet, &sim->nodes[k]->identity->id),
                                 FLEET_ALIVE);
        size_t doubled = sim->check->double_count;
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->double_count, doubled);
        story_end(sim);
    }
}

// Its first questions are lost. How long it slept is not how slow it is.
static void who_slept_asks_again_soon(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = story_begin(seed, 3, "2026-09-22 10:00:00");
        sim_run(sim, SECONDS(10));
        sim_node_stop(sim->nodes[1]);
        sim_run(sim, SECONDS(20));
        sim->net->loss = 1000;
        sim_node_continue(sim->nodes[1]);
        sim_run(sim, 300);
        sim->net->loss = 0;
        sim_run(sim, SECONDS(30));
        for (size_t i = 0; i < 3; i++)
            assert_int_equal(fleet_state_of(&sim->nodes[1]->core->fleet, &sim->nodes[i]->identity->id),
                             FLEET_ALIVE);
        story_end(sim);
    }
}

// It was claimed before, and may start up to a minute late; the runner waits until the jobs are taken anew.
static void what_is_too_late_by_the_time_a_machine_has_woken_is_missed_not_denied(void **state)
{
    (void)state;
    for (uint64_t late_ms = 56000; late_ms < 60000; late_ms += 500) {
        struct sim *sim = story_begin(3, 2, "2026-09-22 10:00:00");
        const struct sim_job each = {.name = "each",
                                     .every_ms = HOURS(1),
                                     .catch_up = DEFINITION_CATCH_UP_NONE,
                                     .spread = DEFINITION_SPREAD_ALL,
                                     .work = {"for=300"}};
        story_define(sim->nodes[0], &each);
        story_until(sim, "2026-09-22 10:59:59");
        sim_node_stop(sim->nodes[1]);
        sim_run(sim, SECONDS(1) + late_ms);
        sim_node_continue(sim->nodes[1]);
        sim_run(sim, SECONDS(20));
        story_end(sim); // no runner had anything to deny
    }
}

// When it wakes, the run it waits for ends while the node reads the time zone of the new schedule.
static void what_waits_is_seen_to_when_a_new_schedule_comes_as_a_run_ends(void **state)
{
    (void)state;
    static const int64_t none[] = {INT64_MAX};
    struct sim_job each = {
        .name = "each", .every_ms = SECONDS(30), .spread = DEFINITION_SPREAD_ALL, .work = {"for=8000"}};
    struct sim_job daily = {.name = "each",
                            .cron = "0 3 * * *",
                            .zone = "Europe/Berlin",
                            .due_ms = none,
                            .due_count = COUNT_OF(none),
                            .spread = DEFINITION_SPREAD_ALL,
                            .work = {"for=8000"}};
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim *sim = story_begin(seed, 2, "2026-09-22 10:00:01");
        story_define(sim->nodes[0], &each);
        story_until(sim, "2026-09-22 10:00:32");
        sim_node_stop(sim->nodes[1]);
        sim_run(sim, SECONDS(31));
        enum sim_put outcome = sim_person_put(sim, sim->nodes[1], sim_job_define(sim, &daily));
        assert_int_equal(outcome, SIM_PUT_UNANSWERED); // it is heard first of all
        sim_node_continue(sim->nodes[1]);
        sim_run(sim, MINUTES(1));
        (void)story_count(sim->nodes[1], "each", LEDGER_OK); // all have an outcome
        story_end(sim);
    }
}

static void all_fall_asleep(struct sim *sim, void *thing, uint64_t number)
{
    (void)thing, (void)number;
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_sleep(sim->nodes[i]);
}

// Seed 1280005261. Only the first three of the order saw to a schedule that was over, and none of them had
// ever heard of it.
static void who_joined_later_is_not_waited_for_to_settle_a_schedule(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    struct sim *sim = sim_new(1, 8, story_time("2026-09-22 10:00:05"));
    struct sim_node *first = sim->nodes[0];
    struct sim_record deletes[COUNT_OF(names)], joining[2];
    sim_fleet_make_late(sim->fleet, 1);
    sim_node_switch_on(first);
    sim_run(sim, SECONDS(3));
    for (size_t i = 0; i < COUNT_OF(names); i++)
        story_define(first, &(struct sim_job){.name = names[i],
                                              .every_ms = SECONDS(20),
                                              .catch_up = DEFINITION_CATCH_UP_NONE});
    sim_node_power_cut(first);
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < COUNT_OF(names); i++)
        deletes[i] = sim_job_delete(sim, names[i]);
    sim_node_switch_on(first);
    sim_run(sim, 100);
    while (!first->core || !first->core->self.is_loaded)
        sim_run(sim, 1);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        assert_int_equal(sim_person_put(sim, first, deletes[i]), SIM_PUT_ADDED);
    for (size_t i = 1; i < sim->node_count; i++) {
        sim_fleet_sign_joining(sim->fleet, i, sim_wall_ms(sim), joining);
        for (size_t k = 0; k < COUNT_OF(joining); k++)
            assert_int_equal(sim_person_put(sim, first, joining[k]), SIM_PUT_ADDED);
        story_admit(first, i);
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, MINUTES(4));
    assert_int_equal(first->core->intake.past.count, 0);
    story_end(sim);
}

// Seed 1250005770. The second one went without a word, for the first had had the same table.
static void the_last_to_leave_with_a_change_says_so(void **state)
{
    (void)state;
    const struct control_request request = {.kind = CONTROL_LEAVE};
    struct sim *sim = story_begin(1, 3, "2026-09-22 10:00:00");
    sim_run(sim, SECONDS(20));
    story_cut(sim, 3, 4);
    story_define(sim->nodes[0], &(struct sim_job){.name = "pulse", .every_ms = HOURS(5)});
    for (size_t i = 0; i < 2; i++) {
        sim_run(sim, SECONDS(20));
        struct sim_answer *answer = sim_person_ask(sim, sim->nodes[i], &request);
        assert_true(answer->is_done);
        assert_int_equal(strstr(answer->text, "may have reached nobody") != NULL, i == 1);
        sim_answer_free(answer);
    }
    story_end(sim);
}

// Seeds 7000024, 8200030. The person has given up waiting when it goes, and a life must not miss it then.
static void who_sleeps_while_it_leaves_is_no_member_when_it_has_woken(void **state)
{
    (void)state;
    struct sim *sim = story_begin(1, 3, "2026-09-22 10:00:00");
    struct life life = {.sim = sim, .joined_count = 3};
    size_t members = 0;
    sim_run(sim, SECONDS(20));
    sim_after(sim, 500, all_fall_asleep, sim, 0); // whichever of them is asked
    life_leave_somebody(&life);
    for (size_t i = 0; i < 3; i++) {
        assert_true(life_is_member(&life, i));
        sim_node_wake(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(30));
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(life_is_member(&life, i), sim_node_is_up(sim->nodes[i]));
        members += life_is_member(&life, i);
    }
    assert_int_equal(members, 2);
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_edited_schedule_repeats_no_order),
        cmocka_unit_test(an_order_is_retried_under_a_new_schedule),
        cmocka_unit_test(a_definition_replaced_while_the_runner_asks_for_it_blocks_nothing),
        cmocka_unit_test(a_start_under_way_when_its_node_is_stopped_is_not_repeated_without_a_take),
        cmocka_unit_test(a_newcomer_starts_nothing_that_is_paused),
        cmocka_unit_test(a_node_that_starts_anew_is_asked_before_its_runs_are_thought_lost),
        cmocka_unit_test(a_claim_that_one_keeper_knows_and_another_knows_the_end_of_has_ended),
        cmocka_unit_test(who_met_somebody_while_its_disk_was_full_remembers_it),
        cmocka_unit_test(who_asks_for_a_job_before_it_is_known_is_answered_when_it_is),
        cmocka_unit_test(what_was_due_while_its_only_node_was_drained_starts_in_time_or_never),
        cmocka_unit_test(a_keeper_that_had_no_power_is_told_soon_what_ended_meanwhile),
        cmocka_unit_test(what_a_liar_says_is_decided_is_due_all_the_same),
        cmocka_unit_test(who_slept_asks_again_soon),
        cmocka_unit_test(who_loses_power_while_it_leaves_is_back_like_anybody),
        cmocka_unit_test(what_waits_is_seen_to_when_a_new_schedule_comes_as_a_run_ends),
        cmocka_unit_test(what_is_too_late_by_the_time_a_machine_has_woken_is_missed_not_denied),
        cmocka_unit_test(who_joined_later_is_not_waited_for_to_settle_a_schedule),
        cmocka_unit_test(the_last_to_leave_with_a_change_says_so),
        cmocka_unit_test(who_sleeps_while_it_leaves_is_no_member_when_it_has_woken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
