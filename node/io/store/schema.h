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

// Ids are hashes, so in a plain index each new ledger record would change a different page, and a large
// database would write 5 kB for it. The index therefore has 16 partitions, of which one takes the next 16,384
// records (Graefe, "Sorting and Indexing with Partitioned B-Trees", 2003), and holds only a prefix of the id.
#define SCHEMA_PARTITION "((row >> 14) & 15)"
// Selects the row of the ledger record with id ?1. The index does not enforce that there is only one.
#define SCHEMA_FIND_LEDGER                                                                                   \
    "SELECT row FROM ledger INDEXED BY ledger_id WHERE " SCHEMA_PARTITION                                    \
    " IN (0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15) AND substr(id, 1, 6) = substr(?1, 1, 6) "    \
    "AND +id = ?1"

struct database;

size_t schema_version(void);

// Creates the tables in an empty database, or checks the version of an existing one. Returns 0,
// STORE_OTHER_VERSION or an error of database_run.
int schema_prepare(struct database *database) WARN_UNUSED;

#endif
