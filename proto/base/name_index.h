// name_index.h - finds the numbers that are listed under a name, or under a pattern that matches it.
//
// A name costs a binary search. The patterns (see name_glob()) are tried one by one.
#ifndef PROTO_BASE_NAME_INDEX_H
#define PROTO_BASE_NAME_INDEX_H

#include "proto/base/base.h"

struct name_index {                   // empty when zeroed
    struct name_index_entry *entries; // owned
    size_t count, capacity;
};

void name_index_deinit(struct name_index *index); // leaves it empty
// Copies `pattern`. Call name_index_sort() before the next lookup.
void name_index_add(struct name_index *index, const char *pattern, size_t number);
void name_index_sort(struct name_index *index);
// Returns the lowest number from `first` on that is listed for `name`, or SIZE_MAX if there is none.
size_t name_index_find(const struct name_index *index, const char *name, size_t first);

// Visits the numbers that are listed for `name`, each once and in ascending order.
#define NAME_INDEX_FOR_EACH(number, index, name)                                                             \
    for (size_t number = 0; ((number) = name_index_find(index, name, number)) != SIZE_MAX; (number)++)

#endif
