// store.h - the node's persistent storage: a SQLite file and its redo log, accessed asynchronously through a
// dedicated thread.
//
// The event loop submits copies of writes and queries and never waits. The thread makes all queued writes
// durable with a few syncs (group commit, transaction.h) and then runs the queries, so a query sees every
// earlier write. Fetch the results with store_next when store_descriptor is readable.
//
// Call order: store_open, the synchronous functions, store_start, then write, query, flush and next, and
// finally store_close, which drains the queue.
//
// EVENT_STORED arrives in ticket order and means that every write up to its ticket is durable or was refused;
// each refusal has its own event. On a full disk, MAY writes are refused, and MUST writes use the space of
// the reserve file or are retried every second.
//
// After any other write or sync error, nothing is acknowledged until a restart. There is no retry, because a
// page that failed to sync may be lost yet marked clean (Rebello et al., "Can Applications Recover from fsync
// Failures?", ATC 2020).
#ifndef NODE_IO_STORE_STORE_H
#define NODE_IO_STORE_STORE_H

#include "node/core/effect.h"

struct store;

#define STORE_FILE          "katydid.db" // in DIR/net
#define STORE_REDO_SUFFIX   "-redo"
#define STORE_REPAIR_SUFFIX "-repair" // see repair.h
#define STORE_READY_SUFFIX  "-ready"
#define STORE_UNDO_SUFFIX   "-undo"
#define STORE_MIRROR_FILE   "mirror" // see record_mirror.h

enum { STORE_GATHER_MS = 3000 };

struct store_options {
    const char *vfs;           // SQLite VFS name, or NULL for the default; tests use a recording VFS
    uint64_t size_max_bytes;   // database size limit, or 0 for that of disk_budget.h
    uint64_t files_bytes;      // the same for attached and collected files
    uint32_t checkpoint_pages; // WAL length that triggers a checkpoint, or 0 for the default
    uint32_t redo_log_bytes;   // size of the redo log, or 0 for the default
    void (*on_progress)(void); // called very often while store_open migrates or repairs; may be NULL
    // Borrowed during store_open; the records of verified_export_identity(), for a loss that the mirror
    // shares
    struct bytes identity;
    int64_t repaired_ms; // Unix time at which other files of the node were repaired, or 0
    bool is_movable;     // see struct database
};

enum {
    STORE_CORRUPT = 1,   // the file is corrupt or not a database
    STORE_OTHER_VERSION, // this build cannot read the file's schema version
    STORE_BUSY,          // another process has the database open
    STORE_FULL,          // the disk is full
    STORE_FAILED,        // any other failure to open, read or write
    STORE_NOT_FOUND,
    STORE_TOO_COSTLY, // a query exceeded its work limit
};

// Opens the database at `path`, creating, migrating or repairing it if needed. The reserve file goes in the
// same directory. Returns 0, STORE_CORRUPT, _OTHER_VERSION, _BUSY, _FULL or _FAILED.
int store_open(const char *path, const struct store_options *options, struct store **ret_store) WARN_UNUSED;
// Writes a one-line message that describes the error and how to fix it.
void store_explain(int outcome, const char *path, char *out, size_t size);

// The next three functions are synchronous and may be called only before store_start. Their writes are
// durable on success. store_next_generation advances and saves the node's boot counter; `entropy` is a random
// number for member_next_generation.
int store_next_generation(struct store *store, uint32_t entropy, uint64_t *ret_generation) WARN_UNUSED;
int store_write_now(struct store *store, const struct effect_write *writes, size_t count) WARN_UNUSED;
// Appends the value of `key` to `out`. Returns 0, STORE_NOT_FOUND or STORE_FAILED.
int store_find_meta(struct store *store, const char *key, struct buffer *out) WARN_UNUSED;

// Starts the thread. It first answers query 0 with the startup data: all records (genesis, the authority log
// in order, then by kind), meta, the highest cursors, claims without a result, and the last two hours of
// claims, results and skip records. EVENT_ROWS_DONE follows.
void store_start(struct store *store);

void store_write(struct store *store, const struct effect_write *write);
void store_query(struct store *store, const struct effect_query *query);
// Passes queued writes and queries to the thread as one batch, to share a sync. Writes marked `can_wait` are
// held for up to STORE_GATHER_MS, or until an urgent request follows.
void store_flush(struct store *store);
// Returns the size of submitted but uncommitted writes. Producers use it for backpressure.
uint64_t store_pending_bytes(const struct store *store);

// Returns true if the store has failed because of damage, which the next store_open will repair.
bool store_needs_repair(const struct store *store);

// Returns a descriptor that is readable while store_next has an event to return.
int store_descriptor(const struct store *store);
// Pops the next event, or returns false. Sets only `kind` and `is`. The data is valid until the next
// store_next or store_close.
bool store_next(struct store *store, struct event *ret_event);

// Commits pending writes if possible, stops the thread and closes the file. Accepts NULL.
void store_close(struct store *store);

#endif
