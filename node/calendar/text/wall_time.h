// wall_time.h - converts and prints instants as local time, and parses weekday names.
#ifndef NODE_CALENDAR_TEXT_WALL_TIME_H
#define NODE_CALENDAR_TEXT_WALL_TIME_H

#include "node/calendar/calendar_arithmetic.h"
#include "node/calendar/time_zone_tzif.h"

enum { WALL_TIME_TEXT_SIZE = 64 };

struct wall_time {
    struct calendar_date date;
    const char *weekday; // three-letter name, such as "Sun"
    int64_t day;         // local days since 1970-01-01
    int hour, minute, second, millisecond;
};

struct wall_time wall_time_of(const struct zone *zone, int64_t at_ms);
// Prints "Sun 02:30" for times within six days of now, else "Sun 2026-11-22 02:30". Seconds are added if they
// are not zero or `is_exact` is set.
void wall_time_print(const struct zone *zone, int64_t at_ms, int64_t now_ms, bool is_exact,
                     char out[WALL_TIME_TEXT_SIZE]);

// Returns the weekday (0 for Sunday to 6) named by the `size` bytes of `word`, such as "sun" or "Sunday", or
// -1.
int wall_time_find_weekday(const char *word, size_t size);
// Normalizes a weekday list up to the first space, so "Monday-fri,sun" becomes "mon-fri,sun". `out` must be
// as large as `text`. Returns false if the list is invalid.
bool wall_time_read_weekdays(const char *text, char *out) WARN_UNUSED;

#endif
