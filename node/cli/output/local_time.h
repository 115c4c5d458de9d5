// local_time.h - an instant as people read it: on the wall of a zone.
#ifndef NODE_CLI_OUTPUT_LOCAL_TIME_H
#define NODE_CLI_OUTPUT_LOCAL_TIME_H

#include "node/cli/output/print.h"
#include "node/core/calendar/zone.h"
#include "proto/reason.h"

// "Sun 02:30" within six days of now, "Sun 2026-11-22 02:30" beyond; seconds only where they are not
// zero. "-" when at_ms is 0.
struct print_text local_time_short(const struct zone *zone, int64_t at_ms, int64_t now_ms);
// The same with the seconds in any case, for columns where some times have them.
struct print_text local_time_exact(const struct zone *zone, int64_t at_ms, int64_t now_ms);
// "Sun 2026-11-22 02:30:00 CET".
struct print_text local_time_long(const struct zone *zone, int64_t at_ms);
// "02:29:58.0": the time of day, to a tenth of a second.
struct print_text local_time_of_day(const struct zone *zone, int64_t at_ms);
// Renders a packed reason with its times as local_time_short prints them.
struct reason_text local_time_reason(const struct zone *zone, const char *packed, int64_t now_ms);
// True when both lie on the same day of the zone's calendar.
bool local_time_same_day(const struct zone *zone, int64_t a_ms, int64_t b_ms);

#endif
