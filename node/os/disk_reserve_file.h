// disk_reserve_file.h - a reserve file that is deleted to free space when the disk is full.
//
// On a full disk even deleting rows needs space, because SQLite writes its log before it frees a page. The
// reserve lets pauses, deletions and results be written until more space is available.
#ifndef NODE_OS_DISK_RESERVE_FILE_H
#define NODE_OS_DISK_RESERVE_FILE_H

#include "proto/base/base.h"

#define RESERVE_FILE_NAME "ballast"

// Returns the free space required to create a reserve of `size_bytes` (disk_budget.h). As much again must
// remain, or the disk would be full again at once.
uint64_t reserve_file_needed_bytes(uint64_t size_bytes);
// Creates the file unless it exists. Returns false if too little space is free or the write fails.
bool reserve_file_make(int directory, uint64_t size_bytes);
bool reserve_file_remove(int directory); // returns false if there was no such file

#endif
