// commit_batches.h - commits batches of writes in transactions, and handles a full or failing disk.
//
// The storage state changes as follows:
//     OK         --> FULL    a write fails for lack of space
//     FULL       --> OK      space is available again and the reserve file has been recreated
//     OK or FULL --> FAILED  any other error; permanent, nothing more is written or acknowledged
#ifndef NODE_IO_STORE_COMMIT_BATCHES_H
#define NODE_IO_STORE_COMMIT_BATCHES_H

#include "node/io/store/prune_storage.h"
#include "node/io/store/reply_queue.h"
#include "node/io/store/request_copy.h"

enum {
    // Size limit of a transaction, which keeps the WAL short. Writes with `joins_previous` may exceed it.
    COMMIT_PART_BYTES = 128 * 1024,
    COMMIT_FULL_PAGES = 200, // WAL length that triggers a checkpoint while the disk is full
    // Number of writes between calls of prune_sweep, which enforces the database size limit
    COMMIT_SWEEP_COUNT = 2048,
    COMMIT_SWEEP_PART = 8, // prune_sweep also runs once 1/8 of the database size limit has been written
};

struct commit {
    struct database *database; // borrowed, as is the reply queue
    struct reply_queue *replies;
    int directory; // borrowed; directory of the reserve file
    enum event_storage state;
    // Owned; mandatory writes (EFFECT_WRITE_MUST) that are waiting for disk space
    struct request_list waiting;
    struct prune_task *tasks; // owned; pending history pruning, done incrementally
    size_t task_count, task_capacity;
    uint32_t unswept;       // number of writes since the last prune_sweep
    uint64_t unswept_bytes; // total size of the writes since the last prune_sweep
    uint64_t size_max_bytes;
    _Atomic uint64_t pending_bytes;
    _Atomic uint64_t dropped;
};

// Creates the reserve file, whose space is released when the disk fills up. If that fails, the disk is
// treated as full from the start.
void commit_start(struct commit *commit);
// Takes ownership of the writes and commits them. Reports the outcome with EVENT_STORED and EVENT_STORAGE.
void commit_batch(struct commit *commit, struct request_list *writes);
// Retries the waiting writes and checks for free space. Call once per second while the disk is full.
void commit_retry(struct commit *commit);
void commit_fail(struct commit *commit); // Stops all further writes, because the database is unusable.
// Deletes old data (prune_sweep) if enough has been written since that was last done.
void commit_sweep(struct commit *commit);
// Performs one step of history pruning.
void commit_retain(struct commit *commit);
bool commit_has_tasks(const struct commit *commit);
void commit_deinit(struct commit *commit);

#endif
