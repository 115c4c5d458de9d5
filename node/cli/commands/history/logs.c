// the `logs` command: prints a run's output, and optionally follows it live.
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/client/batch_view.h"
#include "node/cli/client/run_ref.h"
#include "node/cli/commands.h"
#include "node/cli/options/option.h"
#include "node/cli/output/line_filter.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/task_rows.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/io/json/reply_json.h"
#include "node/ledger/run_outcome.h"
#include "proto/reason/reason.h"

enum {
    CHARACTER_SIZE_MAX = 4,
};

// The leading bytes of a UTF-8 character that continues in the next chunk.
struct tail {
    uint8_t bytes[CHARACTER_SIZE_MAX];
    size_t size;
};

struct printer {
    bool is_raw;
    bool is_hidden[3], is_printed[3]; // for each stream
    struct line_filter *filter;       // borrowed; open only with --grep
    struct tail tails[3];             // incomplete character of each output stream
    uint64_t next_offset; // expected offset of the next chunk; a gap means that output was dropped
    // One more than the log offset at which the last notice (such as "12 MiB omitted") was printed, or 0 if
    // none was
    uint64_t note_offset;
    bool is_line_open;
    bool has_failed;
    struct print_text run; // run id in hex, or "" until the first chunk arrives
    bool is_reconnected;
};

// Returns the number of trailing bytes that form an incomplete UTF-8 character.
static size_t cut_size(struct bytes text)
{
    for (size_t size = 1; size < CHARACTER_SIZE_MAX && size <= text.size; size++) {
        uint8_t lead = text.data[text.size - size];
        size_t wanted = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : lead >= 0xc2 ? 2 : 0;
        if (wanted > size)
            return size;
        if ((lead & 0xc0) != 0x80)
            return 0;
    }
    return 0;
}

static void write_out(struct printer *printer, struct bytes text)
{
    if (text.size == 0)
        return;
    printer->is_line_open = text.data[text.size - 1] != '\n';
    printer->has_failed = fwrite(text.data, 1, text.size, stdout) != text.size || fflush(stdout) != 0;
}

static void print_escaped(struct printer *printer, struct bytes data, uint8_t stream)
{
    struct tail *tail = &printer->tails[stream];
    CLEANUP(buffer_deinit) struct buffer joined = {0}, escaped = {0};
    enum terminal_colour colour =
        stream == 2 && terminal_has_colour(stdout) ? TERMINAL_YELLOW : TERMINAL_PLAIN;
    buffer_add(&joined, tail->bytes, tail->size);
    buffer_add(&joined, data.data, data.size);
    tail->size = cut_size(buffer_view(&joined));
    size_t size = joined.size - tail->size;
    if (tail->size)
        memcpy(tail->bytes, joined.data + size, tail->size);
    if (size)
        terminal_escape(bytes_of(joined.data, size), TERMINAL_MANY_LINES, &escaped);
    fputs(terminal_start(colour), stdout);
    write_out(printer, buffer_view(&escaped));
    fputs(terminal_reset(colour), stdout);
}

// Prints a note about the output, such as "12 MiB omitted", to stderr.
static void print_note(struct printer *printer, struct bytes data)
{
    if (printer->is_line_open && !printer->is_raw && isatty(STDOUT_FILENO))
        // Finish the current output line first, because stdout and stderr share the terminal.
        write_out(printer, bytes_of_text("\n"));
    print_notice("%.*s", (int)MIN_OF(data.size, (size_t)LIMIT_TEXT_SIZE_MAX), (const char *)data.data);
}

static void print_data(struct printer *printer, struct bytes data, uint8_t stream)
{
    if (printer->is_raw)
        write_out(printer, data);
    else if (data.size)
        print_escaped(printer, data, stream);
}

static void flush_filter(struct printer *printer)
{
    for (uint8_t stream = 1; stream <= 2; stream++) {
        CLEANUP(buffer_deinit) struct buffer lines = {0};
        line_filter_flush(printer->filter, stream, &lines);
        print_data(printer, buffer_view(&lines), stream);
    }
}

static void print_output(struct printer *printer, const struct control_log *log)
{
    if (log->offset > printer->next_offset) { // an agent of 1.0, reached by --url, sends no note for this
        flush_filter(printer);
        struct print_text gap = print_format("%s of output omitted here: the output limit was exceeded",
                                             print_size(log->offset - printer->next_offset).text);
        print_note(printer, bytes_of_text(gap.text));
    }
    CLEANUP(buffer_deinit) struct buffer lines = {0};
    if (printer->filter->is_open)
        line_filter_add(printer->filter, log->stream, log->data, &lines);
    print_data(printer, printer->filter->is_open ? buffer_view(&lines) : log->data, log->stream);
}

static void print_piece(struct printer *printer, const struct control_log *log)
{
    printer->is_printed[log->stream] = true;
    RESULT_ADD(NULL, reply_json(&(struct control_reply){.kind = CONTROL_REPLY_LOG, .is.log = *log}, NULL),
               log->stream ? print_output(printer, log) : print_note(printer, log->data));
}

static void print_chunk(struct printer *printer, const struct control_log *log)
{
    if (log->is_gap)
        flush_filter(printer);
    if (!printer->is_hidden[log->stream])
        print_piece(printer, log);
    if (log->is_gap)
        printer->next_offset = MAX_OF(printer->next_offset, log->offset);
    if (log->stream)
        printer->next_offset = log->offset + log->data.size;
    else
        printer->note_offset = log->offset + 1;
}

// Strips from `log` the bytes that were already printed before a reconnect. Returns false if nothing is left.
static bool skip_printed(const struct printer *printer, struct control_log *log)
{
    if (!printer->is_reconnected)
        return true;
    if (!log->stream)
        return log->offset >= MAX_OF(printer->note_offset, log->is_gap ? printer->next_offset : 0);
    size_t size = (size_t)MIN_OF(printer->next_offset - MIN_OF(log->offset, printer->next_offset),
                                 (uint64_t)log->data.size);
    log->offset += size;
    log->data = bytes_of(log->data.data + size, log->data.size - size);
    return log->data.size > 0;
}

// Reads the next reply; returns false at the end. If the agent restarts during --follow, requests the same
// run again from the start.
static bool next_reply(struct client *client, struct printer *printer, struct control_reply *ret_reply)
{
    while (!client_next(client, CONTROL_REPLY_END, ret_reply)) {
        if (!client->is_truncated || !client->no_timeout || !printer->run.text[0])
            return false;
        printer->is_reconnected = true;
        client_send(client, &(struct control_request){
                                .kind = CONTROL_LOGS, .run = printer->run.text, .follow = true});
    }
    if (ret_reply->kind == CONTROL_REPLY_LOG)
        printer->run = print_hex(&ret_reply->is.log.run, RUN_ID_SIZE);
    return true;
}

// Prints the output of one run. A run that consists of several tasks has no output of its own, so its tasks
// are added to `tasks` instead.
static int follow(const struct command_line *line, struct client *client, const struct run_ref *ref,
                  struct line_filter *filter, struct task_rows *tasks)
{
    struct control_reply reply;
    const bool wants_stdout = command_line_has(line, "stdout"),
               wants_stderr = command_line_has(line, "stderr");
    struct printer printer = {
        .filter = filter,
        .is_raw = command_line_has(line, "raw") || ((wants_stdout || wants_stderr) && !isatty(STDOUT_FILENO)),
        .is_hidden = {[1] = wants_stderr && !wants_stdout, [2] = wants_stdout && !wants_stderr}};
    struct control_request request = {
        .kind = CONTROL_LOGS, .job = ref->job, .run = ref->run, .follow = command_line_has(line, "follow")};
    if (tasks) {
        request.node = command_line_find(line, "node");
        request.failed = command_line_has(line, "failed");
    }
    client->no_timeout = request.follow;
    client_send(client, &request);
    bool has_output = false;
    while (next_reply(client, &printer, &reply) && !printer.has_failed) {
        has_output = true;
        if (reply.kind == CONTROL_REPLY_LOG && skip_printed(&printer, &reply.is.log))
            print_chunk(&printer, &reply.is.log);
        else if (reply.kind == CONTROL_REPLY_RUN && tasks)
            task_rows_add(tasks, &reply.is.run);
    }
    flush_filter(&printer);
    if (printer.is_raw && !wants_stdout && printer.is_printed[1] && printer.is_printed[2] &&
        !isatty(STDOUT_FILENO))
        RESULT_HINT(
            print_notice("the run's standard error is mixed into these bytes; --stdout leaves it out"));
    if (!has_output && client->end.exit_status == COMMAND_DONE && !client->end.text[0])
        print_notice("no output");
    else if (!has_output && client->end.exit_status == COMMAND_PARTIAL && !client->end.text[0])
        print_notice("the nodes that answered have no output of this run");
    if (printer.is_line_open && !printer.is_raw && isatty(STDOUT_FILENO))
        putchar('\n');
    return printer.has_failed ? COMMAND_FAILED : client_end(client);
}

// Prints the output of one task. Its heading goes to stderr, so that stdout holds only the tasks' output.
// With --grep, each line names its task instead.
static int show_task(const struct command_line *line, struct client *client, const struct control_run *row,
                     struct line_filter *filter)
{
    struct run_ref ref = {0};
    bool names_node = row->task_number && row->node[0];
    bool is_silent = !row->has_run || (row->ended_ms && !row->output_bytes && row->status != LEDGER_LOST);
    hex_encode(row->run.b, RUN_ID_SIZE, ref.run);
    snprintf(ref.job, sizeof ref.job, "%s", row->job); // so that the agent asks only the job's replicas
    snprintf(filter->prefix, sizeof filter->prefix, "%s: ", row->task_text);
    if (!filter->is_open || !row->has_run)
        print_notice("%s%s%s: %s%s%s%s", row->task_text, names_node ? " on " : "",
                     names_node ? row->node : "", run_text_of_reply(row), row->reason[0] ? ", " : "",
                     reason_text(row->reason).text, is_silent ? "; no output" : "");
    const bool is_unasked = reason_code(row->reason) == REASON_CLAIMED_ON_WORKER;
    return is_silent || is_unasked ? COMMAND_DONE : follow(line, client, &ref, filter, NULL);
}

// Prints the output of the named tasks of a batch in turn. Of several, leaves out those that still wait.
static int show_batch_task(const struct command_line *line, struct client *client, struct line_filter *filter)
{
    CLEANUP(batch_view_deinit) struct batch_view view = {0};
    struct batch_ref batch = {0};
    const bool is_failed = command_line_has(line, "failed");
    const struct control_request request = {.tasks = !is_failed, .failed = is_failed};
    const char *node = command_line_find(line, "node");
    int worst = COMMAND_DONE;
    RETURN_IF_ERROR(batch_ref_read(line, 0, &batch));
    RETURN_IF_ERROR(batch_view_fetch(client, batch_ref_select(&batch, request), &view));
    if (view.task_count != 1)
        print_notice("%s: %s", batch_ref_text(&batch).text, batch_view_describe(view.batches).text);
    for (size_t i = 0; i < view.task_count; i++) {
        const struct control_batch_task *task = &view.tasks[i];
        const bool waits = task->status == LEDGER_OPEN && !task->started_ms;
        if ((waits && view.task_count > 1) || (node && strcmp(node, task->node) != 0))
            continue;
        struct run_ref ref = {0};
        hex_encode(task->run.b, RUN_ID_SIZE, ref.run);
        snprintf(ref.job, sizeof ref.job, "%s", task->job);
        print_notice("task %u%s%s: %s%s%s", task->number, task->node[0] ? " on " : "", task->node,
                     batch_view_state(task), task->argument_count ? "; arguments: " : "",
                     batch_view_quote(&view, task->arguments, task->argument_count));
        const int status = task->attempt ? follow(line, client, &ref, filter, NULL) : COMMAND_DONE;
        worst = MAX_OF(worst, status);
    }
    return worst;
}

int commands_logs(const struct command_line *line)
{
    CLEANUP(client_close) struct client client = {0};
    struct run_ref ref = {0};
    CLEANUP(line_filter_deinit) struct line_filter filter = {0};
    const char *pattern = command_line_find(line, "grep");
    if (pattern) {
        RETURN_IF_ERROR(result_refuse_json(
            "--grep cannot be combined with --json, which prints chunks instead of lines"));
        RETURN_IF_ERROR(line_filter_init(&filter, pattern));
    }
    RETURN_IF_ERROR(client_open(line, &client));
    const bool is_batch = batch_ref_is_meant(line);
    if (!is_batch)
        RETURN_IF_ERROR(run_ref_resolve(&client, command_line_argument(line, 0), &ref));
    CLEANUP(task_rows_deinit) struct task_rows tasks = {0};
    int status =
        is_batch ? show_batch_task(line, &client, &filter) : follow(line, &client, &ref, &filter, &tasks);
    // The output of the healthy nodes would bury that of the failed ones. Shards are all shown.
    size_t failed_count = 0, hidden_count = 0;
    for (const struct control_run *row = tasks.rows; row && row < tasks.rows + tasks.count; row++)
        failed_count += !row->task_number && run_task_has_failed(run_status_of_reply(row));
    for (size_t i = 0; i < tasks.count && (status == COMMAND_DONE || status == COMMAND_PARTIAL); i++) {
        if (failed_count && !pattern && run_status_of_reply(&tasks.rows[i]) == LEDGER_OK) {
            hidden_count++;
            continue;
        }
        int task_status = show_task(line, &client, &tasks.rows[i], &filter);
        status = task_status == COMMAND_DONE ? status : task_status;
    }
    if (hidden_count)
        print_notice("%zu node%s succeeded; select one with --node to see its output", hidden_count,
                     hidden_count == 1 ? "" : "s");
    if (pattern && !filter.match_count && status == COMMAND_DONE)
        return print_failure("no line of this run's output matches `%.80s`", pattern);
    return status;
}
