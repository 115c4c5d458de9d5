// append_log.h - append-only log with checksums, for runner state that must survive a power failure.
//
// Format: 16 bytes "katydid-log-1\n\0\0", then entries {length u32, checksum 8 bytes, payload}, optionally
// followed by zeroes. The checksum is a truncated BLAKE2b of length and payload. The zeroes are written ahead
// of the entries, so that most appends need no new space. An append is one write; append_log_sync makes
// it durable.
//
// Opening reads every entry and truncates a torn write at the end. Damage anywhere else loses only the
// affected entries, because the reader scans for the next valid checksum. Both are counted for the caller to
// report.
//
// On a full disk, the reserve file in the same directory is deleted (node/os/disk_reserve_file.h). Errors are
// returned as -errno. After a failed sync the kernel may have dropped dirty pages, so all later calls return
// -EIO until the process restarts. The same applies after a write error other than lack of space.
#ifndef NODE_RUNNER_DISK_APPEND_LOG_H
#define NODE_RUNNER_DISK_APPEND_LOG_H

#include "proto/base/bytes.h"

enum {
    APPEND_LOG_HEADER_SIZE = 12, // of each entry
    APPEND_LOG_ENTRY_SIZE_MAX = 96 * 1024,
    APPEND_LOG_FILE_SIZE_MAX = 1024 * 1024 * 1024, // holds the largest rollback guard twice
    APPEND_LOG_NAME_SIZE = 32,
};

struct append_log {
    int directory; // borrowed
    char name[APPEND_LOG_NAME_SIZE];
    int fd;
    uint64_t size_bytes;     // offset of the end of the last entry
    uint64_t reserved_bytes; // disk space allocated, from the start of the file
    uint64_t torn_bytes;     // bytes truncated from the end on open
    uint64_t damaged_bytes;  // corrupt bytes skipped on open
    struct buffer unwritten; // owned; buffered entries, written by the next append or sync
    bool unsynced;           // there are entries that no sync covers, not even one in progress
    bool is_syncing;         // between append_log_sync_begin and append_log_sync_end
    bool failed;
};

// Called once per entry, in order.
typedef void append_log_entry(void *context, struct bytes payload);

// Opens or creates `name` in `directory` and calls `entry` (if not NULL) for each entry. Leaves nothing open
// on failure.
int append_log_open(struct append_log *log, int directory, const char *name, append_log_entry *entry,
                    void *context) WARN_UNUSED;
// Closes the log. May be called even if append_log_open failed.
void append_log_close(struct append_log *log);

// Writes one entry of 1..APPEND_LOG_ENTRY_SIZE_MAX bytes. On failure the log is unchanged.
int append_log_append(struct append_log *log, struct bytes payload) WARN_UNUSED;
// Buffers an entry in memory until the next append or sync. Use it for entries that may be lost in a crash.
void append_log_append_buffered(struct append_log *log, struct bytes payload);
// Makes all entries durable. Does no I/O if they already are.
int append_log_sync(struct append_log *log) WARN_UNUSED;
// These two functions enclose an fdatasync of `fd` that the caller performs itself (background_sync.h). That
// sync covers the entries appended before the first call. `error` is its outcome, 0 or -errno.
void append_log_sync_begin(struct append_log *log);
void append_log_sync_end(struct append_log *log, int error);

// Callback of append_log_replace, which replaces the log atomically. It must add the new entries to `fresh`
// with append_log_append_buffered. If the replacement fails, the old file remains and stays open.
typedef void append_log_write(void *context, struct append_log *fresh);
int append_log_replace(struct append_log *log, append_log_write *write, void *context) WARN_UNUSED;
// Returns true if opening found damage, and then moves the intact entries to a new file, space permitting.
bool append_log_repair(struct append_log *log);

#endif
