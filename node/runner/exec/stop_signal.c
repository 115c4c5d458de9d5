#include "node/runner/exec/stop_signal.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/os/file.h"

static const int NUMBERS[] = {
    [DEFINITION_KILL_SIGNAL_TERM] = SIGTERM,   [DEFINITION_KILL_SIGNAL_INT] = SIGINT,
    [DEFINITION_KILL_SIGNAL_QUIT] = SIGQUIT,   [DEFINITION_KILL_SIGNAL_HUP] = SIGHUP,
    [DEFINITION_KILL_SIGNAL_USR1] = SIGUSR1,   [DEFINITION_KILL_SIGNAL_USR2] = SIGUSR2,
    [DEFINITION_KILL_SIGNAL_WINCH] = SIGWINCH, [DEFINITION_KILL_SIGNAL_KILL] = SIGKILL,
};

// Decides by the executable, because a script's process is named after the script. Reading argv[0] can block,
// so that is only for an agent without CAP_SYS_PTRACE, as in a container.
static bool is_shell(pid_t pid)
{
    static const char *const SHELLS[] = {"sh",   "ash", "bash", "busybox", "dash",
                                         "fish", "ksh", "mksh", "zsh"};
    char path[64], program[PATH_MAX] = "";
    snprintf(path, sizeof path, "/proc/%ld/exe", (long)pid);
    if (readlink(path, program, sizeof program - 1) < 0) {
        snprintf(path, sizeof path, "/proc/%ld/cmdline", (long)pid);
        file_read_text(AT_FDCWD, path, 0, program, sizeof program);
    }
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
    struct process_set_list all = {0}, signalled = {0}, shells = {0};
    (void)process_set_find_more(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        const struct process_set_member *process = &all.items[i];
        const bool is_topmost = main_pid ? process->pid == main_pid : process->parent == set->supervisor;
        if (!contains(&stop->signalled, process)) {
            if (!is_topmost && !FIND_BY(shells.items, shells.count, pid, &process->parent))
                continue;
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
    *stop = (struct stop_signal){0};
}
