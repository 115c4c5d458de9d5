#include "node/runner/exec/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sodium.h>
#include <spawn.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/idle_memory.h"
#include "node/runner/exec/side_command.h"
#include "node/runner/exec/stop_signal.h"
#include "node/runner/exec/supervisor_protocol.h"
#include "proto/base/text.h"

enum {
    SOCKET_FD = 3,
    // A phase before DONE is reported only once it has lasted this long, so a short command wakes the runner
    // once.
    REPORT_MS = 10,
    TICK_MS = 100,
    // These limits count ticks, which excuses the time for which the whole machine stood still.
    KILL_TICK_COUNT = 100,  // for processes that SIGKILL does not end, such as those on a hung file system
    STUCK_TICK_COUNT = 100, // for a forwarder that has space in its sinks but does not finish
    SLOW_TICK_MS = 10000,   // between further attempts to kill such processes
};

struct supervision { // of one command
    int socket;      // -1 once the runner is gone
    int signals;     // signalfd for SIGCHLD
    struct process_set set;
    struct supervisor_report report;
    enum { SET_HELD, SET_STOPPING, SET_KILLED, SET_RELEASED } fate;
    struct stop_signal stop;
    pid_t forwarder; // 0 if there is none
    int sinks[2];    // write ends of the runner's pipes while there is a forwarder, otherwise -1
    struct secret_files secret_files;
    struct masker *masker; // owned; NULL unless the command is a run with secrets
    int values;            // owned; the runner's memfd for $KATYDID_OUTPUT, or 0
    int output_file;       // owned; in `secret_files`, or a memfd; 0 if the command writes to `values`
    uint64_t report_at_ms, tick_at_ms; // monotonic, or UINT64_MAX
    unsigned tick_count;               // in this phase
    struct side_command check;
    struct spawn_check check_plan; // without its line
    bool keeps_background;
    uint64_t exited_ms;     // monotonic; when a command ended whose check is to follow, or 0
    uint32_t sync_limit_ms; // 0 unless a sync is still to begin
    pid_t syncer;           // the helper that sees to that, or 0
    uint64_t sync_until_ms; // monotonic
};

// --- the check ---

static void end_check(struct supervision *self, struct reason failure)
{
    self->report.diagnosis.reason =
        failure.packed[0] ? reason_make(REASON_CHECK_FAILED, self->check_plan.limit_ms, failure.packed)
                          : failure;
}

static void begin_check(struct supervision *self)
{
    side_command_begin(&self->check, clock_now_ms() + self->check_plan.limit_ms);
    reason_append(&self->report.diagnosis.reason, REASON_CONST(CHECK_UNFINISHED));
    self->report_at_ms = 0;
}

static void open_check(struct supervision *self, const struct spawn_request *request, int log)
{
    self->check_plan = request->check;
    self->check_plan.line = NULL;
    if (!request->check.line)
        return;
    if (!side_command_open(&self->check, request, "check", request->check.line, log))
        end_check(self, reason_make(REASON_START_ERROR, strerror(errno)));
    else if (request->check.is_beside)
        begin_check(self);
}

static void close_check(struct supervision *self, int status)
{
    const bool is_cancelled = self->check.state == SIDE_COMMAND_CANCELLED;
    const struct reason failure = side_command_close(&self->check, status);
    if (!is_cancelled)
        end_check(self, failure);
    self->report_at_ms = 0;
}

// Stops what the command has left, so that a doomed daemon cannot make the check pass. Returns true when
// done.
static bool clear_leftovers(struct supervision *self, uint64_t now_ms)
{
    char name[PROCESS_SET_NAME_SIZE];
    if (self->keeps_background || process_set_is_empty(&self->set, name))
        return true;
    if (!self->exited_ms)
        self->exited_ms = now_ms;
    if (now_ms < self->exited_ms + REPORT_MS)
        return false;
    memcpy(self->report.leftover, name, sizeof name);
    const bool is_late = now_ms >= self->exited_ms + self->check_plan.grace_ms;
    if (is_late)
        process_set_signal(&self->set, SIGKILL);
    else
        stop_signal_send(&self->stop, &self->set, 0);
    return is_late;
}

static bool may_have_succeeded(const struct supervision *self)
{
    const int status = self->report.status;
    return WIFEXITED(status) &&
           number_list_has(&self->check_plan.after_codes, (unsigned)WEXITSTATUS(status)) &&
           reason_code(self->report.diagnosis.reason.packed) != REASON_CHECK_FAILED;
}

static bool is_check_wanted(struct supervision *self)
{
    if (self->fate != SET_HELD)
        return false;
    if (self->report.phase == SUPERVISOR_RUNNING)
        return true;
    if (self->check_plan.is_beside) // the service may have daemonized
        return !process_set_is_empty(&self->set, self->report.leftover);
    return may_have_succeeded(self);
}

static bool is_check_next(const struct supervision *self)
{
    return self->check.state == SIDE_COMMAND_WAITING && self->report.phase == SUPERVISOR_EXITED;
}

static void advance_check(struct supervision *self, uint64_t now_ms)
{
    if (!is_check_wanted(self))
        side_command_cancel(&self->check, now_ms);
    else if (is_check_next(self) && clear_leftovers(self, now_ms))
        begin_check(self);
    side_command_tick(&self->check, now_ms);
    if (side_command_has_passed(&self->check) && self->report.diagnosis.reason.packed[0]) {
        end_check(self, (struct reason){0});
        self->report_at_ms = 0;
    }
}

// --- $KATYDID_OUTPUT ---

// Copies the file for the runner. The part beyond the size limit becomes a hole, and so does a failed
// write; either fails the run.
static void copy_output_file(const struct supervision *self)
{
    struct stat status;
    if (!self->output_file)
        return;
    CLEANUP(file_close_fd)
    int current = self->secret_files.folder ? secret_files_reopen_output(&self->secret_files) : -1;
    CLEANUP(buffer_deinit) struct buffer text = {0};
    const int file = current >= 0 ? current : self->output_file;
    if (fstat(file, &status) != 0)
        return;
    if (status.st_size) {
        supervisor_read_lists(file, &text);
        (void)!file_write_at(self->values, text.data, text.size, 0);
        sodium_memzero(text.data, text.size);
    }
    (void)!ftruncate(self->values, status.st_size);
}

static void close_folder(struct supervision *self)
{
    copy_output_file(self);
    if (self->output_file)
        close(self->output_file);
    self->output_file = 0;
    secret_files_close(&self->secret_files);
}

// --- starting ---

// Commands of root and of the agent's own user control the runner anyway, and may share its pipes and files.
static bool is_foreign(const struct spawn_request *request)
{
    return request->account->user != 0 && request->account->user != geteuid();
}

static bool needs_forwarder(const struct spawn_request *request, int sink)
{
    return (request->secrets.count || request->forwarding.keeps_background || is_foreign(request)) &&
           fcntl(sink, F_GETPIPE_SZ) > 0;
}

// Returns false and sets errno on failure. Whoever holds a file can lock its pages, so another user never
// gets the one that the runner reads.
static bool open_output_file(struct supervision *self, const struct spawn_request *request,
                             char path[SECRET_FILES_PATH_SIZE])
{
    struct stat values;
    if (request->has_output_file)
        self->output_file = secret_files_add_output(&self->secret_files, request->account->user, path);
    if (self->output_file || !self->values || !is_foreign(request) ||
        (fstat(self->values, &values) == 0 && S_ISSOCK(values.st_mode)))
        return true;
    const int file = file_open_memfd((struct bytes){0}, false);
    self->output_file = MAX_OF(file, 0);
    return file >= 0;
}

static void close_sinks(struct supervision *self)
{
    file_close_fd(&self->sinks[0]);
    file_close_fd(&self->sinks[1]);
}

// Forks the forwarder after the command, so that it does not delay the start.
static void spawn_forwarded(struct supervision *self, const struct spawn_request *request,
                            const struct spawn_pipes *direct)
{
    struct supervisor_report *report = &self->report;
    struct output_forwarder forwarder = {.options = request->forwarding, .secrets = &request->secrets};
    struct spawn_pipes pipes;
    if (!spawn_open_pipes(&pipes)) {
        report->diagnosis.reason = reason_make(REASON_START_ERROR, strerror(errno));
        return;
    }
    pipes.values = direct->values;
    pipes.values_path = direct->values_path;
    pipes.secret_files = &self->secret_files;
    for (size_t i = 0; i < COUNT_OF(self->sinks); i++) {
        const int *ends = i ? pipes.errors : pipes.output;
        (void)!fchown(ends[1], request->account->user, (gid_t)-1); // lets the command open /dev/stderr
        forwarder.streams[i] = (struct output_forwarder_stream){
            .source = ends[0], .source_writer = ends[1], .sink = self->sinks[i], .unread_size = UINT64_MAX};
    }
    if (spawn_exec(request, &pipes, &report->pid, &report->diagnosis)) {
        const pid_t pid = output_forwarder_fork(&forwarder);
        self->forwarder = MAX_OF(pid, 0);
        report->is_output_incomplete = pid < 0;
        open_check(self, request, pipes.errors[1]);
    }
    spawn_close_writers(&pipes);
    close(pipes.output[0]);
    close(pipes.errors[0]);
}

static void start(struct supervision *self, const int files[SUPERVISOR_FILE_COUNT])
{
    CLEANUP(buffer_deinit) struct buffer memory = {0};
    struct supervisor_report *report = &self->report;
    const struct spawn_request *request = supervisor_read_request(files[SUPERVISOR_REQUEST], &memory);
    const bool has_output_file = request && request->has_output_file;
    char path[SECRET_FILES_PATH_SIZE] = SPAWN_VALUES_PATH;
    const bool is_ready = request && open_output_file(self, request, path);
    const struct spawn_pipes direct = {.output = {-1, self->sinks[0]},
                                       .errors = {-1, self->sinks[1]},
                                       .values = self->output_file ? self->output_file : self->values,
                                       .values_path = has_output_file ? path : NULL,
                                       .secret_files = &self->secret_files};
    if (!is_ready)
        report->diagnosis.reason = reason_make(REASON_START_ERROR, strerror(errno));
    else if (needs_forwarder(request, self->sinks[0]))
        spawn_forwarded(self, request, &direct);
    else if (spawn_exec(request, &direct, &report->pid, &report->diagnosis))
        open_check(self, request, self->sinks[1]);
    if (request) {
        self->stop = (struct stop_signal){.mode = request->kill_mode, .signal = request->kill_signal};
        self->keeps_background = request->forwarding.keeps_background;
        self->sync_limit_ms = report->pid ? request->sync_limit_ms : 0;
    }
    if (request && report->pid && self->values)
        self->masker = opened_secrets_new_masker(&request->secrets);
    if (memory.data)
        sodium_memzero(memory.data, memory.size);
    close(files[SUPERVISOR_REQUEST]);
    if (!self->forwarder)
        close_sinks(self);
    report->phase = report->pid ? SUPERVISOR_RUNNING : SUPERVISOR_EXITED;
}

// --- supervising ---

static void end_forwarder(struct supervision *self, bool has_failed)
{
    self->forwarder = 0;
    self->report.is_output_incomplete = has_failed;
    self->report_at_ms = 0;
    close_sinks(self);
}

static void end_sync(struct supervision *self, enum supervisor_sync outcome)
{
    self->syncer = 0;
    self->report.sync = outcome;
    self->report_at_ms = 0;
}

static void reap(struct supervision *self)
{
    struct signalfd_siginfo info;
    struct rusage usage;
    int status;
    pid_t pid;
    (void)!read(self->signals, &info, sizeof info);
    while ((pid = wait4(-1, &status, WNOHANG | __WALL, &usage)) > 0)
        if (pid == self->forwarder)
            end_forwarder(self, status != 0);
        else if (pid == self->syncer)
            end_sync(self, SUPERVISOR_SYNC_NONE);
        else if (pid == self->check.helper)
            close_check(self, status);
        else
            supervisor_record_exit(&self->report, pid, status, &usage);
    self->report.is_idle = pid < 0;
}

static bool has_set_ended(struct supervision *self)
{
    return self->report.is_idle || self->fate == SET_RELEASED || self->tick_count >= KILL_TICK_COUNT ||
           (!self->check.helper && process_set_is_empty(&self->set, self->report.leftover));
}

// Syncs all file systems once the command and its check have ended. A helper does that, because it can block.
static void advance_sync(struct supervision *self, uint64_t now_ms)
{
    if (self->syncer && now_ms >= self->sync_until_ms) {
        kill(self->syncer, SIGKILL);
        end_sync(self, SUPERVISOR_SYNC_GIVEN_UP);
    }
    if (!self->sync_limit_ms || self->report.phase != SUPERVISOR_EXITED ||
        !(has_set_ended(self) || (self->keeps_background && !self->check.helper)))
        return;
    self->sync_until_ms = now_ms + self->sync_limit_ms;
    self->sync_limit_ms = 0;
    if (!may_have_succeeded(self))
        return;
    const pid_t pid = fork();
    if (pid == 0)
        file_close_range(0, INT_MAX);
    if (pid <= 0)
        sync();
    if (pid == 0)
        _exit(0);
    self->syncer = MAX_OF(pid, 0);
    self->report.sync = self->syncer ? SUPERVISOR_SYNC_WAITING : SUPERVISOR_SYNC_NONE;
    self->report.is_idle &= !self->syncer;
}

// Moves through the phases as far as possible, and schedules the report.
static void advance(struct supervision *self, uint64_t now_ms)
{
    struct supervisor_report *report = &self->report;
    const enum supervisor_phase before = report->phase;
    reap(self);
    if (self->check.helper)
        advance_check(self, now_ms);
    if (self->fate == SET_STOPPING && !report->is_idle)
        stop_signal_send(&self->stop, &self->set, report->phase == SUPERVISOR_RUNNING ? report->pid : 0);
    if (self->fate == SET_KILLED && !report->is_idle)
        process_set_signal(&self->set, SIGKILL);
    if (self->tick_count >= KILL_TICK_COUNT)
        supervisor_record_survivor(report);
    advance_sync(self, now_ms);
    if (report->phase == SUPERVISOR_EXITED && !self->syncer && has_set_ended(self)) {
        report->phase = SUPERVISOR_EMPTY;
        self->tick_count = 0;
        close_folder(self);
        if (self->forwarder)
            kill(self->forwarder, OUTPUT_FORWARDER_END_SIGNAL);
    }
    if (report->phase == SUPERVISOR_EMPTY && !self->forwarder)
        report->phase = SUPERVISOR_DONE;
    if (report->phase != before)
        self->report_at_ms = now_ms + (report->phase == SUPERVISOR_DONE ? 0 : REPORT_MS);
    if (self->fate == SET_KILLED || report->phase == SUPERVISOR_EMPTY)
        self->tick_at_ms =
            MIN_OF(self->tick_at_ms, now_ms + (report->phase == SUPERVISOR_DONE ? SLOW_TICK_MS : TICK_MS));
}

static void tick(struct supervision *self)
{
    struct pollfd sinks[] = {{.fd = self->sinks[0], .events = POLLOUT},
                             {.fd = self->sinks[1], .events = POLLOUT}};
    self->tick_at_ms = UINT64_MAX;
    self->tick_count++;
    if (self->report.phase != SUPERVISOR_EMPTY)
        return;
    if (poll(sinks, COUNT_OF(sinks), 0) != COUNT_OF(sinks)) // the forwarder waits for the network process
        self->tick_count = 0;
    if (self->tick_count >= STUCK_TICK_COUNT) {
        kill(self->forwarder, SIGKILL);
        end_forwarder(self, true);
    }
}

static void send_report(struct supervision *self)
{
    CLEANUP(buffer_deinit) struct buffer message = {0};
    struct wire wire = wire_writing(&message);
    struct supervisor_report report = self->report;
    struct masker *masker = report.phase >= SUPERVISOR_EXITED ? self->masker : NULL;
    supervisor_mask_names(&report, masker);
    if (report.phase == SUPERVISOR_EXITED && self->check.helper && !self->check_plan.is_beside)
        report.phase = SUPERVISOR_RUNNING;
    if (report.phase == SUPERVISOR_EXITED) // with `background: keep`, the run ends here
        copy_output_file(self);
    supervisor_wire_report(&wire, &report);
    buffer_add_u8(&message, (uint8_t)report.sync);
    if (masker) {
        uint8_t memory[SUPERVISOR_VALUES_SIZE];
        if (report.phase >= SUPERVISOR_EMPTY) // no process writes any more
            supervisor_mask_lists(self->values, masker);
        const struct bytes values = supervisor_read_values(self->values, masker, memory);
        buffer_add_u8(&message, 1);
        buffer_add(&message, values.data, values.size);
        sodium_memzero(memory, sizeof memory);
    }
    (void)!send(self->socket, message.data, message.size, MSG_NOSIGNAL);
    self->report_at_ms = UINT64_MAX;
}

static void read_command(struct supervision *self)
{
    int files[SUPERVISOR_FILE_COUNT];
    const int command = supervisor_receive(self->socket, files);
    if (self->report.phase == SUPERVISOR_RUNNING ||
        self->check.helper) // a run that is stopped cannot succeed
        self->sync_limit_ms = 0;
    if (command == SUPERVISOR_TERM)
        self->fate = SET_STOPPING;
    if (command == SUPERVISOR_RELEASE)
        self->fate = SET_RELEASED;
    if (command == SUPERVISOR_KILL || (!command && self->fate != SET_RELEASED))
        self->fate = SET_KILLED;
    if (!command)
        self->socket = -1;
}

static void wait_for_event(struct supervision *self, uint64_t now_ms)
{
    struct pollfd ready[] = {{.fd = self->socket, .events = POLLIN}, {.fd = self->signals, .events = POLLIN}};
    uint64_t wake_ms = MIN_OF(self->report_at_ms, self->tick_at_ms);
    if (self->check.helper)
        wake_ms = MIN_OF(wake_ms, self->check.wake_at_ms);
    if (self->syncer)
        wake_ms = MIN_OF(wake_ms, self->sync_until_ms);
    if ((self->fate == SET_STOPPING && self->stop.children.count) || is_check_next(self))
        wake_ms = MIN_OF(wake_ms, now_ms + TICK_MS);
    (void)poll(ready, COUNT_OF(ready), wake_ms == UINT64_MAX ? -1 : (int)(MAX_OF(wake_ms, now_ms) - now_ms));
    if (ready[0].revents)
        read_command(self);
    if (clock_now_ms() >= self->tick_at_ms)
        tick(self);
}

static void close_values(struct supervision *self)
{
    if (self->values)
        close(self->values);
    if (self->masker) {
        masker_free(self->masker);
        memory_trim();
    }
    self->values = 0;
    self->masker = NULL;
}

// Returns when no child is left: true if the runner was told so, and may send another START.
static bool supervise(struct supervision *self)
{
    for (;;) {
        const uint64_t now_ms = clock_now_ms();
        advance(self, now_ms);
        const bool is_due = now_ms >= self->report_at_ms;
        if (is_due)
            send_report(self);
        if (self->report.phase == SUPERVISOR_DONE)
            close_values(self);
        if (self->report.is_idle)
            return is_due;
        wait_for_event(self, now_ms);
    }
}

[[noreturn]] void supervisor_main(void)
{
    sigset_t set;
    int files[SUPERVISOR_FILE_COUNT];
    file_close_range(0, SOCKET_FD - 1);
    file_close_range(SOCKET_FD + 1, INT_MAX);
    spawn_prepare();
    prctl(PR_SET_NAME, "katydid-run", 0, 0, 0);
    prctl(PR_SET_PDEATHSIG, SIGCONT, 0, 0, 0); // a stopped supervisor would not see its socket close
    sigemptyset(&set);
    sigaddset(&set, SIGCHLD);
    const int signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    if (signals < 0 || setsid() < 0 || chdir("/") != 0 || prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0)
        _exit(1);
    uint64_t delay_ms = 0; // the runner waits for a new supervisor's report before it launches more
    for (int command; (command = supervisor_receive(SOCKET_FD, files));) {
        if (command != SUPERVISOR_START) // it crossed the last report
            continue;
        struct supervision self = {.socket = SOCKET_FD,
                                   .signals = signals,
                                   .set.supervisor = getpid(),
                                   .values = files[SUPERVISOR_VALUES],
                                   .sinks = {files[SUPERVISOR_OUTPUT], files[SUPERVISOR_ERRORS]},
                                   .tick_at_ms = UINT64_MAX};
        start(&self, files);
        self.report_at_ms = clock_now_ms() + delay_ms;
        delay_ms = REPORT_MS;
        if (self.masker) // other starts may wait for the first report, so masking must not delay it
            send_report(&self);
        const bool is_reusable = supervise(&self);
        stop_signal_deinit(&self.stop);
        if (!is_reusable)
            break;
    }
    _exit(0);
}

// --- in the runner ---

// Executes the supervisor with all signals blocked. The agent's environment may contain secrets, so it gets
// only what the loader and the sanitizers read. Returns 0 or an errno value.
static int execute(int socket, pid_t *ret_pid)
{
    static const char *const PASSED[] = {"LD_LIBRARY_PATH=", "ASAN_OPTIONS=", "UBSAN_OPTIONS="};
    char *const argv[] = {(char[]){"katydid"}, (char[]){SUPERVISOR_ARGUMENT}, NULL};
    char *environment[COUNT_OF(PASSED) + 1] = {0};
    for (size_t i = 0, count = 0; environ[i]; i++)
        for (size_t k = 0; k < COUNT_OF(PASSED) && count < COUNT_OF(PASSED); k++)
            if (text_starts_with(environ[i], PASSED[k]))
                environment[count++] = environ[i];
    sigset_t all;
    posix_spawnattr_t attributes;
    posix_spawn_file_actions_t actions;
    memset(&all, 0xff,
           sizeof all); // sigfillset omits glibc's own signals, which jobs would inherit as ignored
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    posix_spawnattr_setsigmask(&attributes, &all);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawn_file_actions_init(&actions);
    int error = posix_spawn_file_actions_adddup2(&actions, socket, SOCKET_FD);
    if (!error)
        error = posix_spawn(ret_pid, "/proc/self/exe", &actions, &attributes, argv, environment);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return error;
}

bool supervisor_launch(pid_t *ret_pid, int *ret_socket)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return false;
    const int error = execute(ends[1], ret_pid);
    close(ends[1]);
    if (error)
        close(ends[0]);
    else
        *ret_socket = ends[0];
    errno = error;
    return !error;
}
