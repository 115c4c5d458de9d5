// reserve_file.h - a 1 MiB reserve file that is deleted to free space when the disk is full.
//
// On a full disk even deleting rows needs space, because SQLite writes its log before it frees a page. The
// reserve lets pauses, deletions and results be written until more space is available.
#ifndef NODE_OS_RESERVE_FILE_H
#define NODE_OS_RESERVE_FILE_H

#include "proto/base/base.h"

#define BALLAST_FILE "ballast"

enum {
    BALLAST_SIZE = 1024 * 1024,
    BALLAST_FREE_MIN = 4 * 1024 * 1024, // free space required to create the file
};

bool ballast_exists(int directory); // true if the file exists with its full size
// Creates the file unless it exists. Returns false if less than BALLAST_FREE_MIN is free or the write fails.
bool ballast_make(int directory);
void ballast_remove(int directory);

#endif
