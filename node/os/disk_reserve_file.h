// disk_reserve_file.h - a 1 MiB reserve file that is deleted to free space when the disk is full.
//
// On a full disk even deleting rows needs space, because SQLite writes its log before it frees a page. The
// reserve lets pauses, deletions and results be written until more space is available.
#ifndef NODE_OS_DISK_RESERVE_FILE_H
#define NODE_OS_DISK_RESERVE_FILE_H

#include "proto/base/base.h"

#define RESERVE_FILE_NAME "ballast"

enum {
    RESERVE_FILE_SIZE = 1024 * 1024,
    RESERVE_FILE_FREE_MIN = 4 * 1024 * 1024, // free space required to create the file
};

bool reserve_file_exists(int directory); // true if the file exists with its full size
// Creates the file unless it exists. Returns false if less than RESERVE_FILE_FREE_MIN is free or the write
// fails.
bool reserve_file_make(int directory);
void reserve_file_remove(int directory);

#endif
