#include "node/os/path_owner.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <limits.h>
#include <linux/openat2.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "node/os/file.h"
#include "proto/base/text.h"

enum {
    LINK_COUNT_MAX = 40, // as in Linux
    NO_GROUP = 65534,    // for a user without a passwd entry
};

struct walk {
    char done[PATH_MAX]; // the components that were examined; only the last can be a link
    char rest[PATH_MAX];
    struct stat status; // of `done`
    uid_t user;         // is trusted besides root
    bool checks_modes;  // also stops on the way at a folder in which others can rename entries
    bool is_descriptor; // the path is a link to an open file, whose target need not be a path
};

bool path_owner_is_open(const struct stat *folder)
{
    if (folder->st_mode & S_ISVTX || !(folder->st_mode & (S_IWGRP | S_IWOTH)))
        return false;
    const struct passwd *owner = getpwuid(folder->st_uid);
    const struct group *group = getgrgid(folder->st_gid);
    return folder->st_mode & S_IWOTH || !owner || owner->pw_gid != folder->st_gid ||
           (group && (group->gr_mem[0] || strcmp(group->gr_name, owner->pw_name) != 0));
}

// Returns true if somebody else than root and the walk's user controls the last component.
static bool is_stopped(const struct walk *walk)
{
    const struct stat *status = &walk->status;
    return (status->st_uid != 0 && status->st_uid != walk->user) ||
           (walk->checks_modes && walk->rest[strspn(walk->rest, "/")] && S_ISDIR(status->st_mode) &&
            path_owner_is_open(status));
}

// Resolves the symbolic link that ends the path walked so far (`walk->done`). Returns 0 or -errno.
static int follow_link(struct walk *walk)
{
    char target[PATH_MAX];
    const ssize_t size = readlink(walk->done, target, sizeof target);
    if (size < 0)
        return -errno;
    walk->is_descriptor |= text_starts_with(walk->done, "/proc/") && !walk->rest[0];
    if ((size_t)size + strlen(walk->rest) >= sizeof walk->rest)
        return -ENAMETOOLONG;
    memmove(walk->rest + size, walk->rest, strlen(walk->rest) + 1);
    memcpy(walk->rest, target, (size_t)size);
    *(walk->rest[0] == '/' ? walk->done : strrchr(walk->done, '/')) = '\0';
    return 0;
}

// Moves the next component from `rest` to `done`. Returns 0 or -errno.
static int step(struct walk *walk)
{
    const char *name = walk->rest + strspn(walk->rest, "/");
    const size_t size = strcspn(name, "/"), used = strlen(walk->done);
    if (used + size + 2 > sizeof walk->done)
        return -ENAMETOOLONG;
    walk->done[used] = '/';
    memcpy(walk->done + used + 1, name, size);
    walk->done[used + 1 + size] = '\0';
    memmove(walk->rest, name + size, strlen(name + size) + 1);
    if (lstat(walk->done, &walk->status) != 0)
        return -errno;
    // With an ACL, the group's bits are the most that any further user may do.
    if (S_ISDIR(walk->status.st_mode) && walk->status.st_mode & S_IWGRP &&
        lgetxattr(walk->done, "system.posix_acl_access", NULL, 0) > 0)
        walk->status.st_mode |= S_IWOTH;
    return 0;
}

// Resolves `path` up to the first component that another user controls, or to its end. Nobody else can change
// what it has passed. Returns 0 or -errno.
static int walk_path(const char *path, struct walk *walk)
{
    if (strlen(path) >= sizeof walk->rest)
        return -ENAMETOOLONG;
    memcpy(walk->rest, path, strlen(path));
    walk->done[0] = path[0] == '/' ? '\0' : '.';
    int r = walk->done[0] && lstat(".", &walk->status) != 0 ? -errno : 0;
    for (int links = 0; r == 0 && !is_stopped(walk) && walk->rest[0];) {
        r = step(walk);
        if (r == 0 && !is_stopped(walk) && S_ISLNK(walk->status.st_mode))
            r = ++links > LINK_COUNT_MAX ? -ELOOP : follow_link(walk);
    }
    return r == -ENOENT && walk->is_descriptor ? 0 : r; // as in `<(command)`
}

uid_t path_owner_find_other(const char *path)
{
    struct walk walk = {.user = geteuid()};
    if (walk_path(path, &walk) != 0)
        return PATH_OWNER_UNKNOWN;
    return is_stopped(&walk) ? walk.status.st_uid : 0;
}

enum path_owner_verdict path_owner_judge_folder(const char *folder, uid_t user)
{
    struct walk walk = {.user = user, .checks_modes = true};
    char here[PATH_MAX] = "", whole[2 * PATH_MAX];
    if (folder[0] != '/' && !getcwd(here, sizeof here))
        return PATH_OWNER_MISSING;
    snprintf(whole, sizeof whole, "%s/%s", here, folder);
    if (walk_path(whole, &walk) != 0)
        return PATH_OWNER_MISSING;
    return is_stopped(&walk) ? PATH_OWNER_EXPOSED : PATH_OWNER_SAFE;
}

bool path_owner_has_safe_parents(const char *path)
{
    AUTO_FREE char *copy = base_copy_text(path);
    return path_owner_judge_folder(dirname(copy), geteuid()) == PATH_OWNER_SAFE;
}

int path_owner_become(uid_t user)
{
    const struct passwd *entry = getpwuid(user);
    const gid_t group = entry ? entry->pw_gid : NO_GROUP;
    const int r = entry ? initgroups(entry->pw_name, group) : setgroups(0, NULL);
    return r == 0 && setegid(group) == 0 && seteuid(user) == 0 ? 0 : -errno;
}

void path_owner_restore(void)
{
    if (seteuid(0) != 0 || setegid(getgid()) != 0)
        abort(); // cannot fail, because the saved user id is still root's
}

// Reads the file if it belongs to `owner`.
static int load_owned(const char *path, uid_t owner, size_t size_max, struct buffer *ret_content)
{
    struct stat status;
    const int more_flags = geteuid() == 0 ? O_NOFOLLOW : 0; // root must not even open a device
    CLEANUP(file_close_fd) int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC | more_flags);
    if (fd < 0)
        return -errno;
    return fstat(fd, &status) == 0 && status.st_uid == owner ? file_read(fd, size_max, ret_content) : -EACCES;
}

// For a caller that cannot act as `other`: reads that user's file, or one to which no link has led.
static int load_unprivileged(const char *path, uid_t other, size_t size_max, struct buffer *ret_content)
{
    const struct open_how how = {.flags = O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK,
                                 .resolve = RESOLVE_NO_SYMLINKS};
    struct stat status;
    CLEANUP(file_close_fd) int fd = (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
    return fd >= 0 && fstat(fd, &status) == 0 && status.st_nlink == 1
               ? file_read(fd, size_max, ret_content)
               : load_owned(path, other, size_max, ret_content);
}

// While root acts as another user, the links in /proc/self still lead to root's working directory and files.
// Linux before 5.6 cannot refuse them.
static int load(const char *path, size_t size_max, struct buffer *ret_content)
{
    const struct open_how how = {.flags = O_RDONLY | O_CLOEXEC | O_NOCTTY, .resolve = RESOLVE_NO_MAGICLINKS};
    if (getuid() != 0 || geteuid() == 0)
        return file_load(path, size_max, ret_content);
    CLEANUP(file_close_fd) int fd = (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
    if (fd < 0)
        return errno == ENOSYS || errno == EPERM ? file_load(path, size_max, ret_content) : -errno;
    return file_read(fd, size_max, ret_content);
}

int path_owner_load(const char *path, size_t size_max, struct buffer *ret_content)
{
    struct walk walk = {.user = geteuid()};
    int r = walk_path(path, &walk);
    if (r != 0 || !is_stopped(&walk))
        return r ? r : load(path, size_max, ret_content);
    char resolved[2 * PATH_MAX]; // without the caller's own links, such as /dev/stdin
    snprintf(resolved, sizeof resolved, "%s%s", walk.done, walk.rest);
    // The user may be unable to enter the folder of its own file, such as cron's spool.
    if (S_ISREG(walk.status.st_mode) && !walk.rest[0])
        return load_owned(resolved, walk.status.st_uid, size_max, ret_content);
    if (geteuid() != 0)
        return load_unprivileged(resolved, walk.status.st_uid, size_max, ret_content);
    r = path_owner_become(walk.status.st_uid);
    if (r == 0)
        r = load(resolved, size_max, ret_content);
    path_owner_restore();
    return r;
}

const char *path_owner_explain(const char *path, int error)
{
    const uid_t other = path_owner_find_other(path);
    return error == -EACCES && other && other != PATH_OWNER_UNKNOWN
               ? "another user controls this path, and one of you may not read it; check where it leads"
               : strerror(-error);
}
