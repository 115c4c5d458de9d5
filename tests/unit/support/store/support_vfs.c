#include "tests/unit/support/store/support_vfs.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <sqlite3.h>

#include "proto/base/base.h"
#include "tests/unit/support/support_records.h"

enum { SECTOR_SIZE = 512, FILE_COUNT_MAX = 8 };

enum op_kind { WRITE, TRUNCATE, SYNC, REMOVE, MARK };

struct op {
    enum op_kind kind;
    size_t file;       // index into `names`
    uint64_t offset;   // file offset; the new size for TRUNCATE, the ticket for MARK
    struct bytes data; // owned
};

struct recorded_file {
    sqlite3_file base;
    size_t file;
    bool is_recorded;
    sqlite3_file *real; // allocated directly after this struct
};

struct support_vfs_faults support_vfs_faults;

static struct {
    pthread_mutex_t lock;
    struct op *ops;
    size_t count, capacity;
    char names[FILE_COUNT_MAX][64]; // base names of the files
    size_t name_count;
    sqlite3_vfs *real;
    sqlite3_vfs own;
    bool is_registered;
} tape = {.lock = PTHREAD_MUTEX_INITIALIZER};

static size_t index_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash ? slash + 1 : path;
    for (size_t i = 0; i < tape.name_count; i++)
        if (strcmp(tape.names[i], name) == 0)
            return i;
    assert(tape.name_count < FILE_COUNT_MAX);
    snprintf(tape.names[tape.name_count], sizeof tape.names[0], "%s", name);
    return tape.name_count++;
}

static void record_op(enum op_kind kind, size_t file, uint64_t offset, struct bytes data)
{
    if (support_vfs_faults.is_paused)
        return;
    pthread_mutex_lock(&tape.lock);
    *APPEND(tape.ops, tape.count, tape.capacity) = (struct op){
        .kind = kind,
        .file = file,
        .offset = offset,
        .data = data.size ? bytes_of(base_copy(data.data, data.size), data.size) : (struct bytes){0},
    };
    pthread_mutex_unlock(&tape.lock);
}

bool support_vfs_write(const char *name, uint64_t offset, const void *data, size_t size)
{
    if (support_vfs_faults.write_fails)
        return false;
    record_op(WRITE, index_of(name), offset, bytes_of(data, size));
    return true;
}

bool support_vfs_sync(const char *name)
{
    const char *failing = support_vfs_faults.sync_fails;
    if (failing && (!*failing || strcmp(failing, name) == 0))
        return false;
    record_op(SYNC, index_of(name), 0, (struct bytes){0});
    return true;
}

static struct recorded_file *recorded(sqlite3_file *file)
{
    return (struct recorded_file *)file;
}

static int file_close(sqlite3_file *file)
{
    sqlite3_file *real = recorded(file)->real;
    return real->pMethods->xClose(real);
}

static int file_read(sqlite3_file *file, void *out, int size, sqlite3_int64 offset)
{
    sqlite3_file *real = recorded(file)->real;
    return real->pMethods->xRead(real, out, size, offset);
}

static int file_write(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
    sqlite3_file *real = recorded(file)->real;
    if (!support_vfs_write(tape.names[recorded(file)->file], (uint64_t)offset, data, (size_t)size))
        return SQLITE_IOERR_WRITE;
    return real->pMethods->xWrite(real, data, size, offset);
}

static int file_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    sqlite3_file *real = recorded(file)->real;
    record_op(TRUNCATE, recorded(file)->file, (uint64_t)size, (struct bytes){0});
    return real->pMethods->xTruncate(real, size);
}

static int file_sync(sqlite3_file *file, int flags)
{
    (void)flags; // no real sync is needed, because power failures are only simulated
    return support_vfs_sync(tape.names[recorded(file)->file]) ? SQLITE_OK : SQLITE_IOERR_FSYNC;
}

static int file_size(sqlite3_file *file, sqlite3_int64 *ret_size)
{
    sqlite3_file *real = recorded(file)->real;
    return real->pMethods->xFileSize(real, ret_size);
}

static int file_lock(sqlite3_file *file, int level)
{
    sqlite3_file *real = recorded(file)->real;
    return real->pMethods->xLock(real, level);
}

static int file_unlock(sqlite3_file *file, int level)
{
    sqlite3_file *real = recorded(file)->real;
    return real->pMethods->xUnlock(real, level);
}

static int file_check_lock(sqlite3_file *file, int *ret_locked)
{
    sqlite3_file *real = recorded(file)->real;
    return real->pMethods->xCheckReservedLock(real, ret_locked);
}

static int file_control(sqlite3_file *file, int operation, void *argument)
{
    sqlite3_file *real = recorded(file)->real;
    return real->pMethods->xFileControl(real, operation, argument);
}

static int file_sector_size(sqlite3_file *file)
{
    (void)file;
    return SECTOR_SIZE;
}

static int file_characteristics(sqlite3_file *file)
{
    sqlite3_file *real = recorded(file)->real;
    return real->pMethods->xDeviceCharacteristics(real);
}

// Version 1 has no shared-memory methods, so SQLite keeps the WAL index on the heap.
static const sqlite3_io_methods methods = {
    .iVersion = 1,
    .xClose = file_close,
    .xRead = file_read,
    .xWrite = file_write,
    .xTruncate = file_truncate,
    .xSync = file_sync,
    .xFileSize = file_size,
    .xLock = file_lock,
    .xUnlock = file_unlock,
    .xCheckReservedLock = file_check_lock,
    .xFileControl = file_control,
    .xSectorSize = file_sector_size,
    .xDeviceCharacteristics = file_characteristics,
};

static int vfs_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    struct recorded_file *opened = recorded(file);
    (void)vfs;
    *opened = (struct recorded_file){.real = (sqlite3_file *)(void *)(opened + 1)};
    int result = tape.real->xOpen(tape.real, name, opened->real, flags, ret_flags);
    if (result != SQLITE_OK)
        return result;
    pthread_mutex_lock(&tape.lock);
    opened->file = index_of(name ? name : "temporary");
    pthread_mutex_unlock(&tape.lock);
    opened->base.pMethods = &methods;
    return SQLITE_OK;
}

static int vfs_delete(sqlite3_vfs *vfs, const char *name, int sync_directory)
{
    (void)vfs;
    (void)sync_directory;
    pthread_mutex_lock(&tape.lock);
    size_t file = index_of(name);
    pthread_mutex_unlock(&tape.lock);
    record_op(REMOVE, file, 0, (struct bytes){0});
    return tape.real->xDelete(tape.real, name, 0);
}

void support_vfs_register(void)
{
    support_vfs_clear();
    support_vfs_faults = (struct support_vfs_faults){0};
    if (tape.is_registered)
        return;
    tape.real = sqlite3_vfs_find(NULL);
    tape.own = *tape.real;
    tape.own.zName = SUPPORT_VFS_NAME;
    tape.own.szOsFile = (int)sizeof(struct recorded_file) + tape.real->szOsFile;
    tape.own.xOpen = vfs_open;
    tape.own.xDelete = vfs_delete;
    tape.own.pNext = NULL;
    sqlite3_vfs_register(&tape.own, 0);
    tape.is_registered = true;
}

static void free_data(struct bytes data)
{
    union {
        const uint8_t *borrowed;
        uint8_t *owned;
    } pointer = {.borrowed = data.data};
    free(pointer.owned);
}

void support_vfs_clear(void)
{
    for (size_t i = 0; i < tape.count; i++)
        free_data(tape.ops[i].data);
    free(tape.ops);
    tape.ops = NULL;
    tape.count = tape.capacity = tape.name_count = 0;
}

void support_vfs_mark(uint64_t number)
{
    record_op(MARK, 0, number, (struct bytes){0});
}

bool support_vfs_is_sync(size_t index)
{
    return index < tape.count && tape.ops[index].kind == SYNC;
}

size_t support_vfs_count(void)
{
    return tape.count;
}

struct image { // simulated content of one file
    struct buffer content;
    bool exists;
};

static void resize(struct image *image, size_t size)
{
    GROW(image->content.data, size, image->content.capacity);
    if (image->content.size < size)
        memset(image->content.data + image->content.size, 0, size - image->content.size);
    image->content.size = size;
}

static void apply(struct image *image, const struct op *op, size_t size)
{
    image->exists = op->kind != REMOVE;
    if (op->kind == REMOVE)
        resize(image, 0);
    if (op->kind == TRUNCATE)
        resize(image, (size_t)op->offset);
    if (op->kind != WRITE || !size)
        return;
    size_t end = (size_t)op->offset + size;
    if (image->content.size < end)
        resize(image, end);
    memcpy(image->content.data + op->offset, op->data.data, size);
}

static bool changes(const struct op *op, size_t file)
{
    return op->file == file && op->kind != SYNC && op->kind != MARK;
}

// Returns true if this is the first sync of a new journal or WAL, when SQLite's default VFS also syncs the
// directory.
static bool syncs_directory(size_t index)
{
    size_t file = tape.ops[index].file;
    if (tape.ops[index].kind != SYNC || !strchr(tape.names[file], '-'))
        return false;
    for (size_t i = index; i > 0; i--) {
        const struct op *before = &tape.ops[i - 1];
        if (before->file == file && before->kind == SYNC)
            return false;
        if (before->file == file && before->kind == REMOVE)
            return true;
    }
    return true;
}

// Returns the index before which all operations on `file` are durable, if power fails after `count`
// operations.
static size_t synced_until(size_t file, size_t count)
{
    bool directory = false;
    for (size_t i = count; !support_vfs_faults.ignores_sync && i > 0; i--) {
        const struct op *op = &tape.ops[i - 1];
        directory = directory || syncs_directory(i - 1);
        if (op->file == file && (op->kind == SYNC || (op->kind == REMOVE && directory)))
            return i;
    }
    return 0;
}

static void apply_unsynced(struct image *image, const struct op *op, enum support_vfs_loss loss, bool is_last,
                           uint64_t *random)
{
    size_t size = op->data.size;
    size_t half = size / 2 / SECTOR_SIZE * SECTOR_SIZE;
    if (loss == SUPPORT_VFS_DROP)
        return;
    if (loss == SUPPORT_VFS_TORN && is_last)
        size = half;
    if (loss == SUPPORT_VFS_PART) {
        uint64_t choice = support_random(random) % 4;
        if (choice == 0)
            return;
        if (choice == 1)
            size = half;
    }
    apply(image, op, size);
}

static void restore(size_t file, size_t count, enum support_vfs_loss loss, uint64_t *random,
                    struct image *ret_image)
{
    struct image image = {0};
    size_t synced = synced_until(file, count);
    size_t last = count;
    while (last > 0 && !changes(&tape.ops[last - 1], file))
        last--;
    for (size_t i = 0; i < count; i++) {
        if (!changes(&tape.ops[i], file))
            continue;
        if (i < synced)
            apply(&image, &tape.ops[i], tape.ops[i].data.size);
        else
            apply_unsynced(&image, &tape.ops[i], loss, i + 1 == last, random);
    }
    *ret_image = image;
}

static void put_file(const char *directory, const char *name, const struct image *image)
{
    char path[512];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    remove(path);
    if (!image->exists)
        return;
    FILE *file = fopen(path, "wb");
    size_t size = image->content.size;
    if (!file || (size && fwrite(image->content.data, 1, size, file) != size) || fclose(file))
        abort();
}

uint64_t support_vfs_replay(size_t count, enum support_vfs_loss loss, uint64_t seed, const char *directory)
{
    uint64_t random = seed;
    uint64_t marked = 0;
    for (size_t i = 0; i < count; i++)
        if (tape.ops[i].kind == MARK)
            marked = tape.ops[i].offset;
    for (size_t file = 0; file < tape.name_count; file++) {
        struct image image;
        restore(file, count, loss, &random, &image);
        put_file(directory, tape.names[file], &image);
        buffer_deinit(&image.content);
    }
    return marked;
}

void support_vfs_crash(size_t count, enum support_vfs_loss loss, const char *directory)
{
    uint64_t random = count;
    while (tape.count > count)
        free_data(tape.ops[--tape.count].data);
    for (size_t file = 0; file < tape.name_count; file++) {
        struct image image;
        restore(file, count, loss, &random, &image);
        put_file(directory, tape.names[file], &image);
        if (loss != SUPPORT_VFS_KEEP) {
            record_op(TRUNCATE, file, 0, (struct bytes){0});
            record_op(WRITE, file, 0, buffer_view(&image.content));
            record_op(SYNC, file, 0, (struct bytes){0});
            if (!image.exists)
                record_op(REMOVE, file, 0, (struct bytes){0});
        }
        buffer_deinit(&image.content);
    }
}
