// support_vfs.h - a SQLite VFS that records every write and sync, to simulate power failures.
//
// It forwards I/O to the default VFS. The recording can be replayed up to any point, with unsynced writes
// dropped, kept, torn or partly applied. A deletion becomes durable with the first sync of a later journal or
// WAL, when SQLite's default VFS syncs the directory.
#ifndef TESTS_UNIT_SUPPORT_STORE_SUPPORT_VFS_H
#define TESTS_UNIT_SUPPORT_STORE_SUPPORT_VFS_H

#include <stddef.h>
#include <stdint.h>

#define SUPPORT_VFS_NAME "recording"

enum support_vfs_loss {
    SUPPORT_VFS_DROP, // no unsynced write reaches the disk
    SUPPORT_VFS_KEEP, // all unsynced writes reach the disk
    SUPPORT_VFS_TORN, // like KEEP, but each file's last write is cut in half
    SUPPORT_VFS_PART, // each unsynced write is dropped, halved or kept, depending on `seed`
    SUPPORT_VFS_LOSS_COUNT,
};

struct support_vfs_faults { // change these only while no write is in progress
    const char *sync_fails; // name of the file whose syncs fail; "" for all files, NULL for none
    bool write_fails;
    bool ignores_sync; // the replay ignores all syncs
    bool is_paused;    // nothing is recorded
};

extern struct support_vfs_faults support_vfs_faults;

void support_vfs_register(void);
void support_vfs_clear(void); // discards the recording
// Records that all writes up to ticket `number` were acknowledged.
void support_vfs_mark(uint64_t number);
// These record I/O on a file that SQLite does not manage. They return false if a fault is to be injected.
bool support_vfs_write(const char *name, uint64_t offset, const void *data, size_t size);
bool support_vfs_sync(const char *name);

bool support_vfs_is_sync(size_t index); // true if that operation is a sync
size_t support_vfs_count(void);         // number of recorded operations
// Writes the files to `directory` as a power failure after `count` operations could leave them. Returns the
// last ticket marked before that point.
uint64_t support_vfs_replay(size_t count, enum support_vfs_loss loss, uint64_t seed, const char *directory);
// Like support_vfs_replay, and lets the recording go on from that state. SUPPORT_VFS_KEEP stands for a killed
// process: its unsynced writes can be read, but a later power failure may still lose them.
void support_vfs_crash(size_t count, enum support_vfs_loss loss, const char *directory);

#endif
