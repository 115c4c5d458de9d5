#include "node/runner/exec/stop_signal.h"

#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

static const int NUMBERS[] = {
    [DEFINITION_KILL_SIGNAL_TERM] = SIGTERM,   [DEFINITION_KILL_SIGNAL_INT] = SIGINT,
    [DEFINITION_KILL_SIGNAL_QUIT] = SIGQUIT,   [DEFINITION_KILL_SIGNAL_HUP] = SIGHUP,
    [DEFINITION_KILL_SIGNAL_USR1] = SIGUSR1,   [DEFINITION_KILL_SIGNAL_USR2] = SIGUSR2,
    [DEFINITION_KILL_SIGNAL_WINCH] = SIGWINCH, [DEFINITION_KILL_SIGNAL_KILL] = SIGKILL,
};

// Reads the path of the process's executable into the zeroed `program`, if possible. Without CAP_SYS_PTRACE,
// as in a container, that takes the ids of its user. /proc/PID/cmdline is no alternative, because a job can
// block that read.
static void read_program(pid_t pid, char program[PATH_MAX])
{
    char path[64];
    struct stat owner;
    snprintf(path, sizeof path, "/proc/%ld/exe", (long)pid);
    if (readlink(path, program, PATH_MAX - 1) >= 0 || lstat(path, &owner) != 0)
        return;
    int death_signal = 0; // a change of ids resets this and `dumpable`
    prctl(PR_GET_PDEATHSIG, &death_signal, 0, 0, 0);
    const int dumpable = prctl(PR_GET_DUMPABLE, 0, 0, 0, 0);
    setfsgid(owner.st_gid);
    setfsuid(owner.st_uid);
    (void)!readlink(path, program, PATH_MAX - 1);
    setfsuid(geteuid());
    setfsgid(getegid());
    prctl(PR_SET_DUMPABLE, dumpable, 0, 0, 0);
    prctl(PR_SET_PDEATHSIG, death_signal, 0, 0, 0);
}

// Decides by the executable, because a script's process is named after the script.
static bool is_shell(pid_t pid)
{
    static const char *const SHELLS[] = {"sh",   "ash", "bash", "busybox", "dash",
                                         "fish", "ksh", "mksh", "zsh"};
    char program[PATH_MAX] = "";
    read_program(pid, program);
    char *slash = strrchr(program, '/'), *name = slash ? slash + 1 : program;
    name[strcspn(name, " -.0123456789")] = '\0'; // "ksh93", "bash (deleted)"
    for (size_t i = 0; i < COUNT_OF(SHELLS); i++)
        if (strcmp(name, SHELLS[i]) == 0)
            return true;
    return false;
}

static bool contains(const struct process_set_list *list, const struct process_set_member *process)
{
    const struct process_set_member *found = FIND_BY(list->items, list->count, pid, &process->pid);
    return found && found->start_ticks == process->start_ticks;
}

static void signal_topmost(struct stop_signal *stop, const struct process_set *set, pid_t main_pid)
{
    struct process_set_list all = {0}, signalled = {0}, shells = {0}, children = {0};
    (void)process_set_find_more(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        const struct process_set_member *process = &all.items[i];
        const bool is_orphan =
            process->parent == set->supervisor && (!main_pid || contains(&stop->children, process));
        const bool is_topmost = process->pid == main_pid || is_orphan;
        if (!contains(&stop->signalled, process)) {
            if (!is_topmost && !FIND_BY(shells.items, shells.count, pid, &process->parent)) {
                if (process->parent != main_pid &&
                    FIND_BY(signalled.items, signalled.count, pid, &process->parent))
                    *APPEND(children.items, children.count, children.capacity) = *process;
                continue;
            }
            if (stop->mode == DEFINITION_KILL_MODE_AUTO && is_shell(process->pid))
                *APPEND(shells.items, shells.count, shells.capacity) = *process;
            process_set_signal_member(process, NUMBERS[stop->signal]);
        }
        *APPEND(signalled.items, signalled.count, signalled.capacity) = *process;
    }
    free(all.items);
    free(shells.items);
    free(stop->signalled.items);
    stop->signalled = signalled;
    free(stop->children.items);
    stop->children = children;
}

void stop_signal_send(struct stop_signal *stop, const struct process_set *set, pid_t main_pid)
{
    if (stop->mode != DEFINITION_KILL_MODE_CONTROL_GROUP)
        signal_topmost(stop, set, main_pid);
    else if (!stop->has_begun)
        process_set_signal(set, NUMBERS[stop->signal]);
    if (!stop->has_begun)
        process_set_signal(set, SIGCONT); // a stopped process cannot handle a signal
    stop->has_begun = true;
}

void stop_signal_deinit(struct stop_signal *stop)
{
    free(stop->signalled.items);
    free(stop->children.items);
    *stop = (struct stop_signal){0};
}
