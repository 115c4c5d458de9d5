// file.h - file helpers shared by the CLI and the agent. Errors are returned as -errno.
#ifndef NODE_OS_FILE_H
#define NODE_OS_FILE_H

#include <limits.h>
#include <sys/types.h>

#include "proto/base/bytes.h"

// A directory entry as getdents64(2) returns it, for code that must not allocate and so cannot use opendir.
struct file_dirent {
    uint64_t inode, offset;
    uint16_t size; // bytes up to the next entry
    uint8_t type;  // DT_*
    char name[];
};

// Appends the rest of the file to `out`. Stops without an error once `out` exceeds `size_max`.
int file_read(int file, size_t size_max, struct buffer *out);
int file_load(const char *path, size_t size_max, struct buffer *out); // opens `path` and calls file_read
// The same, but fails unless `path` is a regular file of the caller or root. For files that another user may
// have planted, where a pipe would also let that user choose the moment.
int file_load_own(const char *path, size_t size_max, struct buffer *out);
// These write all of `data` at `offset`, or zeroes to the range [from, to). They return 0 or -errno.
int file_write_at(int fd, const void *data, size_t size, uint64_t offset) WARN_UNUSED;
int file_write_zeroes(int fd, uint64_t from, uint64_t to) WARN_UNUSED;
// Reads the start of a small file, such as one in /proc, as a string of less than `size` bytes. `flags` are
// added to those of openat. Returns `out`, which is "" if the file cannot be read.
char *file_read_text(int directory, const char *path, int flags, char *out, size_t size);
int file_write(int file, struct bytes content) WARN_UNUSED; // writes all bytes, retrying short writes
// Returns true if `name` exists in `directory`. Does not follow symbolic links.
bool file_exists(int directory, const char *name);
void file_close_fd(int *fd); // closes `*fd` unless it is -1, and sets it to -1
// Closes the descriptors from `first` to `last` (INT_MAX for all), also on kernels before 5.9, which lack
// close_range(2). Makes only raw system calls, so a child may use it between fork and exec.
void file_close_range(int first, int last);

// Creates a memfd with `content`, positioned at offset 0. Returns its descriptor, or -1 with errno set.
int file_open_memfd(struct bytes content, bool survives_exec) WARN_UNUSED;
// Creates the missing parent directories of `path`.
int file_make_parents(const char *path, mode_t mode) WARN_UNUSED;

// Removes a file or a tree. Follows no symlink, even if another user swaps one in, and enters no mount point.
int file_remove_tree(int parent, const char *name);

// Returns the real path of the program `name` in $PATH, which the caller frees, or NULL.
char *file_find_program(const char *name);

#endif
