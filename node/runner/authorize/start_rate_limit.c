#include "node/runner/authorize/start_rate_limit.h"

#include <stdlib.h>

void rate_limit_deinit(struct rate_limit *limit)
{
    free(limit->intervals);
    *limit = (struct rate_limit){0};
}

struct rate_limit_interval *rate_limit_find_interval(const struct rate_limit *limit, const struct hash *job,
                                                     uint16_t trigger)
{
    for (size_t i = 0; i < limit->interval_count; i++)
        if (limit->intervals[i].trigger == trigger && hash_equal(&limit->intervals[i].job, job))
            return &limit->intervals[i];
    return NULL;
}

// Drops the entries that no longer delay a start, such as those of deleted jobs.
static void drop_idle_intervals(struct rate_limit *limit, uint64_t now_ns)
{
    for (size_t i = limit->interval_count; i-- > 0;) {
        struct rate_limit_interval *item = &limit->intervals[i];
        if ((now_ns - item->started_ns) / RATE_LIMIT_SAVED_MAX > item->period_ns)
            *item = limit->intervals[--limit->interval_count];
    }
}

void rate_limit_record_interval(struct rate_limit *limit, const struct rate_limit_interval *started)
{
    drop_idle_intervals(limit, started->started_ns);
    struct rate_limit_interval *item = rate_limit_find_interval(limit, &started->job, started->trigger);
    if (!item)
        item = APPEND(limit->intervals, limit->interval_count, limit->interval_capacity);
    *item = *started;
}

uint64_t rate_limit_paid_ns(const struct rate_limit *limit, const struct hash *job, uint16_t trigger,
                            uint64_t period_ns, uint64_t now_ns)
{
    const struct rate_limit_interval *item = rate_limit_find_interval(limit, job, trigger);
    uint64_t saved_ns = period_ns * (item && item->paid_ns ? RATE_LIMIT_SAVED_MAX : 1);
    uint64_t from_ns = now_ns > saved_ns ? now_ns - saved_ns : 0;
    return item ? MAX_OF(item->paid_ns, from_ns) : from_ns;
}
