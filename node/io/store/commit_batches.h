// commit_batches.h - makes batches of writes durable, keeps the files within their budget, and handles a full
// or failing disk.
//
// The storage state changes as follows:
//     OK         --> FULL    almost no space is left, or a write fails for lack of it
//     FULL       --> OK      space is available again and the reserve file has been recreated
//     OK or FULL --> FAILED  any other error; permanent, nothing more is written or acknowledged
#ifndef NODE_IO_STORE_COMMIT_BATCHES_H
#define NODE_IO_STORE_COMMIT_BATCHES_H

#include "node/io/store/chunk_table.h"
#include "node/io/store/pack_files.h"
#include "node/io/store/prune_storage.h"
#include "node/io/store/record_mirror.h"
#include "node/io/store/reply_queue.h"
#include "node/io/store/request_copy.h"
#include "node/io/store/transaction.h"
#include "node/os/disk_budget.h"

enum {
    COMMIT_RETRY_MS = 1000, // interval between attempts while the disk is full
    // Number of writes between calls of prune_sweep, which enforces the database size limit
    COMMIT_RESWEEP_MS = 5 * 60 * 1000, // while the history does not fit; what pins it ends without a write
    COMMIT_SWEEP_COUNT = BOUND(2048, 8),
    COMMIT_SWEEP_PART = 8, // prune_sweep also runs once 1/8 of the database size limit has been written
    // The scrub reads the database at 2.5 MiB/s after a start, and from then on at 360 MiB a day.
    COMMIT_SCRUB_PAGE_COUNT = BOUND(256, 2),
    COMMIT_FIRST_SCRUB_MS = 100,
    COMMIT_SCRUB_MS = 60 * 1000,
    COMMIT_ERASE_MS = 2000,               // from a request for an erasure to its start
    COMMIT_COLLECT_MS = 2000,             // from the need for a garbage collection of content to its start
    COMMIT_RECOLLECT_MS = 10 * 60 * 1000, // the same while the backlog keeps content above its budget
};

struct commit {
    struct database *database; // borrowed, as is the reply queue
    struct reply_queue *replies;
    int directory; // borrowed; directory of the reserve file
    struct transaction transaction;
    struct mirror mirror;
    struct pack_files packs;
    uint64_t collect_ms;        // monotonic time of the next chunk_table_sweep, or UINT64_MAX
    uint64_t resweep_ms;        // monotonic time; see COMMIT_RESWEEP_MS
    int64_t collect_row;        // the newest chunk when that time was set
    uint64_t uncollected_bytes; // of the chunks that were written since
    uint64_t scrub_ms;          // monotonic time of the next step of the scrub
    uint64_t erase_ms;          // monotonic time of the next erasure_run, or UINT64_MAX; 0 after a start
    bool has_collected;         // since this process began
    struct chunk_reclaim reclaim;
    struct disk_budget budget;
    enum event_storage state;
    // Owned; mandatory writes (EFFECT_WRITE_MUST) that are waiting for disk space
    struct request_list waiting;
    uint64_t witnessed_bytes; // of the optional writes that were kept for the audit log since the disk filled
    bool must_split;          // the first of them are one atomic series, which is too large for this disk
    struct prune_task *tasks; // owned; pending history pruning, done incrementally
    size_t task_count, task_capacity;
    struct prune_progress sweep;
    uint32_t unswept;               // number of writes since the last prune_sweep
    uint64_t unswept_bytes;         // total size of the writes since the last prune_sweep
    struct event_store_space space; // as last reported to the core
    _Atomic uint64_t pending_bytes;
    _Atomic bool needs_repair;
};

// Creates the redo log and the reserve file, whose space is released when the disk fills up. If that fails,
// the disk is treated as full from the start.
void commit_start(struct commit *commit);
// Takes ownership of the writes and commits them. Reports the outcome with EVENT_STORED and EVENT_STORAGE.
void commit_batch(struct commit *commit, struct request_list *writes);
// Returns the monotonic time at which commit_tick has work to do, or UINT64_MAX.
uint64_t commit_deadline_ms(const struct commit *commit);
// Commits the transaction or scrubs if that is due. On a full disk, retries the waiting writes and checks for
// space.
void commit_tick(struct commit *commit);
// Performs one write of a batch, which must end with transaction_end and mirror_end.
int commit_write(struct commit *commit, const struct effect_write *write) WARN_UNUSED;
bool commit_is_packed(const struct effect_write *write); // true if most of its bytes go to a pack
// Stops all further writes because of `outcome`. If that is STORE_CORRUPT, requests a repair.
void commit_fail(struct commit *commit, int outcome);
// Deletes old data (prune_sweep) if enough has been written since that was last done.
void commit_sweep(struct commit *commit);
// Performs one step of history pruning.
void commit_retain(struct commit *commit);
bool commit_has_tasks(const struct commit *commit);
// Commits the transaction if possible, and frees everything.
void commit_deinit(struct commit *commit);

#endif
