// scenario_joins.c - jobs that wait for several upstream jobs: paired by root or by window, across restarts
// and failovers.
#include "node/core/jobs/causes/open_joins.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include <string.h>

static const char *const A[] = {"main/a"}, *const B[] = {"main/b"}, *const BOTH[] = {"main/a", "main/b"};

static const struct definition_trigger AFTER_A = {.kind = DEFINITION_AFTER, .jobs = A, .job_count = 1};
static const struct definition_trigger AFTER_B = {.kind = DEFINITION_AFTER, .jobs = B, .job_count = 1};
static const struct definition_trigger BY_ROOT = {
    .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true};
static const struct definition_trigger BY_DAY = {
    .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true, .expression = "30 2 * * *"};

static struct sim_job daily(const char *name, const char *time)
{
    return (struct sim_job){.name = name, .every_ms = HOURS(24), .anchor_ms = scenario_time(time)};
}

static void define(struct sim *sim, struct sim_job job)
{
    scenario_define(sim->nodes[0], &job);
}

// a is due at 02:30 and b at 06:00, which is further apart than the history that a restart loads.
static struct sim *begin_apart(uint64_t seed, size_t node_count)
{
    struct sim *sim = scenario_begin(seed, node_count, "2026-09-22 02:29:00");
    define(sim, daily("a", "2026-09-22 02:30:00"));
    define(sim, daily("b", "2026-09-22 06:00:00"));
    define(sim, (struct sim_job){.name = "join", .waits = &BY_DAY, .catch_up_within_ms = HOURS(12)});
    return sim;
}

static void restart(struct sim_node *node)
{
    sim_node_power_cut(node);
    sim_run(node->sim, SECONDS(5));
    sim_node_switch_on(node);
    sim_run(node->sim, SECONDS(30));
}

static struct sim_inspect_join wait_of(struct sim *sim)
{
    return sim_inspect_join(scenario_owner(sim, "join"), "main/join");
}

static void run_both_by_hand(struct sim *sim, struct sim_node *node)
{
    scenario_run_now(node, "a");
    scenario_run_now(node, "b");
    sim_run(sim, SECONDS(20));
}

static void uneven_diamond_is_joined_by_root(void **state)
{
    (void)state;
    static const struct definition_trigger ON_EVENT = {.kind = DEFINITION_EVENT, .name = "main/push"};
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 02:29:00");
    define(sim, daily("a", "2026-09-22 02:30:00"));
    define(sim, (struct sim_job){
                    .name = "b", .waits = &AFTER_A, .node = "n2", .parts = {SPREAD_SHARDS, .count = 2}});
    define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT, .node = "n3"});
    scenario_until(sim, "2026-09-22 02:31:00");
    assert_int_equal(scenario_starts(sim, "join"), 1);
    scenario_run_now(sim->nodes[1], "a");
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "join"), 2);
    scenario_run_now(sim->nodes[1], "b"); // has no partner, and opens no wait
    sim_run(sim, SECONDS(20));
    assert_int_equal(wait_of(sim).since_ms, 0);
    define(sim, (struct sim_job){.name = "a", .waits = &ON_EVENT});
    sim_run(sim, SECONDS(5));
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "push", MINUTES(10))),
                     SIM_PUT_ADDED);
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "join"), 3);
    scenario_end(sim);
}

static void jobs_with_different_phases_are_joined_once_per_window(void **state)
{
    (void)state;
    const int64_t first_ms = scenario_time("2026-09-22 10:01:00");
    const struct definition_trigger by_minute = {.kind = DEFINITION_AFTER,
                                                 .jobs = BOTH,
                                                 .job_count = 2,
                                                 .all = true,
                                                 .period_ms = MINUTES(1),
                                                 .anchor_ms = first_ms};
    struct sim *sim = scenario_begin(2, 3, "2026-09-22 10:00:30");
    define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(1), .anchor_ms = first_ms});
    define(sim, (struct sim_job){.name = "b", .every_ms = SECONDS(20), .anchor_ms = first_ms + 7000});
    define(sim, (struct sim_job){.name = "join", .waits = &by_minute});
    scenario_until(sim, "2026-09-22 10:10:55");
    assert_int_equal(scenario_starts(sim, "join"), 10);
    scenario_end(sim);
}

static void backfill_of_a_failed_job_completes_the_window(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 1, "2026-09-22 02:29:00");
    struct sim_job b = daily("b", "2026-09-22 02:31:00");
    b.work[0] = "exit=1";
    define(sim, daily("a", "2026-09-22 02:30:00"));
    define(sim, b);
    define(sim, (struct sim_job){.name = "join", .waits = &BY_DAY});
    scenario_until(sim, "2026-09-22 02:35:00");
    const struct sim_inspect_join wait = wait_of(sim);
    assert_string_equal(wait.upstream, "main/b");
    assert_in_range(wait.since_ms - scenario_time("2026-09-22 02:30:00"), 0, SECONDS(5));
    assert_int_equal(wait.due_ms, scenario_time("2026-09-23 02:30:00"));
    define(sim, daily("b", "2026-09-22 02:31:00"));
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_backfill(sim, "b", b.anchor_ms, b.anchor_ms)),
                     SIM_PUT_ADDED);
    sim_run(sim, SECONDS(10));
    run_both_by_hand(sim, sim->nodes[0]);
    assert_int_equal(scenario_starts(sim, "join"), 1);
    assert_int_equal(wait_of(sim).since_ms, 0);
    scenario_delete(sim->nodes[0], "b");
    assert_true(wait_of(sim).is_missing);
    scenario_end(sim);
}

static void join_survives_restarts_and_fires_once(void **state)
{
    (void)state;
    struct sim *sim = begin_apart(4, 1);
    // Fills the history that a restart loads in any case
    define(sim, (struct sim_job){.name = "busy", .every_ms = SECONDS(20)});
    define(sim, (struct sim_job){.name = "follower", .waits = &AFTER_B, .catch_up_within_ms = HOURS(12)});
    scenario_until(sim, "2026-09-22 05:30:00");
    restart(sim->nodes[0]);
    assert_string_equal(wait_of(sim).upstream, "main/b");
    scenario_until(sim, "2026-09-22 09:00:00");
    assert_int_equal(scenario_starts(sim, "join"), 1);
    restart(sim->nodes[0]);
    assert_int_equal(scenario_starts(sim, "follower"), 1);
    run_both_by_hand(sim, sim->nodes[0]);
    assert_int_equal(scenario_starts(sim, "join"), 1);
    scenario_end(sim);
}

static void new_owner_gets_the_results_of_an_open_join(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 8, "2026-09-22 02:29:00");
    struct sim_job a = daily("a", "2026-09-22 02:30:00");
    a.node = "n1";
    define(sim, a);
    define(sim, daily("b", "2026-09-22 02:36:00"));
    scenario_until(sim, "2026-09-22 02:32:00");
    define(sim, (struct sim_job){.name = "join", .waits = &BY_DAY, .prefer = "n2"});
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(sim->nodes[1]);
    scenario_until(sim, "2026-09-22 02:37:00");
    assert_int_equal(scenario_starts(sim, "join"), 1);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(2));
    run_both_by_hand(sim, sim->nodes[1]);
    assert_int_equal(scenario_starts(sim, "join"), 1);
    scenario_end(sim);
}

static void join_on_a_node_without_the_upstream_history_gets_it(void **state)
{
    (void)state;
    static const char *const NAMES[] = {"n1", "n2", "n3", "n4", "n5"};
    struct sim *sim = scenario_begin(7, COUNT_OF(NAMES), "2026-09-22 02:29:00");
    size_t other = 0;
    define(sim, daily("a", "2026-09-22 02:30:00"));
    define(sim, daily("b", "2026-09-22 02:33:00"));
    scenario_until(sim, "2026-09-22 02:32:00");
    const struct sim_inspect_rank rank = sim_inspect_replicas(sim->nodes[0], "main/a");
    while (sim_inspect_rank_has(rank, sim->nodes[other]))
        other++;
    define(sim, (struct sim_job){.name = "join", .waits = &BY_DAY, .node = NAMES[other]});
    scenario_until(sim, "2026-09-22 02:34:00");
    assert_int_equal(scenario_starts(sim, "join"), 1);
    scenario_end(sim);
}

static void window_that_was_complete_before_the_join_needs_new_runs(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 1, "2026-09-22 02:29:00");
    define(sim, daily("a", "2026-09-22 02:30:00"));
    define(sim, daily("b", "2026-09-22 02:31:00"));
    scenario_until(sim, "2026-09-22 02:35:00");
    define(sim, (struct sim_job){.name = "join", .waits = &BY_DAY});
    scenario_run_now(sim->nodes[0], "a");
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "join"), 0);
    run_both_by_hand(sim, sim->nodes[0]);
    assert_int_equal(scenario_starts(sim, "join"), 1);
    scenario_end(sim);
}

static void count_missed(const struct control_reply *reply, void *count)
{
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_MISSED)
        *(size_t *)count += (size_t)reply->is.run.count;
}

static size_t missed_count(struct sim_node *node)
{
    size_t count = 0;
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/join", .limit = 500},
                     count_missed, &count);
    return count;
}

static void keys_beyond_the_limit_are_recorded_as_missed(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        const bool restarts = i % 2;
        const enum definition_spread spread = i / 2 ? DEFINITION_SPREAD_ALL : DEFINITION_SPREAD_ONE;
        struct sim *sim = scenario_begin(8, 1, "2026-09-22 10:00:30");
        define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(2), .spread = spread});
        define(sim, (struct sim_job){.name = "b", .waits = &AFTER_A, .work = {"exit=1"}, .spread = spread});
        define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT, .spread = spread});
        sim_inject_store_limit(sim->nodes[0], 1024); // no room beyond JOINS_OPEN_MIN
        sim_run(sim, MINUTES(2 * JOINS_OPEN_MIN));
        assert_int_equal(missed_count(sim->nodes[0]), 0);
        if (restarts)
            restart(sim->nodes[0]);
        sim_inject_store_limit(sim->nodes[0], 1024);
        sim_run(sim, MINUTES(20));
        assert_int_equal(missed_count(sim->nodes[0]), scenario_starts(sim, "a") - JOINS_OPEN_MIN);
        scenario_end(sim);
    }
}

static void stay_off_for_a_month(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, HOURS(31 * 24));
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(20));
    for (size_t i = 0; i < sim->node_count; i++) // it would take this clock days to catch up
        sim_inject_aging(sim->nodes[i]);
}

static void key_older_than_the_history_is_recorded_as_missed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 1, "2026-09-22 10:00:30");
    struct sim_job b = {.name = "b", .waits = &AFTER_A, .work = {"exit=1"}};
    define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(2)});
    define(sim, b);
    define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT});
    sim_run(sim, MINUTES(16));
    const size_t open_count = scenario_starts(sim, "a");
    b.work[0] = NULL;
    define(sim, b);
    for (size_t restarts = 0; restarts < 3; restarts++) {
        sim_run(sim, restarts == 1 ? HOURS(3) : MINUTES(1));
        restart(sim->nodes[0]);
        sim_run(sim, MINUTES(11));
        assert_int_equal(missed_count(sim->nodes[0]), 0);
    }
    stay_off_for_a_month(sim);
    sim_run(sim, MINUTES(15));
    assert_int_equal(missed_count(sim->nodes[0]), open_count);
    scenario_end(sim);
}

static void find_join(const struct control_reply *reply, void *is_found)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        *(bool *)is_found |= strcmp(reply->is.status.findings[i].subject, "main/join") == 0;
}

static void count_missed_tasks(const struct control_reply *reply, void *count)
{
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.is_task)
        count_missed(reply, count);
}

// The other node's runs of the same keys are on the disk of the node that restarts.
static void per_node_key_older_than_the_history_is_recorded_as_missed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 2, "2026-09-22 10:00:30");
    struct sim_job b = {
        .name = "b", .waits = &AFTER_A, .work = {"failing-node=2"}, .spread = DEFINITION_SPREAD_ALL};
    size_t count = 0;
    bool is_in_status = false;
    define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(2), .spread = DEFINITION_SPREAD_ALL});
    define(sim, b);
    define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT, .spread = DEFINITION_SPREAD_ALL});
    sim_run(sim, MINUTES(16));
    const size_t open_count = scenario_starts(sim, "a") / 2;
    b.work[0] = NULL;
    define(sim, b);
    sim_run(sim, MINUTES(6));
    stay_off_for_a_month(sim);
    sim_run(sim, SECONDS(40));
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/join", .limit = 500},
                     count_missed_tasks, &count);
    assert_int_equal(count, open_count);
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     find_join, &is_in_status);
    assert_true(is_in_status);
    scenario_end(sim);
}

// `b` fails while 700 windows open, and is then backfilled. By then `a` has hardly any history left.
static void every_open_key_completes_after_a_restart(void **state)
{
    (void)state;
    const int64_t first_ms = scenario_time("2026-09-22 10:01:00"), step_ms = SECONDS(20), count = 700;
    const struct definition_trigger by_step = {.kind = DEFINITION_AFTER,
                                               .jobs = BOTH,
                                               .job_count = 2,
                                               .all = true,
                                               .period_ms = SECONDS(20),
                                               .anchor_ms = first_ms};
    struct sim *sim = scenario_begin(11, 1, "2026-09-22 10:00:50");
    struct sim_job b = {.name = "b", .every_ms = SECONDS(20), .work = {"exit=1"}};
    define(sim, (struct sim_job){.name = "a", .every_ms = SECONDS(20), .keep_runs = 8});
    define(sim, b);
    define(sim, (struct sim_job){.name = "join", .waits = &by_step, .work = {"for=10"}});
    sim_run(sim, (uint64_t)(count * step_ms));
    define(sim, (struct sim_job){.name = "a", .every_ms = HOURS(24), .keep_runs = 8});
    restart(sim->nodes[0]);
    b.work[0] = "for=10";
    define(sim, b);
    for (int64_t i = 0; i < count; i += 100) {
        assert_int_equal(
            sim_client_put(sim, sim->nodes[0],
                           sim_job_backfill(sim, "b", first_ms + i * step_ms, first_ms + (i + 99) * step_ms)),
            SIM_PUT_ADDED);
        sim_run(sim, MINUTES(1));
    }
    assert_int_equal(scenario_starts(sim, "join"), count);
    assert_int_equal(missed_count(sim->nodes[0]), 0);
    sim_run(sim, MINUTES(2));
    assert_in_range(sim_inspect_count(sim->nodes[0], SIM_COUNT_OPEN_JOINS), 0, 40);
    scenario_end(sim);
}

// The results of a key leave memory one by one, and after the join's run for it.
static void completed_keys_are_never_recorded_as_missed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(9, 1, "2026-09-22 10:00:30");
    define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(10)});
    define(sim, (struct sim_job){.name = "b", .waits = &AFTER_A, .work = {"for=500000"}});
    define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT});
    sim_run(sim, HOURS(38));
    restart(sim->nodes[0]);
    sim_run(sim, HOURS(2));
    assert_int_equal(missed_count(sim->nodes[0]), 0);
    scenario_end(sim);
}

static void later_owner_gets_all_open_keys(void **state)
{
    (void)state;
    static const char *const NAMES[] = {"n1", "n2", "n3", "n4", "n5"};
    const int64_t first_ms = scenario_time("2026-09-22 10:01:00");
    const struct definition_trigger by_minute = {.kind = DEFINITION_AFTER,
                                                 .jobs = BOTH,
                                                 .job_count = 2,
                                                 .all = true,
                                                 .period_ms = MINUTES(1),
                                                 .anchor_ms = first_ms};
    struct sim *sim = scenario_begin(7, COUNT_OF(NAMES), "2026-09-22 10:00:30");
    struct sim_job b = {.name = "b", .every_ms = MINUTES(1), .work = {"exit=1"}};
    struct sim_job join = {.name = "join", .waits = &by_minute};
    size_t other = 0;
    define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(1)});
    define(sim, b);
    sim_run(sim, SECONDS(5));
    const struct sim_inspect_rank rank = sim_inspect_replicas(sim->nodes[0], "main/a");
    while (sim_inspect_rank_has(rank, sim->nodes[other]))
        other++;
    join.node = scenario_owner(sim, "a")->identity->name;
    define(sim, join);
    scenario_until(sim, "2026-09-22 10:10:10");
    join.node = NAMES[other];
    define(sim, join);
    b.work[0] = NULL;
    define(sim, b);
    sim_run(sim, MINUTES(1));
    const size_t before = scenario_starts(sim, "join");
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_backfill(sim, "b", first_ms, first_ms)),
                     SIM_PUT_ADDED);
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "join"), before + 1);
    scenario_end(sim);
}

// n3 reruns its task of `a` after a restart, when its disk already holds the other nodes' tasks of the join.
static void per_node_join_fires_on_a_node_that_is_late(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 3, "2026-09-22 02:29:00");
    struct sim_job a = daily("a", "2026-09-22 02:30:00");
    a.spread = DEFINITION_SPREAD_ALL;
    a.work[0] = "for=60000";
    define(sim, a);
    define(sim, daily("b", "2026-09-22 02:30:00"));
    define(sim, (struct sim_job){.name = "join", .waits = &BY_DAY, .spread = DEFINITION_SPREAD_ALL});
    scenario_until(sim, "2026-09-22 02:30:20");
    restart(sim->nodes[2]);
    scenario_until(sim, "2026-09-22 02:31:10");
    assert_int_equal(scenario_starts(sim, "join"), 2);
    restart(sim->nodes[2]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "join"), 3);
    scenario_end(sim);
}

static void edit_that_ends_a_join_records_its_open_keys(void **state)
{
    (void)state;
    for (size_t variant = 0; variant < 3; variant++) {
        struct sim *sim = scenario_begin(12, 3, "2026-09-22 10:00:30");
        struct sim_job join = {.name = "join", .waits = &BY_ROOT, .node = "n3"};
        join.spread = variant == 2 ? DEFINITION_SPREAD_ALL : DEFINITION_SPREAD_ONE;
        define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(2)});
        define(sim, (struct sim_job){.name = "b", .waits = &AFTER_A, .work = {"exit=1"}});
        define(sim, join);
        scenario_until(sim, "2026-09-22 10:06:10");
        join.waits = variant ? &AFTER_B : &BY_DAY;
        define(sim, join);
        sim_run(sim, MINUTES(15));
        assert_int_equal(missed_count(sim->nodes[0]), 3);
        scenario_end(sim);
    }
}

// Of the five keys, the third is too young to be saved at the crash, and two open during the quarantine.
static void edit_of_a_quarantined_join_records_its_open_keys(void **state)
{
    (void)state;
    static const struct definition_trigger BY_MINUTE = {
        .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true, .expression = "* * * * *"};
    for (size_t variant = 0; variant < 4; variant++) {
        const size_t node_count = variant % 2 ? 3 : 1;
        const bool keeps_join = variant == 3;
        struct sim *sim = scenario_begin(12, node_count, "2026-09-22 10:00:30");
        define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(2)});
        define(sim, (struct sim_job){.name = "b", .waits = &AFTER_A, .work = {"exit=1"}});
        define(sim, (struct sim_job){.name = "join", .waits = variant == 2 ? &BY_MINUTE : &BY_ROOT});
        scenario_until(sim, "2026-09-22 10:06:20");
        for (size_t i = 0; i < node_count; i++)
            sim_inject_crashes(sim->nodes[i], "main/join", 2);
        scenario_until(sim, "2026-09-22 10:10:20");
        assert_true(sim_inspect_job(sim->nodes[0], "main/join").is_quarantined);
        if (keeps_join) {
            define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT, .work = {"for=10"}});
            sim_run(sim, SECONDS(30));
            assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_OPEN_JOINS), 5);
        }
        define(sim, (struct sim_job){.name = "join", .waits = &AFTER_B});
        sim_run(sim, MINUTES(5));
        assert_int_equal(missed_count(sim->nodes[0]), 5);
        scenario_end(sim);
    }
}

static void count_cancelled(const struct control_reply *reply, void *count)
{
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_CANCELLED)
        *(size_t *)count += (size_t)reply->is.run.count;
}

// The key is a few seconds old when all nodes lose what they have in memory.
static void edit_near_a_restart_records_a_new_key(void **state)
{
    (void)state;
    for (size_t variant = 0; variant < 4; variant++) {
        const bool deletes = variant % 2, restarts_first = variant / 2;
        struct sim *sim = scenario_begin(15, 3, "2026-09-22 02:29:00");
        size_t count = 0;
        define(sim, daily("a", "2026-09-22 02:30:00"));
        define(sim, (struct sim_job){.name = "b", .waits = &AFTER_A, .work = {"exit=1"}});
        define(sim, (struct sim_job){.name = "join", .waits = variant % 3 ? &BY_ROOT : &BY_DAY});
        scenario_until(sim, "2026-09-22 02:30:06");
        for (size_t step = 0; step < 2; step++) {
            if (step != restarts_first) {
                for (size_t i = 0; i < 3; i++) {
                    sim_node_power_cut(sim->nodes[i]);
                    sim_node_switch_on(sim->nodes[i]);
                    sim_run(sim, SECONDS(3));
                }
            } else if (deletes) {
                scenario_delete(sim->nodes[0], "join");
            } else {
                define(sim, (struct sim_job){.name = "join", .waits = &AFTER_B});
            }
            sim_run(sim, SECONDS(1));
        }
        sim_run(sim, MINUTES(3));
        scenario_request(sim->nodes[0],
                         &(struct control_request){.kind = CONTROL_RUNS, .job = "main/join", .limit = 500},
                         deletes ? count_cancelled : count_missed, &count);
        assert_int_equal(count, 1);
        scenario_end(sim);
    }
}

// The window began before the jobs existed, and a manual run opened it, so it never becomes overdue.
static void edit_records_a_window_that_a_manual_run_opened(void **state)
{
    (void)state;
    for (size_t restarts = 0; restarts < 2; restarts++) {
        struct sim *sim = scenario_begin(16, 3, "2026-09-22 10:00:30");
        define(sim, daily("a", "2026-09-22 02:30:00"));
        define(sim, daily("b", "2026-09-22 02:45:00"));
        define(sim, (struct sim_job){.name = "join", .waits = &BY_DAY, .node = "n2"});
        sim_run(sim, SECONDS(10));
        scenario_run_now(sim->nodes[0], "a");
        sim_run(sim, SECONDS(6));
        for (size_t i = 0; restarts && i < 3; i++)
            restart(sim->nodes[i]);
        sim_run(sim, restarts * MINUTES(12));
        assert_int_equal(wait_of(sim).since_ms, 0);
        assert_int_equal(missed_count(sim->nodes[0]), 0);
        define(sim, (struct sim_job){.name = "join", .waits = &AFTER_B, .node = "n2"});
        sim_run(sim, MINUTES(3));
        assert_int_equal(missed_count(sim->nodes[0]), 1);
        scenario_end(sim);
    }
}

static void new_schedule_with_the_same_join_keeps_its_keys_open(void **state)
{
    (void)state;
    for (size_t restarts = 0; restarts < 2; restarts++) {
        struct sim *sim = scenario_begin(13, 1, "2026-09-22 10:00:30");
        define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(2)});
        define(sim, (struct sim_job){.name = "b", .waits = &AFTER_A, .work = {"exit=1"}});
        define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT});
        scenario_until(sim, "2026-09-22 10:06:10");
        const int64_t since_ms = wait_of(sim).since_ms;
        define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT, .not_before_ms = since_ms});
        sim_run(sim, MINUTES(3));
        if (restarts)
            restart(sim->nodes[0]);
        assert_int_equal(wait_of(sim).since_ms, since_ms);
        assert_int_equal(missed_count(sim->nodes[0]), 0);
        sim_inject_store_limit(sim->nodes[0], 1024); // no room beyond JOINS_OPEN_MIN
        sim_run(sim, MINUTES(2 * JOINS_OPEN_MIN + 10));
        assert_int_equal(missed_count(sim->nodes[0]), scenario_starts(sim, "a") - JOINS_OPEN_MIN);
        scenario_end(sim);
    }
}

static bool is_waiting(struct sim_node *node)
{
    return sim_inspect_join(node, "main/join").is_waiting;
}

// `b` fails on n2 only. In the second variant `a` runs on one node, so all nodes get its result for n2's
// boot.
static void per_node_join_after_a_boot_waits_only_on_that_node(void **state)
{
    (void)state;
    static const char *const BOOT[] = {"main/boot"};
    static const struct definition_trigger ON_BOOT = {.kind = DEFINITION_BOOT};
    static const struct definition_trigger AFTER_BOOT = {
        .kind = DEFINITION_AFTER, .jobs = BOOT, .job_count = 1};
    for (size_t variant = 0; variant < 2; variant++) {
        struct sim *sim = scenario_begin(14, 2, "2026-09-22 10:00:30");
        const enum definition_spread all = DEFINITION_SPREAD_ALL;
        bool is_in_status = false;
        define(sim, (struct sim_job){.name = "boot", .waits = &ON_BOOT, .spread = all});
        sim_run(sim, MINUTES(1));
        define(sim, (struct sim_job){
                        .name = "a", .waits = &AFTER_BOOT, .spread = variant ? DEFINITION_SPREAD_ONE : all});
        define(sim, (struct sim_job){
                        .name = "b", .waits = &AFTER_BOOT, .work = {"failing-node=2"}, .spread = all});
        define(sim, (struct sim_job){
                        .name = "join", .waits = &BY_ROOT, .spread = all, .expect_within_ms = MINUTES(5)});
        sim_run(sim, MINUTES(1));
        restart(sim->nodes[1]);
        sim_run(sim, MINUTES(15));
        assert_false(is_waiting(sim->nodes[0]));
        assert_true(is_waiting(sim->nodes[1]));
        scenario_request(sim->nodes[0],
                         &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""}, find_join,
                         &is_in_status);
        assert_true(is_in_status);
        scenario_end(sim);
    }
}

static void per_node_join_after_a_boot_waits_before_its_own_task_ends(void **state)
{
    (void)state;
    static const char *const BOOT[] = {"main/boot"};
    static const struct definition_trigger ON_BOOT = {.kind = DEFINITION_BOOT};
    static const struct definition_trigger AFTER_BOOT = {
        .kind = DEFINITION_AFTER, .jobs = BOOT, .job_count = 1};
    struct sim *sim = scenario_begin(21, 2, "2026-09-22 10:00:30");
    const enum definition_spread all = DEFINITION_SPREAD_ALL;
    define(sim, (struct sim_job){.name = "boot", .waits = &ON_BOOT, .spread = all});
    sim_run(sim, MINUTES(1));
    define(sim, (struct sim_job){.name = "a", .waits = &AFTER_BOOT});
    define(sim, (struct sim_job){.name = "b", .waits = &AFTER_BOOT, .work = {"for=1800000"}, .spread = all});
    define(sim, (struct sim_job){
                    .name = "join", .waits = &BY_ROOT, .spread = all, .expect_within_ms = MINUTES(5)});
    sim_run(sim, MINUTES(1));
    restart(sim->nodes[1]);
    sim_run(sim, MINUTES(15));
    assert_false(is_waiting(sim->nodes[0]));
    assert_true(is_waiting(sim->nodes[1]));
    bool is_in_status = false;
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     find_join, &is_in_status);
    assert_true(is_in_status);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(uneven_diamond_is_joined_by_root),
        cmocka_unit_test(jobs_with_different_phases_are_joined_once_per_window),
        cmocka_unit_test(backfill_of_a_failed_job_completes_the_window),
        cmocka_unit_test(join_survives_restarts_and_fires_once),
        cmocka_unit_test(new_owner_gets_the_results_of_an_open_join),
        cmocka_unit_test(join_on_a_node_without_the_upstream_history_gets_it),
        cmocka_unit_test(window_that_was_complete_before_the_join_needs_new_runs),
        cmocka_unit_test(keys_beyond_the_limit_are_recorded_as_missed),
        cmocka_unit_test(key_older_than_the_history_is_recorded_as_missed),
        cmocka_unit_test(per_node_key_older_than_the_history_is_recorded_as_missed),
        cmocka_unit_test(every_open_key_completes_after_a_restart),
        cmocka_unit_test(completed_keys_are_never_recorded_as_missed),
        cmocka_unit_test(later_owner_gets_all_open_keys),
        cmocka_unit_test(per_node_join_fires_on_a_node_that_is_late),
        cmocka_unit_test(edit_that_ends_a_join_records_its_open_keys),
        cmocka_unit_test(edit_of_a_quarantined_join_records_its_open_keys),
        cmocka_unit_test(edit_near_a_restart_records_a_new_key),
        cmocka_unit_test(edit_records_a_window_that_a_manual_run_opened),
        cmocka_unit_test(new_schedule_with_the_same_join_keeps_its_keys_open),
        cmocka_unit_test(per_node_join_after_a_boot_waits_only_on_that_node),
        cmocka_unit_test(per_node_join_after_a_boot_waits_before_its_own_task_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
