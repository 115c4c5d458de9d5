// atomic_file_update.h - creates or replaces a file atomically and durably.
//
// The content goes to a temporary file in the same directory, which is synced and renamed; then the directory
// is synced. After a crash the file has either its old or its new content. Symbolic links at the temporary or
// the final name are never followed. Functions return 0 or -errno.
#ifndef NODE_OS_ATOMIC_FILE_UPDATE_H
#define NODE_OS_ATOMIC_FILE_UPDATE_H

#include <sys/types.h>

#include "proto/base/bytes.h"

struct file_update {
    // The caller sets the next four fields and zeroes the rest.
    int directory;    // borrowed; or AT_FDCWD
    const char *path; // borrowed; may contain slashes only with AT_FDCWD
    // Set if no other process writes this file. The temporary file is then PATH.new, so crashes leave at most
    // one behind. Otherwise its name is random and starts with a dot, so that cron and similar daemons ignore
    // it.
    bool is_sole_writer;
    bool must_be_new; // fail with -EEXIST instead of replacing a file

    int fd;           // the new file, open for reading and writing; -1 if it was not created
    bool is_in_place; // the file has its final name, even if syncing the directory then failed
    char *temporary;  // owned
};

// Creates the temporary file with mode 0600. Call file_update_finish whatever the result, and close `fd`.
int file_update_begin(struct file_update *update) WARN_UNUSED;
// If `error` is 0, syncs the file and puts it in place. Otherwise removes it and returns `error`.
int file_update_finish(struct file_update *update, int error) WARN_UNUSED;
// Creates, writes and installs the file in one call. A `user` of (uid_t)-1 keeps the default owner and group.
int file_update_write(struct file_update *update, struct bytes content, mode_t mode, uid_t user,
                      gid_t group) WARN_UNUSED;
// The same with the content of the file `source`, in constant memory.
int file_update_copy(struct file_update *update, int source, mode_t mode, uid_t user,
                     gid_t group) WARN_UNUSED;

#endif
