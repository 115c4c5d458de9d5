// body_compression.h - compresses the body of an output record before it is signed.
//
// The executor compresses once; disks, links and backups then carry the same bytes. A compressed body is one
// Zstandard frame (RFC 8878) that states its content size. The frame's magic number distinguishes it from a
// plain body, which starts with the protobuf tag of field 1. No compressor state is kept between calls.
#ifndef PROTO_RECORD_BODY_COMPRESSION_H
#define PROTO_RECORD_BODY_COMPRESSION_H

#include "proto/base/bytes.h"

// Appends `plain` to `out`: compressed, unless it is short or would not shrink.
void compression_pack(struct bytes plain, struct buffer *out);
// Sets *ret_plain to `body`, or to its decompressed content, which is stored in `scratch`. Returns false for
// a malformed frame, or one whose content would not fit into an uncompressed record. `body` may be untrusted.
bool compression_unpack(struct bytes body, struct buffer *scratch, struct bytes *ret_plain) WARN_UNUSED;
// Returns the most bytes that compression_unpack() can yield for `body`, without decompressing it.
size_t compression_plain_size(struct bytes body);

#endif
