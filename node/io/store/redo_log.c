#include "node/io/store/redo_log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/io/store/block_checksum.h"
#include "node/io/store/store.h"
#include "node/os/file.h"

enum {
    SECTOR_SIZE = 512,
    MEMORY_ALIGNMENT = 4096,
    FILE_SIZE_MAX = 16 * 1024 * 1024,
    SIZE_AT = 6, // positions in a sector
    INDEX_AT = 9,
    PAYLOAD_AT = 10,
    PART_SIZE = SECTOR_SIZE - PAYLOAD_AT - BLOCK_CHECKSUM_SIZE,
};

static_assert(REDO_LOG_PAYLOAD_SIZE_MAX / PART_SIZE <= UINT8_MAX, "the index in a frame has one byte");

struct sector { // zeroed if the sector is invalid
    bool is_valid;
    uint64_t commit;
    size_t payload_size, index;
};

static int outcome_of(int error)
{
    return error == -ENOSPC || error == -EDQUOT ? STORE_FULL : error ? STORE_FAILED : 0;
}

static size_t frame_size(size_t payload_size)
{
    return (payload_size + PART_SIZE - 1) / PART_SIZE * SECTOR_SIZE;
}

// --- reading ---

// Returns the first `size` bytes of the file, which the caller frees. Unreadable sectors are zeroes.
static uint8_t *load(const struct redo_log *log, size_t size)
{
    uint8_t *data = base_alloc(size + 1, 1);
    if (pread(log->fd, data, size, 0) == (ssize_t)size)
        return data;
    for (size_t at = 0; at < size; at += SECTOR_SIZE)
        if (pread(log->fd, data + at, SECTOR_SIZE, (off_t)at) != SECTOR_SIZE)
            memset(data + at, 0, SECTOR_SIZE);
    return data;
}

static struct sector sector_at(struct bytes file, size_t at)
{
    if (at >= file.size || !block_checksum_is_valid(file.data + at, SECTOR_SIZE, at / SECTOR_SIZE))
        return (struct sector){0};
    return (struct sector){.is_valid = true,
                           .commit = bytes_load(file.data + at, SIZE_AT),
                           .payload_size = (size_t)bytes_load(file.data + at + SIZE_AT, INDEX_AT - SIZE_AT),
                           .index = file.data[at + INDEX_AT]};
}

// Appends the payload of the frame at `at` to `out`. Returns the frame's size, or 0 if no complete one is
// there.
static size_t read_frame(const struct redo_log *log, struct bytes file, size_t at, struct buffer *out)
{
    const size_t size = sector_at(file, at).payload_size, before = out->size;
    for (size_t i = 0; i * PART_SIZE < size; i++, at += SECTOR_SIZE) {
        const struct sector sector = sector_at(file, at);
        if (sector.commit != log->commit || sector.payload_size != size || sector.index != i) {
            out->size = before;
            return 0;
        }
        buffer_add(out, file.data + at + PAYLOAD_AT, MIN_OF(size - i * PART_SIZE, (size_t)PART_SIZE));
    }
    return frame_size(size);
}

// Like read_frame, for the format of 1.0.0: salted SipHash u64, offset u32, size u32, payload, padding.
static size_t read_salted_frame(const struct redo_log *log, struct bytes file, size_t at, struct buffer *out)
{
    struct reader reader = reader_of(bytes_of(file.data + at, file.size - at));
    const uint64_t checksum = reader_u64(&reader);
    const size_t offset = reader_u32(&reader), size = reader_u32(&reader);
    const struct bytes payload = reader_bytes(&reader, size);
    if (reader.failed || offset != at ||
        checksum != short_hash(log->salt, bytes_of(file.data + at + 8, 8 + size)))
        return 0;
    buffer_add(out, payload.data, size);
    return (16 + size + SECTOR_SIZE - 1) / SECTOR_SIZE * SECTOR_SIZE;
}

struct extent { // of the complete frames
    size_t end_bytes;
    bool has_hole;
};

static struct extent read_frames(const struct redo_log *log, struct bytes file, struct buffer *out)
{
    struct extent extent = {0};
    for (size_t at = 0; at < file.size;) {
        const size_t size = (log->has_salt ? read_salted_frame : read_frame)(log, file, at, out);
        if (size)
            extent = (struct extent){at + size, extent.has_hole || at != extent.end_bytes};
        at += MAX_OF(size, (size_t)SECTOR_SIZE);
    }
    return extent;
}

// Returns true if damage, not a power cut, may be why no complete frame follows the last one.
static bool is_tail_damaged(const struct redo_log *log, struct bytes file)
{
    for (size_t at = (size_t)log->end_bytes; at < log->size_bytes; at += SECTOR_SIZE) {
        const struct sector sector = sector_at(file, at);
        if (sector.commit != log->commit || !sector.payload_size)
            return !sector.is_valid;
    }
    return false;
}

int redo_log_open(struct redo_log *log, const char *path)
{
    CLEANUP(buffer_deinit) struct buffer payloads = {0};
    struct stat status;
    log->fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (log->fd < 0 || fstat(log->fd, &status) != 0)
        return outcome_of(-errno);
    const size_t size = (size_t)MIN_OF(status.st_size, FILE_SIZE_MAX) / SECTOR_SIZE * SECTOR_SIZE;
    AUTO_FREE uint8_t *data = load(log, size);
    const struct bytes file = bytes_of(data, size);
    log->was_damaged = size < log->size_bytes;
    for (size_t at = 0; at < size; at += SECTOR_SIZE) {
        const struct sector sector = sector_at(file, at);
        log->was_damaged |= !sector.is_valid && at < log->size_bytes;
        log->commit = MAX_OF(log->commit, sector.commit);
    }
    log->has_salt &= !log->commit;
    const struct extent extent = read_frames(log, file, &payloads);
    log->end_bytes = extent.end_bytes;
    log->payload_bytes = payloads.size;
    log->has_lost_frames = extent.has_hole || is_tail_damaged(log, file);
    log->was_damaged |= log->has_lost_frames;
    if (log->was_damaged)
        log->size_bytes = 0;
    return 0;
}

void redo_log_close(struct redo_log *log)
{
    file_close_fd(&log->fd);
}

int redo_log_read(const struct redo_log *log, struct buffer *out)
{
    AUTO_FREE uint8_t *data = load(log, (size_t)log->end_bytes);
    read_frames(log, bytes_of(data, (size_t)log->end_bytes), out);
    return out->size == log->payload_bytes ? 0 : STORE_CORRUPT;
}

// --- writing ---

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

// Writes `size` bytes of sectors at `offset`: a frame, or empty sectors if there is no payload.
static int write_sectors(struct redo_log *log, uint64_t offset, size_t size, struct bytes payload)
{
    AUTO_FREE uint8_t *memory = base_alloc(size + MEMORY_ALIGNMENT, 1);
    uint8_t *sectors = memory + (MEMORY_ALIGNMENT - (uintptr_t)memory % MEMORY_ALIGNMENT);
    for (size_t i = 0; i < size / SECTOR_SIZE; i++) {
        uint8_t *sector = sectors + i * SECTOR_SIZE;
        if (payload.size) {
            bytes_store(payload.size, sector + SIZE_AT, INDEX_AT - SIZE_AT);
            sector[INDEX_AT] = (uint8_t)i;
            memcpy(sector + PAYLOAD_AT, payload.data + i * PART_SIZE,
                   MIN_OF(payload.size - i * PART_SIZE, (size_t)PART_SIZE));
        }
        bytes_store(log->commit, sector, SIZE_AT);
        block_checksum_set(sector, SECTOR_SIZE, offset / SECTOR_SIZE + i);
    }
    int error = log->is_buffered ? -EINVAL : write_direct(log->fd, sectors, size, offset);
    if (error == -EINVAL) {
        log->is_buffered = true;
        error = file_write_at(log->fd, sectors, size, offset);
    }
    return outcome_of(error);
}

int redo_log_allocate(struct redo_log *log, uint64_t size_bytes)
{
    assert(!log->end_bytes && size_bytes > log->size_bytes && size_bytes <= FILE_SIZE_MAX);
    int outcome =
        write_sectors(log, log->size_bytes, (size_t)(size_bytes - log->size_bytes), (struct bytes){0});
    if (!outcome && fdatasync(log->fd) != 0)
        outcome = STORE_FAILED;
    if (!outcome)
        log->size_bytes = size_bytes;
    return outcome;
}

void redo_log_reset(struct redo_log *log)
{
    log->commit++;
    log->end_bytes = log->payload_bytes = 0;
    log->has_salt = false;
    // The empty sector is only evidence of the commit, so it needs no sync and may fail.
    if (log->size_bytes)
        (void)write_sectors(log, 0, SECTOR_SIZE, (struct bytes){0});
}

int redo_log_erase(struct redo_log *log)
{
    assert(!log->end_bytes);
    const int outcome = write_sectors(log, 0, (size_t)log->size_bytes, (struct bytes){0});
    if (outcome)
        return outcome;
    // The file is longer than the log if 1.0 or a larger budget created it.
    return ftruncate(log->fd, (off_t)log->size_bytes) == 0 && fdatasync(log->fd) == 0 ? 0 : STORE_FAILED;
}

bool redo_log_has_space(const struct redo_log *log, size_t payload_size)
{
    return payload_size <= REDO_LOG_PAYLOAD_SIZE_MAX &&
           log->end_bytes + frame_size(payload_size) <= log->size_bytes;
}

int redo_log_append(struct redo_log *log, struct bytes payload)
{
    assert(payload.size && redo_log_has_space(log, payload.size));
    const int outcome = write_sectors(log, log->end_bytes, frame_size(payload.size), payload);
    if (outcome)
        return outcome;
    if (fdatasync(log->fd) != 0)
        return STORE_FAILED;
    log->end_bytes += frame_size(payload.size);
    log->payload_bytes += payload.size;
    return 0;
}
