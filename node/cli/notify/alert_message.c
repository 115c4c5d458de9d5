#include "node/cli/notify/alert_message.h"

#include <stdio.h>
#include <string.h>

#include "node/cli/client/batch_view.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/print.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"

enum {
    TAIL_SIZE = 16 * 1024,
    NAMED_JOB_COUNT = 5, // jobs named in an alert about their node
    ROW_COUNT = 100,     // number of history rows to fetch
    // Tolerance for finding the run that an alert refers to. The history lists an event-triggered run under
    // the time when it was assigned to a node, which may be slightly later than the alert's time.
    CLAIM_MS = 2000,
};

void alert_message_deinit(struct alert_message *message)
{
    buffer_deinit(&message->text);
}

// --- escaping ---

PRINTF_LIKE(2, 3) static void set_title(struct alert_message *message, const char *format, ...)
{
    FORMAT_TEXT(message->title, format);
    for (char *c = message->title; *c; c++)
        if (*c < ' ' || *c > '~')
            *c = '?';
}

// Returns the node name if it is valid, or else "?". The name comes from a possibly compromised agent and
// ends up in an argument of a program that may run as root.
static const char *checked_name(const char *node)
{
    return name_is_valid(bytes_of_text(node)) ? node : "?";
}

static void add_escaped(struct alert_message *message, struct bytes line)
{
    CLEANUP(buffer_deinit) struct buffer safe = {0};
    terminal_escape(line, TERMINAL_MANY_LINES, &safe);
    size_t size = MIN_OF(safe.size, (size_t)ALERT_MESSAGE_LINE_SIZE);
    while (size < safe.size && (safe.data[size] & 0xc0) == 0x80)
        size--;
    for (size_t i = 0; i < size; i++)
        buffer_add_u8(&message->text, safe.data[i] == '\n' ? ' ' : safe.data[i]);
    buffer_add_text(&message->text, size < safe.size ? "...\n" : "\n");
}

PRINTF_LIKE(2, 3) static void add_line(struct alert_message *message, const char *format, ...)
{
    char line[2 * ALERT_MESSAGE_LINE_SIZE];
    FORMAT_TEXT(line, format);
    add_escaped(message, bytes_of_text(line));
}

static struct print_text time_text(int64_t at_ms)
{
    return local_time_short(zone_file_local().zone, at_ms / 1000 * 1000, clock_wall_ms());
}

// --- the log ---

void alert_message_find_tail(struct client *client, const char *job, const struct run_id *run,
                             size_t line_count, struct buffer *out)
{
    const struct print_text id = print_hex(run, sizeof *run);
    struct control_reply reply;
    CLEANUP(buffer_deinit) struct buffer tail = {0};
    client_send(client, &(struct control_request){.kind = CONTROL_LOGS, .job = job, .run = id.text});
    while (client_next(client, CONTROL_REPLY_LOG, &reply)) {
        const struct control_log *log = &reply.is.log;
        if (log->stream)
            buffer_add(&tail, log->data.data, log->data.size);
        else if (log->is_gap)
            buffer_add_format(&tail, "%s[katydid: %.*s]\n",
                              tail.size && tail.data[tail.size - 1] != '\n' ? "\n" : "", (int)log->data.size,
                              (const char *)log->data.data);
        if (tail.size > TAIL_SIZE)
            buffer_drop_front(&tail, tail.size - TAIL_SIZE);
    }
    while (tail.size && (tail.data[tail.size - 1] == '\n' || tail.data[tail.size - 1] == '\r'))
        tail.size--;
    size_t start = tail.size;
    while (start && (tail.data[start - 1] != '\n' || --line_count))
        start--;
    if (tail.size)
        buffer_add(out, tail.data + start, tail.size - start);
}

// Quotes the last lines of the run's output, each prefixed with "| " so that it cannot pass for katydid's own
// text. Of a line with carriage returns, such as a progress bar, only the final state is kept.
static void add_tail(struct client *client, const char *job, const struct run_id *run,
                     struct alert_message *message)
{
    CLEANUP(buffer_deinit) struct buffer tail = {0};
    alert_message_find_tail(client, job, run, ALERT_MESSAGE_LINE_COUNT, &tail);
    if (tail.size)
        buffer_add_u8(&message->text, '\n');
    for (size_t at = 0; at < tail.size;) {
        const uint8_t *start = tail.data + at, *end = memchr(start, '\n', tail.size - at);
        size_t size = end ? (size_t)(end - start) : tail.size - at;
        at += size + 1;
        size -= size && start[size - 1] == '\r';
        const uint8_t *back = memrchr(start, '\r', size);
        buffer_add_text(&message->text, "| ");
        add_escaped(message,
                    back ? bytes_of(back + 1, size - (size_t)(back + 1 - start)) : bytes_of(start, size));
    }
}

// --- jobs ---

struct findings {
    struct arena arena; // holds the strings of this struct
    char job[NAME_JOB_SIZE];
    const char *problem;        // why the job cannot run, or ""
    struct control_run failed;  // the run that the alert is about; status is LEDGER_OPEN if not found
    struct control_run task;    // the first failed task, if the failed run consists of several tasks
    struct control_run success; // the newest successful run
    // Number of consecutive failed runs up to and including `failed`, as far as they were fetched
    uint64_t failures;
    bool is_count_exact; // true if `failures` is exact rather than a lower bound
};

static struct control_run copy_row(struct findings *found, const struct control_run *row)
{
    struct control_run kept = *row;
    kept.node = arena_text(&found->arena, bytes_of_text(row->node));
    kept.reason = arena_text(&found->arena, bytes_of_text(row->reason));
    kept.task_text = arena_text(&found->arena, bytes_of_text(row->task_text));
    kept.job = kept.owner = kept.trigger_text = "";
    return kept;
}

static int find_job(struct client *client, const struct alert *alert, struct findings *found)
{
    struct control_reply reply;
    client_send(client, &(struct control_request){.kind = CONTROL_JOBS, .local = true});
    while (client_next(client, CONTROL_REPLY_JOB, &reply)) {
        const struct node_id subject = alert_subject(reply.is.job.job, reply.is.job.incarnation);
        if (!node_id_equal(&subject, &alert->subject))
            continue;
        snprintf(found->job, sizeof found->job, "%s", reply.is.job.job);
        found->problem = arena_text(&found->arena, bytes_of_text(reply.is.job.problem));
    }
    return client_end(client);
}

// Asks all nodes why the job is overdue or cannot run, since this node may not know.
static void find_problem(struct client *client, struct findings *found)
{
    struct control_reply reply;
    client_send(client, &(struct control_request){
                            .kind = CONTROL_JOBS, .search = name_short_job(found->job), .failed = true});
    while (client_next(client, CONTROL_REPLY_JOB, &reply))
        if (strcmp(reply.is.job.job, found->job) == 0)
            found->problem = arena_text(&found->arena, bytes_of_text(reply.is.job.problem));
}

static bool has_failed(const struct control_run *row)
{
    return ledger_status_is(run_status_of_reply(row), LEDGER_IS_PROBLEM);
}

// Updates `found` with one history row; rows arrive newest first. Returns true if this is the run that the
// alert is about.
static bool scan_row(struct findings *found, const struct alert *alert, const struct control_run *row)
{
    bool is_match = !found->failed.status &&
                    (alert->status == ALERT_BAD_VERSION ? has_failed(row) : row->status == alert->status) &&
                    row->due_ms <= alert->bad_ms + (control_run_is_calendar(row) ? 0 : CLAIM_MS);
    if (is_match)
        found->failed = copy_row(found, row);
    if (row->status == LEDGER_OK && !found->success.status)
        found->success = copy_row(found, row);
    found->is_count_exact |= found->failed.status && row->status == LEDGER_OK;
    if (found->failed.status && !found->is_count_exact && has_failed(row))
        found->failures += MAX_OF(row->count, UINT64_C(1));
    return is_match;
}

// Fetches the job's recent history. Errors are ignored, because the alert is sent even without these details.
static void find_rows(struct client *client, const struct alert *alert, struct findings *found)
{
    struct control_reply reply;
    size_t count = 0;
    bool is_match = false;
    client_send(client,
                &(struct control_request){.kind = CONTROL_RUNS, .job = found->job, .limit = ROW_COUNT});
    while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
        const struct control_run *row = &reply.is.run;
        count += !row->is_task;
        if (!row->is_task)
            is_match = scan_row(found, alert, row);
        else if (is_match && !found->task.status && has_failed(row))
            found->task = copy_row(found, row);
    }
    found->is_count_exact |= count < ROW_COUNT;
}

static const struct control_run *failed_row(const struct findings *found)
{
    return found->task.status ? &found->task : &found->failed;
}

// Describes the outcome for the title, like "failed on nas: exit 12".
static struct print_text describe_end(const struct alert *alert, const struct findings *found)
{
    const struct control_run *row = failed_row(found);
    bool has_node = row->status && alert->status > LEDGER_MISSED && row->node[0],
         is_failure = row->status == LEDGER_FAILED;
    struct print_text how = {""};
    if (is_failure && row->signal > 0)
        how = print_format(": signal %d", (int)row->signal);
    else if (is_failure && row->exit_code > 0)
        how = print_format(": exit %d", (int)row->exit_code);
    return print_format("%s%s%s%s", print_outcome(alert->status), has_node ? " on " : "",
                        has_node ? checked_name(row->node) : "", how.text);
}

// Adds a line like "due Sun 02:30, took 48s, 3 times in a row", followed by the reason for the failure.
static void add_facts(const struct alert *alert, const struct findings *found, struct alert_message *message)
{
    const struct control_run *failed = &found->failed, *row = failed_row(found);
    CLEANUP(buffer_deinit) struct buffer line = {0};
    buffer_add_format(&line, "%s %s", control_run_is_calendar(failed) ? "due" : "started",
                      time_text(failed->status ? failed->due_ms : alert->bad_ms).text);
    if (failed->count > 1)
        buffer_add_format(&line, " to %s", time_text(failed->last_due_ms).text);
    if (row->started_ms && row->ended_ms > row->started_ms)
        buffer_add_format(&line, ", took %s", print_duration(row->ended_ms - row->started_ms).text);
    if (row->attempt > 1)
        buffer_add_format(&line, ", %u attempts", (unsigned)row->attempt);
    if (found->failures > 1)
        buffer_add_format(&line, ", %s%llu times in a row", found->is_count_exact ? "" : "at least ",
                          (unsigned long long)found->failures);
    add_escaped(message, buffer_view(&line));
    const char *reason = alert->status == LEDGER_BLOCKED && found->problem[0] ? found->problem
                         : row->status                                        ? row->reason
                                                                              : "";
    // Omit a reason that only repeats the exit code, because the title already shows it.
    bool is_in_title = row->status == LEDGER_FAILED && row->exit_code > 0 &&
                       strcmp(reason, reason_make(REASON_EXIT, row->exit_code, "").packed) == 0;
    if (reason[0] && !is_in_title)
        add_line(message, "%s%s%s", found->task.status ? row->task_text : "", found->task.status ? ": " : "",
                 reason_text(reason).text);
}

static void add_last_success(const struct findings *found, struct alert_message *message)
{
    const struct control_run *success = &found->success;
    if (success->status)
        add_line(message, "ok %s%s%s", time_text(MAX_OF(success->ended_ms, success->last_due_ms)).text,
                 success->node[0] ? " on " : "", success->node);
}

static void format_job_alert(struct client *client, const struct alert *alert, const struct findings *found,
                             struct alert_message *message)
{
    const struct control_run *row = failed_row(found);
    const char *name = message->subject;
    const char *channel = definition_channel_name(found->job);
    if (alert->kind == ALERT_RECOVERED) {
        set_title(message, "%s has recovered", name);
        add_last_success(found, message);
        buffer_add_u8(&message->text, '\n');
        add_line(message, "katydid runs %s", name);
        return;
    }
    if (alert->status == ALERT_BAD_VERSION) {
        set_title(message, "%sa new version of %s has failed", alert->kind == ALERT_REMINDER ? "still: " : "",
                  name);
        if (found->problem[0] || row->status)
            add_line(message, "%s", reason_text(found->problem[0] ? found->problem : row->reason).text);
        if (row->output_bytes && message->has_logs)
            add_tail(client, found->job, &row->run, message);
        buffer_add_u8(&message->text, '\n');
        add_line(message, "katydid show %s", name);
        return;
    }
    if (alert->status == ALERT_OVERDUE) {
        set_title(message, "%s%s is overdue", alert->kind == ALERT_REMINDER ? "still: " : "", name);
        add_line(message, "%s",
                 found->problem[0]
                     ? local_time_reason(zone_file_local().zone, found->problem, clock_wall_ms()).text
                     : print_format("overdue since %s", time_text(alert->bad_ms).text).text);
        add_last_success(found, message);
        buffer_add_u8(&message->text, '\n');
        add_line(message, "katydid doctor %s", name);
        return;
    }
    set_title(message, "%s%s %s%s", alert->kind == ALERT_REMINDER ? "still: " : "", name,
              describe_end(alert, found).text, alert->kind == ALERT_TRANSIENT ? ", and has recovered" : "");
    add_facts(alert, found, message);
    if (found->success.last_due_ms > alert->bad_ms)
        add_last_success(found, message);
    if (row->output_bytes && message->has_logs)
        add_tail(client, found->job, &row->run, message);
    buffer_add_u8(&message->text, '\n');
    if (channel)
        add_line(message, "katydid notify test %s", channel);
    else if (row->output_bytes)
        add_line(message, "katydid logs %s", print_hex(&row->run, 4).text);
    else
        add_line(message, "katydid %s %s", alert->status == LEDGER_MISSED ? "runs" : "why", name);
}

// Writes nothing if the alert is not about a batch, or if the batch has been cancelled since.
static int write_batch_alert(struct client *client, const struct alert *alert, struct alert_message *message)
{
    CLEANUP(batch_view_deinit) struct batch_view view = {0};
    char batch[NAME_JOB_SIZE] = "";
    client_send(client, &(struct control_request){.kind = CONTROL_WAIT, .tasks = true});
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);) {
        const struct node_id subject = alert_batch_subject(reply.is.run.job);
        if (node_id_equal(&subject, &alert->subject))
            transient_strip(reply.is.run.job, batch);
    }
    if (!batch[0])
        return client_end(client);
    RETURN_IF_ERROR(batch_view_fetch(client, (struct control_request){.job = batch, .failed = true}, &view));
    const struct control_batch_task *task = NULL;
    for (size_t i = 0; i < view.task_count; i++)
        if (ledger_status_is(view.tasks[i].status, LEDGER_IS_PROBLEM))
            task = &view.tasks[i];
    if (!task) // it has been retried
        return COMMAND_DONE;
    snprintf(message->subject, sizeof message->subject, "%s", name_short_job(batch));
    set_title(message, "batch %s: task %u %s", message->subject, task->number, print_outcome(task->status));
    add_line(message, "%s%s%s", task->node, task->node[0] ? ": " : "", reason_text(task->reason).text);
    add_line(message, "so far: %s", batch_view_describe(view.batches).text);
    if (task->attempt && message->has_logs)
        add_tail(client, task->job, &task->run, message);
    buffer_add_u8(&message->text, '\n');
    add_line(message, "katydid batches %s --failed", message->subject);
    return COMMAND_DONE;
}

static int write_job_alert(struct client *client, const struct alert *alert, struct alert_message *message)
{
    struct findings found = {.arena.ceiling = SIZE_MAX};
    int status = find_job(client, alert, &found);
    if (status == COMMAND_DONE && found.job[0]) {
        snprintf(message->subject, sizeof message->subject, "%s", name_short_job(found.job));
        if (alert->kind != ALERT_RECOVERED &&
            (alert->status == ALERT_OVERDUE || alert->status == ALERT_BAD_VERSION ||
             (alert->status == LEDGER_BLOCKED && !found.problem[0])))
            find_problem(client, &found);
        find_rows(client, alert, &found);
        format_job_alert(client, alert, &found, message);
    } else if (status == COMMAND_DONE) {
        status = write_batch_alert(client, alert, message);
    }
    arena_deinit(&found.arena);
    return status;
}

// --- nodes ---

// Names the jobs that cannot run until the node returns. They get no alerts of their own.
static void add_waiting_jobs(struct client *client, struct alert_message *message)
{
    CLEANUP(buffer_deinit) struct buffer names = {0};
    const struct reason offline = reason_make(REASON_NODE_OFFLINE, message->subject),
                        unseen = reason_make(REASON_NODE_NOT_SEEN, message->subject);
    struct control_reply reply;
    size_t count = 0;
    client_send(client, &(struct control_request){.kind = CONTROL_JOBS, .local = true, .failed = true});
    while (client_next(client, CONTROL_REPLY_JOB, &reply))
        if ((strstr(reply.is.job.problem, offline.packed) || strstr(reply.is.job.problem, unseen.packed)) &&
            count++ < NAMED_JOB_COUNT)
            buffer_add_format(&names, "%s%s", names.size ? ", " : "", name_short_job(reply.is.job.job));
    if (count)
        add_line(message, "%s cannot run: %.*s%s", print_count(count, "job").text, (int)names.size,
                 (const char *)names.data, count > NAMED_JOB_COUNT ? ", ..." : "");
}

static void format_node_alert(struct client *client, const struct alert *alert, struct alert_message *message)
{
    const char *name = message->subject;
    const struct print_text since = time_text(alert->bad_ms),
                            span = print_duration((alert->at_ms - alert->bad_ms) / 1000 * 1000);
    if (alert->kind == ALERT_RECOVERED) {
        set_title(message, "%s is back", name);
        add_line(message, "it had been offline since %s (%s in total)", since.text, span.text);
        buffer_add_text(&message->text, "\nkatydid status\n");
        return;
    }
    if (alert->kind == ALERT_TRANSIENT) {
        set_title(message, "%s was offline, and its jobs missed runs", name);
        add_line(message, "the last missed run was due %s", since.text);
        buffer_add_text(&message->text, "\nkatydid runs --failed\n");
        return;
    }
    set_title(message, "%s%s is offline", alert->kind == ALERT_REMINDER ? "still: " : "", name);
    add_line(message, "it has not responded since %s (%s ago)", since.text, span.text);
    add_waiting_jobs(client, message);
    add_line(message, "to remove it permanently: katydid expel %s", name);
    buffer_add_text(&message->text, "\nkatydid status\n");
}

static int write_node_alert(struct client *client, const struct alert *alert, struct alert_message *message)
{
    struct control_reply reply;
    client_send(client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(client, CONTROL_REPLY_MEMBER, &reply))
        if (node_id_equal(&reply.is.member.node, &alert->subject))
            snprintf(message->subject, sizeof message->subject, "%s", checked_name(reply.is.member.name));
    RETURN_IF_ERROR(client_end(client));
    if (message->subject[0])
        format_node_alert(client, alert, message);
    return COMMAND_DONE;
}

// --- time zones ---

static int write_zones_alert(struct client *client, const struct alert *alert, struct alert_message *message)
{
    struct control_reply reply;
    snprintf(message->subject, sizeof message->subject, "time-zones");
    if (alert->kind == ALERT_RECOVERED) {
        set_title(message, "time zone data agrees again");
        add_line(message, "the online nodes have the same rules for all time zones that jobs use");
        return COMMAND_DONE;
    }
    set_title(message, "%stime zone data differs between nodes",
              alert->kind == ALERT_REMINDER ? "still: " : "");
    add_line(message, "since %s, a node has other rules for a job's time zone, or none",
             time_text(alert->bad_ms).text);
    RETURN_IF_ERROR(client_query_self(client, &reply));
    for (size_t i = 0; i < reply.is.status.problem_count; i++)
        if (reason_code(reply.is.status.problems[i]) == REASON_FINDING_ZONE_DATA_DIFFERS)
            add_line(message, "%s", reason_text(reply.is.status.problems[i]).text);
    buffer_add_text(&message->text, "\nkatydid doctor\n");
    return COMMAND_DONE;
}

int alert_message_write(struct client *client, const struct alert *alert, const char *channel, bool has_logs,
                        struct alert_message *message)
{
    static const char *const KINDS[] = {[ALERT_FAILING] = "bad",
                                        [ALERT_REMINDER] = "reminder",
                                        [ALERT_RECOVERED] = "well",
                                        [ALERT_TRANSIENT] = "passed"};
    struct control_reply reply;
    char fleet[NAME_SIZE];
    *message = (struct alert_message){.kind = alert ? KINDS[alert->kind] : "test", .has_logs = has_logs};
    int status = COMMAND_DONE;
    RETURN_IF_ERROR(client_query_self(client, &reply));
    snprintf(message->node, sizeof message->node, "%s", reply.is.status.node_name);
    snprintf(fleet, sizeof fleet, "%s", reply.is.status.fleet_name);
    if (alert && alert_is_of_zones(alert)) {
        status = write_zones_alert(client, alert, message);
    } else if (alert) {
        status = alert->status ? write_job_alert(client, alert, message)
                               : write_node_alert(client, alert, message);
    } else {
        set_title(message, "a test of %s", channel);
        add_line(message, "Alerts about jobs and nodes will arrive here.");
    }
    add_line(message, "(fleet %s, sent by %s)", fleet, message->node);
    return status;
}
