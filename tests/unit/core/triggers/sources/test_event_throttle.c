// test_event_throttle.c - tests debouncing, throttling and the hourly cap as a pure function of the stored
// events.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/core/triggers/sources/event_throttle.h"
#include "proto/record/definition.h"

static void debounce_starts_only_the_last_of_a_burst(void **state)
{
    (void)state;
    struct event_throttle_item items[] = {
        {.at_ms = 1000}, {.at_ms = 3000}, {.at_ms = 9000}, {.at_ms = 10000}};
    const struct event_throttle_rules rules = {.quiet_ms = 5000, .last_ms = INT64_MIN, .budget = 60};
    assert_int_equal(event_throttle_decide(items, 4, &rules, 12000), 15000);
    assert_int_equal(items[0].decision, EVENT_THROTTLE_ABSORBED);
    assert_int_equal(items[1].decision, EVENT_THROTTLE_STARTS); // followed by 6 s without events
    assert_int_equal(items[2].decision, EVENT_THROTTLE_ABSORBED);
    assert_int_equal(items[3].decision, EVENT_THROTTLE_WAITS);
    items[1].is_started = true;
    assert_int_equal(event_throttle_decide(items, 4, &rules, 15000), INT64_MAX);
    assert_int_equal(items[1].decision, EVENT_THROTTLE_STARTED);
    assert_int_equal(items[3].decision, EVENT_THROTTLE_STARTS);
}

static void throttle_counts_from_the_last_started_event(void **state)
{
    (void)state;
    struct event_throttle_item items[] = {
        {.at_ms = 1000}, {.at_ms = 3000}, {.at_ms = 61000}, {.at_ms = 61001}};
    struct event_throttle_rules rules = {.throttle_ms = 60000, .last_ms = INT64_MIN, .budget = 60};
    (void)event_throttle_decide(items, 4, &rules, 70000);
    assert_int_equal(items[0].decision, EVENT_THROTTLE_STARTS);
    assert_int_equal(items[1].decision, EVENT_THROTTLE_THROTTLED);
    assert_int_equal(items[2].decision, EVENT_THROTTLE_STARTS);
    assert_int_equal(items[3].decision, EVENT_THROTTLE_THROTTLED);
    rules.last_ms = 500; // the last started event has expired and is known only from the ledger
    (void)event_throttle_decide(items, 4, &rules, 70000);
    assert_int_equal(items[0].decision, EVENT_THROTTLE_THROTTLED);
    assert_int_equal(items[2].decision, EVENT_THROTTLE_STARTS);
    items[2].is_started = true; // an earlier event that arrives late is throttled by this one
    rules.last_ms = INT64_MIN;
    (void)event_throttle_decide(items, 4, &rules, 70000);
    assert_int_equal(items[0].decision, EVENT_THROTTLE_THROTTLED);
}

static void cap_starts_the_oldest_events_first(void **state)
{
    (void)state;
    struct event_throttle_item items[] = {{.at_ms = 1}, {.at_ms = 2}, {.at_ms = 3}};
    const struct event_throttle_rules rules = {.last_ms = INT64_MIN, .budget = 2};
    assert_int_equal(event_throttle_decide(items, 3, &rules, 10), INT64_MAX);
    assert_int_equal(items[0].decision, EVENT_THROTTLE_STARTS);
    assert_int_equal(items[1].decision, EVENT_THROTTLE_STARTS);
    assert_int_equal(items[2].decision, EVENT_THROTTLE_CAPPED);
}

static void throttle_determines_the_hourly_cap(void **state)
{
    (void)state;
    const struct definition usual = {0}, limited = {.rate = 7};
    assert_int_equal(definition_rate(&usual, &(struct definition_trigger){0}), 60);
    assert_int_equal(definition_rate(&usual, &(struct definition_trigger){.throttle_ms = 10000}), 361);
    assert_int_equal(definition_rate(&usual, &(struct definition_trigger){.throttle_ms = 1}), 3601);
    assert_int_equal(definition_rate(&limited, &(struct definition_trigger){.throttle_ms = 1}), 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(debounce_starts_only_the_last_of_a_burst),
        cmocka_unit_test(throttle_counts_from_the_last_started_event),
        cmocka_unit_test(cap_starts_the_oldest_events_first),
        cmocka_unit_test(throttle_determines_the_hourly_cap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
