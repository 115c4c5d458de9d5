#include "node/runner/exec/background_processes.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/os/file.h"

enum { FILE_SIZE_MAX = 1024 * 1024 };

// Returns the number that follows `key` in /proc/PID/FILE, or -1 if there is none.
static long long read_number(pid_t pid, const char *file, const char *key)
{
    char path[64], *end = NULL;
    CLEANUP(buffer_deinit) struct buffer text = {0};
    snprintf(path, sizeof path, "/proc/%ld/%s", (long)pid, file);
    (void)file_load(path, FILE_SIZE_MAX, &text);
    buffer_add_u8(&text, 0);
    const char *at = strstr((const char *)text.data, key);
    long long number = at ? strtoll(at + strlen(key), &end, 10) : -1;
    return at && end != at + strlen(key) ? number : -1;
}

bool background_is_kept(pid_t pid, bool has_run_id)
{
    return read_number(pid, "limits", "\nMax file locks") == BACKGROUND_MARK ||
           (!has_run_id && read_number(pid, "status", "\nNoNewPrivs:") == 0);
}

static void read_until_closed(void)
{
    struct pollfd fds[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = STDOUT_FILENO, .events = POLLIN}};
    char dropped[16 * 1024];
    while ((fds[0].fd >= 0 || fds[1].fd >= 0) && poll(fds, COUNT_OF(fds), -1) > 0)
        for (size_t i = 0; i < COUNT_OF(fds); i++) {
            ssize_t size = fds[i].revents ? read(fds[i].fd, dropped, sizeof dropped) : 1;
            if (size == 0 || (size < 0 && errno != EAGAIN))
                fds[i].fd = -1;
        }
}

static _Noreturn void drain(int output, int errors)
{
    sigset_t none;
    dup2(output, STDIN_FILENO);
    dup2(errors, STDOUT_FILENO);
    // Close all other descriptors, so that this process keeps no other pipe open and does not hold the lock
    // on the agent's directory.
    file_close_range(STDERR_FILENO, INT_MAX);
    setsid();
    (void)!chdir("/");
    prctl(PR_SET_NAME, "katydid-drain", 0, 0, 0);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    read_until_closed();
    _exit(0);
}

static bool has_writer(int descriptor)
{
    struct pollfd end = {.fd = descriptor};
    return descriptor >= 0 && poll(&end, 1, 0) == 0;
}

void background_drain(int output, int errors)
{
    struct rlimit limit;
    if ((!has_writer(output) && !has_writer(errors)) || getrlimit(RLIMIT_LOCKS, &limit) != 0)
        return;
    pid_t pid = fork();
    if (pid == 0)
        drain(output, errors);
    limit.rlim_cur = BACKGROUND_MARK;
    // Mark the child as a background process to keep. The parent does this, so that it cannot mistake the
    // child for a leftover process and kill it.
    if (pid > 0)
        (void)prlimit(pid, RLIMIT_LOCKS, &limit, NULL);
}
