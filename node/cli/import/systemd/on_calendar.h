// on_calendar.h - converts a systemd calendar event (`OnCalendar=`) to a cron expression with the same due
// times.
//
//   Mon..Fri *-*-1..7 06,18:00/20 Europe/Berlin   ->   0-59/20 6,18 1-7 * +MON-FRI, and the zone
//
// systemd requires both weekday and date to match, hence the +. `~3`, the third-last day, becomes L-2. The
// time zone, the years and a single instant do not fit in an expression and are returned separately. Input
// that systemd rejects is also rejected here, since it never ran anything.
// Source: systemd.time(7); tools/checks/timers compares with `systemd-analyze calendar`.
#ifndef NODE_CLI_IMPORT_SYSTEMD_ON_CALENDAR_H
#define NODE_CLI_IMPORT_SYSTEMD_ON_CALENDAR_H

#include "node/cli/jobfile/zone_file.h"
#include "proto/base/limits.h"

enum {
    ON_CALENDAR_YEAR_MIN = 1970,
    ON_CALENDAR_YEAR_MAX = 2199,
};

struct on_calendar {
    char expression[LIMIT_CRON_SIZE_MAX + 1]; // empty if the event is a single instant
    int64_t at_ms;                            // the single instant, if `expression` is empty
    char zone[ZONE_FILE_NAME_SIZE];           // as written and not validated; empty for the local zone
    bool has_years;                           // true if the event is restricted to `years`
    bool years[ON_CALENDAR_YEAR_MAX + 1];
};

// Parses a calendar event. Returns NULL, or an error message. The resulting expression may match no date at
// all.
const char *on_calendar_read(const char *text, struct on_calendar *ret);

#endif
