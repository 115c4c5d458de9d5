// test_custom_events.c - tests receiving and expiring custom events, and the rate limit on evaluating their
// triggers.
#include "node/core/jobs/causes/custom_events.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

static struct buffer signed_by(const struct envelope_signer *signer, uint32_t number)
{
    const bool is_node = memcmp(&signer->key, &core->self.signer.key, sizeof signer->key) == 0;
    struct event_record event = {.namespace_name = "main",
                                 .name = "usb",
                                 .stamp = stamp_of_wall_ms(core->self.wall_ms),
                                 .expires_ms = core->self.wall_ms + 600000,
                                 .authority_number = is_node ? 0 : 2};
    struct buffer body = {0}, envelope = {0};
    memcpy(event.random, &number, sizeof number);
    event_record_encode(&event, &body);
    envelope_sign(signer, ENVELOPE_EVENT, buffer_view(&body), &envelope);
    buffer_deinit(&body);
    return envelope;
}

static int ingest_from(const struct envelope_signer *signer, uint32_t number, enum ingest_origin origin,
                       struct ingest_result *note)
{
    struct buffer envelope = signed_by(signer, number);
    int outcome = custom_events_add(&core->sources, buffer_view(&envelope), origin, note);
    buffer_deinit(&envelope);
    return outcome;
}

static int ingest(uint32_t number, struct ingest_result *note)
{
    return ingest_from(&core->keys.alice, number, INGEST_PEER, note);
}

static void each_new_event_is_handed_to_the_triggers_once(void **state)
{
    (void)state;
    struct ingest_result note = {0};
    assert_int_equal(ingest(1, &note), 0);
    assert_int_equal(ingest(1, &note), INGEST_KNOWN);
    assert_int_equal(core->sources.custom_events.arrived_count, 1);
    assert_int_equal(ingest(2, &note), 0);
    assert_int_equal(core->sources.custom_events.arrived_count, 2);
}

static void event_from_unknown_signer_is_deferred(void **state)
{
    (void)state;
    struct ingest_result note = {0};
    const struct envelope_signer stranger = support_signer(&core->self.fleet, 77);
    assert_int_equal(ingest_from(&stranger, 1, INGEST_PEER, &note), INGEST_SIGNER_UNKNOWN);
    assert_int_equal(ingest_from(&core->self.signer, 1, INGEST_PEER, &note), 0); // any node may emit
    assert_int_equal(core->self.events.count, 1);
}

static void future_event_from_a_client_is_refused(void **state)
{
    (void)state;
    struct ingest_result note = {0};
    core->self.wall_ms += LIMIT_STAMP_AHEAD_MS + 1000; // the signer's clock is ahead
    struct buffer ahead = signed_by(&core->keys.alice, 1);
    core->self.wall_ms -= LIMIT_STAMP_AHEAD_MS + 1000;
    assert_int_equal(custom_events_add(&core->sources, buffer_view(&ahead), INGEST_CLIENT, &note),
                     INGEST_REFUSED);
    assert_int_equal(custom_events_add(&core->sources, buffer_view(&ahead), INGEST_PEER, &note), 0);
    buffer_deinit(&ahead); // an event that a peer already accepted is merged regardless
}

static void event_flood_is_logged_once_a_minute(void **state)
{
    (void)state;
    struct ingest_result note = {0};
    for (uint32_t i = 0; i < EVENT_SET_SIGNER_COUNT_MAX; i++)
        assert_int_equal(ingest(i, &note), 0);
    support_core_drain(core);
    support_core_advance(core, 1000);
    for (uint32_t i = 1; i <= 3; i++)
        assert_int_equal(ingest(EVENT_SET_SIGNER_COUNT_MAX + i, &note), INGEST_REFUSED);
    assert_non_null(note.text);
    assert_non_null(support_core_next(core, EFFECT_NOTICE));
    assert_null(support_core_next(core, EFFECT_NOTICE));
    support_core_advance(core, CUSTOM_EVENTS_REPORT_MS);
    assert_int_equal(ingest(EVENT_SET_SIGNER_COUNT_MAX + 4, &note), INGEST_REFUSED);
    assert_non_null(support_core_next(core, EFFECT_NOTICE));
    assert_int_equal(ingest_from(&core->keys.bob, 1, INGEST_PEER, &note),
                     0); // other signers are not affected
}

static void expired_events_are_deleted_from_the_store(void **state)
{
    (void)state;
    struct ingest_result note = {0};
    struct reason_text text;
    assert_int_equal(ingest(1, &note), 0);
    text = reason_text(custom_events_explain(&core->sources, &note.id.hash).packed);
    assert_string_equal(text.text, "event main/usb from operator-2");
    core->self.inquiries.surveyed_ms = INT64_MAX; // the reconciler does not run here
    custom_events_start_pruning(&core->sources);
    support_core_advance(core, 600000);
    support_core_run_timers(core);
    // Events are dropped at a full minute, so that all nodes agree
    assert_null(support_core_next(core, EFFECT_STORE));
    support_core_advance(core, 60000 - core->self.wall_ms % 60000 + 39999); // and kept for another 40 s
    support_core_run_timers(core);
    assert_null(support_core_next(core, EFFECT_STORE));
    support_core_advance(core, 1);
    support_core_run_timers(core);
    const struct effect *dropped = support_core_next(core, EFFECT_STORE);
    assert_int_equal(dropped->is.write.kind, EFFECT_WRITE_RECORD_DROP);
    assert_memory_equal(&dropped->is.write.record, &note.id.hash, sizeof note.id.hash);
    text = reason_text(custom_events_explain(&core->sources, &note.id.hash).packed);
    assert_string_equal(text.text, "an event that has expired");
}

static void no_evaluation_while_loading(void **state)
{
    (void)state;
    struct ingest_result note = {0};
    core->self.is_ready = false;
    assert_int_equal(ingest_from(&core->keys.alice, 1, INGEST_DISK, &note), 0);
    assert_false(core->sources.check.has_member_change);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(each_new_event_is_handed_to_the_triggers_once),
        SUPPORT_CORE_TEST(event_from_unknown_signer_is_deferred),
        SUPPORT_CORE_TEST(future_event_from_a_client_is_refused),
        SUPPORT_CORE_TEST(event_flood_is_logged_once_a_minute),
        SUPPORT_CORE_TEST(expired_events_are_deleted_from_the_store),
        SUPPORT_CORE_TEST(no_evaluation_while_loading),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
