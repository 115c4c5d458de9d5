// capacity.h - what this machine has for runs, where nobody says otherwise.
#ifndef NODE_IO_CAPACITY_H
#define NODE_IO_CAPACITY_H

#include "proto/resources.h"

enum { CAPACITY_SLOTS_PER_CORE = 4 };

// Adds slots, cpu and memory where the list does not name them: the cores that this process may use, and the
// memory that is built in. There must be room for them.
void capacity_fill(struct resources_item *items, size_t *count);

#endif
