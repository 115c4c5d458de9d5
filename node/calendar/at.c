#include "node/calendar/at.h"

#include <stdlib.h>

#include "proto/base/limits.h"
#include "proto/base/sorted_array.h"

bool at_init(const int64_t *instants_ms, size_t count, struct at *ret, struct trigger_error *ret_error)
{
    if (count < 1 || count > LIMIT_INSTANT_COUNT_MAX)
        return trigger_error_set(ret_error, 0, "%zu times given; expected 1-%d", count,
                                 LIMIT_INSTANT_COUNT_MAX);
    for (size_t i = 0; i < count; i++)
        if (instants_ms[i] < 0 || instants_ms[i] > LIMIT_WALL_MS_MAX)
            return trigger_error_set(ret_error, 0, "time %zu is outside the years 1970-2490", i + 1);
    struct at at = {.instants_ms = base_copy(instants_ms, count * sizeof *instants_ms)};
    qsort(at.instants_ms, count, sizeof *at.instants_ms, sorted_by_int64);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || at.instants_ms[i] != at.instants_ms[i - 1])
            at.instants_ms[at.count++] = at.instants_ms[i];
    *ret = at;
    return true;
}

void at_deinit(struct at *at)
{
    free(at->instants_ms);
    *at = (struct at){0};
}

// Returns the number of instants at or before `time_ms`. The list is short, so a linear search is enough.
static size_t count_until(const struct at *at, int64_t time_ms)
{
    size_t count = 0;
    while (count < at->count && at->instants_ms[count] <= time_ms)
        count++;
    return count;
}

bool at_next(const struct at *at, int64_t after_ms, int64_t *ret_due_ms)
{
    size_t index = count_until(at, after_ms);
    if (index == at->count)
        return false;
    *ret_due_ms = at->instants_ms[index];
    return true;
}

uint64_t at_count(const struct at *at, int64_t after_ms, int64_t until_ms)
{
    if (until_ms <= after_ms)
        return 0;
    return count_until(at, until_ms) - count_until(at, after_ms);
}
