// content_ref.h - names data that is too large for the record that refers to it.
//
// Data of up to CONTENT_CHUNK_SIZE_MAX bytes is one chunk, named by its BLAKE2b hash. Larger data is cut
// where a rolling hash of its bytes says so, so that an insertion changes only the chunks around it (Xia et
// al., "FastCDC", 2016). Its name is the hash of one more chunk, the manifest, which lists the others as hash
// | size u64. The size in a reference thus says whether it names a manifest. All of this is protocol.
#ifndef PROTO_RECORD_CONTENT_REF_H
#define PROTO_RECORD_CONTENT_REF_H

#include "proto/base/ids.h"

enum {
    CONTENT_CHUNK_SIZE_MAX = 63 * 1024,  // a chunk fits in one message
    CONTENT_SIZE_MAX = 16 * 1024 * 1024, // a manifest fits in one chunk
};

struct content_ref {
    struct hash hash;
    uint64_t size_bytes; // 0 if there is no content
};

struct content_ref content_ref_of(struct bytes data); // of at most CONTENT_SIZE_MAX bytes
bool content_ref_matches(const struct content_ref *ref, struct bytes data);
struct hash content_chunk_hash(struct bytes chunk);

// Appends the manifest of `data`, which must be larger than one chunk.
void content_manifest_encode(struct bytes data, struct buffer *out);
bool content_manifest_is_valid(struct bytes manifest,
                               uint64_t size_bytes);               // true if its chunks add up to that size
struct content_ref content_manifest_next(struct reader *manifest); // all zero after the last chunk

#endif
