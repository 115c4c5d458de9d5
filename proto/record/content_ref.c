#include "proto/record/content_ref.h"
#include "proto/record/body_compression.h"

// A cut needs 16 zero bits below the normal size and 13 above it, which gives chunks of about 36 KiB.
enum { CHUNK_SIZE_MIN = 16 * 1024, CHUNK_SIZE_NORMAL = 32 * 1024, EARLY_BITS = 16, LATE_BITS = 13 };

// A manifest ends after an entry whose hash has the bits of `mask` clear, once it covers `min_bytes`. Pieces
// thus have about 400 KiB.
static const struct {
    uint64_t min_bytes, max_bytes;
    uint8_t mask;
} LEVELS[CONTENT_DEPTH] = {
    {256 << 10, CONTENT_PIECE_SIZE_MAX, 3}, {64 << 20, 256 << 20, 63}, {UINT64_MAX, UINT64_MAX, 0}};

size_t content_first_chunk_size(uint64_t gears[256], struct bytes data)
{
    static const uint8_t KEY[16] = "katydid-gears-1";
    for (size_t k = 256; !gears[0] && k-- > 0;)
        gears[k] = short_hash(KEY, bytes_of(&(uint8_t){(uint8_t)k}, 1));
    const size_t end = MIN_OF(data.size, (size_t)CONTENT_CHUNK_SIZE_MAX);
    uint64_t rolling = 0;
    size_t i = CHUNK_SIZE_MIN;
    while (i < MIN_OF(end, (size_t)CHUNK_SIZE_NORMAL))
        if ((rolling = 2 * rolling + gears[data.data[i++]]) <= UINT64_MAX >> EARLY_BITS)
            return i;
    while (i < end)
        if ((rolling = 2 * rolling + gears[data.data[i++]]) <= UINT64_MAX >> LATE_BITS)
            return i;
    return end;
}

struct hash content_chunk_hash(struct bytes chunk)
{
    return hash_tagged("katydid-chunk-1", chunk);
}

static struct content_ref emit(struct content_builder *builder, struct bytes chunk, uint64_t size_bytes)
{
    if (builder->on_chunk)
        builder->on_chunk(builder->context, chunk);
    return (struct content_ref){content_chunk_hash(chunk), size_bytes};
}

static void append_entry(struct content_level *level, struct content_ref entry)
{
    buffer_add(&level->manifest, &entry.hash, sizeof entry.hash);
    buffer_add_u64(&level->manifest, entry.size_bytes);
    level->size_bytes += entry.size_bytes;
}

// Empties a level, and returns the name of what it has listed.
static struct content_ref close_level(struct content_builder *builder, struct content_level *level)
{
    struct reader list = reader_of(buffer_view(&level->manifest));
    const struct content_ref ref = list.rest.size <= CONTENT_ENTRY_SIZE
                                       ? content_manifest_next(&list)
                                       : emit(builder, list.rest, level->size_bytes);
    buffer_clear(&level->manifest);
    level->size_bytes = 0;
    return ref;
}

static void add_entry(struct content_builder *builder, size_t depth, struct content_ref entry)
{
    struct content_level *level = &builder->levels[depth];
    if (level->size_bytes + entry.size_bytes > LEVELS[depth].max_bytes)
        add_entry(builder, depth + 1, close_level(builder, level));
    append_entry(level, entry);
    const bool may_be_one_piece = !builder->levels[1].size_bytes && !builder->levels[2].size_bytes;
    if (!may_be_one_piece && level->size_bytes >= LEVELS[depth].min_bytes &&
        !(entry.hash.b[0] & LEVELS[depth].mask))
        add_entry(builder, depth + 1, close_level(builder, level));
}

// Cuts chunks until at most `spared_size` bytes are left.
static void cut(struct content_builder *builder, size_t spared_size)
{
    struct reader reader = reader_of(buffer_view(&builder->uncut));
    while (reader.rest.size > spared_size) {
        // The size of a small piece says that it is one chunk.
        const bool is_whole = !builder->levels[0].size_bytes && reader.rest.size <= CONTENT_CHUNK_SIZE_MAX;

        const size_t size =
            is_whole ? reader.rest.size : content_first_chunk_size(builder->gears, reader.rest);
        if (builder->levels[0].size_bytes + size > CONTENT_PIECE_SIZE_MAX)
            add_entry(builder, 1, close_level(builder, &builder->levels[0]));
        else
            add_entry(builder, 0, emit(builder, reader_bytes(&reader, size), size));
    }
    if (reader.rest.size < builder->uncut.size)
        buffer_drop_front(&builder->uncut, builder->uncut.size - reader.rest.size);
}

void content_builder_add(struct content_builder *builder, struct bytes data)
{
    builder->size_bytes += data.size;
    assert(builder->size_bytes <= CONTENT_SIZE_MAX);
    buffer_add(&builder->uncut, data.data, data.size);
    cut(builder, CONTENT_CHUNK_SIZE_MAX);
}

struct content_ref content_builder_finish(struct content_builder *builder)
{
    struct content_level *chunks = &builder->levels[0], *pieces = &builder->levels[1],
                         *root = &builder->levels[2];
    cut(builder, 0);
    if (chunks->size_bytes)
        append_entry(pieces, close_level(builder, chunks));
    // The last pieces go into the root, because a manifest of a few would have the size of a piece.
    for (struct reader list = reader_of(buffer_view(&pieces->manifest));
         pieces->size_bytes <= CONTENT_PIECE_SIZE_MAX && reader_has_more(&list);)
        append_entry(root, content_manifest_next(&list));
    if (pieces->size_bytes > CONTENT_PIECE_SIZE_MAX)
        append_entry(root, close_level(builder, pieces));
    const struct content_ref ref = close_level(builder, root);
    buffer_deinit(&builder->uncut);
    for (size_t i = 0; i < CONTENT_DEPTH; i++)
        buffer_deinit(&builder->levels[i].manifest);
    return ref;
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
    const uint64_t min_bytes = size_bytes > CONTENT_PIECE_SIZE_MAX ? LEVELS[0].min_bytes : CHUNK_SIZE_MIN;
    const uint64_t max_bytes = size_bytes > CONTENT_PIECE_SIZE_MAX ? size_bytes - 1 : CONTENT_CHUNK_SIZE_MAX;
    uint64_t total_bytes = 0;
    for (struct reader reader = reader_of(manifest); reader_has_more(&reader);) {
        const uint64_t entry_bytes = content_manifest_next(&reader).size_bytes;
        if (reader.failed || entry_bytes < (reader.rest.size ? min_bytes : 1) || entry_bytes > max_bytes)
            return false;
        total_bytes += entry_bytes;
    }
    return total_bytes == size_bytes && size_bytes <= CONTENT_SIZE_MAX;
}

struct content_ref content_ref_of(struct bytes data)
{
    struct content_builder builder = {0};
    content_builder_add(&builder, data);
    return content_builder_finish(&builder);
}

bool content_ref_equal(const struct content_ref *a, const struct content_ref *b)
{
    return a->size_bytes == b->size_bytes && hash_equal(&a->hash, &b->hash);
}

bool content_ref_matches(const struct content_ref *ref, struct bytes data)
{
    if (data.size != ref->size_bytes)
        return false;
    const struct content_ref actual = content_ref_of(data);
    return hash_equal(&actual.hash, &ref->hash);
}

void content_chunk_pack(struct bytes chunk, struct buffer *out)
{
    const size_t start = out->size;
    buffer_add_u8(out, 0);
    compression_pack(chunk, out);
    out->data[start] = out->size - start <= chunk.size;
}

static struct bytes unpack(struct bytes packed, struct buffer *scratch)
{
    struct reader reader = reader_of(packed);
    const bool is_compressed = reader_u8(&reader);
    struct bytes chunk = reader.rest;
    if (!chunk.size || (is_compressed && !compression_unpack(reader.rest, scratch, &chunk)))
        return (struct bytes){0};
    return chunk;
}

bool content_chunk_is_damaged(const struct content_ref *ref, struct bytes packed)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    return !content_chunk_matches(ref, unpack(packed, &scratch));
}

struct bytes content_chunk_unpack(const struct content_ref *ref, struct bytes packed, struct buffer *scratch)
{
    const struct bytes chunk = unpack(packed, scratch);
    const bool fits = ref->size_bytes > CONTENT_CHUNK_SIZE_MAX
                          ? content_manifest_is_valid(chunk, ref->size_bytes)
                          : chunk.size == ref->size_bytes;
    return fits ? chunk : (struct bytes){0};
}

bool content_chunk_matches(const struct content_ref *ref, struct bytes chunk)
{
    const struct hash hash = content_chunk_hash(chunk);
    return hash_equal(&hash, &ref->hash);
}
