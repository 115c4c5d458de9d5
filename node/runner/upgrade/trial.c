#include "node/runner/upgrade/trial.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/agent_program.h"
#include "node/os/atomic_file_update.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/process_log.h"

#define DATABASE "katydid.db"
#define COPY     DATABASE "-old"

static_assert(UPGRADE_STATE_FORMAT_MAX == 2,
              "a trial must write the state in the format that it has inherited");

enum { HANG_S = 60, RESCUE_S = 5, HANDLER_STACK_SIZE = 256 << 10 };

static const int FATAL[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGTRAP, SIGABRT, SIGALRM};

static struct {   // all that the signal handler needs
    pid_t runner; // 0 unless a trial is open
    pid_t network;
    const struct upgrade_state *state;
    struct upgrade_state saved;         // what `file` describes
    volatile sig_atomic_t needs_rescue; // `saved` lacks the runs
    int file;
    char *program; // owned
    const char *const *argv;
    char **environment; // owned array; names `file`
    struct sigaction former[COUNT_OF(FATAL)];
    stack_t former_stack;
} trial;

static int copy_database(const struct agent_dir *dir)
{
    struct file_update copy = {.directory = dir->net, .path = COPY, .is_sole_writer = true};
    struct stat status;
    if (fstatat(dir->net, DATABASE "-wal", &status, AT_SYMLINK_NOFOLLOW) == 0 && status.st_size)
        return -EBUSY; // the network process has not closed the database
    CLEANUP(file_close_fd)
    int file = openat(dir->net, DATABASE, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0 || fstat(file, &status) != 0)
        return -errno;
    if (!S_ISREG(status.st_mode) ||
        status.st_uid != dir->network_user) // a hard link could name a file of root
        return -EPERM;
    return file_update_copy(&copy, file, 0600, status.st_uid, status.st_gid);
}

int trial_prepare(const struct agent_dir *dir, bool migrates)
{
    CLEANUP(file_close_fd) int folder = program_open_folder(dir->path);
    const int error = program_adopt(folder);
    return !error && migrates ? copy_database(dir) : error;
}

// The store installs a file with the suffix -undo (io/store/repair.h). It then finds by its redo log that
// commits are missing, and recovers the jobs and keys from its mirror.
void trial_undo(const struct agent_dir *dir)
{
    if (file_exists(dir->directory, PROGRAM_FOLDER "/" PROGRAM_TRIAL)) {
        process_log(EFFECT_WARNING, "an upgrade was not completed; the previous program stays in use");
        if (renameat(dir->net, COPY, dir->net, DATABASE "-undo") == 0 ? fsync(dir->net) != 0
                                                                      : errno != ENOENT) {
            process_log(EFFECT_ERROR, "cannot restore %s/net/" COPY ": %s", dir->path, strerror(errno));
            return;
        }
        (void)unlinkat(dir->directory, PROGRAM_FOLDER "/" PROGRAM_TRIAL, 0);
    }
    (void)unlinkat(dir->net, COPY, 0);
    (void)unlinkat(dir->net, COPY ".new", 0);
}

bool trial_is_open(void)
{
    return trial.runner && trial.runner == getpid(); // forked children inherit the signal handler
}

const char *trial_old_program(void)
{
    return trial.program;
}

static bool save(const struct upgrade_state *state)
{
    CLEANUP(file_close_fd) int file = upgrade_state_write(state);
    if (file < 0 || dup3(file, trial.file, O_CLOEXEC) < 0)
        return false;
    trial.saved = *state;
    return true;
}

static bool is_running(const struct children_entry *child)
{
    return child && child->report.phase == SUPERVISOR_RUNNING;
}

// Adds the runs whose command is running or whose files are being collected to the checkpoint, and then the
// streams. A run that is starting or ending may be half updated, so the old program takes it from the
// journal, as after any crash. This is not async-signal-safe. If it crashes or deadlocks, the handler runs
// again and uses what was saved until then.
static void rescue_runs(void)
{
    struct upgrade_state state = *trial.state;
    struct processes *processes = state.processes;
    size_t count = 0;
    trial.needs_rescue = false;
    alarm(RESCUE_S);
    for (size_t i = 0; i < processes->count; i++) {
        struct processes_run *run = processes->items[i];
        if (run->frame.pid &&
            (is_running(run->child) || processes_is_finishing(run) || (run->final_log && !run->child)))
            processes->items[count++] = run;
    }
    processes->count = count;
    processes_thaw_all(processes, clock_now_ms());
    state.streams = trial.saved.streams;
    (void)save(&state);
    struct streams *streams = state.streams = trial.state->streams;
    for (size_t i = 0; i < streams->count; i++)
        if (children_is_starting(streams->items[i]->command.child))
            streams->items[i]->command.child = NULL; // its lines are kept, and the command starts again
    (void)save(&state);
}

void trial_abort(void)
{
    static const char TEXT[] = "error: the new program has crashed, hung or failed to start; going back\n";
    if (!trial_is_open())
        return;
    if (trial.needs_rescue && syscall(SYS_gettid) == trial.runner) // another thread would race the main loop
        rescue_runs();
    alarm(0);
    (void)!write(STDERR_FILENO, TEXT, sizeof TEXT - 1);
    if (trial.network && kill(trial.network, SIGKILL) == 0)
        waitpid(trial.network, NULL, 0);
    upgrade_state_keep_open(&trial.saved, true);
    (void)fcntl(trial.file, F_SETFD, 0);
    (void)lseek(trial.file, 0, SEEK_SET);
    // The cast is safe, because exec does not modify the strings.
    execve(trial.program, (char *const *)(uintptr_t)trial.argv, trial.environment);
    _exit(1);
}

static void on_fatal_signal(int number)
{
    trial_abort();
    signal(number, SIG_DFL);
    raise(number);
}

bool trial_begin(const struct upgrade_state *state, int file, const char *const *argv)
{
    static char stack[HANDLER_STACK_SIZE]; // the crash may be a stack overflow
    const struct sigaction action = {.sa_handler = on_fatal_signal, .sa_flags = SA_NODEFER | SA_ONSTACK};
    CLEANUP(file_close_fd) int folder = program_open_folder(state->dir->path);
    size_t count = 0;
    if (!program_is_running(folder, PROGRAM_TRIAL) ||
        asprintf(&trial.program, "%s/" PROGRAM_FOLDER "/" PROGRAM_CURRENT, state->dir->path) < 0)
        return false;
    while (environ[count])
        count++;
    trial.environment = base_copy(environ, (count + 1) * sizeof *environ);
    trial.runner = getpid();
    trial.state = state;
    trial.saved = *state;
    trial.file = file;
    trial.argv = argv;
    (void)sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, &trial.former_stack);
    for (size_t i = 0; i < COUNT_OF(FATAL); i++)
        sigaction(FATAL[i], &action, &trial.former[i]);
    prctl(PR_SET_NAME, PROGRAM_CURRENT, 0, 0, 0);
    alarm(HANG_S);
    return true;
}

void trial_checkpoint(bool has_runs, pid_t network)
{
    static struct processes no_runs;
    static struct streams no_streams;
    static struct children no_children;
    if (!trial_is_open())
        return;
    struct upgrade_state state = *trial.state;
    if (!has_runs) {
        no_runs.shared = state.processes->shared;
        state.processes = &no_runs;
        state.streams = &no_streams;
        state.children = &no_children;
    }
    trial.network = network;
    if (!save(&state))
        trial_abort();
    trial.needs_rescue = !has_runs;
    alarm(HANG_S);
}

int trial_commit(void)
{
    CLEANUP(file_close_fd) int folder = program_open_folder(trial.state->dir->path);
    const int error = program_commit(folder);
    if (!error)
        (void)unlinkat(trial.state->dir->net, COPY, 0);
    return error;
}

void trial_end(void)
{
    if (!trial_is_open())
        return;
    alarm(0);
    for (size_t i = 0; i < COUNT_OF(FATAL); i++)
        sigaction(FATAL[i], &trial.former[i], NULL);
    (void)sigaltstack(&trial.former_stack, NULL);
    trial.runner = 0;
    close(trial.file);
    free(trial.program);
    free(trial.environment);
}
