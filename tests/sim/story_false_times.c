// story_false_times.c - a clock that was ahead or behind and is corrected leaves no trace.
#include "tests/sim/story.h"

#include "node/core/job/jobs.h"
#include "node/core/state.h"
#include "proto/definition.h"
#include "proto/member.h"
#include "proto/reason.h"
#include "tests/sim/sim_copies.h"
#include "tests/sim/sim_liar.h"

static const char NOON[] = "2026-09-22 12:00:00";
static const int64_t AHEAD_MS[] = {HOURS(1), HOURS(26), HOURS(24 * 365 * 31)};

static const struct sim_job digest = {
    .name = "digest", .cron = "*/5 * * * *", .zone = "UTC", .every_ms = MINUTES(5), .work = {"for=1000"}};
static const struct sim_job pulse = {.name = "pulse", .every_ms = SECONDS(20), .work = {"for=300"}};

static void define_both(struct sim_node *node)
{
    story_define(node, &digest);
    story_define(node, &pulse);
}

static void boot_with_clock(struct sim_node *node, int64_t by_ms)
{
    sim_node_power_cut(node);
    sim_node_step_clock(node, by_ms);
    sim_run(node->sim, SECONDS(20));
    sim_node_switch_on(node);
}

// From now on both run when they are due, in the next half an hour, and each due time before has an outcome.
static void all_is_well(struct sim *sim)
{
    size_t digests = story_starts(sim, "digest"), pulses = story_starts(sim, "pulse");
    sim_run(sim, MINUTES(30));
    assert_in_range(story_starts(sim, "digest") - digests, 6, 7);
    assert_in_range(story_starts(sim, "pulse") - pulses, 89, 93);
    for (size_t i = 0; i < sim->node_count; i++) {
        if (sim->nodes[i]->wall_offset_ms) // it would be asked up to a time that has not come
            continue;
        assert_int_equal(story_count(sim->nodes[i], "digest", LEDGER_OPEN), 0);
        assert_int_equal(story_count(sim->nodes[i], "pulse", LEDGER_OPEN), 0);
        assert_int_equal(story_count(sim->nodes[i], "pulse", LEDGER_DENIED), 0);
    }
}

static void a_machine_that_boots_in_the_future_comes_back(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(AHEAD_MS); i++) {
        struct sim *sim = story_begin(41 + i, 1, NOON);
        struct sim_node *node = sim->nodes[0];
        define_both(node);
        sim_run(sim, MINUTES(11));
        boot_with_clock(node, AHEAD_MS[i]);
        sim_run(sim, SECONDS(20));
        sim_node_step_clock(node, -AHEAD_MS[i]); // a time source was found
        sim_run(sim, SECONDS(20));
        all_is_well(sim);
        story_end(sim);
    }
}

static void it_comes_back_though_its_agent_was_restarted_meanwhile(void **state)
{
    (void)state;
    struct sim *sim = story_begin(45, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    define_both(node);
    sim_run(sim, MINUTES(11));
    boot_with_clock(node, AHEAD_MS[1]);
    sim_run(sim, MINUTES(3));
    sim_node_kill(node);
    sim_node_start(node);
    sim_run(sim, MINUTES(3));
    sim_node_step_clock(node, -AHEAD_MS[1]);
    sim_run(sim, SECONDS(20));
    all_is_well(sim);
    story_end(sim);
}

static void a_clock_that_was_ahead_for_a_day_is_not_right_because_it_lasted(void **state)
{
    (void)state;
    struct sim *sim = story_begin(46, 1, "2026-09-21 20:00:00");
    struct sim_node *node = sim->nodes[0];
    define_both(node);
    sim_node_step_clock(node, AHEAD_MS[1]);
    sim_run(sim, HOURS(5));
    sim_node_step_clock(node, -AHEAD_MS[1]);
    sim_run(sim, MINUTES(11));
    all_is_well(sim);
    story_end(sim);
}

static void a_bad_minute_in_the_past_undoes_nothing(void **state)
{
    (void)state;
    struct sim *sim = story_begin(47, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    define_both(node);
    sim_run(sim, HOURS(2));
    sim_node_step_clock(node, -(int64_t)HOURS(24 * 30)); // somebody mistook the month
    sim_run(sim, MINUTES(2));
    sim_node_step_clock(node, HOURS(24 * 30));
    sim_run(sim, SECONDS(20));
    assert_in_range(story_count(node, "digest", LEDGER_OK), 23, 25);
    all_is_well(sim);
    story_end(sim);
}

static void intervals_go_on_where_the_clock_came_up_in_the_past(void **state)
{
    (void)state;
    struct sim *sim = story_begin(48, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    define_both(node);
    sim_run(sim, MINUTES(50));
    sim->check->lag_ms = SECONDS(60); // it was off meanwhile, and counts on from when that began
    boot_with_clock(node, -(int64_t)HOURS(9));
    sim_run(sim, SECONDS(10));
    size_t pulses = story_starts(sim, "pulse"), digests = story_starts(sim, "digest");
    sim_run(sim, MINUTES(10));
    assert_in_range(story_starts(sim, "pulse") - pulses, 29, 31);
    assert_int_equal(story_starts(sim, "digest"), digests);
    sim_node_step_clock(node, HOURS(9));
    sim_run(sim, SECONDS(20));
    all_is_well(sim);
    story_end(sim);
}

static void a_job_made_under_a_false_clock_is_a_job_like_others(void **state)
{
    (void)state;
    for (size_t i = 1; i < COUNT_OF(AHEAD_MS); i++) {
        struct sim *sim = story_begin(49 + i, 1, NOON);
        struct sim_node *node = sim->nodes[0];
        sim_node_step_clock(node, AHEAD_MS[i]);
        sim->jobs->ahead_ms = AHEAD_MS[i];
        story_define(node, &pulse);
        sim_run(sim, SECONDS(30));
        sim_node_step_clock(node, -AHEAD_MS[i]);
        sim->jobs->ahead_ms = 0;
        sim_run(sim, SECONDS(10));
        size_t pulses = story_starts(sim, "pulse");
        sim_run(sim, MINUTES(10));
        assert_in_range(story_starts(sim, "pulse") - pulses, 29, 31);
        sim_node_kill(node);
        sim_node_start(node);
        sim_run(sim, MINUTES(10));
        assert_in_range(story_starts(sim, "pulse") - pulses, 58, 62);
        story_pause(node, "pulse");
        pulses = story_starts(sim, "pulse");
        sim_run(sim, MINUTES(2));
        assert_int_equal(story_starts(sim, "pulse"), pulses);
        story_resume(node, "pulse");
        sim_run(sim, MINUTES(2));
        assert_in_range(story_starts(sim, "pulse") - pulses, 5, 7);
        story_delete(node, "pulse");
        story_end(sim);
    }
}

// --- several ---

static void all_step(struct sim *sim, int64_t by_ms)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_step_clock(sim->nodes[i], by_ms);
}

static void one_of_three_boots_in_the_future_and_nobody_minds(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(AHEAD_MS); i++) {
        struct sim *sim = story_begin(60 + i, 3, NOON);
        define_both(sim->nodes[0]);
        sim_run(sim, MINUTES(6));
        struct sim_node *owner = story_owner(sim, "pulse");
        boot_with_clock(owner, AHEAD_MS[i]);
        sim_run(sim, SECONDS(30));
        all_is_well(sim);
        sim_node_step_clock(owner, -AHEAD_MS[i]);
        sim_run(sim, SECONDS(20));
        all_is_well(sim);
        story_end(sim);
    }
}

// Alone with its clock it takes the jobs of the others, and runs them at times that never were.
static void who_was_in_the_future_all_alone_brings_nothing_back_from_there(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(AHEAD_MS); i++) {
        struct sim *sim = story_begin(70 + i, 3, NOON);
        define_both(sim->nodes[0]);
        sim_run(sim, MINUTES(6));
        boot_with_clock(sim->nodes[2], AHEAD_MS[i]);
        story_cut(sim, 1 << 2, 3);
        sim_run(sim, MINUTES(4));
        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(30));
        all_is_well(sim);
        sim_node_step_clock(sim->nodes[2], -AHEAD_MS[i]);
        sim_run(sim, SECONDS(30));
        all_is_well(sim);
        story_end(sim);
    }
}

static void a_whole_fleet_comes_back_one_by_one(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(AHEAD_MS); i++) {
        struct sim *sim = story_begin(80 + i, 3, NOON);
        define_both(sim->nodes[0]);
        sim_run(sim, MINUTES(6));
        for (size_t k = 0; k < 3; k++)
            boot_with_clock(sim->nodes[k], AHEAD_MS[i]);
        sim_run(sim, MINUTES(3));
        sim_node_kill(sim->nodes[1]);
        sim_node_start(sim->nodes[1]);
        sim_run(sim, MINUTES(2));
        for (size_t k = 0; k < 3; k++) {
            sim_node_step_clock(sim->nodes[k], -AHEAD_MS[i]);
            sim_run(sim, SECONDS(15));
        }
        sim_run(sim, MINUTES(1));
        all_is_well(sim);
        story_end(sim);
    }
}

static void a_fleet_without_any_clock_keeps_its_intervals(void **state)
{
    (void)state;
    struct sim *sim = story_begin(90, 3, NOON);
    sim->check->lag_ms = MINUTES(2);
    define_both(sim->nodes[0]);
    sim_run(sim, MINUTES(40));
    for (size_t k = 0; k < 3; k++)
        sim_node_power_cut(sim->nodes[k]);
    all_step(sim, -(int64_t)HOURS(9));
    sim_run(sim, SECONDS(20));
    for (size_t k = 0; k < 3; k++)
        sim_node_switch_on(sim->nodes[k]);
    sim_run(sim, SECONDS(30));
    size_t pulses = story_starts(sim, "pulse");
    sim_run(sim, MINUTES(10));
    assert_in_range(story_starts(sim, "pulse") - pulses, 27, 33);
    all_step(sim, HOURS(9));
    sim_run(sim, SECONDS(30));
    all_is_well(sim);
    story_end(sim);
}

// Two of three came up in 1970, and one of them is set right: what the other knows of its clock is older than
// its word that it is trusted again.
static void who_is_still_wrong_undoes_nothing_when_another_is_right_again(void **state)
{
    (void)state;
    for (uint64_t seed = 91; seed <= 96; seed++) {
        struct sim *sim = story_begin(seed, 3, NOON);
        define_both(sim->nodes[1]);
        sim_run(sim, MINUTES(6));
        int64_t back_ms = -sim_wall_ms(sim);
        sim_node_power_cut(sim->nodes[2]);
        boot_with_clock(sim->nodes[0], back_ms);
        sim_node_step_clock(sim->nodes[2], back_ms);
        sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, SECONDS(30) + seed * 170);
        uint64_t process = sim->nodes[2]->process;
        sim_node_step_clock(sim->nodes[0], -back_ms);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->nodes[2]->process, process);
        sim_node_step_clock(sim->nodes[2], -back_ms);
        sim_run(sim, SECONDS(30));
        all_is_well(sim);
        story_end(sim);
    }
}

// It takes the job back and judges, in one record, what the other had claimed and a year that never was.
static void what_never_was_is_not_told_with_what_was(void **state)
{
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=300"}},
                         changed = {.name = "tick", .every_ms = SECONDS(7), .work = {"for=300"}};
    (void)state;
    for (uint64_t seed = 97; seed <= 100; seed++) {
        struct sim *sim = story_begin(seed, 2, NOON);
        story_define(sim->nodes[0], &tick);
        sim_run(sim, MINUTES(1));
        struct sim_node *owner = story_owner(sim, "tick");
        boot_with_clock(owner, HOURS(24 * 400));
        sim_run(sim, SECONDS(10));
        sim_node_step_clock(owner, -(int64_t)HOURS(24 * 400));
        sim_run(sim, SECONDS(30));
        story_define(sim->nodes[0], &changed);
        sim_run(sim, SECONDS(30));
        for (size_t i = 0; i < 2; i++) // nor of any due time after the change
            assert_int_equal(story_count(sim->nodes[i], "tick", LEDGER_OPEN), 0);
        story_end(sim);
    }
}

// Another node has kept what this one wrote on a day that never was, and its own disk has lost it since.
static void bring_back(struct sim_node *node, const struct ledger_verdict *verdict)
{
    struct buffer body = {0};
    ledger_verdicts_encode(verdict, 1, &body);
    story_bring_back(node, ENVELOPE_VERDICT, &body);
}

static void who_was_in_the_future_does_not_learn_of_it_from_the_others(void **state)
{
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=300"}};
    (void)state;
    struct sim *sim = story_begin(101, 2, NOON);
    story_define(sim->nodes[0], &tick);
    sim_run(sim, MINUTES(1));
    struct sim_node *owner = story_owner(sim, "tick");
    struct ledger_verdict verdict = {.occurrence = sim_liar_due(owner, "main/tick", sim_wall_ms(sim)),
                                     .status = LEDGER_MISSED,
                                     .reason = REASON_CONST(NO_NODE),
                                     .count = 24 * 3600};
    verdict.occurrence.due_ms -= verdict.occurrence.due_ms % 1000;
    verdict.at_ms = verdict.last_due_ms = verdict.occurrence.due_ms + (int64_t)(verdict.count - 1) * 1000;
    bring_back(owner, &verdict);
    sim_node_kill_network(story_other(sim, owner)); // when it is back the job is taken anew
    size_t ticks = story_starts(sim, "tick");
    sim_run(sim, SECONDS(30));
    assert_in_range(story_starts(sim, "tick") - ticks, 29, 31);
    assert_int_equal(story_count(owner, "tick", LEDGER_OPEN), 0);
    story_end(sim);
}

static void a_second_false_time_does_not_hide_what_was_due_in_the_first(void **state)
{
    const struct sim_job each = {
        .name = "each", .every_ms = SECONDS(10), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    (void)state;
    for (uint64_t seed = 107; seed <= 110; seed++) {
        struct sim *sim = story_begin(seed, 2, NOON);
        struct sim_node *node = sim->nodes[1];
        story_define(node, &each);
        sim_run(sim, MINUTES(6));
        boot_with_clock(node, HOURS(11));
        sim_run(sim, SECONDS(10));
        boot_with_clock(node, HOURS(13));
        sim_run(sim, SECONDS(30));
        sim_node_step_clock(node, -(int64_t)HOURS(24));
        sim_node_set_time_source(node, true);
        sim_run(sim, SECONDS(30));
        assert_int_equal(story_count(node, "each", LEDGER_OPEN), 0);
        story_end(sim);
    }
}

// Which of two clocks has a time source is heard a little after what it shows.
static void who_differs_from_a_time_source_waits_until_it_knows_of_that(void **state)
{
    (void)state;
    for (uint64_t seed = 111; seed <= 114; seed++) {
        struct sim *sim = story_begin(seed, 2, NOON);
        define_both(sim->nodes[0]);
        sim_node_set_time_source(sim->nodes[0], true);
        sim_run(sim, MINUTES(1));
        boot_with_clock(sim->nodes[1], HOURS(24 * 400));
        uint64_t process = sim->nodes[1]->process;
        sim_run(sim, MINUTES(2));
        assert_int_equal(sim->nodes[1]->process, process + 1);
        all_is_well(sim);
        story_end(sim);
    }
}

// Of two that differ neither knows which one is right, until one of them says that it has a time source.
static void nobody_follows_what_a_clock_showed_before_it_was_set_right(void **state)
{
    (void)state;
    for (uint64_t seed = 115; seed <= 120; seed++) {
        struct sim *sim = story_begin(seed, 2, NOON);
        define_both(sim->nodes[0]);
        sim_run(sim, MINUTES(1));
        boot_with_clock(sim->nodes[1], HOURS(24 * 400));
        sim_run(sim, SECONDS(20) + seed * 170);
        uint64_t process = sim->nodes[0]->process;
        sim_node_step_clock(sim->nodes[1], -(int64_t)HOURS(24 * 400));
        sim_node_set_time_source(sim->nodes[1], true);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->nodes[0]->process, process);
        all_is_well(sim);
        story_end(sim);
    }
}

// What it tells of the run that ended meanwhile is by the clock that is right now.
static void a_clock_that_is_set_right_in_its_sleep_is_right(void **state)
{
    const struct sim_job each = {
        .name = "each", .every_ms = SECONDS(1), .spread = DEFINITION_SPREAD_ALL, .work = {"for=900"}};
    (void)state;
    struct sim *sim = story_begin(121, 3, NOON);
    struct sim_node *node = sim->nodes[1];
    sim->check->lag_ms = 100; // until the others were asked it counts on what it had measured
    story_define(node, &each);
    sim_run(sim, MINUTES(1));
    boot_with_clock(node, HOURS(2));
    sim_run(sim, SECONDS(30));
    sim_node_sleep(node);
    sim_run(sim, SECONDS(15));
    sim_node_step_clock(node, -(int64_t)HOURS(2));
    sim_node_wake(node);
    sim_run(sim, SECONDS(30));
    assert_int_equal(story_count(node, "each", LEDGER_OPEN), 0);
    story_end(sim);
}

// Its network process begins anew when the clock is set right, while a run lives that was for tomorrow.
static void a_run_for_a_time_that_has_not_come_leaves_no_trace(void **state)
{
    (void)state;
    struct sim *sim = story_begin(81, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    const struct sim_job slow = {.name = "slow", .every_ms = SECONDS(20), .work = {"for=15000"}};
    story_define(node, &slow);
    boot_with_clock(node, AHEAD_MS[1]);
    sim_run(sim, SECONDS(45));
    sim_node_step_clock(node, -AHEAD_MS[1]);
    sim_run(sim, MINUTES(1));
    const struct job *job = jobs_find(&node->core->jobs, "main/slow");
    for (size_t i = 0; i < job->known.count; i++)
        assert_true(job->known.items[i].key.due_ms < sim_wall_ms(sim) + (int64_t)MINUTES(1));
    story_end(sim);
}

static uint64_t begun_count(const struct sim_node *node)
{
    return node->core->self.generation >> MEMBER_GENERATION_CHANCE_BITS;
}

// Its peers say that it is ahead; it begins anew before its own clock is right, and finds a run that it had
// started for next year. That is no reason to begin anew again and again until the run has ended.
static void a_run_that_outlives_the_false_time_is_never_judged(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 0; wait_ms < SECONDS(20); wait_ms += 2500) {
        struct sim *sim = story_begin(85, 3, NOON);
        const struct sim_job slow = {.name = "slow", .every_ms = SECONDS(20), .work = {"for=18000"}};
        story_define(sim->nodes[0], &slow);
        sim_run(sim, MINUTES(1));
        boot_with_clock(sim->nodes[2], AHEAD_MS[1]);
        story_cut(sim, 1 << 2, 3);
        sim_run(sim, SECONDS(20) + wait_ms);
        uint64_t before = begun_count(sim->nodes[2]);
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(1));
        assert_in_range(begun_count(sim->nodes[2]), before, before + 2);
        sim_node_step_clock(sim->nodes[2], -AHEAD_MS[1]);
        sim_run(sim, MINUTES(3));
        const struct job *job = jobs_find(&sim->nodes[2]->core->jobs, "main/slow");
        for (size_t i = 0; i < job->known.count; i++)
            assert_true(job->known.items[i].key.due_ms < sim_wall_ms(sim) + (int64_t)MINUTES(1));
        story_end(sim);
    }
}

// Seed 1370001304. Its claim is undone and its definition replaced, and it still takes its room.
static void a_run_of_a_false_time_is_adopted_though_its_job_was_edited(void **state)
{
    (void)state;
    struct sim *sim = story_begin(88, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    struct sim_job slow = {.name = "slow", .every_ms = SECONDS(10), .work = {"for=100000"}};
    story_define(node, &slow);
    sim_run(sim, SECONDS(1));
    boot_with_clock(node, AHEAD_MS[0]);
    sim_run(sim, SECONDS(20));
    slow.priority = 7;
    story_define(node, &slow);
    size_t starts = node->started_count;
    sim_node_step_clock(node, -AHEAD_MS[0]);
    sim_run(sim, SECONDS(30));
    assert_true(starts);
    assert_int_equal(node->started_count, starts);
    story_end(sim);
}

// One stretch reached from before its end into the false time, and is undone as a whole.
static void a_job_deleted_in_a_false_time_has_all_its_outcomes(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 0; wait_ms < SECONDS(60); wait_ms += 6000) {
        struct sim *sim = story_begin(87, 1, NOON);
        struct sim_node *node = sim->nodes[0];
        story_define(node, &pulse);
        sim_run(sim, MINUTES(1));
        boot_with_clock(node, AHEAD_MS[0]);
        sim_run(sim, SECONDS(20));
        story_delete(node, "pulse");
        sim_run(sim, SECONDS(5) + wait_ms);
        boot_with_clock(node, -AHEAD_MS[0]);
        sim_run(sim, MINUTES(1));
        story_define(node, &pulse);
        sim_run(sim, MINUTES(1));
        assert_int_equal(story_count(node, "pulse", LEDGER_OPEN), 0);
        story_end(sim);
    }
}

// For half a minute the only other one, whose clock a time source keeps, shows a time of long ago. What was
// undone by that comes back with a third.
static void what_was_undone_by_mistake_comes_back(void **state)
{
    (void)state;
    struct sim *sim = story_begin(88, 3, NOON);
    struct sim_node *misled = sim->nodes[0], *other = sim->nodes[1], *third = sim->nodes[2];
    misled->has_time_source = false;
    other->has_time_source = true;
    story_define(misled, &pulse);
    sim_run(sim, MINUTES(3));
    sim_node_power_cut(misled);
    sim_node_power_cut(third);
    sim_node_step_clock(other, -(int64_t)HOURS(10));
    sim_node_switch_on(misled);
    sim_run(sim, SECONDS(30));
    sim_node_step_clock(other, HOURS(10));
    sim_node_switch_on(third);
    sim_run(sim, MINUTES(3));
    sim_copies_check(sim, third, "main/pulse");
    story_end(sim);
}

// What others did today lies in its future; only they can say that it is this clock which is wrong.
static void who_comes_up_in_the_past_alone_forgets_nothing_of_the_others(void **state)
{
    (void)state;
    struct sim *sim = story_begin(86, 3, NOON);
    story_define(sim->nodes[0], &pulse);
    sim_run(sim, MINUTES(6));
    size_t which = story_owner(sim, "pulse") == sim->nodes[2] ? 1 : 2;
    struct sim_node *node = sim->nodes[which];
    story_cut(sim, 1U << which, 7 & ~(1U << which));
    boot_with_clock(node, -(int64_t)HOURS(11));
    sim_run(sim, SECONDS(20));
    sim_net_heal_all(sim);
    sim_node_step_clock(node, HOURS(11));
    sim_run(sim, MINUTES(2));
    sim_copies_check(sim, sim->nodes[0], "main/pulse");
    story_end(sim);
}

static void what_waits_for_a_run_by_a_wrong_clock_starts_after_it(void **state)
{
    (void)state;
    struct sim *sim = story_begin(82, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    const struct sim_job long_one = {
        .name = "long", .every_ms = MINUTES(5), .busy = DEFINITION_BUSY_QUEUE, .work = {"for=30000"}};
    story_define(node, &long_one);
    boot_with_clock(node, AHEAD_MS[0]);
    story_until(sim, "2026-09-22 12:05:20"); // since 12:05 it runs what is due at 13:05
    sim_node_step_clock(node, -AHEAD_MS[0]);
    story_until(sim, "2026-09-22 12:05:50");
    assert_int_equal(sim_check_last_start(sim, "long")->due_ms, story_time("2026-09-22 12:05:00"));
    story_end(sim);
}

// A START was lost in its sleep, and is due later by the clock that was set right since.
static void what_is_said_again_is_not_said_early(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 200; wait_ms < 3000; wait_ms += 400) {
        struct sim *sim = story_begin(84, 1, NOON);
        struct sim_node *node = sim->nodes[0];
        const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=50"}};
        story_define(node, &tick);
        sim_run(sim, SECONDS(20));
        int64_t back_ms = sim_wall_ms(sim);
        sim_node_power_cut(node);
        sim_node_step_clock(node, -back_ms);
        sim_run(sim, SECONDS(1));
        sim_node_switch_on(node);
        sim_run(sim, SECONDS(10));
        sim_node_stop(node);
        sim_run(sim, SECONDS(3));
        sim_node_continue(node);
        sim_run(sim, wait_ms);
        sim_node_step_clock(node, back_ms);
        sim_run(sim, SECONDS(20));
        story_end(sim);
    }
}

// It was off while a job of its own got another schedule: by its clock that is too long ago to matter.
static void who_comes_up_in_the_future_sees_to_schedules_that_are_over(void **state)
{
    const struct sim_job each = {
        .name = "each", .every_ms = SECONDS(20), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    struct sim_job later = each;
    (void)state;
    struct sim *sim = story_begin(91, 3, NOON);
    struct sim_node *node = sim->nodes[2];
    later.every_ms = SECONDS(30);
    story_define(node, &each);
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(node);
    sim_run(sim, MINUTES(1));
    story_define(sim->nodes[0], &later);
    boot_with_clock(node, AHEAD_MS[2]);
    sim_run(sim, SECONDS(20));
    sim_node_step_clock(node, -AHEAD_MS[2]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(story_count(node, "each", LEDGER_OPEN), 0);
    story_end(sim);
}

// It had said so in a false time. Others hold it for true: a minute ahead nobody can tell.
static void what_others_bring_back_decides_nothing_that_is_to_come(void **state)
{
    (void)state;
    struct sim *sim = story_begin(92, 2, "2026-09-22 12:00:00");
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(2), .work = {"for=300"}};
    story_define(sim->nodes[0], &job);
    story_until(sim, "2026-09-22 12:03:20");
    struct sim_node *owner = story_owner(sim, "job");
    struct ledger_verdict verdict = {.occurrence =
                                         sim_liar_due(owner, "main/job", story_time("2026-09-22 12:04:00")),
                                     .last_due_ms = story_time("2026-09-22 12:04:00"),
                                     .count = 1,
                                     .status = LEDGER_MISSED,
                                     .reason = REASON_CONST(NO_NODE),
                                     .at_ms = story_time("2026-09-22 14:00:00")};
    sim_node_kill_network(owner); // it takes the job again once it was told
    sim_run(sim, 300);
    bring_back(owner, &verdict);
    sim_run(sim, MINUTES(2));
    story_all(owner, "job", LEDGER_OK);
    story_end(sim);
}

// The schedule that replaced it was decided up to then by nobody, so only open claims tell of the false time.
static void claims_of_a_schedule_replaced_in_a_false_time_are_undone(void **state)
{
    (void)state;
    struct sim *sim = story_begin(93, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=20000"}};
    story_define(node, &job);
    sim_run(sim, MINUTES(2));
    boot_with_clock(node, HOURS(2));
    sim_run(sim, MINUTES(1));
    while (!sim_runner_live_count(&node->runner))
        sim_run(sim, SECONDS(1));
    job.every_ms = MINUTES(2);
    story_define(node, &job);
    boot_with_clock(node, -(int64_t)HOURS(24 * 400));
    sim_run(sim, SECONDS(20));
    sim_node_step_clock(node, HOURS(24 * 400 - 2));
    sim_run(sim, HOURS(3));
    assert_int_equal(story_count(node, "job", LEDGER_OPEN), 0);
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_run_of_a_false_time_is_adopted_though_its_job_was_edited),
        cmocka_unit_test(a_machine_that_boots_in_the_future_comes_back),
        cmocka_unit_test(it_comes_back_though_its_agent_was_restarted_meanwhile),
        cmocka_unit_test(a_clock_that_was_ahead_for_a_day_is_not_right_because_it_lasted),
        cmocka_unit_test(a_bad_minute_in_the_past_undoes_nothing),
        cmocka_unit_test(intervals_go_on_where_the_clock_came_up_in_the_past),
        cmocka_unit_test(a_job_made_under_a_false_clock_is_a_job_like_others),
        cmocka_unit_test(one_of_three_boots_in_the_future_and_nobody_minds),
        cmocka_unit_test(who_was_in_the_future_all_alone_brings_nothing_back_from_there),
        cmocka_unit_test(a_whole_fleet_comes_back_one_by_one),
        cmocka_unit_test(a_fleet_without_any_clock_keeps_its_intervals),
        cmocka_unit_test(who_is_still_wrong_undoes_nothing_when_another_is_right_again),
        cmocka_unit_test(what_never_was_is_not_told_with_what_was),
        cmocka_unit_test(who_was_in_the_future_does_not_learn_of_it_from_the_others),
        cmocka_unit_test(a_second_false_time_does_not_hide_what_was_due_in_the_first),
        cmocka_unit_test(who_differs_from_a_time_source_waits_until_it_knows_of_that),
        cmocka_unit_test(nobody_follows_what_a_clock_showed_before_it_was_set_right),
        cmocka_unit_test(a_clock_that_is_set_right_in_its_sleep_is_right),
        cmocka_unit_test(a_run_for_a_time_that_has_not_come_leaves_no_trace),
        cmocka_unit_test(a_run_that_outlives_the_false_time_is_never_judged),
        cmocka_unit_test(a_job_deleted_in_a_false_time_has_all_its_outcomes),
        cmocka_unit_test(what_was_undone_by_mistake_comes_back),
        cmocka_unit_test(who_comes_up_in_the_past_alone_forgets_nothing_of_the_others),
        cmocka_unit_test(what_waits_for_a_run_by_a_wrong_clock_starts_after_it),
        cmocka_unit_test(what_is_said_again_is_not_said_early),
        cmocka_unit_test(what_others_bring_back_decides_nothing_that_is_to_come),
        cmocka_unit_test(who_comes_up_in_the_future_sees_to_schedules_that_are_over),
        cmocka_unit_test(claims_of_a_schedule_replaced_in_a_false_time_are_undone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
