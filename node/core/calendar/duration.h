// duration.h - lengths of time as people write them: 90s 5m 2h30m 1d 250ms 1w.
//
// A number and a unit, one or more times without blanks, larger units first, each unit once. Units:
// w d h m s ms; a day is 24 hours here, whatever a zone makes of it. Whole numbers only.
#ifndef NODE_CORE_CALENDAR_DURATION_H
#define NODE_CORE_CALENDAR_DURATION_H

#include "node/core/calendar/trigger_error.h"
#include "proto/time_text.h"

// Refuses more than LIMIT_PERIOD_MS_MAX (ten years).
bool duration_parse(const char *text, uint64_t *ret_ms, struct trigger_error *ret_error) WARN_UNUSED;

#endif
