// timers.h - timers embedded in the objects they belong to, ordered by proto/heap.h.
//
// The owner of an entry keeps it in place while it is in the heap. Entries due at one instant come in
// the order in which they were set, so a replay sees the same order.
#ifndef GOSSIP_TIMERS_H
#define GOSSIP_TIMERS_H

#include "proto/heap.h"

struct timers_entry {
    uint64_t due_ms;
    uint32_t serial;   // breaks ties; a wrap-around only reorders timers that are due at the same time
    uint32_t position; // index in `entries` plus one; 0: not set
};

struct timers {
    struct heap heap;              // of indexes in `entries`
    struct timers_entry **entries; // owned array of borrowed entries, unordered
    size_t count;
    size_t capacity;
    uint32_t serial;
};

void timers_deinit(struct timers *timers);
// Adds or moves.
void timers_set(struct timers *timers, struct timers_entry *entry, uint64_t due_ms);
// Nothing happens when it is not in the heap.
void timers_remove(struct timers *timers, struct timers_entry *entry);
// NULL when there is none. It stays in the heap.
struct timers_entry *timers_first(const struct timers *timers);

#endif
