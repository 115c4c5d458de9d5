// test_dropped_causes.c - tests that events during a blackout start no runs and are recorded as one skipped
// range.
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "node/core/scheduling/triggers/dropped_causes.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

static struct support_core *const core = &support_core_fixture;

// Adds a file-triggered job that may not run before minute 10 or during minutes 20 to 80.
static struct job *add_job(void)
{
    static const struct definition_trigger on_file = {
        .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
    static const struct definition_blackout blackout = {.from_ms = SUPPORT_WALL_MS + 20 * MINUTE_MS,
                                                        .length_ms = HOUR_MS};
    struct definition definition = support_definition("import");
    definition.triggers = &on_file;
    definition.blackouts = &blackout;
    definition.blackout_count = 1;
    definition.not_before_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS;
    return support_core_job(core, &definition);
}

static bool is_skipped_at(struct job *job, int64_t minute)
{
    int64_t at_ms = SUPPORT_WALL_MS + minute * MINUTE_MS;
    support_core_advance(core, at_ms - core->self.wall_ms);
    return dropped_by_blackout(&core->schedule, job, 0, at_ms);
}

static void assert_range(size_t at, const char *reason, int64_t first, int64_t last, uint64_t count)
{
    assert_int_equal(core->ledger.writer.skip_count, at + 1);
    const struct ledger_skip *skip = &core->ledger.writer.skips[at];
    assert_int_equal(skip->status, LEDGER_SKIPPED);
    assert_string_equal(skip->reason, reason);
    assert_int_equal(skip->occurrence.due_ms, SUPPORT_WALL_MS + first * MINUTE_MS);
    assert_int_equal(skip->last_due_ms, SUPPORT_WALL_MS + last * MINUTE_MS);
    assert_int_equal(skip->count, count);
}

static void events_outside_blackouts_are_not_skipped(void **state)
{
    (void)state;
    struct job *job = add_job();
    assert_false(is_skipped_at(job, 10));
    assert_true(is_skipped_at(job, 20));
    assert_false(is_skipped_at(job, 80));
}

static void range_is_written_after_a_minute_and_at_its_end(void **state)
{
    (void)state;
    struct job *job = add_job();
    assert_true(is_skipped_at(job, 20));
    assert_true(is_skipped_at(job, 20)); // the same event again
    dropped_maintain(&core->schedule, job);
    assert_int_equal(core->ledger.writer.skip_count, 0);
    assert_true(is_skipped_at(job, 21));
    dropped_maintain(&core->schedule, job);
    assert_range(0, REASON_CONST(BLACKOUT), 20, 21, 2);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS + 21 * MINUTE_MS);
    assert_true(is_skipped_at(job, 22));
    dropped_maintain(&core->schedule, job);
    // A growing range is rewritten at increasing intervals
    assert_int_equal(core->ledger.writer.skip_count, 1);
    support_core_advance(core, HOUR_MS);
    dropped_maintain(&core->schedule, job);
    assert_range(1, REASON_CONST(BLACKOUT), 20, 22, 3);
    support_core_advance(core, HOUR_MS);
    dropped_maintain(&core->schedule, job);
    assert_int_equal(core->ledger.writer.skip_count, 2);
}

static void different_reason_starts_a_new_range(void **state)
{
    (void)state;
    struct job *job = add_job();
    assert_true(is_skipped_at(job, 5));
    assert_true(is_skipped_at(job, 25));
    assert_range(0, REASON_CONST(BEFORE_NOT_BEFORE), 5, 5, 1);
    support_core_advance(core, HOUR_MS);
    dropped_maintain(&core->schedule, job);
    assert_range(1, REASON_CONST(BLACKOUT), 25, 25, 1);
}

static void skips_of_previous_owner_are_not_recounted(void **state)
{
    (void)state;
    struct job *job = add_job();
    FORCE(job->triggers[0].cursor.decided_ms) = SUPPORT_WALL_MS + 25 * MINUTE_MS;
    assert_true(is_skipped_at(job, 25));
    support_core_advance(core, HOUR_MS);
    dropped_maintain(&core->schedule, job);
    assert_int_equal(core->ledger.writer.skip_count, 0);
}

static void former_owner_writes_no_skip_record(void **state)
{
    (void)state;
    struct job *job = add_job();
    assert_true(is_skipped_at(job, 25));
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    support_core_advance(core, HOUR_MS);
    dropped_maintain(&core->schedule, job);
    FORCE(job->ownership.role) = OWNER_STATE_OWNER;
    dropped_maintain(&core->schedule, job);
    assert_int_equal(core->ledger.writer.skip_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(events_outside_blackouts_are_not_skipped),
        SUPPORT_CORE_TEST(range_is_written_after_a_minute_and_at_its_end),
        SUPPORT_CORE_TEST(different_reason_starts_a_new_range),
        SUPPORT_CORE_TEST(skips_of_previous_owner_are_not_recounted),
        SUPPORT_CORE_TEST(former_owner_writes_no_skip_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
