// support_dir.h - temporary directories for tests.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_DIR_H
#define TESTS_UNIT_SUPPORT_SUPPORT_DIR_H

#include <stdint.h>

enum { SUPPORT_DIR_SIZE = 256 };

// Creates the directory under $TMPDIR or /tmp, with mode 0755 so that other users can reach its contents.
void support_dir_make(char ret_path[SUPPORT_DIR_SIZE]);
void support_dir_remove(const char *path);

// These two accept only directories of regular files.
void support_dir_copy(const char *from, const char *to); // removes the other files in `to`
uint64_t support_dir_hash(const char *path);             // of the files' names and contents

#endif
