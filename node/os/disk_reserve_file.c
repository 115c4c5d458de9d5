#include "node/os/disk_reserve_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/disk_budget.h"

// Accepts a slightly smaller file, because the size of some file systems varies, and the budget with it.
static bool exists(int directory, uint64_t size_bytes)
{
    struct stat status;
    return fstatat(directory, RESERVE_FILE_NAME, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           (uint64_t)status.st_size >= size_bytes / 8 * 7;
}

uint64_t reserve_file_needed_bytes(uint64_t size_bytes)
{
    return 2 * size_bytes;
}

// Fills the file with pseudo-random bytes, so that a compressing file system cannot shrink it.
static bool fill(int file, uint64_t size_bytes)
{
    uint32_t block[1024];
    uint32_t state = 1;
    for (size_t written = 0; written < size_bytes; written += sizeof block) {
        for (size_t i = 0; i < COUNT_OF(block); i++)
            block[i] = state = state * 1664525u + 1013904223u;
        if (write(file, block, sizeof block) != (ssize_t)sizeof block)
            return false;
    }
    return fsync(file) == 0;
}

bool reserve_file_make(int directory, uint64_t size_bytes)
{
    if (exists(directory, size_bytes))
        return true;
    if (disk_budget_free_bytes(directory) < reserve_file_needed_bytes(size_bytes))
        return false;
    int file =
        openat(directory, RESERVE_FILE_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (file < 0)
        return false;
    bool is_filled = fill(file, size_bytes);
    close(file);
    if (!is_filled)
        reserve_file_remove(directory);
    return is_filled;
}

bool reserve_file_remove(int directory)
{
    return unlinkat(directory, RESERVE_FILE_NAME, 0) == 0;
}
