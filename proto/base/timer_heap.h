// timer_heap.h - a priority queue of timers.
//
// A 4-ary min-heap of (due time, index). The index is the caller's own small number (a slot in its
// table) and at the same time the handle: each index is in the heap at most once, and can be moved
// or removed by it. Equal due times are ordered by rank, then by index, so the order depends only on
// the contents. 16 bytes per entry and 4 per index, at most doubled by growth.
// Source: D. B. Johnson, "Priority queues with update and finding minimum spanning trees", 1975.
#ifndef PROTO_BASE_TIMER_HEAP_H
#define PROTO_BASE_TIMER_HEAP_H

#include "proto/base/base.h"

struct heap_entry {
    int64_t due_ms;
    uint32_t index;
    uint32_t rank;
};

struct heap {
    struct heap_entry *entries; // owned
    size_t count;
    size_t capacity;
    uint32_t *positions; // owned; maps an index to its position in `entries` plus one, or 0 if absent
    size_t position_count;
};

void heap_deinit(struct heap *heap); // a zeroed heap is valid and empty

// Adds the entry, or replaces the one with the same index.
void heap_put(struct heap *heap, struct heap_entry entry);
// Like heap_put, with rank 0.
void heap_set(struct heap *heap, uint32_t index, int64_t due_ms);
bool heap_remove(struct heap *heap, uint32_t index); // returns false if the index is absent
bool heap_has(const struct heap *heap, uint32_t index);
// Copies the earliest entry to `ret` without removing it. Returns false if the heap is empty.
bool heap_first(const struct heap *heap, struct heap_entry *ret);

#endif
