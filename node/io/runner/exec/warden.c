#include "node/io/runner/exec/warden.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PIPE_SIZE = 1024 * 1024 }; // the runner does not wait for it: room for 65,536 words

struct word {
    uint64_t born_ticks;
    int32_t pid;
    int32_t is_stopped;
};

// Whoever waits for the end of a pipe, or for the lock of the directory, must not wait for us.
static void keep_only(int input)
{
    dup2(input, STDIN_FILENO);
    if (syscall(SYS_close_range, 1u, ~0u, 0u) != 0)
        for (long fd = sysconf(_SC_OPEN_MAX); fd-- > 1;)
            close((int)fd);
}

static void note(struct descendants_list *stopped, const struct word *word)
{
    for (size_t i = stopped->count; i-- > 0;)
        if (stopped->items[i].pid == word->pid)
            stopped->items[i] = stopped->items[--stopped->count];
    if (word->is_stopped)
        *APPEND(stopped->items, stopped->count, stopped->capacity) =
            (struct descendants_process){.pid = word->pid, .born_ticks = word->born_ticks};
}

static _Noreturn void watch(int input, const struct cgroup_tree *tree)
{
    struct descendants_list stopped = {0};
    struct word word;
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    keep_only(input);
    setsid();
    prctl(PR_SET_NAME, "katydid-warden", 0, 0, 0);
    while (read(STDIN_FILENO, &word, sizeof word) == sizeof word)
        note(&stopped, &word);
    for (size_t i = 0; i < stopped.count; i++)
        descendants_signal(&stopped.items[i], SIGKILL);
    cgroup_abandon(tree);
    _exit(0);
}

void warden_open(struct warden *warden, const struct cgroup_tree *tree)
{
    int ends[2];
    if (warden->pid || pipe2(ends, O_CLOEXEC) != 0)
        return;
    pid_t pid = fork();
    if (pid == 0)
        watch(ends[0], tree);
    close(ends[0]);
    if (pid < 0) {
        close(ends[1]);
        return;
    }
    fcntl(ends[1], F_SETFL, O_NONBLOCK);
    fcntl(ends[1], F_SETPIPE_SZ, PIPE_SIZE);
    *warden = (struct warden){.pid = pid, .pipe = ends[1]};
}

void warden_ended(struct warden *warden, pid_t pid)
{
    if (!warden->pid || pid != warden->pid)
        return;
    close(warden->pipe);
    *warden = (struct warden){0};
}

void warden_renew(struct warden *warden, const struct cgroup_tree *tree)
{
    pid_t pid = warden->pid;
    if (!pid)
        return;
    kill(pid, SIGKILL);
    while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
        continue;
    warden_ended(warden, pid);
    warden_open(warden, tree);
}

void warden_close(struct warden *warden)
{
    pid_t pid = warden->pid;
    if (!pid)
        return;
    (void)!write(warden->pipe, "", 1); // less than a word: a start that hangs may still hold the pipe
    warden_ended(warden, pid);
    kill(pid, SIGCONT);
    while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
        continue;
}

void warden_tell(const struct warden *warden, const struct descendants_process *process, bool is_stopped)
{
    const struct word word = {process->born_ticks, process->pid, is_stopped};
    if (warden->pid)
        (void)!write(warden->pipe, &word, sizeof word);
}
