// sorted_array.h - binary search, insertion and removal for sorted arrays.
//
// The caller owns the array. Order depends only on the caller's comparator, never on addresses.
#ifndef PROTO_BASE_SORTED_ARRAY_H
#define PROTO_BASE_SORTED_ARRAY_H

#include "proto/base/base.h"

// Returns <0, 0 or >0 if `element`, a pointer into the array, sorts before, equal to or after `key`.
typedef int sorted_compare(const void *element, const void *key);

struct sorted {
    const void *elements;
    size_t count;
    size_t size; // size of one element in bytes
    sorted_compare *compare;
};

#define SORTED(array, length, order)                                                                         \
    (&(struct sorted){.elements = (array), .count = (length), .size = sizeof *(array), .compare = (order)})

// Comparators for structs whose first member is a node id, and for pointers to such structs.
sorted_compare sorted_by_node, sorted_pointers_by_node;
// Comparator for ascending int64_t values, also usable with qsort.
sorted_compare sorted_by_int64;
// Comparators for elements that begin with a uint64_t, a struct hash or an array of text.
sorted_compare sorted_by_uint64, sorted_by_hash, sorted_by_text;
// Comparator for pointers to structs that begin with an array of text. The key is a text.
sorted_compare sorted_pointers_by_text;

// Returns true if an element matches `key`. *ret_at is its index, or else the insertion point.
bool sorted_find(const struct sorted *sorted, const void *key, size_t *ret_at);

void *sorted_lookup(const struct sorted *sorted, const void *key); // the element that matches `key`, or NULL

// Returns the element of an array in the order of sorted_by_node() that has the id `node`. If there is none,
// inserts one that is otherwise zero; the array may then move.
#define SORTED_GET_NODE(array, count, capacity, node)                                                        \
    sorted_get_node(&(array), &(count), &(capacity), sizeof *(array), node)
void *sorted_get_node(void *address_of_array, size_t *count, size_t *capacity, size_t size, const void *node);

// Shifts the elements from `at` up by one and zeroes the gap. The array must have spare capacity.
void sorted_open(void *array, size_t count, size_t at, size_t size);

// Inserts a zeroed element at `at` and returns a pointer to it. The array may move.
#define SORTED_INSERT(array, count, capacity, at)                                                            \
    (GROW(array, (count) + 1, capacity), sorted_open(array, (count)++, at, sizeof *(array)), &(array)[at])

// Removes the element at `at`, preserving order. Also works on unsorted arrays.
void sorted_close(void *array, size_t count, size_t at, size_t size);
#define SORTED_REMOVE(array, count, at) sorted_close(array, (count)--, at, sizeof *(array))

#endif
