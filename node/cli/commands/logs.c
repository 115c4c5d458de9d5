// `logs`: what a run wrote, as it was written, and while it is written.
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/agent/run_ref.h"
#include "node/cli/commands.h"
#include "node/cli/output/document.h"
#include "node/cli/output/part_rows.h"
#include "node/cli/output/print.h"
#include "node/cli/output/terminal.h"
#include "node/io/json/reply_json.h"
#include "proto/reason.h"

enum {
    CHARACTER_SIZE_MAX = 4,
};

// The start of a character whose rest comes with the next chunk.
struct tail {
    uint8_t bytes[CHARACTER_SIZE_MAX];
    size_t size;
};

struct shown {
    bool is_json, is_raw;
    struct tail tails[3]; // by stream
    uint64_t next_offset; // in the whole output: a jump means that the middle was left out
    uint64_t note_offset; // behind that of the last note
    bool is_line_open;
    bool has_failed;
    struct print_text run; // its id, once it has said something
    bool is_asked_again;
};

// How many bytes at the end could begin a character that is cut off.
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

static void write_out(struct shown *shown, struct bytes text)
{
    if (text.size == 0)
        return;
    shown->is_line_open = text.data[text.size - 1] != '\n';
    shown->has_failed = fwrite(text.data, 1, text.size, stdout) != text.size || fflush(stdout) != 0;
}

static void print_harmless(struct shown *shown, struct bytes data, uint8_t stream)
{
    struct tail *tail = &shown->tails[stream];
    CLEANUP(buffer_deinit) struct buffer whole = {0}, harmless = {0};
    enum terminal_colour colour =
        stream == 2 && terminal_has_colour(stdout) ? TERMINAL_YELLOW : TERMINAL_PLAIN;
    buffer_add(&whole, tail->bytes, tail->size);
    buffer_add(&whole, data.data, data.size);
    tail->size = cut_size(buffer_view(&whole));
    size_t size = whole.size - tail->size;
    if (tail->size)
        memcpy(tail->bytes, whole.data + size, tail->size);
    if (size)
        terminal_escape(bytes_of(whole.data, size), TERMINAL_MANY_LINES, &harmless);
    fputs(terminal_start(colour), stdout);
    write_out(shown, buffer_view(&harmless));
    fputs(terminal_reset(colour), stdout);
}

// What is not the command's output but about it: "12 MiB left out".
static void print_note(struct shown *shown, struct bytes data)
{
    if (shown->is_line_open && !shown->is_raw && isatty(STDOUT_FILENO))
        write_out(shown, bytes_of_text("\n")); // both end up on one screen
    print_notice("%.*s", (int)MIN_OF(data.size, (size_t)LIMIT_TEXT_SIZE_MAX), (const char *)data.data);
}

static void print_output(struct shown *shown, const struct control_log *log)
{
    if (log->offset > shown->next_offset) {
        struct print_text gap = print_format("%s of output left out here: over the output limit",
                                             print_size(log->offset - shown->next_offset).text);
        print_note(shown, bytes_of_text(gap.text));
    }
    if (shown->is_raw)
        write_out(shown, log->data);
    else
        print_harmless(shown, log->data, log->stream);
}

static void print_chunk(struct shown *shown, const struct control_log *log)
{
    if (shown->is_json)
        document_print_line(
            reply_json(&(struct control_reply){.kind = CONTROL_REPLY_LOG, .is.log = *log}, NULL));
    else if (log->stream == 0)
        print_note(shown, log->data);
    else
        print_output(shown, log);
    if (log->stream)
        shown->next_offset = log->offset + log->data.size;
    else
        shown->note_offset = log->offset + 1;
}

// Takes off what was shown before. False: that is all of it.
static bool keep_new(const struct shown *shown, struct control_log *log)
{
    if (!shown->is_asked_again)
        return true;
    if (!log->stream)
        return log->offset >= shown->note_offset;
    size_t size = (size_t)MIN_OF(shown->next_offset - MIN_OF(log->offset, shown->next_offset),
                                 (uint64_t)log->data.size);
    log->offset += size;
    log->data = bytes_of(log->data.data + size, log->data.size - size);
    return log->data.size > 0;
}

// After a restart of the agent the same run is asked for again, from its beginning.
static bool next_reply(struct client *client, struct shown *shown, struct control_reply *ret_reply)
{
    while (!client_next(client, CONTROL_REPLY_END, ret_reply)) {
        if (!client->is_cut || !client->waits_for_ever || !shown->run.text[0])
            return false;
        shown->is_asked_again = true;
        client_send(client,
                    &(struct control_request){.kind = CONTROL_LOGS, .run = shown->run.text, .follow = true});
    }
    if (ret_reply->kind == CONTROL_REPLY_LOG)
        shown->run = print_hex(&ret_reply->is.log.run, RUN_ID_SIZE);
    return true;
}

// Of a whole nothing is shown: its parts are added.
static int follow(const struct command_line *line, struct client *client, const struct run_ref *ref,
                  struct part_rows *parts)
{
    struct control_reply reply;
    struct shown shown = {.is_json = command_line_has(line, "json"), .is_raw = command_line_has(line, "raw")};
    struct control_request request = {
        .kind = CONTROL_LOGS, .job = ref->job, .run = ref->run, .follow = command_line_has(line, "follow")};
    client->waits_for_ever = request.follow;
    client_send(client, &request);
    bool has_output = false;
    while (next_reply(client, &shown, &reply) && !shown.has_failed) {
        has_output = true;
        if (reply.kind == CONTROL_REPLY_LOG && keep_new(&shown, &reply.is.log))
            print_chunk(&shown, &reply.is.log);
        else if (reply.kind == CONTROL_REPLY_RUN && parts)
            part_rows_add(parts, &reply.is.run);
    }
    if (!has_output && client->end.exit_status == COMMAND_DONE && !client->end.text[0])
        print_notice("no output");
    if (shown.is_line_open && !shown.is_raw && isatty(STDOUT_FILENO))
        putchar('\n');
    return shown.has_failed ? COMMAND_FAILED : client_end(client);
}

// Which part it is goes to stderr: stdout is what the commands wrote, one after the other.
static int show_part(const struct command_line *line, struct client *client, const struct control_run *row)
{
    struct run_ref ref = {0};
    bool names_node = row->part_number && row->node[0];
    bool is_silent = !row->has_run || (row->ended_ms && !row->output_bytes && row->status != LEDGER_LOST);
    hex_encode(row->run.b, RUN_ID_SIZE, ref.run);
    print_notice("%s%s%s: %s%s%s%s", row->part_text, names_node ? " on " : "", names_node ? row->node : "",
                 ledger_status_text(row->status), row->reason[0] ? ", " : "", reason_text(row->reason).text,
                 is_silent ? "; no output" : "");
    return is_silent ? COMMAND_DONE : follow(line, client, &ref, NULL);
}

static int show(const struct command_line *line, struct client *client, const struct run_ref *ref)
{
    CLEANUP(part_rows_deinit) struct part_rows parts = {0};
    int status = follow(line, client, ref, &parts);
    for (size_t i = 0; i < parts.count && (status == COMMAND_DONE || status == COMMAND_PARTIAL); i++) {
        int of_part = show_part(line, client, &parts.rows[i]);
        status = of_part == COMMAND_DONE ? status : of_part;
    }
    return status;
}

int commands_logs(const struct command_line *line)
{
    CLEANUP(client_close) struct client client = {0};
    struct run_ref ref = {0};
    RETURN_IF_ERROR(client_open(line, &client));
    RETURN_IF_ERROR(run_ref_resolve(&client, command_line_argument(line, 0), &ref));
    return show(line, &client, &ref);
}
