#include "node/cli/files/file_install.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "node/cli/files/archive_format.h"
#include "node/cli/files/request_order.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/output/print.h"
#include "node/os/file.h"
#include "proto/base/name_validation.h"
#include "proto/base/text.h"

// These attributes vouch for the old contents.
#define NOT_INHERITED                                                                                        \
    "security.capability,security.ima,security.evm," REQUEST_ORDER_ATTRIBUTE "," REQUEST_ORDER_ROOT_ATTRIBUTE

enum { BLOCK_BYTES = 64 * 1024, FLUSH_BYTES = 8 * 1024 * 1024 };

static uint8_t block[BLOCK_BYTES]; // of the old file; one thread installs at a time

// --- permissions ---

bool install_has_owner(const struct install_options *options, const struct stat *status)
{
    return (!options->has_user || status->st_uid == options->user) &&
           (!options->has_group || status->st_gid == options->group);
}

static int set_owner(const struct install_options *options, int fd)
{
    if (!options->has_user && !options->has_group)
        return 0;
    const uid_t user = options->has_user ? options->user : (uid_t)-1;
    const gid_t group = options->has_group ? options->group : (gid_t)-1;
    return fchownat(fd, "", user, group, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW) == 0 ? 0 : -errno;
}

int install_set_folder_owner(const struct install_options *options, int fd)
{
    if ((options->has_user || options->has_group) && !safe_path_is_empty_folder(fd))
        return -ENOTEMPTY;
    return set_owner(options, fd);
}

int install_set_link_owner(const struct install_options *options, int folder, const char *name)
{
    struct stat link;
    if (!options->has_user && !options->has_group)
        return 0;
    CLEANUP(file_close_fd) int fd = openat(folder, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &link) != 0)
        return -errno;
    return S_ISLNK(link.st_mode) && link.st_nlink == 1 ? set_owner(options, fd) : -EAGAIN;
}

static mode_t choose_mode(const struct file_install *file, mode_t kept)
{
    if (file->options->mode_rule == INSTALL_MODE_KEPT)
        return kept;
    return file->options->mode_rule == INSTALL_MODE_SOURCE ? file->source_mode : file->options->mode;
}

// Copies either the ACLs or the other attributes. The path in /proc also serves for an unreadable file.
static int inherit_attributes(const struct file_install *file, bool is_acl)
{
    const struct print_text old = print_format("/proc/self/fd/%d", file->old_fd);
    AUTO_FREE char *names = base_resize(NULL, XATTR_LIST_MAX, 1);
    const ssize_t names_size = listxattr(old.text, names, XATTR_LIST_MAX);
    if (names_size < 0)
        return errno == ENOTSUP ? 0 : -errno;
    for (const char *name = names; name < names + names_size; name += strlen(name) + 1) {
        if (text_starts_with(name, "system.") != is_acl || name_is_listed(name, NOT_INHERITED))
            continue;
        const ssize_t size = getxattr(old.text, name, block, sizeof block);
        if ((size >= 0 && fsetxattr(file->new_fd, name, block, (size_t)size, 0) == 0) || errno == ENOTSUP)
            continue;
        if (is_acl || (errno != EPERM && errno != EACCES))
            return -errno;
        print_notice("%s loses its attribute %s: %s", file->path, name, strerror(errno));
    }
    return 0;
}

static bool is_confidential(const struct file_install *file)
{
    return !(choose_mode(file, file->source_mode) & S_IROTH);
}

// Returns true if `user` is not trusted with the new file, because that will be another user's.
static bool is_stranger(const struct file_install *file, uid_t user)
{
    const uid_t owner = file->options->has_user ? file->options->user
                        : file->old_fd >= 0     ? file->old.st_uid
                                                : 0;
    return user != 0 && user != geteuid() && user != owner;
}

// The old file's owner has chosen its mode and ACL.
static bool trusts_old(const struct file_install *file)
{
    return file->old_fd >= 0 && !is_stranger(file, file->old.st_uid);
}

// Returns true if a guarded file has got its group from its folder, and is root's or had another group. Other
// users share their files with a team in that way.
static bool has_foreign_group(const struct file_install *file, const struct stat *created)
{
    return file->is_guarded && !file->options->has_group && created->st_gid != getegid() &&
           (geteuid() == 0 || (file->old_fd >= 0 && file->old.st_gid != created->st_gid));
}

static int set_permissions(const struct file_install *file)
{
    const int fd = file->new_fd;
    const bool inherits = trusts_old(file) && !file->is_guarded && !safe_path_is_drop_folder(file->folder);
    struct stat created; // with the umask, or the folder's default ACL
    if (fstat(fd, &created) != 0)
        return -errno;
    mode_t mode = inherits ? file->old.st_mode & 0777 : file->source_mode & created.st_mode;
    if (file->is_hidden && !inherits) // a file that may have been moved in can only narrow the mode
        mode = file->source_mode & (file->old_fd < 0 ? 0755 : file->old.st_mode | S_IRWXU) & 0755;
    if (inherits && fchown(fd, file->old.st_uid, file->old.st_gid) != 0 &&
        fchown(fd, (uid_t)-1, file->old.st_gid) != 0 && !file->options->has_group)
        mode &= ~(mode_t)S_IRWXG | mode << 3; // the new group gains no rights
    const bool regroups = has_foreign_group(file, &created);
    if (regroups && fchown(fd, (uid_t)-1, getegid()) != 0)
        return -errno;
    RETURN_IF_ERROR(set_owner(file->options, fd));
    if (inherits || file->is_guarded)
        (void)fremovexattr(fd, "system.posix_acl_access"); // the folder's default
    if (file->is_guarded && file->old_fd >= 0 &&
        ((file->old.st_mode & 0777 & ~mode && file->options->mode_rule == INSTALL_MODE_KEPT) ||
         (file->old.st_uid != created.st_uid && !file->options->has_user) ||
         (file->old.st_gid != (regroups ? getegid() : created.st_gid) && !file->options->has_group)))
        print_notice("%s does not get the old file's mode and owner, because other users can move files "
                     "there; choose them with --mode and --owner",
                     file->path);
    else if (regroups && choose_mode(file, mode) & S_IRGRP)
        print_notice("%s does not get its folder's group, because it is private; choose one with --owner",
                     file->path);
    if (inherits) {
        RETURN_IF_ERROR(inherit_attributes(file, false)); // first, as an ACL may forbid writing
        RETURN_IF_ERROR(inherit_attributes(file, true));
    }
    if (fchmod(fd, choose_mode(file, mode)) == 0)
        return 0;
    return errno == EPERM && file->options->mode_rule == INSTALL_MODE_KEPT ? 0 : -errno; // FAT has no modes
}

// --- contents ---

// Fills `block` with the start of [from, to). Returns its size, or 0 if the file has ended or is unreadable.
static size_t read_old(const struct file_install *file, uint64_t from, uint64_t to)
{
    const ssize_t size = pread(file->old_fd, block, (size_t)MIN_OF(to - from, sizeof block), (off_t)from);
    return size < 0 ? 0 : (size_t)size;
}

// Starts the write-back of a large file, so that the disk works while the rest arrives.
static int write_new(struct file_install *file, struct bytes data, uint64_t offset)
{
    if (offset - file->flushed_offset >= FLUSH_BYTES) {
        (void)sync_file_range(file->new_fd, (off_t)file->flushed_offset,
                              (off_t)(offset - file->flushed_offset), SYNC_FILE_RANGE_WRITE);
        file->flushed_offset = offset;
    }
    file->batch->size_bytes += data.size;
    return file_write_at(file->new_fd, data.data, data.size, offset);
}

static int copy_equal_part(struct file_install *file)
{
    struct stat now;
    for (uint64_t at = 0; at < file->offset;) {
        if (file->has_holes && (at = archive_skip_zeros(file->old_fd, at, file->offset)) == file->offset)
            break;
        const size_t size = read_old(file, at, file->offset);
        RETURN_IF_ERROR(size ? write_new(file, bytes_of(block, size), at) : -EAGAIN);
        at += size;
    }
    if (fstat(file->old_fd, &now) != 0 || now.st_ino != file->old.st_ino || now.st_uid != file->old.st_uid)
        return -EAGAIN;
    const bool is_modified =
        now.st_mtim.tv_sec != file->old.st_mtim.tv_sec || now.st_mtim.tv_nsec != file->old.st_mtim.tv_nsec;
    return file->offset && is_modified ? -EAGAIN : 0;
}

static int settle(struct file_install *file, enum copy_change change)
{
    copy_changes_add(file->batch->changes, change, file->path);
    file->state = INSTALL_SETTLED;
    return 0;
}

static int start_writing(struct file_install *file, enum copy_change change)
{
    const char *temporary;
    if (file->old.st_mode && file->batch->must_be_new)
        return -EEXIST;
    if (file->options->is_dry) {
        RETURN_IF_ERROR(safe_path_check_writable(file->folder));
        return settle(file, change);
    }
    RETURN_IF_ERROR(rename_batch_add(file->batch, file->folder, file->path, change, &temporary));
    file->state = INSTALL_WRITING;
    file->is_guarded =
        is_confidential(file) && (is_stranger(file, file->renamer) || safe_path_is_drop_folder(file->folder));
    file->is_hidden =
        file->old_fd >= 0 || file->is_guarded || (is_confidential(file) && file->options->has_group);
    const mode_t mode = file->is_hidden ? 0 : choose_mode(file, file->source_mode);
    file->new_fd = openat(file->folder, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode | 0600);
    if (file->new_fd < 0)
        return -errno;
    if (file->is_download)
        RETURN_IF_ERROR(safe_path_mark_download(file->new_fd));
    if (file->batch->keeps_order)
        (void)request_order_mark(file->new_fd); // not all file systems have attributes
    return file->old_fd < 0 ? 0 : copy_equal_part(file);
}

int install_open(struct file_install *file)
{
    static const int WAYS[] = {O_RDONLY | O_NOATIME, O_RDONLY, O_PATH}; // each needs fewer rights
    file->state = INSTALL_COMPARING;
    file->old_fd = file->new_fd = -1;
    if (!S_ISREG(file->old.st_mode) ||
        !(file->batch->must_be_new || safe_path_may_inherit(file->folder, &file->old)))
        return start_writing(file, file->old.st_mode ? COPY_UPDATED : COPY_CREATED);
    for (size_t i = 0; i < COUNT_OF(WAYS) && file->old_fd < 0; i++)
        file->old_fd = openat(file->folder, file->name, WAYS[i] | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file->old_fd < 0)
        return -errno;
    return (uint64_t)file->old.st_size == file->size_bytes ? 0 : start_writing(file, COPY_UPDATED);
}

int install_write(struct file_install *file, struct bytes data)
{
    for (size_t at = 0, size; file->state == INSTALL_COMPARING && at < data.size; at += size) {
        size = read_old(file, file->offset + at, file->offset + data.size);
        if (!size || memcmp(block, data.data + at, size) != 0)
            RETURN_IF_ERROR(start_writing(file, COPY_UPDATED));
    }
    if (file->state == INSTALL_WRITING)
        RETURN_IF_ERROR(write_new(file, data, file->offset));
    file->offset += data.size;
    return 0;
}

int install_skip(struct file_install *file, uint64_t size_bytes)
{
    const uint64_t end = file->offset + size_bytes;
    file->has_holes = true;
    if (file->state == INSTALL_COMPARING && archive_skip_zeros(file->old_fd, file->offset, end) != end)
        RETURN_IF_ERROR(start_writing(file, COPY_UPDATED));
    file->offset = end;
    return 0;
}

// Marks an equal file, or an older request would replace it. That of another user stays as it is. Returns
// false if the file has been replaced during the comparison.
static bool mark_old(const struct file_install *file)
{
    struct stat now;
    const mode_t mode = file->old.st_mode & 07777;
    const int error = request_order_mark(file->old_fd);
    if (error == -EACCES && fchmod(file->old_fd, mode | S_IWUSR) == 0) { // read-only
        (void)request_order_mark(file->old_fd);
        if (fchmod(file->old_fd, mode) != 0)
            return false;
    }
    return fstat(file->old_fd, &now) == 0 && now.st_nlink >= file->old.st_nlink;
}

// New permissions need a new file too, because the old one may have other names.
static int finish_equal(struct file_install *file)
{
    const mode_t mode = file->old.st_mode & 07777;
    if (choose_mode(file, mode) != mode || !install_has_owner(file->options, &file->old))
        return start_writing(file, COPY_PERMISSIONS);
    if (!file->batch->keeps_order || file->options->is_dry || request_order_has_later_mark(file->old_fd))
        return settle(file, COPY_UNCHANGED);
    if (!mark_old(file))
        return start_writing(file, COPY_UPDATED);
    if (!rename_batch_will_sync(file->batch, file->old.st_dev))
        RETURN_IF_ERROR(rename_batch_sync(file->batch, file->old_fd));
    return settle(file, COPY_UNCHANGED);
}

int install_finish(struct file_install *file)
{
    if (file->state == INSTALL_COMPARING)
        RETURN_IF_ERROR(finish_equal(file));
    if (file->state != INSTALL_WRITING)
        return 0;
    if (file->has_holes && ftruncate(file->new_fd, (off_t)file->size_bytes) != 0)
        return -errno;
    RETURN_IF_ERROR(set_permissions(file));
    if (file->batch->keeps_order && !safe_path_is_private(file->new_fd))
        (void)request_order_mark(file->new_fd);
    RETURN_IF_ERROR(rename_batch_sync(file->batch, file->new_fd));
    const int copy = fcntl(file->new_fd, F_DUPFD_CLOEXEC, 0);
    if (copy < 0 || close(copy) != 0) // NFS reports a full disk only now
        return -errno;
    file->state = INSTALL_SETTLED;
    return 0;
}

void install_close(struct file_install *file)
{
    if (file->state == INSTALL_CLOSED)
        return;
    file_close_fd(&file->old_fd);
    file_close_fd(&file->new_fd);
    if (file->state == INSTALL_WRITING)
        rename_batch_drop(file->batch);
    file->state = INSTALL_CLOSED;
}
