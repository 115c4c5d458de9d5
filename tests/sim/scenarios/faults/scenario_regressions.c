// scenario_regressions.c - regression tests for failures that random runs have found.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_protocol.h"

#include "proto/base/bytes.h"
#include "proto/local/control_protocol.h"
#include "proto/peer/message.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/random/random_run.h"
#include "tests/sim/world/sim_malicious.h"

#include <string.h>

static void schedule_edit_repeats_no_manual_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(24, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = {.name = "rare", .every_ms = HOURS(24), .anchor_ms = 1, .work = {"for=300"}};
    scenario_define(node, &job);
    scenario_run_now(node, "rare");
    sim_run(sim, SECONDS(10));
    job.every_ms = HOURS(12);
    scenario_define(node, &job);
    sim_run(sim, SECONDS(10));
    assert_int_equal(scenario_starts(sim, "rare"), 1);
    sim_node_kill_network(node);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "rare"), 1);
    scenario_end(sim);
}

static void manual_run_is_retried_under_new_schedule(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(47, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = {.name = "rare",
                          .every_ms = HOURS(24),
                          .anchor_ms = 1,
                          .retry_times = 1,
                          .retry_delay_ms = 10000,
                          .work = {"fails=1"}};
    scenario_define(node, &job);
    scenario_run_now(node, "rare");
    sim_run(sim, SECONDS(5));
    job.every_ms = HOURS(12);
    scenario_define(node, &job);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "rare"), 2);
    assert_true(sim_check_last_start(sim, "rare")->is_acknowledged);
    assert_int_equal(sim_inspect_job(node, "main/rare").running_count, 0);
    scenario_end(sim);
}

static bool is_requested(struct sim *sim, void *context)
{
    const size_t *before = context;
    return sim->check->asked_count > *before;
}

static void a_definition_replaced_while_the_runner_asks_for_it_blocks_nothing(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(29, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = {.name = "job", .every_ms = MINUTES(1), .work = {"for=300"}};
    scenario_define(node, &job);
    size_t asked = sim->check->asked_count;
    assert_true(sim_run_until(sim, is_requested, &asked, MINUTES(2)));
    job.work[0] = "for=200"; // the runner has not answered yet
    scenario_define(node, &job);
    sim_run(sim, MINUTES(5));
    scenario_all(node, "job", LEDGER_OK);
    scenario_end(sim);
}

static void start_interrupted_by_stop_needs_new_takeover(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(5), .work = {"for=300"}};
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(20));
        struct sim_node *owner = scenario_owner(sim, "tick");
        assert_non_null(owner);
        size_t asked = sim->check->asked_count;
        assert_true(sim_run_until(sim, is_requested, &asked, MINUTES(1)));
        sim_node_stop(owner); // the runner has not answered yet
        sim_run(sim, SECONDS(30));
        sim_node_continue(owner);
        sim_run(sim, MINUTES(1));
        assert_int_equal(sim->check->duplicate_count, 0);
        for (size_t i = 0; i < 3; i++)
            scenario_all(sim->nodes[i], "tick", LEDGER_OK);
        scenario_end(sim);
    }
}

// Pauses a job on the first node and then lets a second node join.
static void join_when_it_is_paused(uint64_t seed, const struct sim_job *job, bool has_manual_run)
{
    struct sim *sim = sim_new(seed, 2, scenario_time("2026-09-22 10:00:20"));
    sim_fleet_make_late(sim->fleet, 1);
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, SECONDS(3));
    scenario_define(sim->nodes[0], job);
    if (has_manual_run)
        scenario_run_now(sim->nodes[0], job->name);
    scenario_pause(sim->nodes[0], job->name);
    size_t starts = scenario_starts(sim, job->name);
    scenario_admit(sim->nodes[0], 1);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, job->name), starts);
    assert_true(scenario_tables_equal(sim));
    scenario_end(sim);
}

static void new_node_starts_no_paused_job(void **state)
{
    (void)state;
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(5), .work = {"for=300"}};
    const struct sim_job each = {
        .name = "each", .every_ms = HOURS(24), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    for (uint64_t seed = 1; seed <= 8; seed++) {
        join_when_it_is_paused(seed, &tick, false);
        join_when_it_is_paused(seed, &each, true);
    }
}

static void restarted_node_is_asked_before_runs_count_as_lost(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = scenario_begin(seed, 2, "2026-09-22 10:00:05");
        const struct sim_job slow = {.name = "slow", .every_ms = MINUTES(1), .work = {"for=20000"}};
        scenario_define(sim->nodes[0], &slow);
        scenario_until(sim, "2026-09-22 10:01:05");
        struct sim_node *owner = scenario_owner(sim, "slow");
        assert_non_null(owner);
        sim_node_kill_network(owner); // the run continues
        scenario_until(sim, "2026-09-22 10:01:50");
        assert_int_equal(scenario_starts(sim, "slow"), 1);
        sim_run(sim, SECONDS(5));
        scenario_all(scenario_other(sim, owner), "slow", LEDGER_OK);
        scenario_end(sim);
    }
}

static void drain(struct sim_node *node, bool undo)
{
    const struct control_request request = {.kind = CONTROL_DRAIN, .undo = undo};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    assert_int_equal(answer->exit_status, 0);
    sim_answer_free(answer);
}

static void claim_and_result_on_different_replicas_are_merged(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = scenario_begin(seed, 4, "2026-09-22 10:00:05");
        const struct sim_job tick = {.name = "tick",
                                     .every_ms = SECONDS(15),
                                     .catch_up = DEFINITION_CATCH_UP_ALL,
                                     .catch_up_within_ms = MINUTES(1),
                                     .work = {"for=300"}};
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(5));
        struct sim_node *first = scenario_owner(sim, "tick");
        drain(first, false); // the drained node stops being a replica
        scenario_until(sim, "2026-09-22 10:00:59");
        struct sim_node *second = scenario_owner(sim, "tick"), *replica = NULL;
        for (size_t i = 0; i < 4; i++)
            if (sim->nodes[i] != first && sim->nodes[i] != second)
                replica = sim->nodes[i];
        assert_non_null(second);
        sim_node_kill(replica); // this replica has the claim; the first node becomes a replica again
        scenario_until(sim, "2026-09-22 10:01:18");
        drain(first, true);
        sim_run(sim, SECONDS(3));
        sim_node_start(replica);
        sim_run(sim, SECONDS(20));
        assert_ptr_equal(scenario_owner(sim, "tick"), first);
        assert_int_equal(scenario_starts(sim, "tick"), scenario_due_count(first, "tick"));
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_end(sim);
    }
}

static void peer_met_while_disk_was_full_is_remembered(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim *sim = sim_new(seed, 2, scenario_time("2026-09-22 10:00:05"));
        const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(5), .work = {"for=300"}};
        sim_fleet_make_late(sim->fleet, 1);
        sim_node_switch_on(sim->nodes[0]);
        sim_run(sim, SECONDS(3));
        scenario_define(sim->nodes[0], &tick);
        scenario_admit(sim->nodes[0], 1);
        sim_disk_fill(&sim->nodes[0]->disk, true);
        sim_run(sim, SECONDS(10));
        sim_node_switch_on(sim->nodes[1]);
        sim_run(sim, SECONDS(20));
        sim_node_kill(sim->nodes[0]);
        sim_run(sim, SECONDS(30));
        sim_node_start(sim->nodes[0]);
        sim_run(sim, MINUTES(1));
        assert_int_equal(sim->check->duplicate_count, 0);
        scenario_end(sim);
    }
}

static void send_takeover(struct sim *sim, struct sim_node *asked, size_t candidate, uint64_t incarnation,
                          uint64_t epoch)
{
    struct buffer body = {0};
    struct message_takeover_job job = {
        .job = "main/later", .incarnation = incarnation, .epoch_number = epoch};
    assert_int_equal(message_takeover_encode(&job, 1, &body), 1);
    assert_true(
        sim_protocol_deliver_takeover(asked, &sim->fleet->identities[candidate].id, buffer_view(&body)));
    buffer_deinit(&body);
}

// A takeover request arrives before the job's definition does.
static void takeover_of_unknown_job_is_answered_once_it_arrives(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job later = {.name = "later", .every_ms = HOURS(24), .anchor_ms = 1000};
    send_takeover(sim, node, 0, 3, 8); // this incarnation was never signed
    send_takeover(sim, node, 0, 1, 7);
    assert_int_equal(sim_inspect_count(node, SIM_COUNT_EARLY_TAKEOVERS), 2);
    scenario_define(node, &later);
    assert_int_equal(sim_inspect_job(node, "main/later").promised.number, 7);
    sim_run(sim, SECONDS(2));
    assert_int_equal(sim_inspect_count(node, SIM_COUNT_EARLY_TAKEOVERS), 0);
    assert_int_equal(sim_inspect_count(node, SIM_COUNT_EARLY_PROMISES), 0);
    scenario_end(sim);
}

static void run_due_during_drain_starts_in_time_or_never(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 1, "2026-09-22 10:00:05");
    struct sim_node *node = sim->nodes[0];
    const struct sim_job tick = {.name = "tick", .every_ms = MINUTES(1), .work = {"for=300"}};
    scenario_define(node, &tick);
    scenario_until(sim, "2026-09-22 10:00:59");
    drain(node, false); // the node has already claimed the next due time
    scenario_until(sim, "2026-09-22 10:03:30");
    assert_int_equal(sim_inspect_outcome(node, "main/tick", scenario_time("2026-09-22 10:01:00")),
                     LEDGER_BLOCKED);
    drain(node, true);
    sim_run(sim, MINUTES(1));
    assert_int_equal(sim->check->denied_count, 0);
    assert_int_equal(sim_inspect_outcome(node, "main/tick", scenario_time("2026-09-22 10:04:00")), LEDGER_OK);
    scenario_end(sim);
}

static void replica_gets_missed_results_soon_after_power_cut(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = scenario_begin(seed, 2, "2026-09-22 10:00:05");
        const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(30), .work = {"for=300"}};
        scenario_define(sim->nodes[0], &tick);
        scenario_until(sim, "2026-09-22 10:00:55");
        struct sim_node *owner = scenario_owner(sim, "tick"), *replica = scenario_other(sim, owner);
        sim_node_power_cut(replica); // the owner cannot detect that its messages are now lost
        scenario_until(sim, "2026-09-22 10:01:02");
        sim_node_switch_on(replica);
        scenario_wait(sim, scenario_all_connected, NULL, SECONDS(10));
        sim_run(sim, SECONDS(5));
        assert_int_equal(sim_inspect_outcome(replica, "main/tick", scenario_time("2026-09-22 10:01:00")),
                         LEDGER_OK);
        sim_node_power_cut(owner);
        sim_run(sim, SECONDS(10));
        assert_ptr_equal(scenario_owner(sim, "tick"), replica);
        assert_int_equal(scenario_starts(sim, "tick"), 2);
        scenario_end(sim);
    }
}

// A node that is not a replica sends every peer a forged cursor in the future. The peers load that cursor
// from disk when they restart.
static void forged_cursor_skips_no_due_time(void **state)
{
    const int64_t first_ms = scenario_time("2026-09-22 10:01:00");
    const int64_t due_ms[] = {first_ms, first_ms + 60000, first_ms + 120000, first_ms + 180000};
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct sim *sim = scenario_begin(seed, 5, "2026-09-22 10:00:00");
        const struct sim_job tick = {.name = "tick",
                                     .cron = "* * * * *",
                                     .zone = "Europe/Berlin",
                                     .due_ms = due_ms,
                                     .due_count = COUNT_OF(due_ms),
                                     .work = {"for=300"}};
        scenario_define(sim->nodes[0], &tick);
        scenario_until(sim, "2026-09-22 10:01:30");
        const struct sim_inspect_rank rank = sim_inspect_replicas(sim->nodes[0], "main/tick");
        struct sim_node *attacker = sim->nodes[0];
        for (size_t i = 0; i < 5; i++)
            if (!sim_inspect_rank_has(rank, sim->nodes[i]))
                attacker = sim->nodes[i];
        struct ledger_cursor cursor = {.incarnation = 1,
                                       .schedule_version =
                                           sim_malicious_due(attacker, "main/tick", 0).schedule_version,
                                       .decided_ms = sim_wall_ms(sim) + 55000,
                                       .epoch.number = 1};
        memcpy(cursor.job, "main/tick", sizeof "main/tick");
        for (size_t i = 0; i < 5; i++)
            sim_malicious_cursor(attacker, sim->nodes[i], &cursor);
        sim_run(sim, SECONDS(2));
        for (size_t i = 0; i < 5; i++)
            sim_node_power_cut(sim->nodes[i]);
        scenario_until(sim, "2026-09-22 10:01:50");
        for (size_t i = 0; i < 5; i++)
            sim_node_switch_on(sim->nodes[i]);
        scenario_until(sim, "2026-09-22 10:03:30");
        assert_int_equal(scenario_starts(sim, "tick"), 3);
        scenario_all(sim->nodes[0], "tick", LEDGER_OK);
        scenario_end(sim);
    }
}

static void loses_power(struct sim *sim, void *node, uint64_t number)
{
    (void)sim;
    (void)number;
    sim_node_power_cut(node);
}

// The peers have seen the node leave. It must return as a normal member that is included in takeovers.
static void node_that_crashes_while_leaving_returns_as_member(void **state)
{
    (void)state;
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=50"}};
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        const struct control_request leave = {.kind = CONTROL_LEAVE};
        scenario_define(sim->nodes[0], &tick);
        sim_run(sim, SECONDS(20));
        struct sim_node *owner = scenario_owner(sim, "tick");
        sim_after(sim, 300, loses_power, owner, 0);
        sim_answer_free(sim_client_request(sim, owner, &leave));
        sim_node_switch_on(owner);
        sim_run(sim, SECONDS(30));
        for (size_t i = 0; i < 3; i++)
            for (size_t k = 0; k < 3; k++)
                assert_int_equal(sim_inspect_state(sim->nodes[i], sim->nodes[k]), CONTROL_ALIVE);
        size_t doubled = sim->check->duplicate_count;
        sim_run(sim, SECONDS(30));
        assert_int_equal(sim->check->duplicate_count, doubled);
        scenario_end(sim);
    }
}

// The node's first requests after waking are lost. The sleep must not count toward its retry timeout.
static void node_retries_requests_soon_after_sleep(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:00");
        sim_run(sim, SECONDS(10));
        sim_node_stop(sim->nodes[1]);
        sim_run(sim, SECONDS(20));
        sim->net->loss = 1000;
        sim_node_continue(sim->nodes[1]);
        sim_run(sim, 300);
        sim->net->loss = 0;
        sim_run(sim, SECONDS(30));
        for (size_t i = 0; i < 3; i++)
            assert_int_equal(sim_inspect_state(sim->nodes[1], sim->nodes[i]), CONTROL_ALIVE);
        scenario_end(sim);
    }
}

// The claimed run may start up to a minute late, but the runner waits until the jobs are taken over again.
static void run_too_late_after_sleep_is_missed_not_denied(void **state)
{
    (void)state;
    for (uint64_t late_ms = 56000; late_ms < 60000; late_ms += 500) {
        struct sim *sim = scenario_begin(3, 2, "2026-09-22 10:00:00");
        const struct sim_job each = {.name = "each",
                                     .every_ms = HOURS(1),
                                     .catch_up = DEFINITION_CATCH_UP_NONE,
                                     .spread = DEFINITION_SPREAD_ALL,
                                     .work = {"for=300"}};
        scenario_define(sim->nodes[0], &each);
        scenario_until(sim, "2026-09-22 10:59:59");
        sim_node_stop(sim->nodes[1]);
        sim_run(sim, SECONDS(1) + late_ms);
        sim_node_continue(sim->nodes[1]);
        sim_run(sim, SECONDS(20));
        scenario_end(sim); // also checks that no runner denied a start
    }
}

// After the node wakes, the blocking run ends while the node is loading the new schedule's time zone.
static void queued_run_is_handled_when_edit_races_with_run_end(void **state)
{
    (void)state;
    static const int64_t none[] = {INT64_MAX};
    struct sim_job each = {
        .name = "each", .every_ms = SECONDS(30), .spread = DEFINITION_SPREAD_ALL, .work = {"for=8000"}};
    struct sim_job daily = {.name = "each",
                            .cron = "0 3 * * *",
                            .zone = "Europe/Berlin",
                            .due_ms = none,
                            .due_count = COUNT_OF(none),
                            .spread = DEFINITION_SPREAD_ALL,
                            .work = {"for=8000"}};
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim *sim = scenario_begin(seed, 2, "2026-09-22 10:00:01");
        scenario_define(sim->nodes[0], &each);
        scenario_until(sim, "2026-09-22 10:00:32");
        sim_node_stop(sim->nodes[1]);
        sim_run(sim, SECONDS(31));
        enum sim_put outcome = sim_client_put(sim, sim->nodes[1], sim_job_define(sim, &daily));
        assert_int_equal(outcome, SIM_PUT_UNANSWERED); // the node handles this record first when it resumes
        sim_node_continue(sim->nodes[1]);
        sim_run(sim, MINUTES(1));
        (void)scenario_count(sim->nodes[1], "each", LEDGER_OK); // checks that every due time has an outcome
        scenario_end(sim);
    }
}

static void all_fall_asleep(struct sim *sim, void *thing, uint64_t number)
{
    (void)thing, (void)number;
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_sleep(sim->nodes[i]);
}

// Regression (seed 1280005261): only the three top-ranked nodes closed a retired schedule, and none of them
// had ever received it.
static void retired_schedule_does_not_wait_for_later_joiners(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    struct sim *sim = sim_new(1, 8, scenario_time("2026-09-22 10:00:05"));
    struct sim_node *first = sim->nodes[0];
    struct sim_record deletes[COUNT_OF(names)], joining[2];
    sim_fleet_make_late(sim->fleet, 1);
    sim_node_switch_on(first);
    sim_run(sim, SECONDS(3));
    for (size_t i = 0; i < COUNT_OF(names); i++)
        scenario_define(first, &(struct sim_job){.name = names[i],
                                                 .every_ms = SECONDS(20),
                                                 .catch_up = DEFINITION_CATCH_UP_NONE});
    sim_node_power_cut(first);
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < COUNT_OF(names); i++)
        deletes[i] = sim_job_delete(sim, names[i]);
    sim_node_switch_on(first);
    sim_run(sim, 100);
    while (!sim_inspect_is_loaded(first))
        sim_run(sim, 1);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        assert_int_equal(sim_client_put(sim, first, deletes[i]), SIM_PUT_ADDED);
    for (size_t i = 1; i < sim->node_count; i++) {
        sim_fleet_sign_joining(sim->fleet, i, sim_wall_ms(sim), joining);
        for (size_t k = 0; k < COUNT_OF(joining); k++)
            assert_int_equal(sim_client_put(sim, first, joining[k]), SIM_PUT_ADDED);
        scenario_admit(first, i);
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, MINUTES(4));
    assert_int_equal(sim_inspect_count(first, SIM_COUNT_RETIRED_SCHEDULES), 0);
    scenario_end(sim);
}

// Regression (seed 1250005770): the second node left without a warning because the first had had the same
// table.
static void last_node_with_a_change_warns_when_leaving(void **state)
{
    (void)state;
    const struct control_request request = {.kind = CONTROL_LEAVE};
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    sim_run(sim, SECONDS(20));
    scenario_partition(sim, 3, 4);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "pulse", .every_ms = HOURS(5)});
    for (size_t i = 0; i < 2; i++) {
        sim_run(sim, SECONDS(20));
        struct sim_answer *answer = sim_client_request(sim, sim->nodes[i], &request);
        assert_true(answer->is_done);
        assert_int_equal(strstr(answer->text, "may not have reached any peer") != NULL, i == 1);
        sim_answer_free(answer);
    }
    scenario_end(sim);
}

// The client has timed out by the time the node leaves. The random run must still notice that the node has
// left (seeds 7000024, 8200030).
static void node_that_sleeps_while_leaving_has_left_on_waking(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    struct random_run world = {.sim = sim, .joined_count = 3};
    size_t members = 0;
    sim_run(sim, SECONDS(20));
    sim_after(sim, 500, all_fall_asleep, sim, 0); // all nodes, since any of them may get the request
    random_leave(&world);
    for (size_t i = 0; i < 3; i++) {
        assert_true(random_is_member(&world, i));
        sim_node_wake(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(30));
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(random_is_member(&world, i), sim_node_is_up(sim->nodes[i]));
        members += random_is_member(&world, i);
    }
    assert_int_equal(members, 2);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(schedule_edit_repeats_no_manual_run),
        cmocka_unit_test(manual_run_is_retried_under_new_schedule),
        cmocka_unit_test(a_definition_replaced_while_the_runner_asks_for_it_blocks_nothing),
        cmocka_unit_test(start_interrupted_by_stop_needs_new_takeover),
        cmocka_unit_test(new_node_starts_no_paused_job),
        cmocka_unit_test(restarted_node_is_asked_before_runs_count_as_lost),
        cmocka_unit_test(claim_and_result_on_different_replicas_are_merged),
        cmocka_unit_test(peer_met_while_disk_was_full_is_remembered),
        cmocka_unit_test(takeover_of_unknown_job_is_answered_once_it_arrives),
        cmocka_unit_test(run_due_during_drain_starts_in_time_or_never),
        cmocka_unit_test(replica_gets_missed_results_soon_after_power_cut),
        cmocka_unit_test(forged_cursor_skips_no_due_time),
        cmocka_unit_test(node_retries_requests_soon_after_sleep),
        cmocka_unit_test(node_that_crashes_while_leaving_returns_as_member),
        cmocka_unit_test(queued_run_is_handled_when_edit_races_with_run_end),
        cmocka_unit_test(run_too_late_after_sleep_is_missed_not_denied),
        cmocka_unit_test(retired_schedule_does_not_wait_for_later_joiners),
        cmocka_unit_test(last_node_with_a_change_warns_when_leaving),
        cmocka_unit_test(node_that_sleeps_while_leaving_has_left_on_waking),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
