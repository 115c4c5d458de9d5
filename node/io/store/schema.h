// schema.h - the database schema.
//
// PRAGMA user_version holds the schema version. A database with another version is rejected and left
// unchanged.
//
// The tables hold:
//     record      signed authority, node, job and custom-event records
//     ledger      signed ledger records (0x40-0x45)
//     item        searchable columns of each claim, result or skip record in a ledger record
//     incomplete  ledger records that lost items here after a clock jump; other nodes may still have them
//     cursor      how far each trigger has been scheduled, according to each signer's latest records
//     segment     index from a run's output segments to ledger records
//     event_log   the event log, shown by `katydid why`
//     meta        small key-value pairs
//     state       one row: the salt of the redo log, and how much was deleted for lack of space and when
#ifndef NODE_IO_STORE_SCHEMA_H
#define NODE_IO_STORE_SCHEMA_H

#include "proto/base/base.h"

struct database;

size_t schema_version(void);

// Creates the tables in an empty database, or checks the version of an existing one. Returns 0,
// STORE_OTHER_VERSION or an error of database_run.
int schema_prepare(struct database *database) WARN_UNUSED;

#endif
