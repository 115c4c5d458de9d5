#include "node/core/queue/queue_entry.h"

enum { MARGIN_MS = 100 }; // beside a quarter of the length: what starting and ending a process may take

uint64_t queue_entry_spent_ms(const struct queue_entry *entry, enum queue_state state, uint64_t now_ms)
{
    uint64_t before_ms = state == QUEUE_WAITING   ? entry->waited_ms
                         : state == QUEUE_RUNNING ? entry->ran_ms
                                                  : entry->frozen_ms;
    assert(now_ms >= entry->since_ms);
    return before_ms + (entry->state == state ? now_ms - entry->since_ms : 0);
}

uint64_t queue_entry_left_ms(const struct queue_entry *entry, uint64_t now_ms)
{
    uint64_t ran_ms = queue_entry_spent_ms(entry, QUEUE_RUNNING, now_ms), length_ms = entry->wish.length_ms;
    uint64_t most_ms = length_ms + length_ms / 4 + MARGIN_MS;
    if (ran_ms <= most_ms)
        return length_ms - MIN_OF(ran_ms, length_ms);
    while (most_ms < ran_ms)
        most_ms *= 2;
    return most_ms - ran_ms;
}
