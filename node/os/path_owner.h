// path_owner.h - finds the other user who controls a path, and reads it with only that user's permissions.
//
// A user controls a path if they own the file, or a directory or symbolic link that leads to it. Such a user
// can point the path at a file that only the caller may read.
#ifndef NODE_OS_PATH_OWNER_H
#define NODE_OS_PATH_OWNER_H

#include <sys/stat.h>

#include "proto/base/bytes.h"

#define PATH_OWNER_UNKNOWN ((uid_t)-1)

// Returns the first user other than root and the caller who controls the path, or 0 for none. A path that
// cannot be resolved has PATH_OWNER_UNKNOWN, because anyone may have just removed it from a folder like /tmp.
uid_t path_owner_find_other(const char *path);

// Returns true if others than its owner can rename entries in the folder. The owner's own group counts as
// private if it has the owner's name and no members. The caller accounts for an ACL.
bool path_owner_is_open(const struct stat *folder);

enum path_owner_verdict { PATH_OWNER_SAFE, PATH_OWNER_EXPOSED, PATH_OWNER_MISSING };

// A folder is safe if only root and `user` can replace it: they own it and each folder and link on the way
// from /, and nobody else can rename those. Its own mode is not judged. A missing one is safe as far as it
// exists.
enum path_owner_verdict path_owner_judge_folder(const char *folder, uid_t user);
// Returns true if the folder that holds `path` is safe for the caller.
bool path_owner_has_safe_parents(const char *path);

// Like file_load, but root has the permissions of the user who controls the path. Any other caller follows
// that user's links only to that user's files.
int path_owner_load(const char *path, size_t size_max, struct buffer *ret_content) WARN_UNUSED;
// Returns the message for an error of path_owner_load.
const char *path_owner_explain(const char *path, int error);

// Switches root's effective user and groups to those of `user`. Returns 0 or -errno. Call path_owner_restore
// afterwards in either case.
int path_owner_become(uid_t user) WARN_UNUSED;
void path_owner_restore(void);

#endif
