#include "proto/record/body_compression.h"

#include "proto/base/limits.h"
#include "proto/record/signed_envelope.h"

#include <zstd.h>

enum {
    COMPRESSION_LEVEL = 1,
    // A shorter body is mostly hashes. A node whose jobs print a line or two never pages in the compressor.
    PLAIN_SIZE_MIN = 384,
    PLAIN_SIZE_MAX = LIMIT_RECORD_SIZE_MAX - ENVELOPE_HEADER_SIZE,
};

static bool is_compressed(struct bytes body)
{
    return body.size >= 4 && bytes_load(body.data, 4) == ZSTD_MAGICNUMBER;
}

// Returns true if a sample of the bytes is spread as evenly as encrypted or compressed data, but not more so,
// as a counter would be. Counts the pairs of equal bytes (Friedman's index of coincidence).
static bool looks_random(struct bytes data)
{
    enum {
        RUN_COUNT = 32,
        RUN_SIZE = 32,
        SIZE = RUN_COUNT * RUN_SIZE,
        EXPECTED = SIZE * (SIZE - 1) / 2 / 256
    };
    uint16_t counts[256] = {0};
    size_t pair_count = 0;
    for (size_t run = 0; data.size >= 8 * (size_t)SIZE && run < RUN_COUNT; run++)
        for (size_t i = 0; i < RUN_SIZE; i++)
            pair_count += counts[data.data[data.size / RUN_COUNT * run + i]]++;
    return pair_count > EXPECTED - EXPECTED / 16 && pair_count < EXPECTED + EXPECTED / 16;
}

void compression_pack(struct bytes plain, struct buffer *out)
{
    if (plain.size >= PLAIN_SIZE_MIN && !looks_random(plain)) {
        AUTO_FREE uint8_t *packed = base_resize(NULL, plain.size, 1);
        size_t size = ZSTD_compress(packed, plain.size - 1, plain.data, plain.size, COMPRESSION_LEVEL);
        if (!ZSTD_isError(size)) {
            buffer_add(out, packed, size);
            return;
        }
    }
    buffer_add(out, plain.data, plain.size);
}

size_t compression_plain_size(struct bytes body)
{
    if (!is_compressed(body))
        return body.size;
    // The values for "unknown" and "error" are above the limit too.
    unsigned long long size = ZSTD_getFrameContentSize(body.data, body.size);
    return size <= PLAIN_SIZE_MAX ? (size_t)size : 0;
}

bool compression_unpack(struct bytes body, struct buffer *scratch, struct bytes *ret_plain)
{
    if (!is_compressed(body)) {
        *ret_plain = body;
        return true;
    }
    const size_t size = compression_plain_size(body);
    // A second frame could be in a legacy format, which only some builds of the library can read.
    if (size <= body.size || ZSTD_findFrameCompressedSize(body.data, body.size) != body.size)
        return false;
    GROW(scratch->data, size, scratch->capacity);
    if (ZSTD_decompress(scratch->data, size, body.data, body.size) != size)
        return false;
    scratch->size = size;
    *ret_plain = buffer_view(scratch);
    return true;
}
