// row_writer.h - performs one write inside the caller's transaction.
//
// A ledger record is stored once, complete, and each of its items gets a searchable row. Writing a duplicate
// changes nothing. Functions return 0 or an error of database_run.
#ifndef NODE_IO_STORE_ROW_WRITER_H
#define NODE_IO_STORE_ROW_WRITER_H

#include "node/io/store/database.h"
#include "node/io/store/decoded_record.h"

int writer_perform(struct database *database, const struct effect_write *write) WARN_UNUSED;
// Adds the searchable rows of the ledger record in row `ledger`.
int writer_index(struct database *database, const struct decoded_record *record, int64_t ledger) WARN_UNUSED;
// Deletes the ledger record in row `ledger` if none of its items or segments remain.
int writer_drop_empty(struct database *database, int64_t ledger) WARN_UNUSED;

#endif
