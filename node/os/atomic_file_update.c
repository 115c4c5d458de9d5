#include "node/os/atomic_file_update.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"

// Returns the length of `path` up to and including its last slash.
static int parent_size(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? (int)(slash - path) + 1 : 0;
}

int file_update_begin(struct file_update *update)
{
    struct buffer name = {0};
    unsigned long long random;
    if (update->is_sole_writer) {
        buffer_add_format(&name, "%s.new", update->path);
    } else {
        clock_entropy(&random, sizeof random);
        buffer_add_format(&name, "%.*s.katydid-%016llx", parent_size(update->path), update->path, random);
    }
    buffer_add_u8(&name, 0);
    update->temporary = (char *)name.data;
    // Remove a temporary file left by a crash, or a symlink planted by an attacker
    unlinkat(update->directory, update->temporary, 0);
    update->fd = openat(update->directory, update->temporary,
                        O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    return update->fd < 0 ? -errno : 0;
}

static int sync_directory(struct file_update *update)
{
    if (update->directory != AT_FDCWD && fsync(update->directory) == 0)
        return 0;
    if (update->directory != AT_FDCWD && errno != EBADF) // EBADF: opened with O_PATH
        return -errno;
    // Reuse the buffer of the temporary name, which is no longer needed, for the directory's path
    strcpy(update->temporary + parent_size(update->path), ".");
    int parent = openat(update->directory, update->temporary, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0) // the directory may be writable but not readable, so sync the whole file system instead
        return syncfs(update->fd) == 0 ? 0 : -errno;
    int error = fsync(parent) == 0 ? 0 : -errno;
    close(parent);
    return error;
}

static int put_in_place(const struct file_update *update)
{
    if (update->must_be_new)
        return linkat(update->directory, update->temporary, update->directory, update->path, 0);
    return renameat(update->directory, update->temporary, update->directory, update->path);
}

int file_update_finish(struct file_update *update, int error)
{
    if (!error && (fsync(update->fd) != 0 || put_in_place(update) != 0))
        error = -errno;
    update->is_in_place = !error;
    if (error || update->must_be_new)
        unlinkat(update->directory, update->temporary, 0);
    if (!error)
        error = sync_directory(update);
    free(update->temporary);
    update->temporary = NULL;
    return error;
}

int file_update_write(struct file_update *update, struct bytes content, mode_t mode, uid_t user, gid_t group)
{
    int error = file_update_begin(update);
    if (!error)
        error = file_write(update->fd, content);
    if (!error && ((mode != 0600 && fchmod(update->fd, mode) != 0) || // the sandbox forbids fchmod
                   (user != (uid_t)-1 && fchown(update->fd, user, group) != 0)))
        error = -errno;
    error = file_update_finish(update, error);
    if (update->fd >= 0)
        close(update->fd);
    return error;
}

int file_update_copy(struct file_update *update, int source, mode_t mode, uid_t user, gid_t group)
{
    int error = file_update_begin(update);
    for (ssize_t size = 1; !error && size; error = size < 0 ? -errno : 0)
        size = sendfile(update->fd, source, NULL, 1 << 30);
    if (!error && (fchmod(update->fd, mode) != 0 || fchown(update->fd, user, group) != 0))
        error = -errno;
    error = file_update_finish(update, error);
    file_close_fd(&update->fd);
    return error;
}
