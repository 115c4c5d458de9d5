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
// Adds a file's change to the batch. It replaces any earlier change of the same file, unless the new change
// is a modification: a file that is created and then modified is reported as created.
void batch_add(struct batch *batch, const struct snapshot_change *change);
// Copies as many changes as fit into `report`, in name order.
void batch_report(const struct batch *batch, struct watch_report *report);

#endif
