#include "node/runner/exec/cgroup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "node/os/file.h"
#include "proto/base/text.h"

#define MOUNT      "/sys/fs/cgroup"
#define AGENT_LEAF "katydid-agent"

enum {
    FILE_SIZE_MAX = 4 * 1024 * 1024,
    CLEAR_ROUND_COUNT = 400,
    CLEAR_ROUND_MS = 5,
    RELEASE_ROUND_COUNT = 8,
};

static const char *const CONTROLLERS[] = {"memory", "cpu", "pids", "io"};

// --- files -------------------------------------------------------------------

// Returns `path`/`name`, or an empty path if `path` is empty or the result is too long.
static struct cgroup join_path(const char *path, const char *name)
{
    struct cgroup cgroup;
    if (!path[0] || snprintf(cgroup.path, sizeof cgroup.path, "%s/%s", path, name) >= (int)sizeof cgroup.path)
        cgroup.path[0] = '\0';
    return cgroup;
}

// Returns the contents of a file, or "" if it cannot be read. The caller frees the result.
static char *load(const char *path, const char *file)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    (void)file_load(join_path(path, file).path, FILE_SIZE_MAX, &text);
    buffer_add_u8(&text, 0);
    return base_copy_text((const char *)text.data);
}

static bool has_word(const char *path, const char *file, const char *wanted)
{
    AUTO_FREE char *text = load(path, file);
    char *rest;
    const char *word = strtok_r(text, " \n", &rest);
    while (word && strcmp(word, wanted) != 0)
        word = strtok_r(NULL, " \n", &rest);
    return word != NULL;
}

bool cgroup_write(const struct cgroup *cgroup, const char *file, const char *format, ...)
{
    char line[64];
    FORMAT_TEXT(line, format);
    int fd = open(join_path(cgroup->path, file).path, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_written = write(fd, line, strlen(line)) > 0;
    close(fd);
    return is_written;
}

uint64_t cgroup_read(const struct cgroup *cgroup, const char *file, const char *key)
{
    AUTO_FREE char *text = load(cgroup->path, file);
    uint64_t sum = 0;
    for (const char *at = text; *at; at++)
        if ((at == text || at[-1] == ' ' || at[-1] == '\n') && text_starts_with(at, key))
            sum += strtoull(at + strlen(key), NULL, 10);
    return sum;
}

void cgroup_kill(const struct cgroup *cgroup)
{
    if (cgroup_write(cgroup, "cgroup.kill", "1"))
        return;
    // Linux before 5.14 has no cgroup.kill. Freeze the cgroup to prevent forks, then kill each process.
    (void)cgroup_write(cgroup, "cgroup.freeze", "1");
    int fd = open(join_path(cgroup->path, "cgroup.procs").path, O_RDONLY | O_CLOEXEC);
    pid_t pid = 0;
    for (char digit; fd >= 0 && read(fd, &digit, 1) == 1;) {
        if (digit == '\n' && pid > 1)
            kill(pid, SIGKILL);
        pid = digit == '\n' ? 0 : pid * 10 + (digit - '0');
    }
    file_close_fd(&fd);
}

// --- removing ----------------------------------------------------------------

static bool remove_below(const char *path, const char *prefix);

// Removes a cgroup and any child cgroups that the command created. Returns false if it still contains
// processes.
static bool remove_one(const struct cgroup *cgroup)
{
    if (rmdir(cgroup->path) == 0 || errno != EBUSY)
        return true;
    cgroup_kill(cgroup);
    return remove_below(cgroup->path, "") && rmdir(cgroup->path) == 0;
}

// Removes the child cgroups whose names start with `prefix`. Returns false if any remains. Uses getdents64(2)
// because opendir allocates (see cgroup_abandon).
static bool remove_below(const char *path, const char *prefix)
{
    alignas(struct file_dirent) char memory[1024] = {0};
    bool is_clear = true;
    int folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    for (long size; folder >= 0 && (size = syscall(SYS_getdents64, folder, memory, sizeof memory)) > 0;)
        for (long at = 0; at < size;) {
            const struct file_dirent *entry = (const void *)(memory + at);
            at += entry->size;
            if (entry->type != DT_DIR || entry->name[0] == '.' || !text_starts_with(entry->name, prefix))
                continue;
            const struct cgroup cgroup = join_path(path, entry->name);
            is_clear &= remove_one(&cgroup);
        }
    file_close_fd(&folder);
    return is_clear;
}

static void clear(const struct cgroup_tree *tree)
{
    const struct timespec pause = {.tv_nsec = CLEAR_ROUND_MS * 1000000L};
    for (int round = 0; round < CLEAR_ROUND_COUNT && !remove_below(tree->own, tree->prefix); round++)
        nanosleep(&pause, NULL);
}

// Removes cgroups left by agents that were killed and never restarted. The kernel refuses to remove any that
// still has processes.
static void remove_stale(const struct cgroup_tree *tree)
{
    DIR *folder = opendir(tree->own);
    const struct dirent *entry;
    int pid;
    while (folder && (entry = readdir(folder)))
        if (sscanf(entry->d_name, "katydid-%*x.%*x-%9d-", &pid) == 1 && kill(pid, 0) != 0 && errno == ESRCH)
            rmdir(join_path(tree->own, entry->d_name).path);
    if (folder)
        closedir(folder);
}

// --- detecting cgroup support ---

static bool is_mounted(const char *path, unsigned long type)
{
    struct statfs system;
    return statfs(path, &system) == 0 && (unsigned long)system.f_type == type;
}

// Returns the mount point of cgroup v2, or NULL if it is not mounted. Sets `tree->kind`.
static const char *find_mount(struct cgroup_tree *tree)
{
    tree->kind = "v2";
    if (is_mounted(MOUNT, CGROUP2_SUPER_MAGIC))
        return MOUNT;
    tree->kind = "hybrid";
    if (is_mounted(MOUNT "/unified", CGROUP2_SUPER_MAGIC))
        return MOUNT "/unified";
    bool is_v1 =
        is_mounted(MOUNT "/memory", CGROUP_SUPER_MAGIC) || is_mounted(MOUNT "/cpu", CGROUP_SUPER_MAGIC);
    tree->kind = is_v1 ? "v1" : "none";
    return NULL;
}

// Finds the agent's own cgroup. In a container the path may belong to another namespace, so it is used only
// if it lists our pid.
static void find_own(struct cgroup_tree *tree, const char *mount)
{
    char *text = load("/proc/self", "cgroup"), *rest, pid[16];
    const char *line = strtok_r(text, "\n", &rest);
    while (line && !text_starts_with(line, "0::"))
        line = strtok_r(NULL, "\n", &rest);
    snprintf(pid, sizeof pid, "%d", (int)getpid());
    if (!line || snprintf(tree->own, sizeof tree->own, "%s%s", mount, line + 3) >= (int)sizeof tree->own ||
        !has_word(tree->own, "cgroup.procs", pid) || access(tree->own, W_OK) != 0 ||
        access(join_path(tree->own, "cgroup.procs").path, W_OK) != 0)
        tree->own[0] = '\0';
    free(text);
}

static bool is_alone(const struct cgroup_tree *tree)
{
    AUTO_FREE char *text = load(tree->own, "cgroup.procs");
    char *end;
    return strtol(text, &end, 10) == getpid() && strcmp(end, "\n") == 0;
}

static bool set_controllers(const struct cgroup_tree *tree, char sign)
{
    const struct cgroup own = join_path(tree->own, ".");
    bool has_any = false;
    for (size_t i = 0; i < COUNT_OF(CONTROLLERS); i++)
        has_any |= cgroup_write(&own, "cgroup.subtree_control", "%c%s", sign, CONTROLLERS[i]);
    return has_any;
}

static void leave_leaf(struct cgroup_tree *tree)
{
    const struct cgroup own = join_path(tree->own, ".");
    (void)cgroup_write(&own, "cgroup.procs", "0");
    rmdir(join_path(tree->own, AGENT_LEAF).path);
    tree->is_in_leaf = false;
}

static void enter_leaf(struct cgroup_tree *tree)
{
    const struct cgroup leaf = join_path(tree->own, AGENT_LEAF);
    tree->is_in_leaf = (mkdir(leaf.path, 0755) == 0 || errno == EEXIST) &&
                       cgroup_write(&leaf, "cgroup.procs", "0") && set_controllers(tree, '+');
    if (!tree->is_in_leaf)
        leave_leaf(tree);
}

void cgroup_open(struct cgroup_tree *tree, int directory)
{
    struct stat status;
    *tree = (struct cgroup_tree){0};
    const char *mount = find_mount(tree);
    if (!mount || fstat(directory, &status) != 0)
        return;
    find_own(tree, mount);
    if (!tree->own[0])
        return;
    size_t size = (size_t)snprintf(tree->prefix, sizeof tree->prefix, "katydid-%llx.%llx-",
                                   (unsigned long long)status.st_dev, (unsigned long long)status.st_ino);
    clear(tree);
    remove_stale(tree);
    snprintf(tree->prefix + size, sizeof tree->prefix - size, "%d-", (int)getpid());
    if (is_alone(tree))
        enter_leaf(tree);
    tree->has_memory = has_word(tree->own, "cgroup.subtree_control", "memory");
    tree->has_cpu = has_word(tree->own, "cgroup.subtree_control", "cpu");
    tree->has_pids = has_word(tree->own, "cgroup.subtree_control", "pids");
}

void cgroup_abandon(const struct cgroup_tree *tree)
{
    if (tree->own[0])
        clear(tree);
    if (tree->is_in_leaf)
        // Disable the controllers, or the kernel would let no process start in the agent's original cgroup
        // again.
        (void)set_controllers(tree, '-');
}

void cgroup_close(struct cgroup_tree *tree)
{
    cgroup_abandon(tree);
    if (tree->is_in_leaf)
        leave_leaf(tree);
    free(tree->dying);
    *tree = (struct cgroup_tree){0};
}

// --- per-run cgroups ---

struct cgroup cgroup_get(const struct cgroup_tree *tree, uint64_t number)
{
    char name[sizeof tree->prefix + 24];
    snprintf(name, sizeof name, "%s%llu", tree->prefix, (unsigned long long)number);
    return join_path(tree->own, name);
}

uint64_t cgroup_add(struct cgroup_tree *tree)
{
    if (!tree->own[0] || mkdir(cgroup_get(tree, ++tree->last_number).path, 0755) != 0)
        return 0;
    return tree->last_number;
}

void cgroup_adopt(const struct cgroup *cgroup, pid_t pid)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/%ld", (long)pid);
    AUTO_FREE char *ours = load("/proc/self", "cgroup");
    AUTO_FREE char *theirs = load(path, "cgroup");
    if (strcmp(ours, theirs) == 0)
        (void)cgroup_write(cgroup, "cgroup.procs", "%ld", (long)pid);
}

void cgroup_release(const struct cgroup_tree *tree, uint64_t number)
{
    const struct cgroup from = cgroup_get(tree, number),
                        to = join_path(tree->own, tree->is_in_leaf ? AGENT_LEAF : ".");
    bool has_moved = true;
    // Repeat the move, because processes may fork while it is in progress.
    for (int round = 0; has_moved && round < RELEASE_ROUND_COUNT; round++) {
        char *text = load(from.path, "cgroup.procs"), *rest;
        has_moved = false;
        for (const char *word = strtok_r(text, "\n", &rest); word; word = strtok_r(NULL, "\n", &rest))
            has_moved |= atoi(word) > 1 && cgroup_write(&to, "cgroup.procs", "%s", word);
        free(text);
    }
}

void cgroup_remove(struct cgroup_tree *tree, uint64_t number)
{
    const struct cgroup cgroup = cgroup_get(tree, number);
    if (!remove_one(&cgroup))
        *APPEND(tree->dying, tree->dying_count, tree->dying_capacity) = number;
}

void cgroup_tidy(struct cgroup_tree *tree)
{
    for (size_t i = tree->dying_count; i-- > 0;) {
        const struct cgroup cgroup = cgroup_get(tree, tree->dying[i]);
        if (remove_one(&cgroup))
            tree->dying[i] = tree->dying[--tree->dying_count];
    }
}
