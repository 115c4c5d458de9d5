#include "proto/base/timer_heap.h"

#include <stdlib.h>
#include <string.h>

enum {
    CHILD_COUNT = 4,
};

void heap_deinit(struct heap *heap)
{
    free(heap->entries);
    free(heap->positions);
    *heap = (struct heap){0};
}

static bool is_before(const struct heap_entry *a, const struct heap_entry *b)
{
    if (a->due_ms != b->due_ms)
        return a->due_ms < b->due_ms;
    return a->rank != b->rank ? a->rank < b->rank : a->index < b->index;
}

static void put(struct heap *heap, size_t position, struct heap_entry entry)
{
    heap->entries[position] = entry;
    heap->positions[entry.index] = (uint32_t)position + 1;
}

// Stores `entry` at `position`, then moves it toward the root until the heap order is restored.
static void sift_up(struct heap *heap, size_t position, struct heap_entry entry)
{
    while (position > 0) {
        size_t parent = (position - 1) / CHILD_COUNT;
        if (!is_before(&entry, &heap->entries[parent]))
            break;
        put(heap, position, heap->entries[parent]);
        position = parent;
    }
    put(heap, position, entry);
}

static size_t first_child(const struct heap *heap, size_t position)
{
    size_t begin = position * CHILD_COUNT + 1;
    size_t end = MIN_OF(begin + CHILD_COUNT, heap->count);
    size_t best = begin;
    for (size_t child = begin + 1; child < end; child++)
        if (is_before(&heap->entries[child], &heap->entries[best]))
            best = child;
    return best;
}

static void sift_down(struct heap *heap, size_t position, struct heap_entry entry)
{
    while (position * CHILD_COUNT + 1 < heap->count) {
        size_t child = first_child(heap, position);
        if (!is_before(&heap->entries[child], &entry))
            break;
        put(heap, position, heap->entries[child]);
        position = child;
    }
    put(heap, position, entry);
}

// Replaces the entry at `position` and restores the heap order.
static void replace_at(struct heap *heap, size_t position, struct heap_entry entry)
{
    if (position > 0 && is_before(&entry, &heap->entries[(position - 1) / CHILD_COUNT]))
        sift_up(heap, position, entry);
    else
        sift_down(heap, position, entry);
}

static void reserve_index(struct heap *heap, uint32_t index)
{
    size_t capacity = heap->position_count;
    GROW(heap->positions, (size_t)index + 1, capacity);
    if (capacity > heap->position_count)
        memset(heap->positions + heap->position_count, 0,
               (capacity - heap->position_count) * sizeof *heap->positions);
    heap->position_count = capacity;
}

void heap_put(struct heap *heap, struct heap_entry entry)
{
    reserve_index(heap, entry.index);
    if (heap->positions[entry.index]) {
        replace_at(heap, heap->positions[entry.index] - 1, entry);
        return;
    }
    GROW(heap->entries, heap->count + 1, heap->capacity);
    sift_up(heap, heap->count++, entry);
}

void heap_set(struct heap *heap, uint32_t index, int64_t due_ms)
{
    heap_put(heap, (struct heap_entry){.due_ms = due_ms, .index = index});
}

bool heap_has(const struct heap *heap, uint32_t index)
{
    return index < heap->position_count && heap->positions[index];
}

bool heap_remove(struct heap *heap, uint32_t index)
{
    if (!heap_has(heap, index))
        return false;
    size_t position = heap->positions[index] - 1;
    heap->positions[index] = 0;
    struct heap_entry last = heap->entries[--heap->count];
    if (position < heap->count)
        replace_at(heap, position, last);
    return true;
}

bool heap_first(const struct heap *heap, struct heap_entry *ret)
{
    if (!heap->count)
        return false;
    *ret = heap->entries[0];
    return true;
}
