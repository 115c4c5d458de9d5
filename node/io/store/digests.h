// digests.h - cache of recently computed anti-entropy digests, per job.
//
// When a node joins or leaves, all other nodes compare digests with the same replicas within seconds.
// Computing a digest reads the job's entire ledger, so the result is cached until the next write for that
// job.
#ifndef NODE_IO_STORE_DIGESTS_H
#define NODE_IO_STORE_DIGESTS_H

#include "node/core/effect.h"
#include "proto/peer/message.h"

enum { DIGESTS_COUNT_MAX = BOUND(64, 2) };

struct digests_item {
    char job[NAME_JOB_SIZE]; // "" if the entry is unused
    int64_t moment_ms;       // wall time from which the digests' time windows are counted back
    int64_t oldest_ms;       // oldest due time included, or INT64_MAX if none
    struct message_windows windows;
};

struct digests {
    struct digests_item items[DIGESTS_COUNT_MAX];
    size_t next; // next entry to evict
};

// Looks up the item's job, moment_ms and from_ms, and fills in its digests. Returns false on a cache miss.
bool digests_find(struct digests *digests, struct digests_item *item);
void digests_put(struct digests *digests, const struct digests_item *item);
void digests_forget(struct digests *digests, const char *job); // invalidates the job's entry after a write
void digests_forget_all(struct digests *digests);

#endif
