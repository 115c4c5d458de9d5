// test_blackout_state.c - tests blackouts, the periods in which a job may not run: when they end and how they
// are described.
#include "node/calendar/due_times.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_force.h"
#include "tests/unit/support/support_records.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)
#define FIRST_MS  1800000000000LL // 2027-01-15T08:00:00Z, a full hour

static const struct definition_trigger on_boot = {.kind = DEFINITION_BOOT};

static struct definition with_blackouts(const struct definition_blackout *blackouts, size_t count)
{
    struct definition definition = support_definition("backup");
    definition.blackouts = blackouts;
    definition.blackout_count = count;
    return definition;
}

static struct due *open_due(const struct definition *definition)
{
    struct due *due;
    struct trigger_error error;
    assert_int_equal(due_open(definition, 0, zone_utc(), &due, &error), 0);
    return due;
}

static void a_blackout_ends_at_the_first_instant_outside(void **state)
{
    (void)state;
    const struct definition_blackout one = {.from_ms = FIRST_MS, .length_ms = HOUR_MS};
    const struct definition definition = with_blackouts(&one, 1);
    struct due *due = open_due(&definition);
    assert_int_equal(due_blackout_end_ms(due, FIRST_MS - 1), 0);
    assert_int_equal(due_blackout_end_ms(due, FIRST_MS), FIRST_MS + HOUR_MS);
    assert_int_equal(due_blackout_end_ms(due, FIRST_MS + HOUR_MS - 1), FIRST_MS + HOUR_MS);
    assert_int_equal(due_blackout_end_ms(due, FIRST_MS + HOUR_MS), 0);
    due_free(due);
}

static void overlapping_and_adjacent_blackouts_merge(void **state)
{
    (void)state;
    const struct definition_blackout chain[] = {
        // Starts inside the blackout listed next
        {.from_ms = FIRST_MS + 90 * MINUTE_MS, .length_ms = HOUR_MS},
        // Starts exactly when the blackout listed next ends
        {.from_ms = FIRST_MS + HOUR_MS, .length_ms = HOUR_MS},
        {.from_ms = FIRST_MS, .length_ms = HOUR_MS},
        {.from_ms = FIRST_MS + 151 * MINUTE_MS, .length_ms = HOUR_MS}, // starts a minute after the others end
    };
    const struct definition definition = with_blackouts(chain, COUNT_OF(chain));
    struct due *due = open_due(&definition);
    assert_int_equal(due_blackout_end_ms(due, FIRST_MS + 5), FIRST_MS + 150 * MINUTE_MS);
    due_free(due);
}

static void explanation_gives_the_end_of_the_blackout(void **state)
{
    (void)state;
    const struct definition_blackout one = {.from_ms = FIRST_MS, .length_ms = HOUR_MS};
    const struct definition definition = with_blackouts(&one, 1);
    struct reason_text text;
    struct trigger_state slots[2] = {{.trigger = 0}, {.trigger = 1, .compiled = open_due(&definition)}};
    // The first trigger has no calendar
    const struct job job = {.triggers = slots, .trigger_count = COUNT_OF(slots)};
    text = reason_text(blackout_explain(&job, FIRST_MS).packed);
    assert_string_equal(text.text, "blackout until 2027-01-15T09:00:00.000Z");
    text = reason_text(blackout_explain(&job, FIRST_MS + HOUR_MS).packed);
    assert_string_equal(text.text, "");
    jobs_clear_trigger(&slots[1]);
}

static void endless_blackout_is_described_as_at_least(void **state)
{
    (void)state;
    const struct definition_blackout always = {.expression = "* * * * *", .length_ms = MINUTE_MS};
    const struct definition definition = with_blackouts(&always, 1);
    struct reason_text text;
    struct trigger_state slot = {.compiled = open_due(&definition)};
    const struct job job = {.triggers = &slot, .trigger_count = 1};
    text = reason_text(blackout_explain(&job, FIRST_MS).packed);
    assert_memory_equal(text.text, "blackout until at least 2027-01-1", 33);
    assert_int_equal(text.text[strlen(text.text) - 1], 'Z'); // the timestamp is not truncated
    jobs_clear_trigger(&slot);
}

static struct trigger_state limits_of(const struct definition *definition)
{
    struct trigger_state slot = {0};
    struct trigger_error error;
    assert_int_equal(due_open_limits(definition, zone_utc(), &FORCE(slot.blackout), &error), 0);
    return slot;
}

static void events_outside_the_allowed_times_are_skipped(void **state)
{
    (void)state;
    const struct definition_blackout one = {.from_ms = FIRST_MS, .length_ms = HOUR_MS};
    struct definition definition = with_blackouts(&one, 1);
    definition.triggers = &on_boot;
    definition.not_before_ms = FIRST_MS - HOUR_MS;
    definition.not_after_ms = FIRST_MS + 2 * HOUR_MS;
    struct trigger_state slot = limits_of(&definition);
    const struct job job = {.triggers = &slot, .trigger_count = 1};
    assert_non_null(blackout_reason(&job, 0, FIRST_MS - HOUR_MS - 1));
    assert_null(blackout_reason(&job, 0, FIRST_MS - HOUR_MS));
    assert_string_equal(blackout_reason(&job, 0, FIRST_MS), REASON_CONST(BLACKOUT));
    assert_null(blackout_reason(&job, 0, FIRST_MS + 2 * HOUR_MS));
    assert_non_null(blackout_reason(&job, 0, FIRST_MS + 2 * HOUR_MS + 1));
    assert_null(blackout_reason(&job, 1, FIRST_MS)); // a manual run has no trigger and ignores blackouts
    assert_int_equal(blackout_event_end_ms(&slot, FIRST_MS), FIRST_MS + HOUR_MS);
    jobs_clear_trigger(&slot);
}

static void open_fails_without_valid_time_limits(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    struct trigger_error error;
    struct due *none = NULL;
    definition.triggers = &on_boot;
    assert_int_equal(due_open_limits(&definition, zone_utc(), &none, &error), DUE_NO_CALENDAR);
    assert_null(none);
    const struct definition_blackout wrong = {.expression = "61 * * * *", .length_ms = MINUTE_MS};
    definition.blackouts = &wrong;
    definition.blackout_count = 1;
    assert_int_equal(due_open_limits(&definition, zone_utc(), &none, &error), DUE_REFUSED);
    assert_true(error.text[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_blackout_ends_at_the_first_instant_outside),
        cmocka_unit_test(overlapping_and_adjacent_blackouts_merge),
        cmocka_unit_test(explanation_gives_the_end_of_the_blackout),
        cmocka_unit_test(endless_blackout_is_described_as_at_least),
        cmocka_unit_test(events_outside_the_allowed_times_are_skipped),
        cmocka_unit_test(open_fails_without_valid_time_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
