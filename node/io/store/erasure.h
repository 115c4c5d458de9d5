// erasure.h - removes the remains of deleted records from the store's files, for workers that may be stolen.
//
// A deletion leaves copies in the WAL, the redo log, the mirror and the unused parts of database pages.
// Blocks that the file system or the flash controller has freed are out of reach.
#ifndef NODE_IO_STORE_ERASURE_H
#define NODE_IO_STORE_ERASURE_H

#include "node/io/store/record_mirror.h"
#include "node/io/store/transaction.h"

// Erases if EFFECT_ERASE_META is set, and deletes that key last, so that a crash only postpones the work.
// Call between batches. Returns 0 or an error of database_run.
int erasure_run(struct transaction *transaction, struct mirror *mirror) WARN_UNUSED;

#endif
