#include "node/os/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "node/os/clock.h"

int file_read(int file, size_t size_max, struct buffer *out)
{
    uint8_t chunk[16 * 1024];
    ssize_t size = 0;
    while (out->size <= size_max && (size = read(file, chunk, sizeof chunk)) > 0)
        buffer_add(out, chunk, (size_t)size);
    return size < 0 ? -errno : 0;
}

int file_load(const char *path, size_t size_max, struct buffer *out)
{
    int file = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (file < 0)
        return -errno;
    int error = file_read(file, size_max, out);
    close(file);
    return error;
}

int file_load_own(const char *path, size_t size_max, struct buffer *out)
{
    struct stat status;
    CLEANUP(file_close_fd) int file = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NOFOLLOW | O_NONBLOCK);
    if (file < 0 || fstat(file, &status) != 0)
        return -errno;
    return S_ISREG(status.st_mode) && (!status.st_uid || status.st_uid == geteuid())
               ? file_read(file, size_max, out)
               : -EPERM;
}

char *file_read_text(int directory, const char *path, int flags, char *out, size_t size)
{
    int file = openat(directory, path, O_RDONLY | O_CLOEXEC | O_NOCTTY | flags);
    ssize_t length = file < 0 ? 0 : read(file, out, size - 1);
    if (file >= 0)
        close(file);
    out[MAX_OF(length, 0)] = '\0';
    return out;
}

int file_write(int file, struct bytes content)
{
    for (size_t done = 0; done < content.size;) {
        ssize_t size = write(file, content.data + done, content.size - done);
        if (size == 0 || (size < 0 && errno != EINTR))
            return size ? -errno : -ENOSPC;
        done += size > 0 ? (size_t)size : 0;
    }
    return 0;
}

bool file_exists(int directory, const char *name)
{
    struct stat status;
    return fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0;
}

void file_close_fd(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

// Disables the sanitizers, which do not know the stack of a child created by clone(2).
#define ON_ANY_STACK __attribute__((no_sanitize("address", "undefined")))

// Closes the descriptors in the range that /proc lists as open. Returns false if the list cannot be read.
ON_ANY_STACK static bool close_listed(int first, int last)
{
    alignas(struct file_dirent) char memory[1024];
    const int folder = (int)syscall(SYS_openat, AT_FDCWD, "/proc/self/fd", O_RDONLY | O_DIRECTORY);
    if (folder < 0)
        return false;
    long size;
    while ((size = syscall(SYS_getdents64, folder, memory, sizeof memory)) > 0)
        for (long at = 0; at < size;) {
            const struct file_dirent *entry = (const void *)(memory + at);
            int fd = 0;
            at += entry->size; // NOLINT(clang-analyzer-core.uninitialized.Assign): the kernel wrote it
            for (const char *digit = entry->name; *digit >= '0'; digit++)
                fd = fd * 10 + (*digit - '0');
            if (entry->name[0] != '.' && fd != folder && fd >= first && fd <= last)
                syscall(SYS_close, fd);
        }
    syscall(SYS_close, folder);
    return size == 0;
}

ON_ANY_STACK void file_close_range(int first, int last)
{
    enum { FD_COUNT_MAX = 1 << 20 }; // the kernel's default for fs.nr_open
    if (first > last || syscall(SYS_close_range, first, last, 0) == 0 || close_listed(first, last))
        return;
    for (int fd = first; fd <= last && fd < FD_COUNT_MAX; fd++)
        syscall(SYS_close, fd);
}

int file_open_memfd(struct bytes content, bool survives_exec)
{
    int file = memfd_create("katydid", survives_exec ? 0 : MFD_CLOEXEC);
    if (file >= 0 && content.size && pwrite(file, content.data, content.size, 0) != (ssize_t)content.size) {
        close(file);
        return -1;
    }
    return file;
}

int file_make_parents(const char *path, mode_t mode)
{
    char parent[PATH_MAX];
    if (strlen(path) >= sizeof parent)
        return -ENAMETOOLONG;
    strcpy(parent, path);
    for (char *slash = strchr(parent + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(parent, mode) != 0 && errno != EEXIST)
            return -errno;
        *slash = '/';
    }
    return 0;
}

int file_write_at(int fd, const void *data, size_t size, uint64_t offset)
{
    const uint8_t *rest = data;
    while (size) {
        ssize_t written = pwrite(fd, rest, size, (off_t)offset);
        if (written < 0 && errno == EINTR)
            continue;
        if (written <= 0)
            return written < 0 ? -errno : -EIO;
        rest += written;
        size -= (size_t)written;
        offset += (uint64_t)written;
    }
    return 0;
}

int file_write_zeroes(int fd, uint64_t from, uint64_t to)
{
    // One page at a time, or the kernel may cache the file in larger units and write a whole one at each
    // sync.
    const uint8_t zeroes[4096] = {0};
    int error = 0;
    while (!error && from < to) {
        const size_t size = (size_t)MIN_OF(to - from, sizeof zeroes - from % sizeof zeroes);
        error = file_write_at(fd, zeroes, size, from);
        from += size;
    }
    return error;
}

// Each level takes a descriptor, so a folder below `depth` levels moves up into `top`, and the result is
// -EAGAIN. A name that ends with "/." (EINVAL) is only emptied.
static int remove_tree(int top, int parent, const char *name, unsigned depth)
{
    if (unlinkat(parent, name, 0) == 0 || unlinkat(parent, name, AT_REMOVEDIR) == 0 || errno == ENOENT)
        return 0;
    if (errno != ENOTEMPTY && errno != EEXIST && errno != EACCES && errno != EINVAL)
        return -errno;
    if (geteuid() != 0)
        (void)!fchmodat(parent, name, 0700, AT_SYMLINK_NOFOLLOW);
    if (!depth) {
        char moved[32];
        unsigned long long number;
        clock_entropy(&number, sizeof number);
        snprintf(moved, sizeof moved, "%llx", number);
        return renameat(parent, name, top, moved) == 0 ? -EAGAIN : -errno;
    }
    const int descriptor = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *folder = descriptor < 0 ? NULL : fdopendir(descriptor);
    if (!folder)
        return -errno;
    int error = 0;
    for (const struct dirent *entry; (entry = readdir(folder));) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        const int outcome = remove_tree(top < 0 ? descriptor : top, descriptor, entry->d_name, depth - 1);
        error = error ? error : outcome;
    }
    closedir(folder);
    return !error && unlinkat(parent, name, AT_REMOVEDIR) != 0 ? -errno : error;
}

int file_remove_tree(int parent, const char *name)
{
    int error;
    while ((error = remove_tree(-1, parent, name, 512)) == -EAGAIN)
        continue;
    return error;
}

char *file_find_program(const char *name)
{
    const char *folders = getenv("PATH");
    AUTO_FREE char *copy = base_copy_text(folders ? folders : "/bin:/usr/bin");
    for (char *rest = copy; rest;) {
        char path[PATH_MAX];
        snprintf(path, sizeof path, "%s/%s", strsep(&rest, ":"), name);
        if (access(path, X_OK) == 0)
            return realpath(path, NULL);
    }
    return NULL;
}
