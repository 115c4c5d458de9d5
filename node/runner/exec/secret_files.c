#include "node/runner/exec/secret_files.h"

#include <dirent.h>
#include <endian.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/magic.h>
#include <linux/posix_acl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "node/os/file.h"
#include <errno.h>

#define PARENT "/dev/shm"
#define PREFIX PARENT "/katydid-secrets-"
#define OUTPUT "output"

static bool lock_folder(struct secret_files *files)
{
    struct stat status;
    int folder = open(files->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (folder >= 0 && fstat(folder, &status) == 0 && status.st_uid == geteuid() &&
        flock(folder, LOCK_EX | LOCK_NB) == 0)
        files->folder = folder;
    else
        file_close_fd(&folder);
    return folder >= 0;
}

static bool make_folder(struct secret_files *files)
{
    struct statfs system;
    *files = (struct secret_files){.path = PREFIX "XXXXXX"};
    return statfs(PARENT, &system) == 0 && system.f_type == TMPFS_MAGIC &&
           (system.f_bavail || !system.f_blocks) && mkdtemp(files->path) && lock_folder(files) &&
           fchmod(files->folder, 0711) == 0;
}

bool secret_files_add(struct secret_files *files, struct bytes contents, size_t index, uid_t user,
                      char ret_path[SECRET_FILES_PATH_SIZE])
{
    char name[12];
    if (!files->folder && !make_folder(files))
        return false;
    snprintf(name, sizeof name, "%u", (unsigned)index);
    CLEANUP(file_close_fd)
    int file = openat(files->folder, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0400);
    if (file < 0 || file_write(file, contents) != 0 || fchown(file, user, (gid_t)-1) != 0)
        return false;
    snprintf(ret_path, SECRET_FILES_PATH_SIZE, "%s/%s", files->path, name);
    return true;
}

// Lets `user` read and write the file, by an ACL if the kernel has them: when a user logs out,
// systemd-logind removes all that the user owns in /dev/shm (RemoveIPC=). The owner is then the reserved id
// 65535, because a hard link would let the user plant a file of root in /dev/shm.
static bool share_with(int file, uid_t user)
{
    enum { NO_USER = 65535, VERSION = 2, READ_WRITE = (ACL_READ | ACL_WRITE) << 16 };
    // The kernel's layout: a version, then pairs of tag with permissions, and id
    uint32_t acl[] = {VERSION, ACL_USER_OBJ | READ_WRITE,
                      0,       ACL_USER | READ_WRITE,
                      user,    ACL_GROUP_OBJ,
                      0,       ACL_MASK | READ_WRITE,
                      0,       ACL_OTHER,
                      0};
    for (size_t i = 0; i < COUNT_OF(acl); i++)
        acl[i] = htole32(acl[i]);
    return (fsetxattr(file, "system.posix_acl_access", acl, sizeof acl, 0) == 0 &&
            fchown(file, NO_USER, NO_USER) == 0) ||
           fchown(file, user, (gid_t)-1) == 0;
}

int secret_files_add_output(struct secret_files *files, uid_t user, char ret_path[SECRET_FILES_PATH_SIZE])
{
    // Any user can fill /dev/shm. So the lists must fit now, and the space for the values is reserved.
    struct statfs system;
    if (statfs(PARENT, &system) != 0 ||
        (system.f_blocks && (uint64_t)system.f_bavail * (uint64_t)system.f_bsize <= LIMIT_LISTS_SIZE_MAX))
        return 0;
    if (!files->folder && !make_folder(files))
        return 0;
    int file = openat(files->folder, OUTPUT, O_RDWR | O_APPEND | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0 ||
        (fallocate(file, FALLOC_FL_KEEP_SIZE, 0, LIMIT_VALUES_SIZE_MAX) != 0 && errno == ENOSPC) ||
        (user != geteuid() && !share_with(file, user))) {
        file_close_fd(&file);
        return 0;
    }
    snprintf(ret_path, SECRET_FILES_PATH_SIZE, "%s/" OUTPUT, files->path);
    return file;
}

int secret_files_reopen_output(const struct secret_files *files)
{
    struct stat status;
    if (fstatat(files->folder, OUTPUT, &status, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(status.st_mode))
        return -1;
    return openat(files->folder, OUTPUT, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
}

void secret_files_close(struct secret_files *files)
{
    if (!files->folder)
        return;
    (void)unlinkat(files->folder, OUTPUT, 0); // usually the only file
    DIR *rest = rmdir(files->path) == 0 ? NULL : fdopendir(files->folder);
    if (rest) {
        for (const struct dirent *entry; (entry = readdir(rest));)
            (void)unlinkat(files->folder, entry->d_name, 0);
        (void)rmdir(files->path);
        closedir(rest);
    } else {
        close(files->folder);
    }
    *files = (struct secret_files){0};
}

void secret_files_sweep(void)
{
    glob_t found = {0};
    (void)glob(PREFIX "??????", GLOB_NOSORT, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct secret_files files = {0};
        snprintf(files.path, sizeof files.path, "%s", found.gl_pathv[i]);
        if (lock_folder(&files))
            secret_files_close(&files);
    }
    globfree(&found);
}
