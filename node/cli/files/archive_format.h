// archive_format.h - what packing and unpacking share. Private to the two files that implement archive.h.
#ifndef NODE_CLI_FILES_ARCHIVE_FORMAT_H
#define NODE_CLI_FILES_ARCHIVE_FORMAT_H

#include <stdbool.h>
#include <string.h>

enum { VERSION = 1, HEADER_SIZE = 12, MODE_MASK = 0777 };
enum { TYPE_END = 0, TYPE_FILE = 'f', TYPE_FOLDER = 'd', TYPE_LINK = 'l' };

#define LINK_LEAVES "the link leads out of its folder"
#define PATH_LEAVES "the path leads out of its folder"
#define SPECIAL     "not a regular file, folder or link"
#define TOO_DEEP    "folders are nested more than 64 deep"

static inline bool is_dots(const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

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
