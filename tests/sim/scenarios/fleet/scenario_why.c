// scenario_why.c - the `why` command: the reason, who paused the job, node events, and the nearest due times.
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"

#include <stdio.h>
#include <string.h>

struct report {       // the collected replies to one `why` request
    uint64_t last_ms; // time of the newest event-log entry
    bool is_due;
    int64_t before_ms, after_ms;
    enum ledger_status status;
    char reason[256];
    char lines[4096]; // "NODE: TEXT" lines, in the order received
};

static void collect_reply(const struct control_reply *reply, void *context)
{
    struct report *report = context;
    if (reply->kind == CONTROL_REPLY_WHY) {
        report->is_due = reply->is.why.is_due;
        report->before_ms = reply->is.why.before_ms;
        report->after_ms = reply->is.why.after_ms;
        report->status = reply->is.why.status;
        reason_copy(report->reason, sizeof report->reason, reason_text(reply->is.why.reason).text);
    } else if (reply->kind == CONTROL_REPLY_EVENT_LOG) {
        size_t used = strlen(report->lines);
        snprintf(report->lines + used, sizeof report->lines - used, "%s: %s\n", reply->is.log_entry.node,
                 reason_text(reply->is.log_entry.what).text);
        assert_true((uint64_t)reply->is.log_entry.at_ms >= report->last_ms); // entries arrive in time order
        report->last_ms = (uint64_t)reply->is.log_entry.at_ms;
    }
}

static struct report why(struct sim_node *node, const char *job, const char *time)
{
    struct report report = {0};
    scenario_request(node,
                     &(struct control_request){.kind = CONTROL_WHY, .job = job, .at_ms = scenario_time(time)},
                     collect_reply, &report);
    return report;
}

static void expect_text(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("\"%s\" does not contain \"%s\"", text, part);
}

static const struct sim_job minutely = {.name = "job", .every_ms = MINUTES(1), .work = {"for=300"}};

static void why_names_nearest_due_times(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], &minutely);
    scenario_until(sim, "2026-09-22 10:05:30");
    struct report report = why(sim->nodes[0], "main/job", "2026-09-22 10:03:17");
    assert_false(report.is_due);
    assert_int_equal(report.before_ms, scenario_time("2026-09-22 10:03:00"));
    assert_int_equal(report.after_ms, scenario_time("2026-09-22 10:04:00"));
    scenario_end(sim);
}

static void why_names_operator_who_paused(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 1, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], &minutely);
    scenario_until(sim, "2026-09-22 10:02:30");
    scenario_pause(sim->nodes[0], "job");
    scenario_until(sim, "2026-09-22 10:03:02");
    // No skip record has been written yet
    struct report report = why(sim->nodes[0], "main/job", "2026-09-22 10:03:00");
    assert_int_equal(report.status, LEDGER_OPEN);
    expect_text(report.reason, "paused by ");
    report = why(sim->nodes[0], "main/job", "2026-09-22 11:00:00");
    expect_text(report.reason, "in the future; paused by ");
    scenario_until(sim, "2026-09-22 10:06:02");
    report = why(sim->nodes[0], "main/job", "2026-09-22 10:03:00");
    assert_int_equal(report.status, LEDGER_SKIPPED);
    expect_text(report.reason, "paused by ");
    scenario_end(sim);
}

static void why_explains_no_eligible_node(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 3, "2026-09-22 10:00:20");
    struct sim_job job = minutely;
    job.node = "n2";
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:02:30");
    sim_node_power_cut(sim->nodes[1]);
    scenario_until(sim, "2026-09-22 10:04:10");
    struct report report = why(sim->nodes[0], "main/job", "2026-09-22 10:04:00");
    assert_int_equal(report.status, LEDGER_OPEN);
    expect_text(report.reason, "blocked: no eligible node: n2 is offline");
    scenario_until(sim, "2026-09-22 10:30:00");
    report = why(sim->nodes[2], "main/job", "2026-09-22 10:05:00");
    assert_int_equal(report.status, LEDGER_BLOCKED);
    expect_text(report.reason, "no eligible node: n2 is offline");
    scenario_end(sim);
}

static void why_lists_events_of_the_jobs_nodes(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 3, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], &minutely);
    scenario_until(sim, "2026-09-22 10:02:30");
    struct sim_node *owner = scenario_owner(sim, "job");
    assert_non_null(owner);
    sim_node_stop(owner);
    sim_run(sim, SECONDS(20));
    sim_node_continue(owner);
    scenario_until(sim, "2026-09-22 10:03:30");
    struct report report = why(scenario_other(sim, owner), "main/job", "2026-09-22 10:03:00");
    expect_text(report.lines, "was stopped or asleep");
    expect_text(report.lines, "took over the job");
    sim_node_step_clock(scenario_owner(sim, "job"), 5000);
    scenario_until(sim, "2026-09-22 10:06:30");
    report = why(scenario_other(sim, scenario_owner(sim, "job")), "main/job", "2026-09-22 10:04:00");
    expect_text(report.lines, "the clock was set forward by ");
    scenario_end(sim);
}

static void why_reports_restart(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 1, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], &minutely);
    scenario_until(sim, "2026-09-22 10:02:30");
    sim_node_kill(sim->nodes[0]);
    sim_run(sim, SECONDS(10));
    sim_node_start(sim->nodes[0]);
    scenario_until(sim, "2026-09-22 10:04:00");
    struct report report = why(sim->nodes[0], "main/job", "2026-09-22 10:03:00");
    expect_text(report.lines, "n1: agent started (generation 2)");
    scenario_end(sim);
}

static void why_distinguishes_repeated_takeover(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 3, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], &minutely);
    scenario_until(sim, "2026-09-22 10:02:30");
    struct sim_node *owner = scenario_owner(sim, "job");
    sim_node_kill(owner);
    sim_run(sim, SECONDS(10));
    struct sim_node *heir = scenario_owner(sim, "job");
    assert_ptr_not_equal(heir, owner);
    sim_node_start(owner);
    sim_run(sim, SECONDS(2));
    assert_ptr_equal(scenario_owner(sim, "job"), heir);
    scenario_until(sim, "2026-09-22 10:03:05");
    struct report report = why(heir, "main/job", "2026-09-22 10:03:00");
    expect_text(report.lines, "took over the job");
    expect_text(report.lines, "reacquired the job");
    expect_text(report.lines, " after a node came back");
    scenario_end(sim);
}

static void collect_newest_run(const struct control_reply *reply, void *context)
{
    int64_t *newest_ms = context;
    if (reply->kind == CONTROL_REPLY_RUN)
        *newest_ms = MAX_OF(*newest_ms, reply->is.run.due_ms);
}

static int64_t newest_run_ms(struct sim_node *node)
{
    int64_t newest_ms = 0;
    scenario_request(
        node, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/job", .run = "", .limit = 9},
        collect_newest_run, &newest_ms);
    return newest_ms;
}

// A manual run has no due time, so it is listed under the time of its claim. Here it is claimed twice: the
// owner's network process restarts while the run is queued. Which claim sorts first depends on the run ids,
// hence several seeds.
static void why_finds_manual_run_that_was_claimed_again(void **state)
{
    (void)state;
    static const struct sim_job job = {
        .name = "job", .every_ms = HOURS(24), .busy = DEFINITION_BUSY_QUEUE, .work = {"for=20000"}};
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = scenario_begin(seed, 3, "2026-09-22 10:00:20");
        struct report report = {0};
        scenario_define(sim->nodes[0], &job);
        sim_run(sim, SECONDS(5));
        struct sim_node *owner = scenario_owner(sim, "job"), *other = scenario_other(sim, owner);
        for (int i = 0; i < 2; i++, sim_run(sim, SECONDS(2)))
            scenario_run_now(owner, "job");
        const int64_t claimed_ms = newest_run_ms(other);
        sim_node_kill_network(owner);
        sim_run(sim, MINUTES(2));
        const int64_t listed_ms = newest_run_ms(other);
        scenario_request(
            other, &(struct control_request){.kind = CONTROL_WHY, .job = "main/job", .at_ms = listed_ms},
            collect_reply, &report);
        assert_int_equal(report.status, LEDGER_OK);
        assert_int_equal(listed_ms, claimed_ms);
        scenario_end(sim);
    }
}

static void why_shows_the_run_and_says_so_if_the_event_log_is_cut(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], &minutely);
    scenario_until(sim, "2026-09-22 10:01:30");
    sim_inject_log_entries(sim->nodes[0], 500);
    sim_run(sim, SECONDS(5));
    expect_text(why(sim->nodes[0], "main/job", "2026-09-22 10:01:00").lines, "started run");
    struct sim_answer *answer = sim_client_request(
        sim, sim->nodes[0], &(struct control_request){.kind = CONTROL_WHY, .job = "main/job", .run = ""});
    expect_text(answer->text, "event log");
    sim_answer_free(answer);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(why_names_nearest_due_times),
        cmocka_unit_test(why_names_operator_who_paused),
        cmocka_unit_test(why_explains_no_eligible_node),
        cmocka_unit_test(why_lists_events_of_the_jobs_nodes),
        cmocka_unit_test(why_reports_restart),
        cmocka_unit_test(why_shows_the_run_and_says_so_if_the_event_log_is_cut),
        cmocka_unit_test(why_distinguishes_repeated_takeover),
        cmocka_unit_test(why_finds_manual_run_that_was_claimed_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
