// duration.h - parses durations such as 90s, 5m, 2h30m, 1d, 250ms and 1w.
//
// A duration is one or more integers with a unit (w d h m s ms), without spaces, larger units first and each
// unit at most once. A day is always 24 hours.
#ifndef NODE_CALENDAR_DURATION_H
#define NODE_CALENDAR_DURATION_H

#include "node/calendar/trigger_error.h"
#include "proto/base/time_text.h"

// Parses a duration. Fails above LIMIT_PERIOD_MS_MAX (ten years).
bool duration_parse(const char *text, uint64_t *ret_ms, struct trigger_error *ret_error) WARN_UNUSED;

#endif
