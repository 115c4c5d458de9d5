#include "node/io/store/boot_generation.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/ids.h"
#include "proto/record/member_records.h"

static const char name[] = "generation";

enum {
    SLOT_COUNT = 2,
    SLOT_SIZE = 512, // one disk sector, which is written atomically
    FILE_SIZE = SLOT_COUNT * SLOT_SIZE,
};

// Encodes a slot: the number, its checksum, then zero padding.
static void encode(uint64_t number, uint8_t out[SLOT_SIZE])
{
    memset(out, 0, SLOT_SIZE);
    bytes_store(number, out, sizeof number);
    struct hash check = hash_tagged("katydid-generation", bytes_of(out, sizeof number));
    memcpy(out + sizeof number, check.b, sizeof check.b);
}

static uint64_t decode(const uint8_t slot[SLOT_SIZE])
{
    uint8_t expected[SLOT_SIZE];
    uint64_t number = bytes_load(slot, sizeof number);
    encode(number, expected);
    return memcmp(slot, expected, SLOT_SIZE) == 0 ? number : 0;
}

uint64_t generation_read(int directory)
{
    uint8_t file[FILE_SIZE] = {0};
    uint64_t highest = 0;
    int fd = openat(directory, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return 0;
    bool is_complete = pread(fd, file, sizeof file, 0) == (ssize_t)sizeof file;
    close(fd);
    for (size_t i = 0; is_complete && i < SLOT_COUNT; i++)
        highest = MAX_OF(highest, decode(file + i * SLOT_SIZE));
    return highest;
}

// Overwrites the older slot. Writes both slots if the file does not have its full size yet.
static int write_number(int fd, uint64_t number)
{
    uint8_t file[FILE_SIZE];
    struct stat status;
    if (fstat(fd, &status) != 0)
        return -errno;
    bool exists = status.st_size == FILE_SIZE;
    size_t size = exists ? SLOT_SIZE : FILE_SIZE;
    off_t offset = exists ? (off_t)(number >> MEMBER_GENERATION_RANDOM_BITS) % SLOT_COUNT * SLOT_SIZE : 0;
    for (size_t at = 0; at < size; at += SLOT_SIZE)
        encode(number, file + at);
    ssize_t written = pwrite(fd, file, size, offset);
    if (written != (ssize_t)size)
        return written < 0 ? -errno : -ENOSPC;
    return fsync(fd) == 0 ? 0 : -errno;
}

int generation_write(int directory, uint64_t number)
{
    int fd = openat(directory, name, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return -errno;
    int result = write_number(fd, number);
    close(fd);
    if (!result && fsync(directory) != 0)
        result = -errno;
    return result;
}
