// redo_log.h - a file of fixed size that makes a batch of writes durable with one small write and one sync.
//
// The file is filled with empty sectors once, so that a sync has no block allocation or file size to record.
// A batch is a frame of whole sectors, so a torn write cannot damage an earlier one. Frames bypass the page
// cache where the file system allows it, because the cache would write 4 KiB for each.
//
//     sector = commit u48, size of the frame's payload u24, index in the frame u8, payload, checksum u64
//
// `commit` counts the database's commits. Only the sectors of the latest one are in force, and they also show
// that a database has lost commits. Every sector is valid at all times, and a disk writes a sector
// atomically. So a power cut leaves an incomplete last frame of valid sectors, whereas an invalid sector is
// damage, even in the last frame. Alagappan et al. ("Protocol-Aware Recovery for Consensus-Based Storage",
// 2018) explain why the two must be told apart. Functions that return int return 0, STORE_FULL or
// STORE_FAILED.
#ifndef NODE_IO_STORE_REDO_LOG_H
#define NODE_IO_STORE_REDO_LOG_H

#include "proto/base/bytes.h"

enum { REDO_LOG_SALT_SIZE = 16, REDO_LOG_PAYLOAD_SIZE_MAX = 64 * 1024 };

struct redo_log {
    // The database stores the next four fields, and the caller sets them before redo_log_open.
    uint64_t commit;
    uint64_t size_bytes; // the part of the file that is known to consist of valid sectors
    bool has_salt;       // katydid 1.0.0 wrote the log, in its own format
    uint8_t salt[REDO_LOG_SALT_SIZE];

    int fd;
    uint64_t end_bytes;     // offset of the next frame; 0 if the log is empty
    uint64_t payload_bytes; // of all frames
    bool is_buffered;       // direct I/O was tried and is not available
    bool was_damaged;       // redo_log_open found damage
    bool has_lost_frames;   // and it may have destroyed a frame
};

// Opens or creates the file and finds its frames, also those after a hole. Raises `commit` if the log has
// seen a later one. Damage sets `size_bytes` to 0. The caller must sync the directory, and call
// redo_log_close even after a failure.
int redo_log_open(struct redo_log *log, const char *path) WARN_UNUSED;
void redo_log_close(struct redo_log *log);
// Extends an empty log to `size_bytes`.
int redo_log_allocate(struct redo_log *log, uint64_t size_bytes) WARN_UNUSED;
// Empties the log. Commit number `commit` + 1 must be durable already.
void redo_log_reset(struct redo_log *log);
// Overwrites the frames of earlier commits in an empty log.
int redo_log_erase(struct redo_log *log) WARN_UNUSED;

bool redo_log_has_space(const struct redo_log *log, size_t payload_size);
// Appends a frame and syncs it. The log must have space for it.
int redo_log_append(struct redo_log *log, struct bytes payload) WARN_UNUSED;
// Fills the empty `out` with the payloads of all frames. Returns STORE_CORRUPT if there is new damage.
int redo_log_read(const struct redo_log *log, struct buffer *out) WARN_UNUSED;

#endif
