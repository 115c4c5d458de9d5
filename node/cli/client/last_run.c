#include "node/cli/client/last_run.h"

#include <stdio.h>
#include <string.h>

#include "node/cli/output/task_rows.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

enum { READ_SIZE_MIN = 64 * 1024 }; // this many bytes of a log are read even if the deadline has passed

bool last_run_failed(const struct control_job *row)
{
    return health_is_bad(row->health) && ledger_status_is(row->last_status, LEDGER_IS_PROBLEM);
}

// Returns the task that explains the failure of a run on every node: the first that failed, or else the first
// that did not run. Returns any other run itself, or NULL if the run has no problem.
static const struct control_run *find_culprit(const struct control_run *run, const struct control_run *end)
{
    const struct control_run *unrun = NULL;
    const bool has_problem = ledger_status_is(run_status_of_reply(run), LEDGER_IS_PROBLEM);
    for (const struct control_run *task = run + 1; run->is_per_node && task < end && task->is_task; task++) {
        if (run_task_has_failed(run_status_of_reply(task)))
            return task;
        if (!unrun && ledger_status_is(run_status_of_reply(task), LEDGER_IS_PROBLEM))
            unrun = task;
    }
    return !has_problem ? NULL : unrun ? unrun : run;
}

static struct last_run describe(const struct control_run *run, const struct control_run *culprit)
{
    const enum ledger_status outcome = run_status_of_reply(run);
    struct last_run last = {
        .status = outcome == LEDGER_OPEN ? run_status_of_reply(culprit) : outcome,
        .at_ms =
            control_run_is_calendar(run) ? run->last_due_ms : MAX_OF(run->last_due_ms, culprit->started_ms),
        .run = culprit->run,
        .root = ledger_root_of(&run->root, run->has_due_time ? run->last_due_ms : 0),
        .is_first = ledger_root_begins_with(&run->root, run->has_due_time ? run->due_ms : 0, &run->cause),
        .output_bytes = culprit->has_run && !culprit->task_count ? culprit->output_bytes : 0};
    snprintf(last.node, sizeof last.node, "%s", culprit->node);
    reason_copy(last.reason.packed, sizeof last.reason.packed, culprit->reason);
    return last;
}

struct last_run last_run_find(const struct control_run *rows, size_t count, enum ledger_status wanted)
{
    struct last_run last = {0};
    size_t run_count = 0;
    bool is_match = false;
    for (size_t i = 0; i < count; i++) {
        const struct control_run *run = &rows[i];
        if (run->is_task)
            continue;
        if (last.count && run_status_of_reply(run) == LEDGER_OK)
            return last;
        run_count++;
        const struct control_run *culprit = find_culprit(run, rows + count);
        if (!culprit)
            continue;
        const bool fits = run_status_of_reply(run) == wanted || run_status_of_reply(culprit) == wanted;
        if (!last.count || (fits && !is_match)) {
            last = describe(run, culprit);
            last.has_later = run != rows && culprit->has_run;
            is_match = fits;
        }
        last.count += MAX_OF(run->count, (uint64_t)1);
    }
    last.has_more = run_count == LAST_RUN_ROWS_MAX;
    return last;
}

struct last_run last_run_fetch(struct client *client, const char *job, enum ledger_status wanted,
                               uint64_t until_ms)
{
    CLEANUP(task_rows_deinit) struct task_rows rows = {0};
    struct control_reply reply;
    if (clock_now_ms() > until_ms)
        return (struct last_run){0};
    client_send(client,
                &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = LAST_RUN_ROWS_MAX});
    while (client_next(client, CONTROL_REPLY_RUN, &reply))
        task_rows_add(&rows, &reply.is.run);
    return last_run_find(rows.rows, rows.count, wanted);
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

struct print_text last_run_fetch_line(const struct client *origin, const char *job, const struct run_id *run,
                                      uint64_t until_ms)
{
    const struct print_text id = print_hex(run, sizeof *run);
    struct print_text line = {""};
    struct client client = {0};
    struct control_reply reply;
    size_t size = 0;
    if (clock_now_ms() <= until_ms && client_open_again(origin, &client)) {
        client_send(&client, &(struct control_request){.kind = CONTROL_LOGS, .job = job, .run = id.text});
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
