#include "node/runner/sandbox/network_child_supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/process_log.h"
#include "node/runner/sandbox/confine_process.h"
#include "proto/base/backoff.h"
#include "proto/base/text.h"

#if defined(__has_feature)
#if __has_feature(address_sanitizer)
#define HAS_ADDRESS_SANITIZER
#endif
#endif
#ifdef __SANITIZE_ADDRESS__
#define HAS_ADDRESS_SANITIZER
#endif

static const bool ALLOWED[4][4] = {
    // Valid state transitions, indexed by [from][to].
    [CHILD_DOWN] = {[CHILD_STARTING] = true},
    [CHILD_STARTING] = {[CHILD_UP] = true, [CHILD_ENDING] = true},
    [CHILD_UP] = {[CHILD_ENDING] = true},
    [CHILD_ENDING] = {[CHILD_DOWN] = true},
};

static const struct backoff RESTART = {CHILD_RETRY_MS_MIN, CHILD_RETRY_MS_MAX};

static void set_state(struct child *child, enum child_state state)
{
    assert(ALLOWED[child->state][state]);
    child->state = state;
}

void child_init(struct child *child, const struct agent_dir *dir, int control, int recovery,
                const int ports[2])
{
    *child = (struct child){.dir = dir,
                            .control = control,
                            .recovery = recovery,
                            .ports = {ports[0], ports[1]},
                            .link.fd = -1,
                            .exit_status = -1,
                            .retry_ms = CHILD_RETRY_MS_MIN};
}

bool child_is_connected(const struct child *child)
{
    return child->state == CHILD_STARTING || child->state == CHILD_UP;
}

void child_on_frame(struct child *child, uint64_t now_ms)
{
    child->last_frame_ms = now_ms;
    child->unanswered_starts = 0;
    if (child->state == CHILD_STARTING)
        set_state(child, CHILD_UP);
}

void child_reset_watchdog(struct child *child, uint64_t now_ms)
{
    child->last_frame_ms = now_ms;
}

void child_kill(struct child *child, const char *why)
{
    if (!child_is_connected(child))
        return;
    process_log(EFFECT_WARNING, "network process %ld: %s; killing it", (long)child->pid, why);
    set_state(child, CHILD_ENDING);
    child->kill_at_ms = UINT64_MAX;
    // Kill the child before closing the socket, or it would see the socket close and exit normally.
    kill(child->pid, SIGKILL);
    link_deinit(&child->link);
}

void child_closed(struct child *child, uint64_t now_ms)
{
    if (!child_is_connected(child))
        return;
    set_state(child, CHILD_ENDING);
    link_deinit(&child->link);
    child->kill_at_ms = now_ms + CHILD_EXIT_MS;
}

void child_send_pipes(struct child *child, const struct frame *frame, int output, int errors)
{
    if (!child_is_connected(child))
        return;
    const int pipes[LINK_DESCRIPTOR_COUNT_MAX] = {output, errors};
    int outcome = link_send(&child->link, frame, pipes, (size_t)(output >= 0) + (size_t)(errors >= 0));
    if (outcome == LINK_FULL)
        child_kill(child, "not reading its socket");
    else if (outcome != 0)
        child_closed(child, clock_now_ms());
}

void child_send(struct child *child, const struct frame *frame)
{
    child_send_pipes(child, frame, -1, -1);
}

static void stop(struct child *child, int number, uint64_t stop_at_ms)
{
    child->is_stopping = true;
    child->stop_at_ms = stop_at_ms;
    if (child_is_connected(child))
        kill(child->pid, number);
}

void child_stop(struct child *child, uint64_t now_ms)
{
    stop(child, SIGTERM, now_ms + CHILD_STOP_MS);
}

void child_stop_after_uploads(struct child *child, uint64_t now_ms)
{
    stop(child, SIGUSR1, now_ms + CHILD_UPLOAD_MS + CHILD_STOP_MS);
}

void child_resume(struct child *child)
{
    child->is_stopping = false;
    child->retry_at_ms = 0;
}

static void log_exit(const struct child *child, int status)
{
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGSYS)
        process_log(EFFECT_ERROR,
                    "network process %ld was killed for a forbidden system call (%llu times so far); this is "
                    "a bug or an attack",
                    (long)child->pid, (unsigned long long)child->violations);
    else if (WIFSIGNALED(status))
        process_log(EFFECT_WARNING,
                    "network process %ld was killed by signal %d; jobs keep running, restarting in %llu ms",
                    (long)child->pid, WTERMSIG(status), (unsigned long long)child->retry_ms);
    else if (WEXITSTATUS(status) != CHILD_STATUS_LEFT && WEXITSTATUS(status) != CHILD_STATUS_CLOCK_BACK &&
             (WEXITSTATUS(status) != CHILD_STATUS_REFUSED || child->starts > 1))
        process_log(EFFECT_WARNING,
                    "network process %ld exited with status %d; jobs keep running, restarting in %llu ms",
                    (long)child->pid, WEXITSTATUS(status), (unsigned long long)child->retry_ms);
}

// Returns true if the crash log (io/crash_log.h) has grown since the last call, so that restarts are leading
// to a quarantine. Only its size is read, because the child writes it.
static bool has_crash_log_grown(struct child *child)
{
    struct stat file;
    if (fstatat(child->dir->net, "crashes", &file, AT_SYMLINK_NOFOLLOW) < 0 ||
        file.st_size <= child->crash_log_bytes)
        return false;
    child->crash_log_bytes = file.st_size;
    return true;
}

void child_ended(struct child *child, int status, uint64_t now_ms)
{
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGSYS)
        child->violations++;
    if (has_crash_log_grown(child) || now_ms - child->started_ms >= CHILD_RETRY_RESET_MS)
        child->retry_ms = CHILD_RETRY_MS_MIN;
    if (!child->is_stopping)
        log_exit(child, status);
    child_closed(child, now_ms); // Does nothing if the child's socket was already closed.
    set_state(child, CHILD_DOWN);
    child->pid = 0;
    child->exit_status = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    child->retry_at_ms = now_ms + child->retry_ms;
    child->retry_ms = backoff_next_ms(&RESTART, child->retry_ms);
}

enum { PLACED_COUNT = CHILD_PORTS_WRITE_FD - CHILD_RUNNER_FD + 1 };

static bool place_descriptors(const int fds[PLACED_COUNT])
{
    int high[PLACED_COUNT];
    for (int i = 0; i < PLACED_COUNT; i++) { // first move them above the target range, to avoid collisions
        high[i] = fcntl(fds[i], F_DUPFD, CHILD_PORTS_WRITE_FD + 1);
        if (high[i] < 0)
            return false;
    }
    for (int i = 0; i < PLACED_COUNT; i++)
        if (dup2(high[i], CHILD_RUNNER_FD + i) < 0)
            return false;
    file_close_range(CHILD_PORTS_WRITE_FD + 1, INT_MAX);
    return fchdir(CHILD_NET_FD) == 0;
}

static bool become_owner(const struct agent_dir *dir)
{
    return !agent_dir_has_own_network_user(dir) || confine_become(dir->network_user, dir->network_group);
}

static bool is_passed_on(const char *variable)
{
    static const char *const PREFIXES[] = {
        "TZ=",
        "TZDIR=",
        "LANG=",
        "LC_",
        "JOURNAL_STREAM=",
#ifdef KATYDID_TESTING
        "KATYDID_CLOCK_OFFSET_MS=",
        "KATYDID_SCRAMBLE=",
#endif
        "LD_",
        "MALLOC_",
        // LD_*, MALLOC_* and UBSAN_OPTIONS are read by the loader, malloc and the sanitizer.
        "UBSAN_OPTIONS=",
    };
    for (size_t i = 0; i < COUNT_OF(PREFIXES); i++)
        if (text_starts_with(variable, PREFIXES[i]))
            return true;
    return false;
}

// Returns true if the environment variable's value is the path of a readable file. Such variables are passed
// to the child, because an LD_PRELOAD library may need them and a path is not a secret.
static bool names_file(const char *variable)
{
    const char *equals = strchr(variable, '=');
    return equals && equals[1] == '/' && access(equals + 1, R_OK) == 0;
}

// Arguments and environment of the network process. They are allocated before the fork, because another
// thread may hold a lock of the allocator at that moment, which would deadlock the child.
struct launch {
    const char **argv;  // owned
    char **environment; // owned; has space for all of the runner's variables and for `sanitizer_options`
    char sanitizer_options[1024];
};

static void launch_init(struct launch *launch, const struct child *child)
{
    size_t count = 0;
    while (environ[count])
        count++;
    *launch = (struct launch){.argv = base_alloc(child->argument_count + 3, sizeof *launch->argv),
                              .environment = base_alloc(count + 3, sizeof *launch->environment)};
    launch->argv[0] = "katydid";
    launch->argv[1] = CHILD_ARGUMENT;
    for (size_t i = 0; i < child->argument_count; i++)
        launch->argv[2 + i] = child->arguments[i];
#ifdef HAS_ADDRESS_SANITIZER
    // Disable LeakSanitizer, which needs fork and ptrace; the sandbox forbids both. Unit tests check for
    // leaks.
    const char *given = getenv("ASAN_OPTIONS");
    snprintf(launch->sanitizer_options, sizeof launch->sanitizer_options,
             "ASAN_OPTIONS=%s%sdetect_leaks=0:symbolize=0", given ? given : "", given ? ":" : "");
#endif
}

static void launch_deinit(struct launch *launch)
{
    free(launch->argv);
    free(launch->environment);
}

// Builds the child's environment from an allowlist, because the agent's environment may contain secrets such
// as a passphrase.
static char **choose_environment(struct launch *launch)
{
    const char *library = getenv("LD_PRELOAD");
    bool has_library = library && library[0];
    size_t kept = 0;
    // By default glibc caches up to 240 kB of freed blocks per thread, which memory_trim() cannot release.
    static char tunables[] = "GLIBC_TUNABLES=glibc.malloc.tcache_count=1";
    launch->environment[kept++] = tunables;
    if (launch->sanitizer_options[0])
        launch->environment[kept++] = launch->sanitizer_options;
    for (size_t i = 0; environ[i]; i++)
        if (is_passed_on(environ[i]) || (has_library && names_file(environ[i])))
            launch->environment[kept++] = environ[i];
    return launch->environment;
}

// Executes the network process in the forked child and never returns. Must not allocate memory.
static void become_network_process(const struct child *child, struct launch *launch, int socket, pid_t runner)
{
    const int fds[PLACED_COUNT] = {socket,          child->control,  child->dir->net,
                                   child->recovery, child->ports[0], child->ports[1]};
    sigset_t none;
    signal(SIGPIPE, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    if (place_descriptors(fds) && become_owner(child->dir) &&
        prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) == 0 && getppid() == runner)
        // The cast is safe, because execve does not modify argv.
        execve("/proc/self/exe", (char *const *)(uintptr_t)launch->argv, choose_environment(launch));
    fprintf(stderr, "network process: cannot start: %s\n", strerror(errno));
    _exit(127);
}

static int start(struct child *child, uint64_t now_ms)
{
    int fds[2];
    pid_t runner = getpid();
    int r = link_pair(fds);
    if (r != 0)
        return r;
    CLEANUP(launch_deinit) struct launch launch = {0};
    launch_init(&launch, child);
    pid_t pid = fork();
    if (pid == 0)
        become_network_process(child, &launch, fds[1], runner);
    int error = errno;
    close(fds[1]);
    if (pid < 0) {
        close(fds[0]);
        return -error;
    }
    link_init(&child->link, fds[0]);
    child->pid = pid;
    child->started_ms = child->last_frame_ms = now_ms;
    child->starts++;
    set_state(child, CHILD_STARTING);
    return 0;
}

static uint64_t silence_ms(const struct child *child)
{
    if (child->state == CHILD_STARTING)
        return CHILD_STARTUP_MS;
    return CHILD_SILENCE_MS + (child->is_idle ? FRAME_IDLE_BEAT_MS : 0);
}

bool child_tick(struct child *child, uint64_t now_ms)
{
    if (child_is_connected(child) && now_ms >= child->last_frame_ms + silence_ms(child))
        child_kill(child, "not responding");
    if (child->is_stopping && now_ms >= child->stop_at_ms)
        child_kill(child, "did not stop in time");
    if (child->state == CHILD_ENDING && now_ms >= child->kill_at_ms) {
        child->kill_at_ms = UINT64_MAX;
        kill(child->pid, SIGKILL);
    }
    if (child->state != CHILD_DOWN || child->is_stopping || now_ms < child->retry_at_ms)
        return false;
    child->unanswered_starts++;
    int r = start(child, now_ms);
    if (r == 0)
        return true;
    process_log(EFFECT_ERROR, "cannot start the network process: %s", strerror(-r));
    child->retry_at_ms = now_ms + child->retry_ms;
    child->retry_ms = backoff_next_ms(&RESTART, child->retry_ms);
    return false;
}

uint64_t child_deadline_ms(const struct child *child)
{
    if (child_is_connected(child))
        return MIN_OF(child->last_frame_ms + silence_ms(child),
                      child->is_stopping ? child->stop_at_ms : UINT64_MAX);
    if (child->state == CHILD_ENDING)
        return child->kill_at_ms;
    return child->is_stopping ? UINT64_MAX : child->retry_at_ms;
}
