#include "node/runner/exec/secret_files.h"

#include <fcntl.h>
#include <glob.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "node/os/file.h"

#define PARENT "/dev/shm"
#define PREFIX PARENT "/katydid-secrets-"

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
    return statfs(PARENT, &system) == 0 && system.f_type == TMPFS_MAGIC && mkdtemp(files->path) &&
           lock_folder(files) && fchmod(files->folder, 0711) == 0;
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

void secret_files_close(struct secret_files *files)
{
    if (!files->folder)
        return;
    for (unsigned i = 0; rmdir(files->path) != 0 && i <= LIMIT_JOB_SECRET_COUNT_MAX; i++) {
        char name[12];
        snprintf(name, sizeof name, "%u", i);
        (void)unlinkat(files->folder, name, 0);
    }
    close(files->folder);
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
