// capacity.h - detects the default resource capacity of this machine.
#ifndef NODE_OS_CAPACITY_H
#define NODE_OS_CAPACITY_H

#include "proto/record/resources.h"

enum { CAPACITY_SLOTS_PER_CORE = 4 };

// Adds this machine's default capacity for slots (concurrent runs), cpu and memory to `items`, unless they
// are already listed. The amounts come from the CPU affinity mask and the physical memory. `items` must have
// space for three more entries.
void capacity_fill(struct resources_item *items, size_t *count);

// Returns the bytes of memory that programs can use without swapping (MemAvailable in proc_meminfo(5)), or
// a huge number if that is unknown.
uint64_t capacity_available_memory_bytes(void);

#endif
