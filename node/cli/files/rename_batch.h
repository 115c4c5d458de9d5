// rename_batch.h - replaces many files atomically and durably, with two syncs for all of them.
//
// Each new file is a temporary beside its final name. A commit syncs the temporaries, renames them and syncs
// their folders, as dpkg does. So after a crash each name has its old file or its new one. While a batch has
// temporaries in a folder, it locks one byte of that folder; temporaries without such a lock are leftovers.
//
// Functions that return int return 0 or -errno. A process has one batch with entries at a time.
#ifndef NODE_CLI_FILES_RENAME_BATCH_H
#define NODE_CLI_FILES_RENAME_BATCH_H

#include <sys/types.h>

#include "node/cli/files/copy_changes.h"

struct rename_batch {
    // The caller may set these and zeroes the rest.
    struct copy_changes *changes; // borrowed, or NULL
    bool keeps_order;             // a file from a later request stays (request_order.h)
    bool must_be_new;             // an existing file is an error
    size_t floor; // a commit leaves this many entries alone, because a confined thread cannot reach them

    char error[512];              // of the first commit that has failed: "PATH: cause"
    struct rename_entry *entries; // owned
    size_t count, folder_count, sync_count;
    uint64_t size_bytes; // written since the last commit; the caller adds to it
    uint32_t id;
    struct rename_disk *disks; // owned; the file systems that await a sync
    size_t disk_count, disk_capacity;
};

// Adds an entry for the last component of `path` in `folder`. The caller creates `ret_temporary` there, and
// before the next commit either completes it and calls rename_batch_sync(), or calls rename_batch_drop().
int rename_batch_add(struct rename_batch *batch, int folder, const char *path, enum copy_change change,
                     const char **ret_temporary) WARN_UNUSED;
void rename_batch_drop(struct rename_batch *batch); // removes the newest entry and its temporary
// Makes a file or folder durable, at the latest with the next commit.
int rename_batch_sync(struct rename_batch *batch, int fd) WARN_UNUSED;
bool rename_batch_will_sync(const struct rename_batch *batch, dev_t device); // then that call is needless
bool rename_batch_is_large(const struct rename_batch *batch);    // true once it syncs whole file systems
unsigned rename_batch_percent(const struct rename_batch *batch); // how full it is; commit at 100
// Returns true if the file `name` must stay because of `keeps_order`.
bool rename_batch_is_superseded(const struct rename_batch *batch, int folder, const char *name);
// Returns false if this or an earlier commit has failed. No temporary above `floor` remains.
bool rename_batch_commit(struct rename_batch *batch);
void rename_batch_deinit(struct rename_batch *batch); // drops what is not committed

void rename_batch_sweep(int folder); // removes the leftovers of this host, as far as permitted
// From now on, a signal that ends the process first removes the temporaries.
void rename_batch_handle_signals(void);

#endif
