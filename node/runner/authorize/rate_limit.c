#include "node/runner/authorize/rate_limit.h"

#include <stdlib.h>

enum { HOUR_MS = 3600 * 1000 };

void rate_limit_deinit(struct rate_limit *pace)
{
    free(pace->intervals);
    free(pace->afters);
    *pace = (struct rate_limit){0};
}

struct rate_limit_interval *rate_limit_find_interval(const struct rate_limit *pace, const struct hash *job,
                                                     uint16_t trigger)
{
    for (size_t i = 0; i < pace->interval_count; i++)
        if (pace->intervals[i].trigger == trigger && hash_equal(&pace->intervals[i].job, job))
            return &pace->intervals[i];
    return NULL;
}

void rate_limit_record_interval(struct rate_limit *pace, const struct rate_limit_interval *started)
{
    struct rate_limit_interval *item = rate_limit_find_interval(pace, &started->job, started->trigger);
    if (!item)
        item = APPEND(pace->intervals, pace->interval_count, pace->interval_capacity);
    *item = *started;
}

uint64_t rate_limit_paid_ns(const struct rate_limit *pace, const struct hash *job, uint16_t trigger,
                            uint64_t period_ns, uint64_t now_ns)
{
    const struct rate_limit_interval *item = rate_limit_find_interval(pace, job, trigger);
    uint64_t saved_ns = period_ns * (item && item->paid_ns ? RATE_LIMIT_SAVED_MAX : 1);
    uint64_t from_ns = now_ns > saved_ns ? now_ns - saved_ns : 0;
    return item ? MAX_OF(item->paid_ns, from_ns) : from_ns;
}

bool rate_limit_allows_after(const struct rate_limit *pace, const struct rate_limit_after *start)
{
    size_t started = 0;
    for (size_t i = 0; i < pace->after_count; i++) {
        const struct rate_limit_after *before = &pace->afters[i];
        if (before->at_ms + HOUR_MS <= start->at_ms || !hash_equal(&before->job, &start->job) ||
            !hash_equal(&before->upstream, &start->upstream))
            continue;
        if (hash_equal(&before->cause, &start->cause))
            return true;
        started++;
    }
    return started < RATE_LIMIT_AFTER_PER_HOUR;
}

void rate_limit_add_after(struct rate_limit *pace, const struct rate_limit_after *start)
{
    if (!pace->afters)
        pace->afters = base_alloc(RATE_LIMIT_AFTER_COUNT_MAX, sizeof *pace->afters);
    for (size_t i = 0; i < pace->after_count; i++)
        if (hash_equal(&pace->afters[i].cause, &start->cause) &&
            hash_equal(&pace->afters[i].job, &start->job))
            return;
    pace->afters[pace->next_after] = *start;
    pace->next_after = (pace->next_after + 1) % RATE_LIMIT_AFTER_COUNT_MAX;
    pace->after_count += pace->after_count < RATE_LIMIT_AFTER_COUNT_MAX;
}
