// scenario_metrics.c - every node reports the same fleet metrics, counts each outcome once, and keeps the
// last success.
#include "proto/local/metrics_counters.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_report.h"

#include <string.h>

static const struct sim_job nightly = {.name = "backup", .every_ms = HOURS(24), .work = {"for=300"}};

struct scrape {
    size_t node_count, answered_count, job_count, known_count;
    uint32_t owned_count;
    struct metrics sum;
    struct control_job_health backup;
};

static void add_metrics(struct scrape *scrape, const struct control_metrics *metrics)
{
    scrape->node_count++;
    scrape->answered_count += metrics->answered;
    scrape->owned_count += metrics->jobs_owned;
    scrape->sum.takeovers += metrics->takeovers;
    for (size_t i = 0; i < metrics->outcome_count; i++)
        scrape->sum
            .outcomes[metrics_reason_index(metrics->outcomes[i].outcome, metrics->outcomes[i].reason)] +=
            metrics->outcomes[i].count;
    for (size_t i = 0; i < metrics->late_bucket_count; i++)
        scrape->sum.late_counts[i] += metrics->late_counts[i];
}

static void collect_reply(const struct control_reply *reply, void *context)
{
    struct scrape *scrape = context;
    if (reply->kind == CONTROL_REPLY_METRICS)
        add_metrics(scrape, &reply->is.metrics);
    if (reply->kind != CONTROL_REPLY_HEALTH)
        return;
    scrape->job_count++;
    scrape->known_count += reply->is.health.is_reported;
    if (strcmp(reply->is.health.job, "main/backup") == 0)
        scrape->backup = reply->is.health;
}

static struct scrape scrape(struct sim_node *node)
{
    struct scrape scrape = {0};
    scenario_request(node, &(struct control_request){.kind = CONTROL_METRICS, .job = "", .run = ""},
                     collect_reply, &scrape);
    return scrape;
}

static uint64_t counted(struct sim_node *node, enum ledger_status outcome, const char *reason)
{
    return scrape(node).sum.outcomes[metrics_reason_index(outcome, reason)];
}

static void restart_all(struct sim *sim, uint64_t off_ms)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, off_ms);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
}

// Checks every second, because a scrape can happen at any time.
static void the_last_success_outlives_restarts_and_its_owner(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 5, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], &nightly);
    scenario_run_now(sim->nodes[0], "backup");
    sim_run(sim, SECONDS(10));
    const int64_t success_ms = scrape(sim->nodes[0]).backup.last_success_ms;
    assert_in_range(success_ms, scenario_time("2026-09-22 10:00:20"), scenario_time("2026-09-22 10:01:00"));
    restart_all(sim, HOURS(3));
    sim_run(sim, SECONDS(30));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(scrape(sim->nodes[i]).backup.last_success_ms, success_ms);
    struct sim_node *owner = scenario_owner(sim, "backup"), *other = scenario_other(sim, owner);
    const uint64_t of_owner = sim_report_metrics(owner).takeover_count;
    const uint64_t takeovers = scrape(other).sum.takeovers - of_owner;
    sim_node_power_cut(owner);
    for (int i = 0; i < 30; i++, sim_run(sim, SECONDS(1))) {
        const struct scrape reported = scrape(other);
        assert_int_equal(reported.backup.last_success_ms, success_ms);
        assert_int_equal(reported.node_count, 5);
        assert_int_equal(reported.answered_count, 4);
    }
    assert_int_equal(scrape(other).sum.takeovers, takeovers + 1);
    scenario_end(sim);
}

// Pushes the job's history out of the two hours and few hundred items loaded at startup, then restarts.
static void bury_and_restart(struct sim *sim)
{
    restart_all(sim, HOURS(3));
    sim_run(sim, SECONDS(5));
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "chatty", .every_ms = SECONDS(1), .work = {"exit=1"}});
    sim_run(sim, SECONDS(520));
    scenario_delete(sim->nodes[0], "chatty");
    sim_run(sim, SECONDS(5));
    restart_all(sim, SECONDS(1));
}

static void job_counts_as_failing_until_it_succeeds(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job broken = nightly;
    broken.work[1] = "exit=1";
    scenario_define(node, &nightly);
    scenario_run_now(node, "backup");
    sim_run(sim, SECONDS(5));
    const int64_t success_ms = scrape(node).backup.last_success_ms;
    scenario_define(node, &broken);
    for (int i = 0; i < 20; i++, sim_run(sim, SECONDS(2)))
        scenario_run_now(node, "backup");
    assert_int_equal(counted(node, LEDGER_FAILED, "exit"), 20);
    bury_and_restart(sim);
    sim_run(sim, SECONDS(5));
    const struct control_job_health reported = scrape(node).backup;
    assert_true(success_ms && reported.last_success_ms == success_ms);
    assert_true(reported.failing == 1 && reported.last_failure == LEDGER_FAILED);
    assert_int_equal(counted(node, LEDGER_FAILED, "exit"), 0);
    scenario_define(node, &nightly);
    scenario_run_now(node, "backup");
    sim_run(sim, SECONDS(5));
    assert_int_equal(scrape(node).backup.failing, 0);
    scenario_end(sim);
}

// The skip record for a pause is rewritten repeatedly, each time covering the whole pause.
static void each_due_time_is_counted_once(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 3, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "backup", .every_ms = SECONDS(5), .work = {"for=300"}});
    sim_run(sim, SECONDS(60));
    (void)scenario_pause(sim->nodes[0], "backup");
    sim_run(sim, MINUTES(5));
    scenario_resume(sim->nodes[0], "backup");
    sim_run(sim, SECONDS(30));
    const size_t skipped_count = scenario_count(sim->nodes[0], "backup", LEDGER_SKIPPED);
    assert_int_equal(skipped_count, 60);
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(counted(sim->nodes[i], LEDGER_SKIPPED, "paused"), skipped_count);
    scenario_delete(sim->nodes[0], "backup");
    sim_run(sim, SECONDS(20));
    const struct scrape reported = scrape(sim->nodes[1]);
    uint64_t start_count = 0;
    for (size_t i = 0; i < METRICS_BUCKET_COUNT; i++)
        start_count += reported.sum.late_counts[i];
    assert_int_equal(start_count, scenario_starts(sim, "backup"));
    assert_int_equal(reported.sum.outcomes[metrics_reason_index(LEDGER_OK, "")], start_count);
    assert_int_equal(reported.sum.takeovers + reported.job_count, 0);
    scenario_end(sim);
}

static void per_node_job_reports_number_of_failing_nodes(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 4, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "backup",
                                                     .every_ms = SECONDS(20),
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .work = {"exit=1"}});
    sim_run(sim, SECONDS(30));
    assert_int_equal(scrape(sim->nodes[2]).backup.failing, 4);
    scenario_end(sim);
}

static void metrics_cover_more_jobs_than_one_page(void **state)
{
    (void)state;
    size_t count = 600;
    struct sim *sim = scenario_begin(5, 2, "2026-09-22 10:00:20");
    scenario_define_many(sim->nodes[0], count);
    (void)scenario_wait(sim, scenario_all_owned, &count, MINUTES(2));
    const struct scrape reported = scrape(sim->nodes[1]);
    assert_int_equal(reported.answered_count, 2);
    assert_int_equal(reported.known_count, count);
    assert_int_equal(reported.owned_count, count);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_success_outlives_restarts_and_its_owner),
        cmocka_unit_test(job_counts_as_failing_until_it_succeeds),
        cmocka_unit_test(each_due_time_is_counted_once),
        cmocka_unit_test(per_node_job_reports_number_of_failing_nodes),
        cmocka_unit_test(metrics_cover_more_jobs_than_one_page),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
