// typed_time_parser.h - parses the times and durations that users type on the command line.
//
// Accepted times: "2027-03-28T01:30" and the other forms of instant.h; "2027-03-28" (midnight); "now";
// "02:30", "sun 02:30", "yesterday 02:30", "tomorrow 2:30"; "tomorrow" (midnight); "5m ago", "in 5m" and
// "5m". A time without a date means the nearest match in the requested direction. Local times are in the
// given zone. A time that a daylight saving change skips means the instant right after the change.
#ifndef NODE_CLI_OUTPUT_TYPED_TIME_PARSER_H
#define NODE_CLI_OUTPUT_TYPED_TIME_PARSER_H

#include "node/calendar/text/dst_note.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"

enum {
    TYPED_TIME_NOTE_SIZE = DST_NOTE_TEXT_SIZE + 40,
};

enum typed_time_direction {
    TYPED_TIME_PAST,   // "02:30" means the most recent 02:30
    TYPED_TIME_FUTURE, // "02:30" means the next 02:30
};

struct typed_time_context {
    const struct zone *zone;
    int64_t now_ms;
    enum typed_time_direction direction;
};

struct typed_time {
    int64_t ms;
    // Whether daylight saving skips or repeats this time; if so, show typed_time_note()
    enum zone_local_kind kind;
    int64_t local_s; // the local time as typed, for ZONE_GAP and ZONE_OVERLAP
};

bool typed_time_parse(const char *text, const struct typed_time_context *context, struct typed_time *ret,
                      struct trigger_error *ret_error) WARN_UNUSED;

// Parses "2:30", "02:30" or "02:30:15" into seconds since midnight.
bool typed_time_parse_clock(const char *text, int64_t *ret_second) WARN_UNUSED;
// Parses a duration in the format of node/calendar/duration.h, or in words like "5min", "5 minutes" or
// "1 hour 30 min".
bool typed_time_parse_duration(const char *text, uint64_t *ret_ms,
                               struct trigger_error *ret_error) WARN_UNUSED;

// Explains how a local time that a daylight saving change skips or repeats was interpreted. Writes "" for any
// other time. Example: "02:30 does not exist (the clock jumps 02:00 -> 03:00); using the time right after the
// jump".
void typed_time_note(const struct typed_time *time, const struct zone *zone,
                     char ret_text[TYPED_TIME_NOTE_SIZE]);

#endif
