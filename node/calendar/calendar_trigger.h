// calendar_trigger.h - a compiled calendar trigger (cron, every or at) and its due times.
//
// The scheduler uses it to find the next due time, and the runner to verify that a start was really due.
// Given the same definition and zone file, both get the same answers. Times are Unix milliseconds from 0 to
// LIMIT_WALL_MS_MAX.
#ifndef NODE_CALENDAR_CALENDAR_TRIGGER_H
#define NODE_CALENDAR_CALENDAR_TRIGGER_H

#include "node/calendar/cron.h"
#include "node/calendar/text/dst_note.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"

enum trigger_kind { // same values as enum definition_trigger_kind
    TRIGGER_CRON = 1,
    TRIGGER_EVERY,
    TRIGGER_AT,
};

enum trigger_outcome {
    TRIGGER_REFUSED = 1,  // the trigger is invalid; the error has details
    TRIGGER_UNKNOWN_KIND, // this build does not support the trigger kind
};

// The input of trigger_compile. Its pointers are needed only during that call.
struct trigger_source {
    enum trigger_kind kind;
    const char *expression; // for cron triggers: the expression; column numbers in errors refer to it
    // For cron triggers: the job's "namespace/name", whose hash chooses the value of each H in the
    // expression; may be NULL
    const char *job_name;
    uint64_t period_ms; // for `every` triggers: the interval
    int64_t anchor_ms;  // for `every` triggers: any one due time; the others are whole intervals away from it
    const int64_t *instants_ms; // for `at` triggers: the list of instants
    size_t instant_count;
};

struct trigger; // opaque

// Compiles a trigger. Returns 0, or an enum trigger_outcome with *ret_error filled. `zone` must outlive the
// trigger, so recompile when the zone changes. Free with trigger_free.
int trigger_compile(const struct trigger_source *source, const struct zone *zone, struct trigger_rules rules,
                    struct trigger **ret, struct trigger_error *ret_error) WARN_UNUSED;
void trigger_free(struct trigger *trigger); // accepts NULL
bool trigger_is_cron(const struct trigger *trigger);

// Finds the first due time after `after_ms`. Returns false if there is none.
bool trigger_next(const struct trigger *trigger, int64_t after_ms, int64_t *ret_due_ms);
bool trigger_is_due(const struct trigger *trigger, int64_t due_ms);

// Returns the gap between the first two due times at or after `around_ms`, or LIMIT_PERIOD_MS_MAX if there
// are fewer than two.
int64_t trigger_period_ms(const struct trigger *trigger, int64_t around_ms);

// Returns the number of due times in (after_ms, until_ms], up to `max`. If there are any, *ret_last_ms is set
// to the last one counted. The cost does not depend on how often the trigger fires.
uint64_t trigger_count_between(const struct trigger *trigger, int64_t after_ms, int64_t until_ms,
                               uint64_t max, int64_t *ret_last_ms);
// Finds the last due time in (after_ms, until_ms]. Returns false if there is none.
bool trigger_last(const struct trigger *trigger, int64_t after_ms, int64_t until_ms, int64_t *ret_due_ms);

// Returns the local time that a due time of a cron trigger stands for, in ms since 1970-01-01T00:00:00. If
// DST moved the due time, that is the skipped time. Returns 0 for other triggers and in UTC.
int64_t trigger_local_ms(const struct trigger *trigger, int64_t due_ms);
// Makes each local time of a cron trigger due `advance_ms` earlier than its zone says (later if negative), as
// other rules for the zone would. The amount is at most LIMIT_ZONE_SHIFT_MS_MAX.
void trigger_set_advance(struct trigger *trigger, int64_t advance_ms);
int64_t trigger_advance_ms(const struct trigger *trigger);
// Takes a due time and its local time, as computed with any rules for the zone. Returns how much later that
// local time comes by this trigger's rules, reduced by trigger_reduce_shift_ms(). Returns 0 if `local_ms` is
// 0 or the difference exceeds LIMIT_ZONE_SHIFT_MS_MAX.
int64_t trigger_shift_ms(const struct trigger *trigger, int64_t due_ms, int64_t local_ms);
// Returns the part of a change of the UTC offset that moves due times. An hourly trigger, for example, is not
// moved by whole hours.
int64_t trigger_reduce_shift_ms(const struct trigger *trigger, int64_t shift_ms);

// Describes the trigger in English in `out` (EXPLAIN_TEXT_SIZE bytes). `zone_name` may be NULL.
void trigger_explain(const struct trigger *trigger, const char *zone_name, char *out);
// Returns how a DST change affects this due time. Interval triggers are never affected.
struct dst_note trigger_dst_note(const struct trigger *trigger, int64_t due_ms);

#endif
