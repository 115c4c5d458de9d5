// due_state.h - the layout of struct due, private to due_times.c and blackout_windows.c.
#ifndef NODE_CALENDAR_DUE_STATE_H
#define NODE_CALENDAR_DUE_STATE_H

#include "node/calendar/due_times.h"

struct blackout {
    // Owned; when a recurring blackout starts, or NULL for a one-time blackout that starts at from_ms
    struct trigger *starts;
    int64_t from_ms;
    int64_t length_ms;
};

struct due {
    struct trigger *trigger; // owned
    int64_t after_ms;        // exclusive lower bound of due times
    int64_t last_ms;         // inclusive upper bound of due times
    // The latest claimed due time, and how much later its local time comes by our zone rules
    int64_t claimed_ms;
    int32_t shift_ms;
    int32_t zone_lag_ms; // see due_set_zone_lag()
    size_t blackout_count;
    struct blackout blackouts[];
};

#endif
