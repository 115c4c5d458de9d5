#include "node/os/disk_reserve_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

bool reserve_file_exists(int directory)
{
    struct stat status;
    return fstatat(directory, RESERVE_FILE_NAME, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           status.st_size == RESERVE_FILE_SIZE;
}

// Fills the file with pseudo-random bytes, so that a compressing file system cannot shrink it.
static bool fill(int file)
{
    uint32_t block[4096];
    uint32_t state = 1;
    for (size_t written = 0; written < RESERVE_FILE_SIZE; written += sizeof block) {
        for (size_t i = 0; i < COUNT_OF(block); i++)
            block[i] = state = state * 1664525u + 1013904223u;
        if (write(file, block, sizeof block) != (ssize_t)sizeof block)
            return false;
    }
    return fsync(file) == 0;
}

bool reserve_file_make(int directory)
{
    struct statvfs disk;
    if (reserve_file_exists(directory))
        return true;
    if (fstatvfs(directory, &disk) != 0 || (uint64_t)disk.f_bavail * disk.f_frsize <= RESERVE_FILE_FREE_MIN)
        return false;
    int file =
        openat(directory, RESERVE_FILE_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (file < 0)
        return false;
    bool is_filled = fill(file);
    close(file);
    if (!is_filled)
        reserve_file_remove(directory);
    return is_filled;
}

void reserve_file_remove(int directory)
{
    unlinkat(directory, RESERVE_FILE_NAME, 0);
}
