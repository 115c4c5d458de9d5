// directory_snapshot.h - snapshots of the matching files in a directory, and their differences.
//
// A watcher detects changes by comparing snapshots and uses inotify only as a wake-up. A replaced directory,
// an inotify overflow and a change before the watch was added are thus all handled alike. If the path is not
// a directory, the file itself is the only entry. Entries beyond SNAPSHOT_COUNT_MAX are ignored.
#ifndef NODE_RUNNER_WATCH_DIRECTORY_SNAPSHOT_H
#define NODE_RUNNER_WATCH_DIRECTORY_SNAPSHOT_H

#include <limits.h>
#include <sys/stat.h>

#include "proto/base/base.h"

enum { SNAPSHOT_COUNT_MAX = 16384 };

struct snapshot_entry {
    char name[NAME_MAX + 1]; // file name, or "" if the watched path is a single file rather than a directory
    dev_t device;
    ino_t inode;
    off_t size;
    struct timespec changed; // modification time
};

struct snapshot {
    struct snapshot_entry *entries; // owned; sorted by name
    size_t count, capacity;
    dev_t device; // device and inode of the watched path; 0 if it does not exist
    ino_t inode;
    int problem; // errno if the path or one of its entries could not be read, otherwise 0
};

struct snapshot_change {
    uint32_t kind;           // one bit of enum definition_file_change
    char name[NAME_MAX + 1]; // name of the changed file; for a move, its new name
};

struct snapshot_changes {
    struct snapshot_change *items; // owned
    size_t count, capacity;
};

// Takes a snapshot of `path`; it is empty if the path does not exist. A NULL `pattern` matches all names.
void snapshot_take(const char *path, const char *pattern, struct snapshot *ret);
void snapshot_deinit(struct snapshot *snapshot); // safe on a zeroed snapshot

// Returns the changes between two snapshots, filtered by the bit mask `wanted`. A renamed file counts as a
// move.
struct snapshot_changes snapshot_compare(const struct snapshot *before, const struct snapshot *after,
                                         uint32_t wanted);

#endif
