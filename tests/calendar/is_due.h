// is_due.h - test helpers that check whether an instant is a due time of a calendar trigger. Where possible,
// they do not use the function under test.
#ifndef TESTS_CALENDAR_IS_DUE_H
#define TESTS_CALENDAR_IS_DUE_H

#include "node/calendar/at.h"
#include "node/calendar/cron.h"
#include "node/calendar/every_interval.h"
#include "proto/base/limits.h"

static inline bool at_is_due(const struct at *at, int64_t due_ms)
{
    for (size_t i = 0; i < at->count; i++)
        if (at->instants_ms[i] == due_ms)
            return true;
    return false;
}

static inline bool every_is_due(const struct every *every, int64_t due_ms)
{
    return due_ms >= 0 && due_ms <= LIMIT_WALL_MS_MAX && due_ms % every->period_ms == every->phase_ms;
}

static inline bool cron_is_due(const struct cron *cron, const struct zone *zone, struct trigger_rules rules,
                               int64_t due_ms)
{
    int64_t next_ms;
    return due_ms >= 0 && cron_next(cron, zone, rules, due_ms - 1, &next_ms) && next_ms == due_ms;
}

#endif
