#include "gossip/timers.h"

#include <stdlib.h>

void timers_deinit(struct timers *timers)
{
    heap_deinit(&timers->heap);
    free(timers->entries);
    *timers = (struct timers){0};
}

static void put(struct timers *timers, struct timers_entry *entry, uint32_t index)
{
    int64_t due_ms = (int64_t)MIN_OF(entry->due_ms, (uint64_t)INT64_MAX);
    timers->entries[index] = entry;
    entry->position = index + 1;
    heap_put(&timers->heap, (struct heap_entry){due_ms, index, entry->serial});
}

void timers_set(struct timers *timers, struct timers_entry *entry, uint64_t due_ms)
{
    GROW(timers->entries, timers->count + 1, timers->capacity);
    entry->due_ms = due_ms;
    entry->serial = timers->serial++;
    put(timers, entry, entry->position ? entry->position - 1 : (uint32_t)timers->count++);
}

void timers_remove(struct timers *timers, struct timers_entry *entry)
{
    if (!entry->position)
        return;
    // The last entry takes over the freed index.
    put(timers, timers->entries[--timers->count], entry->position - 1);
    heap_remove(&timers->heap, (uint32_t)timers->count);
    entry->position = 0;
}

struct timers_entry *timers_first(const struct timers *timers)
{
    struct heap_entry first;
    return heap_first(&timers->heap, &first) ? timers->entries[first.index] : NULL;
}
