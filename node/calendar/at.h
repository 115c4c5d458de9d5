// at.h - the `at` trigger: fires at a fixed list of instants.
//
// Instants are Unix milliseconds from 0 to LIMIT_WALL_MS_MAX, stored sorted and without duplicates. The
// scheduler decides how late a run may still start.
#ifndef NODE_CALENDAR_AT_H
#define NODE_CALENDAR_AT_H

#include "node/calendar/trigger_error.h"

struct at {
    int64_t *instants_ms; // owned; sorted, without duplicates
    size_t count;
};

// Copies the instants. Fails if there are none, more than LIMIT_INSTANT_COUNT_MAX, or any is out of range.
bool at_init(const int64_t *instants_ms, size_t count, struct at *ret,
             struct trigger_error *ret_error) WARN_UNUSED;
void at_deinit(struct at *at);

// Finds the first instant after `after_ms`. Returns false if there is none.
bool at_next(const struct at *at, int64_t after_ms, int64_t *ret_due_ms);
// Returns the number of instants in (after_ms, until_ms].
uint64_t at_count(const struct at *at, int64_t after_ms, int64_t until_ms);

#endif
