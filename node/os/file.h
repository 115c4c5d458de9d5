// file.h - file helpers shared by the CLI and the agent. Errors are returned as -errno.
#ifndef NODE_OS_FILE_H
#define NODE_OS_FILE_H

#include <sys/types.h>

#include "proto/base/bytes.h"

// Appends the rest of the file to `out`. Stops without an error once `out` exceeds `size_max`.
int file_read(int file, size_t size_max, struct buffer *out);
int file_load(const char *path, size_t size_max, struct buffer *out); // opens `path` and calls file_read
// Reads the start of a small file, such as one in /proc, as a string of less than `size` bytes. `flags` are
// added to those of openat. Returns `out`, which is "" if the file cannot be read.
char *file_read_text(int directory, const char *path, int flags, char *out, size_t size);
int file_write(int file, struct bytes content) WARN_UNUSED; // writes all bytes, retrying short writes
// Returns true if `name` exists in `directory`. Does not follow symbolic links.
bool file_exists(int directory, const char *name);
void file_close_fd(int *fd);     // closes `*fd` unless it is -1, and sets it to -1
void file_close_from(int first); // closes every descriptor from `first` upwards

// Creates a memfd with `content`, positioned at offset 0. Returns its descriptor, or -1 with errno set.
int file_open_memfd(struct bytes content, bool survives_exec) WARN_UNUSED;
// Creates the missing parent directories of `path`.
int file_make_parents(const char *path, mode_t mode) WARN_UNUSED;

#endif
