#include "node/runner/disk/agent_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "node/os/file.h"
#include "node/os/path_owner.h"

enum {
    MODE_DIR = 0711,
    MODE_PRIVATE = 0700,
    BACKLOG = 64,
};

PRINTF_LIKE(3, 4)
static int refuse(struct agent_dir *dir, int outcome, const char *format, ...)
{
    FORMAT_TEXT(dir->why, format);
    return outcome;
}

static int refuse_errno(struct agent_dir *dir, const char *name)
{
    const char *slash = name[0] ? "/" : "";
    return refuse(dir, AGENT_DIR_REFUSED, "%s%s%s: %s", dir->path, slash, name, strerror(errno));
}

static void init(struct agent_dir *dir, const char *path)
{
    *dir = (struct agent_dir){.directory = -1, .runner = -1, .net = -1, .lock = -1};
    dir->path = base_copy_text(path);
    dir->network_user = geteuid();
    dir->network_group = getegid();
}

void agent_dir_close(struct agent_dir *dir)
{
    file_close_fd(&dir->net);
    file_close_fd(&dir->runner);
    file_close_fd(&dir->directory);
    file_close_fd(&dir->lock);
    free(dir->path);
    dir->path = NULL;
}

bool agent_dir_has_own_network_user(const struct agent_dir *dir)
{
    return dir->network_user != geteuid();
}

// Returns true if every directory from / to `path` is searchable by other users.
static bool others_can_reach(const char *path)
{
    char real[PATH_MAX];
    struct stat status;
    if (!realpath(path, real))
        return false;
    for (char *slash = real + strlen(real); slash; slash = strrchr(real, '/')) {
        *slash = '\0';
        if (stat(real[0] ? real : "/", &status) != 0 || !(status.st_mode & S_IXOTH))
            return false;
    }
    return true;
}

// Returns true if the process may switch users and change file owners. Root in a container may lack these
// capabilities.
static bool can_switch_user(void)
{
    const uint32_t needed = 1u << CAP_CHOWN | 1u << CAP_SETGID | 1u << CAP_SETUID;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2] = {{0}};
    return geteuid() == 0 &&
           (syscall(SYS_capget, &header, data) != 0 || (data[0].effective & needed) == needed);
}

static void choose_network_user(struct agent_dir *dir)
{
    struct passwd entry, *found = NULL;
    char memory[4096];
    if (!can_switch_user() || !others_can_reach(dir->path))
        return;
    if (getpwnam_r(AGENT_DIR_NETWORK_USER, &entry, memory, sizeof memory, &found) == 0 && found &&
        found->pw_uid != 0) {
        dir->network_user = found->pw_uid;
        dir->network_group = found->pw_gid;
    }
}

static int take_lock(struct agent_dir *dir)
{
    char pid[16] = "";
    dir->lock = openat(dir->directory, "lock", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (dir->lock < 0)
        return refuse_errno(dir, "lock");
    if (flock(dir->lock, LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK)
            return refuse_errno(dir, "lock");
        ssize_t size = pread(dir->lock, pid, sizeof pid - 1, 0);
        long number = size > 0 ? strtol(pid, NULL, 10) : 0;
        return refuse(
            dir, AGENT_DIR_LOCKED,
            "an agent (pid %ld) is already running in %s; use --dir to give another node its own directory",
            number, dir->path);
    }
    int length = snprintf(pid, sizeof pid, "%ld\n", (long)getpid());
    // The pid in the lock file is only for information. Overwrite the old one in place, which also works on a
    // full disk.
    if (pwrite(dir->lock, pid, (size_t)length, 0) == length && ftruncate(dir->lock, length) != 0)
        return refuse_errno(dir, "lock");
    return 0;
}

// Opens the subdirectory `name` ("" for DIR itself) and checks its owner and mode.
static int open_checked(struct agent_dir *dir, const char *name, mode_t max_mode, uid_t owner, int *ret_fd)
{
    struct stat status;
    const char *slash = name[0] ? "/" : "";
    int fd = name[0] ? openat(dir->directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
                     : open(dir->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &status) != 0)
        return refuse_errno(dir, name);
    *ret_fd = fd;
    if (status.st_uid != owner && status.st_uid != geteuid())
        return refuse(dir, AGENT_DIR_REFUSED, "%s%s%s is owned by uid %ld; run chown -R %ld %s%s%s",
                      dir->path, slash, name, (long)status.st_uid, (long)owner, dir->path, slash, name);
    if (status.st_mode & 07777 & ~max_mode)
        return refuse(dir, AGENT_DIR_REFUSED,
                      "%s%s%s has mode %04o, more permissive than %04o; run chmod %o %s%s%s", dir->path,
                      slash, name, (unsigned)(status.st_mode & 07777), (unsigned)max_mode, (unsigned)max_mode,
                      dir->path, slash, name);
    return 0;
}

static int make_directory(struct agent_dir *dir, int parent, const char *name)
{
    if (mkdirat(parent, name, MODE_PRIVATE) != 0 && errno != EEXIST)
        return refuse_errno(dir, name);
    return 0;
}

static int make_net(struct agent_dir *dir)
{
    int r = make_directory(dir, dir->directory, "net");
    if (r == 0)
        r = open_checked(dir, "net", MODE_PRIVATE, dir->network_user, &dir->net);
    if (r == 0 && fchown(dir->net, dir->network_user, dir->network_group) != 0)
        r = refuse_errno(dir, "net");
    return r;
}

static int make_runner(struct agent_dir *dir)
{
    int r = make_directory(dir, dir->directory, "runner");
    if (r == 0)
        r = open_checked(dir, "runner", MODE_PRIVATE, geteuid(), &dir->runner);
    return r;
}

// Returns true if an existing directory is empty or was set up by an earlier `init` or `join`.
static bool is_reusable(const char *path)
{
    struct stat status;
    char runner[PATH_MAX];
    if (snprintf(runner, sizeof runner, "%s/runner", path) < (int)sizeof runner &&
        lstat(runner, &status) == 0)
        return true;
    DIR *folder = opendir(path);
    if (!folder)
        return false;
    int count = 0;
    while (readdir(folder))
        count++;
    closedir(folder);
    return count <= 2; // . and ..
}

bool agent_dir_may_create(const char *path)
{
    return geteuid() != 0 || path_owner_judge_folder(path, 0) != PATH_OWNER_EXPOSED;
}

static int make_top(struct agent_dir *dir)
{
    struct stat status;
    if (!agent_dir_may_create(dir->path))
        return refuse(dir, AGENT_DIR_REFUSED, AGENT_DIR_EXPOSED_FORMAT, dir->path);
    int r = file_make_parents(dir->path, 0755);
    bool made = r == 0 && mkdir(dir->path, MODE_DIR) == 0;
    if (r == 0 && !made)
        r = -errno;
    if (r < 0 && r != -EEXIST)
        return refuse(dir, AGENT_DIR_REFUSED, "%s: %s; choose another directory with --dir", dir->path,
                      strerror(-r));
    if (geteuid() == 0 &&
        path_owner_judge_folder(dir->path, 0) != PATH_OWNER_SAFE) // it may be planted by now
        return refuse(dir, AGENT_DIR_REFUSED, AGENT_DIR_EXPOSED_FORMAT, dir->path);
    if (!made && !is_reusable(dir->path))
        return refuse(dir, AGENT_DIR_REFUSED, "%s is not an empty directory; choose another with --dir",
                      dir->path);
    if (stat(dir->path, &status) != 0)
        return refuse_errno(dir, "");
    if (status.st_uid == geteuid() && chmod(dir->path, MODE_DIR) != 0) // override the umask
        return refuse_errno(dir, "");
    return 0;
}

static int check_no_node(struct agent_dir *dir)
{
    struct stat status;
    if (fstatat(dir->runner, "pin", &status, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT ? 0 : refuse_errno(dir, "runner/pin");
    if (agent_dir_has_left(dir))
        return refuse(
            dir, AGENT_DIR_EXISTS,
            "%s belongs to a node that left its fleet; erase it with katydid leave --erase --dir %s",
            dir->path, dir->path);
    return refuse(dir, AGENT_DIR_EXISTS,
                  "a node is already set up in %s; choose another directory with --dir", dir->path);
}

int agent_dir_create(struct agent_dir *dir, const char *path)
{
    init(dir, path);
    int r = make_top(dir);
    if (r == 0)
        r = open_checked(dir, "", MODE_DIR, geteuid(), &dir->directory);
    if (r == 0)
        r = take_lock(dir);
    if (r == 0)
        r = make_runner(dir);
    if (r == 0)
        r = check_no_node(dir);
    if (r == 0) {
        choose_network_user(dir);
        r = make_net(dir);
    }
    return r;
}

// Opens DIR/net, whose owner determines which user the network process runs as. The owner must be the current
// user or the dedicated user of the network process.
static int open_net(struct agent_dir *dir)
{
    struct stat status;
    // Avoid the user lookup if possible: it may load NSS libraries, which then stay in memory.
    if (fstatat(dir->directory, "net", &status, AT_SYMLINK_NOFOLLOW) != 0 || status.st_uid != geteuid())
        choose_network_user(dir);
    int r = open_checked(dir, "net", MODE_PRIVATE, dir->network_user, &dir->net);
    if (r == 0 && fstat(dir->net, &status) != 0)
        r = refuse_errno(dir, "net");
    if (r == 0) {
        dir->network_user = status.st_uid;
        dir->network_group = status.st_gid;
    }
    return r;
}

int agent_dir_open(struct agent_dir *dir, const char *path)
{
    struct stat status;
    char runner[PATH_MAX + 8];
    init(dir, path);
    snprintf(runner, sizeof runner, "%s/runner", path);
    // If no node is set up here, report that rather than wrong permissions, which `init` and `join` would fix
    // anyway.
    if (lstat(runner, &status) != 0 && errno == ENOENT)
        return refuse(dir, AGENT_DIR_ABSENT,
                      "no node is set up in %s; run katydid init or katydid join first", path);
    int r = open_checked(dir, "", MODE_DIR, geteuid(), &dir->directory);
    if (r == 0)
        r = open_checked(dir, "runner", MODE_PRIVATE, geteuid(), &dir->runner);
    if (r == 0)
        r = open_net(dir);
    if (r == 0)
        r = take_lock(dir);
    return r;
}

// Changes a file's owner to the network user. Skips symlinks and hard links, which a compromised network
// process could have planted.
static bool chown_file(const struct agent_dir *dir, const char *name)
{
    struct stat status;
    if (fstatat(dir->net, name, &status, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    return !S_ISREG(status.st_mode) || status.st_nlink != 1 ||
           fchownat(dir->net, name, dir->network_user, dir->network_group, AT_SYMLINK_NOFOLLOW) == 0;
}

int agent_dir_chown_net(struct agent_dir *dir)
{
    if (agent_dir_has_own_network_user(dir))
        return 0;
    choose_network_user(dir);
    int descriptor = openat(dir->net, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *folder = descriptor < 0 ? NULL : fdopendir(descriptor);
    bool is_changed = folder != NULL;
    for (const struct dirent *entry; is_changed && (entry = readdir(folder));)
        is_changed = chown_file(dir, entry->d_name);
    is_changed = is_changed && fchown(dir->net, dir->network_user, dir->network_group) == 0;
    int outcome = is_changed ? 0 : refuse_errno(dir, "net");
    if (folder)
        closedir(folder);
    return outcome;
}

// Binds through /proc/self/fd, because a socket path is limited to 107 bytes and DIR may be longer.
static int bind_in(int fd, int directory, const char *name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/%s", directory, name);
    mode_t before = umask(0177);
    int r = bind(fd, (const struct sockaddr *)&address, sizeof address) == 0 ? 0 : -errno;
    umask(before);
    return r;
}

int agent_dir_listen(const struct agent_dir *dir, const char *name, int type)
{
    if (unlinkat(dir->directory, name, 0) != 0 && errno != ENOENT)
        return -errno;
    int fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -errno;
    int r = bind_in(fd, dir->directory, name);
    if (r == 0 && listen(fd, BACKLOG) != 0)
        r = -errno;
    if (r == 0)
        return fd;
    close(fd);
    return r;
}

int agent_dir_share(const struct agent_dir *dir, const char *name, uid_t user, gid_t group, mode_t mode)
{
    bool is_shared = fchownat(dir->directory, name, user, group, AT_SYMLINK_NOFOLLOW) == 0 &&
                     fchmodat(dir->directory, name, mode, 0) == 0;
    return is_shared ? 0 : -errno;
}
