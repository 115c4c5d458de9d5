#include "node/cli/agent/last_run.h"

#include <stdio.h>
#include <string.h>

#include "node/core/job/jobs.h"
#include "node/io/clock.h"
#include "proto/reason.h"

enum { READ_SIZE_MIN = 64 * 1024 }; // of a log, however late it comes

bool last_run_is_wrong(const struct control_job *row)
{
    return jobs_went_wrong(&(struct jobs_last){row->last_due_ms, row->last_status});
}

static void take_newest(struct last_run *last, const struct control_run *row)
{
    last->run = row->run;
    last->output_bytes = row->has_run && !row->part_count ? row->output_bytes : 0;
    snprintf(last->node, sizeof last->node, "%s", row->node);
    snprintf(last->reason, sizeof last->reason, "%s", reason_text(row->reason).text);
}

// A due time at which several nodes failed counts once.
struct last_run last_run_ask(struct client *client, const char *job, uint64_t until_ms)
{
    struct last_run last = {0};
    struct control_reply reply;
    size_t row_count = 0;
    int64_t counted_ms = 0;
    bool is_over = false;
    if (clock_now_ms() > until_ms)
        return last;
    client_send(client,
                &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = LAST_RUN_LOOKS_MAX});
    while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
        const struct control_run *row = &reply.is.run;
        row_count += !row->is_part;
        is_over |= last.count && !row->is_part && row->status == LEDGER_OK;
        if (is_over || row->is_part || row->due_ms == counted_ms ||
            !jobs_went_wrong(&(struct jobs_last){row->due_ms, row->status}))
            continue;
        if (!last.count)
            take_newest(&last, row);
        last.count += MAX_OF(row->count, (uint64_t)1);
        counted_ms = row->due_ms;
    }
    last.has_more = !is_over && row_count == LAST_RUN_LOOKS_MAX;
    return last;
}

// `size`: of the line so far; 0: the next letter begins one.
static void take_output(struct bytes data, struct print_text *line, size_t *size)
{
    for (size_t i = 0; i < data.size; i++) {
        char letter = (char)data.data[i];
        if (letter == '\n' || letter == '\r') {
            *size = 0;
        } else if (letter && *size + 1 < sizeof line->text && (*size || (letter != ' ' && letter != '\t'))) {
            line->text[(*size)++] = letter;
            line->text[*size] = '\0';
        }
    }
}

struct print_text last_run_ask_line(const struct client *beside, const struct run_id *run, uint64_t until_ms)
{
    const struct print_text id = print_hex(run, sizeof *run);
    struct print_text line = {""};
    struct client client = {0};
    struct control_reply reply;
    size_t size = 0;
    if (clock_now_ms() <= until_ms && client_open_quietly(beside->directory, &client)) {
        client_send(&client, &(struct control_request){.kind = CONTROL_LOGS, .run = id.text});
        while (client_next(&client, CONTROL_REPLY_LOG, &reply) &&
               (reply.is.log.offset < READ_SIZE_MIN || clock_now_ms() <= until_ms))
            if (reply.is.log.stream)
                take_output(reply.is.log.data, &line, &size);
    }
    line.text[client.is_ended ? strlen(line.text) : 0] = '\0';
    client_close(&client);
    name_trim(line.text);
    return line;
}
