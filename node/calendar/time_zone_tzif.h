// time_zone_tzif.h - time zones: converts between Unix time and local time using TZif data.
//
// The caller supplies the file's bytes (the runner gives the same bytes to every process that computes due
// times). A decoded zone is immutable. Instants are Unix seconds, and local times are wall-clock seconds
// since 1970-01-01T00:00:00 (calendar_arithmetic.h).
//
// The footer's rule is expanded while decoding, so one sorted table covers all times up to ZONE_INSTANT_MAX;
// after that the last offset applies.
// Source: RFC 8536 (TZif versions 1 to 3; version 4 is read the same way), POSIX.1 for the footer. Files with
// leap seconds are rejected, because Unix time has none.
#ifndef NODE_CALENDAR_TIME_ZONE_TZIF_H
#define NODE_CALENDAR_TIME_ZONE_TZIF_H

#include "proto/base/bytes.h"

enum {
    ZONE_ABBREVIATION_SIZE = 16, // including the terminating NUL
    ZONE_OFFSET_S_MAX = 26 * 3600,
};

#define ZONE_INSTANT_MIN (-(1LL << 40)) // about 33,000 years before 1970; stands for minus infinity
#define ZONE_INSTANT_MAX 16725225600LL  // 2500-01-01, later than LIMIT_WALL_MS_MAX
#define ZONE_FOREVER     (1LL << 40)

enum zone_outcome {
    ZONE_TOO_LARGE = 1, // the file exceeds LIMIT_ZONE_FILE_SIZE_MAX
    ZONE_NOT_TZIF,
    ZONE_TRUNCATED,
    ZONE_MALFORMED, // the transition table is inconsistent
    ZONE_LEAP_SECONDS,
    ZONE_BAD_RULE, // the rule in the footer is invalid
};

struct zone; // opaque

// A local time type: UTC offset, DST flag and abbreviation.
struct zone_offset {
    int32_t utc_offset_s; // local time minus UTC
    bool is_dst;
    char abbreviation[ZONE_ABBREVIATION_SIZE]; // for example "CEST" or "+0530"
};

// The interval [start_s, end_s) between two transitions.
struct zone_period {
    int64_t start_s; // ZONE_INSTANT_MIN if there is no earlier transition
    int64_t end_s;   // ZONE_FOREVER if there is no later transition
    int32_t utc_offset_s;
    int32_t before_s; // UTC offset before start_s; equals utc_offset_s in the first period
    size_t index;     // position in the transition table, for zone_period_forward
};

enum zone_local_kind {
    ZONE_UNIQUE,  // the local time occurs exactly once
    ZONE_GAP,     // the local time does not exist because the clock jumped forward
    ZONE_OVERLAP, // the local time occurs twice because the clock was set back
};

// The Unix times that correspond to a local time near a clock change. `first_s` uses the UTC offset before
// the change and `second_s` the offset after it. If the local time occurs twice, they are its two
// occurrences, in order. If the local time is skipped, `first_s` is after the jump and `second_s` before it.
// Otherwise they are equal.
struct zone_local {
    enum zone_local_kind kind;
    int64_t first_s;
    int64_t second_s;
    int64_t jump_s; // if DST skips the local time, the instant of the jump; otherwise equal to first_s
};

// Decodes a TZif file, without keeping its bytes. Returns 0 or an enum zone_outcome. Free with zone_free.
int zone_decode(struct bytes tzif, struct zone **ret) WARN_UNUSED;
const char *zone_outcome_text(int outcome); // returns a message such as "the zone file is truncated"
void zone_free(struct zone *zone);          // accepts NULL

const struct zone *zone_utc(void); // returns the built-in UTC zone, which is never freed
struct bytes zone_utc_file(void);  // returns a TZif file for UTC, for machines without zone data
// Appends a TZif file that consists only of a POSIX TZ rule (posix_zone_rule.h). Returns false if the rule is
// invalid.
bool zone_add_rule_file(const char *rule, struct buffer *out);

struct zone_offset zone_offset_at(const struct zone *zone, int64_t unix_s);
struct zone_period zone_period_at(const struct zone *zone, int64_t unix_s);
// Like zone_period_at(), but searches forward from `from`, which is faster for nearby instants. `unix_s` must
// not be before `from`.
struct zone_period zone_period_forward(const struct zone *zone, const struct zone_period *from,
                                       int64_t unix_s);
struct zone_local zone_local_at(const struct zone *zone, int64_t local_s);
// Finds the next change of offset, DST flag or abbreviation after `after_s`. Returns false if there is none.
bool zone_next_transition(const struct zone *zone, int64_t after_s, int64_t *ret_s);

#endif
