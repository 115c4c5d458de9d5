// transaction.h - one long SQLite transaction, whose writes are made durable by the redo log.
//
// Committing one record rewrites a page of every table and index that it touches: about 20 kB for 200 bytes.
// So a batch of writes is applied to a transaction that stays open, where queries see it, and is appended to
// the redo log. The transaction is committed when the log is full, when its changed pages take too much
// memory, or at transaction_deadline_ms. Each commit also raises the commit number, which empties the log
// atomically. After a crash or a rollback the log is applied again. This is logical redo logging with a
// no-force policy (Haerder and Reuter, "Principles of Transaction-Oriented Database Recovery", 1983).
//
// Changes made between transaction_begin and transaction_end without transaction_write are not logged and may
// be lost. Pruning relies on being repeated. Functions that return int return 0 or an error of database_run.
#ifndef NODE_IO_STORE_TRANSACTION_H
#define NODE_IO_STORE_TRANSACTION_H

#include "node/io/store/database.h"
#include "node/io/store/redo_log.h"

struct transaction {
    struct database *database; // borrowed
    struct redo_log log;
    uint64_t size_max_bytes; // memory for changed pages
    // True if the last commit of this process succeeded. Only then may the log be written: a process that was
    // killed may have left a commit that is readable but not synced, whose frames are still needed.
    bool may_log;
    bool lacks_reserve;         // set by the caller: no reserve file holds the space for a checkpoint
    bool has_lost_commits;      // when it was opened, the log had seen a commit that the database lacks
    struct buffer batch;        // the encoded writes since transaction_begin
    bool must_commit;           // `batch` lacks a write
    unsigned begin_count;       // SQLite's count of changed rows at transaction_begin
    bool has_changes;           // the database files lack some changes
    uint64_t first_ms, last_ms; // monotonic times of the first and the last of those changes
    uint64_t credit_count;      // changed rows that have not yet paid for a commit at the deadline
};

// Opens the redo log of the database at `path` and applies it, without writing to the disk. Call
// transaction_close even after a failure.
int transaction_open(struct transaction *transaction, struct database *database, const char *path,
                     uint64_t size_max_bytes) WARN_UNUSED;
void transaction_close(struct transaction *transaction); // does not commit

// Starts a batch. Call transaction_end even after a failure.
int transaction_begin(struct transaction *transaction) WARN_UNUSED;
int transaction_write(struct transaction *transaction, const struct effect_write *write) WARN_UNUSED;
// Makes the batch durable if `outcome` is 0: through the log if `may_defer` and the limits allow it,
// otherwise by a commit. Returns the final outcome; on failure the transaction is rolled back.
int transaction_end(struct transaction *transaction, int outcome, bool may_defer) WARN_UNUSED;
// Commits all earlier batches. Does no I/O if there are none.
int transaction_commit(struct transaction *transaction) WARN_UNUSED;
// Extends the redo log to at least `size_bytes`. Call between batches.
int transaction_allocate_log(struct transaction *transaction, uint64_t size_bytes) WARN_UNUSED;
// Applies the log again if the transaction was rolled back. Call before reading the database.
int transaction_restore(struct transaction *transaction) WARN_UNUSED;

// Returns the monotonic time at which to call transaction_commit to free the memory of the changed pages, or
// UINT64_MAX if there are none.
uint64_t transaction_deadline_ms(const struct transaction *transaction);

#endif
