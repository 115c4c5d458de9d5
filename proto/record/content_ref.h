// content_ref.h - names data that is too large for the record that refers to it.
//
// Data of up to CONTENT_CHUNK_SIZE_MAX bytes is one chunk, named by its BLAKE2b hash. Larger data is cut
// where a rolling hash of its bytes says so, so that an insertion changes only the chunks around it (Xia et
// al., "FastCDC", 2016). Its name is the hash of one more chunk, the manifest, which lists the others as hash
// | size u64. The size in a reference thus says whether it names a manifest.
//
// Content above CONTENT_PIECE_SIZE_MAX is a Merkle tree: its manifest lists pieces, which are content of at
// most that size, or further manifests of pieces. Those lists are also cut by their content. All of this is
// protocol.
#ifndef PROTO_RECORD_CONTENT_REF_H
#define PROTO_RECORD_CONTENT_REF_H

#include "proto/base/ids.h"

enum {
    CONTENT_CHUNK_SIZE_MAX = 63 * 1024, // a chunk fits in one message
    CONTENT_PACKED_SIZE_MAX = CONTENT_CHUNK_SIZE_MAX + 1,
    CONTENT_PIECE_SIZE_MAX = 1024 * 1024,
    CONTENT_PIECE_COUNT_MAX = 257 * 1024,
    CONTENT_OFFER_COUNT_MAX = 32,       // chunks in one request of an upload
    CONTENT_DEPTH = 3,                  // most manifests from the root to a chunk
    CONTENT_ENTRY_SIZE = HASH_SIZE + 8, // in a manifest
};
#define CONTENT_SIZE_MAX (UINT64_C(64) << 30)

struct content_ref {
    struct hash hash;
    uint64_t size_bytes; // 0 if there is no content
};

// Cuts a stream into chunks, in constant memory. Zero it, and set the first two members if needed.
struct content_builder {
    void (*on_chunk)(void *context, struct bytes chunk); // a manifest comes after all that it lists
    void *context;
    uint64_t size_bytes; // added so far
    uint64_t gears[256];
    struct buffer uncut;
    struct content_level {
        struct buffer manifest;
        uint64_t size_bytes;
    } levels[CONTENT_DEPTH];
};

void content_builder_add(struct content_builder *builder, struct bytes data); // CONTENT_SIZE_MAX bytes in all
struct content_ref content_builder_finish(struct content_builder *builder);   // also frees its memory

// Returns the size of the first chunk of `data`, which is not empty. `gears` starts zeroed, and caches a
// table.
size_t content_first_chunk_size(uint64_t gears[256], struct bytes data);
struct content_ref content_ref_of(struct bytes data);
bool content_ref_equal(const struct content_ref *a, const struct content_ref *b);
bool content_ref_matches(const struct content_ref *ref, struct bytes data);
struct hash content_chunk_hash(struct bytes chunk);

// Appends the form in which a chunk is stored and sent: 0 | chunk, or 1 | Zstandard frame.
void content_chunk_pack(struct bytes chunk, struct buffer *out);
// Returns the chunk, which lies in `packed` or `scratch`, if it fits the size of `ref`. Otherwise the result
// is empty.
struct bytes content_chunk_unpack(const struct content_ref *ref, struct bytes packed, struct buffer *scratch);
bool content_chunk_matches(const struct content_ref *ref, struct bytes chunk); // compares the hash
// Returns true if `packed` does not have the hash of `ref`. Its size is left aside: whoever asks can name a
// false one.
bool content_chunk_is_damaged(const struct content_ref *ref, struct bytes packed);

bool content_manifest_is_valid(struct bytes manifest,
                               uint64_t size_bytes);               // true if its chunks add up to that size
struct content_ref content_manifest_next(struct reader *manifest); // all zero after the last chunk

#endif
