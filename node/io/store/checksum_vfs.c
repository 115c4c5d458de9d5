#include "node/io/store/checksum_vfs.h"

#include <stdlib.h>
#include <string.h>

#include "node/io/store/block_checksum.h"
#include "node/io/store/database.h"

enum { // from SQLite's file format
    LAYOUT_AT = 16,
    RESERVED_BYTES_AT = 20,
    SCHEMA_FORMAT_AT = 44,
    ENCODING_AT = 56,
    FILE_HEADER_SIZE = 100,
    WAL_HEADER_SIZE = 32,
    WAL_FRAME_HEADER_SIZE = 24,
    WAL_FRAME_SIZE = WAL_FRAME_HEADER_SIZE + DATABASE_PAGE_SIZE,
};

enum file_kind { KIND_UNVERIFIED, KIND_OLD_DATABASE, KIND_DATABASE, KIND_WAL };

struct checked_file {
    sqlite3_file base;
    sqlite3_file *real; // owned
    enum file_kind kind;
    uint64_t *sums; // owned; the checksum of each page of a WAL, or 0 if it is not known yet
    size_t sum_count, sum_capacity;
};

static sqlite3_vfs *parent;

static struct checked_file *checked(sqlite3_file *file)
{
    return CONTAINER_OF(file, struct checked_file, base);
}

#define FORWARD(file, method, ...) checked(file)->real->pMethods->method(checked(file)->real, __VA_ARGS__)

// Returns the place for the checksum of the WAL frame that ends at offset `end`, or NULL if none ends there.
static uint64_t *find_sum(struct checked_file *wal, sqlite3_int64 end)
{
    if (end <= WAL_HEADER_SIZE || (end - WAL_HEADER_SIZE) % WAL_FRAME_SIZE)
        return NULL;
    const size_t count = (size_t)((end - WAL_HEADER_SIZE) / WAL_FRAME_SIZE);
    while (wal->sum_count < count)
        *APPEND(wal->sums, wal->sum_count, wal->sum_capacity) = 0;
    return &wal->sums[count - 1];
}

// SQLite reads either a page or a whole frame. Its first read of an existing frame is the one that it
// verifies itself. An unreadable frame is returned as zeroes, so that the frames before it are still
// recovered.
static int read_wal(sqlite3_file *file, uint8_t *out, int size, sqlite3_int64 offset)
{
    if (FORWARD(file, xRead, out, size, offset) != SQLITE_OK)
        memset(out, 0, (size_t)size);
    uint64_t *expected = find_sum(checked(file), offset + size);
    if (!expected || size < DATABASE_PAGE_SIZE)
        return SQLITE_OK;
    const uint64_t sum = block_checksum_of(out + size - DATABASE_PAGE_SIZE, DATABASE_PAGE_SIZE, 0);
    if (!*expected)
        *expected = sum;
    return sum == *expected ? SQLITE_OK : SQLITE_CORRUPT;
}

// Restores the header fields that are the same in every database without checksums. After a flipped bit in
// one of them, SQLite would refuse the whole file.
static void restore_constants(uint8_t header[FILE_HEADER_SIZE])
{
    static const uint8_t LAYOUT[] = {DATABASE_PAGE_SIZE >> 8, 0, 2, 2, 0, 64, 32, 32};
    static const uint8_t SCHEMA_FORMAT[] = {0, 0, 0, 4}, ENCODING[] = {0, 0, 0, 1};
    memcpy(header + LAYOUT_AT, LAYOUT, sizeof LAYOUT);
    memcpy(header + SCHEMA_FORMAT_AT, SCHEMA_FORMAT, sizeof SCHEMA_FORMAT);
    memcpy(header + ENCODING_AT, ENCODING, sizeof ENCODING);
}

// Reads a page or a part of one, and verifies all of it. SQLite 3.46.1 reads only the used part of an
// overflow page, whatever the VFS announces; 3.40.1 reads whole pages.
static int read_verified(sqlite3_file *file, void *out, int size, sqlite3_int64 offset)
{
    uint8_t page[DATABASE_PAGE_SIZE];
    const sqlite3_int64 skipped = offset % DATABASE_PAGE_SIZE;
    if (skipped + size > DATABASE_PAGE_SIZE) // the page size in the header is damaged
        return SQLITE_CORRUPT;
    const int result = FORWARD(file, xRead, page, sizeof page, offset - skipped);
    if (result != SQLITE_OK && result != SQLITE_IOERR_SHORT_READ)
        return SQLITE_CORRUPT;
    memcpy(out, page + skipped, (size_t)size);
    // SQLite reads beyond the end of the file when it adds a table. repair.c notices a truncated file.
    if (result == SQLITE_IOERR_SHORT_READ)
        return result;
    return block_checksum_is_valid(page, sizeof page, (uint64_t)(offset / DATABASE_PAGE_SIZE))
               ? SQLITE_OK
               : SQLITE_CORRUPT;
}

static int on_read(sqlite3_file *file, void *out, int size, sqlite3_int64 offset)
{
    if (checked(file)->kind == KIND_WAL)
        return read_wal(file, out, size, offset);
    if (checked(file)->kind == KIND_DATABASE && offset + size > FILE_HEADER_SIZE)
        return read_verified(file, out, size, offset);
    const int result = FORWARD(file, xRead, out, size, offset);
    if (result != SQLITE_OK && result != SQLITE_IOERR_SHORT_READ)
        return SQLITE_CORRUPT;
    if (checked(file)->kind == KIND_OLD_DATABASE && offset == 0 && size >= FILE_HEADER_SIZE)
        restore_constants(out);
    return result;
}

static int on_write(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
    if (checked(file)->kind == KIND_DATABASE) {
        uint8_t page[DATABASE_PAGE_SIZE];
        if (size != DATABASE_PAGE_SIZE)
            return SQLITE_CORRUPT;
        memcpy(page, data, sizeof page);
        block_checksum_set(page, sizeof page, (uint64_t)(offset / size));
        return FORWARD(file, xWrite, page, size, offset);
    }
    uint64_t *sum = checked(file)->kind == KIND_WAL ? find_sum(checked(file), offset + size) : NULL;
    if (sum)
        *sum = size == DATABASE_PAGE_SIZE ? block_checksum_of(data, DATABASE_PAGE_SIZE, 0) : 0;
    return FORWARD(file, xWrite, data, size, offset);
}

static int on_close(sqlite3_file *file)
{
    AUTO_FREE sqlite3_file *real = checked(file)->real;
    free(checked(file)->sums);
    return real->pMethods ? real->pMethods->xClose(real) : SQLITE_OK;
}

static int on_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    return FORWARD(file, xTruncate, size);
}

static int on_sync(sqlite3_file *file, int flags)
{
    return FORWARD(file, xSync, flags);
}

static int on_size(sqlite3_file *file, sqlite3_int64 *ret_size)
{
    return FORWARD(file, xFileSize, ret_size);
}

static int on_lock(sqlite3_file *file, int level)
{
    return FORWARD(file, xLock, level);
}

static int on_unlock(sqlite3_file *file, int level)
{
    return FORWARD(file, xUnlock, level);
}

static int on_check_lock(sqlite3_file *file, int *ret_is_locked)
{
    return FORWARD(file, xCheckReservedLock, ret_is_locked);
}

static int on_control(sqlite3_file *file, int operation, void *argument)
{
    return FORWARD(file, xFileControl, operation, argument);
}

static int on_sector_size(sqlite3_file *file)
{
    return checked(file)->real->pMethods->xSectorSize(checked(file)->real);
}

// Withholds the capabilities with which SQLite would bypass its page cache or its journal.
static int on_characteristics(sqlite3_file *file)
{
    return checked(file)->real->pMethods->xDeviceCharacteristics(checked(file)->real) &
           SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

static const sqlite3_io_methods METHODS = {
    .iVersion = 1,
    .xClose = on_close,
    .xRead = on_read,
    .xWrite = on_write,
    .xTruncate = on_truncate,
    .xSync = on_sync,
    .xFileSize = on_size,
    .xLock = on_lock,
    .xUnlock = on_unlock,
    .xCheckReservedLock = on_check_lock,
    .xFileControl = on_control,
    .xSectorSize = on_sector_size,
    .xDeviceCharacteristics = on_characteristics,
};

// Returns true if the header reserves no bytes, and not because damage has cleared that field.
static bool predates_checksums(sqlite3_file *file)
{
    static const char magic[] = "SQLite format 3";
    uint8_t page[DATABASE_PAGE_SIZE];
    if (FORWARD(file, xRead, page, sizeof page, 0) != SQLITE_OK || memcmp(page, magic, sizeof magic) != 0 ||
        page[RESERVED_BYTES_AT])
        return false;
    page[RESERVED_BYTES_AT] = BLOCK_CHECKSUM_SIZE;
    return !block_checksum_is_valid(page, sizeof page, 0);
}

static int on_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    (void)vfs;
    struct checked_file *opened = checked(file);
    *opened = (struct checked_file){.real = base_alloc(1, (size_t)parent->szOsFile)};
    const int result = parent->xOpen(parent, name, opened->real, flags, ret_flags);
    if (result != SQLITE_OK) {
        on_close(file);
        return result;
    }
    file->pMethods = &METHODS;
    if (flags & SQLITE_OPEN_WAL)
        opened->kind = KIND_WAL;
    else if (flags & SQLITE_OPEN_MAIN_DB)
        opened->kind = predates_checksums(file) ? KIND_OLD_DATABASE : KIND_DATABASE;
    return SQLITE_OK;
}

const char *checksum_vfs_register(const char *parent_name)
{
    static sqlite3_vfs vfs;
    sqlite3_vfs *wanted = sqlite3_vfs_find(parent_name);
    assert(wanted);
    if (wanted != parent) {
        sqlite3_vfs_unregister(&vfs);
        parent = wanted;
        vfs = *parent;
        vfs.zName = "katydid-checksums";
        vfs.szOsFile = sizeof(struct checked_file);
        vfs.xOpen = on_open;
        sqlite3_vfs_register(&vfs, false);
    }
    return vfs.zName;
}

bool checksum_vfs_verify_wal(sqlite3_file *wal, int frame_count)
{
    uint8_t frame[WAL_FRAME_SIZE];
    for (sqlite3_int64 i = 0; i < frame_count; i++)
        if (read_wal(wal, frame, sizeof frame, WAL_HEADER_SIZE + i * WAL_FRAME_SIZE) != SQLITE_OK)
            return false;
    return true;
}

bool checksum_vfs_covers(sqlite3_file *database)
{
    return checked(database)->kind == KIND_DATABASE;
}
