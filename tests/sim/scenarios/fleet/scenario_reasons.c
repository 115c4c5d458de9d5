// scenario_reasons.c - every outcome label of the metrics occurs, and neither wording nor names affect any of
// them.
#include "proto/local/metrics_counters.h"
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"

#include <string.h>

// Between them these jobs end in every way that the metrics distinguish.
static const struct sim_job JOBS[] = {
    {.name = "ok", .every_ms = SECONDS(30)},
    {.name = "pattern", .every_ms = SECONDS(30), .success_pattern = "DONE"},
    {.name = "memory", .every_ms = SECONDS(30), .work = {"oom"}},
    {.name = "crash", .every_ms = SECONDS(30), .work = {"signal=11"}},
    {.name = "exit", .every_ms = SECONDS(30), .work = {"exit=1"}},
    {.name = "breaker", .every_ms = SECONDS(10), .pause_after = 2, .work = {"exit=1"}},
    {.name = "total", .every_ms = SECONDS(30), .total_limit_ms = 2000, .work = {"for=5000"}},
    {.name = "slow", .every_ms = SECONDS(30), .time_limit_ms = 2000, .work = {"for=5000"}},
    {.name = "long", .every_ms = SECONDS(30), .work = {"for=100000"}},
    {.name = "queued",
     .every_ms = SECONDS(30),
     .busy = DEFINITION_BUSY_QUEUE,
     .wait_limit_ms = SECONDS(5),
     .work = {"for=100000"}},
    {.name = "paused", .every_ms = SECONDS(30)},
    {.name = "busy", .every_ms = SECONDS(30)},
    {.name = "dark", .every_ms = SECONDS(30), .blackout_minute = 1, .blackout_ms = MINUTES(2)},
    {.name = "each", .every_ms = SECONDS(30), .spread = DEFINITION_SPREAD_ALL},
    {.name = "strict", .every_ms = SECONDS(30), .spread = DEFINITION_SPREAD_ALL, .max_clock_error_ms = 1},
    {.name = "nowhere", .every_ms = SECONDS(30), .node = "absent"},
    {.name = "future", .every_ms = SECONDS(30), .needs = "teleport"},
    {.name = "punctual", .every_ms = SECONDS(10), .catch_up = DEFINITION_CATCH_UP_NONE},
};

static void add_metrics(const struct control_reply *reply, void *context)
{
    struct metrics *sum = context;
    const struct control_metrics *metrics = &reply->is.metrics;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_METRICS && i < metrics->outcome_count; i++)
        sum->outcomes[metrics_reason_index(metrics->outcomes[i].outcome, metrics->outcomes[i].reason)] +=
            metrics->outcomes[i].count;
}

static struct metrics scrape(struct sim_node *node)
{
    struct metrics sum = {0};
    scenario_request(node, &(struct control_request){.kind = CONTROL_METRICS, .job = "", .run = ""},
                     add_metrics, &sum);
    return sum;
}

static void drain(struct sim_node *node, bool undo)
{
    const struct control_request request = {.kind = CONTROL_DRAIN, .now = !undo, .undo = undo};
    sim_answer_free(sim_client_request(node->sim, node, &request));
}

static void note_problem(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_JOB)
        reason_append(context, reply->is.job.problem);
}

struct report {
    struct metrics metrics;
    struct reason breaker;           // the problem of the job that pauses itself
    struct reason_text breaker_text; // as it was rendered
    size_t start_count;
};

// Counters start at zero with the process, so the power cut comes first. The self-pause must survive it.
static struct report run_all_jobs(bool is_scrambled)
{
    struct report report = {0};
    struct sim *sim = scenario_begin(7, 1, "2026-09-22 09:58:00");
    struct sim_node *node = sim->nodes[0];
#ifdef KATYDID_TESTING
    reason_scramble(is_scrambled);
#else
    assert_false(is_scrambled);
#endif
    for (size_t i = 0; i < COUNT_OF(JOBS); i++)
        scenario_define(node, &JOBS[i]);
    scenario_until(sim, "2026-09-22 09:59:10");
    sim_node_power_cut(node);
    sim_run(sim, SECONDS(75));
    sim_node_switch_on(node);
    sim_run(sim, SECONDS(15));
    (void)scenario_pause(node, "paused");
    sim_run(sim, MINUTES(3));
    scenario_cancel(node, "long");
    scenario_until(sim, "2026-09-22 10:04:29");
    scenario_delete(node, "busy"); // after its next run was claimed
    scenario_define(node, &(struct sim_job){.name = "ok", .every_ms = SECONDS(45)}); // likewise
    sim_run(sim, SECONDS(10));
    drain(node, false);
    sim_run(sim, MINUTES(2));
    drain(node, true);
    sim_run(sim, MINUTES(1));
    report.metrics = scrape(node);
    scenario_request(node, &(struct control_request){.kind = CONTROL_JOBS, .job = "main/breaker", .run = ""},
                     note_problem, &report.breaker);
    report.breaker_text = reason_text(report.breaker.packed);
    assert_int_equal(reason_code(report.breaker.packed), REASON_SELF_PAUSED);
    assert_int_equal(scenario_starts(sim, "breaker"), 2);
    report.start_count = sim->check->start_count;
    scenario_end(sim);
    return report;
}

// A label that is added to metrics_reasons fails here until a job above raises it.
static void every_outcome_label_rises_above_zero(void **state)
{
    (void)state;
    const struct report report = run_all_jobs(false);
    size_t zero_count = 0;
    for (size_t i = 0; i < METRICS_REASON_COUNT; i++) {
        if (!report.metrics.outcomes[i])
            print_error("never counted: outcome=\"%s\" reason=\"%s\"\n",
                        ledger_status_text(metrics_reasons[i].outcome), metrics_reasons[i].name);
        zero_count += !report.metrics.outcomes[i];
    }
    assert_int_equal(zero_count, 0);
}

#ifdef KATYDID_TESTING
static void scrambled_wording_changes_no_outcome_label_or_self_pause(void **state)
{
    (void)state;
    const struct report plain = run_all_jobs(false), scrambled = run_all_jobs(true);
    assert_non_null(strstr(plain.breaker_text.text, "paused itself"));
    assert_null(strstr(scrambled.breaker_text.text, "paused"));
    assert_string_equal(plain.breaker.packed, scrambled.breaker.packed);
    assert_memory_equal(plain.metrics.outcomes, scrambled.metrics.outcomes, sizeof plain.metrics.outcomes);
    assert_int_equal(plain.start_count, scrambled.start_count);
}
#endif

struct skipped {
    size_t paused_count, drained_count;
};

static void count_skipped(const struct control_reply *reply, void *context)
{
    struct skipped *skipped = context;
    if (reply->kind != CONTROL_REPLY_RUN)
        return;
    if (reason_code(reply->is.run.reason) == REASON_PAUSED)
        skipped->paused_count += reply->is.run.count;
    if (reason_code(reply->is.run.reason) == REASON_DRAINED)
        skipped->drained_count += reply->is.run.count;
}

static void a_pause_during_a_drain_is_recorded_for_its_own_due_times_only(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    struct skipped skipped = {0};
    scenario_define(
        node, &(struct sim_job){.name = "each", .every_ms = SECONDS(10), .spread = DEFINITION_SPREAD_ALL});
    scenario_until(sim, "2026-09-22 10:01:05");
    drain(node, false);
    scenario_until(sim, "2026-09-22 10:02:05");
    (void)scenario_pause(node, "each");
    scenario_until(sim, "2026-09-22 10:02:35");
    scenario_resume(node, "each");
    scenario_until(sim, "2026-09-22 10:05:05");
    drain(node, true);
    sim_run(sim, SECONDS(20));
    scenario_request(
        node, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/each", .run = "", .limit = 100},
        count_skipped, &skipped);
    assert_int_equal(skipped.paused_count, 3);
    assert_int_equal(skipped.drained_count, 6 + 15);
    const struct metrics metrics = scrape(node);
    assert_int_equal(metrics.outcomes[metrics_reason_index(LEDGER_SKIPPED, "paused")], 3);
    assert_int_equal(metrics.outcomes[metrics_reason_index(LEDGER_SKIPPED, "drained")], 6 + 15);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_outcome_label_rises_above_zero),
#ifdef KATYDID_TESTING
        cmocka_unit_test(scrambled_wording_changes_no_outcome_label_or_self_pause),
#endif
        cmocka_unit_test(a_pause_during_a_drain_is_recorded_for_its_own_due_times_only),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
