// test_event_trigger.c - tests event triggers: which events start runs, the rate limits, and the records for
// dropped events.
#include "node/core/jobs/causes/custom_events.h"
#include "node/core/scheduling/triggers/dropped_causes.h"
#include "node/core/scheduling/triggers/event_trigger.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define SECOND_MS 1000LL
#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;

static struct definition_trigger on(const char *pattern)
{
    return (struct definition_trigger){
        .kind = DEFINITION_EVENT, .name = pattern, .from = DEFINITION_FROM_ANY};
}

static struct job *job_with(const struct definition_trigger *trigger)
{
    struct definition definition = support_definition("import");
    definition.busy = DEFINITION_BUSY_ALLOW; // so that no run waits for its turn
    definition.max_parallel = 64;
    definition.triggers = trigger;
    support_core_advance(core, SECOND_MS); // only events after the schedule's start count
    return support_core_job(core, &definition);
}

static struct hash emit(const struct envelope_signer *signer, const char *name, int64_t ttl_ms)
{
    static uint32_t number;
    const bool is_operator = memcmp(&signer->key, &core->keys.alice.key, sizeof signer->key) == 0;
    struct event_record event = {.namespace_name = "main",
                                 .stamp = stamp_of_wall_ms(core->self.wall_ms),
                                 .expires_ms = core->self.wall_ms + ttl_ms,
                                 .authority_number = is_operator ? 2 : 0};
    struct buffer body = {0}, envelope = {0};
    struct ingest_result note;
    number++;
    memcpy(event.random, &number, sizeof number);
    snprintf(event.name, sizeof event.name, "%s", name);
    event_record_encode(&event, &body);
    envelope_sign(signer, ENVELOPE_EVENT, buffer_view(&body), &envelope);
    assert_int_equal(custom_events_add(&core->sources, buffer_view(&envelope), INGEST_PEER, &note), 0);
    buffer_deinit(&envelope);
    buffer_deinit(&body);
    return note.id.hash;
}

static size_t evaluate(struct job *job)
{
    triggers_list(&core->schedule, job);
    support_core_run_timers(core);
    return job->pending.count;
}

static void matching_event_starts_one_run(void **state)
{
    (void)state;
    const struct definition_trigger trigger = on("main/usb*");
    struct job *job = job_with(&trigger);
    (void)emit(&core->keys.alice, "deploy", MINUTE_MS);
    assert_int_equal(evaluate(job), 0);
    const struct hash id = emit(&core->keys.alice, "usb-1", MINUTE_MS);
    assert_int_equal(evaluate(job), 1);
    assert_int_equal(evaluate(job), 1); // the claim in the ledger prevents a second run
    assert_memory_equal(&job->pending.items[0].key.cause, &id, sizeof id);
    assert_int_equal(job->pending.items[0].cause, FRAME_EVENT);
}

static void an_event_from_before_the_schedule_starts_nothing(void **state)
{
    (void)state;
    const struct definition_trigger trigger = on("main/*");
    (void)emit(&core->keys.alice, "usb", MINUTE_MS);
    assert_int_equal(evaluate(job_with(&trigger)), 0);
}

static void trigger_filters_events_by_emitter(void **state)
{
    (void)state;
    support_core_advance(core, SYNC_QUIET_MS); // a node with peers admits nothing before this
    static const struct label berlin[] = {{"site", "berlin"}};
    const struct envelope_signer there = support_signer(&core->self.fleet, OTHER);
    struct definition_trigger trigger = on("main/*");
    (void)support_core_add_peer(core, OTHER, &(struct labels){berlin, 1});
    trigger.from = DEFINITION_FROM_NODES;
    trigger.where = (struct labels){berlin, 1};
    struct job *job = job_with(&trigger);
    (void)emit(&core->keys.alice, "usb", MINUTE_MS);
    (void)emit(&core->self.signer, "usb", MINUTE_MS);
    assert_int_equal(evaluate(job), 0);
    (void)emit(&there, "usb", MINUTE_MS);
    assert_int_equal(evaluate(job), 1);
}

static void debounce_starts_the_last_of_a_burst(void **state)
{
    (void)state;
    struct definition_trigger trigger = on("main/*");
    trigger.quiet_ms = 5 * SECOND_MS;
    struct job *job = job_with(&trigger);
    struct hash last = {{0}};
    for (int i = 0; i < 4; i++) {
        support_core_advance(core, SECOND_MS);
        last = emit(&core->keys.alice, "usb", MINUTE_MS);
        assert_int_equal(evaluate(job), 0);
    }
    support_core_advance(core, 5 * SECOND_MS - 1);
    assert_int_equal(evaluate(job), 0);
    support_core_advance(core, 2);
    support_core_run_timers(core);
    assert_int_equal(job->pending.count, 1);
    assert_memory_equal(&job->pending.items[0].key.cause, &last, sizeof last);
}

static void throttled_events_form_one_skipped_range(void **state)
{
    (void)state;
    struct definition_trigger trigger = on("main/*");
    trigger.throttle_ms = 10 * MINUTE_MS;
    struct job *job = job_with(&trigger);
    for (int i = 0; i < 5; i++) {
        (void)emit(&core->keys.alice, "usb", 60 * MINUTE_MS);
        assert_int_equal(evaluate(job), 1);
        support_core_advance(core, 2 * SECOND_MS);
    }
    // Written at once, then rewritten as the range grows
    assert_int_equal(core->ledger.writer.skip_count, 1);
    support_core_advance(core, CUSTOM_EVENTS_REPORT_MS);
    assert_int_equal(evaluate(job), 1);
    assert_int_equal(core->ledger.writer.skip_count, 2);
    const struct ledger_skip *skip = &core->ledger.writer.skips[1];
    assert_int_equal(skip->status, LEDGER_SKIPPED);
    assert_int_equal(skip->count, 4);
    assert_string_equal(reason_text(skip->reason).text, "throttled: at most one event in 10m");
    assert_int_equal(evaluate(job), 1);
    assert_int_equal(core->ledger.writer.skip_count, 2);
}

static void events_over_the_hourly_cap_wait_or_expire(void **state)
{
    (void)state;
    struct definition_trigger trigger = on("main/*");
    trigger.from = DEFINITION_FROM_ANY;
    struct job *job = job_with(&trigger);
    for (int i = 0; i < DEFINITION_RATE_DEFAULT + 3; i++)
        (void)emit(&core->keys.alice, "usb", 10 * MINUTE_MS);
    assert_int_equal(evaluate(job), DEFINITION_RATE_DEFAULT);
    assert_non_null(jobs_warning(job));
    assert_int_equal(core->ledger.writer.skip_count, 0);
    support_core_advance(core, 10 * MINUTE_MS - SECOND_MS);
    assert_int_equal(evaluate(job), DEFINITION_RATE_DEFAULT);
    assert_int_equal(core->ledger.writer.skips[0].status, LEDGER_MISSED);
    support_core_advance(core, SECOND_MS);
    assert_int_equal(evaluate(job), DEFINITION_RATE_DEFAULT);
    assert_int_equal(dropped_maintain(&core->schedule, job), UINT64_MAX);
    assert_null(jobs_warning(job));
}

static void only_the_owner_starts_runs_for_events(void **state)
{
    (void)state;
    const struct definition_trigger trigger = on("main/*");
    struct job *job = job_with(&trigger);
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    (void)emit(&core->keys.alice, "usb", MINUTE_MS);
    assert_int_equal(evaluate(job), 0);
    FORCE(job->ownership.role) = OWNER_STATE_OWNER; // the next owner still finds the event
    assert_int_equal(evaluate(job), 1);
}

static void throttle_determines_the_hourly_cap(void **state)
{
    (void)state;
    const struct definition usual = {0}, limited = {.rate = 7};
    assert_int_equal(definition_rate(&usual, &(struct definition_trigger){.kind = DEFINITION_STREAM}),
                     DEFINITION_RATE_NONE);
    assert_int_equal(definition_default_rate(&(struct definition_trigger){0}), 60);
    assert_int_equal(definition_default_rate(&(struct definition_trigger){.throttle_ms = 10000}), 361);
    assert_int_equal(definition_default_rate(&(struct definition_trigger){.throttle_ms = 1}), 3601);
    assert_int_equal(definition_rate(&limited, &(struct definition_trigger){.throttle_ms = 1}), 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(throttle_determines_the_hourly_cap),
        SUPPORT_CORE_TEST(matching_event_starts_one_run),
        SUPPORT_CORE_TEST(an_event_from_before_the_schedule_starts_nothing),
        SUPPORT_CORE_TEST(trigger_filters_events_by_emitter),
        SUPPORT_CORE_TEST(debounce_starts_the_last_of_a_burst),
        SUPPORT_CORE_TEST(throttled_events_form_one_skipped_range),
        SUPPORT_CORE_TEST(events_over_the_hourly_cap_wait_or_expire),
        SUPPORT_CORE_TEST(only_the_owner_starts_runs_for_events),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
