// safe_path.h - resolves a path without trusting what others may have put on its way.
//
// Each component is opened by its parent's descriptor and checked afterwards, so nothing can be swapped in. A
// link is followed only if it belongs to this user or root, and no other user can have moved it or a folder
// above it. On the operator's machine, such a moved link may be read if it is on a read-only mount, or leads
// to a file that everyone can read. Sources: Chari, Halevi and Venema, "Where Do You Want to Go Today?"
// (2010), and fs.protected_regular of Linux, which does not cover rename(2).
#ifndef NODE_CLI_FILES_SAFE_PATH_H
#define NODE_CLI_FILES_SAFE_PATH_H

#include <limits.h>
#include <sys/stat.h>

#include "proto/base/bytes.h"

#define SAFE_PATH_PLANTED                                                                                    \
    "another user may have put this into the shared folder; remove it, or act as that user"

enum safe_path_use {
    SAFE_PATH_INSPECT, // like _READ, but a link at the end is the result
    SAFE_PATH_READ,
    SAFE_PATH_WRITE,    // refuses what is planted; creates a path that ends with a slash
    SAFE_PATH_DOWNLOAD, // also refuses a link that a download could have made: a relative one of this user
};

struct safe_path {
    // The caller sets these and zeroes the rest.
    enum safe_path_use use;
    enum { SAFE_PATH_DURABLY, SAFE_PATH_UNSYNCED, SAFE_PATH_NEVER } creates;
    int (*on_created)(void *context, int folder); // may be NULL; returns 0 or -errno
    void *context;
    bool is_for_user;    // on the operator's machine: what the caller of sudo owns counts as this user's
    bool is_searched;    // refuses a folder on the way that another user has made in one like /tmp
    bool begins_private; // the first folder of a relative path is created with mode 0700, and nobody else's
                         // is used

    bool is_new;             // the last folder that was looked for did not exist
    int folder;              // owned; opened with O_PATH
    char name[NAME_MAX + 1]; // in `folder`, where it need not exist; "." if the path is a folder
    char error[NAME_MAX + 128];
    unsigned link_count;
    bool is_exposed;     // another user may have renamed one of the components so far
    uid_t renamer;       // for writing: safe_path_add_renamer() of all folders on the way
    bool must_be_public; // a link was followed despite that
};

// Returns false, and sets `error` and errno, on failure; EPERM means a refusal.
// Open `name` with O_NOFOLLOW. Always close the path.
bool safe_path_open(struct safe_path *path, const char *text) WARN_UNUSED;
void safe_path_close(struct safe_path *path);
// Opens the folder `name`, which is no link, in `parent`. One that this user cannot list, such as a drop
// folder of mode 1733, is opened with O_PATH. Returns a descriptor, or -1 and sets errno.
int safe_path_open_folder(int parent, const char *name) WARN_UNUSED;
// Opens a file that the user has named, for reading. Returns a descriptor, or -1 and sets errno. Prints why
// it refuses a link.
int safe_path_open_file(const char *text) WARN_UNUSED;
int safe_path_open_file_with(const char *text, int more_flags) WARN_UNUSED; // the same, as with O_NONBLOCK
int safe_path_load(const char *text, size_t size_max,
                   struct buffer *out) WARN_UNUSED; // the same for file_load()
// Marks a new file that a node has put among the user's own. A file system without extended attributes keeps
// no such mark. Returns 0 or -errno.
int safe_path_mark_download(int fd) WARN_UNUSED;
bool safe_path_is_download(int fd); // it has that mark
// Returns why the file that `path` leads to must not be signed if it has that mark, otherwise NULL.
const char *safe_path_refuse_download(const char *path);
// Fails if `path`, which katydid has found in `folder` by itself, may be another user's choice: the folder is
// like /tmp, another user has made it in such a folder, or the entry is planted or downloaded. Pass the
// folder as `path` before listing it. Others cannot rename what has passed, unless a folder lacks the sticky
// bit. Returns a command_status, and prints the error with `remedy`.
int safe_path_check_found(const char *folder, const char *path, const char *remedy) WARN_UNUSED;
// Returns true if `text` leads, by no link of another user, to a folder that only this user, root or the
// caller of sudo can write to.
bool safe_path_is_own_folder(const char *text);
// Returns true if only this user, root or the caller of sudo can have made the link `name` in `folder`.
bool safe_path_has_own_link(int folder, const char *name);
// For dry runs: returns 0 if this user can add entries to `folder`, or if that is -1; otherwise -errno.
int safe_path_check_writable(int folder) WARN_UNUSED;
// Marks a link, by its mtime, as one that is never followed. Returns 0 or -errno.
int safe_path_distrust_link(int folder, const char *name) WARN_UNUSED;
// Returns true if `folder` is shared, like /tmp, and `entry` in it is a hard link or belongs to neither this
// user, root, nor the folder's owner.
bool safe_path_is_planted(int folder, const struct stat *entry);
// The same for an entry that is open as `fd`, or if it is a folder that others could move into a drop folder
// and in which they can replace files.
bool safe_path_is_planted_at(int folder, int fd, const struct stat *entry);
// Returns true if others can add entries to `folder` but not rename this user's, as in /tmp. An entry's owner
// proves nothing there, because it may have been moved in.
bool safe_path_is_drop_folder(int folder);
bool safe_path_is_private(int fd); // true if only this user and root can write to the file
// Returns false if a member of the folder's group may have made `file` in order to own what replaces it.
bool safe_path_may_inherit(int folder, const struct stat *file);
// Adds to `renamer` those who can rename entries in `folder`, against whom the owner and mode of a file in or
// below it prove nothing. A renamer is 0 for none, SAFE_PATH_MANY_USERS or, if the caller is root, a folder's
// owner.
uid_t safe_path_add_renamer(uid_t renamer, int folder);
#define SAFE_PATH_MANY_USERS ((uid_t)-1)
bool safe_path_is_empty_folder(int folder);

#endif
