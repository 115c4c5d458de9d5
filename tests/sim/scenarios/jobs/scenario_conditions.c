// scenario_conditions.c - runs that wait for their job's start conditions, and events during that wait.
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"

#include <stdio.h>
#include <string.h>

#include "node/core/scheduling/scheduler/schedule.h"

#define READING "battery at 12 %, needs 30 %"

static const struct conditions_item charged = {.kind = CONDITIONS_BATTERY, .limit_centi = 3000};
// Due at 10:01:00 and then hourly.
static const struct sim_job backup = {.name = "backup",
                                      .every_ms = HOURS(1),
                                      .anchor_ms = 60000,
                                      .when = {&charged, 1},
                                      .wait_limit_ms = MINUTES(10),
                                      .work = {"for=100"}};

static void set_condition(struct sim *sim, uint8_t rule)
{
    static struct reason reading;
    reading = reason_make(REASON_SENSOR_TOO_LOW, "battery", "12", " %", "30");
    for (size_t i = 0; i < sim->node_count; i++) {
        sim->nodes[i]->runner.when_rule = rule;
        sim->nodes[i]->runner.when_reading = reading.packed;
    }
}

// Starts a fleet with the job and runs it until just after the first due time.
static struct sim *begin(size_t node_count, const struct sim_job *job, uint8_t rule)
{
    struct sim *sim = scenario_begin(1, node_count, "2026-09-22 10:00:20");
    set_condition(sim, rule);
    scenario_define(sim->nodes[0], job);
    scenario_until(sim, "2026-09-22 10:01:05");
    return sim;
}

struct report {
    char reason[256];
    size_t wait_count; // event-log entries that report the wait and its reason
};

static void collect_reply(const struct control_reply *reply, void *context)
{
    struct report *report = context;
    if (reply->kind == CONTROL_REPLY_WHY)
        reason_copy(report->reason, sizeof report->reason, reason_text(reply->is.why.reason).text);
    if (reply->kind == CONTROL_REPLY_EVENT_LOG)
        report->wait_count += strstr(reason_text(reply->is.log_entry.what).text,
                                     "waiting up to 10m for a condition: " READING) != NULL;
}

static struct report why(struct sim *sim)
{
    struct report report = {0};
    const struct control_request request = {
        .kind = CONTROL_WHY, .job = "main/backup", .at_ms = scenario_time("2026-09-22 10:01:00")};
    scenario_request(sim->nodes[0], &request, collect_reply, &report);
    return report;
}

static void end_with(struct sim *sim, enum ledger_status status)
{
    scenario_until(sim, "2026-09-22 10:13:00");
    scenario_all(sim->nodes[0], "backup", status);
    assert_int_equal(scenario_starts(sim, "backup"), status == LEDGER_OK);
    scenario_end(sim);
}

static void run_starts_as_first_attempt_once_condition_holds(void **state)
{
    (void)state;
    struct sim *sim = begin(1, &backup, FRAME_RULE_NOT_NOW);
    scenario_until(sim, "2026-09-22 10:08:00");
    assert_int_equal(scenario_starts(sim, "backup"), 0);
    set_condition(sim, 0);
    sim_run(sim, SECONDS(16));
    assert_int_equal(scenario_starts(sim, "backup"), 1);
    assert_int_equal(sim->check->starts[0].attempt, 1);
    end_with(sim, LEDGER_OK);
}

static void run_is_skipped_with_sensor_reading_at_wait_limit(void **state)
{
    (void)state;
    struct sim *sim = begin(1, &backup, FRAME_RULE_NOT_NOW);
    assert_int_equal(why(sim).wait_count, 1);
    scenario_until(sim, "2026-09-22 10:11:01");
    assert_string_equal(why(sim).reason, READING "; waited 10m");
    assert_int_equal(why(sim).wait_count, 1);
    assert_in_range(sim->nodes[0]->runner.denied[FRAME_RULE_NOT_NOW], 40, 80);
    set_condition(sim, 0);
    end_with(sim, LEDGER_SKIPPED);
}

static void without_a_limit_or_a_sensor_nothing_waits(void **state)
{
    (void)state;
    struct sim_job hasty = backup;
    hasty.wait_limit_ms = 0;
    struct sim *sim = begin(1, &hasty, FRAME_RULE_NOT_NOW);
    assert_string_equal(why(sim).reason, READING);
    end_with(sim, LEDGER_SKIPPED);
    sim = begin(1, &backup, FRAME_RULE_NO_SENSOR);
    set_condition(sim, 0);
    end_with(sim, LEDGER_DENIED);
}

static const uint8_t WAITS[] = {FRAME_RULE_NOT_NOW, FRAME_RULE_PENDING};

static void pause_cancel_or_delete_drops_waiting_run(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(WAITS); i++) {
        struct sim *sim = begin(1, &backup, WAITS[i]);
        scenario_cancel(sim->nodes[0], "backup");
        set_condition(sim, 0);
        end_with(sim, LEDGER_CANCELLED);
        sim = begin(1, &backup, WAITS[i]);
        scenario_pause(sim->nodes[0], "backup");
        set_condition(sim, 0);
        end_with(sim, LEDGER_SKIPPED);
        sim = begin(1, &backup, WAITS[i]);
        scenario_delete(sim->nodes[0], "backup");
        set_condition(sim, 0);
        end_with(sim, LEDGER_CANCELLED);
    }
}

static void an_edit_that_drops_the_condition_lets_it_start(void **state)
{
    (void)state;
    struct sim_job plain = backup;
    plain.when.count = 0;
    for (size_t i = 0; i < COUNT_OF(WAITS); i++) {
        struct sim *sim = begin(1, &backup, WAITS[i]);
        scenario_define(sim->nodes[0], &plain);
        end_with(sim, LEDGER_OK);
    }
}

static void wait_survives_network_process_restart(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(WAITS); i++) {
        struct sim *sim = begin(1, &backup, WAITS[i]);
        sim_node_kill_network(sim->nodes[0]);
        scenario_until(sim, "2026-09-22 10:05:00");
        set_condition(sim, 0);
        end_with(sim, LEDGER_OK);
    }
}

// The node sleeps briefly and takes the job over again. The waiting run must not be treated as a catch-up.
static void short_sleep_neither_ends_nor_restarts_wait(void **state)
{
    (void)state;
    struct sim_job punctual = backup;
    punctual.catch_up = DEFINITION_CATCH_UP_NONE;
    for (int is_in_time = 0; is_in_time < 2; is_in_time++) {
        struct sim *sim = begin(1, &punctual, FRAME_RULE_NOT_NOW);
        scenario_until(sim, "2026-09-22 10:05:00");
        sim_node_stop(sim->nodes[0]);
        sim_run(sim, SECONDS(3));
        sim_node_continue(sim->nodes[0]);
        scenario_until(sim, is_in_time ? "2026-09-22 10:10:50" : "2026-09-22 10:11:01");
        set_condition(sim, 0);
        end_with(sim, is_in_time ? LEDGER_OK : LEDGER_SKIPPED);
    }
}

static void new_owner_starts_waiting_run_once(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(WAITS); i++) {
        struct sim *sim = begin(3, &backup, WAITS[i]);
        struct sim_node *owner = scenario_owner(sim, "backup");
        sim_answer_free(sim_client_request(sim, owner, &(struct control_request){.kind = CONTROL_DRAIN}));
        sim_run(sim, SECONDS(20));
        set_condition(sim, 0);
        sim_run(sim, SECONDS(20));
        assert_int_equal(scenario_starts(sim, "backup"), 1);
        assert_int_not_equal(sim->check->starts[0].node, owner->index);
        scenario_end(sim);
    }
}

static void next_due_time_replaces_waiting_run(void **state)
{
    (void)state;
    struct sim_job often = backup;
    often.anchor_ms = 0;
    for (often.every_ms = SECONDS(1); often.every_ms <= SECONDS(30); often.every_ms *= 30) {
        struct sim *sim = begin(1, &often, FRAME_RULE_NOT_NOW);
        scenario_until(sim, "2026-09-22 10:03:10");
        set_condition(sim, 0);
        sim_run(sim, SECONDS(10));
        assert_in_range(scenario_starts(sim, "backup"), 1, 1 + SECONDS(10) / often.every_ms);
        assert_non_null(strstr(why(sim).reason, "superseded by the next due time"));
        scenario_end(sim);
    }
}

static void waiting_runs_accumulate_up_to_queue_limit(void **state)
{
    (void)state;
    struct sim_job all = backup;
    all.every_ms = SECONDS(1);
    all.anchor_ms = 0;
    all.busy = DEFINITION_BUSY_QUEUE;
    struct sim *sim = begin(1, &all, FRAME_RULE_NOT_NOW);
    scenario_until(sim, "2026-09-22 10:05:30");
    set_condition(sim, 0);
    sim_run(sim, MINUTES(1));
    assert_in_range(scenario_starts(sim, "backup"), SCHEDULE_QUEUE_MAX + 55, SCHEDULE_QUEUE_MAX + 65);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(run_starts_as_first_attempt_once_condition_holds),
        cmocka_unit_test(run_is_skipped_with_sensor_reading_at_wait_limit),
        cmocka_unit_test(without_a_limit_or_a_sensor_nothing_waits),
        cmocka_unit_test(pause_cancel_or_delete_drops_waiting_run),
        cmocka_unit_test(an_edit_that_drops_the_condition_lets_it_start),
        cmocka_unit_test(wait_survives_network_process_restart),
        cmocka_unit_test(short_sleep_neither_ends_nor_restarts_wait),
        cmocka_unit_test(new_owner_starts_waiting_run_once),
        cmocka_unit_test(next_due_time_replaces_waiting_run),
        cmocka_unit_test(waiting_runs_accumulate_up_to_queue_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
