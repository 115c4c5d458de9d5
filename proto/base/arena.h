// arena.h - a size-limited arena allocator for decoded messages.
//
// Decoding n bytes may allocate at most 8 n + LIMIT_ARENA_BASE_SIZE bytes, since protobuf input can otherwise
// expand 88-fold. Decoded values point into the arena, never into the input, and are valid until
// arena_deinit. An arena can serve several decodes, whose limits add up.
#ifndef PROTO_BASE_ARENA_H
#define PROTO_BASE_ARENA_H

#include "proto/base/bytes.h"
#include "proto/base/limits.h"

struct arena {
    struct arena_block *blocks; // owned
    size_t used;                // bytes allocated so far
    size_t ceiling;             // maximum bytes that may be allocated
};

// Raises the arena's allocation limit by the amount allowed for decoding `input_size` bytes. Decoders call
// this themselves, so their callers can pass a zeroed arena.
void arena_allow(struct arena *arena, size_t input_size);
void arena_deinit(struct arena *arena);

// Allocates zeroed memory aligned for any type. Returns NULL if the limit is reached.
void *arena_alloc(struct arena *arena, size_t count, size_t size);
// Returns a copy of `data`, or NULL if `size` is 0. Raises the limit as needed, so it is not for decoders.
void *arena_keep(struct arena *arena, const void *data, size_t size);
// Returns a NUL-terminated copy of `text`, or NULL if the limit is reached.
const char *arena_text(struct arena *arena, struct bytes text);

#endif
