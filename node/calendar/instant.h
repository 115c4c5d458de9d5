// instant.h - parses and prints timestamps.
//
// Accepts RFC 3339 (`2027-03-28T01:30:00.250+01:00`, `...Z`), optionally with a space for the T and without
// seconds or offset. A text without an offset is a local time in the given zone, and the result says if DST
// makes it ambiguous or nonexistent. Precision is one millisecond. Leap seconds are rejected because Unix
// time has none. Values range from 0 to LIMIT_WALL_MS_MAX.
#ifndef NODE_CALENDAR_INSTANT_H
#define NODE_CALENDAR_INSTANT_H

#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "proto/base/time_text.h"

struct instant {
    // Unix time in ms. For a local time that DST skips, this is the moment of the jump; for one that DST
    // repeats, the first occurrence.
    int64_t ms;
    int64_t other_ms; // if DST repeats the local time, its second occurrence; otherwise equal to `ms`
    // Whether DST skips or repeats the local time; ZONE_UNIQUE if the text has an offset
    enum zone_local_kind kind;
    int64_t local_s; // the local time as written, in seconds since 1970-01-01T00:00:00
};

bool instant_parse(const char *text, const struct zone *zone, struct instant *ret,
                   struct trigger_error *ret_error) WARN_UNUSED;

// Prints a local time with its offset, such as "2027-03-28T03:30:00.250+02:00", into `out` (INSTANT_TEXT_SIZE
// bytes). The offset includes seconds if needed: "-00:44:30".
void instant_print_local(int64_t ms, const struct zone *zone, char *out);

#endif
