// ballast.h - a file of one mebibyte that is good for nothing until the disk is full.
//
// Then even deleting needs room: SQLite writes its log before it frees a page. Removing the ballast
// gives that room to pauses, deletes and results, until there is more.
#ifndef NODE_IO_STORE_BALLAST_H
#define NODE_IO_STORE_BALLAST_H

#include "proto/base.h"

#define BALLAST_FILE "ballast"

enum {
    BALLAST_SIZE = 1024 * 1024,
    BALLAST_ROOM = 4 * 1024 * 1024, // on the disk before a ballast is written
};

bool ballast_is_there(int directory); // and of full size
// Writes it unless it is there; false when the disk has less than BALLAST_ROOM left, or refuses.
bool ballast_make(int directory);
void ballast_remove(int directory);

#endif
