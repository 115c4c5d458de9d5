#include "proto/peer/member_change_message.h"

#include "proto/codec/wire.h"

static void layout(struct wire *wire, struct member_change_message *message)
{
    wire_full_name(wire, message->job);
    WIRE_BYTES(wire, message->cause.b);
    WIRE_BYTES(wire, message->change);
    WIRE_NUMBER(wire, message->at_ms, 8);
    wire_check(wire, message->at_ms <= (uint64_t)LIMIT_WALL_MS_MAX);
}

bool member_change_message_decode(struct bytes body, struct member_change_message *ret)
{
    struct wire wire = wire_reading(body);
    *ret = (struct member_change_message){0};
    layout(&wire, ret);
    return wire_is_valid(&wire);
}

void member_change_message_encode(const struct member_change_message *message, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    struct member_change_message copy = *message;
    layout(&wire, &copy);
}
