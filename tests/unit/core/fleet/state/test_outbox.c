// test_outbox.c - tests that the outbox keeps effects in order and copies their data.
#include "node/core/fleet/state/outbox.h"
#include "proto/base/address.h"
#include "proto/base/arena.h"
#include "proto/local/control_protocol.h"
#include "proto/local/runner_frame.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void effects_are_returned_in_fifo_order(void **state)
{
    (void)state;
    struct outbox outbox = {0};
    struct effect effect;
    const struct address to = {.ip = {127, 0, 0, 1}, .ip_size = 4, .port = 1};
    const struct frame frame = {.kind = FRAME_SIGNAL};
    assert_false(outbox_next(&outbox, &effect));
    outbox_notice(&outbox, EFFECT_WARNING, "%d of %d", 1, 2);
    outbox_datagram(&outbox, &to, bytes_of_text("ping"));
    outbox_frame(&outbox, &frame);
    outbox_restart(&outbox);
    static const enum effect_kind order[] = {EFFECT_NOTICE, EFFECT_DATAGRAM, EFFECT_FRAME, EFFECT_RESTART};
    for (size_t i = 0; i < COUNT_OF(order); i++) {
        assert_true(outbox_next(&outbox, &effect));
        assert_int_equal(effect.kind, order[i]);
        if (effect.kind == EFFECT_NOTICE)
            assert_string_equal(effect.is.notice.text, "1 of 2");
    }
    assert_false(outbox_next(&outbox, &effect));
    outbox_exit(&outbox); // the outbox is reusable after being drained
    assert_true(outbox_next(&outbox, &effect));
    outbox_deinit(&outbox);
}

static void effect_copies_the_callers_data(void **state)
{
    (void)state;
    struct outbox outbox = {0};
    struct effect effect;
    char key[] = "key", value[] = "value", envelope[] = "envelope", job[] = "main/a";
    const struct effect_write write = {.kind = EFFECT_WRITE_META,
                                       .key = key,
                                       .value = bytes_of_text(value),
                                       .envelope = bytes_of_text(envelope),
                                       .job = job};
    outbox_write(&outbox, &write);
    outbox_query(&outbox, &(struct effect_query){.job = job});
    memset(key, 'x', sizeof key);
    memset(value, 'x', sizeof value);
    memset(envelope, 'x', sizeof envelope);
    memset(job, 'x', sizeof job);
    assert_true(outbox_next(&outbox, &effect));
    assert_string_equal(effect.is.write.key, "key");
    assert_memory_equal(effect.is.write.value.data, "value", 5);
    assert_memory_equal(effect.is.write.envelope.data, "envelope", 8);
    assert_string_equal(effect.is.write.job, "main/a");
    assert_true(outbox_next(&outbox, &effect));
    assert_string_equal(effect.is.query.job, "main/a");
    outbox_deinit(&outbox);
}

static void only_writes_get_tickets(void **state)
{
    (void)state;
    struct outbox outbox = {0};
    struct effect effect;
    const struct effect_write line = {.kind = EFFECT_WRITE_EVENT_LOG, .log_entry.what = "started"};
    assert_int_equal(outbox_write(&outbox, &line), 1);
    outbox_exit(&outbox);
    assert_int_equal(outbox_write(&outbox, &line), 2);
    assert_true(outbox_next(&outbox, &effect));
    assert_int_equal(effect.is.write.ticket, 1);
    assert_string_equal(effect.is.write.log_entry.what, "started");
    outbox_deinit(&outbox); // must free the effects that were never consumed
}

static void reply_is_encoded_when_queued(void **state)
{
    (void)state;
    struct outbox outbox = {0};
    struct effect effect;
    struct control_reply decoded;
    struct arena arena = {0};
    char text[] = "done";
    const struct control_reply reply = {
        .kind = CONTROL_REPLY_END, .text = text, .last = true, .exit_status = 3};
    outbox_reply(&outbox, 7, &reply);
    memset(text, 'x', sizeof text - 1);
    assert_true(outbox_next(&outbox, &effect));
    assert_int_equal(effect.is.reply.client, 7);
    assert_true(effect.is.reply.last);
    assert_int_equal(control_reply_decode(effect.is.reply.message, &arena, &decoded), 0);
    assert_string_equal(decoded.text, "done");
    assert_int_equal(decoded.exit_status, 3);
    arena_deinit(&arena);
    outbox_deinit(&outbox);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(effects_are_returned_in_fifo_order),
        cmocka_unit_test(effect_copies_the_callers_data),
        cmocka_unit_test(only_writes_get_tickets),
        cmocka_unit_test(reply_is_encoded_when_queued),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
