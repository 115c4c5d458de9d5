// time_text.h - prints durations and UTC times. The parsers are in the calendar (duration.h, instant.h).
#ifndef PROTO_BASE_TIME_TEXT_H
#define PROTO_BASE_TIME_TEXT_H

#include "proto/base/base.h"

enum {
    DURATION_TEXT_SIZE = 40, // fits the text of any uint64 duration, with its terminator
    INSTANT_TEXT_SIZE = 40,
};

// Prints a duration such as "2h30m", "1w" or "0s", omitting zero units and using weeks only for whole weeks.
// `out` must hold DURATION_TEXT_SIZE bytes. duration_parse reads the text back exactly.
void duration_print(uint64_t duration_ms, char *out);

// Prints a UTC time such as "2027-03-28T01:30:00.250Z". `out` must hold INSTANT_TEXT_SIZE bytes.
void instant_print(int64_t ms, char *out);
// Clamps a time to between 1970 and 9999, so that the year has four digits in every time zone.
int64_t instant_printable_ms(int64_t ms);
// Prints a local time such as "2027-03-28T01:30:00.250" and returns its length. The caller has clamped
// `wall_ms` and added the UTC offset.
size_t instant_print_wall(int64_t wall_ms, char *out);

#endif
