// stream_activity.h - what the command of a stream has printed on one node. The runner counts it in memory.
#ifndef PROTO_LOCAL_STREAM_ACTIVITY_H
#define PROTO_LOCAL_STREAM_ACTIVITY_H

#include "proto/base/bytes.h"

enum { STREAM_ACTIVITY_ERROR_SIZE = 256 };

struct stream_activity { // times are Unix milliseconds, or 0 for never
    int64_t since_ms;    // when counting began
    uint64_t line_count;
    int64_t last_line_ms, last_error_ms;
    char last_error[STREAM_ACTIVITY_ERROR_SIZE]; // the last line of standard error, masked; printable ASCII
};

struct wire;
void stream_activity_wire(struct wire *wire, struct stream_activity *activity);
void stream_activity_encode(const struct stream_activity *activity, struct buffer *out);
bool stream_activity_decode(struct bytes input, struct stream_activity *ret) WARN_UNUSED;

#endif
