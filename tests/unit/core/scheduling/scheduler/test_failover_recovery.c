// test_failover_recovery.c - tests recovery of due times whose claim was abandoned: they are claimed again or
// closed.
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;
static const struct definition_trigger every_hour = {
    .kind = DEFINITION_EVERY, .period_ms = 60 * MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
static const int64_t due_ms = SUPPORT_WALL_MS + 60 * MINUTE_MS;

struct scenario { // a due time that another node claimed before this node took over the job
    struct job *job;
    struct node_id other;
    struct ledger_claim claim;
};

static struct scenario scenario_of(struct definition definition)
{
    struct scenario scenario = {.other = support_core_add_peer(core, OTHER, NULL)};
    definition.triggers = &every_hour;
    scenario.job = support_core_job(core, &definition);
    scenario.claim = support_core_claim(core, scenario.job, due_ms, &scenario.other);
    FORCE(scenario.job->triggers[0].cursor.decided_ms) = due_ms;
    FORCE(scenario.job->attempts.takeover)++;
    FORCE(scenario.job->ownership.epoch.number)++;
    return scenario;
}

static struct scenario any_scenario(void)
{
    return scenario_of(support_definition("backup"));
}

static void recover_at(const struct scenario *scenario, int64_t ms_after_due)
{
    const struct attempts_key key =
        schedule_key(&core->schedule, scenario->job, &scenario->job->triggers[0], due_ms);
    support_core_advance(core, due_ms + ms_after_due - core->self.wall_ms);
    assert_true(recovery_if_claimed(&core->schedule, scenario->job, &key));
}

static void assert_reclaimed(const struct scenario *scenario, uint32_t attempt, enum frame_cause cause)
{
    assert_int_equal(core->ledger.writer.skip_count, 0);
    assert_int_equal(core->ledger.writer.claim_count, 1);
    const struct ledger_claim *claim = &core->ledger.writer.claims[0];
    assert_int_equal(claim->attempt, attempt);
    assert_memory_equal(&claim->executor, &core->self.id, sizeof claim->executor);
    assert_int_equal(scenario->job->pending.count, 1);
    assert_int_equal(scenario->job->pending.items[0].cause, cause);
}

static void assert_closed(enum ledger_status status, const char *reason)
{
    assert_int_equal(core->ledger.writer.claim_count, 0);
    assert_int_equal(core->ledger.writer.skip_count, 1);
    assert_int_equal(core->ledger.writer.skips[0].status, status);
    assert_non_null(strstr(reason_text(core->ledger.writer.skips[0].reason).text, reason));
}

static void claim_abandoned_before_due_time_starts_on_time(void **state)
{
    (void)state;
    const struct scenario scenario = any_scenario();
    recover_at(&scenario, -1000);
    assert_reclaimed(&scenario, 1, FRAME_SCHEDULED);
    assert_int_equal(scenario.job->pending.items[0].start_ms, due_ms);
}

static void claim_abandoned_by_a_live_node_is_caught_up(void **state)
{
    (void)state;
    const struct scenario scenario = any_scenario();
    recover_at(&scenario, 10000);
    assert_reclaimed(&scenario, 1, FRAME_CATCH_UP);
    recover_at(&scenario, 11000); // already pending, so it is not claimed twice
    assert_int_equal(core->ledger.writer.claim_count, 1);
}

static void executor_death_after_due_time_causes_a_retry(void **state)
{
    (void)state;
    const struct scenario scenario = any_scenario();
    support_core_lose(core, &scenario.other);
    recover_at(&scenario, 10000);
    assert_reclaimed(&scenario, 2, FRAME_RETRY);
}

static void executor_death_before_due_time_is_not_a_retry(void **state)
{
    (void)state;
    const struct scenario scenario = any_scenario();
    support_core_lose(core, &scenario.other);
    recover_at(&scenario, -1000);
    assert_reclaimed(&scenario, 1, FRAME_SCHEDULED);
}

static void a_job_that_only_reports_losses_is_not_run_again(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.on_lost = DEFINITION_ON_LOST_REPORT;
    const struct scenario scenario = scenario_of(definition);
    support_core_lose(core, &scenario.other);
    recover_at(&scenario, 10000);
    assert_closed(LEDGER_LOST, "node-101 died after claiming");
}

static void reported_run_is_left_alone_until_its_node_is_lost(void **state)
{
    (void)state;
    const struct scenario scenario = any_scenario();
    attempts_mark_running(&scenario.job->attempts, &scenario.claim.run, &scenario.job->ownership.epoch);
    recover_at(&scenario, 10000);
    assert_int_equal(core->ledger.writer.claim_count, 0);
    support_core_lose(core, &scenario.other);
    recover_at(&scenario, 10000);
    assert_reclaimed(&scenario, 2, FRAME_RETRY);
}

static void due_time_past_its_window_is_missed(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.catch_up_within_ms = 10 * MINUTE_MS;
    const struct scenario scenario = scenario_of(definition);
    recover_at(&scenario, 10 * MINUTE_MS + 1);
    assert_closed(LEDGER_MISSED, "node-101 claimed the run but did not start it");
}

static void due_time_within_its_window_is_caught_up(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.catch_up_within_ms = 10 * MINUTE_MS;
    const struct scenario scenario = scenario_of(definition);
    recover_at(&scenario, 10 * MINUTE_MS);
    assert_reclaimed(&scenario, 1, FRAME_CATCH_UP);
}

static void older_of_two_overdue_occurrences_is_missed(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.catch_up_within_ms = 180 * MINUTE_MS;
    const struct scenario scenario = scenario_of(definition);
    recover_at(&scenario, 60 * MINUTE_MS); // by now the next occurrence is due as well
    assert_closed(LEDGER_MISSED, "did not start it");
}

static void a_job_that_catches_up_on_all_runs_both(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.catch_up = DEFINITION_CATCH_UP_ALL;
    definition.catch_up_within_ms = 180 * MINUTE_MS;
    const struct scenario scenario = scenario_of(definition);
    recover_at(&scenario, 60 * MINUTE_MS);
    assert_reclaimed(&scenario, 1, FRAME_CATCH_UP);
}

static void cancelled_run_stays_cancelled(void **state)
{
    (void)state;
    const struct scenario scenario = any_scenario();
    struct support_record record = {0};
    struct run_request request = {.random = {1},
                                  .action = RUN_REQUEST_CANCEL,
                                  .namespace_name = "main",
                                  .name = "backup",
                                  .incarnation = 1,
                                  .run = scenario.claim.run,
                                  .not_before_ms = due_ms,
                                  .not_after_ms = due_ms + MINUTE_MS,
                                  .stamp = stamp_of_wall_ms(due_ms),
                                  .authority_number = 2};
    record.id = support_sign_run_request(&core->keys.alice, &request, &record.envelope);
    support_core_add_record(core, record);
    recover_at(&scenario, 10000);
    assert_closed(LEDGER_CANCELLED, "cancelled before attempt 1 started");
}

static void run_waits_after_two_nodes_died(void **state)
{
    (void)state;
    struct scenario scenario = any_scenario();
    const struct node_id third = support_core_add_peer(core, OTHER + 1, NULL);
    struct ledger_claim second = scenario.claim;
    second.attempt = 2;
    second.run.b[0] ^= 1;
    second.executor = third;
    second.epoch = (struct ledger_epoch){2, third};
    attempts_claim(&scenario.job->attempts, &second);
    FORCE(scenario.job->ownership.epoch.number) = 3;
    FORCE(scenario.job->attempts.takeover)++;
    support_core_lose(core, &scenario.other);
    support_core_lose(core, &third);
    recover_at(&scenario, 10000);
    assert_reclaimed(&scenario, 3, FRAME_RETRY);
    struct attempt *attempts =
        attempts_find(&scenario.job->attempts, &scenario.job->pending.items->key)->attempts;
    attempts[0].started_ms = attempts[1].started_ms = due_ms;
    schedule_wake(&core->schedule, scenario.job);
    assert_int_equal(scenario.job->pending.items->parked_for, REASON_WAITS_FOR_GUARD);
}

static void a_failed_run_is_tried_again_after_its_delay(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.retry_times = 1;
    definition.retry_delay_ms = 30000;
    const struct scenario scenario = scenario_of(definition);
    support_core_advance(core, due_ms + 1000 - core->self.wall_ms);
    support_core_end(core, scenario.job, &scenario.claim, LEDGER_FAILED);
    recover_at(&scenario, 2000);
    assert_reclaimed(&scenario, 2, FRAME_RETRY);
    assert_int_equal(scenario.job->pending.items[0].start_ms, due_ms + 1000 + 30000);
}

static void paused_job_is_not_retried(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.retry_times = 1;
    const struct scenario scenario = scenario_of(definition);
    support_core_advance(core, due_ms + 1000 - core->self.wall_ms);
    support_core_end(core, scenario.job, &scenario.claim, LEDGER_FAILED);
    FORCE(scenario.job->spec.is_paused) = true;
    recover_at(&scenario, 2000);
    assert_int_equal(core->ledger.writer.claim_count, 0);
    FORCE(scenario.job->spec.is_paused) = false;
    recover_at(&scenario, 3000);
    assert_reclaimed(&scenario, 2, FRAME_RETRY);
}

static void claim_learned_after_takeover_waits_for_the_next_takeover(void **state)
{
    (void)state;
    const struct scenario scenario = any_scenario();
    // The claim arrived after this takeover began
    scenario.job->attempts.items[0].attempts[0].takeover = scenario.job->attempts.takeover;
    recover_at(&scenario, 10000);
    assert_int_equal(core->ledger.writer.claim_count + core->ledger.writer.skip_count, 0);
    assert_true(scenario.job->ranking.recheck_ms > core->self.now_ms);
}

static void unclaimed_due_time_needs_no_recovery(void **state)
{
    (void)state;
    const struct scenario scenario = any_scenario();
    const struct attempts_key key =
        schedule_key(&core->schedule, scenario.job, &scenario.job->triggers[0], due_ms + 60 * MINUTE_MS);
    assert_false(recovery_if_claimed(&core->schedule, scenario.job, &key));
}

static void run_for_changed_files_awaits_no_offline_node(void **state)
{
    (void)state;
    static const struct definition_trigger on_file = {
        .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct definition definition = support_definition("ingest");
    definition.triggers = &on_file;
    struct job *job = support_core_job(core, &definition);
    assert_true(schedule_fire(&core->schedule, job,
                              &(struct attempts_key){.schedule_version = job->spec.schedule_version,
                                                     .target = jobs_target(&core->jobs, job),
                                                     .cause = {{1}}}));
    const struct attempts_key key = job->pending.items[0].key;
    jobs_clear_pending(&core->jobs, job); // as after a restart
    support_core_advance(core, 1000);
    support_core_lose(core, &other);
    FORCE(job->evidence.takeover_ms) = core->self.now_ms;
    FORCE(job->evidence.known.horizon_ms) = FORCE(job->evidence.known.lost_ms) = (int64_t)core->self.now_ms;
    FORCE(job->evidence.replica_ms) = core->self.now_ms;
    assert_int_equal(evidence_at(&core->jobs, job, core->self.wall_ms - 1000), EVIDENCE_AWAITED);
    assert_true(recovery_if_claimed(&core->schedule, job, &key));
    assert_int_equal(job->pending.count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(claim_abandoned_before_due_time_starts_on_time),
        SUPPORT_CORE_TEST(claim_abandoned_by_a_live_node_is_caught_up),
        SUPPORT_CORE_TEST(executor_death_after_due_time_causes_a_retry),
        SUPPORT_CORE_TEST(executor_death_before_due_time_is_not_a_retry),
        SUPPORT_CORE_TEST(a_job_that_only_reports_losses_is_not_run_again),
        SUPPORT_CORE_TEST(reported_run_is_left_alone_until_its_node_is_lost),
        SUPPORT_CORE_TEST(due_time_past_its_window_is_missed),
        SUPPORT_CORE_TEST(due_time_within_its_window_is_caught_up),
        SUPPORT_CORE_TEST(older_of_two_overdue_occurrences_is_missed),
        SUPPORT_CORE_TEST(a_job_that_catches_up_on_all_runs_both),
        SUPPORT_CORE_TEST(cancelled_run_stays_cancelled),
        SUPPORT_CORE_TEST(run_waits_after_two_nodes_died),
        SUPPORT_CORE_TEST(a_failed_run_is_tried_again_after_its_delay),
        SUPPORT_CORE_TEST(paused_job_is_not_retried),
        SUPPORT_CORE_TEST(claim_learned_after_takeover_waits_for_the_next_takeover),
        SUPPORT_CORE_TEST(run_for_changed_files_awaits_no_offline_node),
        SUPPORT_CORE_TEST(unclaimed_due_time_needs_no_recovery),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
