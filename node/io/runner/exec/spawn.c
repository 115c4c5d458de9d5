#include "node/io/runner/exec/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/io/file.h"
#include "node/io/runner/exec/background.h"
#include "proto/number_list.h"
#include "proto/reason.h"

enum {
    STACK_SIZE = 32 * 1024, // of the child until exec
    FILE_COUNT = 1024,      // soft limit of a job's descriptors
    UNSHARE = 1 << 1,       // CLOSE_RANGE_UNSHARE, which not every C library knows
    IO_OF_PROCESS = 1,      // these three are of ioprio_set, which no C library knows
    IO_LOW = 2 << 13 | 7,
    IO_IDLE = 3 << 13,
};

enum stage {
    STAGE_SETUP,
    STAGE_CGROUP,
    STAGE_CPUS,
    STAGE_USER,
    STAGE_INPUT,
    STAGE_HOME,
    STAGE_DIRECTORY,
    STAGE_EXEC,
    STAGE_INTERPRETER, // the program is there; what it names to run it is not
    STAGE_REHEARSED,
};

// What the child reads and where it says how far it came; lives on the parent's stack.
struct handover {
    const struct spawn_request *request;
    int input, output, errors; // ends for the child; input -1: /dev/null
    int cgroup;                // its cgroup.procs; -1: none
    const char *home;
    struct lifeline lifeline;
    cpu_set_t cpus;
    pid_t parent;
    bool is_root;
    enum stage stage;
    bool has_failed;
    int error;
    char first_line[64]; // of a program whose interpreter is missing
    struct flaw flaw;
};

// The child runs on a stack the sanitizers do not know.
#define IN_CHILD __attribute__((no_sanitize("address", "undefined")))

// The C library's wrappers would try to switch every thread of a process whose memory we only borrow.
#ifdef SYS_setresuid32
enum { SET_GROUPS = SYS_setgroups32, SET_GROUP = SYS_setresgid32, SET_USER = SYS_setresuid32 };
#else
enum { SET_GROUPS = SYS_setgroups, SET_GROUP = SYS_setresgid, SET_USER = SYS_setresuid };
#endif

IN_CHILD static bool fail(struct handover *handover, enum stage stage)
{
    handover->stage = stage;
    handover->error = errno;
    handover->has_failed = true;
    return false;
}

IN_CHILD static bool enter_cgroup(struct handover *handover)
{
    return handover->cgroup < 0 || syscall(SYS_write, handover->cgroup, "0", 1) == 1 ||
           fail(handover, STAGE_CGROUP);
}

// While it has the runner's rights, which are those that the signal is sent with.
IN_CHILD static bool tie(struct handover *handover)
{
    const int *ends = handover->lifeline.ends;
    long self = syscall(SYS_getpid);
    return !ends[0] ||
           (syscall(SYS_fcntl, ends[0], F_SETOWN, self) == 0 &&
            syscall(SYS_fcntl, ends[1], F_SETOWN, self) == 0) ||
           fail(handover, STAGE_SETUP);
}

// Root without capabilities cannot say what its groups are, and is root all the same.
IN_CHILD static bool set_groups(const struct account *account)
{
    return syscall(SET_GROUPS, account->group_count, account->groups) == 0 ||
           (errno == EPERM && account->user == 0);
}

IN_CHILD static bool switch_user(struct handover *handover)
{
    const struct account *account = handover->request->account;
    if (handover->is_root &&
        (!set_groups(account) || syscall(SET_GROUP, account->group, account->group, account->group) != 0 ||
         syscall(SET_USER, account->user, account->user, account->user) != 0))
        return fail(handover, STAGE_USER);
    // After the switch, which would clear it.
    if ((!handover->lifeline.ends[0] && prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) != 0) ||
        getppid() != handover->parent)
        return fail(handover, STAGE_SETUP);
    if (!handover->request->limits.may_gain && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        return fail(handover, STAGE_SETUP);
    return true;
}

// Once our own descriptors are closed: while we hold more than a job may have, nothing more could be opened.
IN_CHILD static bool set_limits(struct handover *handover)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_CORE, &limit) != 0)
        return fail(handover, STAGE_SETUP);
    limit.rlim_cur = 0;
    if (setrlimit(RLIMIT_CORE, &limit) != 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return fail(handover, STAGE_SETUP);
    if (limit.rlim_cur > FILE_COUNT)
        limit.rlim_cur = FILE_COUNT;
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
        return fail(handover, STAGE_SETUP);
    return true;
}

// The hard limit too, or the command could raise it again.
IN_CHILD static bool lower_limit(unsigned resource, uint64_t most)
{
    struct rlimit limit;
    if (!most)
        return true;
    if (getrlimit(resource, &limit) != 0)
        return false;
    limit.rlim_max = limit.rlim_cur = most < limit.rlim_cur ? (rlim_t)most : limit.rlim_cur;
    return setrlimit(resource, &limit) == 0;
}

IN_CHILD static bool set_own_limits(struct handover *handover)
{
    const struct spawn_limits *limits = &handover->request->limits;
    int nice = (int)limits->nice, io = limits->ionice == DEFINITION_IONICE_IDLE ? IO_IDLE : IO_LOW;
    if (limits->cpus && sched_setaffinity(0, sizeof handover->cpus, &handover->cpus) != 0)
        return fail(handover, STAGE_CPUS);
    if (!lower_limit(RLIMIT_LOCKS, limits->keeps_background ? BACKGROUND_MARK : 0) ||
        !lower_limit(RLIMIT_DATA, limits->data_bytes) || !lower_limit(RLIMIT_NPROC, limits->task_count) ||
        (limits->ionice && syscall(SYS_ioprio_set, IO_OF_PROCESS, 0, io) != 0) ||
        (nice && getpriority(PRIO_PROCESS, 0) < nice && setpriority(PRIO_PROCESS, 0, nice) != 0))
        return fail(handover, STAGE_SETUP);
    return true;
}

// Until here the descriptors are the runner's own. With a copy of them all each start would take the longer,
// the more commands run already; so all above those for the command are never copied.
IN_CHILD static bool part_files(struct handover *handover)
{
    int last = handover->input;
    last = handover->output > last ? handover->output : last;
    last = handover->errors > last ? handover->errors : last;
    if (syscall(SYS_close_range, (unsigned)last + 1, ~0u, UNSHARE) != 0 && unshare(CLONE_FILES) != 0)
        return fail(handover, STAGE_SETUP);
    return true;
}

IN_CHILD static bool open_files(struct handover *handover)
{
    if (dup2(handover->output, STDOUT_FILENO) < 0 || dup2(handover->errors, STDERR_FILENO) < 0)
        return fail(handover, STAGE_SETUP);
    int input = handover->input >= 0 ? handover->input : open("/dev/null", O_RDONLY);
    if (input < 0 || dup2(input, STDIN_FILENO) < 0)
        return fail(handover, STAGE_INPUT);
    syscall(SYS_close_range, 3u, ~0u, 0u); // all are close-on-exec; this is for those a library forgot
    if (handover->request->gets_own_program && open("/proc/self/exe", O_PATH) != 3)
        return fail(handover, STAGE_SETUP);
    return true;
}

IN_CHILD static bool enter_directory(struct handover *handover)
{
    const char *directory = handover->request->directory;
    handover->stage = STAGE_DIRECTORY;
    if ((!directory || directory[0] != '/') && chdir(handover->home) != 0)
        return fail(handover, STAGE_HOME);
    if (directory && chdir(directory) != 0)
        return fail(handover, STAGE_DIRECTORY);
    return true;
}

// The system says "no such file" of a program that is there too, when the one it names to run it is not; and
// "wrong format" of a script that names none.
IN_CHILD static void try_program(struct handover *handover, const char *path)
{
    const struct spawn_request *request = handover->request;
    execve(path, request->argv, request->environment);
    int error = errno;
    int fd = error == ENOENT || error == ENOEXEC ? open(path, O_RDONLY | O_NONBLOCK) : -1;
    if (fd >= 0) {
        handover->stage = STAGE_INTERPRETER;
        if (read(fd, handover->first_line, sizeof handover->first_line - 1) < 0)
            handover->first_line[0] = '\0';
        close(fd);
    }
    errno = error;
}

// Looks in each folder like the shell does. A file that exists but may not be executed is remembered,
// so that "not executable" wins over "not found".
IN_CHILD static void execute(struct handover *handover)
{
    const struct spawn_request *request = handover->request;
    char candidate[PATH_MAX];
    bool seen = false;
    size_t name_size = 0;
    handover->stage = STAGE_EXEC;
    while (request->argv[0][name_size])
        if (request->argv[0][name_size++] == '/') {
            try_program(handover, request->argv[0]);
            return;
        }
    errno = ENOENT;
    for (const char *folder = request->path; *folder;) {
        size_t size = 0;
        while (folder[size] && folder[size] != ':')
            size++;
        if (size && size + name_size + 2 <= sizeof candidate) {
            for (size_t i = 0; i < size; i++)
                candidate[i] = folder[i];
            candidate[size] = '/';
            for (size_t i = 0; i <= name_size; i++)
                candidate[size + 1 + i] = request->argv[0][i];
            try_program(handover, candidate);
            if (errno == EACCES)
                seen = true;
            else if (errno != ENOENT && errno != ENOTDIR)
                return;
        }
        folder += folder[size] ? size + 1 : size;
    }
    errno = seen ? EACCES : ENOENT;
}

// False: that was all.
IN_CHILD static bool look(struct handover *handover)
{
    const struct spawn_request *request = handover->request;
    handover->stage = STAGE_EXEC;
    flaw_find(&request->subject, request->path, &handover->flaw);
    return !request->is_rehearsal || fail(handover, STAGE_REHEARSED);
}

IN_CHILD static int child_main(void *argument)
{
    struct handover *handover = argument;
    struct sigaction standard = {.sa_handler = SIG_DFL};
    sigset_t none;
    umask(022);
    if (setsid() < 0)
        fail(handover, STAGE_SETUP);
    else if (tie(handover) && enter_cgroup(handover) && switch_user(handover) && part_files(handover) &&
             open_files(handover) && enter_directory(handover) && set_limits(handover) &&
             set_own_limits(handover) && look(handover)) {
        sigaction(SIGPIPE, &standard, NULL);
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, NULL);
        execute(handover);
        fail(handover, handover->stage);
    }
    _exit(127);
}

static void explain_interpreter(const struct handover *handover, struct reason *ret_reason)
{
    const char *command = handover->request->argv[0], *line = handover->first_line;
    int length = (int)strcspn(line, "\r\n");
    char interpreter[sizeof handover->first_line];
    snprintf(interpreter, sizeof interpreter, "%.*s", length, line);
    if (handover->error == ENOEXEC && strncmp(line, "\177ELF", 4) == 0)
        *ret_reason = reason_make(REASON_EXEC_OTHER_PROCESSOR, command);
    else if (handover->error == ENOEXEC && strncmp(line, "#!", 2) != 0)
        *ret_reason = reason_make(REASON_EXEC_NO_SHEBANG, command);
    else if (handover->error == ENOEXEC)
        *ret_reason = reason_make(REASON_EXEC_EMPTY_SHEBANG, command);
    else if (strncmp(line, "#!", 2) != 0)
        *ret_reason = reason_make(REASON_EXEC_LOADER_MISSING, command);
    else if (line[length] == '\r')
        *ret_reason = reason_make(REASON_EXEC_CRLF, interpreter + 2, command);
    else
        *ret_reason = reason_make(REASON_EXEC_INTERPRETER_MISSING, interpreter + 2, command);
}

static void explain(const struct handover *handover, struct reason *ret_reason)
{
    const struct spawn_request *request = handover->request;
    const char *command = request->is_rehearsal ? request->subject.program : request->argv[0];
    const char *error = strerror(handover->error);
    const char *directory = request->directory ? request->directory : request->account->home;
    if (!handover->has_failed) {
        if (handover->stage == STAGE_DIRECTORY)
            *ret_reason = reason_make(REASON_DIRECTORY_HANGS, directory);
        else
            *ret_reason = reason_make(REASON_COMMAND_HANGS, command);
        return;
    }
    switch (handover->stage) {
    case STAGE_REHEARSED:
        ret_reason->packed[0] = '\0';
        break;
    case STAGE_INTERPRETER:
        explain_interpreter(handover, ret_reason);
        break;
    case STAGE_EXEC:
        if (handover->error == ENOENT || handover->error == ENOTDIR)
            *ret_reason = reason_make(REASON_EXEC_NOT_FOUND, command);
        else if (handover->error == EACCES || handover->error == ENOEXEC)
            *ret_reason = reason_make(REASON_EXEC_NOT_EXECUTABLE, command);
        else
            *ret_reason = reason_make(REASON_EXEC_ERROR, error, command);
        break;
    case STAGE_HOME:
        *ret_reason = reason_make(REASON_HOME_ERROR, error, handover->home);
        break;
    case STAGE_DIRECTORY:
        *ret_reason = reason_make(REASON_DIRECTORY_ERROR, error, directory);
        break;
    case STAGE_CGROUP:
        *ret_reason = reason_make(REASON_CGROUP_ERROR, error, request->limits.cgroup.path);
        break;
    case STAGE_CPUS:
        *ret_reason = reason_make(REASON_CPUS_UNAVAILABLE, request->limits.cpus);
        break;
    case STAGE_USER:
        *ret_reason = reason_make(REASON_USER_ERROR, error, request->account->name);
        break;
    case STAGE_INPUT:
        *ret_reason = reason_make(REASON_STDIN_ERROR, error);
        break;
    default:
        *ret_reason = reason_make(REASON_START_ERROR, error);
    }
}

static struct reason explain_flaw(const struct handover *handover)
{
    const struct flaw_subject *subject = &handover->request->subject;
    bool is_relevant = handover->request->is_rehearsal ? flaw_is_fatal(subject, &handover->flaw)
                                                       : flaw_is_of_script(&handover->flaw);
    return is_relevant ? flaw_explain(subject, &handover->flaw) : (struct reason){0};
}

// What the child could not do with system calls alone.
static bool prepare_limits(struct handover *handover)
{
    const struct spawn_limits *limits = &handover->request->limits;
    char path[CGROUP_PATH_ROOM + 16];
    struct number_list cpus;
    if (limits->cpus && number_list_parse(limits->cpus, NUMBER_LIST_MOST, &cpus))
        for (unsigned cpu = 0; cpu <= NUMBER_LIST_MOST; cpu++)
            if (number_list_has(&cpus, cpu))
                CPU_SET(cpu, &handover->cpus);
    if (!limits->cgroup.path[0])
        return true;
    snprintf(path, sizeof path, "%s/cgroup.procs", limits->cgroup.path);
    handover->cgroup = open(path, O_WRONLY | O_CLOEXEC);
    return handover->cgroup >= 0 || fail(handover, STAGE_CGROUP);
}

static pid_t clone_child(struct handover *handover, pid_t *ret_pid)
{
    _Alignas(16) char stack[STACK_SIZE];
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int flags = CLONE_VM | CLONE_VFORK | CLONE_PARENT_SETTID | SIGCHLD;
    pid_t pid = clone(child_main, stack + sizeof stack, flags | CLONE_FILES, handover, ret_pid);
    if (pid < 0 && errno == EINVAL) // qemu, as below containers of another processor: it can only fork
        pid = clone(child_main, stack + sizeof stack, flags, handover, ret_pid);
    int error = errno;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    errno = error;
    return pid;
}

bool spawn_open_pipes(struct spawn_pipes *ret_pipes)
{
    struct spawn_pipes pipes = {0};
    if (pipe2(pipes.output, O_CLOEXEC) != 0)
        return false;
    if (pipe2(pipes.errors, O_CLOEXEC) != 0) {
        close(pipes.output[0]);
        close(pipes.output[1]);
        return false;
    }
    fcntl(pipes.output[0], F_SETFL, O_NONBLOCK);
    fcntl(pipes.errors[0], F_SETFL, O_NONBLOCK);
    *ret_pipes = pipes;
    return true;
}

bool spawn_open_silence(struct spawn_pipes *ret_pipes)
{
    int output = open("/dev/null", O_WRONLY | O_CLOEXEC);
    int errors = output < 0 ? -1 : fcntl(output, F_DUPFD_CLOEXEC, 0);
    if (errors >= 0)
        *ret_pipes = (struct spawn_pipes){.output = {-1, output}, .errors = {-1, errors}};
    else if (output >= 0)
        close(output);
    return errors >= 0;
}

void spawn_close_writers(const struct spawn_pipes *pipes)
{
    close(pipes->output[1]);
    close(pipes->errors[1]);
}

bool spawn_exec(const struct spawn_request *request, const struct spawn_pipes *pipes, pid_t *ret_pid,
                struct spawn_words *ret_words)
{
    struct handover handover = {.request = request,
                                .input = request->input ? request->input : -1,
                                .cgroup = -1,
                                .home = account_start(request->account),
                                .output = pipes->output[1],
                                .errors = pipes->errors[1],
                                .lifeline = pipes->lifeline,
                                .parent = getpid(),
                                .is_root = geteuid() == 0};
    pid_t pid = -1;
    if (prepare_limits(&handover) &&
        (!request->standard_input.size ||
         (handover.input = file_open_holding(request->standard_input, false)) >= 0))
        pid = clone_child(&handover, ret_pid);
    if (pid < 0 && !handover.has_failed)
        fail(&handover, STAGE_SETUP);
    if (handover.cgroup >= 0)
        close(handover.cgroup);
    if (handover.input >= 0 && !request->input)
        close(handover.input);
    if (handover.has_failed && pid > 0) {
        __atomic_store_n(ret_pid, 0, __ATOMIC_RELEASE); // its number is anybody's from here on
        while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
            continue;
    }
    explain(&handover, &ret_words->reason);
    ret_words->flaw = explain_flaw(&handover);
    return !handover.has_failed;
}

bool spawn_start(const struct spawn_request *request, struct spawn_process *ret_process,
                 struct reason *ret_reason)
{
    struct spawn_pipes pipes;
    struct spawn_words words;
    pid_t pid = 0;
    if (!spawn_open_pipes(&pipes)) {
        *ret_reason = reason_make(REASON_START_ERROR, strerror(errno));
        return false;
    }
    bool is_started = spawn_exec(request, &pipes, &pid, &words);
    spawn_close_writers(&pipes);
    if (is_started) {
        *ret_process = (struct spawn_process){pid, pipes.output[0], pipes.errors[0]};
        return true;
    }
    *ret_reason = words.reason;
    close(pipes.output[0]);
    close(pipes.errors[0]);
    return false;
}

static void open_standard_files(void)
{
    int fd;
    do
        fd = open("/dev/null", O_RDWR);
    while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0)
        close(fd);
}

void spawn_prepare(void)
{
    struct rlimit limit;
    open_standard_files();
    for (int number = 1; number < NSIG; number++)
        signal(number, SIG_DFL);
    signal(SIGPIPE, SIG_IGN);
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
}
