// story_machines.c - disks that are put back, machines that live twice, machines that are taken out.
#include "tests/sim/sim_twin.h"
#include "tests/sim/story.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet.h"
#include "node/core/membership/twin_state.h"
#include "node/core/run/runs.h"
#include "node/core/state.h"
#include "proto/address.h"
#include "proto/bytes.h"
#include "proto/definition.h"
#include "proto/envelope.h"
#include "proto/ledger.h"

#include <sqlite3.h>

static bool is_whole(struct sim *sim, void *context)
{
    (void)context;
    return story_all_see_all(sim, NULL) && story_owner_count(sim, "pinned") == 1;
}

static void a_disk_put_back_goes_on_as_the_same_machine(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = story_begin(seed, 3, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[1];
        const struct sim_job pinned = {.name = "pinned", .every_ms = SECONDS(10), .node = "n2"};
        story_define(sim->nodes[0], &pinned);
        sim_disk_save(&node->disk);
        for (int time = 0; time < 3; time++) {
            sim_run(sim, SECONDS(20));
            sim_node_kill_network(node);
        }
        sim_run(sim, SECONDS(30));
        uint64_t before = node->core->self.spoken;
        sim_check_uneasy(sim);
        sim_node_power_cut(node);
        sim_disk_restore(&node->disk);
        sim_node_switch_on(node);
        story_wait(sim, is_whole, NULL, SECONDS(40));
        assert_true(node->core->self.spoken > before);
        struct ledger_epoch epoch = jobs_find(&node->core->jobs, "main/pinned")->tenure.epoch;
        sim_run(sim, MINUTES(2));
        assert_false(node->core->fleet.twin.is_aside);
        assert_int_equal(jobs_find(&node->core->jobs, "main/pinned")->tenure.epoch.number, epoch.number);
        story_end(sim);
    }
}

// It claims the next due time of "each", tells the others, and loses power; then its saved disk is put back.
static void forget_next_claim(struct sim_node *node)
{
    while (!jobs_find(&node->core->jobs, "main/each")->pending.count)
        sim_run(node->sim, 100);
    sim_run(node->sim, 500);
    sim_node_power_cut(node);
    sim_disk_restore(&node->disk);
    sim_run(node->sim, SECONDS(5));
}

// The others tell it of a claim it knows nothing of, by a schedule that is over.
static void what_a_disk_put_back_had_claimed_is_closed(void **state)
{
    struct sim_job each = {
        .name = "each", .every_ms = SECONDS(20), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    (void)state;
    struct sim *sim = story_begin(7, 4, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[1];
    story_define(sim->nodes[0], &each);
    sim_run(sim, MINUTES(1));
    sim_disk_save(&node->disk);
    forget_next_claim(node);
    each.every_ms = SECONDS(30);
    story_define(sim->nodes[0], &each);
    sim_run(sim, SECONDS(20));
    sim_node_switch_on(node);
    sim_run(sim, MINUTES(5));
    assert_int_equal(story_count(node, "each", LEDGER_OPEN), 0);
    story_end(sim);
}

// Seed 1170000493. Definitions that were replaced are told to nobody, and who keeps no records of the job is
// not told of its own claims.
static void what_a_disk_put_back_had_claimed_by_a_schedule_it_never_hears_of_is_closed(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 18; seed++) {
        struct sim_job each = {
            .name = "each", .every_ms = SECONDS(20), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
        struct sim *sim = story_begin(seed / 3, 6, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[1 + seed % 5];
        story_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(5));
        if (seed % 3) // else it is the same life, edited twice
            story_delete(sim->nodes[0], "each");
        sim_run(sim, SECONDS(25));
        sim_disk_save(&node->disk);
        each.every_ms = SECONDS(25);
        story_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(30));
        forget_next_claim(node);
        each.every_ms = SECONDS(30);
        if (seed % 3 == 2)
            story_delete(sim->nodes[0], "each");
        story_define(sim->nodes[0], &each);
        story_until(sim, "2026-09-22 10:02:05"); // nothing is due by the schedule of its disk as it comes up
        sim_node_switch_on(node);
        sim_run(sim, MINUTES(4));
        assert_int_equal(story_count(node, "each", LEDGER_OPEN), 0);
        story_end(sim);
    }
}

static void who_was_away_for_two_edits_misses_nothing_that_was_never_due(void **state)
{
    (void)state;
    struct sim_job each = {
        .name = "each", .every_ms = SECONDS(20), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    struct sim *sim = story_begin(1, 3, "2026-09-22 10:00:00");
    story_define(sim->nodes[0], &each);
    story_until(sim, "2026-09-22 10:00:25");
    sim_node_power_cut(sim->nodes[1]);
    story_until(sim, "2026-09-22 10:01:05");
    each.every_ms = HOURS(1);
    story_define(sim->nodes[0], &each);
    sim_run(sim, MINUTES(5));
    each.every_ms = HOURS(2);
    story_define(sim->nodes[0], &each);
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(story_count(sim->nodes[1], "each", LEDGER_MISSED), 2);
    story_end(sim);
}

// The others tell the time sooner than what has changed, and for a job of its own it asks no keeper.
static void what_was_paused_while_a_node_was_off_is_not_caught_up(void **state)
{
    const struct sim_job each = {
        .name = "each", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    (void)state;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct sim *sim = story_begin(seed, 2 + seed % 5, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[1];
        story_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(10));
        sim_node_power_cut(node);
        (void)story_pause(sim->nodes[0], "each");
        story_until(sim, "2026-09-22 10:01:20");
        sim_node_switch_on(node);
        sim_run(sim, SECONDS(10));
        assert_int_equal(node->started_count, 0);
        story_end(sim);
    }
}

// It begins a run for the last due time that its disk tells of nothing, unless the others tell it in time.
static void a_disk_put_back_repeats_nothing_that_others_know(void **state)
{
    const struct sim_job each = {
        .name = "each", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct sim *sim = story_begin(seed, 2 + seed % 3, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[1];
        story_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(20));
        sim_disk_save(&node->disk);
        sim_run(sim, MINUTES(1) + SECONDS(sim_random(sim, 60)));
        sim_node_power_cut(node);
        sim_disk_restore(&node->disk);
        size_t starts = node->started_count;
        sim_node_switch_on(node);
        sim_run(sim, SECONDS(10));
        assert_in_range(node->started_count - starts, 0, 1); // one may have been due now
        assert_int_equal(sim->check->double_count, 0);
        story_end(sim);
    }
}

// The first `old` of four nodes get disks back of before the others came, and all move or not.
static void put_back(uint64_t seed, size_t old, bool moves)
{
    struct sim *sim = sim_new(seed, 4, story_time("2026-09-22 10:00:00"));
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(10)};
    sim_fleet_make_late(sim->fleet, old);
    for (size_t i = 0; i < old; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(10));
    story_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(5));
    for (size_t i = 0; i < old; i++)
        sim_disk_save(&sim->nodes[i]->disk);
    for (size_t i = old; i < sim->node_count; i++) {
        story_admit(sim->nodes[0], i);
        sim_node_switch_on(sim->nodes[i]);
    }
    story_wait(sim, story_all_see_all, NULL, SECONDS(20));
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < old; i++) {
        sim_node_power_cut(sim->nodes[i]);
        sim_disk_restore(&sim->nodes[i]->disk);
    }
    sim_run(sim, SECONDS(seed * 7));
    for (size_t i = 0; i < sim->node_count && moves; i++)
        sim_node_move(sim->nodes[i]);
    for (size_t i = 0; i < old; i++)
        sim_node_switch_on(sim->nodes[i]);
    story_wait(sim, story_all_see_all, NULL, SECONDS(20));
    story_end(sim);
}

static void a_disk_of_before_the_others_came_is_no_way_out_of_the_fleet(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++)
        for (size_t old = 1; old <= 3; old++) {
            put_back(seed, old, false);
            put_back(seed, old, true);
        }
}

// So many nodes, and a machine that nobody knows.
static struct sim *begin_with_room(uint64_t seed, size_t node_count)
{
    struct sim *sim = sim_new(seed, node_count + 1, story_time("2026-09-22 10:00:00"));
    sim_fleet_make_late(sim->fleet, node_count);
    for (size_t i = 0; i < node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(15));
    return sim;
}

static struct sim_node *clone_of(struct sim *sim, struct sim_node *node)
{
    struct sim_node *clone = sim->nodes[sim->node_count - 1];
    sim_twin_make(clone, node);
    return clone;
}

static bool one_stands_aside(struct sim *sim, void *context)
{
    const struct sim_node *clone = context;
    (void)sim;
    return clone->core && clone->core->fleet.twin.is_aside;
}

static void of_a_machine_that_lives_twice_the_older_goes_on(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = begin_with_room(seed, 3);
        struct sim_node *node = sim->nodes[1], *clone = clone_of(sim, node);
        const struct sim_job each = {
            .name = "each", .every_ms = SECONDS(10), .spread = DEFINITION_SPREAD_ALL};
        story_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(30));
        sim_check_uneasy(sim);
        sim_node_switch_on(clone);
        story_wait(sim, one_stands_aside, clone, SECONDS(20));
        uint64_t started = clone->started_count;
        sim_run(sim, MINUTES(2));
        assert_false(node->core->fleet.twin.is_aside);
        assert_int_equal(clone->started_count, started);
        const struct members_node *seen = gossip_find(sim->nodes[0]->core->fleet.gossip, &node->identity->id);
        assert_true(address_equal(&seen->copy, &clone->identity->address)); // everybody can tell
        sim_node_kill(clone);
        sim_run(sim, MINUTES(1));
        assert_int_equal(gossip_find(sim->nodes[0]->core->fleet.gossip, &node->identity->id)->copy.ip_size,
                         0);
        story_end(sim);
    }
}

static int count_results(const struct sim_node *node)
{
    sqlite3_stmt *statement;
    const char *text = "SELECT count(*) FROM item WHERE kind = ?1";
    assert_int_equal(sqlite3_prepare_v2(node->disk.database.connection, text, -1, &statement, NULL),
                     SQLITE_OK);
    sqlite3_bind_int(statement, 1, ENVELOPE_RESULT);
    assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
    int count = sqlite3_column_int(statement, 0);
    sqlite3_finalize(statement);
    return count;
}

// What it began before it heard of the other ends while it stands aside.
static void what_a_copy_ran_is_kept_like_all_else(void **state)
{
    (void)state;
    uint64_t started = 0; // it may hear of the other first
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct sim *sim = begin_with_room(seed, 3);
        const struct sim_job each = {.name = "each",
                                     .every_ms = HOURS(1),
                                     .anchor_ms = MINUTES(1),
                                     .spread = DEFINITION_SPREAD_ALL,
                                     .work = {"for=4000"}};
        story_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(5));
        struct sim_node *clone = clone_of(sim, sim->nodes[1]);
        story_until(sim, "2026-09-22 10:01:02");
        sim_check_uneasy(sim);
        sim_node_switch_on(clone);
        story_wait(sim, one_stands_aside, clone, SECONDS(20));
        started += clone->started_count;
        sim_run(sim, SECONDS(15));
        sim_node_kill(clone);
        sim_run(sim, MINUTES(5));
        for (size_t i = 0; i < 3; i++) // each ran it once, the copy too
            assert_int_equal(count_results(sim->nodes[i]), 3 + clone->started_count);
        story_end(sim);
    }
    assert_true(started);
}

static bool either_stands_aside(struct sim *sim, void *context)
{
    return one_stands_aside(sim, sim->nodes[1]) || one_stands_aside(sim, context);
}

// It answers for the node while others take jobs from that, which hears nothing of it.
static void what_a_copy_promised_is_kept_by_the_node(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    for (uint64_t seed = 1; seed <= 80; seed++) {
        struct sim *sim = begin_with_room(seed, 3);
        for (size_t i = 0; i < COUNT_OF(names); i++) {
            const struct sim_job job = {.name = names[i], .every_ms = SECONDS(2), .work = {"for=200"}};
            story_define(sim->nodes[0], &job);
        }
        sim_run(sim, SECONDS(5));
        struct sim_node *clone = sim->nodes[1], *node = clone_of(sim, clone);
        sim_node_power_cut(clone);
        sim_run(sim, sim_random(sim, 5000));
        sim_check_uneasy(sim);
        sim_node_switch_on(node);
        sim_run(sim, SECONDS(5) + sim_random(sim, 8000));
        sim_node_switch_on(clone);
        story_wait(sim, either_stands_aside, node, SECONDS(20));
        sim_run(sim, SECONDS(1));
        for (size_t i = 0; i < COUNT_OF(names); i++)
            assert_in_range(story_owner_count(sim, names[i]), 0, 1);
        story_end(sim);
    }
}

// Both are as young, and what each says of itself is as new.
static void of_two_that_begin_at_once_one_stands_aside(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 24; seed++) {
        struct sim *sim = begin_with_room(seed, 3);
        struct sim_node *node = sim->nodes[1];
        sim_check_uneasy(sim);
        sim_node_power_cut(node);
        struct sim_node *clone = clone_of(sim, node);
        sim_run(sim, SECONDS(1) + sim_random(sim, SECONDS(3)));
        sim_node_switch_on(node);
        sim_run(sim, sim_random(sim, SECONDS(1)));
        sim_node_switch_on(clone);
        story_wait(sim, either_stands_aside, clone, SECONDS(5));
        sim_run(sim, MINUTES(1));
        assert_true(node->core->fleet.twin.is_aside != clone->core->fleet.twin.is_aside);
        story_end(sim);
    }
}

static void a_copy_goes_on_when_the_machine_it_was_made_of_is_gone(void **state)
{
    (void)state;
    struct sim *sim = begin_with_room(7, 3);
    struct sim_node *node = sim->nodes[1], *clone = clone_of(sim, node);
    sim_node_switch_on(clone);
    story_wait(sim, one_stands_aside, clone, SECONDS(20));
    sim_check_uneasy(sim);
    sim_node_power_cut(node);
    sim_run(sim, TWIN_GONE_MS + MINUTES(1));
    assert_false(clone->core->fleet.twin.is_aside);
    assert_true(fleet_is_counted(&sim->nodes[0]->core->fleet, &clone->identity->id));
    story_end(sim);
}

static void a_copy_that_begins_anew_still_stands_aside(void **state)
{
    (void)state;
    for (size_t others = 0; others < 3; others += 2) {
        struct sim *sim = begin_with_room(40 + others, 1 + others);
        const struct sim_job each = {.name = "each", .every_ms = SECONDS(1), .spread = DEFINITION_SPREAD_ALL};
        struct sim_node *clone = clone_of(sim, sim->nodes[0]);
        sim_node_switch_on(clone);
        story_wait(sim, one_stands_aside, clone, SECONDS(20));
        story_define(sim->nodes[0], &each);
        sim_run(sim, SECONDS(20));
        for (int time = 0; time < 4; time++) {
            size_t starts = clone->runner.run_count;
            sim_node_power_cut(clone);
            sim_run(sim, SECONDS(5));
            sim_node_switch_on(clone);
            sim_run(sim, SECONDS(20));
            assert_true(clone->core->fleet.twin.is_aside);
            assert_int_equal(clone->runner.run_count, starts);
        }
        story_end(sim);
    }
}

// Nobody is there who knows both.
static void the_copy_of_a_machine_that_is_alone_stands_aside(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct sim *sim = begin_with_room(seed, 1);
        struct sim_node *clone = clone_of(sim, sim->nodes[0]);
        sim_node_switch_on(clone);
        story_wait(sim, one_stands_aside, clone, SECONDS(10));
        sim_run(sim, MINUTES(2));
        assert_false(sim->nodes[0]->core->fleet.twin.is_aside);
        assert_true(clone->core->fleet.twin.is_aside);
        story_end(sim);
    }
}

// The copy finds its run in the journal and no process of it: lost, it says, in the name of both.
static void what_a_copy_takes_for_lost_goes_on(void **state)
{
    (void)state;
    struct sim *sim = story_begin(61, 3, "2026-09-22 10:00:00");
    const struct sim_job job = {
        .name = "job", .every_ms = MINUTES(5), .busy = DEFINITION_BUSY_ALLOW, .work = {"for=60000"}};
    story_define(sim->nodes[0], &job);
    story_until(sim, "2026-09-22 10:05:10");
    struct sim_node *owner = story_owner(sim, "job"), *other = story_other(sim, owner);
    const struct run *run = owner->core->runs.items[0];
    const struct ledger_result lost = {
        .occurrence = jobs_occurrence(jobs_find(&owner->core->jobs, "main/job"), &run->key),
        .run = run->id,
        .attempt = 1,
        .status = LEDGER_LOST,
        .reason = "",
        .started_ms = run->started_ms,
        .ended_ms = sim_wall_ms(sim),
        .count = 1,
        .generation = run->start.generation,
        .definition = run->start.definition};
    struct buffer body = {0};
    ledger_results_encode(&lost, 1, &body);
    story_bring_back(owner, ENVELOPE_RESULT, &body);
    size_t started = owner->started_count;
    sim_node_kill_network(other); // whose return has the job taken anew
    sim_run(sim, SECONDS(30));
    assert_int_equal(owner->started_count, started);
    story_end(sim);
}

// Nobody else has what it ran since its disk was copied.
static void what_a_machine_alone_ran_is_not_lost_when_its_copy_goes_on(void **state)
{
    (void)state;
    for (uint64_t seed = 51; seed <= 56; seed++) {
        struct sim *sim = begin_with_room(seed, 1);
        struct sim_node *node = sim->nodes[0];
        const struct sim_job job = {.name = "job", .every_ms = SECONDS(10), .work = {"for=300"}};
        story_define(node, &job);
        sim_run(sim, SECONDS(25));
        struct sim_node *clone = clone_of(sim, node);
        sim_run(sim, SECONDS(60));
        sim_node_sleep(node);
        sim_check_uneasy(sim);
        sim_node_switch_on(clone);
        sim_run(sim, SECONDS(60));
        sim_node_wake(node);
        story_wait(sim, either_stands_aside, node, SECONDS(30));
        sim_run(sim, SECONDS(30));
        struct sim_node *other = clone->core->fleet.twin.is_aside ? node : clone;
        assert_int_equal(story_count(other, "job", LEDGER_MISSED), 0);
        story_end(sim);
    }
}

static bool is_told_where(struct sim *sim, void *context)
{
    const struct sim_node *clone = context;
    const struct members_node *seen = gossip_find(sim->nodes[0]->core->fleet.gossip, &clone->identity->id);
    return address_equal(&seen->copy, &clone->identity->address);
}

static void people_are_told_where_a_copy_is_after_all_machines_moved(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = begin_with_room(seed, 3);
        struct sim_node *clone = clone_of(sim, sim->nodes[1]);
        sim_node_switch_on(clone);
        story_wait(sim, one_stands_aside, clone, SECONDS(20));
        story_wait(sim, is_told_where, clone, SECONDS(5));
        for (size_t i = 0; i < sim->node_count; i++)
            if (seed % 3 == 0 || (seed % 3 == 1) == (sim->nodes[i] == clone))
                sim_node_move(sim->nodes[i]);
        sim_run(sim, SECONDS(1));
        story_wait(sim, is_told_where, clone, MINUTES(1));
        sim_run(sim, MINUTES(1));
        assert_true(is_told_where(sim, clone));
        assert_true(clone->core->fleet.twin.is_aside);
        story_end(sim);
    }
}

static bool has_job(struct sim *sim, void *context)
{
    (void)context;
    const struct job *job = jobs_find(&sim->nodes[0]->core->jobs, "main/late");
    return job && job->row;
}

static void what_people_sign_at_a_copy_reaches_the_fleet(void **state)
{
    (void)state;
    for (size_t others = 0; others < 3; others += 2) {
        struct sim *sim = begin_with_room(30 + others, 1 + others);
        struct sim_node *clone = clone_of(sim, sim->nodes[others]);
        const struct sim_job late = {.name = "late", .every_ms = SECONDS(10)};
        sim_node_switch_on(clone);
        story_wait(sim, one_stands_aside, clone, SECONDS(20));
        story_define(clone, &late);
        story_wait(sim, has_job, NULL, SECONDS(15));
        story_end(sim);
    }
}

static void a_newcomer_names_who_died_before_it_came(void **state)
{
    (void)state;
    struct sim *sim = begin_with_room(1, 2);
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(10), .work = {"for=300"}};
    story_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(30));
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, SECONDS(30));
    story_admit(sim->nodes[0], 2);
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, SECONDS(20));
    struct sim_outcomes outcomes = sim_outcomes_look(sim, sim->nodes[2], "tick", sim_wall_ms(sim));
    assert_false(outcomes.is_complete);
    sim_outcomes_deinit(&outcomes);
    story_end(sim);
}

static void what_a_copy_ran_passes_through_a_broken_disk(void **state)
{
    (void)state;
    struct sim *sim = begin_with_room(1, 2);
    const struct sim_job each = {.name = "each",
                                 .every_ms = HOURS(1),
                                 .anchor_ms = MINUTES(1),
                                 .spread = DEFINITION_SPREAD_ALL,
                                 .work = {"for=300"}};
    story_define(sim->nodes[0], &each);
    sim_run(sim, SECONDS(5));
    struct sim_node *clone = clone_of(sim, sim->nodes[1]);
    sim_disk_break(&sim->nodes[1]->disk);
    story_cut(sim, 3, 4);
    sim_node_switch_on(clone);
    story_until(sim, "2026-09-22 10:01:05");
    assert_int_equal(clone->started_count, 1);
    sim_node_power_cut(sim->nodes[0]); // or the copy would tell it first
    sim_net_heal_all(sim);
    story_wait(sim, one_stands_aside, clone, MINUTES(2));
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    sim_node_kill(clone);
    sim_run(sim, MINUTES(1));
    assert_int_equal(count_results(sim->nodes[0]), 2 + sim->nodes[1]->started_count);
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_put_back_goes_on_as_the_same_machine),
        cmocka_unit_test(what_a_disk_put_back_had_claimed_is_closed),
        cmocka_unit_test(who_was_away_for_two_edits_misses_nothing_that_was_never_due),
        cmocka_unit_test(what_a_disk_put_back_had_claimed_by_a_schedule_it_never_hears_of_is_closed),
        cmocka_unit_test(what_was_paused_while_a_node_was_off_is_not_caught_up),
        cmocka_unit_test(a_disk_put_back_repeats_nothing_that_others_know),
        cmocka_unit_test(a_disk_of_before_the_others_came_is_no_way_out_of_the_fleet),
        cmocka_unit_test(of_a_machine_that_lives_twice_the_older_goes_on),
        cmocka_unit_test(what_a_copy_ran_is_kept_like_all_else),
        cmocka_unit_test(what_a_copy_promised_is_kept_by_the_node),
        cmocka_unit_test(of_two_that_begin_at_once_one_stands_aside),
        cmocka_unit_test(a_copy_goes_on_when_the_machine_it_was_made_of_is_gone),
        cmocka_unit_test(a_copy_that_begins_anew_still_stands_aside),
        cmocka_unit_test(the_copy_of_a_machine_that_is_alone_stands_aside),
        cmocka_unit_test(what_a_copy_takes_for_lost_goes_on),
        cmocka_unit_test(what_a_machine_alone_ran_is_not_lost_when_its_copy_goes_on),
        cmocka_unit_test(people_are_told_where_a_copy_is_after_all_machines_moved),
        cmocka_unit_test(what_people_sign_at_a_copy_reaches_the_fleet),
        cmocka_unit_test(a_newcomer_names_who_died_before_it_came),
        cmocka_unit_test(what_a_copy_ran_passes_through_a_broken_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
