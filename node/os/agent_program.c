#include "node/os/agent_program.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/atomic_file_update.h"
#include "node/os/file.h"
#include "proto/base/text.h"

#define SELF "/proc/self/exe"
// The marker is a link to this. No download makes such a link, so none can pose as a node's directory.
#define MARKER_TARGET "/dev/null"

enum { MARKER_SIZE = 64 };

// Returns true for PREFIX/bin/katydid with a unit in PREFIX/lib. `katydid service install` writes its unit to
// /etc.
static bool is_packaged(void)
{
    char own[PATH_MAX] = "", unit[PATH_MAX + 64];
    char *name = readlink(SELF, own, sizeof own - 1) > 0 ? strrchr(own, '/') : NULL;
    if (!name || text_starts_with(own, "/usr/local/"))
        return false;
    *name = '\0';
    snprintf(unit, sizeof unit, "%s/../lib/systemd/system/katydid.service", own);
    return access(unit, F_OK) == 0;
}

enum features_platform program_platform(void)
{
    if (is_packaged())
        return FEATURES_PACKAGED;
#if defined(__x86_64__)
    return FEATURES_AMD64;
#elif defined(__aarch64__)
    return FEATURES_ARM64;
#elif defined(__ARMEL__) && defined(__ARM_FP) // any calling convention: tools/package builds with softfp
    return FEATURES_ARMHF;
#elif defined(__riscv) && __riscv_xlen == 64
    return FEATURES_RISCV64;
#else
    return FEATURES_OTHER_PLATFORM;
#endif
}

int program_open_folder(const char *directory)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/" PROGRAM_FOLDER, directory);
    return open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

bool program_is_running(int folder, const char *name)
{
    struct stat own, file;
    return fstatat(folder, name, &file, 0) == 0 && stat(SELF, &own) == 0 && own.st_dev == file.st_dev &&
           own.st_ino == file.st_ino;
}

static const char *name_marker(char out[MARKER_SIZE])
{
    struct stat own = {0};
    (void)stat(SELF, &own);
    snprintf(out, MARKER_SIZE, "replaces-%lld-%lld", (long long)own.st_size, (long long)own.st_mtime);
    return out;
}

static bool has_marker(int folder)
{
    char name[MARKER_SIZE], target[sizeof MARKER_TARGET + 1] = "";
    return readlinkat(folder, name_marker(name), target, sizeof target - 1) > 0 &&
           strcmp(target, MARKER_TARGET) == 0;
}

int program_adopt(int folder)
{
    char name[MARKER_SIZE];
    struct file_update copy = {.directory = folder, .path = PROGRAM_CURRENT, .is_sole_writer = true};
    if (program_is_running(folder, PROGRAM_CURRENT))
        return 0;
    CLEANUP(file_close_fd) int own = open(SELF, O_RDONLY | O_CLOEXEC);
    const int error = own < 0 ? -errno : file_update_copy(&copy, own, 0755, (uid_t)-1, (gid_t)-1);
    if (error || has_marker(folder))
        return error;
    (void)unlinkat(folder, name_marker(name), 0);
    return symlinkat(MARKER_TARGET, folder, name) || fsync(folder) ? -errno : 0;
}

int program_commit(int folder)
{
    (void)unlinkat(folder, PROGRAM_FORMER, 0);
    if (linkat(folder, PROGRAM_CURRENT, folder, PROGRAM_FORMER, 0) != 0 ||
        renameat(folder, PROGRAM_TRIAL, folder, PROGRAM_CURRENT) != 0)
        return -errno;
    (void)fsync(folder); // the rename cannot be taken back
    return 0;
}

int program_defer(const char *directory, char **argv)
{
    static const char *const OWN[] = {PROGRAM_CURRENT, PROGRAM_TRIAL, PROGRAM_FORMER};
    CLEANUP(file_close_fd) int folder = program_open_folder(directory);
    char path[64];
    struct stat status;
    if (folder < 0 || fstat(folder, &status) != 0 || (status.st_uid != 0 && status.st_uid != geteuid()) ||
        status.st_mode & (S_IWGRP | S_IWOTH) || !has_marker(folder))
        return 0;
    for (size_t i = 0; i < COUNT_OF(OWN); i++)
        if (program_is_running(folder, OWN[i]))
            return 0;
    // The descriptor names the folder that was checked, whoever can change the path to it.
    snprintf(path, sizeof path, "/proc/self/fd/%d/" PROGRAM_CURRENT, folder);
    execv(path, argv);
    return -errno;
}
