// story_addresses.c - machines get other addresses while their nodes run: DHCP, a VPN, a network renumbered.
#include "node/core/membership/fleet.h"
#include "node/core/state.h"
#include "proto/address.h"
#include "proto/control.h"
#include "proto/ledger.h"
#include "proto/reason.h"
#include "tests/sim/story.h"

#include <string.h>

static const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=50"}};

static bool knows_where(const struct sim_node *node, const struct sim_node *other)
{
    struct address address;
    return node->core && node->core->self.is_loaded &&
           fleet_is_counted(&node->core->fleet, &other->identity->id) &&
           fleet_address(&node->core->fleet, &other->identity->id, &address) &&
           address_equal(&address, &other->identity->address);
}

// Everybody talks to everybody where they are now.
static bool all_know_where_all_are(struct sim *sim, void *context)
{
    (void)context;
    for (size_t i = 0; i < sim->node_count; i++)
        for (size_t k = 0; k < sim->node_count; k++)
            if (i != k && !knows_where(sim->nodes[i], sim->nodes[k]))
                return false;
    return true;
}

static void a_new_address_is_known_to_all_within_two_seconds(void **state)
{
    (void)state;
    uint64_t worst_ms = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        size_t count = 2 + seed;
        struct sim *sim = story_begin(seed, count, "2026-09-22 10:00:00");
        story_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(15) + sim_random(sim, 3000));
        sim_node_move(sim->nodes[sim_random(sim, count)]);
        uint64_t took_ms = story_wait(sim, all_know_where_all_are, NULL, SECONDS(60));
        worst_ms = MAX_OF(worst_ms, took_ms);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->double_count, 0);
        story_all(sim->nodes[0], "tick", LEDGER_OK);
        assert_true(story_outcomes_equal(sim, "tick"));
        story_end(sim);
    }
    print_message("a new address is known to all after %llu ms at the latest\n",
                  (unsigned long long)worst_ms);
    assert_in_range(worst_ms, 0, 2000);
}

static void all_but_one_move_at_once_and_nothing_runs_twice(void **state)
{
    (void)state;
    uint64_t worst_ms = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct sim *sim = story_begin(seed, 2 + seed % 6, "2026-09-22 10:00:00");
        story_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(15) + sim_random(sim, 3000));
        for (size_t i = 1; i < sim->node_count; i++)
            sim_node_move(sim->nodes[i]);
        uint64_t took_ms = story_wait(sim, all_know_where_all_are, NULL, SECONDS(60));
        worst_ms = MAX_OF(worst_ms, took_ms);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->double_count, 0);
        assert_true(story_outcomes_equal(sim, "tick"));
        story_end(sim);
    }
    print_message("all but one moved: found after %llu ms at the latest\n", (unsigned long long)worst_ms);
    assert_in_range(worst_ms, 0, 2000);
}

// Nobody knows where anybody is: they find each other on the link.
static void all_move_at_once_and_find_each_other(void **state)
{
    (void)state;
    uint64_t worst_ms = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct sim *sim = story_begin(seed, 2 + seed % 6, "2026-09-22 10:00:00");
        story_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(15) + sim_random(sim, 3000));
        for (size_t i = 0; i < sim->node_count; i++)
            sim_node_move(sim->nodes[i]);
        uint64_t took_ms = story_wait(sim, all_know_where_all_are, NULL, SECONDS(60));
        worst_ms = MAX_OF(worst_ms, took_ms);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->double_count, 0);
        assert_true(story_outcomes_equal(sim, "tick"));
        story_end(sim);
    }
    print_message("all moved: found after %llu ms at the latest\n", (unsigned long long)worst_ms);
    assert_in_range(worst_ms, 0, 2000);
}

// Neither half is alone, so nobody is in a hurry to call out.
static void two_halves_that_moved_apart_find_each_other(void **state)
{
    (void)state;
    uint64_t worst_ms = 0;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct sim *sim = story_begin(seed, 6, "2026-09-22 10:00:00");
        sim_run(sim, SECONDS(15));
        story_cut(sim, 7, 7 << 3);
        sim_run(sim, SECONDS(20));
        for (size_t i = 0; i < sim->node_count; i++)
            sim_node_move(sim->nodes[i]);
        sim_run(sim, SECONDS(20));
        sim_net_heal_all(sim);
        uint64_t took_ms = story_wait(sim, story_all_see_all, NULL, MINUTES(5));
        worst_ms = MAX_OF(worst_ms, took_ms);
        story_end(sim);
    }
    print_message("two halves moved: found after %llu ms at the latest\n", (unsigned long long)worst_ms);
    assert_in_range(worst_ms, 0, SECONDS(60));
}

// The network was renumbered while all machines were off.
// Two come while they can reach each other only, and everybody is somewhere else when the others can be
// reached.
static void who_came_during_a_cut_finds_those_it_never_heard(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = sim_new(seed, 4, story_time("2026-09-22 10:00:00"));
        sim_fleet_make_late(sim->fleet, 2);
        for (size_t i = 0; i < 2; i++)
            sim_node_switch_on(sim->nodes[i]);
        sim_run(sim, SECONDS(15));
        for (size_t i = 2; i < sim->node_count; i++)
            story_admit(sim->nodes[0], i);
        sim_run(sim, SECONDS(1));
        story_cut(sim, 3, 3 << 2);
        for (size_t i = 2; i < sim->node_count; i++)
            sim_node_switch_on(sim->nodes[i]);
        sim_run(sim, SECONDS(30));
        for (size_t i = 0; i < sim->node_count; i++)
            sim_node_move(sim->nodes[i]);
        sim_run(sim, SECONDS(30));
        sim_net_heal_all(sim);
        story_wait(sim, story_all_see_all, NULL, SECONDS(60));
        story_end(sim);
    }
}

static void all_wake_up_elsewhere_and_find_each_other(void **state)
{
    (void)state;
    struct sim *sim = story_begin(3, 5, "2026-09-22 10:00:00");
    for (size_t i = 0; i < 5; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, MINUTES(5));
    for (size_t i = 0; i < 5; i++) {
        sim_node_move(sim->nodes[i]);
        sim_node_switch_on(sim->nodes[i]);
    }
    story_wait(sim, all_know_where_all_are, NULL, SECONDS(10));
    story_end(sim);
}

// It has the fleet's records, but has not heard anybody say where they are.
static void who_never_talked_to_anybody_finds_them_elsewhere(void **state)
{
    (void)state;
    struct sim *sim = sim_new(6, 4, story_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < 3; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(20));
    for (size_t i = 0; i < 4; i++)
        sim_node_move(sim->nodes[i]);
    sim_run(sim, MINUTES(5));
    sim_node_switch_on(sim->nodes[3]);
    story_wait(sim, all_know_where_all_are, NULL, SECONDS(10));
    story_end(sim);
}

static void look_for_advice(const struct control_reply *reply, void *context)
{
    bool *is_advised = context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        *is_advised |= reason_code(reply->is.status.problems[i]) == REASON_FINDING_ISOLATED;
}

// Somebody who has lost all others for a while is told what to type, and no longer when they are back.
static void a_lost_node_asks_for_a_person(void **state)
{
    (void)state;
    struct sim *sim = story_begin(5, 3, "2026-09-22 10:00:00");
    const struct control_request status = {.kind = CONTROL_STATUS, .job = "", .run = ""};
    story_cut(sim, 1, 6);
    for (int is_back = 0; is_back < 2; is_back++) {
        bool is_advised = false;
        sim_run(sim, MINUTES(3));
        story_ask(sim->nodes[0], &status, look_for_advice, &is_advised);
        assert_int_equal(is_advised, !is_back);
        sim_net_heal_all(sim);
    }
    story_end(sim);
}

// A fleet that is well says nothing to the whole link.
static void nobody_calls_out_while_all_is_well(void **state)
{
    (void)state;
    struct sim *sim = story_begin(4, 5, "2026-09-22 10:00:00");
    uint64_t before = sim->net->call_count;
    sim_run(sim, HOURS(1));
    assert_int_equal(sim->net->call_count, before);
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, HOURS(1));
    assert_in_range(sim->net->call_count - before, 1,
                    150); // one is missing: about one a minute of all together
    story_end(sim);
}

// Seeds 8000050, 8000284. The one address it was given is that of a machine that is gone for good.
static void a_newcomer_finds_the_fleet_after_its_founder_has_left(void **state)
{
    (void)state;
    const struct control_request leave = {.kind = CONTROL_LEAVE};
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim *sim = sim_new(seed, 4, story_time("2026-09-22 10:00:00"));
        sim_fleet_make_late(sim->fleet, 1);
        sim_node_switch_on(sim->nodes[0]);
        sim_run(sim, SECONDS(3));
        for (size_t i = 1; i < 3; i++) {
            story_admit(sim->nodes[0], i);
            sim_node_switch_on(sim->nodes[i]);
            sim_run(sim, SECONDS(10));
        }
        sim_answer_free(sim_person_ask(sim, sim->nodes[0], &leave));
        sim_run(sim, SECONDS(30));
        assert_true(sim->nodes[0]->has_left);
        sim_node_power_cut(sim->nodes[0]);
        story_admit(sim->nodes[1], 3);
        sim_node_switch_on(sim->nodes[3]);
        story_wait(sim, story_all_see_all, NULL, SECONDS(10));
        story_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_address_is_known_to_all_within_two_seconds),
        cmocka_unit_test(all_but_one_move_at_once_and_nothing_runs_twice),
        cmocka_unit_test(all_move_at_once_and_find_each_other),
        cmocka_unit_test(two_halves_that_moved_apart_find_each_other),
        cmocka_unit_test(who_came_during_a_cut_finds_those_it_never_heard),
        cmocka_unit_test(all_wake_up_elsewhere_and_find_each_other),
        cmocka_unit_test(who_never_talked_to_anybody_finds_them_elsewhere),
        cmocka_unit_test(a_lost_node_asks_for_a_person),
        cmocka_unit_test(nobody_calls_out_while_all_is_well),
        cmocka_unit_test(a_newcomer_finds_the_fleet_after_its_founder_has_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
