// scenario_profiles.c - fleets that mix the profiles lan, wan and metered: traffic, failover and placement.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_report.h"

#include "gossip/monitors.h"
#include "node/core/fleet/state/clock_trust.h"

#include <stdio.h>
#include <string.h>

enum { BUDGET_BYTES_PER_DAY = 1260 * 1000 }; // three times one probe a minute in each direction

// Starts a fleet with one node per letter: l, w or m for the profile, or x for a metered worker; in upper
// case if it is behind NAT.
static struct sim *begin(uint64_t seed, const char *letters)
{
    static const char LETTERS[] = "lwmxLWMX";
    struct sim *sim = sim_new(seed, strlen(letters), scenario_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < sim->node_count; i++) {
        const size_t kind = (size_t)(strchr(LETTERS, letters[i]) - LETTERS);
        sim->nodes[i]->profile = (enum profile)MIN_OF(kind % (PROFILE_COUNT + 1), (size_t)PROFILE_METERED);
        if (kind % (PROFILE_COUNT + 1) == PROFILE_COUNT)
            sim_fleet_make_worker(sim->fleet, i);
        if (kind > PROFILE_COUNT)
            sim_firewall_set(sim->nodes[i], SIM_FIREWALL_SYMMETRIC_NAT);
    }
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(40));
    scenario_wait(sim, scenario_all_connected, NULL, MINUTES(2));
    return sim;
}

static struct sim_node *last_node(const struct sim *sim)
{
    return sim->nodes[sim->node_count - 1];
}

// Returns the node's traffic per day, measured while asserting that no running node is ever suspected.
static uint64_t bytes_per_day(struct sim_node *node, uint64_t minutes, const char *title)
{
    const uint64_t before = node->wire_bytes;
    for (uint64_t second = 0; second < 60 * minutes; second += 2) {
        sim_run(node->sim, SECONDS(2));
        assert_true(scenario_all_connected(node->sim, NULL));
    }
    const uint64_t bytes = (node->wire_bytes - before) * 24 * 60 / minutes;
    print_message("%s: %.2f MB a day, estimated %.2f\n", title, (double)bytes / 1e6,
                  (double)sim_report_member(node, node).idle_bytes_per_day / 1e6);
    return bytes;
}

static void assert_estimate(struct sim_node *node, uint64_t bytes)
{
    assert_in_range(sim_report_member(node, node).idle_bytes_per_day, bytes * 7 / 10, bytes * 13 / 10);
}

static void assert_healthy(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++) {
        struct sim_answer *answer =
            sim_client_request(sim, sim->nodes[i], &(struct control_request){.kind = CONTROL_STATUS});
        assert_true(answer->is_done);
        assert_int_equal(answer->exit_status, 0);
        sim_answer_free(answer);
    }
}

static void idle_metered_node_stays_within_its_budget(void **state)
{
    (void)state;
    static const char *const FLEETS[] = {"mmm",  "lm", "llm", "lwmmm", "mmmmmmmm",
                                         "lllM", "lM", "mmM", "lLm",   "lxX"};
    for (size_t i = 0; i < COUNT_OF(FLEETS); i++) {
        struct sim *sim = begin(i + 1, FLEETS[i]);
        scenario_define_many(sim->nodes[0], 5);
        sim_run(sim, MINUTES(8));
        const uint64_t bytes = bytes_per_day(last_node(sim), 12, FLEETS[i]);
        assert_in_range(bytes, 1, BUDGET_BYTES_PER_DAY);
        assert_estimate(last_node(sim), bytes);
        assert_healthy(sim);
        if (sim->node_count > 2) {
            sim_node_power_cut(sim->nodes[1]);
            sim_run(sim, MINUTES(8));
            assert_in_range(bytes_per_day(last_node(sim), 20, "  with one node off"), 1,
                            BUDGET_BYTES_PER_DAY);
        }
        scenario_end(sim);
    }
}

static void traffic_does_not_grow_with_the_fleet(void **state)
{
    (void)state;
    char letters[51] = "";
    memset(letters, 'l', 49);
    letters[49] = 'm';
    struct sim *sim = begin(1, letters);
    sim_node_power_cut(sim->nodes[7]);
    sim_run(sim, MINUTES(3));
    assert_in_range(bytes_per_day(last_node(sim), 20, "one of 50"), 1, BUDGET_BYTES_PER_DAY);
    scenario_end(sim);
}

static void keepalive_follows_the_timeout_of_the_nat(void **state)
{
    (void)state;
    static const uint64_t TIMEOUTS_S[] = {300, 60, 30, 20};
    uint64_t previous = 0;
    for (size_t i = 0; i < COUNT_OF(TIMEOUTS_S); i++) {
        struct sim *sim = begin(i + 1, "lllM");
        char title[32];
        snprintf(title, sizeof title, "NAT timeout %u s", (unsigned)TIMEOUTS_S[i]);
        last_node(sim)->firewall.tcp_idle_ms = SECONDS(TIMEOUTS_S[i]);
        (void)bytes_per_day(last_node(sim), 24, "  while searching");
        const uint64_t bytes = bytes_per_day(last_node(sim), 12, title);
        assert_in_range(bytes, previous + 1, 3 * BUDGET_BYTES_PER_DAY);
        assert_estimate(last_node(sim), bytes);
        previous = bytes;
        scenario_end(sim);
    }
}

static bool has_owner(struct sim *sim, void *name)
{
    return scenario_owner(sim, name) != NULL;
}

// Returns the longest time from the power cut of a job's owner until another node owns the job.
static uint64_t longest_failover_ms(const char *letters, const char *prefer, bool cuts_last_too)
{
    constexpr int SEED_COUNT = 6;
    char name[] = "job";
    uint64_t longest_ms = 0, sum_ms = 0;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        struct sim *sim = begin(seed, letters);
        scenario_define(sim->nodes[0],
                        &(struct sim_job){.name = name, .every_ms = HOURS(1000), .prefer = prefer});
        sim_run(sim, MINUTES(2) + seed * 10170);
        sim_node_power_cut(scenario_owner(sim, name));
        if (cuts_last_too)
            sim_node_power_cut(last_node(sim));
        const uint64_t took_ms = scenario_wait(sim, has_owner, name, MINUTES(5));
        longest_ms = MAX_OF(longest_ms, took_ms);
        sum_ms += took_ms;
        scenario_end(sim);
    }
    print_message("%s: failover in %.1f s, at most %.1f s\n", letters, (double)sum_ms / SEED_COUNT / 1000,
                  (double)longest_ms / 1000);
    return longest_ms;
}

static void failover_takes_the_time_of_the_failed_nodes_profile(void **state)
{
    (void)state;
    const uint64_t lan_ms = longest_failover_ms("lll", NULL, false) + SECONDS(1);
    assert_in_range(longest_failover_ms("llwmM", NULL, false), 1, lan_ms);
    assert_in_range(longest_failover_ms("lllm", NULL, true), 1, lan_ms);
    assert_in_range(longest_failover_ms("www", NULL, false), 1, SECONDS(15));
    assert_in_range(longest_failover_ms("mmm", NULL, false), 1, SECONDS(80));
    assert_in_range(longest_failover_ms("llllm", "n5", false), 1, SECONDS(80));
    assert_in_range(longest_failover_ms("llllM", "n5", false), 1, SECONDS(85));
}

static void slow_nodes_get_only_work_that_needs_them(void **state)
{
    (void)state;
    struct sim *sim = begin(1, "llmM");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "shards",
                                                     .every_ms = SECONDS(30),
                                                     .parts = {.kind = SPREAD_SHARDS, .count = 6}});
    static const char *const NAMES[] = {"a", "b", "c", "d"};
    for (size_t i = 0; i < COUNT_OF(NAMES); i++)
        scenario_define(sim->nodes[0], &(struct sim_job){.name = NAMES[i], .every_ms = SECONDS(30)});
    sim_run(sim, MINUTES(4));
    assert_in_range(bytes_per_day(sim->nodes[2], 4, "beside busy nodes"), 1, BUDGET_BYTES_PER_DAY);
    assert_int_equal(sim->nodes[2]->started_count + sim->nodes[3]->started_count, 0);
    sim_node_power_cut(sim->nodes[0]);
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, MINUTES(4));
    const size_t count = scenario_starts(sim, "a");
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "a"), count + 2);
    scenario_end(sim);
}

// Asserts that the node starts `count` runs in the next `for_ms`, each at its due time.
static void assert_punctual(struct sim_node *node, uint64_t for_ms, size_t count)
{
    const struct sim_check *check = node->sim->check;
    const size_t first = check->start_count;
    sim_run(node->sim, for_ms);
    for (size_t i = first; i < check->start_count; i++) {
        if (check->starts[i].node != node->index)
            continue;
        assert_in_range(check->starts[i].started_wall_ms - check->starts[i].due_ms, 0, 100);
        count--;
    }
    assert_int_equal(count, 0);
}

static void own_jobs_are_punctual_also_after_a_boot(void **state)
{
    (void)state;
    static const char *const FLEETS[] = {"llm", "mmm", "llM"};
    for (size_t i = 0; i < COUNT_OF(FLEETS); i++) {
        struct sim *sim = begin(i + 1, FLEETS[i]);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "pinned", .every_ms = 5000, .node = "n3"});
        scenario_define(sim->nodes[0],
                        &(struct sim_job){.name = "all", .every_ms = 5000, .spread = DEFINITION_SPREAD_ALL});
        sim_run(sim, SECONDS(3));
        assert_punctual(last_node(sim), MINUTES(1), 24);
        sim_node_power_cut(last_node(sim));
        sim_run(sim, MINUTES(2));
        sim_node_switch_on(last_node(sim));
        sim_run(sim, SECONDS(3));
        assert_punctual(last_node(sim), MINUTES(1), 24);
        sim_net_isolate(sim, 2);
        assert_punctual(last_node(sim), MINUTES(3), 72);
        scenario_end(sim);
    }
}

static void own_jobs_are_punctual_when_a_nat_appears(void **state)
{
    (void)state;
    static const char *const FLEETS[] = {"llm", "mmm", "lwm"};
    for (size_t i = 0; i < COUNT_OF(FLEETS); i++) {
        struct sim *sim = begin(i + 1, FLEETS[i]);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "pinned", .every_ms = 10000, .node = "n3"});
        sim_run(sim, SECONDS(13 + 20 * i));
        sim_firewall_set(last_node(sim), SIM_FIREWALL_SYMMETRIC_NAT);
        assert_punctual(last_node(sim), MINUTES(3), 18);
        assert_true(scenario_all_connected(sim, NULL));
        scenario_end(sim);
    }
}

static void edits_and_manual_runs_reach_a_quiet_slow_node_at_once(void **state)
{
    (void)state;
    static const char *const FLEETS[] = {"llllm", "mmmmm", "llllM", "MlMwM", "llxxX"};
    for (size_t i = 0; i < COUNT_OF(FLEETS); i++) {
        struct sim *sim = begin(i + 1, FLEETS[i]);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "job",
                                                         .every_ms = HOURS(1000),
                                                         .node = "n5",
                                                         .workers = DEFINITION_WORKERS_YES});
        sim_run(sim, MINUTES(11));
        scenario_run_now(sim->nodes[0], "job");
        sim_run(sim, SECONDS(1));
        assert_int_equal(scenario_starts(sim, "job"), 1);
        assert_healthy(sim);
        sim_net_isolate(sim, 4); // the rumor is lost
        scenario_pause(sim->nodes[0], "job");
        sim_run(sim, 1500);
        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(4));
        assert_true(scenario_tables_equal(sim) && sim_report_job(sim->nodes[4], "main/job").is_paused);
        scenario_end(sim);
    }
}

static void long_round_trips_raise_no_alarm(void **state)
{
    (void)state;
    struct sim *sim = begin(1, "lwmM");
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "all", .every_ms = MINUTES(5), .spread = DEFINITION_SPREAD_ALL});
    sim->net->min_ms = 100;
    sim->net->max_ms = 400;
    (void)bytes_per_day(last_node(sim), 23, "with a job every 5 minutes");
    assert_healthy(sim);
    scenario_end(sim);
}

static void failure_is_noticed_although_the_monitors_restart(void **state)
{
    (void)state;
    struct sim *sim = begin(1, "llllllm");
    bool is_monitor[6];
    for (size_t i = 0; i < 6; i++)
        is_monitor[i] = sim_inspect_is_monitor(last_node(sim), sim->nodes[i]);
    sim_node_power_cut(last_node(sim));
    for (size_t i = 0; i < 6; i++)
        if (is_monitor[i])
            sim_node_kill_network(sim->nodes[i]);
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < 6; i++)
        assert_int_equal(sim_report_member(sim->nodes[i], last_node(sim)).state, CONTROL_DEAD);
    scenario_end(sim);
}

static void wrong_clock_is_outvoted_by_slow_nodes(void **state)
{
    (void)state;
    static const struct {
        const char *letters;
        size_t wrong;
    } CASES[] = {{"lMMM", 0}, {"mMMM", 0}, {"llM", 0}, {"lwww", 3}, {"lmmm", 3}, {"lmM", 2}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        struct sim *sim = begin(i + 1, CASES[i].letters);
        sim_run(sim, MINUTES(10));
        sim_node_step_clock(sim->nodes[CASES[i].wrong], HOURS(3));
        sim_run(sim, CLOCK_QUERY_MS);
        for (int round = 0; round < 2; round++) {
            for (size_t k = 0; k < sim->node_count; k++)
                assert_int_equal(sim_report_status(sim->nodes[k]).is_clock_trusted, k != CASES[i].wrong);
            sim_run(sim, MINUTES(6));
        }
        scenario_end(sim);
    }
}

static void clocks_stay_measured_when_round_trips_vary(void **state)
{
    (void)state;
    struct sim *sim = begin(1, "llw");
    sim->net->max_ms = 200;
    for (int i = 0; i < 30; i++) {
        sim_run(sim, SECONDS(10));
        assert_int_equal(sim_report_status(last_node(sim)).clock_peer_count, 2);
    }
    scenario_end(sim);
}

static void slow_node_gets_no_random_gossip_in_a_large_fleet(void **state)
{
    (void)state;
    enum { EDIT_COUNT = 5, COPY_BYTES = 500 };
    struct sim *sim = scenario_begin_large(1, 130, "2026-09-22 10:00:00");
    struct sim_node *slow = last_node(sim);
    slow->profile = PROFILE_METERED;
    sim_node_kill(slow);
    sim_node_start(slow);
    sim_run(sim, MINUTES(2));
    const uint64_t before = slow->wire_bytes;
    for (uint64_t i = 1; i <= EDIT_COUNT; i++) {
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "edited", .every_ms = HOURS(i)});
        sim_run(sim, SECONDS(3));
    }
    print_message("%u bytes per edit\n", (unsigned)(slow->wire_bytes - before) / EDIT_COUNT);
    assert_in_range((slow->wire_bytes - before) / EDIT_COUNT, 1, 2 * MONITORS_COUNT * COPY_BYTES);
    scenario_end(sim);
}

static void hidden_node_soon_finds_its_only_way_in_again(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct sim *sim = begin(seed, "mWWWWW");
        sim_run(sim, MINUTES(5));
        sim_net_isolate(sim, last_node(sim)->index);
        sim_run(sim, MINUTES(4) + SECONDS(17 * seed));
        sim_net_heal_all(sim);
        sim_run(sim, 3 * profile_interval_ms(PROFILE_WAN));
        assert_true(sim_inspect_member(last_node(sim), sim->nodes[0]).is_counted);
        scenario_wait(sim, scenario_all_connected, NULL, MINUTES(2));
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(idle_metered_node_stays_within_its_budget),
        cmocka_unit_test(traffic_does_not_grow_with_the_fleet),
        cmocka_unit_test(keepalive_follows_the_timeout_of_the_nat),
        cmocka_unit_test(failover_takes_the_time_of_the_failed_nodes_profile),
        cmocka_unit_test(slow_nodes_get_only_work_that_needs_them),
        cmocka_unit_test(own_jobs_are_punctual_also_after_a_boot),
        cmocka_unit_test(own_jobs_are_punctual_when_a_nat_appears),
        cmocka_unit_test(edits_and_manual_runs_reach_a_quiet_slow_node_at_once),
        cmocka_unit_test(long_round_trips_raise_no_alarm),
        cmocka_unit_test(failure_is_noticed_although_the_monitors_restart),
        cmocka_unit_test(wrong_clock_is_outvoted_by_slow_nodes),
        cmocka_unit_test(clocks_stay_measured_when_round_trips_vary),
        cmocka_unit_test(slow_node_gets_no_random_gossip_in_a_large_fleet),
        cmocka_unit_test(hidden_node_soon_finds_its_only_way_in_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
