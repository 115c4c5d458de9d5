// test_fixed_delay.c - tests fixed-delay intervals, which count from the end of the previous run on any node.
#include "node/core/jobs/job/fixed_delay.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { PERIOD_MS = 10 * 60 * 1000 };

static struct support_core *const core = &support_core_fixture;
static const struct definition_trigger from_end = {
    .kind = DEFINITION_EVERY, .period_ms = PERIOD_MS, .from_end = true};

static struct job *job_of(struct definition definition)
{
    definition.triggers = &from_end;
    return support_core_job(core, &definition);
}

static void assert_due_at(const struct job *job, int64_t expected_ms)
{
    int64_t due_ms = 0;
    assert_true(fixed_delay_due_ms(&core->jobs, job, &job->triggers[0], &due_ms));
    assert_int_equal(due_ms, expected_ms);
}

static void assert_not_due(const struct job *job)
{
    int64_t due_ms;
    assert_false(fixed_delay_due_ms(&core->jobs, job, &job->triggers[0], &due_ms));
}

static void the_first_is_due_a_period_after_the_schedule_began(void **state)
{
    (void)state;
    const struct job *job = job_of(support_definition("sync"));
    assert_true(fixed_delay_is(&job->triggers[0]));
    assert_due_at(job, SUPPORT_WALL_MS + PERIOD_MS);
}

static void the_period_counts_from_the_end_of_the_last_run_of_any_node(void **state)
{
    (void)state;
    const struct node_id other = {{1}};
    struct job *job = job_of(support_definition("sync"));
    const struct ledger_claim claim = support_core_claim(core, job, SUPPORT_WALL_MS + PERIOD_MS, &other);
    assert_not_due(job); // nothing is due while the run is active
    support_core_advance(core, 3 * PERIOD_MS);
    support_core_end(core, job, &claim, LEDGER_FAILED);
    assert_due_at(job, SUPPORT_WALL_MS + 4 * PERIOD_MS);
}

static void nothing_is_due_before_the_last_retry_has_ended(void **state)
{
    (void)state;
    struct definition definition = support_definition("sync");
    definition.retry_times = 1;
    struct job *job = job_of(definition);
    struct ledger_claim claim = support_core_claim(core, job, SUPPORT_WALL_MS + PERIOD_MS, &core->self.id);
    support_core_advance(core, 2 * PERIOD_MS);
    support_core_end(core, job, &claim, LEDGER_FAILED);
    assert_not_due(job);
    claim.attempt = 2;
    claim.run.b[0] ^= 1;
    attempts_claim(&job->attempts, &claim);
    support_core_end(core, job, &claim, LEDGER_FAILED);
    assert_due_at(job, SUPPORT_WALL_MS + 3 * PERIOD_MS);
}

static void missed_run_restarts_the_interval(void **state)
{
    (void)state;
    struct job *job = job_of(support_definition("sync"));
    const struct ledger_claim claim =
        support_core_claim(core, job, SUPPORT_WALL_MS + PERIOD_MS, &core->self.id);
    const struct ledger_skip skip = {.occurrence = claim.occurrence,
                                     .last_due_ms = claim.occurrence.due_ms,
                                     .count = 1,
                                     .status = LEDGER_MISSED,
                                     .reason = "",
                                     .at_ms = SUPPORT_WALL_MS + 2 * PERIOD_MS};
    attempts_skip(&job->attempts, &skip);
    assert_due_at(job, SUPPORT_WALL_MS + 3 * PERIOD_MS);
}

static void time_bounds_apply_to_fixed_delays(void **state)
{
    (void)state;
    struct definition definition = support_definition("sync");
    definition.not_before_ms = SUPPORT_WALL_MS + 5 * PERIOD_MS;
    definition.not_after_ms = SUPPORT_WALL_MS + 6 * PERIOD_MS;
    struct job *job = job_of(definition);
    assert_due_at(job, definition.not_before_ms);
    FORCE(job->triggers[0].cursor.decided_ms) = definition.not_before_ms;
    assert_due_at(job, definition.not_after_ms);
    FORCE(job->triggers[0].cursor.decided_ms)++;
    assert_not_due(job);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(the_first_is_due_a_period_after_the_schedule_began),
        SUPPORT_CORE_TEST(the_period_counts_from_the_end_of_the_last_run_of_any_node),
        SUPPORT_CORE_TEST(nothing_is_due_before_the_last_retry_has_ended),
        SUPPORT_CORE_TEST(missed_run_restarts_the_interval),
        SUPPORT_CORE_TEST(time_bounds_apply_to_fixed_delays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
