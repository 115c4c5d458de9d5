// file_install.h - replaces one file by a stream of bytes, unless they are equal.
//
// The stream is compared with the old file. At the first difference, the equal part is copied into a
// temporary of the batch, and the rest follows it. The temporary inherits the old file's mode, ACL, extended
// attributes and, if permitted, owner. Functions return 0 or -errno: -EEXIST if the file differs and the
// batch `must_be_new`, and -EAGAIN if another program has changed it meanwhile.
#ifndef NODE_CLI_FILES_FILE_INSTALL_H
#define NODE_CLI_FILES_FILE_INSTALL_H

#include <sys/stat.h>

#include "node/cli/files/rename_batch.h"

struct install_options { // may be zeroed
    bool is_dry;         // only reports the changes
    enum { INSTALL_MODE_KEPT, INSTALL_MODE_SOURCE, INSTALL_MODE_GIVEN } mode_rule;
    mode_t mode;
    bool has_user, has_group;
    uid_t user;
    gid_t group;
};

struct file_install {
    // The caller sets these, which are borrowed, and zeroes the rest.
    const struct install_options *options;
    struct rename_batch *batch;
    int folder;
    const char *name, *path; // in `folder`, and for reports
    struct stat old;         // of the file or link with that name, or zeroed
    mode_t source_mode;
    uid_t renamer; // see safe_path_add_renamer()
    uint64_t size_bytes;
    bool is_download; // gets the mark of safe_path_mark_download()

    enum { INSTALL_CLOSED, INSTALL_COMPARING, INSTALL_WRITING, INSTALL_SETTLED } state;
    int old_fd, new_fd; // owned, or -1
    uint64_t offset, flushed_offset;
    bool has_holes;
    bool is_guarded; // not everyone may read it, and others can have prepared its place, so it inherits
                     // nothing
    bool is_hidden;  // the temporary is private until its permissions are final
};

int install_open(struct file_install *file) WARN_UNUSED; // always close the file
int install_write(struct file_install *file, struct bytes data) WARN_UNUSED;
int install_skip(struct file_install *file, uint64_t size_bytes) WARN_UNUSED; // adds a hole
int install_finish(struct file_install *file) WARN_UNUSED;
void install_close(struct file_install *file); // discards an unfinished file; safe on a zeroed struct

bool install_has_owner(const struct install_options *options, const struct stat *status);
// These apply the options' user and group, if any, to a link or folder that was just created. They return
// -EAGAIN and -ENOTEMPTY if something else has been put in its place.
int install_set_link_owner(const struct install_options *options, int folder, const char *name) WARN_UNUSED;
int install_set_folder_owner(const struct install_options *options, int fd) WARN_UNUSED;

#endif
