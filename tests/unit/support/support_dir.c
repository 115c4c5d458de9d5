#include "tests/unit/support/support_dir.h"

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/file.h"
#include "proto/base/ids.h"

void support_dir_make(char ret_path[SUPPORT_DIR_SIZE])
{
    const char *base = getenv("TMPDIR");
    snprintf(ret_path, SUPPORT_DIR_SIZE, "%s/katydid-test-XXXXXX", base ? base : "/tmp");
    if (!mkdtemp(ret_path) || chmod(ret_path, 0755) != 0) {
        perror(ret_path);
        abort();
    }
}

static int remove_one(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    (void)status;
    (void)type;
    (void)walk;
    return remove(path);
}

void support_dir_remove(const char *path)
{
    nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

// Reads the next file into `content` and returns its name, or NULL after the last.
static const char *read_next(DIR *list, struct buffer *content)
{
    for (const struct dirent *entry; (entry = readdir(list));) {
        if (!strcmp(entry->d_name, ".") || !strcmp(entry->d_name, ".."))
            continue;
        CLEANUP(file_close_fd) int fd = openat(dirfd(list), entry->d_name, O_RDONLY);
        buffer_clear(content);
        if (file_read(fd, INT_MAX, content))
            abort();
        return entry->d_name;
    }
    return NULL;
}

void support_dir_copy(const char *from, const char *to)
{
    CLEANUP(buffer_deinit) struct buffer content = {0};
    DIR *source = opendir(from), *target = opendir(to);
    assert(source && target);
    for (const struct dirent *entry; (entry = readdir(target));)
        unlinkat(dirfd(target), entry->d_name, 0);
    for (const char *name; (name = read_next(source, &content));) {
        CLEANUP(file_close_fd) int fd = openat(dirfd(target), name, O_WRONLY | O_CREAT | O_EXCL, 0600);
        if (fd < 0 || file_write(fd, buffer_view(&content)))
            abort();
    }
    closedir(source);
    closedir(target);
}

uint64_t support_dir_hash(const char *path)
{
    static const uint8_t key[16];
    CLEANUP(buffer_deinit) struct buffer content = {0};
    uint64_t sum = 0;
    DIR *list = opendir(path);
    assert(list);
    for (const char *name; (name = read_next(list, &content));) {
        buffer_add_format(&content, "/%s", name);
        sum += short_hash(key, buffer_view(&content));
    }
    closedir(list);
    return sum;
}
