// scenario_maintenance.c - routine work on a healthy fleet leaves no occurrence open or unknown (rule 13).
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "node/core/fleet/membership/contact_history.h"
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"

#define START "2026-09-22 10:00:00"

static const char *const UPSTREAM[] = {"main/plain"};
static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 1};
static const struct definition_trigger ON_DEPLOY = {.kind = DEFINITION_EVENT, .name = "main/deploy"};

static const struct sim_job JOBS[] = {
    {.name = "plain", .every_ms = MINUTES(2)},
    {.name = "often", .every_ms = SECONDS(10)},
    {.name = "long", .every_ms = MINUTES(3), .work = {"for=100000"}},
    {.name = "shards", .every_ms = MINUTES(2), .parts = {.kind = SPREAD_SHARDS, .count = 3}},
    {.name = "each", .every_ms = MINUTES(2), .spread = DEFINITION_SPREAD_ALL},
    {.name = "retried",
     .every_ms = MINUTES(2),
     .work = {"exit=1"},
     .retry_times = 2,
     .retry_delay_ms = 30000},
    {.name = "poll", .every_ms = MINUTES(1), .from_end = true},
    {.name = "daily", .every_ms = HOURS(24)},
    {.name = "deploy", .waits = &ON_DEPLOY},
    {.name = "upload", .waits = &AFTER},
};

static void request_work(struct sim *sim)
{
    struct sim_node *node = sim->nodes[0];
    assert_int_equal(sim_client_put(sim, node, sim_job_emit(sim, "deploy", HOURS(1))), SIM_PUT_ADDED);
    scenario_run_now(node, "daily");
}

static void expect_known(const struct control_reply *reply, void *context)
{
    (void)context;
    if (reply->kind != CONTROL_REPLY_RUN)
        return;
    const enum reason_code code = reason_code(reply->is.run.reason);
    assert_false(code == REASON_OUTCOME_UNKNOWN || code == REASON_MAY_HAVE_RUN ||
                 code == REASON_EARLIER_RUNS_UNKNOWN);
}

// Checks after a minute that no node has anything open, and that no owner's horizon lies after `limit_ms`.
static void expect_nothing_open(struct sim *sim, int64_t limit_ms)
{
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < sim->node_count; i++) {
        if (!sim_inspect_has_process(sim->nodes[i]))
            continue;
        assert_false(sim_inspect_has_doubts(sim->nodes[i]));
        assert_true(sim_inspect_horizon_ms(sim->nodes[i]) <= limit_ms);
    }
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_RUNS, .job = "", .limit = 1000},
                     expect_known, NULL);
}

static void restart(struct sim_node *node, uint64_t pause_ms)
{
    sim_node_shut_down(node);
    sim_run(node->sim, SECONDS(3));
    sim_node_switch_on(node);
    sim_run(node->sim, pause_ms);
}

static void restart_in_turn(struct sim *sim, uint64_t pause_ms)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i]->is_on)
            restart(sim->nodes[i], pause_ms);
}

static void for_each_job(struct sim *sim, void (*act)(struct sim_node *node, const char *name))
{
    for (size_t i = 0; i < COUNT_OF(JOBS); i++)
        act(sim->nodes[0], JOBS[i].name);
}

static void pause_job(struct sim_node *node, const char *name)
{
    (void)scenario_pause(node, name);
}

static void define_all(struct sim *sim, uint64_t longer_ms)
{
    for (size_t i = 0; i < COUNT_OF(JOBS); i++) {
        struct sim_job job = JOBS[i];
        job.every_ms += job.every_ms ? longer_ms : 0;
        scenario_define(sim->nodes[0], &job);
    }
}

// Restarts the fleet four times, with `pause_ms` between nodes. Unless `off_ms` is 0, the last node was
// switched off that long before.
static void maintain(uint64_t seed, size_t node_count, uint64_t off_ms, uint64_t pause_ms)
{
    struct sim *sim = scenario_begin(seed, node_count, START);
    define_all(sim, 0);
    sim_run(sim, MINUTES(3));
    request_work(sim);
    sim_run(sim, SECONDS(10 + seed * 7));
    // A restart forgets when a node went offline, unless that is CONTACT_STORE_MS ago
    const int64_t limit_ms = off_ms && off_ms < CONTACT_STORE_MS ? INT64_MAX : sim_wall_ms(sim) + 10000;
    if (off_ms)
        sim_node_shut_down(sim->nodes[node_count - 1]);
    sim_run(sim, off_ms);
    request_work(sim);
    sim_run(sim, SECONDS(5));
    restart_in_turn(sim, pause_ms);
    request_work(sim);
    expect_nothing_open(sim, limit_ms);

    for_each_job(sim, pause_job);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "deploy", HOURS(1))),
                     SIM_PUT_ADDED);
    sim_run(sim, MINUTES(1));
    restart_in_turn(sim, pause_ms);
    for_each_job(sim, scenario_resume);
    expect_nothing_open(sim, limit_ms);

    define_all(sim, SECONDS(1));
    restart_in_turn(sim, pause_ms);
    expect_nothing_open(sim, limit_ms);

    for_each_job(sim, scenario_delete);
    define_all(sim, 0);
    restart_in_turn(sim, pause_ms);
    expect_nothing_open(sim, limit_ms);

    if (off_ms)
        sim_node_switch_on(sim->nodes[node_count - 1]);
    sim_run(sim, MINUTES(1));
    expect_nothing_open(sim, limit_ms);
    scenario_end(sim);
}

static void maintain_fleets(uint64_t off_ms)
{
    for (size_t count = 2; count <= 5; count++)
        for (uint64_t pause_s = 5; pause_s <= 40; pause_s *= 8)
            maintain(count + 2, count, off_ms, SECONDS(pause_s));
}

static void complete_fleet_leaves_nothing_open(void **state)
{
    (void)state;
    maintain_fleets(0);
}

static void node_that_just_went_offline_leaves_nothing_open(void **state)
{
    (void)state;
    maintain_fleets(MINUTES(1));
}

static void node_that_is_long_offline_leaves_nothing_open(void **state)
{
    (void)state;
    maintain_fleets(MINUTES(15));
}

// After both restarts, no node remembers that the third was already offline when the run was claimed.
static void run_stopped_by_a_restart_starts_again(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 3, START);
    sim_node_shut_down(sim->nodes[2]);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "long",
                                                     .every_ms = HOURS(24),
                                                     .anchor_ms = sim_wall_ms(sim) + 60000,
                                                     .work = {"for=600000"}});
    sim_run(sim, MINUTES(2));
    struct sim_node *owner = scenario_owner(sim, "long");
    restart(scenario_other(sim, owner), SECONDS(40));
    restart(owner, SECONDS(40));
    assert_int_equal(scenario_starts(sim, "long"), 2);
    scenario_end(sim);
}

static void resume_right_after_a_restart_keeps_due_times_skipped(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 24; seed++) {
        struct sim *sim = scenario_begin(seed + 1, 1 + seed % 3, START);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "often", .every_ms = SECONDS(10)});
        sim_run(sim, SECONDS(45));
        struct sim_node *owner = scenario_owner(sim, "often");
        pause_job(owner, "often");
        const size_t passed = (size_t)(sim_wall_ms(sim) - scenario_time(START)) / 10000;
        sim_run(sim, MINUTES(3));
        if (seed % 2)
            sim_node_power_cut(owner);
        else
            sim_node_shut_down(owner);
        sim_run(sim, SECONDS(2));
        sim_node_switch_on(owner);
        while (!sim_inspect_is_ready(owner))
            sim_run(sim, 10);
        sim_run(sim, seed / 6 * 300);
        const size_t paused = (size_t)(sim_wall_ms(sim) - scenario_time(START)) / 10000 - passed;
        scenario_resume(owner, "often");
        sim_run(sim, SECONDS(65));
        assert_int_equal(scenario_count(owner, "often", LEDGER_MISSED), 0);
        assert_int_equal(scenario_count(owner, "often", LEDGER_SKIPPED), paused);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(complete_fleet_leaves_nothing_open),
        cmocka_unit_test(node_that_just_went_offline_leaves_nothing_open),
        cmocka_unit_test(node_that_is_long_offline_leaves_nothing_open),
        cmocka_unit_test(run_stopped_by_a_restart_starts_again),
        cmocka_unit_test(resume_right_after_a_restart_keeps_due_times_skipped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
