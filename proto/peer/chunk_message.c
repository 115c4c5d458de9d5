#include "proto/peer/chunk_message.h"

#include "proto/base/limits.h"
#include "proto/codec/wire.h"

static_assert(sizeof(struct chunk_message) + CONTENT_CHUNK_SIZE_MAX <= LIMIT_STREAM_FRAME_SIZE_MAX,
              "a chunk fits in a frame");

static void head_layout(struct wire *wire, struct chunk_message *message)
{
    WIRE_NUMBER(wire, message->number, 8);
    wire_full_name(wire, message->job);
    WIRE_BYTES(wire, message->hash.b);
    WIRE_NUMBER(wire, message->data.size, 2);
    wire_check(wire, message->data.size <= CONTENT_CHUNK_SIZE_MAX);
}

bool chunk_message_decode(struct bytes body, struct chunk_message *ret)
{
    struct wire wire = wire_reading(body);
    *ret = (struct chunk_message){0};
    head_layout(&wire, ret);
    ret->data = reader_bytes(&wire.reader, ret->data.size);
    return wire_is_valid(&wire);
}

void chunk_message_encode(const struct chunk_message *message, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    struct chunk_message copy = *message;
    head_layout(&wire, &copy);
    buffer_add(out, message->data.data, message->data.size);
}
