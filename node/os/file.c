#include "node/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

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

void file_close_from(int first)
{
    if (syscall(SYS_close_range, (unsigned)first, ~0u, 0u) != 0)
        for (long fd = sysconf(_SC_OPEN_MAX); fd-- > first;)
            close((int)fd);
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
