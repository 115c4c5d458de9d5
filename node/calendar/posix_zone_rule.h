// posix_zone_rule.h - POSIX TZ rules, which define a zone's future DST transitions in the footer of a TZif
// file.
//
// A rule such as "CET-1CEST,M3.5.0,M10.5.0/3" has two offsets and two dates per year. POSIX offsets are
// positive to the west; here they are converted to local time minus UTC.
// Source: POSIX.1-2017 section 8.3 (TZ), with times of day from -167 to 167 hours as in RFC 8536 section
// 3.3.1. A rule with DST but no dates is rejected, because POSIX does not define it.
#ifndef NODE_CALENDAR_POSIX_ZONE_RULE_H
#define NODE_CALENDAR_POSIX_ZONE_RULE_H

#include "node/calendar/time_zone_tzif.h"

enum zone_rule_form {
    ZONE_RULE_JULIAN,  // Jn: 1-365, 29 February is never counted
    ZONE_RULE_ORDINAL, // n: 0-365, counting 29 February
    ZONE_RULE_WEEKDAY, // Mm.w.d: weekday d in week w (5 = last) of month m
};

struct zone_rule_date {
    enum zone_rule_form form;
    int32_t day; // day of the year, or weekday for ZONE_RULE_WEEKDAY
    int32_t month;
    int32_t week;
    int32_t time_s; // time of day, in the local time before the change
};

struct zone_rule {
    struct zone_offset standard;
    struct zone_offset daylight;
    bool has_daylight;
    struct zone_rule_date start; // start of DST
    struct zone_rule_date end;
};

bool zone_rule_parse(struct bytes text, struct zone_rule *ret) WARN_UNUSED;
// These return the Unix time at which DST starts and ends in `year`. The rule must have DST.
int64_t zone_rule_start_s(const struct zone_rule *rule, int32_t year);
int64_t zone_rule_end_s(const struct zone_rule *rule, int32_t year);

#endif
