#include "node/core/jobs/queue/queue_entry.h"

enum { MARGIN_MS = 100 }; // allowance for process start and exit, on top of 25% of the estimate

uint64_t queue_entry_spent_ms(const struct queue_entry *entry, enum queue_state state, uint64_t now_ms)
{
    uint64_t before_ms = state == QUEUE_WAITING   ? entry->waited_ms
                         : state == QUEUE_RUNNING ? entry->ran_ms
                                                  : entry->frozen_ms;
    assert(now_ms >= entry->since_ms);
    return before_ms + (entry->state == state ? now_ms - entry->since_ms : 0);
}

// Returns the run time beyond which the entry has clearly exceeded its estimate.
static uint64_t limit_of(const struct queue_entry *entry)
{
    return entry->params.length_ms + entry->params.length_ms / 4 + MARGIN_MS;
}

static uint64_t double_up_to(uint64_t limit_ms, uint64_t ran_ms)
{
    while (limit_ms < ran_ms)
        limit_ms *= 2;
    return limit_ms;
}

uint64_t queue_entry_left_ms(const struct queue_entry *entry, uint64_t now_ms)
{
    uint64_t ran_ms = queue_entry_spent_ms(entry, QUEUE_RUNNING, now_ms), length_ms = entry->params.length_ms;
    if (ran_ms <= limit_of(entry))
        return length_ms - MIN_OF(ran_ms, length_ms);
    return double_up_to(limit_of(entry), ran_ms) - ran_ms;
}

uint64_t queue_entry_overrun_ms(const struct queue_entry *entry, uint64_t now_ms)
{
    uint64_t ran_ms = queue_entry_spent_ms(entry, QUEUE_RUNNING, now_ms);
    return now_ms + double_up_to(limit_of(entry), ran_ms) - ran_ms + 1;
}

int64_t queue_entry_handicap_ms(uint64_t length_ms, uint64_t step_ms)
{
    uint64_t power = 1, handicap_ms = 0;
    for (; 2 * power <= length_ms; power *= 2)
        handicap_ms += step_ms;
    return (int64_t)(handicap_ms + step_ms * (length_ms - MIN_OF(length_ms, power)) / power);
}
