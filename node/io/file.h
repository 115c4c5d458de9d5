// file.h - what command line and agent both do with plain files. Errors are -errno.
#ifndef NODE_IO_FILE_H
#define NODE_IO_FILE_H

#include <sys/types.h>

#include "proto/bytes.h"

// Appends all that is left to read, but stops once `out` is larger than `size_max`: that is no error here.
int file_read(int file, size_t size_max, struct buffer *out);
int file_load(const char *path, size_t size_max, struct buffer *out); // the same by its name
// Reads the start of a small file, such as one in /proc, as a string of less than `size` bytes. `flags` are
// added to those of openat. Returns `out`, which is "" if the file cannot be read.
char *file_read_text(int directory, const char *path, int flags, char *out, size_t size);
int file_write(int file, struct bytes content) WARN_UNUSED; // all of it, also after a short write
bool file_is_there(int directory, const char *name);        // a link counts, wherever it leads
// A file in memory that holds this, to be read from its start. Its descriptor, or -1 and errno.
int file_open_holding(struct bytes content, bool is_kept_in_exec) WARN_UNUSED;
// Makes the folders above `path` that are missing.
int file_make_above(const char *path, mode_t mode) WARN_UNUSED;

#endif
