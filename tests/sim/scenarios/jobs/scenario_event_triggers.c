// scenario_event_triggers.c - event-triggered jobs: boot, custom events and membership changes.
#include "crdt/event_set.h"
#include "proto/base/arena.h"
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_report.h"

#include <string.h>

// --- boot ---

static const struct definition_trigger ON_BOOT = {.kind = DEFINITION_BOOT};
static const struct definition_trigger LATER_ON_BOOT = {.kind = DEFINITION_BOOT, .delay_ms = 60000};

static void a_boot_job_runs_once_per_boot_on_each_node(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(11, 3, "2026-09-22 10:00:20");
    const struct sim_job job = {
        .name = "hello", .waits = &ON_BOOT, .spread = DEFINITION_SPREAD_ALL, .work = {"for=1000"}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "hello"), 0); // a job added after the boot waits for the next boot
    sim_node_kill_network(sim->nodes[1]);
    sim_node_kill(sim->nodes[2]);
    sim_run(sim, SECONDS(20));
    sim_node_start(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "hello"), 0); // restarting the agent is not a boot
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, SECONDS(20));
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "hello"), 1);
    assert_int_equal(sim_check_last_start(sim, "hello")->node, 1);
    for (int restart = 0; restart < 3; restart++) {
        sim_node_kill_network(sim->nodes[1]);
        sim_run(sim, MINUTES(1));
        sim_node_kill(sim->nodes[1]);
        sim_run(sim, SECONDS(5));
        sim_node_start(sim->nodes[1]);
        sim_run(sim, MINUTES(15));
    }
    assert_int_equal(scenario_starts(sim, "hello"), 1);
    scenario_end(sim);
}

static void a_boot_job_waits_for_its_delay_whatever_the_clock_does(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(12, 2, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[1];
    const struct sim_job job = {.name = "late", .waits = &LATER_ON_BOOT, .node = "n2"};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(10));
    sim_node_power_cut(node);
    sim_run(sim, SECONDS(10));
    sim_node_switch_on(node);
    sim_run(sim, SECONDS(20));
    sim_node_step_clock(node, HOURS(7));
    sim_run(sim, SECONDS(30));
    assert_int_equal(scenario_starts(sim, "late"), 0);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "late"), 1);
    scenario_end(sim);
}

static void boot_job_is_reported_as_due_after_boot(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(13, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "late", .waits = &LATER_ON_BOOT, .node = "n1", .work = {"for=1000"}};
    scenario_define(node, &job);
    sim_run(sim, SECONDS(10));
    sim_node_power_cut(node);
    sim_run(sim, SECONDS(10));
    sim_node_switch_on(node);
    int64_t due_ms = sim_wall_ms(sim) - (int64_t)(sim_node_boottime_ns(node) / 1000000) + 60000;
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "late"), 1);
    const struct control_request request = {.kind = CONTROL_RUNS, .job = "main/late", .run = "", .limit = 9};
    struct sim_answer *answer = sim_client_request(sim, node, &request);
    struct arena arena = {0};
    struct control_reply reply;
    sim_answer_get(answer, 0, &arena, &reply);
    assert_in_range(reply.is.run.due_ms, due_ms - 500, due_ms + 500);
    assert_true(reply.is.run.due_ms % 1000 == 0 && reply.is.run.started_ms >= reply.is.run.due_ms - 500);
    arena_deinit(&arena);
    sim_answer_free(answer);
    scenario_end(sim);
}

static void boot_job_starts_despite_kill_before_start(void **state)
{
    (void)state;
    for (uint64_t seed = 20; seed < 30; seed++) {
        struct sim *sim = scenario_begin(seed, 1, "2026-09-22 10:00:20");
        struct sim_node *node = sim->nodes[0];
        const struct sim_job job = {
            .name = "hello", .waits = &ON_BOOT, .spread = DEFINITION_SPREAD_ALL, .work = {"for=1000"}};
        scenario_define(node, &job);
        sim_node_power_cut(node);
        sim_run(sim, SECONDS(5));
        sim_node_switch_on(node);
        sim_run(sim, sim_between(sim, 1, 300));
        sim_node_kill_network(node);
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "hello"), 1);
        scenario_end(sim);
    }
}

// --- events ---

static const struct definition_trigger ON_DEPLOY = {.kind = DEFINITION_EVENT, .name = "main/deploy*"};

static void emit(struct sim_node *node, const char *event)
{
    struct sim_record record = sim_job_emit(node->sim, event, HOURS(1));
    assert_int_equal(sim_client_put(node->sim, node, record), SIM_PUT_ADDED);
}

static void event_runs_job_once_wherever_it_is_emitted(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(31, 3, "2026-09-22 10:00:20");
    const struct sim_job job = {.name = "roll", .waits = &ON_DEPLOY, .work = {"for=1000"}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(10));
    for (size_t i = 0; i < 3; i++) {
        emit(sim->nodes[i], "deploy-web");
        emit(sim->nodes[i], "other");
        sim_run(sim, SECONDS(5));
    }
    assert_int_equal(scenario_starts(sim, "roll"), 3);
    for (int round = 0; round < 3; round++) { // each new owner must know that the event was handled
        struct sim_node *owner = scenario_owner(sim, "roll");
        assert_non_null(owner);
        sim_node_kill(owner);
        sim_run(sim, MINUTES(2));
        sim_node_start(owner);
        sim_run(sim, MINUTES(12));
    }
    assert_int_equal(scenario_starts(sim, "roll"), 3);
    scenario_end(sim);
}

static void an_owner_that_dies_with_an_event_unstarted_is_replaced(void **state)
{
    (void)state;
    for (uint64_t seed = 40; seed < 52; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:20");
        const struct sim_job job = {.name = "roll", .waits = &ON_DEPLOY, .work = {"for=1000"}};
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(10));
        struct sim_node *owner = scenario_owner(sim, "roll"), *other = scenario_other(sim, owner);
        emit(other, "deploy");
        sim_run(sim, sim_between(sim, 0, 400));
        sim_node_power_cut(owner);
        sim_run(sim, MINUTES(2));
        size_t starts = scenario_starts(sim, "roll");
        // The first start may have happened just before the owner died
        assert_true(starts >= 1 && starts <= 2);
        sim_node_switch_on(owner);
        sim_run(sim, MINUTES(3));
        assert_int_equal(scenario_starts(sim, "roll"), starts);
        struct sim_outcomes outcomes = sim_outcomes_check(sim, other, "roll", sim_wall_ms(sim));
        assert_int_equal(outcomes.manual_by_status[LEDGER_OK], 1);
        sim_outcomes_deinit(&outcomes);
        scenario_end(sim);
    }
}

static void event_emitted_during_partition_arrives_after_heal(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(33, 4, "2026-09-22 10:00:20");
    const struct sim_job job = {.name = "roll", .waits = &ON_DEPLOY, .node = "n4", .work = {"for=1000"}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(10));
    scenario_partition(sim, 0x3, 0xc);
    sim_run(sim, MINUTES(2));
    emit(sim->nodes[0], "deploy");
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "roll"), 0);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "roll"), 1);
    scenario_end(sim);
}

static void debounce_runs_last_event_and_throttle_first(void **state)
{
    (void)state;
    static const struct definition_trigger quiet = {
        .kind = DEFINITION_EVENT, .name = "main/usb", .quiet_ms = 5000};
    static const struct definition_trigger throttled = {
        .kind = DEFINITION_EVENT, .name = "main/usb", .throttle_ms = 60000};
    struct sim *sim = scenario_begin(34, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job settles = {.name = "settles", .waits = &quiet},
                         limited = {.name = "limited", .waits = &throttled};
    scenario_define(node, &settles);
    scenario_define(node, &limited);
    sim_run(sim, SECONDS(5));
    for (int i = 0; i < 20; i++) {
        emit(node, "usb");
        sim_run(sim, SECONDS(1));
    }
    assert_int_equal(scenario_starts(sim, "settles"), 0);
    sim_run(sim, SECONDS(10));
    assert_int_equal(scenario_starts(sim, "settles"), 1);
    assert_int_equal(scenario_starts(sim, "limited"), 1);
    sim_node_kill_network(node);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "settles"), 1);
    assert_int_equal(scenario_starts(sim, "limited"), 1);
    scenario_end(sim);
}

static void assert_throttled(struct sim_node *node, const char *job, size_t rows, size_t events)
{
    struct sim_outcomes outcomes = sim_outcomes_get(node->sim, node, job, sim_wall_ms(node->sim));
    assert_int_equal(outcomes.throttled_rows, rows);
    assert_int_equal(outcomes.throttled, events);
    sim_outcomes_deinit(&outcomes);
}

static void throttled_events_are_one_range_across_takeover(void **state)
{
    (void)state;
    static const struct definition_trigger throttled = {
        .kind = DEFINITION_EVENT, .name = "main/usb", .throttle_ms = 120000};
    struct sim *sim = scenario_begin(37, 3, "2026-09-22 10:00:20");
    const struct sim_job limited = {.name = "limited", .waits = &throttled};
    scenario_define(sim->nodes[0], &limited);
    sim_run(sim, SECONDS(5));
    emit(sim->nodes[0], "usb");
    sim_run(sim, SECONDS(1));
    emit(sim->nodes[0], "usb");
    sim_run(sim, SECONDS(10));
    assert_throttled(sim->nodes[0], "limited", 1, 1); // the first throttled event is recorded immediately
    for (int i = 0; i < 10; i++) {
        emit(sim->nodes[0], "usb");
        sim_run(sim, SECONDS(2));
    }
    sim_run(sim, MINUTES(2));
    assert_throttled(sim->nodes[0], "limited", 1, 11);
    struct sim_node *owner = scenario_owner(sim, "limited"), *other = scenario_other(sim, owner);
    sim_node_kill_network(owner);
    sim_run(sim, MINUTES(3));
    sim_node_kill(owner);
    sim_run(sim, MINUTES(3));
    assert_throttled(other, "limited", 1, 11); // the next owner does not count the events again
    assert_int_equal(scenario_starts(sim, "limited"), 1);
    emit(other, "usb");
    sim_run(sim, SECONDS(20));
    emit(other, "usb");
    sim_run(sim, SECONDS(20));
    assert_throttled(other, "limited", 2, 12);
    assert_int_equal(scenario_starts(sim, "limited"), 2);
    scenario_end(sim);
}

static void events_are_rate_limited_per_hour(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(35, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {
        .name = "roll", .waits = &ON_DEPLOY, .busy = DEFINITION_BUSY_ALLOW, .rate = 60};
    scenario_define(node, &job);
    sim_run(sim, SECONDS(5));
    for (int i = 0; i < 200; i++) {
        emit(node, "deploy");
        sim_run(sim, 10);
    }
    sim_run(sim, MINUTES(10));
    assert_int_equal(scenario_starts(sim, "roll"), 60);
    const struct reason problem = sim_report_job(node, "main/roll").problem;
    assert_non_null(strstr(reason_text(problem.packed).text, "more than 60 deploy* events an hour"));
    sim_run(sim, HOURS(3)); // all events have run or expired
    assert_false(sim_inspect_job(node, "main/roll").has_warning);
    assert_int_equal(scenario_starts(sim, "roll"), 60);
    assert_throttled(node, "roll", 1, 140);
    scenario_end(sim);
}

static void events_of_operators_are_limited_only_beside_an_old_runner(void **state)
{
    (void)state;
    for (int is_mixed = 0; is_mixed < 2; is_mixed++) {
        struct sim *sim = scenario_begin(35, 1, "2026-09-22 10:00:20");
        struct sim_node *node = sim->nodes[0];
        if (is_mixed)
            sim_inject_features(node, (struct features){0});
        scenario_define(node, &(struct sim_job){.name = "roll", .waits = &ON_DEPLOY, .work = {"for=10"}});
        sim_run(sim, SECONDS(5));
        for (int i = 0; i < 100; i++)
            emit(node, "deploy");
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "roll"), is_mixed ? 60 : 100);
        scenario_end(sim);
    }
}

static void three_at_one_instant(uint64_t seed, enum definition_busy busy, size_t starts, size_t skipped)
{
    struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:20");
    const struct sim_job job = {.name = "roll", .waits = &ON_DEPLOY, .busy = busy, .work = {"for=5000"}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    for (int i = 0; i < 3; i++)
        emit(sim->nodes[0], "deploy");
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "roll"), starts);
    struct sim_outcomes outcomes = sim_outcomes_get(sim, sim->nodes[1], "roll", sim_wall_ms(sim));
    assert_int_equal(outcomes.manual_by_status[LEDGER_OK], starts);
    assert_int_equal(outcomes.manual_by_status[LEDGER_SKIPPED], skipped);
    sim_outcomes_deinit(&outcomes);
    scenario_end(sim);
}

// A busy job queues events by default, because an event, unlike a due time, does not recur.
static void events_queue_while_busy_unless_policy_is_skip(void **state)
{
    (void)state;
    three_at_one_instant(37, DEFINITION_BUSY_DEFAULT, 3, 0);
    three_at_one_instant(38, DEFINITION_BUSY_QUEUE, 3, 0);
    three_at_one_instant(39, DEFINITION_BUSY_SKIP, 1, 2);
}

static void a_storm_of_events_is_refused_at_little_cost(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(36, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job job = {.name = "roll", .waits = &ON_DEPLOY};
    size_t taken = 0, refused = 0;
    scenario_define(node, &job);
    for (int i = 0; i < EVENT_SET_SIGNER_COUNT_MAX + 500; i++) {
        enum sim_put outcome = sim_client_put(sim, node, sim_job_emit(sim, "storm", HOURS(1)));
        taken += outcome == SIM_PUT_ADDED;
        refused += outcome == SIM_PUT_REFUSED;
    }
    assert_int_equal(taken, EVENT_SET_SIGNER_COUNT_MAX);
    assert_int_equal(refused, 500);
    sim_run(sim, HOURS(2)); // all events have expired
    assert_int_equal(sim_inspect_count(node, SIM_COUNT_EVENTS), 0);
    emit(node, "deploy");
    sim_run(sim, SECONDS(5));
    assert_int_equal(scenario_starts(sim, "roll"), 1);
    scenario_end(sim);
}

// --- members ---

static const struct definition_trigger ON_DEATH = {
    .kind = DEFINITION_MEMBER, .changes = DEFINITION_MEMBER_DEAD | DEFINITION_MEMBER_JOIN};

static void node_death_triggers_job_once_across_takeover(void **state)
{
    (void)state;
    for (uint64_t seed = 60; seed < 66; seed++) {
        struct sim *sim = scenario_begin(seed, 4, "2026-09-22 10:00:20");
        const struct sim_job job = {.name = "watch", .waits = &ON_DEATH, .work = {"for=1000"}};
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "watch"), 0);
        struct sim_node *owner = scenario_owner(sim, "watch");
        struct sim_node *victim = seed % 2 ? owner : scenario_other(sim, owner);
        sim_node_power_cut(victim);
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "watch"), 1);
        owner = scenario_owner(sim, "watch"); // the next owner rescans recent membership events
        sim_node_kill_network(owner);
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "watch"), 1);
        sim_node_switch_on(victim);
        sim_run(sim, MINUTES(3));
        assert_int_equal(scenario_starts(sim, "watch"), 2); // the second run is for the node's return
        scenario_end(sim);
    }
}

// The nodes that were there before a node started are no news to it, whichever node owns the job.
static void join_soon_after_the_owner_started_triggers_job_once(void **state)
{
    (void)state;
    for (uint64_t seed = 70; seed < 76; seed++) {
        struct sim *sim = sim_new(seed, 4, scenario_time("2026-09-22 10:00:00"));
        struct sim_node *first = sim->nodes[0];
        char name[NAME_SIZE];
        snprintf(name, sizeof name, "watch-%d", (int)seed);
        sim_fleet_make_late(sim->fleet, 1);
        sim_node_switch_on(first);
        sim_run(sim, SECONDS(3));
        scenario_define(first, &(struct sim_job){.name = name, .waits = &ON_DEATH, .work = {"for=1000"}});
        for (size_t i = 1; i < sim->node_count; i++) {
            struct sim_record joining[2];
            sim_run(sim, SECONDS(10));
            sim_fleet_sign_joining(sim->fleet, i, sim_wall_ms(sim), joining);
            for (size_t k = 0; k < COUNT_OF(joining); k++)
                assert_int_equal(sim_client_put(sim, first, joining[k]), SIM_PUT_ADDED);
            scenario_admit(first, i);
            sim_node_switch_on(sim->nodes[i]);
        }
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, name), 3);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_boot_job_runs_once_per_boot_on_each_node),
        cmocka_unit_test(a_boot_job_waits_for_its_delay_whatever_the_clock_does),
        cmocka_unit_test(boot_job_is_reported_as_due_after_boot),
        cmocka_unit_test(boot_job_starts_despite_kill_before_start),
        cmocka_unit_test(event_runs_job_once_wherever_it_is_emitted),
        cmocka_unit_test(an_owner_that_dies_with_an_event_unstarted_is_replaced),
        cmocka_unit_test(event_emitted_during_partition_arrives_after_heal),
        cmocka_unit_test(debounce_runs_last_event_and_throttle_first),
        cmocka_unit_test(throttled_events_are_one_range_across_takeover),
        cmocka_unit_test(events_are_rate_limited_per_hour),
        cmocka_unit_test(events_of_operators_are_limited_only_beside_an_old_runner),
        cmocka_unit_test(events_queue_while_busy_unless_policy_is_skip),
        cmocka_unit_test(a_storm_of_events_is_refused_at_little_cost),
        cmocka_unit_test(node_death_triggers_job_once_across_takeover),
        cmocka_unit_test(join_soon_after_the_owner_started_triggers_job_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
