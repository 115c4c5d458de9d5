// wall_time.h - an instant as the clock on the wall of a zone shows it, and the names of the days.
#ifndef NODE_CORE_CALENDAR_TEXT_WALL_TIME_H
#define NODE_CORE_CALENDAR_TEXT_WALL_TIME_H

#include "node/core/calendar/calendar.h"
#include "node/core/calendar/zone.h"

enum { WALL_TIME_TEXT_ROOM = 64 };

struct wall_time {
    struct calendar_date date;
    const char *weekday; // "Sun"
    int64_t day;         // since 1970
    int hour, minute, second, millisecond;
};

struct wall_time wall_time_of(const struct zone *zone, int64_t at_ms);
// "Sun 02:30" within six days of now, "Sun 2026-11-22 02:30" beyond; seconds where they are not zero, or if
// it `is_exact`.
void wall_time_print(const struct zone *zone, int64_t at_ms, int64_t now_ms, bool is_exact,
                     char out[WALL_TIME_TEXT_ROOM]);

// "sun" or "Sunday": 0 ... 6, else -1. `size` is the word's.
int wall_time_find_weekday(const char *word, size_t size);
// "Monday-fri,sun" as "mon-fri,sun", up to a blank or the end; `out` holds as much as `text`. False: they are
// no days.
bool wall_time_read_weekdays(const char *text, char *out) WARN_UNUSED;

#endif
