#include "node/runner/exec/cleanup_process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/file.h"

// Large enough for 65,536 messages, because the runner does not wait when the pipe is full
enum { PIPE_SIZE = 1024 * 1024 };
enum { LIST_GROWTH_COUNT = 4096 };

struct report {
    uint64_t start_ticks;
    int32_t pid;
    int32_t is_stopped;
};

// Makes room for one more process, using mmap instead of malloc. Returns false if there is no memory.
static bool reserve_entry(struct descendants_list *list)
{
    if (list->count < list->capacity)
        return true;
    const size_t old_size = list->capacity * sizeof *list->items;
    const size_t size = old_size + LIST_GROWTH_COUNT * sizeof *list->items;
    void *items = old_size ? mremap(list->items, old_size, size, MREMAP_MAYMOVE)
                           : mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (items == MAP_FAILED)
        return false;
    list->items = items;
    list->capacity += LIST_GROWTH_COUNT;
    return true;
}

static void apply_report(struct descendants_list *stopped, const struct report *report)
{
    for (size_t i = stopped->count; i-- > 0;)
        if (stopped->items[i].pid == report->pid)
            stopped->items[i] = stopped->items[--stopped->count];
    if (report->is_stopped && reserve_entry(stopped))
        stopped->items[stopped->count++] =
            (struct descendants_process){.pid = report->pid, .start_ticks = report->start_ticks};
}

// Runs in a fork of the multithreaded runner, so it must not allocate: another thread may have held a lock of
// the allocator at the fork, and not every allocator releases its locks in the child (AddressSanitizer's in
// GCC 12 does not).
static _Noreturn void cleanup_main(int input, const struct cgroup_tree *tree)
{
    struct descendants_list stopped = {0};
    struct report report;
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    dup2(input, STDIN_FILENO);
    // Close all other descriptors, so that this process keeps no other pipe open and does not hold the lock
    // on the agent's directory.
    file_close_range(STDOUT_FILENO, INT_MAX);
    setsid();
    prctl(PR_SET_NAME, "katydid-cleanup", 0, 0, 0);
    while (read(STDIN_FILENO, &report, sizeof report) == sizeof report)
        apply_report(&stopped, &report);
    for (size_t i = 0; i < stopped.count; i++)
        descendants_signal(&stopped.items[i], SIGKILL);
    cgroup_abandon(tree);
    _exit(0);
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
    fcntl(ends[1], F_SETFL, O_NONBLOCK);
    fcntl(ends[1], F_SETPIPE_SZ, PIPE_SIZE);
    *cleanup = (struct cleanup_process){.pid = pid, .pipe = ends[1]};
}

void cleanup_process_ended(struct cleanup_process *cleanup, pid_t pid)
{
    if (!cleanup->pid || pid != cleanup->pid)
        return;
    close(cleanup->pipe);
    *cleanup = (struct cleanup_process){0};
}

void cleanup_process_close(struct cleanup_process *cleanup)
{
    pid_t pid = cleanup->pid;
    if (!pid)
        return;
    kill(pid, SIGKILL);
    while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
        continue;
    cleanup_process_ended(cleanup, pid);
}

void cleanup_process_renew(struct cleanup_process *cleanup, const struct cgroup_tree *tree)
{
    if (!cleanup->pid)
        return;
    cleanup_process_close(cleanup);
    cleanup_process_open(cleanup, tree);
}

void cleanup_process_track(const struct cleanup_process *cleanup, const struct descendants_process *process,
                           bool is_stopped)
{
    const struct report report = {process->start_ticks, process->pid, is_stopped};
    if (cleanup->pid)
        (void)!write(cleanup->pipe, &report, sizeof report);
}
