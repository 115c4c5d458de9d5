#include "proto/local/stream_activity.h"

#include "proto/codec/wire.h"

void stream_activity_wire(struct wire *wire, struct stream_activity *activity)
{
    int64_t *const times_ms[] = {&activity->since_ms, &activity->last_line_ms, &activity->last_error_ms};
    uint8_t size = (uint8_t)strlen(activity->last_error);
    static_assert(sizeof activity->last_error == UINT8_MAX + 1, "any size must fit");
    for (size_t i = 0; i < COUNT_OF(times_ms); i++)
        wire_wall_ms(wire, times_ms[i]);
    WIRE_NUMBER(wire, activity->line_count, 8);
    WIRE_NUMBER(wire, size, 1);
    wire_bytes(wire, activity->last_error, size);
    for (size_t i = 0; i < size; i++)
        wire_check(wire, activity->last_error[i] >= ' ' && activity->last_error[i] <= '~');
}

void stream_activity_encode(const struct stream_activity *activity, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    struct stream_activity copy = *activity;
    stream_activity_wire(&wire, &copy);
}

bool stream_activity_decode(struct bytes input, struct stream_activity *ret)
{
    struct wire wire = wire_reading(input);
    struct stream_activity activity = {0};
    stream_activity_wire(&wire, &activity);
    if (wire_is_valid(&wire))
        *ret = activity;
    return wire_is_valid(&wire);
}
