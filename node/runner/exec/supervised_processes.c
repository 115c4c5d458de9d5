#include "node/runner/exec/supervised_processes.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/file.h"
#include "node/runner/exec/background_processes.h"
#include "node/runner/exec/output_forwarder.h"
#include "proto/reason/reason.h"
#include "proto/record/step_values.h"

bool processes_keeps_background(const struct processes_run *run)
{
    return run->keeps_background && run->cause == PROCESSES_NOT_STOPPED;
}

static void close_pipes(struct processes_run *run)
{
    if (run->keeps_background)
        background_drain(run->output, run->errors);
    file_close_fd(&run->output);
    file_close_fd(&run->errors);
}

static void close_filter(struct processes_run *run)
{
    if (run->filter && run->keeps_background)
        background_drain(run->filter->streams[0].source, run->filter->streams[1].source);
    output_filter_close(run->filter);
    run->filter = NULL;
}

bool processes_mask(struct processes *processes, struct processes_run *run, const struct bytes *values,
                    size_t count)
{
    int readers[] = {run->output, run->errors};
    run->filter = output_filter_open(&processes->filters, &run->id, masker_new(values, count), readers);
    run->output = readers[0];
    run->errors = readers[1];
    return run->filter != NULL;
}

bool processes_close_flushed(struct processes_run *run)
{
    if (run->state != PROCESSES_ENDED || !run->filter || !output_filter_is_flushed(run->filter))
        return false;
    close_filter(run);
    return true;
}

bool processes_has_result(const struct processes_run *run)
{
    return run->state == PROCESSES_ENDED && !run->filter && !run->forwarder;
}

void processes_end_output(struct processes_run *run)
{
    if (run->forwarder)
        output_forwarder_end(run->forwarder);
    else if (run->filter)
        output_filter_end(run->filter);
}

// Lets the forwarder finish without waiting for it.
static void release_forwarder(struct processes_run *run)
{
    output_forwarder_end(run->forwarder);
    run->forwarder = 0;
}

static void explain_forwarder_failure(struct processes_run *run)
{
    struct reason reason = {0};
    if (!run->has_forwarder_failed)
        return;
    run->has_forwarder_failed = false;
    reason_append(&reason, run->frame.reason);
    reason_append(&reason, REASON_CONST(OUTPUT_INCOMPLETE));
    reason_copy(run->frame.reason, sizeof run->frame.reason, reason.packed);
}

struct processes_run *processes_find_forwarder(const struct processes *processes, pid_t pid)
{
    for (size_t i = 0; i < processes->count; i++)
        if (processes->items[i]->forwarder == pid)
            return processes->items[i];
    return NULL;
}

void processes_forwarder_ended(struct processes_run *run, bool has_failed)
{
    run->forwarder = 0;
    run->has_forwarder_failed = has_failed;
    if (run->state != PROCESSES_ENDED)
        return;
    explain_forwarder_failure(run);
    processes_end_output(run);
    (void)processes_close_flushed(run);
}

bool processes_give_up_forwarder(struct processes_run *run, uint64_t interval_ms)
{
    if (run->state != PROCESSES_ENDED || !run->forwarder)
        return false;
    const struct output_filter *filter = run->filter;
    const bool waits_for_reader =
        output_forwarder_is_sink_full(filter ? filter->streams[0].source : run->output) ||
        output_forwarder_is_sink_full(filter ? filter->streams[1].source : run->errors);
    run->forwarder_idle_ms = waits_for_reader ? 0 : run->forwarder_idle_ms + interval_ms;
    if (run->forwarder_idle_ms < OUTPUT_FORWARDER_STUCK_MS)
        return false;
    kill(run->forwarder, SIGKILL);
    processes_forwarder_ended(run, true);
    return true;
}

bool processes_is_busy(const struct processes *processes)
{
    for (size_t i = 0; i < processes->count; i++)
        if (processes->items[i]->forwarder)
            return true;
    return processes->live_count > 0;
}

static void close_values_file(struct processes_run *run)
{
    if (run->values_file)
        close(run->values_file);
    run->values_file = 0;
}

static void run_free(struct processes_run *run)
{
    release_forwarder(run);
    close_filter(run);
    close_pipes(run);
    close_values_file(run);
    buffer_deinit(&run->values);
    free(run);
}

bool processes_close_silent(struct processes_run *run)
{
    struct pollfd fds[] = {{.fd = run->output, .events = POLLIN}, {.fd = run->errors, .events = POLLIN}};
    if (run->consumed[0] || run->consumed[1] || poll(fds, COUNT_OF(fds), 0) != COUNT_OF(fds) ||
        fds[0].revents != POLLHUP || fds[1].revents != POLLHUP)
        return false;
    close_pipes(run);
    return true;
}

void processes_deinit(struct processes *processes)
{
    for (size_t i = 0; i < processes->count; i++) {
        parent_death_close(&processes->items[i]->parent_death);
        run_limits_deinit(&processes->items[i]->limits, &processes->shared);
        run_free(processes->items[i]);
    }
    free(processes->items);
    output_filter_close_set(&processes->filters);
    run_limits_close_shared(&processes->shared);
    *processes = (struct processes){0};
}

static size_t slot_of_pid(pid_t pid)
{
    return (size_t)pid % PROCESSES_SLOT_COUNT;
}

struct processes_run *processes_find(const struct processes *processes, const struct run_id *id)
{
    struct processes_run *run = processes->by_id[id->b[0]];
    while (run && !run_id_equal(&run->id, id))
        run = run->next_by_id;
    return run;
}

struct processes_run *processes_find_pid(const struct processes *processes, pid_t pid)
{
    struct processes_run *run = processes->by_pid[slot_of_pid(pid)];
    while (run && run->pid != pid)
        run = run->next_by_pid;
    return run;
}

size_t processes_count_live(const struct processes *processes, const struct hash *job)
{
    size_t count = 0;
    for (const struct processes_run *run = processes->by_job[job->b[0]]; run; run = run->next_by_job)
        count += hash_equal(&run->job, job);
    return count;
}

static void add_pid(struct processes *processes, struct processes_run *run)
{
    struct processes_run **by_pid = &processes->by_pid[slot_of_pid(run->pid)];
    run->next_by_pid = *by_pid;
    *by_pid = run;
}

static void remove_pid(struct processes *processes, const struct processes_run *run)
{
    struct processes_run **link = &processes->by_pid[slot_of_pid(run->pid)];
    while (*link != run)
        link = &(*link)->next_by_pid;
    *link = run->next_by_pid;
}

static void add_live(struct processes *processes, struct processes_run *run)
{
    struct processes_run **by_job = &processes->by_job[run->job.b[0]];
    run->next_by_job = *by_job;
    *by_job = run;
    processes->live_count++;
    processes->next_check_ms = MIN_OF(processes->next_check_ms, run->deadline_ms);
}

static void remove_live(struct processes *processes, struct processes_run *run)
{
    struct processes_run **link = &processes->by_job[run->job.b[0]];
    while (*link != run)
        link = &(*link)->next_by_job;
    *link = run->next_by_job;
    processes->live_count--;
    close_values_file(run);
    parent_death_close(&run->parent_death);
}

struct processes_run *processes_add(struct processes *processes, const struct processes_run *run)
{
    GROW(processes->items, processes->count + 1, processes->capacity);
    struct processes_run *copy = base_copy(run, sizeof *run);
    buffer_add(&copy->values, run->frame.data.data, run->frame.data.size);
    copy->frame.data = buffer_view(&copy->values);
    copy->index = processes->count;
    copy->next_by_id = processes->by_id[copy->id.b[0]];
    processes->by_id[copy->id.b[0]] = copy;
    processes->items[processes->count++] = copy;
    if (copy->state != PROCESSES_ENDED)
        add_live(processes, copy);
    if (copy->pid)
        add_pid(processes, copy);
    return copy;
}

void processes_remove(struct processes *processes, struct processes_run *run)
{
    struct processes_run **link = &processes->by_id[run->id.b[0]];
    assert(run->state == PROCESSES_ENDED);
    while (*link != run)
        link = &(*link)->next_by_id;
    *link = run->next_by_id;
    struct processes_run *last = processes->items[--processes->count];
    processes->items[run->index] = last;
    last->index = run->index;
    run_free(run);
}

static void discard_from(int descriptor, uint64_t until, uint64_t *consumed)
{
    uint8_t memory[16 * 1024];
    uint64_t limit = *consumed + PROCESSES_DRAIN_MAX;
    while (descriptor >= 0 && *consumed < until && *consumed < limit) {
        ssize_t size = read(descriptor, memory, (size_t)MIN_OF(until - *consumed, (uint64_t)sizeof memory));
        if (size <= 0)
            return; // the pipes are non-blocking, so no more data is available
        *consumed += (uint64_t)size;
    }
}

void processes_consume(struct processes_run *run, const uint64_t until[2])
{
    discard_from(run->output, until[0], &run->consumed[0]);
    discard_from(run->errors, until[1], &run->consumed[1]);
}

void processes_started(struct processes *processes, struct processes_run *run,
                       const struct spawn_pool_result *done, uint64_t now_ms)
{
    run->starting = NULL;
    run->pid = run->frame.pid = done->pid;
    run->script_error = done->exec_problem;
    memcpy(run->set_id_program, done->set_id_program, sizeof run->set_id_program);
    add_pid(processes, run);
    if (run->is_frozen)
        processes_freeze_now(processes, run, now_ms);
    // If the run was told to stop before its process existed, send the signal now.
    if (run->state != PROCESSES_RUNNING)
        processes_kill_group(run, run->state == PROCESSES_KILLED ? SIGKILL : SIGTERM);
    if (run->state == PROCESSES_KILLED)
        reason_copy(run->frame.reason, sizeof run->frame.reason, done->reason.packed);
}

static const enum ledger_status STATUS_OF[] = {
    [PROCESSES_NOT_STOPPED] = LEDGER_FAILED,
    [PROCESSES_TIME_LIMIT] = LEDGER_TIMEOUT,
    [PROCESSES_CANCELLED] = LEDGER_CANCELLED,
    [PROCESSES_SHUTDOWN] = LEDGER_LOST,
};

static bool is_success(const struct processes_run *run, int32_t exit_code)
{
    if (!run->has_success_codes)
        return exit_code == 0;
    return exit_code >= 0 && number_list_has(&run->success_codes, (unsigned)exit_code);
}

// Returns the reason for a failing exit code. If the shell itself may have produced the code (2, 126, 127),
// the reason also says why the job's script cannot be executed, if that is known. The shell's own message can
// mislead: it says "not found" even for a script that exists.
static struct reason explain_exit(const struct processes_run *run, int32_t exit_code)
{
    bool is_shell_code = exit_code == 2 || exit_code == 126 || exit_code == 127;
    return reason_make(REASON_EXIT, exit_code, is_shell_code ? run->script_error.packed : "");
}

// Sets the outcome and reason of a run from its wait status. A run that was asked to stop never counts as a
// success.
static void set_outcome(const struct processes_run *run, int status, struct frame *frame)
{
    frame->exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    frame->signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    bool is_ok = run->cause == PROCESSES_NOT_STOPPED && is_success(run, frame->exit_code);
    frame->status = is_ok ? LEDGER_OK : STATUS_OF[run->cause];
    if (frame->reason[0])
        return; // the command never started, and the reason is already set
    struct reason reason = {0};
    if (frame->status == LEDGER_TIMEOUT)
        reason = reason_make(run->state == PROCESSES_KILLED ? REASON_TIME_LIMIT_KILLED : REASON_TIME_LIMIT);
    else if (frame->status == LEDGER_LOST)
        reason = reason_make(REASON_AGENT_STOPPED);
    else if (frame->status == LEDGER_FAILED && frame->signal)
        reason = reason_make(REASON_SIGNAL, frame->signal, strsignal(frame->signal));
    else if (frame->status == LEDGER_FAILED)
        reason = explain_exit(run, frame->exit_code);
    reason_copy(frame->reason, sizeof frame->reason, reason.packed);
}

// Masks the run's secrets in `text`, if it has any, and returns the new size.
static size_t mask(const struct processes_run *run, void *text, size_t size)
{
    return run->filter ? masker_apply(run->filter->masker, text, size) : size;
}

// Avoids lseek, which would wait for the lock on the file position that the command shares with us.
static int64_t size_of(int file)
{
    struct stat status;
    return fstat(file, &status) == 0 ? (int64_t)status.st_size : -1;
}

// Moves what the command wrote to $KATYDID_OUTPUT into its result. Invalid content is left out, and fails a
// run that would otherwise have succeeded.
static void collect_values(struct processes_run *run)
{
    uint8_t memory[LIMIT_VALUES_SIZE_MAX + 1];
    const ssize_t size = run->values_file ? pread(run->values_file, memory, sizeof memory, 0) : 0;
    if (size <= 0)
        return;
    const struct bytes masked = bytes_of(memory, mask(run, memory, (size_t)size));
    const size_t line = values_find_malformed(masked);
    if (size <= LIMIT_VALUES_SIZE_MAX && !line) {
        buffer_add(&run->values, masked.data, masked.size);
        run->frame.data = buffer_view(&run->values);
    } else if (run->frame.status == LEDGER_OK) {
        const struct reason reason =
            size > LIMIT_VALUES_SIZE_MAX
                ? reason_make(REASON_VALUES_TOO_LARGE, size_of(run->values_file), LIMIT_VALUES_SIZE_MAX)
                : reason_make(REASON_VALUES_MALFORMED, line);
        run->frame.status = LEDGER_FAILED;
        reason_copy(run->frame.reason, sizeof run->frame.reason, reason.packed);
    }
}

// Adds to the reason of a command that ended by itself what the job's options kept it from doing. It may well
// have succeeded: sendmail exits with 0 before the mail is delivered.
static void explain_restrictions(struct processes_run *run, const struct processes_end *end)
{
    struct reason reason = {0};
    char leftover[sizeof end->leftover];
    if (run->cause != PROCESSES_NOT_STOPPED)
        return;
    // The command can choose the names of its processes, and a secret may be its PATH.
    memcpy(leftover, end->leftover, sizeof leftover);
    leftover[mask(run, leftover, strlen(leftover))] = '\0';
    run->set_id_program[mask(run, run->set_id_program, strlen(run->set_id_program))] = '\0';
    reason_append(&reason, run->frame.reason);
    if (run->set_id_program[0])
        reason_append(&reason, reason_make(REASON_SET_ID_IGNORED, run->set_id_program).packed);
    if (leftover[0])
        reason_append(&reason, reason_make(REASON_LEFTOVER_KILLED, leftover).packed);
    reason_copy(run->frame.reason, sizeof run->frame.reason, reason.packed);
}

static uint64_t milliseconds(struct timeval time)
{
    return (uint64_t)time.tv_sec * 1000 + (uint64_t)time.tv_usec / 1000;
}

void processes_add_usage(struct processes_run *run, const struct rusage *usage)
{
    run->frame.user_ms += milliseconds(usage->ru_utime);
    run->frame.system_ms += milliseconds(usage->ru_stime);
    run->frame.memory_bytes = MAX_OF(run->frame.memory_bytes, (uint64_t)usage->ru_maxrss * 1024);
    run->frame.written_bytes += (uint64_t)usage->ru_oublock * 512;
}

void processes_end(struct processes *processes, struct processes_run *run, const struct processes_end *end)
{
    run->frame.kind = FRAME_ENDED;
    run->frame.ended_ms = end->wall_ms;
    if (processes_keeps_background(run))
        processes_thaw(processes, run, end->now_ms);
    processes_end_frozen_time(run, end->now_ms);
    processes_add_usage(run, &end->usage);
    set_outcome(run, end->status, &run->frame);
    collect_values(run);
    run_limits_report(&run->limits, &processes->shared, &run->frame);
    explain_restrictions(run, end);
    explain_forwarder_failure(run);
    if (processes_keeps_background(run))
        run_limits_release(&run->limits, &processes->shared);
    run_limits_deinit(&run->limits, &processes->shared);
    processes_set_state(run, PROCESSES_ENDED);
    remove_live(processes, run);
    remove_pid(processes, run);
    run->pid = 0;
    (void)processes_close_flushed(run);
}

void processes_not_started(struct processes *processes, struct processes_run *run,
                           const struct spawn_pool_result *done, int64_t wall_ms)
{
    run->starting = NULL;
    release_forwarder(run);
    close_filter(run);
    run->frame.kind = FRAME_ENDED;
    run->frame.ended_ms = wall_ms;
    run->frame.status = STATUS_OF[run->cause];
    if (!run->frame.reason[0])
        reason_copy(run->frame.reason, sizeof run->frame.reason, done->reason.packed);
    run_limits_deinit(&run->limits, &processes->shared);
    processes_set_state(run, PROCESSES_ENDED);
    remove_live(processes, run);
}
