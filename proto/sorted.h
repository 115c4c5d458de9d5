// sorted.h - arrays kept in order: where a thing is, or where it belongs.
//
// The array stays its owner's. Order comes from the owner's comparison
// alone, never from addresses. Bisection, O(log n).
#ifndef PROTO_SORTED_H
#define PROTO_SORTED_H

#include "proto/base.h"

// <0: the element sorts before the key; 0: it has the key; >0: after it. `element` points into the array.
typedef int sorted_compare(const void *element, const void *key);

struct sorted {
    const void *elements;
    size_t count;
    size_t size; // of one element, in bytes
    sorted_compare *compare;
};

#define SORTED(array, length, order)                                                                         \
    (&(struct sorted){.elements = (array), .count = (length), .size = sizeof *(array), .compare = (order)})

// The usual orders: of structs that begin with their node id, and of pointers to such.
sorted_compare sorted_by_node, sorted_pointers_by_node;
// Ascending order of int64_t; also fits qsort.
sorted_compare sorted_by_int64;

// True when an element has the key, and where; otherwise false, and where it would belong.
bool sorted_find(const struct sorted *sorted, const void *key, size_t *ret_at);

// Moves those from `at` on by one, into room that is there; the element at `at` is zeroed.
void sorted_open(void *array, size_t count, size_t at, size_t size);

// Makes room for one element at `at`, zeroed, and points to it. The array may move.
#define SORTED_INSERT(array, count, capacity, at)                                                            \
    (GROW(array, (count) + 1, capacity), sorted_open(array, (count)++, at, sizeof *(array)), &(array)[at])

// Moves those behind `at` back by one: any array keeps the order it has.
void sorted_close(void *array, size_t count, size_t at, size_t size);
#define SORTED_REMOVE(array, count, at) sorted_close(array, (count)--, at, sizeof *(array))

#endif
