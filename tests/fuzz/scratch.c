#include "tests/fuzz/scratch.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/os/file.h"
#include "tests/unit/support/support_dir.h"

static char path[SUPPORT_DIR_SIZE];
static int directory = -1;
static char **texts; // allocated one by one, so that the sanitizer sees a read past the end
static size_t text_count, text_capacity;

// Nothing here needs to be durable, and waiting for the disk would take most of the time.
int __wrap_fsync(int fd);
int __wrap_fsync(int fd)
{
    return fd < 0 ? -1 : 0;
}

int __wrap_fdatasync(int fd);
int __wrap_fdatasync(int fd)
{
    return __wrap_fsync(fd);
}

int __wrap_syncfs(int fd);
int __wrap_syncfs(int fd)
{
    return __wrap_fsync(fd);
}

static void remove_all(void)
{
    file_close_fd(&directory);
    support_dir_remove(path);
    while (text_count)
        free(texts[--text_count]);
}

int scratch_reset(void)
{
    if (directory < 0)
        atexit(remove_all);
    else
        remove_all();
    support_dir_make(path);
    directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert(directory >= 0);
    return directory;
}

char *scratch_text(struct bytes text)
{
    char *copy = base_alloc(text.size + 1, 1);
    *APPEND(texts, text_count, text_capacity) = copy;
    return text.size ? memcpy(copy, text.data, text.size) : copy;
}

const char *scratch_path(const char *name)
{
    CLEANUP(buffer_deinit) struct buffer joined = {0};
    buffer_add_format(&joined, "%s/%s", path, name);
    return scratch_text(buffer_view(&joined));
}

const char *scratch_write(const char *name, struct bytes content)
{
    const int file = openat(directory, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0700);
    if (file < 0 || file_write(file, content))
        abort();
    close(file);
    return scratch_path(name);
}

struct bytes scratch_split(struct reader *reader, char separator)
{
    const uint8_t *end = reader->rest.size ? memchr(reader->rest.data, separator, reader->rest.size) : NULL;
    const struct bytes part =
        reader_bytes(reader, end ? (size_t)(end - reader->rest.data) : reader->rest.size);
    (void)reader_bytes(reader, end != NULL);
    return part;
}
