// test_start_time_jitter.c - tests the start time of a due time: jitter, catch-up spread and deadlines.
#include "node/core/jobs/job/start_time_jitter.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

static struct support_core *const core = &support_core_fixture;
static const int64_t due_ms = SUPPORT_WALL_MS + HOUR_MS;

static const struct definition_trigger at_with_deadline = {
    .kind = DEFINITION_AT, .instants_ms = &due_ms, .instant_count = 1, .expires_ms = 10000};

static struct job *job_with(uint64_t jitter_ms, uint64_t spread_ms, const struct definition_trigger *trigger)
{
    struct definition definition = support_definition("backup");
    definition.jitter_ms = jitter_ms;
    definition.catch_up_spread_ms = spread_ms;
    if (trigger)
        definition.triggers = trigger;
    return support_core_job(core, &definition);
}

static struct attempts_key key_at(const struct job *job, int64_t at_ms)
{
    return schedule_key(&core->schedule, job, &job->triggers[0], at_ms);
}

static void jitter_delays_every_start_of_a_job_equally(void **state)
{
    (void)state;
    const struct job *job = job_with(HOUR_MS, 0, NULL);
    const struct attempts_key first = key_at(job, due_ms), next = key_at(job, due_ms + MINUTE_MS);
    int64_t span_ms = start_time_ms(&core->jobs, job, &first, due_ms - 2000) - due_ms;
    assert_in_range(span_ms, 1, HOUR_MS);
    assert_int_equal(start_time_ms(&core->jobs, job, &first, due_ms + 4000) - due_ms, span_ms);
    assert_int_equal(start_time_ms(&core->jobs, job, &next, due_ms) - next.due_ms, span_ms);
}

static void per_node_job_gets_different_jitter_on_each_node(void **state)
{
    (void)state;
    const struct job *job = job_with(HOUR_MS, 0, NULL);
    struct attempts_key here = key_at(job, due_ms), there = here;
    here.target = core->self.id;
    there.target = (struct node_id){{1}};
    assert_int_not_equal(start_time_ms(&core->jobs, job, &here, due_ms),
                         start_time_ms(&core->jobs, job, &there, due_ms));
}

static void catch_up_run_starts_within_its_spread(void **state)
{
    (void)state;
    const struct job *job = job_with(0, HOUR_MS, NULL);
    const struct attempts_key key = key_at(job, due_ms);
    int64_t in_time_ms = due_ms + START_TIME_LATE_MS, late_ms = in_time_ms + 1;
    assert_int_equal(start_time_ms(&core->jobs, job, &key, in_time_ms), due_ms);
    int64_t span_ms = start_time_ms(&core->jobs, job, &key, late_ms) - late_ms;
    assert_in_range(span_ms, 1, HOUR_MS);
    assert_int_equal(start_time_ms(&core->jobs, job, &key, late_ms + HOUR_MS), late_ms + HOUR_MS + span_ms);
}

static void jitter_also_delays_an_early_catch_up_run(void **state)
{
    (void)state;
    const struct job *job = job_with(HOUR_MS, 0, NULL);
    const struct attempts_key key = key_at(job, due_ms);
    int64_t start_ms = start_time_ms(&core->jobs, job, &key, due_ms);
    assert_true(start_ms > due_ms + 2 * START_TIME_LATE_MS); // otherwise the test would be vacuous
    assert_int_equal(start_time_ms(&core->jobs, job, &key, due_ms + 2 * START_TIME_LATE_MS), start_ms);
}

static void jitter_and_spread_end_halfway_to_the_deadline(void **state)
{
    (void)state;
    const struct job *job = job_with(HOUR_MS, HOUR_MS, &at_with_deadline);
    const struct attempts_key key = key_at(job, due_ms);
    assert_int_equal(start_time_deadline_ms(&core->jobs, job, &key), due_ms + 10000);
    assert_in_range(start_time_ms(&core->jobs, job, &key, due_ms), due_ms, due_ms + 5000);
    assert_in_range(start_time_ms(&core->jobs, job, &key, due_ms + 8000), due_ms + 8000, due_ms + 9000);
    assert_int_equal(start_time_ms(&core->jobs, job, &key, due_ms + 10001), due_ms + 10001);
}

static void deadline_applies_only_before_the_first_start(void **state)
{
    (void)state;
    struct job *job = job_with(0, 0, &at_with_deadline);
    const struct attempts_key key = key_at(job, due_ms);
    core->self.wall_ms = due_ms + 10000;
    assert_false(start_time_is_expired(&core->jobs, job, &key));
    core->self.wall_ms++;
    assert_true(start_time_is_expired(&core->jobs, job, &key));
    const struct ledger_claim claim = support_core_claim(core, job, due_ms, &core->self.id);
    assert_true(start_time_is_expired(&core->jobs, job, &key)); // a claim does not count as a start
    support_core_end(core, job, &claim, LEDGER_FAILED);
    assert_false(start_time_is_expired(&core->jobs, job, &key)); // a retry is allowed after the deadline
}

static void deadline_does_not_apply_to_other_schedules_or_backfills(void **state)
{
    (void)state;
    struct job *job = job_with(0, 0, &at_with_deadline);
    struct attempts_key key = key_at(job, due_ms);
    key.schedule_version++;
    assert_true(start_time_deadline_ms(&core->jobs, job, &key) == INT64_MAX);
    key = key_at(job, due_ms);
    key.cause.b[0] = 1; // a backfill has no deadline
    assert_true(start_time_deadline_ms(&core->jobs, job, &key) == INT64_MAX);
}

static void event_run_starts_when_it_is_claimed(void **state)
{
    (void)state;
    const struct job *job = job_with(HOUR_MS, HOUR_MS, NULL);
    const struct attempts_key key = {.schedule_version = 1, .cause = {{1}}};
    assert_int_equal(start_time_ms(&core->jobs, job, &key, due_ms), due_ms);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(jitter_delays_every_start_of_a_job_equally),
        SUPPORT_CORE_TEST(per_node_job_gets_different_jitter_on_each_node),
        SUPPORT_CORE_TEST(catch_up_run_starts_within_its_spread),
        SUPPORT_CORE_TEST(jitter_also_delays_an_early_catch_up_run),
        SUPPORT_CORE_TEST(jitter_and_spread_end_halfway_to_the_deadline),
        SUPPORT_CORE_TEST(deadline_applies_only_before_the_first_start),
        SUPPORT_CORE_TEST(deadline_does_not_apply_to_other_schedules_or_backfills),
        SUPPORT_CORE_TEST(event_run_starts_when_it_is_claimed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
