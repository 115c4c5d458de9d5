// local_time.h - formats timestamps as local time in a given time zone.
#ifndef NODE_CLI_OUTPUT_LOCAL_TIME_H
#define NODE_CLI_OUTPUT_LOCAL_TIME_H

#include "node/calendar/time_zone_tzif.h"
#include "node/cli/output/print.h"
#include "proto/reason/reason.h"

// Formats a time as "Sun 02:30" if it is within six days of now, or else as "Sun 2026-11-22 02:30". Seconds
// appear only if they are not zero. Returns "-" if `at_ms` is 0.
struct print_text local_time_short(const struct zone *zone, int64_t at_ms, int64_t now_ms);
// Like local_time_short(), but always includes the seconds, so that table columns line up.
struct print_text local_time_exact(const struct zone *zone, int64_t at_ms, int64_t now_ms);
// Formats a time as "Sun 2026-11-22 02:30:00 CET".
struct print_text local_time_long(const struct zone *zone, int64_t at_ms);
// Formats the time of day to a tenth of a second, like "02:29:58.0".
struct print_text local_time_of_day(const struct zone *zone, int64_t at_ms);
// Renders a packed reason (proto/reason/reason.h) as text, with its times in the short local format.
struct reason_text local_time_reason(const struct zone *zone, const char *packed, int64_t now_ms);
// Like local_time_reason(), but leaves out the advice on what to do next; see reason_text_brief().
struct reason_text local_time_reason_brief(const struct zone *zone, const char *packed, int64_t now_ms);
// Returns true if both times fall on the same calendar day in `zone`.
bool local_time_same_day(const struct zone *zone, int64_t a_ms, int64_t b_ms);

#endif
