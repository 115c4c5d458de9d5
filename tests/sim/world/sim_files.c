#include "tests/sim/world/sim_files.h"

#include "node/runner/disk/checksummed_file.h"
#include "tests/sim/world/sim.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

enum {
    FIRST_DESCRIPTOR = -1000, // descriptors count down from here
    DIRECTORY_COUNT_MAX = 32768,
    FILE_COUNT_MAX = 8,
};

struct file {
    char name[APPEND_LOG_NAME_SIZE];
    struct buffer entries; // each is {true time u64, size u32, payload}
};

static struct folder {
    const struct sim *sim; // NULL if the slot is free
    struct file files[FILE_COUNT_MAX];
} folders[DIRECTORY_COUNT_MAX];

static bool is_real(int directory)
{
    return directory > FIRST_DESCRIPTOR;
}

static struct folder *folder_of(int directory)
{
    return &folders[FIRST_DESCRIPTOR - directory];
}

// Returns the contents of a file, and creates the file if necessary.
static struct buffer *entries_of(int directory, const char *name)
{
    struct file *files = folder_of(directory)->files;
    size_t at = 0;
    while (at < FILE_COUNT_MAX && files[at].name[0] && strcmp(files[at].name, name) != 0)
        at++;
    assert(at < FILE_COUNT_MAX);
    if (!files[at].name[0])
        snprintf(files[at].name, sizeof files[at].name, "%s", name);
    return &files[at].entries;
}

// Returns the new size of the file.
static size_t add_entry(int directory, const char *name, struct bytes payload)
{
    struct buffer *entries = entries_of(directory, name);
    buffer_add_u64(entries, folder_of(directory)->sim->now_ms);
    buffer_add_u32(entries, (uint32_t)payload.size);
    buffer_add(entries, payload.data, payload.size);
    return entries->size;
}

// Returns false at the end of the file, and at an entry that was written after `until_ms`.
static bool read_entry(struct reader *reader, uint64_t until_ms, struct bytes *ret_payload)
{
    if (!reader->rest.size || reader_u64(reader) > until_ms)
        return false;
    *ret_payload = reader_bytes(reader, reader_u32(reader));
    return true;
}

int sim_files_open(const struct sim *sim)
{
    int at = 0;
    while (at < DIRECTORY_COUNT_MAX && folders[at].sim)
        at++;
    assert(at < DIRECTORY_COUNT_MAX);
    folders[at].sim = sim;
    return FIRST_DESCRIPTOR - at;
}

void sim_files_close(int directory)
{
    sim_files_erase(directory);
    folder_of(directory)->sim = NULL;
}

bool sim_files_is_empty(int directory)
{
    return !folder_of(directory)->files[0].name[0];
}

void sim_files_erase(int directory)
{
    struct folder *folder = folder_of(directory);
    for (size_t i = 0; i < FILE_COUNT_MAX; i++)
        buffer_deinit(&folder->files[i].entries);
    memset(folder->files, 0, sizeof folder->files);
}

void sim_files_copy(int directory, int from)
{
    const struct file *files = folder_of(from)->files;
    sim_files_erase(directory);
    for (size_t i = 0; i < FILE_COUNT_MAX && files[i].name[0]; i++)
        buffer_add(entries_of(directory, files[i].name), files[i].entries.data, files[i].entries.size);
}

void sim_files_truncate(int directory, const char *name, uint64_t kept_ms)
{
    struct buffer *entries = entries_of(directory, name);
    struct reader reader = reader_of(buffer_view(entries));
    struct bytes payload;
    size_t kept_size = 0;
    while (read_entry(&reader, kept_ms, &payload))
        kept_size = entries->size - reader.rest.size;
    entries->size = kept_size;
}

// --- the redirected functions ---

#define REDIRECT(name) typeof(name) __real_##name, __wrap_##name
REDIRECT(append_log_open);
REDIRECT(append_log_append);
REDIRECT(append_log_append_buffered);
REDIRECT(append_log_sync);
REDIRECT(append_log_replace);
REDIRECT(checksummed_file_write);
REDIRECT(checksummed_file_read);

int __wrap_append_log_open(struct append_log *log, int directory, const char *name, append_log_entry *entry,
                           void *context)
{
    if (is_real(directory))
        return __real_append_log_open(log, directory, name, entry, context);
    struct reader reader = reader_of(buffer_view(entries_of(directory, name)));
    struct bytes payload;
    *log = (struct append_log){.directory = directory, .fd = -1, .size_bytes = reader.rest.size};
    snprintf(log->name, sizeof log->name, "%s", name);
    while (entry && read_entry(&reader, UINT64_MAX, &payload))
        entry(context, payload);
    return 0;
}

void __wrap_append_log_append_buffered(struct append_log *log, struct bytes payload)
{
    if (is_real(log->directory))
        __real_append_log_append_buffered(log, payload);
    else
        log->size_bytes = add_entry(log->directory, log->name, payload);
    log->unsynced = true;
}

int __wrap_append_log_append(struct append_log *log, struct bytes payload)
{
    if (is_real(log->directory))
        return __real_append_log_append(log, payload);
    __wrap_append_log_append_buffered(log, payload);
    return 0;
}

int __wrap_append_log_sync(struct append_log *log)
{
    if (is_real(log->directory))
        return __real_append_log_sync(log);
    log->unsynced = false;
    return 0;
}

int __wrap_append_log_replace(struct append_log *log, append_log_write *write, void *context)
{
    if (is_real(log->directory))
        return __real_append_log_replace(log, write, context);
    buffer_clear(entries_of(log->directory, log->name));
    log->size_bytes = 0;
    write(context, log);
    log->unsynced = false;
    return 0;
}

int __wrap_checksummed_file_write(const struct checksummed_file *file, struct bytes payload)
{
    if (is_real(file->directory))
        return __real_checksummed_file_write(file, payload);
    buffer_clear(entries_of(file->directory, file->name));
    add_entry(file->directory, file->name, payload);
    return 0;
}

int __wrap_checksummed_file_read(const struct checksummed_file *file, struct buffer *ret_payload)
{
    if (is_real(file->directory))
        return __real_checksummed_file_read(file, ret_payload);
    struct reader reader = reader_of(buffer_view(entries_of(file->directory, file->name)));
    struct bytes payload;
    if (!read_entry(&reader, UINT64_MAX, &payload))
        return -ENOENT;
    buffer_add(ret_payload, payload.data, payload.size);
    return 0;
}
