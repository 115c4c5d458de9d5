// leave_markers.c - the marker files that say that this node has stepped aside, is leaving the fleet, or has
// left.
#include "node/runner/disk/agent_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "node/os/file.h"

static const char ASIDE_FILE[] = "aside";
static const char LEFT_FILE[] = "left";
static const char LEAVING_FILE[] = "leaving";

static int create_marker(int directory, const char *name)
{
    int file = openat(directory, name, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file < 0)
        return -errno;
    close(file);
    return 0;
}

static char *marker_path(const char *path, const char *name)
{
    char *text = NULL;
    if (asprintf(&text, "%s/runner/%s", path, name) < 0)
        abort();
    return text;
}

int agent_dir_request_leave(const char *path)
{
    AUTO_FREE char *text = marker_path(path, LEAVING_FILE);
    return create_marker(AT_FDCWD, text);
}

void agent_dir_cancel_leave(const char *path)
{
    AUTO_FREE char *text = marker_path(path, LEAVING_FILE);
    unlink(text);
}

int agent_dir_set_aside(const char *path, bool is_aside)
{
    AUTO_FREE char *text = marker_path(path, ASIDE_FILE);
    if (is_aside)
        return create_marker(AT_FDCWD, text);
    return unlink(text) == 0 || errno == ENOENT ? 0 : -errno;
}

bool agent_dir_is_aside(const struct agent_dir *dir)
{
    return file_exists(dir->runner, ASIDE_FILE);
}

bool agent_dir_is_leaving(const struct agent_dir *dir)
{
    return file_exists(dir->runner, LEAVING_FILE);
}

int agent_dir_mark_left(const struct agent_dir *dir)
{
    int r = create_marker(dir->runner, LEFT_FILE);
    return r == 0 && fsync(dir->runner) ? -errno : r;
}

bool agent_dir_has_left(const struct agent_dir *dir)
{
    return file_exists(dir->runner, LEFT_FILE);
}
