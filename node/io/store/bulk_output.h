// bulk_output.h - keeps large records of output in the packs (pack_files.h), where they are written once.
//
// The redo log, the WAL and the database would each write them again, the last two in pages of 1 KiB. The
// record's row of `ledger` has only its head. The tail is a row of `chunk`, whose `copy` is the negated
// number of that row and whose `content` is a checksum. A trigger deletes the two together. Functions that
// return int return 0 or an error of database_run.
#ifndef NODE_IO_STORE_BULK_OUTPUT_H
#define NODE_IO_STORE_BULK_OUTPUT_H

#include "node/io/store/database.h"

#define BULK_OUTPUT_SIZE "(SELECT total(size) FROM chunk WHERE copy < 0)" // of all tails, in bytes

// Returns how many bytes at the end of a signed record belong in a pack: 0 unless it is bulk output
// (core/jobs/run/output_log.h).
size_t bulk_output_tail_size(struct bytes record);
// Stores the tail for row `ledger`. The caller must sync the packs before it commits.
int bulk_output_write(struct database *database, int64_t ledger, struct bytes tail) WARN_UNUSED;
// Appends the tail, if there is one, to the `record` from row `ledger`. A damaged tail is left out, so that
// the record fails to parse.
int bulk_output_read(struct database *database, int64_t ledger, struct buffer *record) WARN_UNUSED;

#endif
