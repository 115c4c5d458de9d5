#include "node/runner/watch/stream_command.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/process_log.h"
#include "proto/base/backoff.h"

enum {
    START_MS = 10 * 1000, // a command that has not reached exec after this long is killed
    GRACE_MS = 5 * 1000,
    STABLE_MS = 10 * 1000, // a command that runs this long resets the backoff
    DELAY_MS_MAX = 30 * 1000,
    LOG_PERIOD_MS = 60 * 1000,
    LOG_COUNT_MAX = 60,
    TICK_SIZE_MAX =
        1024 * 1024, // bytes per pipe and tick, so that endless output cannot keep the runner busy
};

static const struct backoff RESTART = {1000, DELAY_MS_MAX};

void stream_command_init(struct stream_command *command, const char *job, int ready,
                         stream_command_reader *on_line)
{
    *command = (struct stream_command){.job = job,
                                       .ready = ready,
                                       .output.fd = -1,
                                       .errors.fd = -1,
                                       .on_line = on_line,
                                       .activity.since_ms = clock_wall_ms()};
}

bool stream_command_is_active(const struct stream_command *command)
{
    return command->child || command->output.fd >= 0 || command->errors.fd >= 0;
}

bool stream_command_is_due(const struct stream_command *command, uint64_t now_ms)
{
    return !stream_command_is_active(command) && now_ms >= command->restart_ms;
}

// --- output ---

static void log_error(struct stream_command *command, struct bytes line)
{
    struct stream_activity *activity = &command->activity;
    const size_t size = MIN_OF(line.size, sizeof activity->last_error - 1);
    for (size_t i = 0; i < size; i++)
        activity->last_error[i] = (char)(line.data[i] < ' ' || line.data[i] > '~' ? '?' : line.data[i]);
    activity->last_error[size] = '\0';
    activity->last_error_ms = clock_wall_ms();
    command->has_error = true;
    if (++command->logged_count <= LOG_COUNT_MAX)
        process_log(EFFECT_INFO, "stream of %s: %.*s", command->job, (int)line.size, (const char *)line.data);
    else if (command->logged_count == LOG_COUNT_MAX + 1)
        process_log(EFFECT_WARNING, "stream of %s: omitting standard error for up to a minute", command->job);
}

static void clear_line(struct stream_command_pipe *from)
{
    buffer_deinit(&from->partial);
    from->is_too_long = false;
}

static void end_line(struct stream_command *command, struct stream_command_pipe *from)
{
    struct bytes line = buffer_view(&from->partial);
    line.size -= line.size && line.data[line.size - 1] == '\r';
    if (from == &command->errors && line.size) {
        log_error(command, line);
    } else if (from == &command->output && !from->is_too_long) {
        command->activity.line_count++;
        command->activity.last_line_ms = clock_wall_ms();
        command->on_line(command, line);
    }
    clear_line(from);
}

static void split(struct stream_command *command, struct stream_command_pipe *from, struct bytes data)
{
    const size_t size_max =
        from == &command->output ? STREAM_COMMAND_LINE_SIZE_MAX : STREAM_COMMAND_ERROR_SIZE_MAX;
    for (size_t i = 0; i < data.size; i++) {
        if (data.data[i] == '\n') {
            end_line(command, from);
        } else if (from->partial.size < size_max) {
            buffer_add_u8(&from->partial, data.data[i]);
        } else if (!from->is_too_long) { // count it now, since it may never end
            from->is_too_long = true;
            buffer_add_text(&from->partial, "...");
            command->too_long_count += from == &command->output;
        }
    }
}

static void set_polled(const struct stream_command *command, struct stream_command_pipe *from, bool is_polled)
{
    if (from->is_polled != is_polled && epoll_ctl(command->ready, is_polled ? EPOLL_CTL_ADD : EPOLL_CTL_DEL,
                                                  from->fd, &(struct epoll_event){.events = EPOLLIN}) == 0)
        from->is_polled = is_polled;
}

static void close_pipe(const struct stream_command *command, struct stream_command_pipe *from)
{
    set_polled(command, from, false);
    file_close_fd(&from->fd);
}

static bool wants_input(const struct stream_command *command, const struct stream_command_pipe *from)
{
    return from->fd >= 0 && from->read_bytes < TICK_SIZE_MAX &&
           (from == &command->errors || !command->is_reader_full);
}

static void read_pipe(struct stream_command *command, struct stream_command_pipe *from)
{
    uint8_t data[16 * 1024];
    while (wants_input(command, from)) {
        const ssize_t size = read(from->fd, data, sizeof data);
        if (size < 0 && command->child) // afterwards, only an unrelated process can hold the pipe open
            break;
        split(command, from, bytes_of(data, size > 0 ? (size_t)size : 0));
        if (size > 0)
            from->read_bytes += (size_t)size;
        else
            close_pipe(command, from);
    }
    set_polled(command, from, wants_input(command, from));
}

// Handles the last output of a command that has ended. A line without a newline counts only after a
// successful exit, because it may otherwise be cut off.
static void finish(struct stream_command *command)
{
    const char *ending = command->ending.packed;
    const size_t size = command->output.partial.size;
    if (size && !command->kill_ms && reason_code(ending) == REASON_EXIT &&
        !reason_number(ending, "exit_code"))
        end_line(command, &command->output);
    else
        command->lost_count += size && !command->output.is_too_long;
    clear_line(&command->output);
    end_line(command, &command->errors);
    if (command->exit_count > 1)
        reason_copy(
            command->problem, sizeof command->problem,
            reason_make(REASON_STREAM_EXITS, ending, command->has_error ? command->activity.last_error : "")
                .packed);
    command->ending.packed[0] = '\0';
    command->has_error = false;
}

void stream_command_read(struct stream_command *command)
{
    read_pipe(command, &command->output);
    read_pipe(command, &command->errors);
    if (command->ending.packed[0] && !stream_command_is_active(command))
        finish(command);
}

// --- the process ---

static void record_end(struct stream_command *command, struct reason ending)
{
    command->ending = ending;
    if (!command->kill_ms) {
        const unsigned delay_ms = (unsigned)backoff_after_ms(&RESTART, command->exit_count);
        command->exit_count++;
        command->restart_ms = clock_now_ms() + delay_ms;
        process_log(EFFECT_INFO, "stream of %s ended (%s); restarting it in %u s", command->job,
                    reason_text(ending.packed).text, delay_ms / 1000);
    }
    stream_command_read(command);
}

void stream_command_start(struct stream_command *command, struct children *children, const struct run_id *id,
                          const struct spawn_request *request)
{

    struct spawn_pipes pipes;
    command->started_ms = clock_now_ms();
    command->kill_ms = 0;
    if (!spawn_open_pipes(&pipes)) {
        record_end(command, reason_make(REASON_START_ERROR, strerror(errno)));
        return;
    }
    command->output.fd = pipes.output[0];
    command->errors.fd = pipes.errors[0];
    command->child = children_submit(children_prepare(
        children, id, request, &pipes, (struct children_owner){stream_command_on_change, command}));
}

static struct reason explain_end(const struct supervisor_report *report)
{
    const int status = report->status;
    if (!report->pid)
        return report->diagnosis.reason;
    return WIFSIGNALED(status) ? reason_make(REASON_SIGNAL, WTERMSIG(status), strsignal(WTERMSIG(status)))
                               : reason_make(REASON_EXIT, WEXITSTATUS(status), "");
}

void stream_command_on_change(void *context, const struct children_entry *child)
{
    struct stream_command *command = context;
    if (child->report.is_output_incomplete || (child->report.phase == SUPERVISOR_EXITED && !command->kill_ms))
        children_send(command->child, SUPERVISOR_KILL);
    if (child->report.phase == SUPERVISOR_DONE)
        command->child = NULL;
    if (child->report.phase >= SUPERVISOR_EMPTY && !command->ending.packed[0])
        record_end(command, explain_end(&child->report));
    else
        stream_command_read(command);
}

static void send_signal(const struct stream_command *command, enum supervisor_command signal)
{
    if (command->child)
        children_send(command->child, signal);
}

void stream_command_stop(struct stream_command *command)
{
    command->restart_ms = command->exit_count = 0;
    command->problem[0] = '\0';
    if (command->kill_ms)
        return;
    command->kill_ms = clock_now_ms() + GRACE_MS;
    send_signal(command, SUPERVISOR_TERM);
}

void stream_command_tick(struct stream_command *command, uint64_t now_ms)
{
    if ((command->kill_ms && now_ms >= command->kill_ms) ||
        (children_is_starting(command->child) && now_ms >= command->started_ms + START_MS))
        send_signal(command, SUPERVISOR_KILL);
    if (command->child && command->child->report.phase == SUPERVISOR_RUNNING &&
        now_ms >= command->started_ms + STABLE_MS) {
        command->exit_count = 0;
        command->problem[0] = '\0';
    }
    if (now_ms >= command->log_reset_ms) {
        command->log_reset_ms = now_ms + LOG_PERIOD_MS;
        command->logged_count = 0;
    }
    command->output.read_bytes = command->errors.read_bytes = 0;
    stream_command_read(command);
}

void stream_command_deinit(struct stream_command *command)
{
    children_abandon(&command->child);
    close_pipe(command, &command->output);
    close_pipe(command, &command->errors);
    buffer_deinit(&command->output.partial);
    buffer_deinit(&command->errors.partial);
}
