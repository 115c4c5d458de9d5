// file_name_batch.h - the set of files changed since the last report, keyed by name.
//
// At most BATCH_COUNT_MAX names are stored; further changes are only counted.
#ifndef NODE_RUNNER_WATCH_FILE_NAME_BATCH_H
#define NODE_RUNNER_WATCH_FILE_NAME_BATCH_H

#include "node/runner/watch/directory_snapshot.h"
#include "node/runner/watch/watch_report_format.h"

enum { BATCH_COUNT_MAX = SNAPSHOT_COUNT_MAX };

struct batch {
    struct snapshot_change *items; // owned; sorted by name
    size_t count, capacity;
    // Number of changes that were only counted, because BATCH_COUNT_MAX names were already stored
    uint32_t unnamed;
};

void batch_deinit(struct batch *batch); // leaves the batch empty and reusable
// Adds a change. The latest change of a file wins, except that a modification never replaces an earlier
// change such as a creation.
void batch_add(struct batch *batch, const struct snapshot_change *change);
// Copies as many changes as fit into `report`, in name order.
void batch_report(const struct batch *batch, struct watch_report *report);

#endif
