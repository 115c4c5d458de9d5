// cron_field.h - parses one field of a cron expression into bit sets.
//
// A field is a comma-separated list of:
//   `*`, optionally with a step: `*/5`; in the two day fields `?` means the same
//   a value or range: `1-5`, wrapping `FRI-MON` or `22-2`, with a step `10-40/10`; `3/4` steps from 3 onwards
//   day of month only: `L`, `L-3` (days before the last), `25-L`, `15W`, `LW`, `L-3W`   (cron_days.h)
//   day of week only: `5L`, `FRIL`, `FRI#L`, `MON#2`, `5#3`                             (cron_days.h)
//   H  a fixed value hashed from the job name, to spread load; `H(0-29)` picks within a range; `H/15` and
//      `H(0-29)/10` step from a hashed start
//   ~  H in OpenBSD and cronie syntax: `0~29`, `~29`, `30~`, `~`, `0~59/15` (those pick again at each start)
// Month and weekday names may be shortened to three letters. Names, L, W and H are case-insensitive. The day
// of week may start with + (cron_days.h).
//
// H is BLAKE2b(job name, field) modulo the number of values, so it is the same on all nodes and changes only
// if the job is renamed. For the day of month, H without a range stays within 1-28.
#ifndef NODE_CALENDAR_CRON_FIELD_H
#define NODE_CALENDAR_CRON_FIELD_H

#include "node/calendar/cron_days.h"
#include "node/calendar/trigger_error.h"

enum cron_field_kind {
    CRON_FIELD_SECOND,
    CRON_FIELD_MINUTE,
    CRON_FIELD_HOUR,
    CRON_FIELD_DAY,
    CRON_FIELD_MONTH,
    CRON_FIELD_WEEKDAY,
    CRON_FIELD_COUNT,
};

// The field's position in the expression, as [start, end). Error columns are relative to `text`.
struct cron_field_text {
    const char *text;
    size_t start;
    size_t end;
};

struct cron_field {
    uint64_t values;   // bit n stands for the value n
    uint32_t from_end; // this and the next four fields are as in struct cron_days
    uint32_t workdays;
    uint32_t workdays_from_end;
    uint8_t last_weekdays;
    uint8_t nth_weekdays[CRON_DAYS_NTH_MAX];
    bool has_star;        // contains * or ?
    bool is_hashed;       // contains H or ~
    bool has_hashed_step; // contains H/n without a range, which means every nth value from a hashed start
    bool has_tilde;
    bool has_plus;
};

bool cron_field_read(enum cron_field_kind kind, const struct cron_field_text *where, const char *job_name,
                     struct cron_field *ret, struct trigger_error *ret_error) WARN_UNUSED;

#endif
