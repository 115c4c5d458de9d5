// timers.h - intrusive timers, ordered by a binary heap (proto/base/timer_heap.h).
//
// An entry must not move in memory while it is set. Timers with the same due time fire in the order in which
// they were set, so replays are deterministic.
#ifndef GOSSIP_TIMERS_H
#define GOSSIP_TIMERS_H

#include "proto/base/timer_heap.h"

struct timers_entry {
    uint64_t due_ms;
    uint32_t serial;   // breaks ties; a wrap-around only reorders timers that are due at the same time
    uint32_t position; // index in `entries` plus one, or 0 if the timer is not set
};

struct timers {
    struct heap heap;              // heap of indexes into `entries`
    struct timers_entry **entries; // owned array of borrowed entries, unordered
    size_t count;
    size_t capacity;
    uint32_t serial;
};

void timers_deinit(struct timers *timers);
// Sets a timer, or reschedules it if it is already set.
void timers_set(struct timers *timers, struct timers_entry *entry, uint64_t due_ms);
// Cancels a timer. Does nothing if the timer is not set.
void timers_remove(struct timers *timers, struct timers_entry *entry);
// Returns the earliest timer without removing it, or NULL if there is none.
struct timers_entry *timers_first(const struct timers *timers);

#endif
