// wire.h - a fixed layout that is said once: the same function reads a struct and writes it.
//
// A layout is a function that names the members in their order. With a `reader` it fills them in, with `out`
// it appends them, and then changes nothing. Little endian. Like a reader (proto/bytes.h) a wire that meets
// too few bytes, or something out of bounds, remembers it: wire_is_done tells at the end.
#ifndef PROTO_WIRE_H
#define PROTO_WIRE_H

#include <string.h>

#include "proto/bytes.h"

struct wire {
    struct reader reader; // of what is read
    struct buffer *out;   // borrowed; NULL: it is read
    bool failed;
};

struct wire wire_reading(struct bytes input);
struct wire wire_writing(struct buffer *out);
bool wire_is_done(const struct wire *wire);  // of what is read: all of it, nothing missing, nothing refused
bool wire_is_valid(const struct wire *wire); // like wire_is_done, but unread trailing bytes are allowed

void wire_check(struct wire *wire, bool holds); // of what is read
// An unsigned or signed integer or an enumeration, which takes `size` bytes on the wire.
#define WIRE_NUMBER(wire, member, size) wire_number(wire, &(member), sizeof(member), size)
void wire_number(struct wire *wire, void *member, size_t member_size, size_t size);
void wire_bool(struct wire *wire, bool *member);
#define WIRE_BYTES(wire, array) wire_bytes(wire, array, sizeof(array))
void wire_bytes(struct wire *wire, void *member, size_t size);
void wire_rest(struct wire *wire, struct bytes *member); // all that follows; a view into the input

// Integers of 1, 2, 4 or 8 bytes, wherever they lie. Inline: a record has dozens.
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
