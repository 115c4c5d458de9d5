// scenario_clock_jumps.c - a clock that was ahead or behind and is corrected leaves no trace.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/member_records.h"
#include "tests/sim/invariants/sim_replicas.h"
#include "tests/sim/world/sim_malicious.h"

static const char NOON[] = "2026-09-22 12:00:00";
static const int64_t AHEAD_MS[] = {HOURS(1), HOURS(26), HOURS(24 * 365 * 31)};

static const struct sim_job digest = {
    .name = "digest", .cron = "*/5 * * * *", .zone = "UTC", .every_ms = MINUTES(5), .work = {"for=1000"}};
static const struct sim_job pulse = {.name = "pulse", .every_ms = SECONDS(20), .work = {"for=300"}};

static void define_both(struct sim_node *node)
{
    scenario_define(node, &digest);
    scenario_define(node, &pulse);
}

static void boot_with_clock(struct sim_node *node, int64_t by_ms)
{
    sim_node_power_cut(node);
    sim_node_step_clock(node, by_ms);
    sim_run(node->sim, SECONDS(20));
    sim_node_switch_on(node);
}

// Asserts that both jobs run on time for the next 30 minutes and that all earlier due times have outcomes.
static void assert_recovered(struct sim *sim)
{
    size_t digests = scenario_starts(sim, "digest"), pulses = scenario_starts(sim, "pulse");
    sim_run(sim, MINUTES(30));
    assert_in_range(scenario_starts(sim, "digest") - digests, 6, 7);
    assert_in_range(scenario_starts(sim, "pulse") - pulses, 89, 93);
    for (size_t i = 0; i < sim->node_count; i++) {
        if (sim->nodes[i]->wall_offset_ms) // the query would extend into the future
            continue;
        assert_int_equal(scenario_count(sim->nodes[i], "digest", LEDGER_OPEN), 0);
        assert_int_equal(scenario_count(sim->nodes[i], "pulse", LEDGER_OPEN), 0);
        assert_int_equal(scenario_count(sim->nodes[i], "pulse", LEDGER_DENIED), 0);
    }
}

static void node_booted_in_future_recovers(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(AHEAD_MS); i++) {
        struct sim *sim = scenario_begin(41 + i, 1, NOON);
        struct sim_node *node = sim->nodes[0];
        define_both(node);
        sim_run(sim, MINUTES(11));
        boot_with_clock(node, AHEAD_MS[i]);
        sim_run(sim, SECONDS(20));
        sim_node_step_clock(node, -AHEAD_MS[i]); // as if the node had found a time source
        sim_run(sim, SECONDS(20));
        assert_recovered(sim);
        scenario_end(sim);
    }
}

static void node_recovers_despite_agent_restart(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(45, 1, NOON);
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
    assert_recovered(sim);
    scenario_end(sim);
}

static void jump_that_lasted_a_day_is_still_undone(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(46, 1, "2026-09-21 20:00:00");
    struct sim_node *node = sim->nodes[0];
    define_both(node);
    sim_node_step_clock(node, AHEAD_MS[1]);
    sim_run(sim, HOURS(5));
    sim_node_step_clock(node, -AHEAD_MS[1]);
    sim_run(sim, MINUTES(11));
    assert_recovered(sim);
    scenario_end(sim);
}

static void brief_jump_into_past_undoes_nothing(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(47, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    define_both(node);
    sim_run(sim, HOURS(2));
    sim_node_step_clock(node, -(int64_t)HOURS(24 * 30)); // an operator sets the wrong month
    sim_run(sim, MINUTES(2));
    sim_node_step_clock(node, HOURS(24 * 30));
    sim_run(sim, SECONDS(20));
    assert_in_range(scenario_count(node, "digest", LEDGER_OK), 23, 25);
    assert_recovered(sim);
    scenario_end(sim);
}

static void intervals_run_after_boot_in_past(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(48, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    define_both(node);
    sim_run(sim, MINUTES(50));
    sim->check->lag_ms = SECONDS(60); // the node resumes counting from the time at which it was powered off
    boot_with_clock(node, -(int64_t)HOURS(9));
    sim_run(sim, SECONDS(10));
    size_t pulses = scenario_starts(sim, "pulse"), digests = scenario_starts(sim, "digest");
    sim_run(sim, MINUTES(10));
    assert_in_range(scenario_starts(sim, "pulse") - pulses, 29, 31);
    assert_int_equal(scenario_starts(sim, "digest"), digests);
    sim_node_step_clock(node, HOURS(9));
    sim_run(sim, SECONDS(20));
    assert_recovered(sim);
    scenario_end(sim);
}

static void job_created_during_jump_runs_normally(void **state)
{
    (void)state;
    for (size_t i = 1; i < COUNT_OF(AHEAD_MS); i++) {
        struct sim *sim = scenario_begin(49 + i, 1, NOON);
        struct sim_node *node = sim->nodes[0];
        sim_node_step_clock(node, AHEAD_MS[i]);
        sim->jobs->ahead_ms = AHEAD_MS[i];
        scenario_define(node, &pulse);
        sim_run(sim, SECONDS(30));
        sim_node_step_clock(node, -AHEAD_MS[i]);
        sim->jobs->ahead_ms = 0;
        sim_run(sim, SECONDS(10));
        size_t pulses = scenario_starts(sim, "pulse");
        sim_run(sim, MINUTES(10));
        assert_in_range(scenario_starts(sim, "pulse") - pulses, 29, 31);
        sim_node_kill(node);
        sim_node_start(node);
        sim_run(sim, MINUTES(10));
        assert_in_range(scenario_starts(sim, "pulse") - pulses, 58, 62);
        scenario_pause(node, "pulse");
        pulses = scenario_starts(sim, "pulse");
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "pulse"), pulses);
        scenario_resume(node, "pulse");
        sim_run(sim, MINUTES(2));
        assert_in_range(scenario_starts(sim, "pulse") - pulses, 5, 7);
        scenario_delete(node, "pulse");
        scenario_end(sim);
    }
}

// --- several nodes ---

static void all_step(struct sim *sim, int64_t by_ms)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_step_clock(sim->nodes[i], by_ms);
}

static void one_node_booted_in_future_does_not_affect_peers(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(AHEAD_MS); i++) {
        struct sim *sim = scenario_begin(60 + i, 3, NOON);
        define_both(sim->nodes[0]);
        sim_run(sim, MINUTES(6));
        struct sim_node *owner = scenario_owner(sim, "pulse");
        boot_with_clock(owner, AHEAD_MS[i]);
        sim_run(sim, SECONDS(30));
        assert_recovered(sim);
        sim_node_step_clock(owner, -AHEAD_MS[i]);
        sim_run(sim, SECONDS(20));
        assert_recovered(sim);
        scenario_end(sim);
    }
}

// An isolated node whose clock is ahead takes over all jobs and runs them for future due times.
static void isolated_node_spreads_no_future_records(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(AHEAD_MS); i++) {
        struct sim *sim = scenario_begin(70 + i, 3, NOON);
        define_both(sim->nodes[0]);
        sim_run(sim, MINUTES(6));
        boot_with_clock(sim->nodes[2], AHEAD_MS[i]);
        scenario_partition(sim, 1 << 2, 3);
        sim_run(sim, MINUTES(4));
        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(30));
        assert_recovered(sim);
        sim_node_step_clock(sim->nodes[2], -AHEAD_MS[i]);
        sim_run(sim, SECONDS(30));
        assert_recovered(sim);
        scenario_end(sim);
    }
}

static void fleet_recovers_node_by_node(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(AHEAD_MS); i++) {
        struct sim *sim = scenario_begin(80 + i, 3, NOON);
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
        assert_recovered(sim);
        scenario_end(sim);
    }
}

static void a_fleet_without_any_clock_keeps_its_intervals(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(90, 3, NOON);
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
    size_t pulses = scenario_starts(sim, "pulse");
    sim_run(sim, MINUTES(10));
    assert_in_range(scenario_starts(sim, "pulse") - pulses, 27, 33);
    all_step(sim, HOURS(9));
    sim_run(sim, SECONDS(30));
    assert_recovered(sim);
    scenario_end(sim);
}

// Two of three nodes boot in 1970 and one is corrected. The other must not act on its stale clock reading.
static void wrong_node_undoes_nothing_when_peer_is_corrected(void **state)
{
    (void)state;
    for (uint64_t seed = 91; seed <= 96; seed++) {
        struct sim *sim = scenario_begin(seed, 3, NOON);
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
        assert_recovered(sim);
        scenario_end(sim);
    }
}

// After a takeover, one record covers both a peer's real claims and a year of due times from a wrong clock.
static void future_due_times_are_not_reported_with_real_ones(void **state)
{
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=300"}},
                         changed = {.name = "tick", .every_ms = SECONDS(7), .work = {"for=300"}};
    (void)state;
    for (uint64_t seed = 97; seed <= 100; seed++) {
        struct sim *sim = scenario_begin(seed, 2, NOON);
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, MINUTES(1));
        struct sim_node *owner = scenario_owner(sim, "tick");
        boot_with_clock(owner, HOURS(24 * 400));
        sim_run(sim, SECONDS(10));
        sim_node_step_clock(owner, -(int64_t)HOURS(24 * 400));
        sim_run(sim, SECONDS(30));
        scenario_define(sim->nodes[0], &changed);
        sim_run(sim, SECONDS(30));
        for (size_t i = 0; i < 2; i++) // no due time after the change is open either
            assert_int_equal(scenario_count(sim->nodes[i], "tick", LEDGER_OPEN), 0);
        scenario_end(sim);
    }
}

// Makes a peer return a skip record that the node wrote during a clock jump and has since lost.
static void echo_record(struct sim_node *node, const struct ledger_skip *skip)
{
    struct buffer body = {0};
    ledger_skips_encode(skip, 1, &body);
    scenario_echo_record(node, ENVELOPE_SKIP, &body);
}

static void node_ignores_own_future_records_from_peers(void **state)
{
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=300"}};
    (void)state;
    struct sim *sim = scenario_begin(101, 2, NOON);
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, MINUTES(1));
    struct sim_node *owner = scenario_owner(sim, "tick");
    struct ledger_skip skip = {.occurrence = sim_malicious_due(owner, "main/tick", sim_wall_ms(sim)),
                               .status = LEDGER_MISSED,
                               .reason = REASON_CONST(NO_NODE),
                               .count = 24 * 3600};
    skip.occurrence.due_ms -= skip.occurrence.due_ms % 1000;
    skip.at_ms = skip.last_due_ms = skip.occurrence.due_ms + (int64_t)(skip.count - 1) * 1000;
    echo_record(owner, &skip);
    sim_node_kill_network(scenario_other(sim, owner)); // the restart triggers a new takeover
    size_t ticks = scenario_starts(sim, "tick");
    sim_run(sim, SECONDS(30));
    assert_in_range(scenario_starts(sim, "tick") - ticks, 29, 31);
    assert_int_equal(scenario_count(owner, "tick", LEDGER_OPEN), 0);
    scenario_end(sim);
}

static void second_jump_hides_no_due_times_of_first(void **state)
{
    const struct sim_job each = {
        .name = "each", .every_ms = SECONDS(10), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    (void)state;
    for (uint64_t seed = 107; seed <= 110; seed++) {
        struct sim *sim = scenario_begin(seed, 2, NOON);
        struct sim_node *node = sim->nodes[1];
        scenario_define(node, &each);
        sim_run(sim, MINUTES(6));
        boot_with_clock(node, HOURS(11));
        sim_run(sim, SECONDS(10));
        boot_with_clock(node, HOURS(13));
        sim_run(sim, SECONDS(30));
        sim_node_step_clock(node, -(int64_t)HOURS(24));
        sim_node_set_time_source(node, true);
        sim_run(sim, SECONDS(30));
        assert_int_equal(scenario_count(node, "each", LEDGER_OPEN), 0);
        scenario_end(sim);
    }
}

// A node learns a peer's time slightly before it learns whether that peer has a time source.
static void disagreeing_node_waits_for_peer_time_source_status(void **state)
{
    (void)state;
    for (uint64_t seed = 111; seed <= 114; seed++) {
        struct sim *sim = scenario_begin(seed, 2, NOON);
        define_both(sim->nodes[0]);
        sim_node_set_time_source(sim->nodes[0], true);
        sim_run(sim, MINUTES(1));
        boot_with_clock(sim->nodes[1], HOURS(24 * 400));
        uint64_t process = sim->nodes[1]->process;
        sim_run(sim, MINUTES(2));
        assert_int_equal(sim->nodes[1]->process, process + 1);
        assert_recovered(sim);
        scenario_end(sim);
    }
}

// When two clocks disagree, neither node knows which is right until one reports a time source.
static void no_node_follows_stale_clock_reading(void **state)
{
    (void)state;
    for (uint64_t seed = 115; seed <= 120; seed++) {
        struct sim *sim = scenario_begin(seed, 2, NOON);
        define_both(sim->nodes[0]);
        sim_run(sim, MINUTES(1));
        boot_with_clock(sim->nodes[1], HOURS(24 * 400));
        sim_run(sim, SECONDS(20) + seed * 170);
        uint64_t process = sim->nodes[0]->process;
        sim_node_step_clock(sim->nodes[1], -(int64_t)HOURS(24 * 400));
        sim_node_set_time_source(sim->nodes[1], true);
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->nodes[0]->process, process);
        assert_recovered(sim);
        scenario_end(sim);
    }
}

// A run that ended during the sleep is reported by the corrected clock.
static void clock_corrected_during_sleep_is_used(void **state)
{
    const struct sim_job each = {
        .name = "each", .every_ms = SECONDS(1), .spread = DEFINITION_SPREAD_ALL, .work = {"for=900"}};
    (void)state;
    struct sim *sim = scenario_begin(121, 3, NOON);
    struct sim_node *node = sim->nodes[1];
    sim->check->lag_ms = 100; // the node uses its old offset until it has probed its peers again
    scenario_define(node, &each);
    sim_run(sim, MINUTES(1));
    boot_with_clock(node, HOURS(2));
    sim_run(sim, SECONDS(30));
    sim_node_sleep(node);
    sim_run(sim, SECONDS(15));
    sim_node_step_clock(node, -(int64_t)HOURS(2));
    sim_node_wake(node);
    sim_run(sim, SECONDS(30));
    assert_int_equal(scenario_count(node, "each", LEDGER_OPEN), 0);
    scenario_end(sim);
}

// The clock correction restarts the network process while a run that is due tomorrow is alive.
static void run_for_future_due_time_leaves_no_trace(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(81, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    const struct sim_job slow = {.name = "slow", .every_ms = SECONDS(20), .work = {"for=15000"}};
    scenario_define(node, &slow);
    boot_with_clock(node, AHEAD_MS[1]);
    sim_run(sim, SECONDS(45));
    sim_node_step_clock(node, -AHEAD_MS[1]);
    sim_run(sim, MINUTES(1));
    assert_true(sim_inspect_job(node, "main/slow").newest_due_ms < sim_wall_ms(sim) + (int64_t)MINUTES(1));
    scenario_end(sim);
}

static uint64_t restart_count(const struct sim_node *node)
{
    return sim_inspect_node(node).generation >> MEMBER_GENERATION_RANDOM_BITS;
}

// A node that restarts while its clock is ahead finds a run due in the future. It must not keep restarting.
static void run_that_outlives_jump_causes_no_restart_loop(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 0; wait_ms < SECONDS(20); wait_ms += 2500) {
        struct sim *sim = scenario_begin(85, 3, NOON);
        const struct sim_job slow = {.name = "slow", .every_ms = SECONDS(20), .work = {"for=18000"}};
        scenario_define(sim->nodes[0], &slow);
        sim_run(sim, MINUTES(1));
        boot_with_clock(sim->nodes[2], AHEAD_MS[1]);
        scenario_partition(sim, 1 << 2, 3);
        sim_run(sim, SECONDS(20) + wait_ms);
        uint64_t before = restart_count(sim->nodes[2]);
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(1));
        assert_in_range(restart_count(sim->nodes[2]), before, before + 2);
        sim_node_step_clock(sim->nodes[2], -AHEAD_MS[1]);
        sim_run(sim, MINUTES(3));
        assert_true(sim_inspect_job(sim->nodes[2], "main/slow").newest_due_ms <
                    sim_wall_ms(sim) + (int64_t)MINUTES(1));
        scenario_end(sim);
    }
}

// The run's claim is undone and its definition replaced, but it must still occupy its slot (seed 1370001304).
static void run_from_jump_is_adopted_after_job_edit(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(88, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    struct sim_job slow = {.name = "slow", .every_ms = SECONDS(10), .work = {"for=100000"}};
    scenario_define(node, &slow);
    sim_run(sim, SECONDS(1));
    boot_with_clock(node, AHEAD_MS[0]);
    sim_run(sim, SECONDS(20));
    slow.priority = 7;
    scenario_define(node, &slow);
    size_t starts = node->started_count;
    sim_node_step_clock(node, -AHEAD_MS[0]);
    sim_run(sim, SECONDS(30));
    assert_true(starts);
    assert_int_equal(node->started_count, starts);
    scenario_end(sim);
}

// One range extends from before the job's deletion into the clock jump, and is undone completely.
static void job_deleted_during_jump_has_all_outcomes(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 0; wait_ms < SECONDS(60); wait_ms += 6000) {
        struct sim *sim = scenario_begin(87, 1, NOON);
        struct sim_node *node = sim->nodes[0];
        scenario_define(node, &pulse);
        sim_run(sim, MINUTES(1));
        boot_with_clock(node, AHEAD_MS[0]);
        sim_run(sim, SECONDS(20));
        scenario_delete(node, "pulse");
        sim_run(sim, SECONDS(5) + wait_ms);
        boot_with_clock(node, -AHEAD_MS[0]);
        sim_run(sim, MINUTES(1));
        scenario_define(node, &pulse);
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_count(node, "pulse", LEDGER_OPEN), 0);
        scenario_end(sim);
    }
}

// The only peer has a time source but is far behind for 30 s. A third node restores the undone records.
static void records_undone_by_mistake_are_restored(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(88, 3, NOON);
    struct sim_node *misled = sim->nodes[0], *other = sim->nodes[1], *third = sim->nodes[2];
    misled->has_time_source = false;
    other->has_time_source = true;
    scenario_define(misled, &pulse);
    sim_run(sim, MINUTES(3));
    sim_node_power_cut(misled);
    sim_node_power_cut(third);
    sim_node_step_clock(other, -(int64_t)HOURS(10));
    sim_node_switch_on(misled);
    sim_run(sim, SECONDS(30));
    sim_node_step_clock(other, HOURS(10));
    sim_node_switch_on(third);
    sim_run(sim, MINUTES(3));
    sim_replicas_check(sim, third, "main/pulse");
    scenario_end(sim);
}

// The peers' recent records seem to be in the future. Only the peers can show that this clock is wrong.
static void node_booted_alone_in_past_keeps_peer_records(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(86, 3, NOON);
    scenario_define(sim->nodes[0], &pulse);
    sim_run(sim, MINUTES(6));
    size_t which = scenario_owner(sim, "pulse") == sim->nodes[2] ? 1 : 2;
    struct sim_node *node = sim->nodes[which];
    scenario_partition(sim, 1U << which, 7 & ~(1U << which));
    boot_with_clock(node, -(int64_t)HOURS(11));
    sim_run(sim, SECONDS(20));
    sim_net_heal_all(sim);
    sim_node_step_clock(node, HOURS(11));
    sim_run(sim, MINUTES(2));
    sim_replicas_check(sim, sim->nodes[0], "main/pulse");
    scenario_end(sim);
}

static void run_queued_behind_early_run_starts_after_it(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(82, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    const struct sim_job long_one = {
        .name = "long", .every_ms = MINUTES(5), .busy = DEFINITION_BUSY_QUEUE, .work = {"for=30000"}};
    scenario_define(node, &long_one);
    boot_with_clock(node, AHEAD_MS[0]);
    scenario_until(sim, "2026-09-22 12:05:20"); // the 13:05 run has been running since 12:05
    sim_node_step_clock(node, -AHEAD_MS[0]);
    scenario_until(sim, "2026-09-22 12:05:50");
    assert_int_equal(sim_check_last_start(sim, "long")->due_ms, scenario_time("2026-09-22 12:05:00"));
    scenario_end(sim);
}

// A START is lost during sleep. By the clock, which has since been corrected, the run is not yet due.
static void resent_start_is_not_early(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 200; wait_ms < 3000; wait_ms += 400) {
        struct sim *sim = scenario_begin(84, 1, NOON);
        struct sim_node *node = sim->nodes[0];
        const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=50"}};
        scenario_define(node, &tick);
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
        scenario_end(sim);
    }
}

// A per-node job was rescheduled while the node was off. By its wrong clock, that was long ago.
static void node_booted_in_future_closes_retired_schedules(void **state)
{
    const struct sim_job each = {
        .name = "each", .every_ms = SECONDS(20), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    struct sim_job later = each;
    (void)state;
    struct sim *sim = scenario_begin(91, 3, NOON);
    struct sim_node *node = sim->nodes[2];
    later.every_ms = SECONDS(30);
    scenario_define(node, &each);
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(node);
    sim_run(sim, MINUTES(1));
    scenario_define(sim->nodes[0], &later);
    boot_with_clock(node, AHEAD_MS[2]);
    sim_run(sim, SECONDS(20));
    sim_node_step_clock(node, -AHEAD_MS[2]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_count(node, "each", LEDGER_OPEN), 0);
    scenario_end(sim);
}

// The node wrote the record during a clock jump. Its peers accepted the record, as it is only a minute ahead.
static void returned_record_skips_no_future_due_time(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(92, 2, "2026-09-22 12:00:00");
    const struct sim_job job = {.name = "job", .every_ms = MINUTES(2), .work = {"for=300"}};
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 12:03:20");
    struct sim_node *owner = scenario_owner(sim, "job");
    struct ledger_skip skip = {.occurrence =
                                   sim_malicious_due(owner, "main/job", scenario_time("2026-09-22 12:04:00")),
                               .last_due_ms = scenario_time("2026-09-22 12:04:00"),
                               .count = 1,
                               .status = LEDGER_MISSED,
                               .reason = REASON_CONST(NO_NODE),
                               .at_ms = scenario_time("2026-09-22 14:00:00")};
    sim_node_kill_network(owner); // the node receives the record before it takes the job over again
    sim_run(sim, 300);
    echo_record(owner, &skip);
    sim_run(sim, MINUTES(2));
    scenario_all(owner, "job", LEDGER_OK);
    scenario_end(sim);
}

// The new schedule's cursor has not advanced, so only open claims reveal the clock jump.
static void claims_of_schedule_replaced_during_jump_are_undone(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(93, 1, NOON);
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=20000"}};
    scenario_define(node, &job);
    sim_run(sim, MINUTES(2));
    boot_with_clock(node, HOURS(2));
    sim_run(sim, MINUTES(1));
    while (!sim_runner_live_count(&node->runner))
        sim_run(sim, SECONDS(1));
    job.every_ms = MINUTES(2);
    scenario_define(node, &job);
    boot_with_clock(node, -(int64_t)HOURS(24 * 400));
    sim_run(sim, SECONDS(20));
    sim_node_step_clock(node, HOURS(24 * 400 - 2));
    sim_run(sim, HOURS(3));
    assert_int_equal(scenario_count(node, "job", LEDGER_OPEN), 0);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(run_from_jump_is_adopted_after_job_edit),
        cmocka_unit_test(node_booted_in_future_recovers),
        cmocka_unit_test(node_recovers_despite_agent_restart),
        cmocka_unit_test(jump_that_lasted_a_day_is_still_undone),
        cmocka_unit_test(brief_jump_into_past_undoes_nothing),
        cmocka_unit_test(intervals_run_after_boot_in_past),
        cmocka_unit_test(job_created_during_jump_runs_normally),
        cmocka_unit_test(one_node_booted_in_future_does_not_affect_peers),
        cmocka_unit_test(isolated_node_spreads_no_future_records),
        cmocka_unit_test(fleet_recovers_node_by_node),
        cmocka_unit_test(a_fleet_without_any_clock_keeps_its_intervals),
        cmocka_unit_test(wrong_node_undoes_nothing_when_peer_is_corrected),
        cmocka_unit_test(future_due_times_are_not_reported_with_real_ones),
        cmocka_unit_test(node_ignores_own_future_records_from_peers),
        cmocka_unit_test(second_jump_hides_no_due_times_of_first),
        cmocka_unit_test(disagreeing_node_waits_for_peer_time_source_status),
        cmocka_unit_test(no_node_follows_stale_clock_reading),
        cmocka_unit_test(clock_corrected_during_sleep_is_used),
        cmocka_unit_test(run_for_future_due_time_leaves_no_trace),
        cmocka_unit_test(run_that_outlives_jump_causes_no_restart_loop),
        cmocka_unit_test(job_deleted_during_jump_has_all_outcomes),
        cmocka_unit_test(records_undone_by_mistake_are_restored),
        cmocka_unit_test(node_booted_alone_in_past_keeps_peer_records),
        cmocka_unit_test(run_queued_behind_early_run_starts_after_it),
        cmocka_unit_test(resent_start_is_not_early),
        cmocka_unit_test(returned_record_skips_no_future_due_time),
        cmocka_unit_test(node_booted_in_future_closes_retired_schedules),
        cmocka_unit_test(claims_of_schedule_replaced_during_jump_are_undone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
