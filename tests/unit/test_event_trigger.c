// test_event_trigger.c - events make a job due: which of them, how many, and what is said of the rest.
#include "node/core/cause/emissions.h"
#include "node/core/cause/event_fate.h"
#include "node/core/trigger/event_trigger.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define SECOND_MS 1000LL
#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;

static struct definition_trigger on(const char *pattern)
{
    return (struct definition_trigger){
        .kind = DEFINITION_EVENT, .name = pattern, .from = DEFINITION_FROM_ANY};
}

static struct job *job_with(const struct definition_trigger *trigger)
{
    struct definition definition = support_definition("import");
    definition.triggers = trigger;
    support_room_pass(room, SECOND_MS); // events count that come after the schedule began
    return support_room_job(room, &definition);
}

static struct hash emit(const struct envelope_signer *signer, const char *name, int64_t lives_ms)
{
    static uint32_t number;
    const bool is_operator = memcmp(&signer->key, &room->paper.alice.key, sizeof signer->key) == 0;
    struct event_record event = {.namespace_name = "main",
                                 .stamp = stamp_of_wall_ms(room->self.wall_ms),
                                 .expires_ms = room->self.wall_ms + lives_ms,
                                 .authority_number = is_operator ? 2 : 0};
    struct buffer body = {0}, envelope = {0};
    struct intake_note note;
    number++;
    memcpy(event.random, &number, sizeof number);
    snprintf(event.name, sizeof event.name, "%s", name);
    event_record_encode(&event, &body);
    envelope_sign(signer, ENVELOPE_EVENT, buffer_view(&body), &envelope);
    assert_int_equal(emissions_take(&room->causes, buffer_view(&envelope), INTAKE_PEER, &note), 0);
    buffer_deinit(&envelope);
    buffer_deinit(&body);
    return note.id.hash;
}

static size_t look(struct job *job)
{
    event_trigger_look(&room->schedule, job, 0);
    return job->pending.count;
}

static void an_event_that_fits_starts_one_run(void **state)
{
    (void)state;
    const struct definition_trigger trigger = on("main/usb*");
    struct job *job = job_with(&trigger);
    (void)emit(&room->paper.alice, "deploy", MINUTE_MS);
    assert_int_equal(look(job), 0);
    const struct hash id = emit(&room->paper.alice, "usb-1", MINUTE_MS);
    assert_int_equal(look(job), 1);
    assert_int_equal(look(job), 1); // the ledger knows it
    assert_memory_equal(&job->pending.items[0].key.cause, &id, sizeof id);
    assert_int_equal(job->pending.items[0].cause, FRAME_EVENT);
}

static void an_event_from_before_the_schedule_starts_nothing(void **state)
{
    (void)state;
    const struct definition_trigger trigger = on("main/*");
    (void)emit(&room->paper.alice, "usb", MINUTE_MS);
    assert_int_equal(look(job_with(&trigger)), 0);
}

static void a_trigger_says_whose_events_count(void **state)
{
    (void)state;
    static const struct label berlin[] = {{"site", "berlin"}};
    const struct envelope_signer there = support_signer(&room->self.fleet, OTHER);
    struct definition_trigger trigger = on("main/*");
    (void)support_room_meet(room, OTHER, &(struct labels){berlin, 1});
    trigger.from = DEFINITION_FROM_NODES;
    trigger.where = (struct labels){berlin, 1};
    struct job *job = job_with(&trigger);
    (void)emit(&room->paper.alice, "usb", MINUTE_MS);
    (void)emit(&room->self.signer, "usb", MINUTE_MS);
    assert_int_equal(look(job), 0);
    (void)emit(&there, "usb", MINUTE_MS);
    assert_int_equal(look(job), 1);
}

static void of_a_burst_the_last_starts_when_it_is_quiet(void **state)
{
    (void)state;
    struct definition_trigger trigger = on("main/*");
    trigger.quiet_ms = 5 * SECOND_MS;
    struct job *job = job_with(&trigger);
    struct hash last = {{0}};
    for (int i = 0; i < 4; i++) {
        support_room_pass(room, SECOND_MS);
        last = emit(&room->paper.alice, "usb", MINUTE_MS);
        assert_int_equal(look(job), 0);
    }
    uint64_t again_ms = causes_deadline_ms(&room->causes);
    room->causes.happenings.look_ms = 0;
    assert_int_equal(look(job), 0);
    again_ms = causes_deadline_ms(&room->causes); // it looks again by itself
    assert_in_range(again_ms - room->self.now_ms, 5 * SECOND_MS, 5 * SECOND_MS + 1);
    support_room_pass(room, (int64_t)(again_ms - room->self.now_ms));
    assert_int_equal(look(job), 1);
    assert_memory_equal(&job->pending.items[0].key.cause, &last, sizeof last);
}

static void what_a_throttle_holds_back_is_one_stretch(void **state)
{
    (void)state;
    struct definition_trigger trigger = on("main/*");
    trigger.throttle_ms = 10 * MINUTE_MS;
    struct job *job = job_with(&trigger);
    for (int i = 0; i < 5; i++) {
        (void)emit(&room->paper.alice, "usb", 60 * MINUTE_MS);
        assert_int_equal(look(job), 1);
        support_room_pass(room, 2 * SECOND_MS);
    }
    assert_int_equal(room->ledger.writer.verdict_count, 1); // at once, and again while it grows
    support_room_pass(room, EMISSIONS_TELL_MS);
    assert_int_equal(look(job), 1);
    assert_int_equal(room->ledger.writer.verdict_count, 2);
    const struct ledger_verdict *verdict = &room->ledger.writer.verdicts[1];
    assert_int_equal(verdict->status, LEDGER_SKIPPED);
    assert_int_equal(verdict->count, 4);
    assert_string_equal(reason_text(verdict->reason).text, "throttled: at most one event in 10m");
    assert_int_equal(look(job), 1);
    assert_int_equal(room->ledger.writer.verdict_count, 2);
}

static void more_than_an_hour_takes_wait_or_expire(void **state)
{
    (void)state;
    const struct definition_trigger trigger = on("main/*");
    struct job *job = job_with(&trigger);
    for (int i = 0; i < EVENT_FATE_PER_HOUR + 3; i++)
        (void)emit(&room->paper.alice, "usb", 10 * MINUTE_MS);
    assert_int_equal(look(job), EVENT_FATE_PER_HOUR);
    assert_non_null(jobs_trouble(job));
    assert_int_equal(room->ledger.writer.verdict_count, 0);
    support_room_pass(room, 10 * MINUTE_MS - SECOND_MS);
    assert_int_equal(look(job), EVENT_FATE_PER_HOUR);
    assert_int_equal(room->ledger.writer.verdicts[0].status, LEDGER_MISSED);
    support_room_pass(room, SECOND_MS);
    assert_int_equal(look(job), EVENT_FATE_PER_HOUR);
    assert_null(jobs_trouble(job));
}

static void who_does_not_own_the_job_starts_and_says_nothing(void **state)
{
    (void)state;
    const struct definition_trigger trigger = on("main/*");
    struct job *job = job_with(&trigger);
    job->tenure.role = TENURE_NOT_MINE;
    (void)emit(&room->paper.alice, "usb", MINUTE_MS);
    assert_int_equal(look(job), 0);
    job->tenure.role = TENURE_OWNER; // the next owner finds it
    assert_int_equal(look(job), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(an_event_that_fits_starts_one_run),
        SUPPORT_ROOM_TEST(an_event_from_before_the_schedule_starts_nothing),
        SUPPORT_ROOM_TEST(a_trigger_says_whose_events_count),
        SUPPORT_ROOM_TEST(of_a_burst_the_last_starts_when_it_is_quiet),
        SUPPORT_ROOM_TEST(what_a_throttle_holds_back_is_one_stretch),
        SUPPORT_ROOM_TEST(more_than_an_hour_takes_wait_or_expire),
        SUPPORT_ROOM_TEST(who_does_not_own_the_job_starts_and_says_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
