#include "node/cli/files/safe_path.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "node/cli/keys/sudo_caller.h"
#include "node/cli/output/print.h"
#include "node/os/file.h"
#include "node/os/path_owner.h"
#include "proto/base/text.h"

enum {
    LINK_COUNT_MAX = 40,          // as in Linux
    SENT_LINK_TIME_S = 946684802, // 2000-01-01T00:00:02Z; a link can have no user attributes
};

static const char NOT_PUBLIC[] = "another user may have moved the link that leads here; name its target";

static bool is_trusted(uid_t user)
{
    return user == 0 || user == geteuid();
}

// Like fstat(), but whatever an ACL may let further users write to appears as writable by everyone.
static bool read_status(int fd, struct stat *status)
{
    if (fstat(fd, status) != 0)
        return false;
    if (status->st_mode & S_IWGRP && !S_ISLNK(status->st_mode) &&
        getxattr(print_format("/proc/self/fd/%d", fd).text, "system.posix_acl_access", NULL, 0) > 0)
        status->st_mode |= S_IWOTH;
    return true;
}

// Returns true if another user can add entries to the folder. This user's own group counts as private.
static bool is_shared(const struct stat *folder)
{
    return !is_trusted(folder->st_uid) || folder->st_mode & S_IWOTH ||
           (folder->st_mode & S_IWGRP && folder->st_gid != 0 && folder->st_gid != getegid());
}

// Returns true if another user can have given `entry` its name in `folder`. The sticky bit protects a private
// folder, because moving that from elsewhere needs the permission to write to it.
static bool is_movable(const struct stat *folder, const struct stat *entry)
{
    const bool is_sticky = folder->st_mode & S_ISVTX && is_trusted(folder->st_uid);
    return is_shared(folder) && !(is_sticky && S_ISDIR(entry->st_mode) && !is_shared(entry));
}

bool safe_path_is_planted(int folder, const struct stat *entry)
{
    struct stat parent;
    const bool is_hard_link = !S_ISDIR(entry->st_mode) && entry->st_nlink > 1;
    if (!is_hard_link && is_trusted(entry->st_uid))
        return false;
    if (fstat(folder, &parent) != 0)
        return true;
    return parent.st_mode & (S_ISVTX | S_IWOTH) && (is_hard_link || entry->st_uid != parent.st_uid);
}

bool safe_path_is_planted_at(int folder, int fd, const struct stat *entry)
{
    if (safe_path_is_planted(folder, entry))
        return true;
    if (!S_ISDIR(entry->st_mode) || entry->st_mode & S_ISVTX || !(entry->st_mode & (S_IWGRP | S_IWOTH)) ||
        !safe_path_is_drop_folder(folder))
        return false;
    return !safe_path_is_private(fd);
}

bool safe_path_is_drop_folder(int folder)
{
    struct stat status;
    return fstat(folder, &status) != 0 || (status.st_mode & S_ISVTX && status.st_mode & (S_IWGRP | S_IWOTH));
}

bool safe_path_is_private(int fd)
{
    struct stat file;
    return read_status(fd, &file) && !is_shared(&file);
}

bool safe_path_may_inherit(int folder, const struct stat *file)
{
    struct stat parent;
    return is_trusted(file->st_uid) ||
           (fstat(folder, &parent) == 0 && (file->st_uid == parent.st_uid || !(parent.st_mode & S_IWGRP)));
}

static bool is_top(const struct stat *folder)
{
    struct stat top;
    return stat("/", &top) == 0 && top.st_dev == folder->st_dev && top.st_ino == folder->st_ino;
}

static uid_t add_renamer(uid_t renamer, const struct stat *folder)
{
    if (path_owner_is_open(folder))
        return SAFE_PATH_MANY_USERS;
    if (geteuid() != 0 || folder->st_uid == 0)
        return renamer;
    return !renamer || renamer == folder->st_uid ? folder->st_uid : SAFE_PATH_MANY_USERS;
}

uid_t safe_path_add_renamer(uid_t renamer, int folder)
{
    struct stat status;
    return read_status(folder, &status) ? add_renamer(renamer, &status) : renamer;
}

bool safe_path_is_empty_folder(int folder)
{
    DIR *listing = opendir(print_format("/proc/self/fd/%d", folder).text);
    if (!listing)
        return false;
    size_t count = 0; // with . and ..
    while (count < 3 && readdir(listing))
        count++;
    closedir(listing);
    return count < 3;
}

static uid_t add_renamers_above(uid_t renamer, int folder)
{
    CLEANUP(file_close_fd) int fd = openat(folder, ".", O_PATH | O_CLOEXEC);
    for (struct stat status; fd >= 0 && read_status(fd, &status) && !is_top(&status);) {
        renamer = add_renamer(renamer, &status);
        const int parent = openat(fd, "..", O_PATH | O_CLOEXEC);
        file_close_fd(&fd);
        fd = parent;
    }
    return renamer;
}

int safe_path_check_writable(int folder)
{
    return folder < 0 || faccessat(folder, ".", W_OK | X_OK, 0) == 0 ? 0 : -errno;
}

int safe_path_distrust_link(int folder, const char *name)
{
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = SENT_LINK_TIME_S}};
    return utimensat(folder, name, times, AT_SYMLINK_NOFOLLOW) == 0 ? 0 : -errno;
}

static bool fail(struct safe_path *path, int error)
{
    snprintf(path->error, sizeof path->error, "%s", strerror(error));
    errno = error;
    return false;
}

static bool refuse(struct safe_path *path, const char *cause)
{
    snprintf(path->error, sizeof path->error, "`%s`: %.120s", path->name, cause);
    errno = EPERM;
    return false;
}

static bool enter(struct safe_path *path, int parent, const char *name)
{
    const int folder = openat(parent, name, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0)
        return fail(path, errno);
    safe_path_close(path);
    path->folder = folder;
    strcpy(path->name, ".");
    return true;
}

static bool make_folder(struct safe_path *path, bool is_private)
{
    path->is_new = !file_exists(path->folder, path->name);
    if (!path->is_new)
        return true;
    if (path->creates == SAFE_PATH_NEVER)
        return safe_path_check_writable(path->folder) == 0 || fail(path, errno);
    path->is_new = mkdirat(path->folder, path->name, is_private ? 0700 : 0777) == 0;
    if (!path->is_new && errno != EEXIST)
        return fail(path, errno);
    if (path->creates == SAFE_PATH_UNSYNCED)
        return true;
    CLEANUP(file_close_fd) int parent = openat(path->folder, ".", O_RDONLY | O_CLOEXEC);
    return parent < 0 || fsync(parent) == 0 || fail(path, errno);
}

static bool walk(struct safe_path *path, const char *text, bool is_link);

static bool follow(struct safe_path *path, int link, const struct stat *status)
{
    AUTO_FREE char *target = base_alloc(PATH_MAX, 1);
    struct stat parent;
    struct statfs disk;
    if (++path->link_count > LINK_COUNT_MAX)
        return fail(path, ELOOP);
    if (fstat(path->folder, &parent) != 0 || fstatfs(link, &disk) != 0 ||
        readlinkat(link, "", target, PATH_MAX - 1) < 0)
        return fail(path, errno);
    const bool may_doubt =
        path->use <= SAFE_PATH_READ && path->is_for_user && disk.f_type != PROC_SUPER_MAGIC;
    if (!is_trusted(status->st_uid) || (path->is_exposed && !may_doubt))
        return refuse(path, "another user controls this link; name its target, or act as that user");
    path->must_be_public |= path->is_exposed && !(disk.f_flags & ST_RDONLY);
    if (disk.f_type == PROC_SUPER_MAGIC) // /proc/PID/root only reads "/"
        return enter(path, path->folder, path->name) || walk(path, target, true);
    // The links in / are the system's, like /lib and, on some, /home.
    if (path->use == SAFE_PATH_DOWNLOAD && *target != '/' && status->st_uid == geteuid() && !is_top(&parent))
        return refuse(path, "an earlier download may have made this link; name its target, or remove it");
    if (status->st_mtime == SENT_LINK_TIME_S)
        return refuse(path, "this link came with sent files; name its target, or remove it");
    return walk(path, target, true);
}

// Like read_status(), but what belongs to the caller of sudo appears as root's.
static bool inspect(const struct safe_path *path, int fd, struct stat *status)
{
    const struct sudo_caller *caller = path->is_for_user ? sudo_find_caller() : NULL;
    if (!read_status(fd, status))
        return false;
    if (caller && status->st_uid == caller->user)
        status->st_uid = 0;
    if (caller && status->st_gid == caller->group)
        status->st_gid = 0;
    return true;
}

// Enters `name` if it is or leads to a folder.
static bool step(struct safe_path *path, bool follows)
{
    CLEANUP(file_close_fd) int fd = openat(path->folder, path->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat status, parent;
    if (fd < 0 || !inspect(path, fd, &status) || !inspect(path, path->folder, &parent))
        return errno == ENOENT || fail(path, errno);
    if (path->must_be_public && !(parent.st_mode & S_IXOTH))
        return refuse(path, NOT_PUBLIC);
    path->is_exposed |= is_movable(&parent, &status);
    if (path->use >= SAFE_PATH_WRITE)
        path->renamer = add_renamer(path->renamer, &parent);
    if (S_ISLNK(status.st_mode))
        return !follows || follow(path, fd, &status);
    if (path->use >= SAFE_PATH_WRITE && safe_path_is_planted_at(path->folder, fd, &status))
        return refuse(path, SAFE_PATH_PLANTED);
    if (path->is_searched && parent.st_mode & S_ISVTX && safe_path_is_planted(path->folder, &status))
        return refuse(path, SAFE_PATH_PLANTED);
    return !S_ISDIR(status.st_mode) || enter(path, fd, ".");
}

// Refuses the folder that was just entered if another user may have put it there, and may enter it.
static bool check_private(struct safe_path *path, const char *name)
{
    struct stat status;
    if (!inspect(path, path->folder, &status))
        return fail(path, errno);
    if (!path->is_exposed || (is_trusted(status.st_uid) && !(status.st_mode & (S_IRWXG | S_IRWXO))))
        return true;
    snprintf(path->name, sizeof path->name, "%.*s", (int)strcspn(name, "/"), name);
    return refuse(path, "other users can enter this, and may have put it here; name a folder");
}

// `is_link` says that `text` is the target of a link, and not the caller's path.
static bool walk(struct safe_path *path, const char *text, bool is_link)
{
    const char *slash = strrchr(text, '/');
    const bool creates = !is_link && path->use >= SAFE_PATH_WRITE && slash && !slash[1];
    if (!enter(path, is_link ? path->folder : AT_FDCWD, *text == '/' ? "/" : "."))
        return false;
    if (path->use >= SAFE_PATH_WRITE)
        path->renamer = add_renamers_above(path->renamer, path->folder);
    for (const char *first = text; *(text += strspn(text, "/"));) {
        const size_t size = strcspn(text, "/");
        const bool is_private = creates && path->begins_private && text == first;
        if (snprintf(path->name, sizeof path->name, "%.*s", (int)size, text) > NAME_MAX)
            return fail(path, ENAMETOOLONG);
        text += size;
        // Callers take a path that does not exist yet for a new folder. Such a path ends with a slash.
        if (creates && strstr(text, "/../") && !file_exists(path->folder, path->name))
            return refuse(path, "`..` follows this folder, which does not exist; name the folder directly");
        if (creates && !make_folder(path, is_private))
            return false;
        if (!step(path, *text || is_link || path->use != SAFE_PATH_INSPECT))
            return false;
        if (*text && strcmp(path->name, ".") != 0)
            return fail(path, file_exists(path->folder, path->name) ? ENOTDIR : ENOENT);
        if (is_private && !check_private(path, first))
            return false;
        if (creates && path->is_new && path->on_created &&
            (errno = -path->on_created(path->context, path->folder)))
            return fail(path, errno);
    }
    return true;
}

// A folder never passes, because it may hold private files.
static bool check_public(struct safe_path *path)
{
    struct stat file;
    if (fstatat(path->folder, path->name, &file, AT_SYMLINK_NOFOLLOW) != 0)
        return fail(path, errno);
    return (S_ISREG(file.st_mode) && file.st_mode & S_IROTH) || refuse(path, NOT_PUBLIC);
}

bool safe_path_open(struct safe_path *path, const char *text)
{
    path->folder = -1;
    return *text ? walk(path, text, false) && (!path->must_be_public || check_public(path))
                 : fail(path, ENOENT);
}

int safe_path_open_folder(int parent, const char *name)
{
    const int flags = O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, fd = openat(parent, name, O_RDONLY | flags);
    return fd < 0 && errno == EACCES ? openat(parent, name, O_PATH | flags) : fd;
}

int safe_path_open_file(const char *text)
{
    return safe_path_open_file_with(text, 0);
}

int safe_path_open_file_with(const char *text, int more_flags)
{
    CLEANUP(safe_path_close)
    struct safe_path path = {.use = SAFE_PATH_READ, .is_for_user = true, .folder = -1};
    const int flags = O_RDONLY | O_CLOEXEC | O_NOCTTY | more_flags;
    if (strcmp(text, "/dev/stdin") == 0 || text_starts_with(text, "/dev/fd/") ||
        text_starts_with(text, "/proc/self/fd/"))
        return open(text, flags);
    if (safe_path_open(&path, text))
        return openat(path.folder, path.name, flags | O_NOFOLLOW);
    const int error = errno;
    if (error == EPERM)
        print_notice("%s", path.error);
    errno = error;
    return -1;
}

#define DOWNLOAD_ATTRIBUTE "user.katydid.downloaded"

int safe_path_mark_download(int fd)
{
    struct stat created;
    if (fstat(fd, &created) != 0)
        return -errno;
    const bool is_read_only =
        !(created.st_mode & S_IWUSR); // by the umask; an attribute needs that permission
    if (is_read_only && fchmod(fd, created.st_mode | S_IWUSR) != 0)
        return errno == EPERM ? 0 : -errno; // FAT has neither modes nor attributes
    if (fsetxattr(fd, DOWNLOAD_ATTRIBUTE, "", 0, 0) != 0 && errno != ENOTSUP)
        return -errno;
    return is_read_only && fchmod(fd, created.st_mode) != 0 ? -errno : 0;
}

bool safe_path_is_download(int fd)
{
    return fgetxattr(fd, DOWNLOAD_ATTRIBUTE, NULL, 0) >= 0;
}

const char *safe_path_refuse_download(const char *path)
{
    return getxattr(path, DOWNLOAD_ATTRIBUTE, NULL, 0) < 0
               ? NULL
               : "a download from a node has put this among your files; move it away, or check it and "
                 "replace it with a copy, which has no such mark";
}

int safe_path_check_found(const char *folder, const char *path, const char *remedy)
{
    CLEANUP(safe_path_close)
    struct safe_path found = {.use = SAFE_PATH_READ, .is_for_user = true, .is_searched = true, .folder = -1};
    struct stat file;
    // From the top, since the working directory may be planted too. A user need not be able to enter those
    // above it.
    AUTO_FREE char *here = *folder == '/' ? NULL : getcwd(NULL, 0);
    if ((here && !walk(&found, here, false) && errno == EPERM) || !walk(&found, folder, false))
        return print_failure("%s: %s", folder, found.error);
    if (strcmp(found.name, ".") != 0)
        return print_failure("%s: %s", folder,
                             strerror(file_exists(found.folder, found.name) ? ENOTDIR : ENOENT));
    if (safe_path_is_drop_folder(found.folder) ||
        (lstat(path, &file) == 0 && safe_path_is_planted(found.folder, &file)))
        return print_failure("%s: another user may have put this into the shared folder; %s", path, remedy);
    const char *refusal = safe_path_refuse_download(path);
    return refusal ? print_failure("%s: %s", path, refusal) : COMMAND_DONE;
}

int safe_path_load(const char *text, size_t size_max, struct buffer *out)
{
    CLEANUP(file_close_fd) int fd = safe_path_open_file(text);
    return fd < 0 ? -errno : file_read(fd, size_max, out);
}

bool safe_path_is_own_folder(const char *text)
{
    CLEANUP(safe_path_close)
    struct safe_path path = {.use = SAFE_PATH_READ, .is_for_user = true, .folder = -1};
    struct stat status;
    struct statfs disk;
    if (!safe_path_open(&path, text) || strcmp(path.name, ".") != 0 || !inspect(&path, path.folder, &status))
        return false;
    return !is_shared(&status) ||
           (is_trusted(status.st_uid) && fstatfs(path.folder, &disk) == 0 && disk.f_flags & ST_RDONLY);
}

bool safe_path_has_own_link(int folder, const char *name)
{
    const struct safe_path path = {.is_for_user = true};
    CLEANUP(file_close_fd) int fd = openat(folder, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat link, parent;
    return inspect(&path, fd, &link) && inspect(&path, folder, &parent) && is_trusted(link.st_uid) &&
           !is_shared(&parent) && link.st_mtime != SENT_LINK_TIME_S;
}

void safe_path_close(struct safe_path *path)
{
    file_close_fd(&path->folder);
}
