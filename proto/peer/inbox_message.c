#include "proto/peer/inbox_message.h"

#include <assert.h>

#include "proto/codec/wire.h"

void inbox_wire_id(struct wire *wire, struct inbox_id *id)
{
    wire_full_name(wire, id->job);
    WIRE_NUMBER(wire, id->incarnation, 8);
    WIRE_NUMBER(wire, id->source, 1);
    wire_check(wire, id->source < INBOX_SOURCE_COUNT);
}

void inbox_wire_range(struct wire *wire, struct range *range)
{
    WIRE_NUMBER(wire, range->series, 8);
    WIRE_NUMBER(wire, range->from, 8);
    WIRE_NUMBER(wire, range->until, 8);
    wire_check(wire, range->series <= INT64_MAX && range->from <= range->until && range->until <= INT64_MAX);
}

static void layout_ranges(struct wire *wire, struct inbox_ranges *ranges)
{
    WIRE_NUMBER(wire, ranges->count, 2);
    wire_check(wire, ranges->count <= COUNT_OF(ranges->items));
    for (size_t i = 0; i < MIN_OF(ranges->count, COUNT_OF(ranges->items)); i++) {
        inbox_wire_range(wire, &ranges->items[i]);
        wire_check(wire, ranges->items[i].from < ranges->items[i].until);
    }
}

static void layout(struct wire *wire, struct inbox_message *message)
{
    inbox_wire_id(wire, &message->id);
    WIRE_NUMBER(wire, message->kind, 1);
    layout_ranges(wire, &message->held);
    layout_ranges(wire, &message->settled);
    wire_bool(wire, &message->has_more);
    inbox_wire_range(wire, &message->wanted);
    wire_blob(wire, &message->records, 4);
}

bool inbox_message_decode(struct bytes body, struct inbox_message *ret)
{
    struct wire wire = wire_reading(body);
    *ret = (struct inbox_message){0};
    layout(&wire, ret);
    return wire_is_valid(&wire);
}

void inbox_message_encode(struct inbox_message *message, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    layout(&wire, message);
}

void inbox_add_record(struct buffer *records, struct bytes record)
{
    assert(record.size <= UINT16_MAX);
    buffer_add_u16(records, (uint16_t)record.size);
    buffer_add(records, record.data, record.size);
}

bool inbox_next_record(struct bytes *records, struct bytes *ret_record)
{
    struct reader reader = reader_of(*records);
    const size_t size = reader_u16(&reader);
    const struct bytes record = reader_bytes(&reader, size);
    if (reader.failed)
        return false;
    *records = reader.rest;
    *ret_record = record;
    return true;
}
