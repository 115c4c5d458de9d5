// on_calendar.h - a calendar event of systemd (`OnCalendar=`) as a cron expression with the same due times.
//
//   Mon..Fri *-*-1..7 06,18:00/20 Europe/Berlin   ->   0-59/20 6,18 1-7 * +MON-FRI, and the zone
//
// Weekday and date both have to fit there, hence the +; `~3`, the third day from the end, is L-2. What an
// expression cannot hold is handed back beside it: the zone, the years, one instant. What systemd refuses is
// refused, for such a line never made anything run.
// Source: systemd.time(7); tools/check-timers compares with `systemd-analyze calendar`.
#ifndef NODE_CLI_JOB_ON_CALENDAR_H
#define NODE_CLI_JOB_ON_CALENDAR_H

#include "node/cli/job/zone_file.h"
#include "proto/limits.h"

enum {
    ON_CALENDAR_YEAR_MIN = 1970,
    ON_CALENDAR_YEAR_MAX = 2199,
};

struct on_calendar {
    char expression[LIMIT_CRON_SIZE_MAX + 1]; // "": it is one instant
    int64_t at_ms;                            // that one
    char zone[ZONE_FILE_NAME_ROOM];           // "": the machine's; else as written, maybe of no zone
    bool has_years;                           // false: all
    bool years[ON_CALENDAR_YEAR_MAX + 1];
};

// NULL, or why not. The expression may be one for which no day comes.
const char *on_calendar_read(const char *text, struct on_calendar *ret);

#endif
