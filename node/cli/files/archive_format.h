// archive_format.h - what packing and unpacking share. Private to archive.h and manifest.h.
#ifndef NODE_CLI_FILES_ARCHIVE_FORMAT_H
#define NODE_CLI_FILES_ARCHIVE_FORMAT_H

#include <stdint.h>
#include <string.h>

enum { VERSION = 1, HEADER_SIZE = 12, EXTENT_SIZE = 16, MODE_MASK = 0777 };
enum { TYPE_END = 0, TYPE_FILE = 'f', TYPE_FOLDER = 'd', TYPE_LINK = 'l', TYPE_SPARSE = 's' };

#define LINK_LEAVES "the link leads out of its folder"
#define PATH_LEAVES "the path leads out of its folder"
#define SPECIAL     "not a regular file, folder or link"
#define TOO_SPARSE  "the sparse files exceed 64 GiB with their holes; pack them with `tar -S`"
#define TOO_DEEP    "folders are nested more than 64 deep"

static inline bool is_dots(const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

// Orders paths by their components, so that a folder comes directly before its contents.
static inline int compare_paths(const char *a, const char *b)
{
    for (; *a && *a == *b; a++)
        b++;
    return (*a == '/' ? 1 : 2 * (uint8_t)*a) - (*b == '/' ? 1 : 2 * (uint8_t)*b);
}

static inline bool is_zero(const uint8_t *data, size_t size)
{
    return !size || (!*data && memcmp(data, data + 1, size - 1) == 0);
}

// Returns the offset of the first 4 KiB from `at` on that are not all zero or cannot be read, or else `end`.
// Reads no holes. Moves the file's position.
uint64_t archive_skip_zeros(int fd, uint64_t at, uint64_t end);

// Returns true if `path` is relative and climbs only at its start, by at most `depth` folders.
static inline bool stays_within(const char *path, size_t depth)
{
    if (*path == '/')
        return false;
    while (*path) {
        const size_t size = strcspn(path, "/");
        if (strspn(path, ".") != size || size > 2)
            depth = 0;
        else if (size == 2 && depth-- == 0)
            return false;
        path += size + strspn(path + size, "/");
    }
    return true;
}

#endif
