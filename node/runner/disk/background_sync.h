// background_sync.h - runs fdatasync in a thread, so that the runner's loop does not wait for a slow disk.
//
// One sync is in progress at a time. The thread is created on first use. It works on a duplicate of the
// descriptor, so the caller may close or replace the file meanwhile.
#ifndef NODE_RUNNER_DISK_BACKGROUND_SYNC_H
#define NODE_RUNNER_DISK_BACKGROUND_SYNC_H

#include "proto/base/base.h"

struct background_sync; // opaque; stays allocated while its thread runs

struct background_sync *background_sync_open(void);       // returns NULL and sets errno on failure
void background_sync_close(struct background_sync *sync); // does not wait for a sync in progress
// Returns a descriptor that is readable while the outcome of a sync waits to be collected.
int background_sync_fd(const struct background_sync *sync);

// Starts to sync the borrowed descriptor `fd`. The outcome of the previous sync must have been collected. If
// the process has no thread or descriptor to spare, syncs before it returns.
void background_sync_begin(struct background_sync *sync, int fd);
// Collects the outcome of the sync, 0 or -errno. Returns false if none has finished.
bool background_sync_collect(struct background_sync *sync, int *ret_error) WARN_UNUSED;

#endif
