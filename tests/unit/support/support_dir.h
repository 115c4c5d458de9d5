// support_dir.h - creates a temporary directory for a test and removes it recursively.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_DIR_H
#define TESTS_UNIT_SUPPORT_SUPPORT_DIR_H

enum { SUPPORT_DIR_SIZE = 256 };

// Creates the directory under $TMPDIR or /tmp, with mode 0755 so that other users can reach its contents.
void support_dir_make(char ret_path[SUPPORT_DIR_SIZE]);
void support_dir_remove(const char *path);

#endif
