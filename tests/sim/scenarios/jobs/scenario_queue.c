// scenario_queue.c - the run queue under overload: runs wait or are frozen, and faults occur in the meantime.
#include "node/core/jobs/queue/discipline_setting.h"
#include "node/core/jobs/run/local_runs.h"
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_report.h"

#include "proto/reason/reason.h"

#include <stdio.h>
#include <string.h>

static const struct resources_item one_slot[] = {{RESOURCES_SLOTS, 1}, {"gpu", 1}};

// Starts nodes with one slot each. The last node also has a gpu.
static struct sim *begin(size_t node_count, const char *discipline)
{
    struct sim *sim = sim_new(9, node_count, scenario_time("2026-09-22 10:00:00"));
    for (size_t i = 0; i < node_count; i++) {
        sim->nodes[i]->capacity = (struct resources){one_slot, i + 1 == node_count ? 2 : 1};
        sim->nodes[i]->discipline = discipline;
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(15));
    return sim;
}

// Defines a job that is due once, in `in_s` seconds.
static void define(struct sim *sim, uint64_t in_s, struct sim_job job)
{
    job.at_ms = (sim_wall_ms(sim) + 500) / 1000 * 1000 + (int64_t)SECONDS(in_s);
    scenario_define(sim->nodes[0], &job);
}

struct report {
    struct control_queue_entry turn;
    struct control_run run;
    char text[256]; // the job that blocks the run, or the run's reason
    char discipline[DISCIPLINE_TEXT_SIZE];
    size_t count;
};

static void collect_reply(const struct control_reply *reply, void *context)
{
    struct report *report = context;
    if (reply->kind == CONTROL_REPLY_QUEUE) {
        snprintf(report->discipline, sizeof report->discipline, "%s", reply->is.queue.discipline);
    } else if (reply->kind == CONTROL_REPLY_STATUS) {
        for (size_t i = 0; i < reply->is.status.problem_count; i++)
            if (reason_code(reply->is.status.problems[i]) == REASON_FINDING_JOB_OVERDUE)
                reason_copy(report->text, sizeof report->text,
                            reason_text(reply->is.status.problems[i]).text);
    } else if (reply->kind == CONTROL_REPLY_QUEUE_ENTRY && !report->count++) {
        report->turn = reply->is.queue_entry;
        const char *awaited = reply->is.queue_entry.waits_for;
        reason_copy(report->text, sizeof report->text,
                    awaited[0] ? reason_text(awaited).text : reply->is.queue_entry.behind);
    } else if (reply->kind == CONTROL_REPLY_RUN && !report->count++) {
        report->run = reply->is.run;
        reason_copy(report->text, sizeof report->text, reason_text(reply->is.run.reason).text);
    }
}

static struct report query(struct sim_node *node, enum control_request_kind kind, const char *job)
{
    struct report report = {0};
    scenario_request(node, &(struct control_request){.kind = kind, .job = job}, collect_reply, &report);
    return report;
}

static void queued_run_reports_expected_start_and_blocker(void **state)
{
    (void)state;
    struct sim *sim = begin(2, NULL);
    define(sim, 5,
           (struct sim_job){
               .name = "backup", .node = "n2", .priority = 80, .length_ms = 40000, .work = {"for=42000"}});
    define(sim, 6, (struct sim_job){.name = "report", .node = "n2", .length_ms = 3000, .work = {"for=3000"}});
    sim_run(sim, SECONDS(20));
    // This node forwards the query to the other
    const struct report waiting = query(sim->nodes[0], CONTROL_QUEUE, "main/report");
    const struct sim_start *first = sim_check_last_start(sim, "backup");
    assert_int_equal(waiting.turn.state, CONTROL_WAITING);
    assert_string_equal(waiting.text, "main/backup");
    assert_in_range(waiting.turn.start_ms - first->started_wall_ms, 39990, 40010);
    assert_int_equal(waiting.turn.end_ms - waiting.turn.start_ms, 3000);
    sim_run(sim, SECONDS(40));
    const struct report ended = query(sim->nodes[0], CONTROL_RUNS, "main/report");
    assert_string_equal(ended.text, "waited 41s behind backup, priority 80");
    assert_memory_equal(&ended.run.run, &waiting.turn.run, sizeof ended.run.run);
    assert_in_range(ended.run.started_ms - ended.run.usage.predicted_start_ms, 1990, 2020);
    scenario_end(sim);
}

// The database is so small that only one result may wait for it.
static void run_that_waits_for_the_disk_says_so(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    struct sim_node *node = sim->nodes[0];
    define(sim, 5, (struct sim_job){.name = "first", .priority = 90, .work = {"for=3000"}});
    define(sim, 5, (struct sim_job){.name = "second", .priority = 80, .work = {"for=100"}});
    define(sim, 5, (struct sim_job){.name = "report"});
    sim_run(sim, SECONDS(6));
    sim_inject_store_limit(node, RUNS_UNSAVED_SHARE_BYTES);
    node->disk.min_ms = node->disk.max_ms = 8000;
    sim_run(sim, SECONDS(4));
    node->disk.min_ms = node->disk.max_ms = 1;
    assert_int_equal(scenario_starts(sim, "report"), 0);
    assert_string_equal(query(node, CONTROL_QUEUE, "main/report").text, "the disk to store earlier results");
    sim_run(sim, SECONDS(20));
    assert_string_equal(query(node, CONTROL_RUNS, "main/report").text,
                        "waited 11s in the queue, until the disk had stored earlier results");
    scenario_end(sim);
}

static void durations_are_learned_and_survive_restart(void **state)
{
    (void)state;
    struct sim *sim = begin(1, "sjf");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "a-long", .every_ms = MINUTES(1), .work = {"for=9000"}});
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "b-short", .every_ms = MINUTES(1), .work = {"for=2000"}});
    scenario_until(sim, "2026-09-22 10:01:30");
    sim_node_kill_network(sim->nodes[0]);
    scenario_until(sim, "2026-09-22 10:02:01");
    const struct report report = query(sim->nodes[0], CONTROL_QUEUE, "main/a-long");
    assert_int_equal(report.turn.state, CONTROL_WAITING);
    assert_int_equal(report.turn.length_from, CONTROL_LENGTH_LEARNT);
    assert_in_range(report.turn.length_ms, 9000, 9010);
    scenario_end(sim);
}

// Sets up a long run that is frozen for a short one, which has 20 s left.
static struct sim *begin_frozen(void)
{
    struct sim *sim = begin(1, "srtf");
    define(
        sim, 3,
        (struct sim_job){.name = "long", .length_ms = 60000, .time_limit_ms = 70000, .work = {"for=60000"}});
    define(sim, 8, (struct sim_job){.name = "short", .length_ms = 25000, .work = {"for=25000"}});
    sim_run(sim, SECONDS(13));
    assert_int_equal(query(sim->nodes[0], CONTROL_QUEUE, "main/long").turn.state, CONTROL_FROZEN);
    return sim;
}

static void assert_ends(struct sim *sim, enum ledger_status status)
{
    sim_run(sim, MINUTES(3));
    assert_int_equal(query(sim->nodes[0], CONTROL_RUNS, "main/long").run.status, status);
    assert_int_equal(sim_runner_live_count(&sim->nodes[0]->runner), 0);
    assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_QUEUE_ENTRIES), 0);
}

static void frozen_time_is_reported_and_is_not_run_time(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    assert_ends(sim, LEDGER_OK);
    assert_string_equal(query(sim->nodes[0], CONTROL_RUNS, "main/long").text, "frozen for 25s");
    assert_in_range(sim_inspect_job(sim->nodes[0], "main/long").mean_run_ms, 59990, 60010);
    scenario_end(sim);
}

static void a_frozen_run_is_cancelled_at_once(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    scenario_cancel(sim->nodes[0], "long");
    sim_run(sim, SECONDS(1));
    assert_int_equal(sim_runner_live_count(&sim->nodes[0]->runner), 1);
    assert_ends(sim, LEDGER_CANCELLED);
    scenario_end(sim);
}

static void frozen_run_of_deleted_job_finishes(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    scenario_delete(sim->nodes[0], "long");
    assert_ends(sim, LEDGER_OK);
    scenario_end(sim);
}

static void frozen_run_continues_after_sleep(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    sim_node_sleep(sim->nodes[0]);
    sim_run(sim, MINUTES(10));
    sim_node_wake(sim->nodes[0]);
    assert_ends(sim, LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "long"), 1);
    scenario_end(sim);
}

static void new_network_process_freezes_excess_runs(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    sim_node_kill_network(sim->nodes[0]);
    sim_run(sim, SECONDS(2));
    assert_int_equal(query(sim->nodes[0], CONTROL_QUEUE, "main/long").turn.state, CONTROL_FROZEN);
    assert_int_equal(query(sim->nodes[0], CONTROL_QUEUE, "main/short").turn.state, CONTROL_RUNNING);
    assert_ends(sim, LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "long"), 1);
    scenario_end(sim);
}

static void a_frozen_run_dies_with_its_runner_and_is_repeated(void **state)
{
    (void)state;
    struct sim *sim = begin_frozen();
    sim_node_kill(sim->nodes[0]);
    sim_node_start(sim->nodes[0]);
    assert_ends(sim, LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "long"), 2);
    scenario_end(sim);
}

static void short_runs_do_not_starve_frozen_run(void **state)
{
    (void)state;
    struct sim *sim = begin(1, "srtf");
    define(sim, 1, (struct sim_job){.name = "long", .length_ms = MINUTES(20), .work = {"for=1200000"}});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "short",
                                                     .every_ms = MINUTES(1),
                                                     .length_ms = 61000,
                                                     .busy = DEFINITION_BUSY_ALLOW,
                                                     .work = {"for=61000"}});
    sim_run(sim, MINUTES(15));
    assert_int_equal(query(sim->nodes[0], CONTROL_QUEUE, "main/long").turn.state, CONTROL_FROZEN);
    sim_run(sim, MINUTES(45));
    assert_int_equal(query(sim->nodes[0], CONTROL_RUNS, "main/long").run.status, LEDGER_OK);
    scenario_end(sim);
}

static void run_is_missed_at_wait_limit_or_waits_hours_without_one(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=7200000"}});
    define(sim, 3, (struct sim_job){.name = "eager", .wait_limit_ms = MINUTES(5)});
    define(sim, 3, (struct sim_job){.name = "patient"});
    sim_run(sim, MINUTES(6));
    const struct report report = query(sim->nodes[0], CONTROL_RUNS, "main/eager");
    assert_int_equal(report.run.status, LEDGER_MISSED);
    assert_string_equal(report.text, "wait limit: waited 5m in the queue");
    assert_string_equal(query(sim->nodes[0], CONTROL_STATUS, "").text, "");
    sim_run(sim, HOURS(1));
    assert_non_null(strstr(query(sim->nodes[0], CONTROL_STATUS, "").text, "job patient: overdue since"));
    sim_run(sim, HOURS(1));
    scenario_all(sim->nodes[0], "patient", LEDGER_OK);
    scenario_end(sim);
}

static void manual_run_expires_in_queue(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=3600000"}});
    define(sim, 86400, (struct sim_job){.name = "wanted"});
    sim_run(sim, SECONDS(5));
    scenario_run_now(sim->nodes[0], "wanted");
    sim_run(sim, HOURS(2));
    assert_int_equal(scenario_starts(sim, "wanted"), 0);
    assert_string_equal(query(sim->nodes[0], CONTROL_RUNS, "main/wanted").text,
                        "still queued when the run request expired (`--within`)");
    scenario_end(sim);
}

static void queued_run_can_be_paused_cancelled_and_deleted(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=30000"}});
    define(sim, 3, (struct sim_job){.name = "paused"});
    define(sim, 3, (struct sim_job){.name = "cancelled"});
    define(sim, 3, (struct sim_job){.name = "deleted"});
    sim_run(sim, SECONDS(10));
    assert_int_equal(query(sim->nodes[0], CONTROL_QUEUE, "").count, 4);
    scenario_pause(sim->nodes[0], "paused");
    scenario_cancel(sim->nodes[0], "cancelled");
    scenario_delete(sim->nodes[0], "deleted");
    sim_run(sim, SECONDS(2));
    assert_int_equal(query(sim->nodes[0], CONTROL_QUEUE, "").count, 1);
    sim_run(sim, MINUTES(1));
    assert_int_equal(sim->check->start_count, 1);
    scenario_all(sim->nodes[0], "paused", LEDGER_SKIPPED);
    scenario_all(sim->nodes[0], "cancelled", LEDGER_CANCELLED);
    scenario_end(sim);
}

static void priority_edit_applies_to_queued_run(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=30000"}});
    define(sim, 3, (struct sim_job){.name = "early", .work = {"for=1000"}});
    define(sim, 5, (struct sim_job){.name = "late", .work = {"for=1000"}});
    sim_run(sim, SECONDS(10));
    struct sim_job late = sim_jobs_find(sim, "late")->job;
    late.priority = 90;
    scenario_define(sim->nodes[0], &late);
    sim_run(sim, MINUTES(1));
    assert_true(sim_check_last_start(sim, "late")->started_ms <
                sim_check_last_start(sim, "early")->started_ms);
    scenario_end(sim);
}

// Sets up a run that waits in the queue for longer than the catch-up window.
static struct sim *begin_long_wait(void)
{
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=600000"}});
    define(sim, 3, (struct sim_job){.name = "late", .catch_up = DEFINITION_CATCH_UP_NONE});
    sim_run(sim, MINUTES(5));
    return sim;
}

static void queued_run_survives_edit(void **state)
{
    (void)state;
    struct sim *sim = begin_long_wait();
    struct sim_job late = sim_jobs_find(sim, "late")->job;
    late.priority = 90;
    scenario_define(sim->nodes[0], &late);
    sim_run(sim, MINUTES(10));
    scenario_all(sim->nodes[0], "late", LEDGER_OK);
    scenario_end(sim);
}

// The same repeated takeover happens whenever a node comes back online.
static void queued_run_survives_repeated_takeover(void **state)
{
    (void)state;
    struct sim *sim = begin_long_wait();
    sim_node_stop(sim->nodes[0]);
    sim_run(sim, SECONDS(3));
    sim_node_continue(sim->nodes[0]);
    sim_run(sim, MINUTES(10));
    scenario_all(sim->nodes[0], "late", LEDGER_OK);
    scenario_end(sim);
}

static void run_queued_on_dead_node_runs_elsewhere(void **state)
{
    (void)state;
    struct sim *sim = begin(2, NULL);
    define(sim, 15, (struct sim_job){.name = "report"});
    sim_run(sim, SECONDS(5));
    struct sim_node *owner = scenario_owner(sim, "report"), *other = scenario_other(sim, owner);
    define(sim, 2, (struct sim_job){.name = "hog", .node = owner->identity->name, .work = {"for=600000"}});
    define(sim, 2, (struct sim_job){.name = "hog-2", .node = other->identity->name, .work = {"for=30000"}});
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "report"), 0);
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "report"), 1);
    assert_int_equal(sim_check_last_start(sim, "report")->node, other->index);
    scenario_end(sim);
}

static void job_runs_where_demand_fits_or_reports_no_fit(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "d"};
    struct sim *sim = begin(3, NULL);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        scenario_define(
            sim->nodes[0],
            &(struct sim_job){.name = names[i], .every_ms = MINUTES(1), .demand = {&one_slot[1], 1}});
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < sim->check->start_count; i++)
        assert_int_equal(sim->check->starts[i].node, 2);
    assert_int_equal(sim->check->start_count, 8);
    sim->nodes[2]->capacity.count = 1;
    sim_node_kill(sim->nodes[2]);
    sim_node_start(sim->nodes[2]);
    sim_run(sim, MINUTES(2));
    const struct reason problem = sim_report_job(sim->nodes[0], "main/a").problem;
    assert_non_null(strstr(reason_text(problem.packed).text, "n3 has less than gpu=1"));
    sim->nodes[0]->capacity.count = 2;
    sim_node_kill(sim->nodes[0]);
    sim_node_start(sim->nodes[0]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(sim_check_last_start(sim, "a")->node, 0);
    scenario_end(sim);
}

static void job_runs_in_parallel_up_to_its_limit(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(9, 1, "2026-09-22 10:00:00");
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "wide", .every_ms = SECONDS(10), .max_parallel = 3, .work = {"for=55000"}});
    scenario_until(sim, "2026-09-22 10:01:01");
    assert_int_equal(sim_runner_live_count(&sim->nodes[0]->runner), 3);
    assert_int_equal(scenario_starts(sim, "wide"), 3);
    scenario_until(sim, "2026-09-22 10:01:11");
    assert_int_equal(scenario_starts(sim, "wide"), 4);
    scenario_end(sim);
}

static void replace_policy_replaces_queued_run(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    define(sim, 1, (struct sim_job){.name = "hog", .work = {"for=60000"}});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "fresh",
                                                     .every_ms = SECONDS(10),
                                                     .busy = DEFINITION_BUSY_REPLACE,
                                                     .work = {"for=1000"}});
    scenario_until(sim, "2026-09-22 10:01:19");
    assert_int_equal(scenario_starts(sim, "fresh"), 1);
    assert_int_equal(sim_check_last_start(sim, "fresh")->due_ms, scenario_time("2026-09-22 10:01:10"));
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(queued_run_reports_expected_start_and_blocker),
        cmocka_unit_test(run_that_waits_for_the_disk_says_so),
        cmocka_unit_test(durations_are_learned_and_survive_restart),
        cmocka_unit_test(frozen_time_is_reported_and_is_not_run_time),
        cmocka_unit_test(a_frozen_run_is_cancelled_at_once),
        cmocka_unit_test(frozen_run_of_deleted_job_finishes),
        cmocka_unit_test(frozen_run_continues_after_sleep),
        cmocka_unit_test(new_network_process_freezes_excess_runs),
        cmocka_unit_test(a_frozen_run_dies_with_its_runner_and_is_repeated),
        cmocka_unit_test(short_runs_do_not_starve_frozen_run),
        cmocka_unit_test(run_is_missed_at_wait_limit_or_waits_hours_without_one),
        cmocka_unit_test(manual_run_expires_in_queue),
        cmocka_unit_test(queued_run_can_be_paused_cancelled_and_deleted),
        cmocka_unit_test(priority_edit_applies_to_queued_run),
        cmocka_unit_test(queued_run_survives_edit),
        cmocka_unit_test(queued_run_survives_repeated_takeover),
        cmocka_unit_test(run_queued_on_dead_node_runs_elsewhere),
        cmocka_unit_test(job_runs_where_demand_fits_or_reports_no_fit),
        cmocka_unit_test(job_runs_in_parallel_up_to_its_limit),
        cmocka_unit_test(replace_policy_replaces_queued_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
