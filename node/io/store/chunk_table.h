// chunk_table.h - the index of the content store (node/core/jobs/content/content.h), and its garbage
// collection.
//
// A row says that a chunk is part of some content of a job, and where its bytes are (pack_files.h). Rows
// with the same hash share the bytes. A database without packs, such as one in memory, has the bytes
// in the row.
//
// The chunks of files belong to a `copy` (content_table.h), and those of payloads to a job and content. A
// payload that a row of the backlog names is never deleted. Of the rest, half of the budget keeps the newest,
// and the other half the newest whose run did not succeed. Functions return 0 or an error of database_run.
#ifndef NODE_IO_STORE_CHUNK_TABLE_H
#define NODE_IO_STORE_CHUNK_TABLE_H

#include "node/io/store/result_set.h"
#include "node/io/store/transaction.h"

// Sets `database->packs`. From then on, deleting a row sets `files.has_garbage`, also by a trigger.
void chunk_table_use_packs(struct database *database, struct pack_files *packs);
// Moves the `value` of an EFFECT_WRITE_CHUNK to a pack, unless one has it already, and sets its `extent`.
int chunk_table_place(struct database *database, struct effect_write *write) WARN_UNUSED;
int chunk_table_write(struct database *database, const struct effect_write *write) WARN_UNUSED;
int chunk_table_read(struct result_set *set, const struct effect_query *query) WARN_UNUSED;
// Finds out whether the job's copy of the content `whole` has the piece. A piece's manifest is written after
// its chunks and so vouches for them, unless a guest has written to the copy.
int chunk_table_has_piece(struct database *database, const char *job, const struct hash *whole,
                          const struct content_ref *piece, bool *ret_is_held) WARN_UNUSED;
// Notes that the run for `cause_record` (see struct ledger_result) did not succeed.
int chunk_table_mark_failed(struct database *database, const char *job,
                            struct bytes cause_record) WARN_UNUSED;

struct chunk_sweep {
    uint64_t budget_bytes;
    int64_t last_row;   // later chunks are spared, because their row of the backlog may be on its way
    int64_t kept_bytes; // result
};

// Deletes the rows of the payloads that exceed the budget.
int chunk_table_sweep(struct database *database, struct chunk_sweep *sweep) WARN_UNUSED;
// Has chunk_table_reclaim() look at all packs, because a crash leaves bytes that no row has named.
int chunk_table_doubt_packs(struct database *database) WARN_UNUSED;

struct chunk_reclaim {
    bool may_copy; // the disk has space for compacting packs
    uint32_t pack; // the last one that was looked at, or 0
};

// Does one short step of freeing disk space. Call between batches while `files.has_garbage` is set.
int chunk_table_reclaim(struct transaction *transaction, struct chunk_reclaim *reclaim) WARN_UNUSED;

#endif
