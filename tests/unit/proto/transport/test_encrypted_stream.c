// test_encrypted_stream.c - encrypted streams under fragmentation, bit flips and invalid lengths.
#include "proto/transport/encrypted_stream.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { CALLER, LISTENER };

struct wire {
    struct stream ends[2];
    struct buffer log; // the events of both ends, appended as bytes
};

static struct fleet_id fleet_of(uint8_t number)
{
    return (struct fleet_id){.hash = {.b = {number}}};
}

static struct stream_options options_of(int side)
{
    struct stream_options options = {
        .initiator = side == CALLER, .purpose = STREAM_PEER, .fleet = fleet_of(1)};
    memset(options.identity.b, 10 + side, DH_SIZE);
    memset(options.ephemeral.b, 20 + side, DH_SIZE);
    return options;
}

static void wire_start(struct wire *wire)
{
    *wire = (struct wire){0};
    for (int side = 0; side < 2; side++) {
        struct stream_options options = options_of(side);
        stream_init(&wire->ends[side], &options);
    }
}

static void wire_stop(struct wire *wire)
{
    stream_deinit(&wire->ends[0]);
    stream_deinit(&wire->ends[1]);
    buffer_deinit(&wire->log);
}

// Handles one event as a real caller would, and logs it.
static void react(struct wire *wire, int side, const struct stream_event *event)
{
    buffer_add_u8(&wire->log, (uint8_t)side);
    buffer_add_u8(&wire->log, (uint8_t)event->kind);
    if (event->kind == STREAM_EVENT_CALLED)
        assert_int_equal(stream_accept(&wire->ends[side]), 0);
    if (event->kind == STREAM_EVENT_ANSWERED) {
        assert_int_equal(stream_confirm(&wire->ends[side], bytes_of_text("certificate")), 0);
        assert_int_equal(stream_send(&wire->ends[side], 1, bytes_of_text("first")), 0);
        assert_int_equal(stream_send(&wire->ends[side], 2, bytes_of(NULL, 0)), 0);
    }
    if (event->kind == STREAM_EVENT_OPEN)
        assert_int_equal(stream_send(&wire->ends[side], 3, bytes_of_text("welcome")), 0);
    if (event->kind == STREAM_EVENT_FRAME)
        buffer_add_u8(&wire->log, event->type);
    buffer_add(&wire->log, event->payload.data, event->payload.size);
}

static void feed(struct wire *wire, int side, struct bytes bytes)
{
    struct stream_event event;
    stream_receive(&wire->ends[side], bytes);
    while (stream_next(&wire->ends[side], &event))
        react(wire, side, &event);
}

// Delivers one side's output to the other in pieces: `first` bytes, then `piece` bytes at a time.
static bool deliver(struct wire *wire, int from, size_t first, size_t piece)
{
    struct buffer moved = *stream_output(&wire->ends[from]);
    *stream_output(&wire->ends[from]) = (struct buffer){0};
    size_t done = 0, size = MIN_OF(first, moved.size);
    for (; done < moved.size; done += size, size = MIN_OF(piece, moved.size - done))
        feed(wire, 1 - from, bytes_of(moved.data + done, size));
    bool any = moved.size > 0;
    buffer_deinit(&moved);
    return any;
}

static void pump(struct wire *wire, size_t first, size_t piece)
{
    bool more = true;
    while (more) {
        more = deliver(wire, CALLER, first, piece);
        more = deliver(wire, LISTENER, first, piece) || more;
    }
}

static const size_t UNSPLIT = 1 << 20;

static struct buffer log_of_undisturbed(void)
{
    struct wire wire;
    wire_start(&wire);
    pump(&wire, UNSPLIT, UNSPLIT);
    struct buffer log = wire.log;
    wire.log = (struct buffer){0};
    wire_stop(&wire);
    return log;
}

static void handshake_and_frames_are_exchanged(void **state)
{
    (void)state;
    struct wire wire;
    wire_start(&wire);
    pump(&wire, UNSPLIT, UNSPLIT);
    static const uint8_t wanted[] = {LISTENER,
                                     STREAM_EVENT_CALLED,
                                     CALLER,
                                     STREAM_EVENT_ANSWERED,
                                     LISTENER,
                                     STREAM_EVENT_OPEN,
                                     'c',
                                     'e',
                                     'r',
                                     't',
                                     'i',
                                     'f',
                                     'i',
                                     'c',
                                     'a',
                                     't',
                                     'e',
                                     LISTENER,
                                     STREAM_EVENT_FRAME,
                                     1,
                                     'f',
                                     'i',
                                     'r',
                                     's',
                                     't',
                                     LISTENER,
                                     STREAM_EVENT_FRAME,
                                     2,
                                     CALLER,
                                     STREAM_EVENT_FRAME,
                                     3,
                                     'w',
                                     'e',
                                     'l',
                                     'c',
                                     'o',
                                     'm',
                                     'e'};
    assert_int_equal(wire.log.size, sizeof wanted);
    assert_memory_equal(wire.log.data, wanted, sizeof wanted);
    assert_true(bytes_equal(stream_hash(&wire.ends[0]), stream_hash(&wire.ends[1])));
    for (int side = 0; side < 2; side++) {
        struct stream_options other = options_of(1 - side);
        struct public_key key = dh_public_of(&other.identity);
        assert_memory_equal(wire.ends[side].remote.b, key.b, PUBLIC_KEY_SIZE);
    }
    wire_stop(&wire);
}

static void every_split_of_the_bytes_gives_the_same_events(void **state)
{
    (void)state;
    struct buffer wanted = log_of_undisturbed();
    for (size_t first = 1; first < 200; first++) {
        struct wire wire;
        wire_start(&wire);
        pump(&wire, first, UNSPLIT);
        assert_true(bytes_equal(buffer_view(&wire.log), buffer_view(&wanted)));
        wire_stop(&wire);
    }
    for (size_t piece = 1; piece < 120; piece++) {
        struct wire wire;
        wire_start(&wire);
        pump(&wire, piece, piece);
        assert_true(bytes_equal(buffer_view(&wire.log), buffer_view(&wanted)));
        wire_stop(&wire);
    }
    buffer_deinit(&wanted);
}

static void a_join_call_shows_its_tag_before_any_answer(void **state)
{
    (void)state;
    struct stream_options options = options_of(CALLER);
    struct stream caller, listener;
    struct stream_event event;
    options.purpose = STREAM_JOIN;
    memcpy(options.tag, "tagtagta", STREAM_TAG_SIZE);
    stream_init(&caller, &options);
    options = options_of(LISTENER);
    stream_init(&listener, &options);
    stream_receive(&listener, buffer_view(stream_output(&caller)));
    assert_true(stream_next(&listener, &event));
    assert_int_equal(event.kind, STREAM_EVENT_CALLED);
    assert_int_equal(event.purpose, STREAM_JOIN);
    assert_memory_equal(event.tag, "tagtagta", STREAM_TAG_SIZE);
    assert_int_equal(stream_output(&listener)->size, 0);
    assert_int_equal(stream_accept(&listener), 0);
    assert_true(stream_output(&listener)->size <= stream_output(&caller)->size);
    stream_deinit(&caller);
    stream_deinit(&listener);
}

static void expect_broken(struct stream *stream, int outcome)
{
    struct stream_event event;
    assert_true(stream_next(stream, &event));
    assert_int_equal(event.kind, STREAM_EVENT_BROKEN);
    assert_int_equal(event.outcome, outcome);
    assert_false(stream_next(stream, &event));
    assert_int_equal(stream->input.size, 0);
    stream_receive(stream, bytes_of_text("more"));
    assert_false(stream_next(stream, &event));
}

static void four_gigabyte_length_allocates_nothing(void **state)
{
    (void)state;
    static const uint8_t claim[4] = {0xff, 0xff, 0xff, 0xff};
    struct wire wire;
    wire_start(&wire);
    stream_receive(&wire.ends[LISTENER], bytes_of(claim, sizeof claim));
    expect_broken(&wire.ends[LISTENER], STREAM_BAD_LENGTH);
    wire_stop(&wire);

    wire_start(&wire);
    pump(&wire, UNSPLIT, UNSPLIT);
    stream_receive(&wire.ends[CALLER], bytes_of(claim, sizeof claim));
    assert_true(wire.ends[CALLER].input.capacity <= 4096);
    expect_broken(&wire.ends[CALLER], STREAM_BAD_LENGTH);
    wire_stop(&wire);
}

static void lengths_just_outside_their_bounds_are_refused(void **state)
{
    (void)state;
    static const uint32_t calls[] = {0, 1, 95, 97}, frames[] = {0, 16, LIMIT_STREAM_FRAME_SIZE_MAX + 18};
    struct wire wire;
    for (size_t i = 0; i < COUNT_OF(calls); i++) {
        struct buffer claim = {0};
        wire_start(&wire);
        buffer_add_u32(&claim, calls[i]);
        stream_receive(&wire.ends[LISTENER], buffer_view(&claim));
        expect_broken(&wire.ends[LISTENER], STREAM_BAD_LENGTH);
        buffer_deinit(&claim);
        wire_stop(&wire);
    }
    for (size_t i = 0; i < COUNT_OF(frames); i++) {
        struct buffer claim = {0};
        wire_start(&wire);
        pump(&wire, UNSPLIT, UNSPLIT);
        buffer_add_u32(&claim, frames[i]);
        stream_receive(&wire.ends[LISTENER], buffer_view(&claim));
        expect_broken(&wire.ends[LISTENER], STREAM_BAD_LENGTH);
        buffer_deinit(&claim);
        wire_stop(&wire);
    }
}

static void the_largest_frame_arrives_and_its_memory_is_given_back(void **state)
{
    (void)state;
    struct buffer large = {0};
    struct stream_event event;
    struct wire wire;
    wire_start(&wire);
    pump(&wire, UNSPLIT, UNSPLIT);
    for (size_t i = 0; i < LIMIT_STREAM_FRAME_SIZE_MAX; i++)
        buffer_add_u8(&large, (uint8_t)(i * 7));
    assert_int_equal(stream_send(&wire.ends[CALLER], 9, buffer_view(&large)), 0);
    stream_receive(&wire.ends[LISTENER], buffer_view(stream_output(&wire.ends[CALLER])));
    assert_true(stream_next(&wire.ends[LISTENER], &event));
    assert_int_equal(event.type, 9);
    assert_true(bytes_equal(event.payload, buffer_view(&large)));
    assert_false(stream_next(&wire.ends[LISTENER], &event));
    assert_true(wire.ends[LISTENER].input.capacity <= 4096);

    buffer_clear(stream_output(&wire.ends[CALLER]));
    buffer_add_u8(&large, 0);
    assert_int_equal(stream_send(&wire.ends[CALLER], 9, buffer_view(&large)), STREAM_TOO_LARGE);
    assert_int_equal(stream_output(&wire.ends[CALLER])->size, 0);
    buffer_deinit(&large);
    wire_stop(&wire);
}

// Runs the whole exchange with one bit flipped in one direction. Returns true if both ends are still open.
static bool survives_flip(int from, size_t position, struct bytes *ret_log, struct wire *wire)
{
    size_t passed = 0;
    wire_start(wire);
    for (int round = 0; round < 8; round++) {
        int side = round % 2;
        struct buffer *output = stream_output(&wire->ends[side]);
        if (side == from && position >= passed && position < passed + output->size)
            output->data[position - passed] ^= 1;
        if (side == from)
            passed += output->size;
        deliver(wire, side, UNSPLIT, UNSPLIT);
    }
    *ret_log = buffer_view(&wire->log);
    return wire->ends[0].state == STREAM_OPEN && wire->ends[1].state == STREAM_OPEN;
}

static void a_flipped_bit_never_reaches_the_caller_as_data(void **state)
{
    (void)state;
    struct buffer wanted = log_of_undisturbed();
    static const size_t sizes[2] = {100 + 4 + 64 + 11 + 4 + 22 + 4 + 17, 100 + 4 + 24};
    for (int from = 0; from < 2; from++) {
        for (size_t position = 0; position < sizes[from]; position++) {
            struct wire wire;
            struct bytes log;
            bool whole = survives_flip(from, position, &log, &wire);
            // An increased length makes the receiver wait for more bytes; any other change breaks the stream
            // at once.
            assert_false(whole && bytes_equal(log, buffer_view(&wanted)));
            assert_true(log.size < wanted.size || !whole);
            wire_stop(&wire);
        }
    }
    buffer_deinit(&wanted);
}

static void frames_cannot_be_repeated_swapped_or_dropped(void **state)
{
    (void)state;
    static const int orders[3][2] = {{0, 0}, {1, 0}, {1, 1}};
    for (size_t i = 0; i < COUNT_OF(orders); i++) {
        struct wire wire;
        struct stream_event event;
        wire_start(&wire);
        pump(&wire, UNSPLIT, UNSPLIT);
        struct buffer *output = stream_output(&wire.ends[CALLER]);
        assert_int_equal(stream_send(&wire.ends[CALLER], 7, bytes_of_text("aaa")), 0);
        size_t size = output->size;
        assert_int_equal(stream_send(&wire.ends[CALLER], 7, bytes_of_text("bbb")), 0);
        stream_receive(&wire.ends[LISTENER], bytes_of(output->data + size * (size_t)orders[i][0], size));
        if (orders[i][0] == 0)
            assert_true(stream_next(&wire.ends[LISTENER], &event));
        stream_receive(&wire.ends[LISTENER], bytes_of(output->data + size * (size_t)orders[i][1], size));
        expect_broken(&wire.ends[LISTENER], STREAM_FORGED);
        wire_stop(&wire);
    }
}

static void reflected_frame_is_rejected(void **state)
{
    (void)state;
    struct wire wire;
    wire_start(&wire);
    pump(&wire, UNSPLIT, UNSPLIT);
    assert_int_equal(stream_send(&wire.ends[CALLER], 7, bytes_of_text("mirror")), 0);
    stream_receive(&wire.ends[CALLER], buffer_view(stream_output(&wire.ends[CALLER])));
    expect_broken(&wire.ends[CALLER], STREAM_FORGED);
    wire_stop(&wire);
}

static void wrong_fleet_id_gets_no_answer(void **state)
{
    (void)state;
    struct wire wire;
    wire_start(&wire);
    stream_deinit(&wire.ends[CALLER]);
    struct stream_options options = options_of(CALLER);
    options.fleet = fleet_of(2);
    stream_init(&wire.ends[CALLER], &options);
    stream_receive(&wire.ends[LISTENER], buffer_view(stream_output(&wire.ends[CALLER])));
    expect_broken(&wire.ends[LISTENER], STREAM_FORGED);
    assert_int_equal(stream_output(&wire.ends[LISTENER])->size, 0);
    wire_stop(&wire);
}

static void unknown_versions_and_purposes_get_no_answer(void **state)
{
    (void)state;
    struct wire wire;
    wire_start(&wire);
    stream_output(&wire.ends[CALLER])->data[4] = STREAM_VERSION + 1;
    stream_receive(&wire.ends[LISTENER], buffer_view(stream_output(&wire.ends[CALLER])));
    expect_broken(&wire.ends[LISTENER], STREAM_OTHER_VERSION);
    wire_stop(&wire);
    for (int purpose = 0; purpose < 4; purpose += 3) {
        wire_start(&wire);
        stream_deinit(&wire.ends[CALLER]);
        struct stream_options options = options_of(CALLER);
        options.purpose = (enum stream_purpose)purpose;
        stream_init(&wire.ends[CALLER], &options);
        stream_receive(&wire.ends[LISTENER], buffer_view(stream_output(&wire.ends[CALLER])));
        expect_broken(&wire.ends[LISTENER], STREAM_UNKNOWN_PURPOSE);
        assert_int_equal(stream_output(&wire.ends[LISTENER])->size, 0);
        wire_stop(&wire);
    }
}

static void data_out_of_turn_breaks_the_stream(void **state)
{
    (void)state;
    struct wire wire;
    struct stream_event event;
    wire_start(&wire);
    struct buffer *call = stream_output(&wire.ends[CALLER]);
    buffer_add_u8(call, 0);
    stream_receive(&wire.ends[LISTENER], buffer_view(call));
    assert_true(stream_next(&wire.ends[LISTENER], &event));
    assert_int_equal(event.kind, STREAM_EVENT_CALLED);
    expect_broken(&wire.ends[LISTENER], STREAM_OUT_OF_TURN);
    assert_int_equal(stream_accept(&wire.ends[LISTENER]), STREAM_OUT_OF_TURN); // the stream is already broken
    assert_int_equal(stream_output(&wire.ends[LISTENER])->size, 0);
    wire_stop(&wire);

    wire_start(&wire);
    deliver(&wire, CALLER, UNSPLIT, UNSPLIT);
    struct buffer *answer = stream_output(&wire.ends[LISTENER]);
    buffer_add_u8(answer, 0);
    stream_receive(&wire.ends[CALLER], buffer_view(answer));
    assert_true(stream_next(&wire.ends[CALLER], &event));
    assert_int_equal(event.kind, STREAM_EVENT_ANSWERED);
    expect_broken(&wire.ends[CALLER], STREAM_OUT_OF_TURN);
    assert_int_equal(stream_confirm(&wire.ends[CALLER], bytes_of_text("x")), STREAM_OUT_OF_TURN);
    wire_stop(&wire);
}

static void nothing_is_sent_before_the_stream_is_open(void **state)
{
    (void)state;
    struct wire wire;
    wire_start(&wire);
    size_t before = stream_output(&wire.ends[CALLER])->size;
    assert_int_equal(stream_send(&wire.ends[CALLER], 1, bytes_of_text("x")), STREAM_NOT_OPEN);
    assert_int_equal(stream_send(&wire.ends[LISTENER], 1, bytes_of_text("x")), STREAM_NOT_OPEN);
    assert_int_equal(stream_output(&wire.ends[CALLER])->size, before);
    wire_stop(&wire);
}

static void oversized_confirm_payload_can_be_retried(void **state)
{
    (void)state;
    static const uint8_t large[STREAM_CONFIRM_PAYLOAD_MAX + 1];
    struct wire wire;
    struct stream_event event;
    wire_start(&wire);
    deliver(&wire, CALLER, UNSPLIT, UNSPLIT);
    stream_receive(&wire.ends[CALLER], buffer_view(stream_output(&wire.ends[LISTENER])));
    assert_true(stream_next(&wire.ends[CALLER], &event));
    assert_int_equal(stream_confirm(&wire.ends[CALLER], bytes_of(large, sizeof large)), STREAM_TOO_LARGE);
    assert_int_equal(stream_confirm(&wire.ends[CALLER], bytes_of(large, sizeof large - 1)), 0);
    buffer_clear(stream_output(&wire.ends[LISTENER]));
    deliver(&wire, CALLER, 100, 1000);
    assert_int_equal(wire.ends[LISTENER].state, STREAM_OPEN);
    wire_stop(&wire);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(handshake_and_frames_are_exchanged),
        cmocka_unit_test(every_split_of_the_bytes_gives_the_same_events),
        cmocka_unit_test(a_join_call_shows_its_tag_before_any_answer),
        cmocka_unit_test(four_gigabyte_length_allocates_nothing),
        cmocka_unit_test(lengths_just_outside_their_bounds_are_refused),
        cmocka_unit_test(the_largest_frame_arrives_and_its_memory_is_given_back),
        cmocka_unit_test(a_flipped_bit_never_reaches_the_caller_as_data),
        cmocka_unit_test(frames_cannot_be_repeated_swapped_or_dropped),
        cmocka_unit_test(reflected_frame_is_rejected),
        cmocka_unit_test(wrong_fleet_id_gets_no_answer),
        cmocka_unit_test(unknown_versions_and_purposes_get_no_answer),
        cmocka_unit_test(data_out_of_turn_breaks_the_stream),
        cmocka_unit_test(nothing_is_sent_before_the_stream_is_open),
        cmocka_unit_test(oversized_confirm_payload_can_be_retried),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
