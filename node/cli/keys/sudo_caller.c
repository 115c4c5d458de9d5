#include "node/cli/keys/sudo_caller.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/output/print.h"
#include "proto/base/name_validation.h"
#include "proto/base/text.h"

const struct sudo_caller *sudo_find_caller(void)
{
    static struct sudo_caller caller;
    struct stat status;
    const char *login = geteuid() == 0 ? getenv("SUDO_USER") : NULL;
    const struct passwd *user = login && name_is_user(bytes_of_text(login)) ? getpwnam(login) : NULL;
    if (!user || !user->pw_uid || stat(user->pw_dir, &status) != 0 || status.st_uid != user->pw_uid)
        return NULL;
    caller.user = user->pw_uid;
    caller.group = user->pw_gid;
    snprintf(caller.home, sizeof caller.home, "%s", user->pw_dir);
    return &caller;
}

bool sudo_enter_keys(const char *path)
{
    const struct sudo_caller *caller = sudo_find_caller();
    struct stat status;
    AUTO_FREE char *keys = caller ? print_new("%s" SUDO_KEYS_DIR, caller->home) : NULL;
    if (!keys || !text_starts_with(path, keys))
        return false;
    keys[strlen(keys) - 1] = '\0';
    if (lstat(keys, &status) == 0 && status.st_uid == 0)
        return false;          // version 1.0 made it, under a sudo that keeps $HOME
    (void)!setgroups(0, NULL); // root needs none, and the caller's links must not lead into their folders
    return setegid(caller->group) == 0 && seteuid(caller->user) == 0;
}

void sudo_leave_keys(const bool *has_entered)
{
    if (*has_entered && (seteuid(0) != 0 || setegid(getgid()) != 0))
        abort();
}
