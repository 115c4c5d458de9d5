#include "node/runner/exec/side_command.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/runner/exec/process_set.h"

enum {
    BEGIN_SIGNAL = SIGUSR1,
    EXPIRE_SIGNAL = SIGALRM,
    CANCEL_SIGNAL = SIGTERM,
    PAUSE_MS = 1000,       // between tries
    REPEAT_MS = 10 * 1000, // after a success
    TICK_MS = 100,
    STUCK_MS = 10000, // for a helper that was asked to end
    TAIL_SIZE = 4096,
};

struct side_progress {             // written by the helper
    struct reason failure;         // of the last try
    volatile sig_atomic_t extra_s; // by which successes have put the deadline off
    volatile sig_atomic_t has_passed;
};

static struct reason explain_status(int status)
{
    if (WIFSIGNALED(status))
        return reason_make(REASON_SIGNAL, WTERMSIG(status), strsignal(WTERMSIG(status)));
    return status ? reason_make(REASON_EXIT, WEXITSTATUS(status), "") : (struct reason){0};
}

// --- in the helper ---

struct helper {
    struct spawn_request request;
    struct masker *masker; // may be NULL
    int signals;           // signalfd
    uint32_t order;        // the supervisor's latest signal, or 0
};

struct command_try {
    struct reason failure;
    struct buffer tail; // of the masked output
    struct masker_stream masking;
    uint64_t duration_ms;
};

// Waits for a signal, or until `source` (-1 for none) is readable.
static void await(struct helper *self, int source, int timeout_ms)
{
    struct pollfd ready[] = {{.fd = self->signals, .events = POLLIN}, {.fd = source, .events = POLLIN}};
    struct signalfd_siginfo info;
    (void)poll(ready, COUNT_OF(ready), timeout_ms);
    while (read(self->signals, &info, sizeof info) > 0)
        if (info.ssi_signo != SIGCHLD && (!self->order || info.ssi_signo != BEGIN_SIGNAL))
            self->order = info.ssi_signo;
}

// Returns false if `source` was empty.
static bool read_output(const struct helper *self, struct command_try *try, int source, bool has_ended)
{
    uint8_t memory[4 * TAIL_SIZE];
    const ssize_t result = read(source, memory, sizeof memory);
    const size_t size = result > 0 ? (size_t)result : 0;
    if (self->masker)
        masker_feed(self->masker, &try->masking, bytes_of(memory, size), has_ended && !size, &try->tail);
    else
        buffer_add(&try->tail, memory, size);
    if (try->tail.size > TAIL_SIZE)
        buffer_drop_front(&try->tail, try->tail.size - TAIL_SIZE);
    return size;
}

static void watch_try(struct helper *self, struct command_try *try, pid_t pid, int source)
{
    int status = SIGKILL;
    while (self->order == BEGIN_SIGNAL && waitpid(pid, &status, WNOHANG) == 0) {
        await(self, source, -1);
        (void)read_output(self, try, source, false);
    }
    for (pid_t reaped; (reaped = waitpid(-1, NULL, WNOHANG | __WALL)) >= 0;)
        if (!reaped) {
            process_set_signal(&(struct process_set){.supervisor = getpid()}, SIGKILL);
            await(self, -1, TICK_MS);
        }
    while (read_output(self, try, source, true))
        continue;
    await(self, -1, 0);
    const bool is_cut = status == SIGKILL && self->order != BEGIN_SIGNAL;
    try->failure = is_cut ? reason_make(REASON_TRY_KILLED) : explain_status(status);
}

static struct command_try try_once(struct helper *self)
{
    const uint64_t start_ms = clock_now_ms();
    struct command_try try = {0};
    struct secret_files files = {0};
    struct spawn_diagnosis diagnosis = {0};
    struct spawn_pipes pipes;
    pid_t pid;
    if (!spawn_open_pipes(&pipes))
        return (struct command_try){.failure = reason_make(REASON_START_ERROR, strerror(errno))};
    const struct spawn_pipes merged = {
        .output[1] = pipes.output[1], .errors[1] = pipes.output[1], .secret_files = &files};
    (void)!fchown(pipes.output[1], self->request.account->user, (gid_t)-1); // lets it open /dev/stderr
    if (spawn_exec(&self->request, &merged, &pid, &diagnosis))
        watch_try(self, &try, pid, pipes.output[0]);
    else
        try.failure = diagnosis.reason;
    secret_files_close(&files);
    spawn_close_writers(&pipes);
    close(pipes.output[0]);
    close(pipes.errors[0]);
    try.duration_ms = clock_now_ms() - start_ms;
    return try;
}

static void write_output(const char *name, const struct buffer *tail)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    for (size_t i = 0; i < tail->size; i++) {
        if (!i || tail->data[i - 1] == '\n')
            buffer_add_format(&text, "%s: %s", name, !i && tail->size == TAIL_SIZE ? "..." : "");
        buffer_add_u8(&text, tail->data[i]);
    }
    if (text.size && text.data[text.size - 1] != '\n')
        buffer_add_u8(&text, '\n');
    (void)!file_write(STDERR_FILENO, buffer_view(&text));
}

// Notes the success of a try that began `at_ms` after `begin_ms`, and waits for the next. Returns false if
// there is none.
static bool await_repeat(struct helper *self, uint64_t begin_ms, uint64_t at_ms,
                         struct side_progress *progress)
{
    const struct spawn_check *plan = &self->request.check;
    if (at_ms >= plan->watch_ms)
        return false;
    if (at_ms >= plan->trial_ms && !progress->has_passed) {
        progress->has_passed = true;
        kill(getppid(), SIGCHLD); // wakes the supervisor
    }
    const uint64_t next_ms =
        MAX_OF(clock_now_ms(),
               begin_ms + MIN_OF(at_ms + REPEAT_MS, progress->has_passed ? plan->watch_ms : plan->trial_ms));
    progress->extra_s = (sig_atomic_t)((next_ms - begin_ms + 999) / 1000);
    for (uint64_t now_ms; self->order == BEGIN_SIGNAL && (now_ms = clock_now_ms()) < next_ms;)
        await(self, -1, (int)(next_ms - now_ms));
    return self->order == BEGIN_SIGNAL;
}

static void keep_trying(struct helper *self, const char *name, struct side_progress *progress)
{
    struct command_try last = {0};
    while (!self->order)
        await(self, -1, -1);
    for (const uint64_t begin_ms = clock_now_ms(); self->order == BEGIN_SIGNAL;) {
        const uint64_t at_ms = clock_now_ms() - begin_ms;
        const struct command_try try = try_once(self);
        // A try that was cut short says less than the one before, unless it hung.
        if (last.failure.packed[0] && reason_code(try.failure.packed) == REASON_TRY_KILLED &&
            try.duration_ms < last.duration_ms + PAUSE_MS)
            break;
        buffer_deinit(&last.tail);
        last = try;
        progress->failure = try.failure;
        if (!try.failure.packed[0] && !await_repeat(self, begin_ms, at_ms, progress))
            return;
        await(self, -1, 0); // consumes the SIGCHLD of a failed start
        if (self->order == BEGIN_SIGNAL && try.failure.packed[0])
            await(self, -1, PAUSE_MS);
    }
    if (self->order == EXPIRE_SIGNAL)
        write_output(name, &last.tail);
}

static bool open_helper(struct helper *self, int log)
{
    static const int SIGNALS[] = {SIGCHLD, BEGIN_SIGNAL, EXPIRE_SIGNAL, CANCEL_SIGNAL};
    sigset_t set;
    sigemptyset(&set);
    for (size_t i = 0; i < COUNT_OF(SIGNALS); i++)
        sigaddset(&set, SIGNALS[i]);
    dup2(log, STDERR_FILENO);
    file_close_range(STDERR_FILENO + 1, INT_MAX);
    prctl(PR_SET_NAME, "katydid-side", 0, 0, 0);
    prctl(PR_SET_PDEATHSIG, CANCEL_SIGNAL, 0, 0, 0);
    self->request.script = NULL;
    self->request.standard_input = (struct bytes){0};
    self->request.subject = (struct exec_check_subject){0};
    self->request.reports_set_id = false;
    self->masker = opened_secrets_new_masker(&self->request.secrets);
    self->signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    return self->signals >= 0 && prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0;
}

// --- in the supervisor ---

bool side_command_open(struct side_command *side, const struct spawn_request *request, const char *name,
                       const char *line, int log)
{
    struct side_progress *progress =
        mmap(NULL, sizeof *progress, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (progress == MAP_FAILED)
        return false;
    progress->failure = reason_make(REASON_STOPPED_BEFORE_START);
    const pid_t parent = getpid(), pid = fork();
    if (pid == 0) {
        const char *const argv[] = {"/bin/sh", "-c", line, NULL};
        struct helper self = {.request = *request};
        self.request.argv = (char *const *)(uintptr_t)argv;
        if (!open_helper(&self, log))
            progress->failure = reason_make(REASON_START_ERROR, strerror(errno));
        else if (getppid() == parent)
            keep_trying(&self, name, progress);
        _exit(0);
    }
    if (pid < 0)
        munmap(progress, sizeof *progress);
    else
        *side = (struct side_command){SIDE_COMMAND_WAITING, pid, progress, UINT64_MAX, UINT64_MAX};
    return pid > 0;
}

void side_command_begin(struct side_command *side, uint64_t until_ms)
{
    assert(side->state == SIDE_COMMAND_WAITING);
    side->state = SIDE_COMMAND_TRYING;
    side->wake_at_ms = side->until_ms = until_ms;
    kill(side->helper, BEGIN_SIGNAL);
}

static void ask_to_end(struct side_command *side, int signal, uint64_t now_ms)
{
    side->state = signal == EXPIRE_SIGNAL ? SIDE_COMMAND_EXPIRED : SIDE_COMMAND_CANCELLED;
    side->wake_at_ms = now_ms + TICK_MS;
    side->until_ms = now_ms + STUCK_MS;
    kill(side->helper, signal);
}

void side_command_cancel(struct side_command *side, uint64_t now_ms)
{
    if (side->state == SIDE_COMMAND_WAITING || side->state == SIDE_COMMAND_TRYING)
        ask_to_end(side, CANCEL_SIGNAL, now_ms);
}

void side_command_tick(struct side_command *side, uint64_t now_ms)
{
    if (!side->helper || now_ms < side->wake_at_ms)
        return;
    if (side->state == SIDE_COMMAND_TRYING) {
        side->wake_at_ms = side->until_ms + (uint64_t)side->progress->extra_s * 1000;
        if (now_ms >= side->wake_at_ms)
            ask_to_end(side, EXPIRE_SIGNAL, now_ms);
        return;
    }
    // The helper is blocked, perhaps by a try that hangs before exec.
    process_set_signal(&(struct process_set){.supervisor = side->helper}, SIGKILL);
    kill(side->helper, now_ms < side->until_ms ? SIGCONT : SIGKILL);
    side->wake_at_ms = now_ms + TICK_MS;
}

bool side_command_has_passed(const struct side_command *side)
{
    return side->helper && side->progress->has_passed;
}

struct reason side_command_close(struct side_command *side, int status)
{
    const struct reason failure = status ? explain_status(status) : side->progress->failure;
    if (status)
        secret_files_sweep();
    munmap(side->progress, sizeof *side->progress);
    *side = (struct side_command){0};
    return failure;
}
