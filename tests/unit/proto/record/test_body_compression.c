// test_body_compression.c - tests the compression of output records and the bounds on decompression.
#include "proto/record/body_compression.h"
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"

#include <setjmp.h>
#include <sodium.h>
#include <stdarg.h>

#include <cmocka.h>

enum { BODY_SIZE_MAX = LIMIT_RECORD_SIZE_MAX - ENVELOPE_HEADER_SIZE };

static const uint8_t ZEROS[BODY_SIZE_MAX + 1];

static bool is_accepted(struct bytes body)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    struct bytes plain;
    return compression_unpack(body, &scratch, &plain);
}

static void segment_is_compressed_and_restored(void **state)
{
    (void)state;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct ledger_segment segment = {.stream = 1, .data = bytes_of(ZEROS, LIMIT_LOG_SEGMENT_SIZE_MAX)},
                          *decoded;
    size_t count;
    segment.hash = ledger_segment_hash(&segment);
    ledger_segments_encode(&segment, 1, &body);
    assert_in_range(body.size, 1, 200);
    assert_int_equal(ledger_segments_decode(buffer_view(&body), &arena, &decoded, &count), 0);
    assert_true(bytes_equal(decoded->data, segment.data));
}

static void short_and_random_bodies_stay_plain(void **state)
{
    (void)state;
    uint8_t noise[4096];
    randombytes_buf_deterministic(noise, sizeof noise, ZEROS);
    const struct bytes bodies[] = {bytes_of(ZEROS, 200), bytes_of(noise, sizeof noise)};
    for (size_t i = 0; i < COUNT_OF(bodies); i++) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        compression_pack(bodies[i], &body);
        assert_true(bytes_equal(buffer_view(&body), bodies[i]));
        assert_int_equal(compression_plain_size(bodies[i]), body.size);
    }
}

static void oversized_content_is_refused_before_allocation(void **state)
{
    (void)state;
    CLEANUP(buffer_deinit) struct buffer largest = {0}, oversized = {0}, scratch = {0};
    struct bytes plain;
    compression_pack(bytes_of(ZEROS, BODY_SIZE_MAX), &largest);
    compression_pack(bytes_of(ZEROS, BODY_SIZE_MAX + 1), &oversized);
    assert_true(is_accepted(buffer_view(&largest)));
    assert_int_equal(compression_plain_size(buffer_view(&largest)), BODY_SIZE_MAX);
    assert_false(compression_unpack(buffer_view(&oversized), &scratch, &plain));
    assert_null(scratch.data);
}

static void malformed_frames_are_refused(void **state)
{
    (void)state;
    static const uint8_t SKIPPABLE_FRAME[8] = {0x50, 0x2a, 0x4d, 0x18};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    compression_pack(bytes_of(ZEROS, 1000), &body);
    for (size_t size = 4; size < body.size; size++)
        assert_false(is_accepted(bytes_of(body.data, size)));
    body.data[5]--; // the stated content size
    assert_int_equal(compression_plain_size(buffer_view(&body)), 999);
    assert_false(is_accepted(buffer_view(&body)));
    body.data[5]++;
    buffer_add(&body, SKIPPABLE_FRAME, sizeof SKIPPABLE_FRAME);
    assert_false(is_accepted(buffer_view(&body)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(segment_is_compressed_and_restored),
        cmocka_unit_test(short_and_random_bodies_stay_plain),
        cmocka_unit_test(oversized_content_is_refused_before_allocation),
        cmocka_unit_test(malformed_frames_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
