#include "node/runner/disk/append_log.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/atomic_file_update.h"
#include "node/os/disk_budget.h"
#include "node/os/disk_reserve_file.h"
#include "node/os/file.h"
#include "node/os/process_log.h"

enum {
    MAGIC_SIZE = 16,
    SECTOR_SIZE = 512,
    CHECK_SIZE = 8,
    HEADER_SIZE = APPEND_LOG_HEADER_SIZE,
};
static_assert(HEADER_SIZE == 4 + CHECK_SIZE, "a header is a length and a checksum");
static const char MAGIC[MAGIC_SIZE] = "katydid-log-1\n";

static void compute_checksum(struct bytes payload, uint8_t out[CHECK_SIZE])
{
    uint8_t full[crypto_generichash_BYTES_MIN];
    uint8_t length[4];
    crypto_generichash_state state;
    bytes_store(payload.size, length, sizeof length);
    crypto_generichash_init(&state, NULL, 0, sizeof full);
    crypto_generichash_update(&state, length, sizeof length);
    crypto_generichash_update(&state, payload.data, payload.size);
    crypto_generichash_final(&state, full, sizeof full);
    memcpy(out, full, CHECK_SIZE);
}

// Reads the whole file. An unreadable sector counts as damaged, and is read as zeroes.
static int read_all(struct append_log *log, struct buffer *out)
{
    const int fd = log->fd;
    struct stat status;
    if (fstat(fd, &status) != 0)
        return -errno;
    if (status.st_size > APPEND_LOG_FILE_SIZE_MAX)
        return -EFBIG;
    size_t size = (size_t)status.st_size;
    GROW(out->data, size, out->capacity);
    while (out->size < size) {
        ssize_t got = pread(fd, out->data + out->size, size - out->size, (off_t)out->size);
        if (got < 0 && errno == EIO) {
            got = (ssize_t)MIN_OF(size - out->size, (size_t)SECTOR_SIZE);
            if (pread(fd, out->data + out->size, (size_t)got, (off_t)out->size) != got) {
                memset(out->data + out->size, 0, (size_t)got);
                log->damaged_bytes += (size_t)got;
            }
        }
        if (got == 0 || (got < 0 && errno != EINTR))
            return got ? -errno : 0;
        out->size += got > 0 ? (size_t)got : 0;
    }
    return 0;
}

// Returns true and the payload if a complete entry with a valid checksum starts at `offset`.
static bool entry_at(struct bytes file, size_t offset, struct bytes *ret_payload)
{
    uint8_t check[CHECK_SIZE], expected[CHECK_SIZE];
    struct reader reader = reader_of(bytes_of(file.data + offset, file.size - offset));
    size_t size = reader_u32(&reader);
    reader_copy(&reader, check, sizeof check);
    if (size == 0 || size > APPEND_LOG_ENTRY_SIZE_MAX || reader.failed || size > reader.rest.size)
        return false;
    struct bytes payload = reader_bytes(&reader, size);
    compute_checksum(payload, expected);
    if (memcmp(check, expected, sizeof check) != 0)
        return false;
    *ret_payload = payload;
    return true;
}

static size_t end_of_data(struct bytes file)
{
    size_t end = file.size;
    while (end > MAGIC_SIZE && file.data[end - 1] == 0)
        end--;
    return end;
}

static void read_entries(struct append_log *log, struct bytes file, append_log_entry *entry, void *context)
{
    size_t offset = MAGIC_SIZE, end = end_of_data(file); // no entry can start in the trailing zeroes
    for (size_t at = offset; at < end;) {
        struct bytes payload;
        if (!entry_at(file, at, &payload)) {
            at++;
            continue;
        }
        log->damaged_bytes += at - offset;
        at = offset = at + HEADER_SIZE + payload.size;
        if (entry)
            entry(context, payload);
    }
    log->size_bytes = offset;
    log->torn_bytes = end > offset ? end - offset : 0;
}

static int start_file(struct append_log *log)
{
    log->size_bytes = log->reserved_bytes = MAGIC_SIZE;
    return file_write_at(log->fd, MAGIC, sizeof MAGIC, 0);
}

static int load(struct append_log *log, append_log_entry *entry, void *context)
{
    CLEANUP(buffer_deinit) struct buffer file = {0};
    int r = read_all(log, &file);
    if (r == 0 && file.size >= MAGIC_SIZE && memcmp(file.data, MAGIC, MAGIC_SIZE) != 0)
        log->damaged_bytes += MAGIC_SIZE;
    if (r == 0 && file.size < MAGIC_SIZE) {
        log->torn_bytes = file.size;
        r = start_file(log);
    } else if (r == 0) {
        read_entries(log, buffer_view(&file), entry, context);
        log->reserved_bytes = file.size;
        if (log->torn_bytes && ftruncate(log->fd, (off_t)log->size_bytes) == 0)
            log->reserved_bytes = log->size_bytes;
        else if (log->torn_bytes)
            r = -errno;
    }
    return r;
}

int append_log_open(struct append_log *log, int directory, const char *name, append_log_entry *entry,
                    void *context)
{
    *log = (struct append_log){.directory = directory};
    snprintf(log->name, sizeof log->name, "%s", name);
    log->fd = openat(directory, name, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    int r = log->fd < 0 ? -errno : load(log, entry, context);
    if (r == 0 && (fsync(log->fd) != 0 || fsync(directory) != 0))
        r = -errno;
    if (r != 0)
        append_log_close(log);
    return r;
}

void append_log_close(struct append_log *log)
{
    file_close_fd(&log->fd);
    buffer_deinit(&log->unwritten);
    log->failed = true;
}

// Writes zeroes after offset `wanted`. Unlike fallocate, this
// works on every file system, and later syncs have no metadata to write. Failure is ignored, because appends
// still work while the disk has space.
static void reserve(struct append_log *log, uint64_t wanted)
{
    if (wanted <= log->reserved_bytes)
        return;
    const uint64_t step = disk_budget_of(log->directory).log_step_bytes;
    const uint64_t size = (wanted / step + 1) * step;
    if (size <= APPEND_LOG_FILE_SIZE_MAX && file_write_zeroes(log->fd, wanted, size) == 0)
        log->reserved_bytes = size;
}

// Frees disk space by deleting the placeholder file kept for this purpose, so that entries which stop a job
// can be written on a full disk. Returns false if there is no such file.
static bool free_reserve(const struct append_log *log)
{
    if (!reserve_file_remove(log->directory))
        return false;
    process_log(EFFECT_WARNING, "the disk is full; the runner deleted its reserve file to write %s",
                log->name);
    return true;
}

static int write_out(struct append_log *log)
{
    const struct buffer *entries = &log->unwritten;
    uint64_t end = log->size_bytes + entries->size;
    if (end > APPEND_LOG_FILE_SIZE_MAX)
        return -EFBIG;
    int r = file_write_at(log->fd, entries->data, entries->size, log->size_bytes);
    if (r == -ENOSPC && free_reserve(log))
        r = file_write_at(log->fd, entries->data, entries->size, log->size_bytes);
    if (r == 0) {
        buffer_clear(&log->unwritten);
        log->size_bytes = end;
        reserve(log, end);
        log->reserved_bytes = MAX_OF(log->reserved_bytes, end);
    }
    // A write can be retried after a full disk. Any other error disables the log.
    log->failed = r != 0 && r != -ENOSPC && r != -EDQUOT;
    return r;
}

void append_log_append_buffered(struct append_log *log, struct bytes payload)
{
    uint8_t check[CHECK_SIZE];
    assert(payload.size > 0 && payload.size <= APPEND_LOG_ENTRY_SIZE_MAX);
    compute_checksum(payload, check);
    buffer_add_u32(&log->unwritten, (uint32_t)payload.size);
    buffer_add(&log->unwritten, check, sizeof check);
    buffer_add(&log->unwritten, payload.data, payload.size);
    log->unsynced = true;
}

int append_log_append(struct append_log *log, struct bytes payload)
{
    if (log->failed)
        return -EIO;
    size_t buffered_size = log->unwritten.size;
    append_log_append_buffered(log, payload);
    int r = write_out(log);
    if (r != 0)
        log->unwritten.size = buffered_size;
    return r;
}

int append_log_sync(struct append_log *log)
{
    if (log->failed)
        return -EIO;
    if (!log->unsynced && !log->is_syncing)
        return 0;
    int r = log->unwritten.size ? write_out(log) : 0;
    if (fdatasync(log->fd) != 0) { // sync the earlier entries even if the last write failed
        log->failed = true;
        return -errno;
    }
    log->unsynced = r != 0;
    return r;
}

void append_log_sync_begin(struct append_log *log)
{
    assert(!log->is_syncing && !log->failed);
    log->unsynced = log->unwritten.size && write_out(log) != 0;
    log->is_syncing = true;
}

void append_log_sync_end(struct append_log *log, int error)
{
    log->is_syncing = false;
    log->failed |= error != 0;
}

int append_log_replace(struct append_log *log, append_log_write *write, void *context)
{
    struct file_update update = {.directory = log->directory, .path = log->name, .is_sole_writer = true};
    if (log->failed)
        return -EIO;
    int r = file_update_begin(&update);
    struct append_log fresh = {.directory = log->directory, .fd = update.fd};
    memcpy(fresh.name, log->name, sizeof fresh.name);
    if (r == 0)
        r = start_file(&fresh);
    if (r == 0)
        write(context, &fresh);
    if (r == 0)
        r = write_out(&fresh);
    r = file_update_finish(&update, r);
    if (update.is_in_place) {
        // Give the old descriptor to `fresh`, so that closing `fresh` closes the old file.
        fresh.fd = log->fd;
        log->fd = update.fd;
        log->size_bytes = fresh.size_bytes;
        log->reserved_bytes = fresh.reserved_bytes;
        log->unsynced = false;
        // Disable the log if the final sync failed, because the rename may not be durable.
        log->failed = r != 0;
        buffer_clear(&log->unwritten);
    }
    append_log_close(&fresh);
    return r;
}

static void copy_entry(void *fresh, struct bytes payload)
{
    append_log_append_buffered(fresh, payload);
}

static void copy_entries(void *file, struct append_log *fresh)
{
    read_entries(&(struct append_log){0}, buffer_view(file), copy_entry, fresh);
}

bool append_log_repair(struct append_log *log)
{
    CLEANUP(buffer_deinit) struct buffer file = {0};
    if (log->damaged_bytes && append_log_sync(log) == 0 && read_all(log, &file) == 0)
        (void)!append_log_replace(log, copy_entries, &file);
    return log->damaged_bytes > 0;
}
