// scenario_takeover_cost.c - takeovers: their cost in messages and bytes with a thousand jobs, and their
// races.
#include "tests/sim/world/scenario.h"

#include <stdio.h>

enum { JOBS = 1000 };

struct traffic {
    uint64_t messages, bytes;
};

static struct traffic traffic_of(const struct sim *sim)
{
    return (struct traffic){sim->net->stream_count, sim->net->stream_bytes};
}

// Runs the simulation for `for_ms` and returns the stream traffic in excess of the usual amount.
static struct traffic measure(struct sim *sim, uint64_t for_ms, struct traffic usual)
{
    struct traffic before = traffic_of(sim);
    sim_run(sim, for_ms);
    struct traffic after = traffic_of(sim);
    struct traffic more = {after.messages - before.messages, after.bytes - before.bytes};
    more.messages -= MIN_OF(more.messages, usual.messages);
    more.bytes -= MIN_OF(more.bytes, usual.bytes);
    return more;
}

static void define_jobs(struct sim *sim, uint64_t every_ms, char names[JOBS][16])
{
    for (size_t i = 0; i < JOBS; i++) {
        snprintf(names[i], sizeof names[i], "job-%zu", i);
        const struct sim_job job = {.name = names[i],
                                    .every_ms = every_ms,
                                    .anchor_ms = (int64_t)(i * 977 % every_ms),
                                    .work = {"for=2000"}};
        scenario_define(sim->nodes[i % 3], &job);
    }
}

static bool all_owned(struct sim *sim, void *context)
{
    const char(*names)[16] = context;
    for (size_t i = 0; i < JOBS; i++)
        if (scenario_owner_count(sim, names[i]) != 1)
            return false;
    return true;
}

static void print_traffic(const char *what, struct traffic traffic)
{
    print_message("%s: %llu messages, %llu kB\n", what, (unsigned long long)traffic.messages,
                  (unsigned long long)traffic.bytes / 1000);
}

struct cost {
    struct traffic usual, death, away, back;
};

// Powers n2 off for `away_ms` and on again, measuring the traffic of each phase over one minute.
static struct cost cost_of_a_death(uint64_t every_ms, uint64_t away_ms)
{
    enum { PHASE_MS = 60 * 1000 };
    static char names[JOBS][16];
    struct cost cost = {0};
    const struct traffic nothing = {0};
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    define_jobs(sim, every_ms, names);
    sim_run(sim, MINUTES(2));
    assert_true(all_owned(sim, names));
    cost.usual = measure(sim, PHASE_MS, nothing);
    sim_node_power_cut(sim->nodes[1]);
    cost.death = measure(sim, PHASE_MS, cost.usual);
    assert_true(all_owned(sim, names));
    cost.away = measure(sim, away_ms, nothing);
    sim_node_switch_on(sim->nodes[1]);
    cost.back = measure(sim, PHASE_MS, cost.usual);
    assert_true(all_owned(sim, names));
    assert_int_equal(sim->check->duplicate_count, 0);
    scenario_end(sim);
    print_traffic("a normal minute", cost.usual);
    print_traffic("extra in the minute after a death", cost.death);
    print_traffic("extra in the minute after the return", cost.back);
    return cost;
}

static void a_thousand_quiet_jobs_move_in_few_messages(void **state)
{
    (void)state;
    struct cost cost = cost_of_a_death(HOURS(24), MINUTES(5));
    assert_true(cost.death.messages < 30);
    assert_true(cost.death.bytes < 100 * 1000);
    assert_true(cost.back.messages < 100);
    assert_true(cost.back.bytes < 800 * 1000);
}

static void a_thousand_busy_jobs_move_in_few_messages(void **state)
{
    (void)state;
    struct cost cost = cost_of_a_death(MINUTES(1), MINUTES(3));
    assert_true(cost.death.bytes < cost.usual.bytes);
    assert_true(cost.back.messages < cost.usual.messages);
    assert_true(cost.back.bytes < 10 * cost.usual.bytes);
}

// One signed record holds the claims of many jobs. A node that takes over any one of those jobs must receive
// the record, wherever in it that job appears.
static void batched_claims_are_sent_for_each_job(void **state)
{
    enum { TOGETHER = 30 };
    char names[TOGETHER][16];
    (void)state;
    struct sim *sim = scenario_begin(2, 3, "2026-09-22 10:00:00");
    for (size_t i = 0; i < TOGETHER; i++) {
        snprintf(names[i], sizeof names[i], "job-%zu", i);
        const struct sim_job job = {.name = names[i], .every_ms = SECONDS(60), .work = {"for=20000"}};
        scenario_define(sim->nodes[0], &job);
    }
    scenario_until(sim, "2026-09-22 10:02:57");
    scenario_partition(sim, 1, 2); // n2 does not receive n1's claims
    scenario_until(sim, "2026-09-22 10:02:59");
    sim_node_power_cut(sim->nodes[0]);
    sim_net_heal_all(sim);
    scenario_until(sim, "2026-09-22 10:05:30");
    for (size_t i = 0; i < TOGETHER; i++)
        for (size_t node = 1; node < 3; node++)
            scenario_all(sim->nodes[node], names[i], LEDGER_OK);
    scenario_end(sim);
}

// A killed agent returns just as its peer declares it dead. Both try to take the job over, and only one may
// win.
static void node_returning_as_declared_dead_causes_no_duplicate(void **state)
{
    (void)state;
    const struct sim_job job = {.name = "job", .every_ms = SECONDS(1), .work = {"for=200"}};
    for (uint64_t away_ms = 2000; away_ms < 3200; away_ms += 10) {
        struct sim *sim = scenario_begin(away_ms, 2, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(12));
        struct sim_node *owner = scenario_owner(sim, "job");
        sim_node_kill(owner);
        sim_run(sim, away_ms);
        sim_node_start(owner);
        sim_run(sim, SECONDS(3));
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_end(sim);
    }
}

// The old owner sent a START just before sleeping and reported the run as live, but its runner never started
// it.
static void reported_run_that_never_started_blocks_nothing(void **state)
{
    (void)state;
    const struct sim_job job = {
        .name = "job", .every_ms = SECONDS(1), .busy = DEFINITION_BUSY_ALLOW, .work = {"for=300"}};
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct sim *sim = scenario_begin(seed, 2, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(15));
        sim->net->loss = 150;
        for (int i = 0; i < 30; i++) {
            struct sim_node *node = sim->nodes[sim_random(sim, 2)];
            sim_node_sleep(node);
            sim_run(sim, sim_random(sim, 2) ? 1200 + sim_random(sim, 3000) : SECONDS(20));
            sim_node_wake(node);
            sim_run(sim, 50 + sim_random(sim, 4000));
        }
        sim->net->loss = 0;
        sim_run(sim, MINUTES(1));
        // Only the current due time may be open
        assert_true(scenario_count(sim->nodes[0], "job", LEDGER_OPEN) <= 1);
        scenario_end(sim);
    }
}

// The owner's network process restarts during a run, and another node takes over before comparing clocks with
// it.
static void run_by_fast_clock_is_not_repeated(void **state)
{
    const struct sim_job job = {.name = "job", .every_ms = SECONDS(30), .work = {"for=600"}};
    const struct control_request drain = {.kind = CONTROL_DRAIN, .now = true};
    (void)state;
    for (uint64_t wait_ms = 0; wait_ms < 600; wait_ms += 50) {
        struct sim *sim = scenario_begin(21 + wait_ms, 4, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(10));
        struct sim_node *owner = scenario_owner(sim, "job");
        sim_node_step_clock(owner, SECONDS(8));
        sim_run(sim, MINUTES(1));
        assert_ptr_equal(scenario_owner(sim, "job"), owner);
        size_t starts = owner->started_count;
        while (owner->started_count == starts)
            sim_run(sim, 10);
        sim_run(sim, wait_ms);
        sim_answer_free(sim_client_request(sim, owner, &drain));
        sim_node_kill_network(owner);
        sim_run(sim, SECONDS(15));
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_end(sim);
    }
}

// Returns the longest time for which any of the jobs was without an owner after first having one.
static uint64_t longest_without_owner_ms(struct sim *sim, const char *const *names, size_t count)
{
    uint64_t owned_ms[8] = {0}, longest_ms = 0;
    assert_true(count <= COUNT_OF(owned_ms));
    for (uint64_t until_ms = sim->now_ms + SECONDS(12); sim->now_ms < until_ms; sim_run(sim, 50))
        for (size_t i = 0; i < count; i++)
            if (scenario_owner_count(sim, names[i]))
                owned_ms[i] = sim->now_ms;
            else if (owned_ms[i])
                longest_ms = MAX_OF(longest_ms, sim->now_ms - owned_ms[i]);
    return longest_ms;
}

// A node that has just started ranks a new peer as owner at once, while that peer still waits before taking
// over.
static void just_started_node_keeps_jobs_until_new_peer_takes_over(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    for (uint64_t later_ms = 100; later_ms <= 6000; later_ms += 300) {
        struct sim *sim = sim_new(later_ms, 2, scenario_time("2026-09-22 10:00:00"));
        sim_fleet_make_late(sim->fleet, 1);
        sim_node_switch_on(sim->nodes[0]);
        sim_run(sim, SECONDS(2));
        for (size_t i = 0; i < COUNT_OF(names); i++)
            scenario_define(sim->nodes[0], &(struct sim_job){.name = names[i], .every_ms = SECONDS(2)});
        sim_run(sim, later_ms);
        scenario_admit(sim->nodes[0], 1);
        sim_node_switch_on(sim->nodes[1]);
        assert_in_range(longest_without_owner_ms(sim, names, COUNT_OF(names)), 0, 500);
        for (size_t i = 0; i < COUNT_OF(names); i++)
            assert_int_equal(scenario_count(sim->nodes[0], names[i], LEDGER_MISSED), 0);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(node_returning_as_declared_dead_causes_no_duplicate),
        cmocka_unit_test(just_started_node_keeps_jobs_until_new_peer_takes_over),
        cmocka_unit_test(reported_run_that_never_started_blocks_nothing),
        cmocka_unit_test(batched_claims_are_sent_for_each_job),
        cmocka_unit_test(a_thousand_quiet_jobs_move_in_few_messages),
        cmocka_unit_test(a_thousand_busy_jobs_move_in_few_messages),
        cmocka_unit_test(run_by_fast_clock_is_not_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
