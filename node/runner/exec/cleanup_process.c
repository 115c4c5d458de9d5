#include "node/runner/exec/cleanup_process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/file.h"

// Runs in a fork of the multithreaded runner, so it must not allocate: another thread may have held a lock of
// the allocator at the fork, and not every allocator releases its locks in the child (AddressSanitizer's in
// GCC 12 does not).
[[noreturn]] static void cleanup_main(int input, const struct cgroup_tree *tree)
{
    char byte;
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    dup2(input, STDIN_FILENO);
    // Close all other descriptors, so that this process keeps no other pipe open and does not hold the lock
    // on the agent's directory.
    file_close_range(STDOUT_FILENO, INT_MAX);
    setsid();
    prctl(PR_SET_NAME, "katydid-cleanup", 0, 0, 0);
    (void)!read(STDIN_FILENO, &byte, 1);
    cgroup_abandon(tree);
    _exit(0);
}

static void forget(void *context, const struct children_entry *entry)
{
    struct cleanup_process *cleanup = context;
    (void)entry;
    close(cleanup->pipe);
    *cleanup = (struct cleanup_process){.children = cleanup->children};
}

void cleanup_process_open(struct cleanup_process *cleanup, const struct cgroup_tree *tree)
{
    int ends[2];
    if (cleanup->pid || pipe2(ends, O_CLOEXEC) != 0)
        return;
    pid_t pid = fork();
    if (pid == 0)
        cleanup_main(ends[0], tree);
    close(ends[0]);
    if (pid < 0) {
        close(ends[1]);
        return;
    }
    cleanup->pid = pid;
    cleanup->pipe = ends[1];
    cleanup->child = children_add_plain(cleanup->children, pid, (struct children_owner){forget, cleanup});
}

void cleanup_process_close(struct cleanup_process *cleanup)
{
    pid_t pid = cleanup->pid;
    if (!pid)
        return;
    kill(pid, SIGKILL);
    while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
        continue;
    children_abandon(&cleanup->child);
    forget(cleanup, NULL);
}

void cleanup_process_renew(struct cleanup_process *cleanup, const struct cgroup_tree *tree)
{
    if (!cleanup->pid)
        return;
    cleanup_process_close(cleanup);
    cleanup_process_open(cleanup, tree);
}
