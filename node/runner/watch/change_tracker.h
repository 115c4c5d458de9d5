// change_tracker.h - compares snapshots with the files that the runner knows, and decides when each changed
// file is ready to be reported.
//
// Each file has its own quiet time, so a file that keeps growing delays no other. A file that is open for
// writing is not ready. Files that become ready within TRACKER_GATHER_MS are reported together.
#ifndef NODE_RUNNER_WATCH_CHANGE_TRACKER_H
#define NODE_RUNNER_WATCH_CHANGE_TRACKER_H

#include "node/runner/watch/directory_snapshot.h"

enum { TRACKER_GATHER_MS = 1000 };

struct tracker_file {
    char *name;              // owned
    uint64_t known, current; // fingerprints: the last one reported, and the one in the latest snapshot
    uint64_t changed_ms;     // when `current` last changed
    uint64_t waiting_ms;     // when the oldest unreported change was seen, or 0 if there is none
    bool was_absent;         // the name has been absent since the last report
    bool is_held;            // the file was open for writing when it was last due
    // From inotify: the file was opened, or written to, and has not been closed since
    bool is_opened, is_written;
};

// Returns true if the file is open for writing.
typedef bool tracker_is_open(void *context, const struct tracker_file *file);

struct tracker {
    struct tracker_file *files; // owned; sorted by name
    size_t count, capacity;
    uint32_t wanted; // bits of enum definition_file_change
    uint64_t quiet_ms;
    tracker_is_open *is_open;
    void *context; // borrowed; the argument of `is_open`
};

void tracker_deinit(struct tracker *tracker);
// Returns the file, which is added as absent and unknown if need be. Valid until the tracker changes.
struct tracker_file *tracker_get(struct tracker *tracker, const char *name);
// Notes the differences from a snapshot. Ignores one that may lack files which still exist: an incomplete
// one, or that of an empty directory in the place of the known one, such as a mount point before the mount.
// Returns false if the snapshot was ignored.
bool tracker_update(struct tracker *tracker, const struct snapshot *snapshot, uint64_t now_ms);
// Returns the monotonic time at which tracker_collect will have files to report, or UINT64_MAX.
uint64_t tracker_ready_ms(const struct tracker *tracker);
// Appends the changes that are ready to `changes`, and takes them as known. Call right after tracker_update.
void tracker_collect(struct tracker *tracker, uint64_t now_ms, struct file_list *changes);
// Returns the file whose change has waited longest, or NULL.
const struct tracker_file *tracker_find_oldest(const struct tracker *tracker);

#endif
