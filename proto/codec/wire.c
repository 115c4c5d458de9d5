#include "proto/codec/wire.h"

#include "proto/base/limits.h"

struct wire wire_reading(struct bytes input)
{
    return (struct wire){.reader = {.rest = input}};
}

struct wire wire_writing(struct buffer *out)
{
    return (struct wire){.out = out};
}

bool wire_is_done(const struct wire *wire)
{
    return !wire->failed && reader_is_done(&wire->reader);
}

bool wire_is_valid(const struct wire *wire)
{
    return !wire->failed && !wire->reader.failed;
}

void wire_check(struct wire *wire, bool holds)
{
    wire->failed |= !wire->out && !holds;
}

void wire_number(struct wire *wire, void *member, size_t member_size, size_t size)
{
    uint8_t bytes[8];
    assert(size <= sizeof bytes);
    if (wire->out)
        bytes_store(wire_load(member, member_size, false), bytes, size);
    wire_bytes(wire, bytes, size);
    if (!wire->out)
        wire_store(bytes_load(bytes, size), member, member_size);
}

void wire_wall_ms(struct wire *wire, int64_t *member_ms)
{
    WIRE_NUMBER(wire, *member_ms, 8);
    wire_check(wire, *member_ms >= 0 && *member_ms <= LIMIT_WALL_MS_MAX);
}

void wire_bool(struct wire *wire, bool *member)
{
    uint8_t value = wire->out ? *member : 0;
    WIRE_NUMBER(wire, value, 1);
    wire_check(wire, value <= 1);
    if (!wire->out)
        *member = value == 1;
}

void wire_bytes(struct wire *wire, void *member, size_t size)
{
    if (wire->out)
        buffer_add(wire->out, member, size);
    else
        reader_copy(&wire->reader, member, size);
}

void wire_blob(struct wire *wire, struct bytes *member, size_t size_size)
{
    WIRE_NUMBER(wire, member->size, size_size);
    if (wire->out)
        buffer_add(wire->out, member->data, member->size);
    else
        *member = reader_bytes(&wire->reader, member->size);
}

void wire_rest(struct wire *wire, struct bytes *member)
{
    if (wire->out)
        buffer_add(wire->out, member->data, member->size);
    else
        *member = reader_bytes(&wire->reader, wire->reader.rest.size);
}

void wire_full_name(struct wire *wire, char member[NAME_JOB_SIZE])
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    size_t size = strlen(member);
    WIRE_NUMBER(wire, size, 1);
    wire_check(wire, size > 0 && size < NAME_JOB_SIZE);
    if (wire->failed)
        return;
    wire_bytes(wire, member, size);
    wire_check(wire,
               strlen(member) == size && strchr(member, '/') && name_split_job(member, namespace_name, name));
}
