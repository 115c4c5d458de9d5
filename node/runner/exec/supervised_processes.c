#include "node/runner/exec/supervised_processes.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/file.h"
#include "proto/reason/reason.h"
#include "proto/record/step_values.h"

static void close_pipes(struct processes_run *run)
{

    file_close_fd(&run->output);
    file_close_fd(&run->errors);
}

bool processes_has_result(const struct processes_run *run)
{
    return run->state == PROCESSES_ENDED && !run->child && !run->final_log && !processes_is_finishing(run);
}

bool processes_is_finishing(const struct processes_run *run)
{
    return run->state == PROCESSES_ENDED && !run->final_log && run->files.task.words.size;
}

bool processes_is_checking(const struct processes_run *run)
{
    return run->has_check && reason_find(run->child->report.diagnosis.reason.packed, REASON_CHECK_UNFINISHED);
}

bool processes_is_syncing(const struct processes_run *run)
{
    return run->state == PROCESSES_RUNNING && run->keeps_background &&
           run->child->report.sync == SUPERVISOR_SYNC_WAITING;
}

bool processes_is_checked(const struct processes_run *run)
{
    if (run->kind != PROCESSES_SERVICE || run->state != PROCESSES_RUNNING)
        return false;
    return !run->has_check || (run->child->report.pid && !run->child->report.diagnosis.reason.packed[0]);
}

static bool has_failed_check(const struct processes_run *run)
{
    return run->has_check && reason_code(run->child->report.diagnosis.reason.packed) == REASON_CHECK_FAILED;
}

bool processes_is_busy(const struct processes *processes)
{
    for (size_t i = 0; i < processes->count; i++)
        if (processes->items[i]->child || processes->items[i]->final_log ||
            processes_is_finishing(processes->items[i]))
            return true;
    return false;
}

static void close_values_file(struct processes_run *run)
{
    if (run->values_file)
        close(run->values_file);
    files_supply_close(&run->supply);
    run->values_file = 0;
}

static void run_free(struct processes_run *run)
{
    children_abandon(&run->child);
    files_helper_close(&run->files.helper);
    files_task_deinit(&run->files.task);
    masker_free(run->masker);
    close_pipes(run);
    close_values_file(run);
    if (run->final_log)
        close(run->final_log);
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
        run_limits_deinit(&processes->items[i]->limits, &processes->shared);
        run_free(processes->items[i]);
    }
    free(processes->items);
    run_limits_close_shared(&processes->shared);
    *processes = (struct processes){0};
}

struct processes_run *processes_find(const struct processes *processes, const struct run_id *id)
{
    struct processes_run *run = processes->by_id[id->b[0]];
    while (run && !run_id_equal(&run->id, id))
        run = run->next_by_id;
    return run;
}

size_t processes_count_live(const struct processes *processes, const struct hash *job)
{
    size_t count = 0;
    for (const struct processes_run *run = processes->by_job[job->b[0]]; run; run = run->next_by_job)
        count += hash_equal(&run->job, job);
    return count;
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
    if (!run->frame.result.lists.size_bytes)
        close_values_file(run);
    masker_free(run->masker);
    run->masker = NULL;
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

void processes_enclose(struct processes *processes, uint64_t now_ms)
{
    for (size_t i = 0, count = 0; i < processes->count && count < PROCESSES_ENCLOSE_COUNT; i++) {
        struct processes_run *run = processes->items[i];
        if (run->state == PROCESSES_ENDED || !run->frame.pid || run->limits.cgroup ||
            now_ms < run->reported_ms + PROCESSES_ENCLOSE_MS)
            continue;
        const struct process_set set = children_set_of(run->child);
        if (!run_limits_enclose(&run->limits, &processes->shared, &set))
            return; // it has taken the time of all others
        count++;
    }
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

// Returns true if the processes that outlive the main one are to go on. A service's do only if it has
// daemonized successfully.
static bool keeps_leftovers(const struct processes_run *run)
{
    return run->keeps_background && run->state == PROCESSES_RUNNING &&
           (run->kind != PROCESSES_SERVICE || run->child->report.status == 0);
}

bool processes_update(struct processes *processes, struct processes_run *run, uint64_t now_ms)
{
    const struct supervisor_report *report = &run->child->report;
    if (run->state == PROCESSES_ENDED)
        return false;
    const bool is_first = !run->frame.pid;
    const bool has_not_started = !report->pid || (is_first && run->state == PROCESSES_KILLED);
    if ((has_not_started || run->child->is_lost) && !run->frame.reason[0])
        reason_copy(run->frame.reason, sizeof run->frame.reason, report->diagnosis.reason.packed);
    run->frame.pid = report->pid;
    if (is_first && report->pid && run->is_frozen)
        processes_freeze_now(processes, run, now_ms);
    // Only a restart gives a service whose output is incomplete a log again.
    if (run->kind == PROCESSES_SERVICE && (report->is_output_incomplete || has_failed_check(run)))
        processes_signal(processes, run, FRAME_TERM, PROCESSES_NOT_STOPPED, now_ms);
    if (report->phase != SUPERVISOR_EXITED)
        return report->phase > SUPERVISOR_EXITED;
    if (!keeps_leftovers(run)) {
        processes_signal(processes, run, FRAME_TERM, PROCESSES_NOT_STOPPED, now_ms);
        return false;
    }
    if (processes_is_syncing(run)) // it has met its time limit
        run->deadline_ms = MAX_OF(run->deadline_ms, now_ms + 2 * SUPERVISOR_SYNC_MS);
    if (run->kind == PROCESSES_SERVICE || processes_is_syncing(run))
        return false;
    processes_thaw(processes, run, now_ms);
    run_limits_release(&run->limits, &processes->shared);
    children_release(run->child, &run->authority);
    return true;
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
    return reason_make(REASON_EXIT, exit_code,
                       is_shell_code ? run->child->report.diagnosis.exec_problem.packed : "");
}

// Sets the outcome and reason of a run from its wait status. A run that was asked to stop never counts as a
// success.
static void set_outcome(const struct processes_run *run, int status, struct frame *frame)
{
    frame->result.exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    frame->result.signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    bool is_ok = run->cause == PROCESSES_NOT_STOPPED && is_success(run, frame->result.exit_code) &&
                 !has_failed_check(run);
    frame->result.status = is_ok ? LEDGER_OK : STATUS_OF[run->cause];
    if (frame->reason[0])
        return; // the command never started, and the reason is already set
    struct reason reason = {0};
    if (frame->result.status == LEDGER_TIMEOUT)
        reason = reason_make(run->state == PROCESSES_KILLED ? REASON_TIME_LIMIT_KILLED : REASON_TIME_LIMIT);
    else if (frame->result.status == LEDGER_LOST)
        reason = reason_make(run->is_handed_back ? REASON_HANDED_BACK : REASON_AGENT_STOPPED);
    else if (frame->result.status == LEDGER_FAILED && has_failed_check(run))
        reason = run->child->report.diagnosis.reason;
    else if (frame->result.status == LEDGER_FAILED && frame->result.signal)
        reason = reason_make(REASON_SIGNAL, frame->result.signal, strsignal(frame->result.signal));
    else if (frame->result.status == LEDGER_FAILED)
        reason = explain_exit(run, frame->result.exit_code);
    if (frame->result.status == LEDGER_TIMEOUT && processes_is_checking(run))
        reason_append(&reason, REASON_CONST(CHECK_UNFINISHED));
    reason_copy(frame->reason, sizeof frame->reason, reason.packed);
}

// Avoids lseek, which would wait for the lock on the file position that the command shares with us.
static int64_t size_of(int file)
{
    struct stat status;
    return fstat(file, &status) == 0 ? (int64_t)status.st_size : -1;
}

// Reads $KATYDID_OUTPUT, with the secrets masked. Returns false if it has lists that the supervisor could not
// mask because kept processes may still write. Masking them here would stall all other jobs.
static bool read_output(const struct processes_run *run, struct buffer *out)
{
    uint8_t memory[SUPERVISOR_VALUES_SIZE];
    const struct bytes *reported = run->child->masked_values;
    const struct bytes masked =
        reported ? *reported : supervisor_read_values(run->values_file, run->masker, memory);
    if (masked.size < SUPERVISOR_VALUES_SIZE) {
        buffer_add(out, masked.data, masked.size);
        return true;
    }
    supervisor_read_lists(run->values_file, out);
    const bool is_masked = reported && run->child->report.phase >= SUPERVISOR_EMPTY && !run->child->is_lost;
    if (!is_masked && reported && run->keeps_background && supervisor_may_have_lists(buffer_view(out)))
        return false;
    // A process that is kept running may have shortened the file meanwhile.
    if (!is_masked && (out->size < SUPERVISOR_VALUES_SIZE || supervisor_may_have_lists(buffer_view(out))))
        out->size = masker_apply(run->masker, out->data, out->size);
    return true;
}

// Fills `run->values` and `lists`. Returns why they are invalid, or an empty reason.
static struct reason split_output(struct processes_run *run, struct buffer *lists)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    if (!read_output(run, &text))
        return reason_make(REASON_LISTS_NOT_MASKED);
    const size_t line = values_split(buffer_view(&text), &run->values, lists);
    const size_t limit = run->frame.result.list_tag ? LIMIT_ITEM_VALUES_SIZE_MAX : LIMIT_VALUES_SIZE_MAX;
    if (run->values.size > limit)
        return reason_make(REASON_VALUES_TOO_LARGE, size_of(run->values_file) - (int64_t)lists->size, limit);
    if (text.size > LIMIT_LISTS_SIZE_MAX)
        return reason_make(REASON_LISTS_TOO_LARGE, size_of(run->values_file), LIMIT_LISTS_SIZE_MAX);
    return line ? reason_make(lists->size ? REASON_LIST_MALFORMED : REASON_VALUES_MALFORMED, line)
                : (struct reason){0};
}

// Moves what the command wrote to $KATYDID_OUTPUT into its result. Invalid content is left out, and fails a
// run that would otherwise have succeeded.
static void collect_values(struct processes_run *run)
{
    CLEANUP(buffer_deinit) struct buffer lists = {0};
    const struct reason problem = split_output(run, &lists);
    if (problem.packed[0]) {
        buffer_deinit(&run->values);
        if (run->frame.result.status == LEDGER_OK) {
            run->frame.result.status = LEDGER_FAILED;
            reason_copy(run->frame.reason, sizeof run->frame.reason, problem.packed);
        }
        return;
    }
    run->frame.data = buffer_view(&run->values);
    if (!lists.size)
        return;
    close_values_file(run);
    const int file = file_open_memfd(buffer_view(&lists), false);
    run->values_file = MAX_OF(file, 0);
    run->frame.result.lists = content_ref_of(buffer_view(&lists));
}

// Adds to the reason of a command that ended by itself what the job's options kept it from doing. It may well
// have succeeded: sendmail exits with 0 before the mail is delivered.
static void explain_restrictions(struct processes_run *run, bool has_survivor)
{
    struct supervisor_report report = run->child->report;
    const char *leftover = report.leftover, *program = report.diagnosis.set_id_program;
    if (run->cause != PROCESSES_NOT_STOPPED)
        return;
    if (!run->child->masked_values)
        supervisor_mask_names(&report, run->masker);
    if (program[0])
        frame_add_reason(&run->frame, reason_make(REASON_SET_ID_IGNORED, program).packed);
    const bool has_killed = run->state != PROCESSES_RUNNING || (run->has_check && !run->keeps_background);
    if (report.sync != SUPERVISOR_SYNC_NONE) // still WAITING if the supervisor has died
        frame_add_reason(&run->frame, REASON_CONST(NOT_SYNCED));
    if (has_killed && leftover[0] && !has_survivor &&
        !(run->kind == PROCESSES_SERVICE && has_failed_check(run)))
        frame_add_reason(&run->frame, reason_make(REASON_LEFTOVER_KILLED, leftover).packed);
}

// Adds to the reason a process that outlasted the supervisor's wait after SIGKILL. Returns false if there is
// none.
static bool explain_survivor(struct processes_run *run)
{
    const struct process_set set = children_set_of(run->child);
    struct process_set_list list = {.read_count_max = PROCESS_SET_READ_COUNT_MAX};
    if (run->state != PROCESSES_KILLED || run->child->report.is_idle || !process_set_find_more(&set, &list))
        return false;
    char *name = list.items[0].name;
    const bool is_denied = kill(list.items[0].pid, 0) != 0 && errno == EPERM;
    name[masker_apply(run->masker, name, strlen(name))] = '\0';
    frame_add_reason(
        &run->frame,
        reason_make(is_denied ? REASON_KILL_NOT_PERMITTED : REASON_PROCESS_SURVIVED, name).packed);
    free(list.items);
    return true;
}

void processes_end(struct processes *processes, struct processes_run *run, int64_t wall_ms, uint64_t now_ms)
{
    const struct supervisor_report *report = &run->child->report;
    struct frame *frame = &run->frame;
    frame->kind = FRAME_ENDED;
    frame->result.ended_ms = wall_ms;
    frame->result.status = STATUS_OF[run->cause];
    frame->result.user_ms += report->user_us / 1000;
    frame->result.system_ms += report->system_us / 1000;
    frame->result.memory_bytes = MAX_OF(frame->result.memory_bytes, report->memory_bytes);
    frame->result.written_bytes += report->written_bytes;
    processes_end_frozen_time(run, now_ms);
    if (report->pid) {
        const bool is_daemon = run->kind == PROCESSES_SERVICE && keeps_leftovers(run);
        set_outcome(run, is_daemon ? report->last_status : report->status, frame);
        collect_values(run);
        run_limits_report(&run->limits, &processes->shared, frame);
        const bool has_survivor = explain_survivor(run);
        explain_restrictions(run, has_survivor);
    }
    run_limits_deinit(&run->limits, &processes->shared);
    processes_set_state(run, PROCESSES_ENDED);
    remove_live(processes, run);
}

void processes_end_output(struct processes_run *run)
{
    if (run->child->report.phase != SUPERVISOR_DONE)
        return;
    if (run->child->report.is_output_incomplete)
        frame_add_reason(&run->frame, REASON_CONST(OUTPUT_INCOMPLETE));
    run->child = NULL;
}
