// chunk_table.h - the index of the content store (node/core/content/content.h), and its garbage collection.
//
// A row says that a chunk is part of some content of a job, and where its bytes are (pack_files.h). Rows
// with the same hash share the bytes. A database without packs, such as one in memory, has the bytes
// in the row.
//
// Content that a row of the backlog names is never deleted. Of the rest, half of the budget keeps the newest,
// and the other half the newest whose run did not succeed. Functions return 0 or an error of database_run.
#ifndef NODE_IO_STORE_CHUNK_TABLE_H
#define NODE_IO_STORE_CHUNK_TABLE_H

#include "node/io/store/result_set.h"
#include "node/io/store/transaction.h"

// Moves the `value` of an EFFECT_WRITE_CHUNK to a pack, unless one has it already, and sets its `extent`.
int chunk_table_place(struct database *database, struct effect_write *write) WARN_UNUSED;
int chunk_table_write(struct database *database, const struct effect_write *write) WARN_UNUSED;
int chunk_table_read(struct result_set *set, const struct effect_query *query) WARN_UNUSED;
// These keep a row for each attached or collected content of a job. Jobs to which one key has attached the
// same content, such as those of a batch, use the chunk rows of the first, their `home`.
int chunk_table_write_content(struct database *database, const struct effect_write *write) WARN_UNUSED;
int chunk_table_read_content(struct result_set *set, const struct effect_query *query) WARN_UNUSED;
// Notes that the run for `cause_record` (see struct ledger_result) did not succeed.
int chunk_table_mark_failed(struct database *database, const char *job,
                            struct bytes cause_record) WARN_UNUSED;

struct chunk_sweep {
    uint64_t budget_bytes;
    int64_t last_row;    // later chunks are spared, because their row of the backlog may be on its way
    bool may_copy;       // the disk has space for compacting packs
    bool is_unfinished;  // result: some pack is still to be compacted
    uint64_t kept_bytes; // result
};

// Deletes what exceeds the budget, and the packs that are then more than half empty. Call between batches.
int chunk_table_sweep(struct transaction *transaction, struct chunk_sweep *sweep) WARN_UNUSED;

#endif
