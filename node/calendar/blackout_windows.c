// blackout_windows.c - tests whether a time lies in a blackout, and finds its start and end.
#include "node/calendar/due_times.h"

#include "node/calendar/due_state.h"

// Finds the latest start of this blackout, which may recur, such that the blackout is still in effect at
// `at_ms`. Returns false if there is none.
static bool last_start_ms(const struct blackout *blackout, int64_t at_ms, int64_t *ret_start_ms)
{
    int64_t start_ms = blackout->from_ms;
    if (blackout->starts && trigger_count_between(blackout->starts, at_ms - blackout->length_ms, at_ms,
                                                  UINT64_MAX, &start_ms) == 0)
        return false;
    if (at_ms < start_ms || at_ms - start_ms >= blackout->length_ms)
        return false;
    *ret_start_ms = start_ms;
    return true;
}

// Finds the earliest start and latest end of the blackouts that contain `at_ms`. Returns false if none does.
static bool find_blackouts(const struct due *due, int64_t at_ms, int64_t *ret_start_ms, int64_t *ret_end_ms)
{
    bool is_found = false;
    for (size_t i = 0; i < due->blackout_count; i++) {
        int64_t start_ms;
        if (!last_start_ms(&due->blackouts[i], at_ms, &start_ms))
            continue;
        int64_t end_ms = start_ms + due->blackouts[i].length_ms;
        *ret_start_ms = is_found ? MIN_OF(*ret_start_ms, start_ms) : start_ms;
        *ret_end_ms = is_found ? MAX_OF(*ret_end_ms, end_ms) : end_ms;
        is_found = true;
    }
    return is_found;
}

bool due_is_blacked_out(const struct due *due, int64_t at_ms, int64_t *ret_end_ms)
{
    int64_t start_ms;
    return find_blackouts(due, at_ms, &start_ms, ret_end_ms);
}

bool due_blackout_start(const struct due *due, int64_t at_ms, int64_t *ret_start_ms)
{
    int64_t end_ms;
    return find_blackouts(due, at_ms, ret_start_ms, &end_ms);
}

bool due_next_blackout(const struct due *due, int64_t after_ms, int64_t *ret_start_ms)
{
    bool is_found = false;
    for (size_t i = 0; i < due->blackout_count; i++) {
        int64_t start_ms = due->blackouts[i].from_ms;
        bool has_next = due->blackouts[i].starts ? trigger_next(due->blackouts[i].starts, after_ms, &start_ms)
                                                 : start_ms > after_ms;
        if (!has_next)
            continue;
        *ret_start_ms = is_found ? MIN_OF(*ret_start_ms, start_ms) : start_ms;
        is_found = true;
    }
    return is_found;
}
