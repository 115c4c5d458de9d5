#include "node/io/store/redo_log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/io/store/store.h"
#include "node/os/file.h"

enum {
    SECTOR_SIZE = 512,
    MEMORY_ALIGNMENT = 4096,
    OFFSET_AT = 8, // positions in a frame
    SIZE_AT = 12,
    PAYLOAD_AT = 16,
};

static int outcome_of(int error)
{
    return error == -ENOSPC || error == -EDQUOT ? STORE_FULL : error ? STORE_FAILED : 0;
}

static size_t frame_size(size_t payload_size)
{
    return (PAYLOAD_AT + payload_size + SECTOR_SIZE - 1) / SECTOR_SIZE * SECTOR_SIZE;
}

static uint64_t checksum(const struct redo_log *log, const uint8_t *frame, size_t payload_size)
{
    return short_hash(log->salt, bytes_of(frame + OFFSET_AT, PAYLOAD_AT - OFFSET_AT + payload_size));
}

// Writes past the page cache. Returns -EINVAL if the file system cannot, as JFFS2 and UBIFS, or if the device
// has larger sectors. O_DIRECT is set only meanwhile: overlayfs accepts the flag on any file system, and then
// fails other calls too.
static int write_direct(int fd, const uint8_t *data, size_t size, uint64_t offset)
{
    if (fcntl(fd, F_SETFL, O_DIRECT) != 0)
        return -EINVAL;
    const int error = file_write_at(fd, data, size, offset);
    return fcntl(fd, F_SETFL, 0) == 0 ? error : -errno;
}

// Appends the payload of the frame at `*offset` to `out` and advances the offset. Returns STORE_NOT_FOUND if
// no valid frame starts there.
static int read_frame(const struct redo_log *log, uint64_t *offset, struct buffer *out)
{
    uint8_t header[PAYLOAD_AT];
    if (*offset + SECTOR_SIZE > log->size_bytes)
        return STORE_NOT_FOUND;
    if (pread(log->fd, header, sizeof header, (off_t)*offset) != (ssize_t)sizeof header)
        return STORE_FAILED;
    const size_t size = (size_t)bytes_load(header + SIZE_AT, 4);
    if (bytes_load(header + OFFSET_AT, 4) != *offset || size > REDO_LOG_PAYLOAD_SIZE_MAX ||
        *offset + frame_size(size) > log->size_bytes)
        return STORE_NOT_FOUND;
    AUTO_FREE uint8_t *frame = base_alloc(PAYLOAD_AT + size, 1);
    if (pread(log->fd, frame, PAYLOAD_AT + size, (off_t)*offset) != (ssize_t)(PAYLOAD_AT + size))
        return STORE_FAILED;
    if (bytes_load(frame, 8) != checksum(log, frame, size))
        return STORE_NOT_FOUND;
    buffer_add(out, frame + PAYLOAD_AT, size);
    *offset += frame_size(size);
    return 0;
}

int redo_log_open(struct redo_log *log, const char *path, const uint8_t *salt)
{
    CLEANUP(buffer_deinit) struct buffer payload = {0};
    struct stat status;
    *log = (struct redo_log){.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600)};
    if (log->fd < 0 || fstat(log->fd, &status) != 0)
        return outcome_of(-errno);
    log->size_bytes = (uint64_t)status.st_size;
    if (!salt)
        return 0;
    memcpy(log->salt, salt, sizeof log->salt);
    int outcome;
    while ((outcome = read_frame(log, &log->end_bytes, &payload)) == 0)
        buffer_clear(&payload);
    return outcome == STORE_NOT_FOUND ? 0 : outcome;
}

void redo_log_close(struct redo_log *log)
{
    file_close_fd(&log->fd);
}

int redo_log_allocate(struct redo_log *log, uint64_t size_bytes)
{
    if (log->size_bytes >= size_bytes)
        return 0;
    int outcome = outcome_of(file_write_zeroes(log->fd, log->size_bytes, size_bytes));
    if (!outcome && fdatasync(log->fd) != 0)
        outcome = STORE_FAILED;
    if (!outcome)
        log->size_bytes = size_bytes;
    return outcome;
}

void redo_log_reset(struct redo_log *log, const uint8_t salt[REDO_LOG_SALT_SIZE])
{
    memcpy(log->salt, salt, sizeof log->salt);
    log->end_bytes = 0;
}

bool redo_log_has_space(const struct redo_log *log, size_t payload_size)
{
    return payload_size <= REDO_LOG_PAYLOAD_SIZE_MAX &&
           log->end_bytes + frame_size(payload_size) <= log->size_bytes;
}

int redo_log_append(struct redo_log *log, struct bytes payload)
{
    assert(redo_log_has_space(log, payload.size));
    const size_t size = frame_size(payload.size);
    AUTO_FREE uint8_t *memory = base_alloc(size + MEMORY_ALIGNMENT, 1);
    uint8_t *frame = memory + (MEMORY_ALIGNMENT - (uintptr_t)memory % MEMORY_ALIGNMENT);
    bytes_store(log->end_bytes, frame + OFFSET_AT, 4);
    bytes_store(payload.size, frame + SIZE_AT, 4);
    memcpy(frame + PAYLOAD_AT, payload.data, payload.size);
    bytes_store(checksum(log, frame, payload.size), frame, 8);
    int error = log->is_buffered ? -EINVAL : write_direct(log->fd, frame, size, log->end_bytes);
    if (error == -EINVAL) {
        log->is_buffered = true;
        error = file_write_at(log->fd, frame, size, log->end_bytes);
    }
    if (error)
        return outcome_of(error);
    if (fdatasync(log->fd) != 0)
        return STORE_FAILED;
    log->end_bytes += size;
    return 0;
}

int redo_log_read(const struct redo_log *log, struct buffer *out)
{
    int outcome = 0;
    for (uint64_t offset = 0; !outcome && offset < log->end_bytes;)
        outcome = read_frame(log, &offset, out);
    return outcome ? STORE_FAILED : 0;
}
