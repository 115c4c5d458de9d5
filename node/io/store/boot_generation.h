// boot_generation.h - the node's boot counter, in a small file next to the database that is overwritten in
// place.
//
// A starting node must persist its new generation before it sends anything. A database write needs WAL space
// and would stop the node from starting on a full disk; overwriting needs none. Two checksummed slots are
// written alternately, so a torn write leaves the previous value intact.
#ifndef NODE_IO_STORE_BOOT_GENERATION_H
#define NODE_IO_STORE_BOOT_GENERATION_H

#include "proto/base/base.h"

// Returns the stored generation, or 0 if the file is missing or has no valid slot.
uint64_t generation_read(int directory);
// Writes the generation durably, creating the file if needed. Returns 0 or -errno.
int generation_write(int directory, uint64_t number) WARN_UNUSED;

#endif
