// wire.h - bidirectional serialization of fixed layouts: one function both reads and writes a struct.
//
// A layout function lists the struct's members in order. When reading it fills them in; when writing it
// appends them to `out`. Integers are little endian. As with a reader (proto/base/bytes.h), errors are
// sticky, so check wire_is_done once at the end.
#ifndef PROTO_CODEC_WIRE_H
#define PROTO_CODEC_WIRE_H

#include <string.h>

#include "proto/base/bytes.h"
#include "proto/base/name_validation.h"

struct wire {
    struct reader reader; // the input, when reading
    struct buffer *out;   // borrowed; the output, or NULL when reading
    bool failed;
};

struct wire wire_reading(struct bytes input);
struct wire wire_writing(struct buffer *out);
bool wire_is_done(const struct wire *wire);  // true if all input was read and every check passed
bool wire_is_valid(const struct wire *wire); // like wire_is_done, but unread trailing bytes are allowed

void wire_check(struct wire *wire, bool holds); // when reading, records an error unless `holds`
// Reads or writes an integer or enum member as `size` bytes.
#define WIRE_NUMBER(wire, member, size) wire_number(wire, &(member), sizeof(member), size)
void wire_number(struct wire *wire, void *member, size_t member_size, size_t size);
void wire_bool(struct wire *wire, bool *member);
void wire_wall_ms(struct wire *wire, int64_t *member_ms); // a Unix time from 0 to LIMIT_WALL_MS_MAX
#define WIRE_BYTES(wire, array) wire_bytes(wire, array, sizeof(array))
void wire_bytes(struct wire *wire, void *member, size_t size);
// Reads or writes a valid "namespace/name" after its length. When reading, `member` must be zeroed.
void wire_full_name(struct wire *wire, char member[NAME_JOB_SIZE]);
// Reads or writes a byte string with a length prefix of `size_size` bytes. When reading, `member` becomes a
// slice of the input.
void wire_blob(struct wire *wire, struct bytes *member, size_t size_size);
// Reads or writes all remaining bytes. When reading, `member` becomes a slice of the input.
void wire_rest(struct wire *wire, struct bytes *member);

// Loads an integer of 1, 2, 4 or 8 bytes from a possibly unaligned address. Inline because a record has
// dozens.
static inline uint64_t wire_load(const void *from, size_t size, bool is_signed)
{
    uint8_t u8;
    uint16_t u16;
    uint32_t u32;
    uint64_t u64;
    switch (size) {
    case sizeof u8:
        memcpy(&u8, from, size);
        return u8;
    case sizeof u16:
        memcpy(&u16, from, size);
        return u16;
    case sizeof u32:
        memcpy(&u32, from, size);
        return is_signed ? (uint64_t)(int64_t)(int32_t)u32 : u32;
    default:
        assert(size == sizeof u64);
        memcpy(&u64, from, sizeof u64);
        return u64;
    }
}

static inline void wire_store(uint64_t value, void *to, size_t size)
{
    uint8_t u8 = (uint8_t)value;
    uint16_t u16 = (uint16_t)value;
    uint32_t u32 = (uint32_t)value;
    if (size == sizeof u8)
        memcpy(to, &u8, sizeof u8);
    else if (size == sizeof u16)
        memcpy(to, &u16, sizeof u16);
    else if (size == sizeof u32)
        memcpy(to, &u32, sizeof u32);
    else
        memcpy(to, &value, sizeof value);
}

#endif
