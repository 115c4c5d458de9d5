// time_text.h - prints durations and UTC times. The parsers are in the calendar (duration.h, instant.h).
#ifndef PROTO_TIME_TEXT_H
#define PROTO_TIME_TEXT_H

#include "proto/base.h"

enum {
    DURATION_TEXT_SIZE = 40, // of the longest text of any uint64, with its terminator
    INSTANT_TEXT_SIZE = 40,
};

// Prints "2h30m", "1w" (weeks only when they are whole) or "0s", without parts that are zero. `out` holds
// DURATION_TEXT_SIZE. duration_parse reads back the same number.
void duration_print(uint64_t duration_ms, char *out);

// Prints "2027-03-28T01:30:00.250Z". `out` holds INSTANT_TEXT_SIZE.
void instant_print(int64_t ms, char *out);
// Clamps to the times that have a four-digit year from 1970 on, in any zone.
int64_t instant_printable_ms(int64_t ms);
// Prints "2027-03-28T01:30:00.250" for a printable time plus a UTC offset, and returns the length.
size_t instant_print_wall(int64_t wall_ms, char *out);

#endif
