// scenario_zone_rules.c - nodes whose rules for a job's time zone are an hour apart run each local time once.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_report.h"

#include "node/core/jobs/job/alert_policy.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <string.h>

// 08:00 local time is 15:00 UTC by the new rules and 16:00 UTC by the old ones.
static const char NEW[] = "Etc/GMT+7", OLD[] = "Etc/GMT+8";

// The oracle accepts every quarter of an hour, so that the tests can assert the exact times.
static const struct sim_job BILL = {.name = "bill",
                                    .cron = "0 8 * * *",
                                    .zone = "America/Vancouver",
                                    .every_ms = MINUTES(15),
                                    .catch_up = DEFINITION_CATCH_UP_NONE,
                                    .work = {"for=1000"}};

static void install(struct sim_node *node, const char *rules)
{
    node->runner.zone_version = rules == NEW ? "# version 2026f\n" : "# version 2025b\n";
    sim_runner_set_zones(&node->runner, rules);
}

static void restart(struct sim_node *node)
{
    sim_node_kill(node);
    sim_node_start(node);
}

// Starts one node per letter of `releases`: n for the new rules, o for the old ones.
static struct sim *begin(uint64_t seed, const char *releases, const struct sim_job *job)
{
    struct sim *sim = scenario_begin(seed, strlen(releases), "2026-12-01 14:45:00");
    for (size_t i = 0; releases[i]; i++) {
        install(sim->nodes[i], releases[i] == 'n' ? NEW : OLD);
        restart(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(20));
    scenario_define(sim->nodes[0], job);
    sim_run(sim, MINUTES(1));
    return sim;
}

static void until(struct sim *sim, const char *time)
{
    char text[32];
    snprintf(text, sizeof text, "2026-12-01 %s:00", time);
    scenario_until(sim, text);
}

// Returns the UTC times at which the job has started, such as "15:00 16:00".
static const char *start_times(const struct sim *sim)
{
    static char text[256];
    size_t size = 0;
    text[0] = 0;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const int minute = (int)(sim->check->starts[i].started_wall_ms / 60000 % (24 * 60));
        if (strcmp(sim->check->starts[i].job, "main/bill") == 0)
            size += (size_t)snprintf(text + size, sizeof text - size, "%s%02d:%02d", size ? " " : "",
                                     minute / 60, minute % 60);
    }
    return text;
}

static void count_bad(const struct control_reply *reply, void *context)
{
    const enum ledger_status status = reply->is.run.status;
    *(size_t *)context += reply->kind == CONTROL_REPLY_RUN &&
                          (status == LEDGER_OPEN || status == LEDGER_MISSED || status == LEDGER_DENIED);
}

static void end(struct sim *sim, struct sim_node *witness, const char *times)
{
    size_t bad = 0;
    until(sim, "17:10");
    assert_string_equal(start_times(sim), times);
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = "main/bill", .run = "", .limit = 100, .local = true};
    scenario_request(witness, &request, count_bad, &bad);
    assert_int_equal(bad, 0);
    scenario_end(sim);
}

static void takeover_by_later_rules_repeats_nothing(void **state)
{
    (void)state;
    struct sim *sim = begin(1, "no", &BILL);
    until(sim, "15:10");
    sim_node_power_cut(sim->nodes[0]);
    until(sim, "15:50");
    restart(sim->nodes[1]);
    end(sim, sim->nodes[1], "15:00");
}

static void new_owner_that_was_no_replica_repeats_nothing(void **state)
{
    (void)state;
    struct sim *sim = begin(2, "nnnnoo", &BILL);
    until(sim, "15:40");
    for (size_t i = 0; i < 4; i++) {
        sim_node_power_cut(sim->nodes[i]);
        sim_run(sim, MINUTES(1));
    }
    end(sim, sim->nodes[4], "15:00");
}

static void takeover_by_earlier_rules_runs_once(void **state)
{
    (void)state;
    struct sim_job job = BILL;
    for (int is_after = 0; is_after < 2; is_after++) {
        job.catch_up = is_after ? DEFINITION_CATCH_UP_ALL : DEFINITION_CATCH_UP_NONE;
        job.catch_up_within_ms = is_after ? HOURS(5) : 0;
        struct sim *sim = begin(3, "noo", &job);
        until(sim, is_after ? "16:10" : "15:30");
        sim_node_power_cut(sim->nodes[1]);
        sim_node_power_cut(sim->nodes[2]);
        end(sim, sim->nodes[0], is_after ? "16:00" : "15:30");
    }
}

static void update_of_running_owner_keeps_one_run(void **state)
{
    (void)state;
    struct sim *sim = begin(4, "o", &BILL);
    until(sim, "15:30");
    install(sim->nodes[0], NEW);
    end(sim, sim->nodes[0], "15:30");
    sim = begin(5, "n", &BILL);
    until(sim, "15:30");
    install(sim->nodes[0], OLD);
    end(sim, sim->nodes[0], "15:00");
}

static void local_times_within_the_change_each_run_once(void **state)
{
    (void)state;
    struct sim_job job = BILL;
    job.cron = "0,30 8 * * *";
    struct sim *sim = begin(6, "o", &job);
    until(sim, "16:10");
    install(sim->nodes[0], NEW);
    end(sim, sim->nodes[0], "16:00 16:10");
    job.cron = "0 8,9 * * *";
    sim = begin(7, "n", &job);
    until(sim, "15:30");
    install(sim->nodes[0], OLD);
    end(sim, sim->nodes[0], "15:00 17:00");
    job.cron = "0 * * * *"; // whole hours do not move an hourly job
    sim = begin(8, "n", &job);
    until(sim, "15:30");
    install(sim->nodes[0], OLD);
    end(sim, sim->nodes[0], "15:00 16:00 17:00");
}

static void fleet_follows_an_update_without_an_edit(void **state)
{
    (void)state;
    struct sim *sim = begin(9, "ooooo", &BILL);
    for (size_t i = 0; i < sim->node_count; i++) {
        install(sim->nodes[i], NEW);
        sim_run(sim, MINUTES(1));
    }
    end(sim, sim->nodes[0], "15:00");
}

static void tasks_and_retries_run_on_the_other_release(void **state)
{
    (void)state;
    struct sim_job job = BILL;
    job.parts = (struct spread){.kind = SPREAD_SHARDS, .count = 3};
    struct sim *sim = begin(10, "nno", &job);
    end(sim, sim->nodes[0], "15:00 15:00 15:00"); // avoids the node that would have to wait
    sim = begin(11, "noo", &job);
    end(sim, sim->nodes[1], "16:00 16:00 16:00");
    job.parts = (struct spread){.kind = SPREAD_NODES, .count = 3};
    sim = begin(12, "nno", &job);
    end(sim, sim->nodes[0], "15:00 15:00 16:00");
    job = BILL;
    job.work[1] = "fails=1";
    job.retry_times = 1;
    job.retry_delay_ms = SECONDS(5);
    job.retry_on = DEFINITION_RETRY_ON_OTHER;
    sim = begin(13, "no", &job);
    end(sim, sim->nodes[0], "15:00 16:00");
}

static void claim_of_dead_owner_is_recovered_once(void **state)
{
    (void)state;
    struct sim *sim = begin(14, "no", &BILL);
    scenario_until(sim, "2026-12-01 14:59:59");
    sim_node_power_cut(sim->nodes[0]);
    end(sim, sim->nodes[1], "16:00");
}

static void get_warning(const struct control_reply *reply, void *context)
{
    for (size_t i = 0; i < reply->is.status.problem_count; i++)
        if (reason_code(reply->is.status.problems[i]) == REASON_FINDING_ZONE_DATA_DIFFERS)
            reason_copy(context, 256, reason_text(reply->is.status.problems[i]).text);
}

static void assert_warning(struct sim_node *node, const char *part)
{
    char text[256] = "";
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     get_warning, text);
    if (!*part || !strstr(text, part))
        assert_string_equal(text, part);
    assert_int_equal(sim_report_metrics(node).differing_zone_count, *part != 0);
}

static void only_a_zone_in_use_is_reported(void **state)
{
    (void)state;
    static const struct definition_trigger OF_ALL = {
        .kind = DEFINITION_ALERT, .changes = DEFINITION_OF_ALL, .delay_ms = MINUTES(2)};
    struct sim *sim =
        begin(15, "no", &(struct sim_job){.name = "phone", .waits = &OF_ALL, .work = {"for=9"}});
    sim_run(sim, MINUTES(3));
    assert_warning(sim->nodes[0], "");
    sim->nodes[1]->runner.zone_version = ""; // no tzdata.zi
    restart(sim->nodes[1]);
    scenario_define(sim->nodes[0], &BILL);
    sim_run(sim, MINUTES(3));
    assert_warning(sim->nodes[0], "for America/Vancouver from that of node n2: 2026f here, unknown there");
    assert_warning(sim->nodes[1], "jobs follow the rules on n1");
    assert_int_equal(scenario_starts(sim, "phone"), 1);
    sim_runner_set_zones(&sim->nodes[1]->runner, "America/Phoenix"); // another past, the same future
    sim_run(sim, MINUTES(1));
    assert_warning(sim->nodes[0], "");
    assert_int_equal(scenario_starts(sim, "phone"), 2);
    for (size_t i = 0; i < sim->check->start_count; i++) {
        struct alert alert;
        assert_true(alert_decode(&sim->check->starts[i].cause, &alert) && alert_is_of_zones(&alert));
    }
    sim_runner_set_zones(&sim->nodes[1]->runner, "");
    sim_run(sim, SECONDS(20));
    assert_int_equal(sim_report_metrics(sim->nodes[0]).differing_zone_count, 1);
    install(sim->nodes[1], OLD);
    scenario_delete(sim->nodes[0], "bill");
    sim_run(sim, SECONDS(20));
    assert_warning(sim->nodes[0], "");
    scenario_end(sim);
}

static void shards_of_a_new_job_avoid_later_rules(void **state)
{
    (void)state;
    struct sim_job job = BILL;
    job.parts = (struct spread){.kind = SPREAD_SHARDS, .count = 2};
    struct sim *sim = scenario_begin(16, 2, "2026-12-01 14:59:00");
    scenario_until(sim, "2026-12-01 14:59:50");
    for (size_t i = 0; i < 2; i++) {
        install(sim->nodes[i], i ? OLD : NEW);
        restart(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(3));
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-12-01 15:00:01");
    assert_string_equal(start_times(sim), "15:00 15:00");
    scenario_end(sim);
}

static void define_after(struct sim *sim, const char *name, const char *upstream,
                         enum definition_spread spread)
{
    const struct definition_trigger after = {.kind = DEFINITION_AFTER, .jobs = &upstream, .job_count = 1};
    scenario_define(sim->nodes[0], &(struct sim_job){.name = name, .waits = &after, .spread = spread});
}

static void per_node_chain_has_one_run_per_step(void **state)
{
    (void)state;
    struct sim_job job = BILL;
    job.spread = DEFINITION_SPREAD_ALL;
    job.wait_limit_ms = MINUTES(5);
    for (int is_later = 0; is_later < 2; is_later++) {
        struct sim *sim = begin(17, is_later ? "onn" : "noo", &job);
        define_after(sim, "pack", "main/bill", DEFINITION_SPREAD_ALL);
        define_after(sim, "merge", "main/pack", BILL.spread);
        until(sim, "15:30");
        restart(sim->nodes[0]);
        until(sim, "15:59");
        assert_int_equal(scenario_starts(sim, "merge"), 0);
        until(sim, "16:02");
        assert_int_equal(scenario_starts(sim, "pack"), 3);
        assert_int_equal(scenario_starts(sim, "merge"), 1);
        end(sim, sim->nodes[1], is_later ? "15:00 15:00 16:00" : "16:00 16:00 16:00");
    }
}

static void per_node_job_runs_once_when_its_rules_change(void **state)
{
    (void)state;
    struct sim_job job = BILL;
    job.spread = DEFINITION_SPREAD_ALL;
    struct sim *sim = begin(18, "no", &job);
    until(sim, "15:30");
    sim_node_power_cut(sim->nodes[0]);
    end(sim, sim->nodes[1], "15:00 16:00");
    sim = begin(19, "oo", &job);
    until(sim, "15:30");
    install(sim->nodes[0], NEW);
    end(sim, sim->nodes[1], "15:30 16:00");
}

static void per_node_join_by_window_pairs_one_day(void **state)
{
    (void)state;
    static const char *const BOTH[] = {"main/bill", "main/late"};
    static const struct definition_trigger BY_DAY = {
        .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true, .expression = "0 8 * * *"};
    struct sim_job job = BILL;
    job.spread = DEFINITION_SPREAD_ALL;
    struct sim *sim = begin(20, "no", &job);
    job.name = "late";
    job.cron = "0 9 * * *";
    scenario_define(sim->nodes[0], &job);
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "join", .waits = &BY_DAY, .zone = BILL.zone, .spread = job.spread});
    until(sim, "17:01");
    assert_int_equal(scenario_starts(sim, "join"), 2);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(takeover_by_later_rules_repeats_nothing),
        cmocka_unit_test(new_owner_that_was_no_replica_repeats_nothing),
        cmocka_unit_test(takeover_by_earlier_rules_runs_once),
        cmocka_unit_test(update_of_running_owner_keeps_one_run),
        cmocka_unit_test(local_times_within_the_change_each_run_once),
        cmocka_unit_test(fleet_follows_an_update_without_an_edit),
        cmocka_unit_test(tasks_and_retries_run_on_the_other_release),
        cmocka_unit_test(claim_of_dead_owner_is_recovered_once),
        cmocka_unit_test(only_a_zone_in_use_is_reported),
        cmocka_unit_test(shards_of_a_new_job_avoid_later_rules),
        cmocka_unit_test(per_node_chain_has_one_run_per_step),
        cmocka_unit_test(per_node_job_runs_once_when_its_rules_change),
        cmocka_unit_test(per_node_join_by_window_pairs_one_day),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
