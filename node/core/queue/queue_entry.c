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

// Having run for longer than this, it has clearly outrun its length.
static uint64_t most_of(const struct queue_entry *entry)
{
    return entry->wish.length_ms + entry->wish.length_ms / 4 + MARGIN_MS;
}

static uint64_t double_up_to(uint64_t most_ms, uint64_t ran_ms)
{
    while (most_ms < ran_ms)
        most_ms *= 2;
    return most_ms;
}

uint64_t queue_entry_left_ms(const struct queue_entry *entry, uint64_t now_ms)
{
    uint64_t ran_ms = queue_entry_spent_ms(entry, QUEUE_RUNNING, now_ms), length_ms = entry->wish.length_ms;
    if (ran_ms <= most_of(entry))
        return length_ms - MIN_OF(ran_ms, length_ms);
    return double_up_to(most_of(entry), ran_ms) - ran_ms;
}

uint64_t queue_entry_outrun_ms(const struct queue_entry *entry, uint64_t now_ms)
{
    uint64_t ran_ms = queue_entry_spent_ms(entry, QUEUE_RUNNING, now_ms);
    return now_ms + double_up_to(most_of(entry), ran_ms) - ran_ms + 1;
}
