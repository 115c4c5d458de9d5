// salvage.h - copies what is intact in one database into a new one. Indexes are built anew.
#ifndef NODE_IO_STORE_SALVAGE_H
#define NODE_IO_STORE_SALVAGE_H

#include "node/io/store/database.h"

struct salvage {
    struct database from; // only connected, and possibly unreadable
    struct database to;   // configured and empty
    bool skips_history;   // leaves out runs, output and the event log, for lack of space
    bool has_lost;        // output: something was left behind
};

// Copies the readable rows of every table, migrates them to the current schema, and deletes the signed
// records that do not verify. Returns 0, STORE_OTHER_VERSION or an error of database_run.
int salvage_copy(struct salvage *salvage) WARN_UNUSED;
// The last part of salvage_copy (salvage_verify.c). Runs inside a transaction of `to`.
int salvage_verify(struct salvage *salvage) WARN_UNUSED;

#endif
