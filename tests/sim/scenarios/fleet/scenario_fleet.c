// scenario_fleet.c - basic fleet behavior: one owner, one run and the same history on all nodes; failover and
// handoff.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "proto/local/control_protocol.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <string.h>

static const struct sim_job digest = {
    .name = "digest", .every_ms = SECONDS(30), .work = {"for=3000", "say=300"}};
static const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=50"}};

static void three_nodes_find_each_other(void **state)
{
    (void)state;
    struct sim *sim = sim_new(1, 3, scenario_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < 3; i++)
        sim_node_switch_on(sim->nodes[i]);
    uint64_t took_ms = scenario_wait(sim, scenario_all_connected, NULL, SECONDS(10));
    print_message("three nodes see each other %llu ms after power-on\n", (unsigned long long)took_ms);
    scenario_end(sim);
}

static void twenty_nodes_find_each_other(void **state)
{
    (void)state;
    struct sim *sim = sim_new(2, 20, scenario_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < 20; i++)
        sim_node_switch_on(sim->nodes[i]);
    uint64_t took_ms = scenario_wait(sim, scenario_all_connected, NULL, SECONDS(5));
    print_message("twenty nodes see each other %llu ms after power-on\n", (unsigned long long)took_ms);
    sim_run(sim, SECONDS(10));
    scenario_define(sim->nodes[7], &digest);
    sim_run(sim, MINUTES(3));
    assert_true(scenario_tables_equal(sim));
    assert_int_equal(scenario_owner_count(sim, "digest"), 1);
    for (size_t i = 0; i < 20; i++)
        scenario_all(sim->nodes[i], "digest", LEDGER_OK);
    assert_int_equal(sim->check->duplicate_count, 0);
    scenario_end(sim);
}

static void one_of_three_nodes_runs_job_and_all_report_it(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &digest);
    sim_run(sim, MINUTES(20));
    assert_int_equal(scenario_owner_count(sim, "digest"), 1);
    for (size_t i = 0; i < 3; i++)
        scenario_all(sim->nodes[i], "digest", LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "digest"), 40);
    assert_int_equal(sim->check->duplicate_count, 0);
    assert_true(scenario_tables_equal(sim));
    scenario_end(sim);
}

static void a_lossy_network_changes_nothing(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 5, "2026-09-22 10:00:00");
    sim->net->loss = 100; // one datagram in ten
    sim->net->duplication = 20;
    sim->net->max_ms = 80;
    scenario_define(sim->nodes[0], &digest);
    sim_run(sim, MINUTES(10));
    for (size_t i = 0; i < 5; i++)
        scenario_all(sim->nodes[i], "digest", LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "digest"), 20);
    assert_int_equal(sim->check->duplicate_count, 0);
    scenario_end(sim);
}

static void per_node_job_runs_on_every_node(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 3, "2026-09-22 10:00:00");
    const struct sim_job uplink = {
        .name = "uplink", .every_ms = SECONDS(60), .spread = DEFINITION_SPREAD_ALL, .work = {"for=500"}};
    scenario_define(sim->nodes[0], &uplink);
    sim_run(sim, MINUTES(10));
    assert_int_equal(scenario_starts(sim, "uplink"), 30);
    assert_int_equal(sim->check->duplicate_count, 0);
    scenario_end(sim);
}

// Identifies a start of the job after a given time, on any node but the one that died.
struct successor {
    const struct sim_node *died;
    uint64_t after_ms;
};

static bool has_started(struct sim *sim, void *context)
{
    const struct successor *wanted = context;
    for (size_t i = sim->check->start_count; i-- > 0;) {
        const struct sim_start *start = &sim->check->starts[i];
        if (start->started_ms < wanted->after_ms)
            return false;
        if (start->node != wanted->died->index)
            return true;
    }
    return false;
}

static void a_successor_starts_within_seconds_of_a_death(void **state)
{
    (void)state;
    uint64_t worst_ms = 0, sum_ms = 0;
    enum { DEATHS = 20 };
    for (uint64_t seed = 1; seed <= DEATHS; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(20) + sim_random(sim, 3000));
        struct sim_node *owner = scenario_owner(sim, "tick");
        assert_non_null(owner);
        struct successor wanted = {.died = owner, .after_ms = sim->now_ms};
        if (seed % 2)
            sim_node_power_cut(owner);
        else
            sim_node_kill(owner);
        uint64_t took_ms = scenario_wait(sim, has_started, &wanted, SECONDS(60));
        worst_ms = MAX_OF(worst_ms, took_ms);
        sum_ms += took_ms;
        sim_run(sim, SECONDS(30));
        scenario_count(scenario_other(sim, owner), "tick",
                       LEDGER_OK); // checks that every due time has an outcome
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_end(sim);
    }
    print_message("first start by the successor: mean %llu ms, worst %llu ms of %d deaths\n",
                  (unsigned long long)(sum_ms / DEATHS), (unsigned long long)worst_ms, DEATHS);
    assert_in_range(worst_ms, 0, 15000);
}

static void a_returning_node_gets_its_job_back(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(20));
    struct sim_node *owner = scenario_owner(sim, "tick");
    assert_non_null(owner);
    sim_node_power_cut(owner);
    sim_run(sim, SECONDS(60));
    struct sim_node *successor = scenario_owner(sim, "tick");
    assert_non_null(successor);
    assert_ptr_not_equal(successor, owner);
    sim_node_switch_on(owner);
    sim_run(sim, SECONDS(60));
    assert_ptr_equal(scenario_owner(sim, "tick"), owner);
    for (size_t i = 0; i < 3; i++)
        scenario_count(sim->nodes[i], "tick", LEDGER_OK);
    assert_int_equal(sim->check->duplicate_count, 0);
    assert_true(scenario_outcomes_equal(sim, "tick"));
    scenario_end(sim);
}

static void drain(struct sim_node *node, bool undo)
{
    const struct control_request request = {.kind = CONTROL_DRAIN, .undo = undo};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    assert_true(answer->is_done);
    assert_int_equal(answer->exit_status, 0);
    sim_answer_free(answer);
}

static void planned_moves_cause_no_misses_or_duplicates(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(7, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(20));
    for (int move = 0; move < 50; move++) {
        struct sim_node *owner = scenario_owner(sim, "tick");
        assert_non_null(owner);
        drain(owner, false);
        sim_run(sim, sim_between(sim, 500, 5000));
        assert_ptr_not_equal(scenario_owner(sim, "tick"), owner);
        drain(owner, true);
        sim_run(sim, sim_between(sim, 500, 12000));
    }
    sim_run(sim, SECONDS(10));
    assert_int_equal(sim->check->duplicate_count, 0);
    assert_int_equal(scenario_starts(sim, "tick"), scenario_due_count(sim->nodes[0], "tick") + 5);
    scenario_all(sim->nodes[0], "tick", LEDGER_OK);
    assert_true(scenario_outcomes_equal(sim, "tick"));
    scenario_end(sim);
}

static void stopped_node_repeats_takeover_before_starting(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(20) + sim_random(sim, 2000));
        struct sim_node *owner = scenario_owner(sim, "tick");
        assert_non_null(owner);
        sim_node_stop(owner);
        sim_run(sim, SECONDS(30));
        sim_node_continue(owner);
        sim_run(sim, SECONDS(60));
        assert_int_equal(sim->check->duplicate_count, 0);
        for (size_t i = 0; i < 3; i++)
            scenario_count(sim->nodes[i], "tick", LEDGER_OK);
        assert_true(scenario_outcomes_equal(sim, "tick"));
        scenario_end(sim);
    }
}

// The node's claims are long past when it wakes up. Only the newest due time is caught up.
static void node_starts_no_stale_claims_after_sleep(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(12, 3, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[1];
    const struct sim_job each = {
        .name = "each", .every_ms = SECONDS(1), .spread = DEFINITION_SPREAD_ALL, .work = {"for=100"}};
    scenario_define(sim->nodes[0], &each);
    sim_run(sim, SECONDS(23) + 500); // between two due times, so that no START is in transit
    int64_t slept_ms = sim_node_wall_ms(node);
    sim_node_stop(node);
    sim_run(sim, SECONDS(30));
    int64_t woke_ms = sim_node_wall_ms(node);
    sim_node_continue(node);
    sim_run(sim, SECONDS(60));
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        assert_false(start->node == 1 && start->due_ms > slept_ms + 1000 && start->due_ms < woke_ms - 5000);
    }
    scenario_end(sim);
}

static void a_node_off_for_an_hour_does_not_run_what_others_ran(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &digest);
    sim_run(sim, MINUTES(2));
    struct sim_node *owner = scenario_owner(sim, "digest");
    assert_non_null(owner);
    sim_node_power_cut(owner);
    sim_run(sim, HOURS(1));
    sim_node_switch_on(owner);
    sim_run(sim, MINUTES(5));
    assert_int_equal(sim->check->duplicate_count, 0);
    for (size_t i = 0; i < 3; i++)
        scenario_count(sim->nodes[i], "digest", LEDGER_OK);
    assert_true(scenario_outcomes_equal(sim, "digest"));
    scenario_end(sim);
}

// A network process restarts too fast to be declared dead. The previous process may have promised the job.
static void owner_asks_a_restarted_peer_again(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:20");
        scenario_define(sim->nodes[0], &digest);
        sim_run(sim, SECONDS(30));
        struct sim_node *owner = scenario_owner(sim, "digest"), *other = scenario_other(sim, owner);
        const uint64_t promised = sim_inspect_job(owner, "main/digest").epoch.number + 5;
        sim_inject_promise(other, "main/digest", promised);
        sim_run(sim, SECONDS(2));
        sim_node_kill_network(other);
        sim_run(sim, SECONDS(20));
        assert_ptr_equal(scenario_owner(sim, "digest"), owner);
        assert_true(sim_inspect_job(owner, "main/digest").epoch.number > promised);
        scenario_end(sim);
    }
}

// The takeover request arrives right after the node restarts, before any peer has compared clocks with it.
static void run_started_by_fast_clock_is_not_repeated(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 0; wait_ms < 2000; wait_ms += 100) {
        struct sim *sim = scenario_begin(1 + wait_ms, 3, "2026-09-22 10:00:20");
        for (size_t i = 0; i < 3; i++)
            sim->nodes[i]->wall_offset_ms = i == 1 ? 900 : -900;
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(30));
        for (int time = 0; time < 10; time++) {
            struct sim_node *owner = scenario_owner(sim, "tick");
            size_t starts = owner->started_count;
            while (owner->started_count == starts)
                sim_run(sim, 1);
            sim_run(sim, wait_ms / 20);
            sim_node_kill_network(owner);
            sim_run(sim, SECONDS(15));
        }
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_end(sim);
    }
}

static void heal_network(struct sim *sim, void *thing, uint64_t number)
{
    (void)thing;
    (void)number;
    sim_net_heal_all(sim);
}

static void change_made_on_leaving_node_survives(void **state)
{
    (void)state;
    const struct control_request leave = {.kind = CONTROL_LEAVE};
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:20");
        scenario_partition(sim, 1, 6);
        scenario_define(sim->nodes[0], &digest);
        sim_after(sim, seed * 400, heal_network, sim, 0);
        sim_answer_free(sim_client_request(sim, sim->nodes[0], &leave));
        sim_run(sim, SECONDS(20));
        assert_false(sim_node_is_up(sim->nodes[0]));
        assert_true(sim_inspect_has_job(sim->nodes[1], "main/digest"));
        scenario_end(sim);
    }
}

static void last_node_keeps_running_jobs(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(9, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &digest);
    sim_run(sim, MINUTES(2));
    sim_node_power_cut(sim->nodes[0]);
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, MINUTES(10));
    assert_ptr_equal(scenario_owner(sim, "digest"), sim->nodes[2]);
    size_t starts = scenario_starts(sim, "digest");
    sim_node_kill(sim->nodes[2]); // it also keeps running after a restart without peers
    sim_node_start(sim->nodes[2]);
    sim_run(sim, MINUTES(10));
    assert_in_range(scenario_starts(sim, "digest"), starts + 19, starts + 21);
    scenario_count(sim->nodes[2], "digest", LEDGER_OK);
    scenario_end(sim);
}

static void node_with_full_disk_runs_jobs_only_when_alone(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(15, 2, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &digest);
    sim_run(sim, MINUTES(2));
    struct sim_node *full = scenario_owner(sim, "digest");
    assert_non_null(full);
    struct sim_node *other = scenario_other(sim, full);
    sim_disk_fill(&full->disk, true);
    sim_run(sim, MINUTES(4));
    assert_ptr_equal(scenario_owner(sim, "digest"), other);
    size_t starts = (size_t)full->started_count;
    sim_run(sim, MINUTES(5));
    assert_int_equal(full->started_count, starts);
    sim_node_power_cut(other);
    sim_run(sim, MINUTES(5));
    assert_ptr_equal(scenario_owner(sim, "digest"), full);
    assert_true(full->started_count > starts + 2); // these runs use the disk's reserve space
    sim_node_switch_on(other);
    sim_run(sim, MINUTES(5));
    assert_ptr_equal(scenario_owner(sim, "digest"), other);
    sim_disk_fill(&full->disk, false);
    sim_run(sim, MINUTES(5));
    assert_ptr_equal(scenario_owner(sim, "digest"), full);
    scenario_count(full, "digest", LEDGER_OK);
    assert_int_equal(sim->check->duplicate_count, 0);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(three_nodes_find_each_other),
        cmocka_unit_test(twenty_nodes_find_each_other),
        cmocka_unit_test(one_of_three_nodes_runs_job_and_all_report_it),
        cmocka_unit_test(a_lossy_network_changes_nothing),
        cmocka_unit_test(per_node_job_runs_on_every_node),
        cmocka_unit_test(a_successor_starts_within_seconds_of_a_death),
        cmocka_unit_test(a_returning_node_gets_its_job_back),
        cmocka_unit_test(planned_moves_cause_no_misses_or_duplicates),
        cmocka_unit_test(stopped_node_repeats_takeover_before_starting),
        cmocka_unit_test(node_starts_no_stale_claims_after_sleep),
        cmocka_unit_test(a_node_off_for_an_hour_does_not_run_what_others_ran),
        cmocka_unit_test(owner_asks_a_restarted_peer_again),
        cmocka_unit_test(run_started_by_fast_clock_is_not_repeated),
        cmocka_unit_test(change_made_on_leaving_node_survives),
        cmocka_unit_test(last_node_keeps_running_jobs),
        cmocka_unit_test(node_with_full_disk_runs_jobs_only_when_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
