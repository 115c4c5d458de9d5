// sudo_caller.h - the user who ran this command with sudo, and who owns the keys.
#ifndef NODE_CLI_KEYS_SUDO_CALLER_H
#define NODE_CLI_KEYS_SUDO_CALLER_H

#include <limits.h>
#include <sys/types.h>

#include "proto/base/base.h"

#define SUDO_KEYS_DIR "/.config/katydid/" // in a home directory

struct sudo_caller {
    uid_t user;
    gid_t group;
    char home[PATH_MAX];
};

// Returns the user who became root with sudo, or NULL if there is none or that user owns no home directory.
const struct sudo_caller *sudo_find_caller(void);
// If `path` is among the keys of that user, takes that user's identity and returns true. Files then get the
// right owner, and root follows no link that the user planted.
bool sudo_enter_keys(const char *path);
void sudo_leave_keys(const bool *has_entered);
// Does both, for the rest of the block.
#define SUDO_ENTER_KEYS(path)                                                                                \
    CLEANUP(sudo_leave_keys) __attribute__((unused)) const bool as_caller = sudo_enter_keys(path)

#endif
