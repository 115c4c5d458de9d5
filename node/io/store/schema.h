// schema.h - the tables of the database.
//
// PRAGMA user_version holds the schema version. A database with another version is refused and left
// unchanged.
//
//   record   signed records of kinds 01-23, whole
//   ledger   signed records of kinds 40-45, whole (45 packed by zstd: `size` is then the unpacked size)
//   item     one claim, result or verdict of a ledger record: the columns that questions ask by
//   torn     ledger records of which items were undone that others may still have
//   cursor   the cursors no other of the same signer covers
//   segment  which ledger record holds which stretch of a run's output
//   story    lines for `why`
//   meta     small values by key
#ifndef NODE_IO_STORE_SCHEMA_H
#define NODE_IO_STORE_SCHEMA_H

#include "proto/base.h"

struct database;

size_t schema_version(void);

// Creates the tables in an empty database, or checks the version of an existing one. Returns 0,
// STORE_OTHER_VERSION or an error of database_run.
int schema_prepare(struct database *database) WARN_UNUSED;

#endif
