// test_coalesce_results.c - tests that results of short-period jobs are buffered briefly and written as
// ranges.
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define SECOND_MS 1000LL

static struct support_core *const core = &support_core_fixture;

static struct job *job_every(int64_t period_ms)
{
    const struct definition_trigger trigger = {
        .kind = DEFINITION_EVERY, .period_ms = (uint64_t)period_ms, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition("poll");
    definition.triggers = &trigger;
    definition.busy = DEFINITION_BUSY_ALLOW;
    return support_core_job(core, &definition);
}

// Starts the run that is due at `second`, and returns a result for it that began 5 ms late and took 7 ms.
static struct ledger_result run_at(struct job *job, int64_t second)
{
    int64_t due_ms = SUPPORT_WALL_MS + second * SECOND_MS;
    const struct jobs_pending pending = {.key = schedule_key(&core->schedule, job, &job->triggers[0], due_ms),
                                         .attempt = 1};
    const struct ledger_claim claim = schedule_claim_of(&core->schedule, job, &pending.key, 1);
    support_core_launch(core, job, pending);
    return (struct ledger_result){.occurrence = claim.occurrence,
                                  .run = claim.run,
                                  .attempt = 1,
                                  .status = LEDGER_OK,
                                  .reason = "",
                                  .started_ms = due_ms + 5,
                                  .ended_ms = due_ms + 12,
                                  .count = 1,
                                  .generation = claim.executor_generation};
}

static bool end_at(struct job *job, int64_t second)
{
    const struct ledger_result result = run_at(job, second);
    // A run must have ended before its result is buffered
    runs_end(&core->runs, runs_find(&core->runs, &result.run));
    return coalesce_result(&core->runs, job, &result);
}

static const struct ledger_result *result_at(size_t at)
{
    assert_true(at < core->ledger.writer.result_count);
    return &core->ledger.writer.results[at];
}

static void adjacent_results_merge_in_any_order(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    static const int64_t order[] = {2, 1, 4, 3, 7};
    for (size_t i = 0; i < COUNT_OF(order); i++)
        assert_true(end_at(job, order[i]));
    assert_int_equal(core->ledger.writer.result_count, 0);
    coalesce_write_job(&core->runs, job->name);
    assert_int_equal(core->ledger.writer.result_count, 2);
    const struct ledger_result *range = result_at(0);
    assert_int_equal(range->count, 4);
    for (uint32_t i = 0; i < range->count; i++) {
        int64_t due_ms = SUPPORT_WALL_MS + (i + 1) * SECOND_MS;
        assert_int_equal(ledger_result_due_ms(range, i), due_ms);
        assert_int_equal(ledger_result_started_ms(range, i), due_ms + 5);
        assert_int_equal(ledger_result_ended_ms(range, i), due_ms + 12);
    }
    assert_int_equal(result_at(1)->count, 1);
    assert_int_equal(core->runs.finished_count, COUNT_OF(order));
    for (size_t i = 0; i < core->runs.finished_count; i++)
        assert_true(core->runs.finished[i]->ticket == RUNS_WRITTEN);
}

static void buffer_is_flushed_after_ten_seconds(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    assert_true(timer_expiry_ms(&core->self.timers, &core->runs.held.timer) == UINT64_MAX);
    assert_true(end_at(job, 1));
    assert_int_equal(timer_expiry_ms(&core->self.timers, &core->runs.held.timer),
                     core->self.now_ms + COALESCE_MS);
    support_core_advance(core, COALESCE_MS - 1);
    support_core_run_timers(core);
    assert_int_equal(core->ledger.writer.result_count, 0);
    support_core_advance(core, 1);
    support_core_run_timers(core);
    assert_int_equal(core->ledger.writer.result_count, 1);
    assert_true(timer_expiry_ms(&core->self.timers, &core->runs.held.timer) == UINT64_MAX);
}

static void full_buffer_is_flushed_at_once(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    for (int64_t second = 1; second < COALESCE_RESULTS_MAX; second++)
        assert_true(end_at(job, second));
    assert_int_equal(core->ledger.writer.result_count, 0);
    assert_true(end_at(job, COALESCE_RESULTS_MAX));
    assert_int_equal(result_at(0)->count, LIMIT_CLAIM_COUNT_MAX);
    assert_int_equal(core->runs.held.result_count, 0);
}

static void notable_result_flushes_its_jobs_buffer(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    assert_true(end_at(job, 1));
    struct ledger_result notable[] = {run_at(job, 2), run_at(job, 3), run_at(job, 4)};
    notable[0].status = LEDGER_FAILED;
    notable[1].output_bytes = 1;
    notable[2].attempt = 2;
    for (size_t i = 0; i < COUNT_OF(notable); i++) {
        assert_false(coalesce_result(&core->runs, job, &notable[i]));
        // Only the buffered result; the caller writes the notable one
        assert_int_equal(core->ledger.writer.result_count, 1);
    }
}

static void only_owners_buffer_and_only_short_periods(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    const struct ledger_result result = run_at(job, 1);
    FORCE(job->ownership.role) = OWNER_STATE_NONE; // another node took over the job during the run
    assert_false(coalesce_result(&core->runs, job, &result));
    FORCE(job->ownership.role) = OWNER_STATE_OWNER;
    assert_true(end_at(job, 2));
    jobs_reset_triggers(job, NULL, 0);
    struct definition definition = support_definition("slow");
    assert_false(end_at(support_core_job(core, &definition), 60));
}

static void replica_gets_provisional_results(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    const struct node_id replica = support_core_add_peer(core, SUPPORT_NODE + 1, NULL);
    assert_true(end_at(job, 1));
    assert_true(end_at(job, 2));
    assert_int_equal(support_core_count_sent(core, &replica, MESSAGE_PROVISIONAL), 2);
}

static void skip_at(struct job *job, int64_t second, const char *reason)
{
    int64_t due_ms = SUPPORT_WALL_MS + second * SECOND_MS;
    const struct attempts_key key = schedule_key(&core->schedule, job, &job->triggers[0], due_ms);
    const struct ledger_skip skip = {.occurrence = jobs_occurrence(job, &key),
                                     .last_due_ms = due_ms,
                                     .count = 1,
                                     .status = LEDGER_SKIPPED,
                                     .reason = reason,
                                     .at_ms = core->self.wall_ms};
    coalesce_skip(&core->runs, &skip, coalesce_step_ms(job, &key));
}

static void adjacent_skips_with_the_same_reason_merge(void **state)
{
    (void)state;
    struct job *job = job_every(SECOND_MS);
    skip_at(job, 1, "busy");
    skip_at(job, 2, "busy");
    skip_at(job, 3, "paused");
    skip_at(job, 5, "busy");
    assert_int_equal(core->ledger.writer.skip_count, 0);
    coalesce_write_all(&core->runs);
    assert_int_equal(core->ledger.writer.skip_count, 3);
    uint64_t count = 0;
    for (size_t i = 0; i < 3; i++)
        count += core->ledger.writer.skips[i].count;
    assert_int_equal(count, 4);
}

static void skip_of_a_long_period_is_written_at_once(void **state)
{
    (void)state;
    skip_at(job_every(60 * SECOND_MS), 60, "busy");
    assert_int_equal(core->ledger.writer.skip_count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(adjacent_results_merge_in_any_order),
        SUPPORT_CORE_TEST(buffer_is_flushed_after_ten_seconds),
        SUPPORT_CORE_TEST(full_buffer_is_flushed_at_once),
        SUPPORT_CORE_TEST(notable_result_flushes_its_jobs_buffer),
        SUPPORT_CORE_TEST(only_owners_buffer_and_only_short_periods),
        SUPPORT_CORE_TEST(replica_gets_provisional_results),
        SUPPORT_CORE_TEST(adjacent_skips_with_the_same_reason_merge),
        SUPPORT_CORE_TEST(skip_of_a_long_period_is_written_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
