// test_concurrency_policy.c - tests the concurrency policy for a run that is due while a previous run is
// still active.
#include "node/core/scheduling/scheduler/concurrency_policy.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;

static struct job *add_job(enum definition_busy busy)
{
    struct definition definition = support_definition("backup");
    definition.busy = busy;
    return support_core_job(core, &definition);
}

static struct jobs_pending due(const struct job *job, int64_t minute, enum frame_cause cause)
{
    int64_t due_ms = SUPPORT_WALL_MS + minute * MINUTE_MS;
    return (struct jobs_pending){.key = schedule_key(&core->schedule, job, &job->triggers[0], due_ms),
                                 .attempt = 1,
                                 .start_ms = due_ms,
                                 .cause = (uint8_t)cause};
}

// Starts the run that is due at minute 1.
static void start_first(struct job *job)
{
    const struct jobs_pending pending = due(job, 1, FRAME_SCHEDULED);
    core->self.wall_ms = pending.start_ms;
    support_core_launch(core, job, pending);
    assert_int_equal(job->run_count, 1);
    support_core_drain(core);
}

// Returns the policy's decision for the run that is due at minute 2.
static enum start_decision decide(struct job *job, enum frame_cause cause)
{
    struct jobs_pending pending = due(job, 2, cause);
    core->self.wall_ms = pending.start_ms;
    enum start_decision decision = concurrency_decide(&core->schedule, job, &pending);
    if (decision == START_LATER)
        assert_int_equal(pending.cause, FRAME_QUEUED);
    return decision;
}

static void run_starts_when_the_job_is_idle(void **state)
{
    (void)state;
    static const enum definition_busy policies[] = {DEFINITION_BUSY_DEFAULT, DEFINITION_BUSY_QUEUE,
                                                    DEFINITION_BUSY_REPLACE, DEFINITION_BUSY_SKIP};
    for (size_t i = 0; i < COUNT_OF(policies); i++) {
        struct definition definition = support_definition((const char *[]){"a", "b", "c", "d"}[i]);
        definition.busy = policies[i];
        assert_int_equal(decide(support_core_job(core, &definition), FRAME_SCHEDULED), START_NOW);
    }
}

static void scheduled_run_is_skipped_by_default(void **state)
{
    (void)state;
    struct job *job = add_job(DEFINITION_BUSY_DEFAULT);
    start_first(job);
    assert_int_equal(decide(job, FRAME_SCHEDULED), START_NEVER);
    assert_int_equal(core->ledger.writer.skip_count, 1);
    assert_int_equal(core->ledger.writer.skips[0].status, LEDGER_SKIPPED);
    assert_int_equal(core->ledger.writer.skips[0].occurrence.due_ms, SUPPORT_WALL_MS + 2 * MINUTE_MS);
}

static void catch_up_run_waits_despite_skip_policy(void **state)
{
    (void)state;
    struct job *job = add_job(DEFINITION_BUSY_SKIP);
    start_first(job);
    assert_int_equal(decide(job, FRAME_CATCH_UP), START_LATER);
    assert_int_equal(core->ledger.writer.skip_count, 0);
}

static void event_run_is_queued_by_default(void **state)
{
    (void)state;
    struct jobs_pending event = {
        .key = {.schedule_version = 1, .cause = {{1}}}, .attempt = 1, .progress.caused_ms = SUPPORT_WALL_MS};
    struct job *job = add_job(DEFINITION_BUSY_DEFAULT);
    start_first(job);
    assert_int_equal(concurrency_decide(&core->schedule, job, &event), START_LATER);
    struct definition definition = support_definition("report");
    definition.busy = DEFINITION_BUSY_SKIP;
    job = support_core_job(core, &definition);
    start_first(job);
    event.cause = FRAME_SCHEDULED;
    assert_int_equal(concurrency_decide(&core->schedule, job, &event), START_NEVER);
}

static void replace_lets_no_pile_of_runs_wait(void **state)
{
    (void)state;
    struct job *job = add_job(DEFINITION_BUSY_REPLACE);
    start_first(job);
    for (int64_t minute = 2; minute < 4 + CONCURRENCY_PILE_COUNT; minute++) {
        const struct jobs_pending pending = due(job, minute, FRAME_SCHEDULED);
        core->self.wall_ms = pending.start_ms;
        jobs_add_pending(job, &pending);
    }
    assert_true(concurrency_is_replaced(&core->schedule, job, &job->pending.items[0]));
    assert_false(concurrency_is_replaced(&core->schedule, job, &job->pending.items[1]));
}

static void replace_terminates_the_run_and_waits(void **state)
{
    (void)state;
    struct job *job = add_job(DEFINITION_BUSY_REPLACE);
    start_first(job);
    assert_int_equal(decide(job, FRAME_SCHEDULED), START_LATER);
    const struct frame *signal = support_core_next_frame(core, FRAME_SIGNAL);
    assert_non_null(signal);
    assert_int_equal(signal->signal.action, FRAME_TERM);
    assert_memory_equal(&signal->run, &core->runs.items[0]->id, sizeof signal->run);
}

static void parallel_runs_are_allowed_up_to_a_limit(void **state)
{
    (void)state;
    struct job *job = add_job(DEFINITION_BUSY_ALLOW);
    start_first(job);
    assert_int_equal(decide(job, FRAME_SCHEDULED), START_NOW);
    FORCE(job->run_count) = LIMIT_ATTEMPT_MAX;
    assert_int_equal(decide(job, FRAME_SCHEDULED), START_LATER);
    FORCE(job->run_count) = 1;
}

static void full_queue_rejects_runs(void **state)
{
    (void)state;
    struct job *job = add_job(DEFINITION_BUSY_QUEUE);
    start_first(job);
    struct jobs_pending waiting = due(job, 1, FRAME_QUEUED);
    for (size_t i = 0; i < SCHEDULE_QUEUE_MAX; i++)
        jobs_add_pending(job, &waiting);
    assert_int_equal(decide(job, FRAME_SCHEDULED), START_LATER);
    jobs_add_pending(job, &waiting);
    assert_int_equal(decide(job, FRAME_SCHEDULED), START_NEVER);
}

static void remote_run_counts_while_its_node_is_alive(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct job *job = add_job(DEFINITION_BUSY_DEFAULT);
    const struct ledger_claim claim = support_core_claim(core, job, SUPPORT_WALL_MS + MINUTE_MS, &other);
    FORCE(job->ownership.epoch.number)++;
    // The other node did not report the run as active at takeover
    assert_int_equal(decide(job, FRAME_CATCH_UP), START_NOW);
    attempts_mark_running(&job->attempts, &claim.run, &job->ownership.epoch);
    assert_int_equal(decide(job, FRAME_CATCH_UP), START_LATER);
    support_core_lose(core, &other);
    assert_int_equal(decide(job, FRAME_CATCH_UP), START_NOW);
}

static void manual_rerun_yields_to_scheduled_runs(void **state)
{
    (void)state;
    struct job *job = add_job(DEFINITION_BUSY_DEFAULT);
    struct jobs_pending again = due(job, 1, FRAME_MANUAL), regular = due(job, 2, FRAME_SCHEDULED);
    again.key.cause.b[0] = 1;
    jobs_add_pending(job, &again);
    jobs_add_pending(job, &regular);
    core->self.wall_ms = regular.start_ms;
    assert_int_equal(concurrency_decide(&core->schedule, job, &again), START_LATER);
    assert_int_equal(concurrency_decide(&core->schedule, job, &regular), START_NOW);
    support_core_launch(core, job, again); // a rerun delays scheduled runs instead of skipping them
    assert_int_equal(concurrency_decide(&core->schedule, job, &regular), START_LATER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(run_starts_when_the_job_is_idle),
        SUPPORT_CORE_TEST(scheduled_run_is_skipped_by_default),
        SUPPORT_CORE_TEST(catch_up_run_waits_despite_skip_policy),
        SUPPORT_CORE_TEST(event_run_is_queued_by_default),
        SUPPORT_CORE_TEST(replace_terminates_the_run_and_waits),
        SUPPORT_CORE_TEST(replace_lets_no_pile_of_runs_wait),
        SUPPORT_CORE_TEST(parallel_runs_are_allowed_up_to_a_limit),
        SUPPORT_CORE_TEST(full_queue_rejects_runs),
        SUPPORT_CORE_TEST(remote_run_counts_while_its_node_is_alive),
        SUPPORT_CORE_TEST(manual_rerun_yields_to_scheduled_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
