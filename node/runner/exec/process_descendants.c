#include "node/runner/exec/process_descendants.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/file.h"
#include "node/runner/exec/background_processes.h"
#include "node/runner/exec/environment.h"

// Read limit for /proc files; larger than the kernel's limit on a process's initial environment
enum { FILE_SIZE_MAX = 4 * 1024 * 1024 };

int descendants_adopt(void)
{
    return prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0 ? 0 : -errno;
}

// Reads the run id from the environment of a process. Returns false if it has none, has exited or cannot be
// read. The environment may hold secrets, so it passes only through buffers that are wiped.
static bool find_run(pid_t pid, struct run_id *ret_run)
{
    static const char NAME[] = ENVIRONMENT_RUN "=";
    char path[64], chunk[4096], entry[sizeof NAME + 2 * RUN_ID_SIZE + 1]; // a longer entry is truncated
    snprintf(path, sizeof path, "/proc/%ld/environ", (long)pid);
    CLEANUP(file_close_fd) int file = open(path, O_RDONLY | O_CLOEXEC);
    size_t used = 0, total = 0;
    bool is_found = false;
    for (ssize_t size; !is_found && total < FILE_SIZE_MAX && (size = read(file, chunk, sizeof chunk)) > 0;
         total += (size_t)size) {
        for (ssize_t i = 0; i < size && !is_found; i++) {
            if (chunk[i] && used + 1 < sizeof entry)
                entry[used++] = chunk[i];
            if (chunk[i])
                continue;
            entry[used] = '\0';
            used = 0;
            is_found = strncmp(entry, NAME, sizeof NAME - 1) == 0;
        }
    }
    const bool is_valid = is_found && hex_decode(entry + sizeof NAME - 1, ret_run->b, sizeof ret_run->b);
    sodium_memzero(chunk, sizeof chunk);
    sodium_memzero(entry, sizeof entry);
    return is_valid;
}

struct pids {
    pid_t *items; // owned
    size_t count, capacity;
};

static void add_pid(struct pids *pids, long pid)
{
    *APPEND(pids->items, pids->count, pids->capacity) = (pid_t)pid;
}

struct proc_stat {
    struct descendants_process process;
    pid_t parent, session;
    size_t thread_count;
    bool has_exited;
    char name[DESCENDANTS_NAME_SIZE]; // printable ASCII
};

// Parses /proc/PID/stat. Returns a zeroed struct if the process has exited.
static struct proc_stat read_stat(long pid)
{
    char path[64], text[1024];
    int parent, session, thread_count;
    unsigned long long start_ticks;
    snprintf(path, sizeof path, "/proc/%ld/stat", pid);
    file_read_text(AT_FDCWD, path, 0, text, sizeof text);
    const char *name_end = strrchr(text, ')'); // the process name may itself contain ')'
    if (!name_end ||
        sscanf(name_end, ") %*s %d %*s %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d %*s %llu",
               &parent, &session, &thread_count, &start_ticks) != 4)
        return (struct proc_stat){0};
    struct proc_stat result = {.process = {(pid_t)pid, start_ticks},
                               .parent = parent,
                               .session = session,
                               .thread_count = (size_t)thread_count,
                               .has_exited = name_end[2] == 'Z'};
    const char *name = text + strcspn(text, "(") + 1;
    for (size_t i = 0; name + i < name_end && i + 1 < sizeof result.name; i++)
        result.name[i] = (char)(name[i] >= ' ' && name[i] <= '~' ? name[i] : '?');
    return result;
}

// Lists the children of `parent`, or all processes if `parent` is 0.
static struct pids list_processes(long parent)
{
    struct pids pids = {0};
    DIR *folder = opendir("/proc");
    const struct dirent *entry;
    while (folder && (entry = readdir(folder))) {
        long pid = strtol(entry->d_name, NULL, 10);
        if (pid > 0 && (!parent || read_stat(pid).parent == parent))
            add_pid(&pids, pid);
    }
    if (folder)
        closedir(folder);
    return pids;
}

static struct pids list_children(void)
{
    char path[64];
    struct pids pids = {0};
    CLEANUP(buffer_deinit) struct buffer text = {0};
    snprintf(path, sizeof path, "/proc/self/task/%ld/children", (long)getpid());
    if (file_load(path, FILE_SIZE_MAX, &text) != 0)
        // This kernel has no `children` file in /proc, so scan all processes instead.
        return list_processes(getpid());
    buffer_add_u8(&text, 0);
    char *rest = (char *)text.data;
    for (;;) {
        char *end;
        long pid = strtol(rest, &end, 10);
        if (end == rest)
            break;
        add_pid(&pids, pid);
        rest = end;
    }
    return pids;
}

size_t descendants_sweep(const struct descendants_filter *filter, bool any_live)
{
    size_t killed = 0;
    struct pids pids = list_children();
    for (size_t i = 0; i < pids.count; i++) {
        struct run_id run;
        if (filter->is_tracked(filter->context, pids.items[i]))
            continue;
        bool has_run_id = find_run(pids.items[i], &run);
        if ((has_run_id ? filter->is_live(filter->context, &run) : any_live) ||
            (!filter->denies_background && background_is_kept(pids.items[i], has_run_id)))
            continue;
        // The process is our unreaped child, so its pid cannot have been reused.
        killed += kill(pids.items[i], SIGKILL) == 0;
    }
    free(pids.items);
    return killed;
}

size_t descendants_kill_everywhere(const struct descendants_filter *filter)
{
    size_t killed = 0;
    struct pids pids = list_processes(0);
    for (size_t i = 0; i < pids.count; i++) {
        struct run_id run;
        if (pids.items[i] != getpid() && find_run(pids.items[i], &run) &&
            !filter->is_live(filter->context, &run))
            killed += kill(pids.items[i], SIGKILL) == 0;
    }
    free(pids.items);
    return killed;
}

// --- processes of a run in progress ---

static bool is_listed(const struct descendants_list *list, pid_t pid)
{
    return FIND_BY(list->items, list->count, pid, &pid) != NULL;
}

static bool is_adopted_from(const struct descendants_family *family, pid_t pid)
{
    struct run_id run;
    return !family->filter->is_tracked(family->filter->context, pid) && find_run(pid, &run) &&
           run_id_equal(&run, family->run);
}

static bool is_leftover(const struct descendants_family *family, const struct proc_stat *orphan,
                        bool is_only_run)
{
    struct run_id run;
    const pid_t pid = orphan->process.pid;
    if (!pid || orphan->has_exited)
        return false;
    if (orphan->session == family->leader)
        return true;
    const bool has_run_id = find_run(pid, &run);
    return (has_run_id ? run_id_equal(&run, family->run) : is_only_run) &&
           (family->filter->denies_background || !background_is_kept(pid, has_run_id));
}

void descendants_name_leftover(const struct descendants_family *family, bool is_only_run,
                               char ret_name[DESCENDANTS_NAME_SIZE])
{
    struct pids pids = list_children();
    ret_name[0] = '\0';
    for (size_t i = 0; i < pids.count && !ret_name[0]; i++) {
        if (family->filter->is_tracked(family->filter->context, pids.items[i]))
            continue;
        const struct proc_stat orphan = read_stat(pids.items[i]);
        if (is_leftover(family, &orphan, is_only_run))
            memcpy(ret_name, orphan.name, sizeof orphan.name);
    }
    free(pids.items);
}

static void add_process(struct descendants_list *list, const struct proc_stat *proc_stat)
{
    if (!is_listed(list, proc_stat->process.pid))
        *APPEND(list->items, list->count, list->capacity) = proc_stat->process;
}

bool descendants_find_more(const struct descendants_family *family, struct descendants_list *list)
{
    struct pids pids = list_processes(0);
    AUTO_FREE struct proc_stat *all = base_alloc(pids.count + 1, sizeof *all);
    size_t count_before = list->count;
    pid_t self = getpid();
    for (size_t i = 0; i < pids.count; i++) {
        all[i] = read_stat(pids.items[i]);
        if (all[i].parent == self &&
            (all[i].session == family->leader || is_adopted_from(family, pids.items[i])))
            add_process(list, &all[i]);
    }
    for (size_t next = 0; next < list->count; next++)
        for (size_t i = 0; i < pids.count; i++)
            if (all[i].parent == list->items[next].pid)
                add_process(list, &all[i]);
    free(pids.items);
    return list->count > count_before;
}

void descendants_signal(const struct descendants_process *process, int signal)
{
    const struct descendants_process now = read_stat(process->pid).process;
    if (now.pid && now.start_ticks == process->start_ticks)
        kill(now.pid, signal);
}

size_t descendants_count_tasks(uid_t user)
{
    struct pids pids = list_processes(0);
    size_t count = 0;
    for (size_t i = 0; i < pids.count; i++) {
        char path[64];
        struct stat status;
        snprintf(path, sizeof path, "/proc/%ld", (long)pids.items[i]);
        if (stat(path, &status) == 0 && status.st_uid == user)
            count += read_stat(pids.items[i]).thread_count;
    }
    free(pids.items);
    return count;
}
