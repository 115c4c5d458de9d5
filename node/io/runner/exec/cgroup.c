#include "node/io/runner/exec/cgroup.h"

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
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "node/io/file.h"
#include "proto/text.h"

#define MOUNT "/sys/fs/cgroup"
#define ASIDE "katydid-agent"

enum {
    FILE_SIZE_MAX = 4 * 1024 * 1024,
    CLEAR_ROUND_COUNT = 400,
    CLEAR_ROUND_MS = 5,
    RELEASE_ROUND_COUNT = 8,
};

static const char *const CONTROLLERS[] = {"memory", "cpu", "pids", "io"};

// --- files -------------------------------------------------------------------

// An empty path, which names nothing, when it gets too long.
static struct cgroup below(const char *path, const char *name)
{
    struct cgroup cgroup;
    if (!path[0] || snprintf(cgroup.path, sizeof cgroup.path, "%s/%s", path, name) >= (int)sizeof cgroup.path)
        cgroup.path[0] = '\0';
    return cgroup;
}

// The caller's to free; "" when it cannot be read.
static char *load(const char *path, const char *file)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    (void)file_load(below(path, file).path, FILE_SIZE_MAX, &text);
    buffer_add_u8(&text, 0);
    return base_copy_text((const char *)text.data);
}

static bool has_word(const char *path, const char *file, const char *wanted)
{
    char *text = load(path, file), *rest;
    const char *word = strtok_r(text, " \n", &rest);
    while (word && strcmp(word, wanted) != 0)
        word = strtok_r(NULL, " \n", &rest);
    bool has = word != NULL;
    free(text);
    return has;
}

bool cgroup_write(const struct cgroup *cgroup, const char *file, const char *text, ...)
{
    char line[64];
    va_list arguments;
    va_start(arguments, text);
    vsnprintf(line, sizeof line, text, arguments);
    va_end(arguments);
    int fd = open(below(cgroup->path, file).path, O_WRONLY | O_CLOEXEC);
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
    (void)cgroup_write(cgroup, "cgroup.freeze",
                       "1"); // before Linux 5.14: one by one, and none forks meanwhile
    char *text = load(cgroup->path, "cgroup.procs"), *rest;
    for (const char *word = strtok_r(text, "\n", &rest); word; word = strtok_r(NULL, "\n", &rest))
        if (atoi(word) > 1)
            kill(atoi(word), SIGKILL);
    free(text);
}

// --- removing ----------------------------------------------------------------

static bool remove_below(const char *path, const char *prefix);

// False: somebody is still in it. A command may have made cgroups of its own there.
static bool remove_one(const struct cgroup *cgroup)
{
    if (rmdir(cgroup->path) == 0 || errno != EBUSY)
        return true;
    cgroup_kill(cgroup);
    return remove_below(cgroup->path, "") && rmdir(cgroup->path) == 0;
}

static bool remove_below(const char *path, const char *prefix)
{
    bool is_clear = true;
    DIR *folder = opendir(path);
    const struct dirent *entry;
    while (folder && (entry = readdir(folder))) {
        if (entry->d_type != DT_DIR || entry->d_name[0] == '.' || !text_starts_with(entry->d_name, prefix))
            continue;
        const struct cgroup cgroup = below(path, entry->d_name);
        is_clear &= remove_one(&cgroup);
    }
    if (folder)
        closedir(folder);
    return is_clear;
}

static void clear(const struct cgroup_tree *tree)
{
    const struct timespec pause = {.tv_nsec = CLEAR_ROUND_MS * 1000000L};
    for (int round = 0; round < CLEAR_ROUND_COUNT && !remove_below(tree->own, tree->prefix); round++)
        nanosleep(&pause, NULL);
}

// Of agents that were killed whole and never came back. The kernel removes none that has a process.
static void remove_forsaken(const struct cgroup_tree *tree)
{
    DIR *folder = opendir(tree->own);
    const struct dirent *entry;
    int pid;
    while (folder && (entry = readdir(folder)))
        if (sscanf(entry->d_name, "katydid-%*x.%*x-%9d-", &pid) == 1 && kill(pid, 0) != 0 && errno == ESRCH)
            rmdir(below(tree->own, entry->d_name).path);
    if (folder)
        closedir(folder);
}

// --- what the machine offers -------------------------------------------------

static bool is_mounted(const char *path, unsigned long type)
{
    struct statfs system;
    return statfs(path, &system) == 0 && (unsigned long)system.f_type == type;
}

// Where v2 is mounted; NULL: nowhere.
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

// In a container the path may be that of another view: it counts only if we are found there.
static void find_own(struct cgroup_tree *tree, const char *mount)
{
    char *text = load("/proc/self", "cgroup"), *rest, pid[16];
    const char *line = strtok_r(text, "\n", &rest);
    while (line && !text_starts_with(line, "0::"))
        line = strtok_r(NULL, "\n", &rest);
    snprintf(pid, sizeof pid, "%d", (int)getpid());
    if (!line || snprintf(tree->own, sizeof tree->own, "%s%s", mount, line + 3) >= (int)sizeof tree->own ||
        !has_word(tree->own, "cgroup.procs", pid) || access(tree->own, W_OK) != 0 ||
        access(below(tree->own, "cgroup.procs").path, W_OK) != 0)
        tree->own[0] = '\0';
    free(text);
}

static bool is_alone(const struct cgroup_tree *tree)
{
    char *text = load(tree->own, "cgroup.procs"), *end;
    bool is = strtol(text, &end, 10) == getpid() && strcmp(end, "\n") == 0;
    free(text);
    return is;
}

static bool turn_controllers(const struct cgroup_tree *tree, char sign)
{
    const struct cgroup own = below(tree->own, ".");
    bool has_any = false;
    for (size_t i = 0; i < COUNT_OF(CONTROLLERS); i++)
        has_any |= cgroup_write(&own, "cgroup.subtree_control", "%c%s", sign, CONTROLLERS[i]);
    return has_any;
}

static void step_back(struct cgroup_tree *tree)
{
    const struct cgroup own = below(tree->own, ".");
    (void)cgroup_write(&own, "cgroup.procs", "0");
    rmdir(below(tree->own, ASIDE).path);
    tree->has_stepped_aside = false;
}

static void step_aside(struct cgroup_tree *tree)
{
    const struct cgroup aside = below(tree->own, ASIDE);
    tree->has_stepped_aside = (mkdir(aside.path, 0755) == 0 || errno == EEXIST) &&
                              cgroup_write(&aside, "cgroup.procs", "0") && turn_controllers(tree, '+');
    if (!tree->has_stepped_aside)
        step_back(tree);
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
    remove_forsaken(tree);
    snprintf(tree->prefix + size, sizeof tree->prefix - size, "%d-", (int)getpid());
    if (is_alone(tree))
        step_aside(tree);
    tree->has_memory = has_word(tree->own, "cgroup.subtree_control", "memory");
    tree->has_cpu = has_word(tree->own, "cgroup.subtree_control", "cpu");
    tree->has_pids = has_word(tree->own, "cgroup.subtree_control", "pids");
}

void cgroup_abandon(const struct cgroup_tree *tree)
{
    if (tree->own[0])
        clear(tree);
    if (tree->has_stepped_aside)
        (void)turn_controllers(tree, '-'); // or no process could be started in OWN again
}

void cgroup_close(struct cgroup_tree *tree)
{
    cgroup_abandon(tree);
    if (tree->has_stepped_aside)
        step_back(tree);
    free(tree->dying);
    *tree = (struct cgroup_tree){0};
}

// --- of runs -----------------------------------------------------------------

struct cgroup cgroup_get(const struct cgroup_tree *tree, uint64_t number)
{
    char name[sizeof tree->prefix + 24];
    snprintf(name, sizeof name, "%s%llu", tree->prefix, (unsigned long long)number);
    return below(tree->own, name);
}

uint64_t cgroup_add(struct cgroup_tree *tree)
{
    if (!tree->own[0] || mkdir(cgroup_get(tree, ++tree->last_number).path, 0755) != 0)
        return 0;
    return tree->last_number;
}

void cgroup_release(const struct cgroup_tree *tree, uint64_t number)
{
    const struct cgroup from = cgroup_get(tree, number),
                        to = below(tree->own, tree->has_stepped_aside ? ASIDE : ".");
    bool has_moved = true;
    for (int round = 0; has_moved && round < RELEASE_ROUND_COUNT; round++) { // they may fork meanwhile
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
