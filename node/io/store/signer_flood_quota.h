// signer_flood_quota.h - limits how many items one node can store about one job.
//
// A malicious node can sign thousands of valid claims for the same due time, which would waste space and
// query time on every replica. Items are therefore limited per signer, job and minute. The limit allows for a
// job that fails every second with all its retries. Items that span more than a minute share one additional
// quota.
//
// Counters live in a small set-associative table. The lowest counter is evicted, so a node cannot reset its
// own by flooding other keys. All counters are halved periodically.
#ifndef NODE_IO_STORE_SIGNER_FLOOD_QUOTA_H
#define NODE_IO_STORE_SIGNER_FLOOD_QUOTA_H

#include "proto/base/ids.h"

struct series;

enum {
    QUOTA_COUNT_MAX = 1024,           // items per signer, job and minute
    QUOTA_TASK_COUNT_MAX = 64 * 1024, // further ones for numbered tasks, and those of other nodes
    QUOTA_SPAN_MS = 60 * 1000,
    QUOTA_ENTRY_COUNT = BOUND(1024, 16),
    QUOTA_WAY_COUNT = 8, // table entries per hash bucket
    QUOTA_DECAY_COUNT = 64 * 1024,
};

struct quota_entry {
    uint64_t key;
    uint64_t count;
};

struct quota {
    struct quota_entry *entries; // owned; NULL until first use
    uint64_t item_count;         // items counted since the counters were last halved
};

void quota_deinit(struct quota *quota);

// Counts an item signed by another node. Returns false if the signer's quota is exhausted.
bool quota_consume(struct quota *quota, const struct node_id *signer, const struct series *series);

#endif
