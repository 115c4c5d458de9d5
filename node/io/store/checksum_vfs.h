// checksum_vfs.h - a SQLite VFS that verifies every page that is read. A wrong checksum and a read error are
// both reported as SQLITE_CORRUPT.
//
// A page of the database file carries its checksum in SQLite's reserved bytes, so other programs can read the
// file, but what they write counts as damage. A file of katydid 1.0.0 has no reserved bytes and is not
// verified.
//
// SQLite verifies the WAL only when it opens it. The checksums of its pages are therefore kept in memory;
// otherwise a checkpoint would give a damaged page a valid checksum.
#ifndef NODE_IO_STORE_CHECKSUM_VFS_H
#define NODE_IO_STORE_CHECKSUM_VFS_H

#include <sqlite3.h>

#include "proto/base/base.h"

// Registers the VFS on top of `parent_name` (NULL for the default) and returns its name. The parent may
// change only while no file is open.
const char *checksum_vfs_register(const char *parent_name);
bool checksum_vfs_verify_wal(sqlite3_file *wal, int frame_count); // true if its first pages are intact
bool checksum_vfs_covers(sqlite3_file *database); // true if the pages of this database file have checksums

#endif
