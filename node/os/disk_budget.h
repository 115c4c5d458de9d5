// disk_budget.h - divides a node's share of its file system among the node's files.
//
// The share is a tenth of the file system. On a small one it is a quarter, up to 8 MiB, and it is never less
// than DISK_BUDGET_MIN_BYTES. It depends only on the size of the file system, so both processes of the agent
// compute the same values.
#ifndef NODE_OS_DISK_BUDGET_H
#define NODE_OS_DISK_BUDGET_H

#include "proto/base/base.h"

enum {
    DISK_BUDGET_MIN_BYTES = 768 * 1024,
    DISK_BUDGET_DATABASE_MIN_BYTES = 256 * 1024,
};

struct disk_budget {
    uint64_t database_bytes;      // default size limit of the database
    uint64_t store_reserve_bytes; // holds one transaction twice: in the WAL and in the database
    uint64_t transaction_bytes;   // changed pages at which a transaction is committed
    uint64_t wal_bytes;           // WAL length at which it is checkpointed
    uint64_t redo_log_bytes;
    // For payloads that no run waits for; on top of the share, as most nodes have none
    uint64_t content_bytes;
    uint64_t files_bytes; // default limit of attached and collected files; also on top
    uint64_t pack_bytes;  // of one file of the content store
    uint64_t runner_reserve_bytes;
    uint64_t log_step_bytes;       // the runner's logs grow in steps of this size
    uint64_t journal_bytes;        // the runner's journal is not compacted below this size
    uint64_t journal_growth_bytes; // the most that the journal grows between two compactions
    size_t remembered_start_count; // entries that the runner's replay guard shares out
};

// Returns the budget for the file system of `directory`. One that reports no size counts as large.
struct disk_budget disk_budget_of(int directory);
// Returns the space available to unprivileged users, or INT64_MAX if the file system does not report it.
uint64_t disk_budget_free_bytes(int directory);

#endif
