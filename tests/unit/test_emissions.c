// test_emissions.c - events come in and expire, and jobs look at them soon, however many there are.
#include "node/core/cause/emissions.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct support_room *const room = &support_room_fixture;

static struct buffer signed_by(const struct envelope_signer *signer, uint32_t number)
{
    const bool is_node = memcmp(&signer->key, &room->self.signer.key, sizeof signer->key) == 0;
    struct event_record event = {.namespace_name = "main",
                                 .name = "usb",
                                 .stamp = stamp_of_wall_ms(room->self.wall_ms),
                                 .expires_ms = room->self.wall_ms + 600000,
                                 .authority_number = is_node ? 0 : 2};
    struct buffer body = {0}, envelope = {0};
    memcpy(event.random, &number, sizeof number);
    event_record_encode(&event, &body);
    envelope_sign(signer, ENVELOPE_EVENT, buffer_view(&body), &envelope);
    buffer_deinit(&body);
    return envelope;
}

static int take_from(const struct envelope_signer *signer, uint32_t number, enum intake_origin origin,
                     struct intake_note *note)
{
    struct buffer envelope = signed_by(signer, number);
    int outcome = emissions_take(&room->causes, buffer_view(&envelope), origin, note);
    buffer_deinit(&envelope);
    return outcome;
}

static int take(uint32_t number, struct intake_note *note)
{
    return take_from(&room->paper.alice, number, INTAKE_PEER, note);
}

static void jobs_look_at_once_and_then_in_turns(void **state)
{
    (void)state;
    struct intake_note note = {0};
    assert_int_equal(take(1, &note), 0);
    assert_int_equal(causes_deadline_ms(&room->causes), room->self.now_ms);
    room->causes.emissions.looked_ms = room->self.now_ms; // they did
    room->causes.happenings.look_ms = 0;
    assert_int_equal(take(1, &note), INTAKE_KNOWN);
    assert_int_equal(causes_deadline_ms(&room->causes), UINT64_MAX);
    support_room_pass(room, 1);
    assert_int_equal(take(2, &note), 0);
    assert_int_equal(causes_deadline_ms(&room->causes), room->self.now_ms - 1 + EMISSIONS_LOOK_MS);
}

static void an_event_of_a_stranger_waits_for_what_it_rests_on(void **state)
{
    (void)state;
    struct intake_note note = {0};
    const struct envelope_signer stranger = support_signer(&room->self.fleet, 77);
    assert_int_equal(take_from(&stranger, 1, INTAKE_PEER, &note), INTAKE_SIGNER_UNKNOWN);
    assert_int_equal(take_from(&room->self.signer, 1, INTAKE_PEER, &note), 0); // any node may emit
    assert_int_equal(room->self.events.count, 1);
}

static void a_person_may_not_emit_for_a_time_to_come(void **state)
{
    (void)state;
    struct intake_note note = {0};
    room->self.wall_ms += LIMIT_STAMP_AHEAD_MS + 1000; // by the clock of who signs
    struct buffer ahead = signed_by(&room->paper.alice, 1);
    room->self.wall_ms -= LIMIT_STAMP_AHEAD_MS + 1000;
    assert_int_equal(emissions_take(&room->causes, buffer_view(&ahead), INTAKE_PERSON, &note),
                     INTAKE_REFUSED);
    assert_int_equal(emissions_take(&room->causes, buffer_view(&ahead), INTAKE_PEER, &note), 0);
    buffer_deinit(&ahead); // what others have taken is merged
}

static void of_a_storm_a_person_hears_once_a_minute(void **state)
{
    (void)state;
    struct intake_note note = {0};
    for (uint32_t i = 0; i < EVENT_SET_SIGNER_COUNT_MAX; i++)
        assert_int_equal(take(i, &note), 0);
    support_room_forget(room);
    support_room_pass(room, 1000);
    for (uint32_t i = 1; i <= 3; i++)
        assert_int_equal(take(EVENT_SET_SIGNER_COUNT_MAX + i, &note), INTAKE_REFUSED);
    assert_non_null(note.text);
    assert_non_null(support_room_next(room, EFFECT_NOTICE));
    assert_null(support_room_next(room, EFFECT_NOTICE));
    support_room_pass(room, EMISSIONS_TELL_MS);
    assert_int_equal(take(EVENT_SET_SIGNER_COUNT_MAX + 4, &note), INTAKE_REFUSED);
    assert_non_null(support_room_next(room, EFFECT_NOTICE));
    assert_int_equal(take_from(&room->paper.bob, 1, INTAKE_PEER, &note), 0); // others are heard
}

static void what_has_expired_leaves_the_disk(void **state)
{
    (void)state;
    struct intake_note note = {0};
    struct reason_text text;
    assert_int_equal(take(1, &note), 0);
    text = reason_text(emissions_explain(&room->causes, &note.id.hash).packed);
    assert_string_equal(text.text, "event main/usb from operator-2");
    support_room_pass(room, 600000);
    emissions_keep_house(&room->causes);
    assert_null(support_room_next(room, EFFECT_STORE)); // by the full minute, so that all forget together
    support_room_pass(room, 60000 - room->self.wall_ms % 60000);
    emissions_keep_house(&room->causes);
    const struct effect *dropped = support_room_next(room, EFFECT_STORE);
    assert_int_equal(dropped->is.write.kind, EFFECT_WRITE_RECORD_DROP);
    assert_memory_equal(&dropped->is.write.record, &note.id.hash, sizeof note.id.hash);
    text = reason_text(emissions_explain(&room->causes, &note.id.hash).packed);
    assert_string_equal(text.text, "an event that has expired");
}

static void nobody_looks_while_the_disk_is_read(void **state)
{
    (void)state;
    struct intake_note note = {0};
    room->self.is_ready = false;
    assert_int_equal(take_from(&room->paper.alice, 1, INTAKE_DISK, &note), 0);
    assert_int_equal(causes_deadline_ms(&room->causes), UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(jobs_look_at_once_and_then_in_turns),
        SUPPORT_ROOM_TEST(an_event_of_a_stranger_waits_for_what_it_rests_on),
        SUPPORT_ROOM_TEST(a_person_may_not_emit_for_a_time_to_come),
        SUPPORT_ROOM_TEST(of_a_storm_a_person_hears_once_a_minute),
        SUPPORT_ROOM_TEST(what_has_expired_leaves_the_disk),
        SUPPORT_ROOM_TEST(nobody_looks_while_the_disk_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
