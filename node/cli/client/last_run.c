#include "node/cli/client/last_run.h"

#include <stdio.h>
#include <string.h>

#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

enum { READ_SIZE_MIN = 64 * 1024 }; // this many bytes of a log are read even if the deadline has passed

bool last_run_failed(const struct control_job *row)
{
    return health_is_bad(row->health) && ledger_status_is(row->last_status, LEDGER_IS_PROBLEM);
}

static void copy_newest(struct last_run *last, const struct control_run *row)
{
    last->run = row->run;
    last->output_bytes = row->has_run && !row->task_count ? row->output_bytes : 0;
    snprintf(last->node, sizeof last->node, "%s", row->node);
    snprintf(last->reason, sizeof last->reason, "%s", reason_text(row->reason).text);
}

// Fetches details of the job's latest failure. Of a run on every node, these are the details of the first
// node that failed.
struct last_run last_run_fetch(struct client *client, const char *job, uint64_t until_ms)
{
    struct last_run last = {0};
    struct control_reply reply;
    size_t row_count = 0;
    bool is_over = false, wants_task = false;
    if (clock_now_ms() > until_ms)
        return last;
    client_send(client,
                &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = LAST_RUN_ROWS_MAX});
    while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
        const struct control_run *row = &reply.is.run;
        row_count += !row->is_task;
        is_over |= last.count && !row->is_task && row->status == LEDGER_OK;
        bool has_failed = ledger_status_is(run_status_of_reply(row), LEDGER_IS_PROBLEM);
        if (row->is_task && wants_task && has_failed)
            copy_newest(&last, row);
        wants_task &= row->is_task && !has_failed;
        if (is_over || row->is_task || !(has_failed || (row->failed_count && row->is_per_node)))
            continue;
        wants_task = !last.count && row->is_per_node;
        if (!last.count)
            copy_newest(&last, row);
        last.count += MAX_OF(row->count, (uint64_t)1);
    }
    last.has_more = !is_over && row_count == LAST_RUN_ROWS_MAX;
    return last;
}

// Updates `line` with the last non-blank line in `data`. `*size` is the length of the current line so far, or
// 0 at the start of a line.
static void track_last_line(struct bytes data, struct print_text *line, size_t *size)
{
    for (size_t i = 0; i < data.size; i++) {
        char c = (char)data.data[i];
        if (c == '\n' || c == '\r') {
            *size = 0;
        } else if (c && *size + 1 < sizeof line->text && (*size || (c != ' ' && c != '\t'))) {
            line->text[(*size)++] = c;
            line->text[*size] = '\0';
        }
    }
}

struct print_text last_run_fetch_line(const struct client *origin, const struct run_id *run,
                                      uint64_t until_ms)
{
    const struct print_text id = print_hex(run, sizeof *run);
    struct print_text line = {""};
    struct client client = {0};
    struct control_reply reply;
    size_t size = 0;
    if (clock_now_ms() <= until_ms && client_open_quietly(origin->directory, &client)) {
        client_send(&client, &(struct control_request){.kind = CONTROL_LOGS, .run = id.text});
        while (client_next(&client, CONTROL_REPLY_LOG, &reply) &&
               (reply.is.log.offset < READ_SIZE_MIN || clock_now_ms() <= until_ms))
            if (reply.is.log.stream)
                track_last_line(reply.is.log.data, &line, &size);
            else if (reply.is.log.is_gap) // the line before a gap is not the last one
                line.text[size = 0] = '\0';
    }
    line.text[client.is_ended ? strlen(line.text) : 0] = '\0';
    client_close(&client);
    name_trim(line.text);
    return line;
}
