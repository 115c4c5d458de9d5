// calendar_arithmetic.h - date arithmetic in the proleptic Gregorian calendar.
//
// A day is a count of days since 1970-01-01. A local time is a count of wall-clock seconds since
// 1970-01-01T00:00:00. All arithmetic is on integers; only time_zone_tzif.h converts between local and Unix
// seconds. Source: H. Hinnant, "chrono-Compatible Low-Level Date Algorithms", 2013 (March-based years,
// 400-year eras). Exact for years -30000 to 30000.
#ifndef NODE_CALENDAR_CALENDAR_ARITHMETIC_H
#define NODE_CALENDAR_CALENDAR_ARITHMETIC_H

#include "proto/base/base.h"

enum {
    CALENDAR_DAY_S = 24 * 3600,
};

struct calendar_date {
    int32_t year;
    int32_t month; // 1-12
    int32_t day;   // 1-31
};

bool calendar_is_leap(int64_t year);
int32_t calendar_month_length(int64_t year, int32_t month);
int64_t calendar_days_of(struct calendar_date date);
struct calendar_date calendar_date_of(int64_t days);
int32_t calendar_weekday_of(int64_t days); // returns 0 for Sunday to 6 for Saturday

// Division and remainder that round towards minus infinity. The divisor must be positive.
int64_t calendar_floor_divide(int64_t value, int64_t divisor);
int64_t calendar_floor_modulo(int64_t value, int64_t divisor);

#endif
