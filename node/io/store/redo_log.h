// redo_log.h - a file of fixed size that makes a batch of writes durable with one small write and one sync.
//
// The file is filled with zeroes once, so that a sync has no block allocation or file size to record. Frames
// start on a sector boundary, so a torn write cannot damage an earlier frame. They bypass the page cache
// where the file system allows it, because the cache would write 4 KiB for each.
//
//     frame = checksum u64, offset in the file u32, payload size u32, payload, zeroes up to the next sector
//
// The checksum is SipHash-2-4 of offset, size and payload, keyed with a random salt that is stored elsewhere.
// The log ends at the first invalid frame, so a new salt empties it without a write, as in SQLite's WAL.
// Functions that return int return 0, STORE_FULL or STORE_FAILED.
#ifndef NODE_IO_STORE_REDO_LOG_H
#define NODE_IO_STORE_REDO_LOG_H

#include "proto/base/bytes.h"

enum { REDO_LOG_SALT_SIZE = 16, REDO_LOG_PAYLOAD_SIZE_MAX = 64 * 1024 };

struct redo_log {
    int fd;
    uint64_t size_bytes; // size of the file
    uint64_t end_bytes;  // offset of the next frame; 0 if the log is empty
    bool is_buffered;    // direct I/O was tried and is not available
    uint8_t salt[REDO_LOG_SALT_SIZE];
};

// Opens or creates the file, and finds the end of the frames that match `salt`. With a NULL salt the log is
// empty. The caller must sync the directory, and call redo_log_close even after a failure.
int redo_log_open(struct redo_log *log, const char *path, const uint8_t *salt) WARN_UNUSED;
void redo_log_close(struct redo_log *log);
// Extends the file with zeroes to at least `size_bytes`.
int redo_log_allocate(struct redo_log *log, uint64_t size_bytes) WARN_UNUSED;
// Empties the log. The new salt must be durable already.
void redo_log_reset(struct redo_log *log, const uint8_t salt[REDO_LOG_SALT_SIZE]);

bool redo_log_has_space(const struct redo_log *log, size_t payload_size);
// Appends a frame and syncs it. The log must have space for it.
int redo_log_append(struct redo_log *log, struct bytes payload) WARN_UNUSED;
// Appends the payloads of all frames to `out`.
int redo_log_read(const struct redo_log *log, struct buffer *out) WARN_UNUSED;

#endif
