// cron_days.h - evaluates the day-of-month and day-of-week fields of a cron expression, including L, W and #.
//
// A month is described by its length and its first weekday. There are only 28 combinations, so trying them
// all shows whether an expression can ever match.
//
//   15    the 15th; a day never matches in a month that is too short for it
//   L     the last day; L-3 is three days before it
//   15W   the workday (Monday to Friday) nearest to the 15th: Saturday moves to Friday and Sunday to Monday,
//         or the other way if that would leave the month. LW and L-3W count from the last day.
//   5     (day of week) every Friday; 5L is the last one and 5#3 the third, if the month has one
//
// The two fields combine as in Vixie cron. If both are restricted, a day that matches either is due. If one
// contains * or ?, or the weekdays start with + (`13 * +FRI`), a day must match both. L, W, # and H count as
// restrictions.
// Source: crontab(5) of Vixie cron 3.0; L, W and # from Quartz, extended to lists; + from the Open Cron
// Pattern Specification.
#ifndef NODE_CALENDAR_CRON_DAYS_H
#define NODE_CALENDAR_CRON_DAYS_H

#include "proto/base/base.h"

enum {
    CRON_DAYS_NTH_MAX = 5, // a weekday occurs at most five times in a month
};

struct cron_days {
    uint32_t days;     // bits 1-31
    uint32_t from_end; // bit n: the day that is n days before the last day of the month
    uint32_t workdays; // bit n is set for "nW", the workday nearest to day n of the month
    // Bit n is set for "L-nW", the workday nearest to n days before the month's last day
    uint32_t workdays_from_end;
    uint16_t months;  // bits 1-12
    uint8_t weekdays; // bits 0 (Sunday) to 6
    uint8_t last_weekdays;
    // Element n is the set of weekdays that match on their (n + 1)th occurrence in the month, as in MON#2
    uint8_t nth_weekdays[CRON_DAYS_NTH_MAX];
    bool days_star; // the day-of-month field contains * or ?
    bool weekdays_star;
    bool needs_both; // the day-of-week field starts with +
};

// Returns the matching days, as bits 1-31, of a month with this length and first weekday. Ignores the month
// field.
uint32_t cron_days_of_month(const struct cron_days *days, int32_t length, int32_t first_weekday);
// Returns true if some month of some year has a matching day.
bool cron_days_can_match(const struct cron_days *days);
// Returns true if a day needs to match only one of the day-of-month and day-of-week fields, as in Vixie cron
// when both are restricted.
bool cron_days_is_either(const struct cron_days *days);

#endif
