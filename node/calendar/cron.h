// cron.h - cron expressions: parsing, and computing their due times.
//
// An expression has five whitespace-separated fields (minute, hour, day of month, month, day of week), six
// (seconds first) or seven (plus a year, which must be `*`). A trailing newline is allowed. See cron_field.h
// for the field syntax, and cron_days.h for L, W, # and how the two day fields combine. The macros `@yearly
// @annually @monthly @weekly @daily @midnight @hourly @every_minute @minutely @every_second` are supported
// (for a hashed `@hourly`, write `H * * * *`). `@every` and `@reboot` are other trigger kinds (shorthand.h).
// An expression that can never match is rejected.
//
// DST: if the hour field has a `*` or `H/n` or covers every hour, the job fires whenever the clock shows a
// matching time. Otherwise each matching local time fires once. A skipped time fires right after the jump
// (several in one gap fire once), and a repeated time fires on its first occurrence. struct trigger_rules can
// change both.
//
// Times are Unix milliseconds; due times are whole seconds from 0 to LIMIT_WALL_MS_MAX.
// Source: crontab(5) of Vixie cron 3.0, with DST handling that does not depend on when the daemon wakes up.
#ifndef NODE_CALENDAR_CRON_H
#define NODE_CALENDAR_CRON_H

#include "node/calendar/cron_days.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"

// A job's policy for daylight saving time (DST) changes. With a zeroed struct, a skipped time fires right
// after the jump and a repeated time fires once.
struct trigger_rules {
    bool skip_in_gap;      // skip nonexistent local times instead of running after the jump
    bool twice_in_overlap; // fire at both occurrences of a repeated local time
};

// A parsed expression. Each field is a bit set in which bit n stands for the value n.
struct cron {
    uint64_t seconds;
    uint64_t minutes;
    uint32_t hours;
    struct cron_days days;
    // The hour field is a wildcard, so the job fires whenever the clock shows a matching time, even around a
    // DST change
    bool is_real_time;
    bool is_hashed; // contains an H, which stands for a value hashed from the job name
    bool has_tilde; // a hashed value was written as ~ (OpenBSD syntax) instead of H
};

// Parses a cron expression. The hash of `job_name` ("namespace/name") chooses the value of each H in the
// expression. Returns false and fills *ret_error if the text is invalid or can never match.
bool cron_parse(const char *text, const char *job_name, struct cron *ret,
                struct trigger_error *ret_error) WARN_UNUSED;

// Finds the first due time after `after_ms`. Returns false if there is none up to LIMIT_WALL_MS_MAX.
bool cron_next(const struct cron *cron, const struct zone *zone, struct trigger_rules rules, int64_t after_ms,
               int64_t *ret_due_ms);
// Returns true if `due_ms` is due only because a DST jump skipped a matching local time. *ret_local_s is set
// to the first such time.
bool cron_is_moved(const struct cron *cron, const struct zone *zone, struct trigger_rules rules,
                   int64_t due_ms, int64_t *ret_local_s);
// Returns the number of due times in (after_ms, until_ms]. The cost depends on the number of months, not of
// due times.
uint64_t cron_count(const struct cron *cron, const struct zone *zone, struct trigger_rules rules,
                    int64_t after_ms, int64_t until_ms);

#endif
