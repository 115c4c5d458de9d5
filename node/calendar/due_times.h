// due_times.h - computes the due times of one trigger of a job, within the job's limits.
//
// This is the only place that applies those limits: the schedule starts at `since`, nothing is due before
// `not_before` or after `not_after`, and each trigger fires at most `count` times. Blackouts do not remove
// due times; a due time in a blackout gets the outcome `skipped: blackout`.
//
// Event-driven triggers (event, after, boot, member, file) and intervals measured from the end of a run have
// no calendar, and due_open returns DUE_NO_CALENDAR for them. Times are Unix milliseconds.
#ifndef NODE_CALENDAR_DUE_TIMES_H
#define NODE_CALENDAR_DUE_TIMES_H

#include "node/calendar/calendar_trigger.h"
#include "proto/record/definition.h"

enum due_outcome {
    DUE_REFUSED = 1, // the trigger or a blackout is invalid; the error has details
    DUE_NO_CALENDAR, // the trigger is event-driven, so its due times cannot be computed in advance
};

struct due; // opaque

// Compiles one trigger of a definition. Returns 0 or an enum due_outcome, and fills *ret_error on
// DUE_REFUSED. `zone` must outlive the result; `definition` need not. Free with due_free.
int due_open(const struct definition *definition, size_t trigger, const struct zone *zone, struct due **ret,
             struct trigger_error *ret_error) WARN_UNUSED;
void due_free(struct due *due); // accepts NULL

// Returns true if the trigger's due times can be computed in advance.
bool due_has_calendar(const struct definition_trigger *trigger);
// These count the job's triggers whose due times can be computed in advance, or its triggers of the given
// kind.
size_t due_count_calendars(const struct definition *definition);
size_t due_count_kind(const struct definition *definition, enum definition_trigger_kind kind);
// Returns true if a trigger has causes that only the node sees on which they occur.
bool due_has_local_cause(const struct definition *definition);
// Returns true if the trigger needs a correct wall clock. `cron` and `at` triggers do; intervals do not.
bool due_needs_clock(const struct definition_trigger *trigger);

// Returns true if the job's time zone matters, that is, if a trigger, window or blackout has a cron
// expression.
bool due_needs_zone(const struct definition *definition);

// Finds the first due time after `after_ms`. Returns false if there is none.
bool due_next(const struct due *due, int64_t after_ms, int64_t *ret_due_ms);
bool due_is(const struct due *due, int64_t due_ms);
// These return the interval between the job's due times and the number of due times in a span, like
// trigger_period_ms() and trigger_count_between(). The count leaves out due times beyond the job's
// `not_before`, `not_after` and `count` limits.
int64_t due_period_ms(const struct due *due, int64_t around_ms);
uint64_t due_count_between(const struct due *due, int64_t after_ms, int64_t until_ms, uint64_t max,
                           int64_t *ret_last_ms);
// Returns the underlying trigger, whose due times ignore the job's `not_before`, `not_after` and `count`
// limits.
const struct trigger *due_trigger(const struct due *due);

// --- other rules for the same time zone (core/jobs/job/local_due_times.h) ---

// Notes the latest claimed due time and its local time. If that local time comes later by our rules,
// due_next() and due_count_between() leave out the due times up to it, because they have been claimed
// already.
void due_set_claimed(struct due *due, int64_t due_ms, int64_t local_ms);
// Returns how much later the local time given to due_set_claimed() comes by our rules; negative if earlier.
int64_t due_claimed_shift_ms(const struct due *due);
// Notes that other rules, which were in use until recently, put each local time `lag_ms` later than ours.
void due_set_zone_lag(struct due *due, int64_t lag_ms);
// Applies trigger_set_advance() to the trigger and its blackouts. Returns true if the due times have changed.
bool due_set_advance(struct due *due, int64_t advance_ms);
// Returns for how long a due time may still have been in the future by such other rules, or 0.
int64_t due_lag_ms(const struct due *due);

// --- blackouts ---

// Returns true if `at_ms` is in a blackout (a period in which the job must not start). Sets *ret_end_ms to
// the latest end of the blackouts that contain that time.
bool due_is_blacked_out(const struct due *due, int64_t at_ms, int64_t *ret_end_ms);

// Returns true if `at_ms` is in a blackout (a period in which the job must not start). Sets *ret_start_ms to
// the earliest start of the blackouts that contain that time.
bool due_blackout_start(const struct due *due, int64_t at_ms, int64_t *ret_start_ms);
// Finds the next start of a blackout after `after_ms`. Returns false if there is none.
bool due_next_blackout(const struct due *due, int64_t after_ms, int64_t *ret_start_ms);
// Returns the end of the blackout that covers `at_ms`, or 0 if there is none. Adjacent blackouts are included
// as far as the work budget goes.
int64_t due_blackout_end_ms(const struct due *due, int64_t at_ms);
// Finds the first due time in (after_ms, until_ms] that is outside all blackouts. Returns false if it finds
// none within the work budget.
bool due_next_outside(const struct due *due, int64_t after_ms, int64_t until_ms, int64_t *ret_due_ms);

// --- work budget ---
//
// Work is counted in steps, so that results do not depend on the machine. A step is one lookup of one
// blackout, or work of a similar size.

enum { DUE_SEARCH_STEPS = BOUND(5000, 100) }; // budget of one search, which a job's triggers share equally
enum { DUE_BRIEF_DIVISOR = BOUND(25, 1) };

// While `is_brief`, searches get that fraction of their budget.
void due_set_brief(struct due *due, bool is_brief);
// A loop over blackouts takes a limit when it begins, and gives up once due_may_search() returns false.
uint64_t due_search_limit(const struct due *due);
bool due_may_search(const struct due *due, uint64_t limit);
// Adds the steps of all later lookups to *meter, which must outlive `due`.
void due_set_meter(struct due *due, uint64_t *meter);
// Like trigger_count_between() for the trigger alone, without the job's limits. Adds the steps for that, and
// for then listing as many due times with trigger_next().
uint64_t due_count_range(const struct due *due, int64_t after_ms, int64_t until_ms, uint64_t max);
// Returns the cost of compiling all triggers of the definition; 0 if it has no cron expression.
uint64_t due_compile_steps(const struct definition *definition);

// --- triggers whose due times cannot be computed in advance ---

// Compiles only the job's time limits and blackouts, without a trigger. Returns 0, DUE_REFUSED, or
// DUE_NO_CALENDAR if the job has neither. Use the result only with due_limit and the blackout functions.
int due_open_limits(const struct definition *definition, const struct zone *zone, struct due **ret,
                    struct trigger_error *ret_error) WARN_UNUSED;
// Returns a constant string saying why the job may not be triggered at `at_ms`, or NULL if it may.
const char *due_limit(const struct due *due, int64_t at_ms);

// Returns a node's fixed start delay for a job: 0 to span_ms, hashed from the job name and node id.
int64_t due_offset_ms(uint64_t span_ms, const char *job, const struct node_id *node);

#endif
