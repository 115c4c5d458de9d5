#include "proto/peer/live_run_message.h"

#include "proto/codec/wire.h"

static void layout(struct wire *wire, struct live_run_message *message)
{
    wire_full_name(wire, message->job);
    WIRE_NUMBER(wire, message->incarnation, 8);
    wire_bool(wire, &message->is_stop_order);
    WIRE_BYTES(wire, message->report.node.b);
    WIRE_NUMBER(wire, message->report.state, 1);
    WIRE_BYTES(wire, message->report.run.b);
    WIRE_BYTES(wire, message->report.parent.hash.b);
    WIRE_NUMBER(wire, message->report.run_count, 2);
    WIRE_NUMBER(wire, message->report.revised_ms, 8);
    WIRE_NUMBER(wire, message->uptime_ms, 8);
    WIRE_NUMBER(wire, message->lease_ms, 4);
    wire_check(wire, message->uptime_ms <= (uint64_t)LIMIT_PERIOD_MS_MAX);
}

bool live_run_message_decode(struct bytes body, struct live_run_message *ret)
{
    struct wire wire = wire_reading(body);
    *ret = (struct live_run_message){0};
    layout(&wire, ret);
    return wire_is_valid(&wire);
}

void live_run_message_encode(const struct live_run_message *message, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    struct live_run_message copy = *message;
    layout(&wire, &copy);
}
