#include "proto/peer/chunk_message.h"

#include "proto/base/limits.h"
#include "proto/codec/wire.h"

static_assert(sizeof(struct chunk_message) + CONTENT_CHUNK_SIZE_MAX <= LIMIT_STREAM_FRAME_SIZE_MAX,
              "a chunk fits in a frame");

static void layout(struct wire *wire, struct chunk_message *message)
{
    WIRE_NUMBER(wire, message->number, 8);
    wire_full_name(wire, message->job);
    WIRE_BYTES(wire, message->hash.b);
    WIRE_NUMBER(wire, message->offset, 2);
    WIRE_NUMBER(wire, message->size, 2);
    WIRE_NUMBER(wire, message->disk_ms, 2);
    wire_blob(wire, &message->data, 2);
    wire_check(wire, message->data.size <= message->size && message->size <= CONTENT_PACKED_SIZE_MAX);
}

bool chunk_message_decode(struct bytes body, struct chunk_message *ret)
{
    struct wire wire = wire_reading(body);
    *ret = (struct chunk_message){0};
    layout(&wire, ret);
    return wire_is_valid(&wire);
}

void chunk_message_encode(const struct chunk_message *message, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    struct chunk_message copy = *message;
    layout(&wire, &copy);
}

static void wants_layout(struct wire *wire, struct chunk_wants *wants)
{
    WIRE_NUMBER(wire, wants->count, 1);
    wire_check(wire, wants->count <= COUNT_OF(wants->items));
    for (size_t i = 0; !wire->failed && i < wants->count; i++)
        layout(wire, &wants->items[i]);
}

bool chunk_wants_decode(struct bytes body, struct chunk_wants *ret)
{
    struct wire wire = wire_reading(body);
    *ret = (struct chunk_wants){0};
    wants_layout(&wire, ret);
    return wire_is_valid(&wire);
}

void chunk_wants_encode(struct chunk_wants *wants, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    wants_layout(&wire, wants);
}

static void map_layout(struct wire *wire, struct chunk_map *map)
{
    WIRE_NUMBER(wire, map->kind, 1);
    WIRE_NUMBER(wire, map->state, 1);
    wire_full_name(wire, map->job);
    WIRE_BYTES(wire, map->content.hash.b);
    WIRE_NUMBER(wire, map->content.size_bytes, 8);
    WIRE_NUMBER(wire, map->held_bytes, 8);
    WIRE_NUMBER(wire, map->pending_count, 1);
    for (size_t i = 0; i < map->pending_count && i < COUNT_OF(map->pending); i++)
        WIRE_NUMBER(wire, map->pending[i], 4);
    wire_blob(wire, &map->bitmap, 2);
    wire_check(wire, map->kind <= CHUNK_MAP_OFFER && map->state <= CHUNK_MAP_DEFERRED &&
                         map->pending_count <= COUNT_OF(map->pending));
    wire_check(wire, map->content.size_bytes && map->content.size_bytes <= CONTENT_SIZE_MAX &&
                         map->held_bytes <= map->content.size_bytes);
}

bool chunk_map_decode(struct bytes body, struct chunk_map *ret)
{
    struct wire wire = wire_reading(body);
    *ret = (struct chunk_map){0};
    map_layout(&wire, ret);
    return wire_is_valid(&wire);
}

void chunk_map_encode(const struct chunk_map *map, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    struct chunk_map copy = *map;
    map_layout(&wire, &copy);
}
