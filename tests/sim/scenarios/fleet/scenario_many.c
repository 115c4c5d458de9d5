// scenario_many.c - scale tests: many nodes that start together, and many jobs that are added together.
//
// The work per step is counted, not timed (sim_check_stepped), so results do not depend on the host.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_protocol.h"

#include "proto/base/bytes.h"

#include <stdio.h>
#include <string.h>

enum { POLL_MS = 100 };

// Polls the predicate and returns the time until it holds. Checking it after every event would be too slow.
static uint64_t wait_for(struct sim *sim, bool (*predicate)(struct sim *sim, void *context), void *context)
{
    uint64_t start_ms = sim->now_ms;
    while (!predicate(sim, context)) {
        sim_run(sim, POLL_MS);
        assert_string_equal(sim->failure, "");
        assert_true(sim->now_ms - start_ms < SECONDS(30));
    }
    return sim->now_ms - start_ms;
}

enum { MACHINES = 100 };

static void see_each_other(struct sim *sim)
{
    uint64_t verified_before = sim->signature_count, took_ms = wait_for(sim, scenario_all_connected, NULL);
    sim_run(sim, SECONDS(1)); // a node can be seen alive before its record arrives
    double verified = (double)(sim->signature_count - verified_before) / (MACHINES * (MACHINES - 1));
    print_message("all connected after %llu ms; each node verified %.2f records per peer\n",
                  (unsigned long long)took_ms, verified);
    assert_true(took_ms <= SECONDS(3));
    // About one record per peer: the one that it signs at startup
    assert_true(verified >= 1 && verified <= 1.5);
}

static void a_hundred_machines_that_start_at_once_see_each_other(void **state)
{
    (void)state;
    struct sim *sim = sim_new(1, MACHINES, scenario_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < MACHINES; i++)
        sim_node_switch_on(sim->nodes[i]);
    see_each_other(sim);
    sim_run(sim, SECONDS(10));
    for (size_t i = 0; i < MACHINES; i++)
        sim_node_kill(sim->nodes[i]);
    for (size_t i = 0; i < MACHINES; i++)
        sim_node_start(sim->nodes[i]);
    see_each_other(sim);
    scenario_end(sim);
}

static uint64_t incarnation_of(const struct sim_node *node)
{
    return sim_inspect_gossip(node, node).incarnation;
}

// Every new membership record costs each node a signature check. Announcing each change in clock error would
// keep a loaded fleet overloaded.
static void fluctuating_clock_error_is_announced_once(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 3, "2026-09-22 10:00:00");
    for (size_t i = 0; i < sim->node_count; i++)
        sim->nodes[i]->has_time_source = false;
    sim_run(sim, SECONDS(30));
    uint64_t before = incarnation_of(sim->nodes[1]);
    for (int i = 0; i < 20; i++) {
        sim_node_step_clock(sim->nodes[1], i % 2 ? -300 : 300);
        sim_run(sim, SECONDS(6));
    }
    assert_in_range(incarnation_of(sim->nodes[1]), before + 1, before + 3);
    scenario_end(sim);
}

static void stale_record_costs_no_signature_check(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 3, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0], *member = sim->nodes[1];
    struct buffer former = {0};
    for (int i = 0; i < 2; i++) { // the newest record is recognized by its signature, so use an older one
        struct bytes record = sim_protocol_alive_record(node, member);
        if (!former.size)
            buffer_add(&former, record.data, record.size);
        sim_inject_refutation(member);
        sim_run(sim, SECONDS(2));
        assert_false(bytes_equal(buffer_view(&former), sim_protocol_alive_record(node, member)));
    }
    assert_int_equal(sim_protocol_deliver_alive(node, sim->nodes[2], buffer_view(&former)), 0);
    buffer_deinit(&former);
    scenario_end(sim);
}

static uint64_t spread_ms(uint64_t seed)
{
    size_t count = 2000;
    struct sim *sim = scenario_begin(seed, 20, "2026-09-22 10:00:00");
    uint64_t start_ms = sim->now_ms;
    scenario_define_many(sim->nodes[0], count);
    (void)wait_for(sim, scenario_all_owned, &count);
    uint64_t took_ms = sim->now_ms - start_ms;
    print_message("all jobs are replicated and owned after %llu ms\n", (unsigned long long)took_ms);
    scenario_end(sim);
    return took_ms;
}

// Nodes that the rumors miss have to wait for anti-entropy, so the time varies by seed.
static void two_thousand_jobs_reach_twenty_nodes_quickly(void **state)
{
    size_t soon = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= 5; seed++)
        soon += spread_ms(seed) <= SECONDS(2);
    assert_in_range(soon, 4, 5);
}

struct listing {
    char last[NAME_JOB_SIZE];
    size_t count;
};

static void list_job(const struct control_reply *reply, void *context)
{
    struct listing *listing = context;
    if (reply->kind != CONTROL_REPLY_JOB)
        return;
    assert_true(strcmp(listing->last, reply->is.job.job) < 0);
    snprintf(listing->last, sizeof listing->last, "%s", reply->is.job.job);
    listing->count++;
}

// Computing the owners takes work proportional to jobs times nodes.
static void thousands_of_jobs_are_listed_in_many_steps(void **state)
{
    size_t count = 3000;
    struct listing listing = {0};
    struct sim *sim = scenario_begin(1, 20, "2026-09-22 10:00:00");
    (void)state;
    scenario_define_many(sim->nodes[0], count);
    (void)wait_for(sim, scenario_all_owned, &count);
    scenario_request(sim->nodes[1], &(struct control_request){.kind = CONTROL_JOBS, .job = "", .run = ""},
                     list_job, &listing);
    assert_int_equal(listing.count, count);
    scenario_end(sim);
}

// Returns whether the node's history query reached all nodes. Fails the simulation if an outcome is missing.
static bool is_history_complete(struct sim_node *node, const char *job)
{
    struct sim_outcomes outcomes = sim_outcomes_check(node->sim, node, job, sim_wall_ms(node->sim) - 5000);
    assert_string_equal(node->sim->failure, "");
    assert_in_range(outcomes.by_status[LEDGER_OK], 2, 3);
    bool is_complete = outcomes.is_complete;
    sim_outcomes_deinit(&outcomes);
    return is_complete;
}

static void any_of_100_nodes_lists_all_runs_or_flags_gaps(void **state)
{
    (void)state;
    static const char *const names[] = {"one", "two", "three", "four", "five"};
    struct sim *sim = scenario_begin(4, MACHINES, "2026-09-22 10:00:30");
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        const struct sim_job job = {.name = names[i], .every_ms = MINUTES(1), .work = {"for=300"}};
        scenario_define(sim->nodes[i], &job);
    }
    sim_run(sim, MINUTES(3));
    for (size_t i = 0; i < COUNT_OF(names); i++)
        for (size_t asked = 0; asked < MACHINES; asked += 33)
            assert_true(is_history_complete(sim->nodes[asked], names[i]));
    struct sim_node *owner = scenario_owner(sim, "one");
    sim_node_power_cut(owner);
    sim_run(sim, SECONDS(1)); // the death is not yet detected
    assert_false(is_history_complete(scenario_other(sim, owner), "one"));
    sim_run(sim, SECONDS(20)); // the owner is now declared dead
    assert_false(is_history_complete(scenario_other(sim, owner), "one"));
    scenario_end(sim);
}

// Counts the jobs that are waiting to be woken, ranked or otherwise processed.
static size_t count_backlog(const struct sim_node *node, size_t out[3])
{
    const struct sim_inspect_upkeep upkeep = sim_inspect_upkeep(node);
    out[0] = upkeep.due_count;
    out[1] = upkeep.unranked_count;
    out[2] = upkeep.is_in_round;
    return out[0] + out[1] + out[2];
}

// One loop iteration can have hundreds of I/O events, so backlog work on each would delay probe replies.
static void backlog_is_processed_only_on_timer_events(void **state)
{
    size_t count = 3000, before[3], after[3];
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 10:00:00");
    (void)state;
    scenario_define_many(sim->nodes[0], count);
    (void)wait_for(sim, scenario_all_owned, &count);
    sim_inject_upkeep(sim->nodes[0]);
    sim_node_step(sim->nodes[0], &(struct event){.kind = EVENT_DEADLINE});
    (void)count_backlog(sim->nodes[0], before);
    assert_true(before[0] && before[1] && before[2]);
    sim_node_step(sim->nodes[0], &(struct event){.kind = EVENT_STORED});
    (void)count_backlog(sim->nodes[0], after);
    assert_memory_equal(before, after, sizeof before);
    sim_run(sim, 10);
    assert_int_equal(count_backlog(sim->nodes[0], after), 0);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hundred_machines_that_start_at_once_see_each_other),
        cmocka_unit_test(fluctuating_clock_error_is_announced_once),
        cmocka_unit_test(stale_record_costs_no_signature_check),
        cmocka_unit_test(two_thousand_jobs_reach_twenty_nodes_quickly),
        cmocka_unit_test(thousands_of_jobs_are_listed_in_many_steps),
        cmocka_unit_test(any_of_100_nodes_lists_all_runs_or_flags_gaps),
        cmocka_unit_test(backlog_is_processed_only_on_timer_events),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
