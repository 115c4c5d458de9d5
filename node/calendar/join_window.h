// join_window.h - the tumbling windows by which a job pairs the runs of several upstream jobs.
//
// A window is given by a schedule: each due time ends one window and starts the next. An `after` trigger
// stores that schedule in the fields that a cron, every or at trigger would use.
#ifndef NODE_CALENDAR_JOIN_WINDOW_H
#define NODE_CALENDAR_JOIN_WINDOW_H

#include "node/calendar/calendar_trigger.h"
#include "proto/record/definition.h"

struct window_span {  // the times from start_ms up to, but not including, end_ms
    int64_t start_ms; // 1 if the schedule has no earlier due time
    int64_t end_ms;   // INT64_MAX if the schedule has no later due time
};

// Returns true for an `after` trigger that has a window.
bool window_is_set(const struct definition_trigger *trigger);
// Compiles the schedule of a trigger of `definition`: the window of an `after` trigger, or the due times of a
// calendar trigger. Returns and fails like trigger_compile().
int window_compile(const struct definition *definition, const struct definition_trigger *trigger,
                   const struct zone *zone, struct trigger **ret,
                   struct trigger_error *ret_error) WARN_UNUSED;
// Returns the window that contains `at_ms`.
struct window_span window_at(const struct trigger *window, int64_t at_ms);
// Appends the window as the --window option takes it, with a terminating NUL.
void window_print(const struct definition_trigger *trigger, struct buffer *out);

#endif
