// every_interval.h - the interval trigger: fires at anchor + k * period for every integer k.
//
// The anchor only sets the phase, so there are also due times before it, and every node computes the same
// ones. Times are Unix milliseconds and are not affected by DST. Due times range from 0 to LIMIT_WALL_MS_MAX;
// any int64 is a valid argument.
#ifndef NODE_CALENDAR_EVERY_INTERVAL_H
#define NODE_CALENDAR_EVERY_INTERVAL_H

#include "node/calendar/trigger_error.h"

struct every {
    int64_t period_ms;
    int64_t phase_ms; // from 0 to period_ms - 1
};

// Initializes an interval. Fails if the period is outside LIMIT_PERIOD_MS_MIN to LIMIT_PERIOD_MS_MAX.
bool every_init(uint64_t period_ms, int64_t anchor_ms, struct every *ret,
                struct trigger_error *ret_error) WARN_UNUSED;

// Finds the first due time after `after_ms`. Returns false if there is none up to LIMIT_WALL_MS_MAX.
bool every_next(const struct every *every, int64_t after_ms, int64_t *ret_due_ms);
// Returns the number of due times in (after_ms, until_ms].
uint64_t every_count(const struct every *every, int64_t after_ms, int64_t until_ms);

#endif
