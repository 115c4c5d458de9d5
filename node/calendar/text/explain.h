// explain.h - describes triggers in plain English, so that users can check what they wrote.
//
// The description is built from the parsed values, so equivalent expressions read the same. `out` holds
// EXPLAIN_TEXT_SIZE bytes and gets no newline or full stop. `zone_name` is appended unless it is NULL.
// Examples:
//
//   every 15 minutes from 09:00 to 17:45 on weekdays, Europe/Berlin
//   at 18:00 on the last Friday of the month
//   at 00:00 on day 13 or on Fridays (both day fields set: either may match)
#ifndef NODE_CALENDAR_TEXT_EXPLAIN_H
#define NODE_CALENDAR_TEXT_EXPLAIN_H

#include "node/calendar/at.h"
#include "node/calendar/cron.h"
#include "node/calendar/every_interval.h"

enum {
    EXPLAIN_TEXT_SIZE = 1024,
};

void explain_cron(const struct cron *cron, const char *zone_name, char *out);
// Returns a static warning if both day fields are restricted and a * makes both necessary, as in `0 0 */5 *
// 1`, or else NULL.
const char *explain_day_fields_warning(const struct cron *cron);
void explain_every(const struct every *every, char *out);
void explain_at(const struct at *at, const struct zone *zone, const char *zone_name, char *out);

#endif
