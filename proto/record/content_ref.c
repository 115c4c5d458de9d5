#include "proto/record/content_ref.h"

// A cut needs 16 zero bits below the normal size and 13 above it, which gives chunks of about 36 KiB.
enum { CHUNK_SIZE_MIN = 16 * 1024, CHUNK_SIZE_NORMAL = 32 * 1024, EARLY_BITS = 16, LATE_BITS = 13 };
static_assert(CONTENT_SIZE_MAX / CHUNK_SIZE_MIN * (HASH_SIZE + 8) <= CONTENT_CHUNK_SIZE_MAX,
              "a manifest is one chunk");

static size_t first_chunk_size(const uint64_t gears[256], struct bytes data)
{
    const size_t end = MIN_OF(data.size, (size_t)CONTENT_CHUNK_SIZE_MAX);
    uint64_t rolling = 0;
    for (size_t i = CHUNK_SIZE_MIN; i < end; i++) {
        rolling = (rolling << 1) + gears[data.data[i]];
        if (!(rolling >> (64 - (i < CHUNK_SIZE_NORMAL ? EARLY_BITS : LATE_BITS))))
            return i + 1;
    }
    return end;
}

struct hash content_chunk_hash(struct bytes chunk)
{
    return hash_tagged("katydid-chunk-1", chunk);
}

void content_manifest_encode(struct bytes data, struct buffer *out)
{
    static const uint8_t KEY[16] = "katydid-gears-1";
    uint64_t gears[256];
    assert(data.size > CONTENT_CHUNK_SIZE_MAX && data.size <= CONTENT_SIZE_MAX);
    for (size_t i = 0; i < COUNT_OF(gears); i++)
        gears[i] = short_hash(KEY, bytes_of(&(uint8_t){(uint8_t)i}, 1));
    for (struct reader reader = reader_of(data); reader.rest.size;) {
        const struct bytes chunk = reader_bytes(&reader, first_chunk_size(gears, reader.rest));
        const struct hash hash = content_chunk_hash(chunk);
        buffer_add(out, &hash, sizeof hash);
        buffer_add_u64(out, chunk.size);
    }
}

struct content_ref content_manifest_next(struct reader *manifest)
{
    struct content_ref chunk;
    reader_copy(manifest, &chunk.hash, sizeof chunk.hash);
    chunk.size_bytes = reader_u64(manifest);
    return chunk;
}

bool content_manifest_is_valid(struct bytes manifest, uint64_t size_bytes)
{
    uint64_t total_bytes = 0;
    for (struct reader reader = reader_of(manifest); reader.rest.size;) {
        const uint64_t chunk_bytes = content_manifest_next(&reader).size_bytes;
        if (reader.failed || chunk_bytes < (reader.rest.size ? CHUNK_SIZE_MIN : 1U) ||
            chunk_bytes > CONTENT_CHUNK_SIZE_MAX)
            return false;
        total_bytes += chunk_bytes;
    }
    return total_bytes == size_bytes;
}

struct content_ref content_ref_of(struct bytes data)
{
    CLEANUP(buffer_deinit) struct buffer manifest = {0};
    if (data.size > CONTENT_CHUNK_SIZE_MAX)
        content_manifest_encode(data, &manifest);
    return (struct content_ref){content_chunk_hash(manifest.size ? buffer_view(&manifest) : data), data.size};
}

bool content_ref_matches(const struct content_ref *ref, struct bytes data)
{
    if (data.size != ref->size_bytes)
        return false;
    const struct content_ref actual = content_ref_of(data);
    return hash_equal(&actual.hash, &ref->hash);
}
