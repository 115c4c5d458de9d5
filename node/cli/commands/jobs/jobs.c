// the `jobs` command: prints one line per job, starting with those that need attention.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/calendar/text/job_text.h"
#include "node/cli/client/job_selection.h"
#include "node/cli/client/last_run.h"
#include "node/cli/client/queues.h"
#include "node/cli/client/session.h"
#include "node/cli/commands.h"
#include "node/cli/output/queue_row.h"
#include "node/cli/output/table_grid.h"
#include "node/io/json/reply_json.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

// A reason this short, such as "exit 127", is shown beside the outcome. A longer one goes in the notes
// column.
enum { REASON_BESIDE_SIZE_MAX = 8 };

enum rank { RANK_FAILED, RANK_STUCK, RANK_OK };

struct row {                // one table row; its strings live in the list's arena
    struct control_job job; // only the name, owner, problem and non-pointer fields are valid
    const char *when, *where, *reason;
    enum rank rank;
    size_t index;
    // True if the job is running on any node. `job.running` is not enough, because it covers only this node
    // and also counts suspended (frozen) runs.
    bool has_running;
    // The job's first run that is queued or suspended, or NULL if none
    const struct control_queue_entry *waiting;
};

struct list {
    const struct command_line *line;
    struct zone_file zone;
    struct arena texts;
    struct row *rows; // owned; only for the text
    size_t count, capacity;
    json_t *indexes;      // maps each full job name to its index
    json_t *documents;    // the JSON output
    bool has_unreachable; // some node did not answer or is offline
    bool has_unknown;     // the owner of some job did not answer
    struct queues queues;
};

static const char *copy_text(struct list *list, const char *text)
{
    return arena_text(&list->texts, bytes_of_text(text));
}

static enum rank rank_of(const struct control_job *job)
{
    if (last_run_failed(job))
        return RANK_FAILED;
    return job->problem[0] ? RANK_STUCK : RANK_OK;
}

static void add_row(struct list *list, const struct job_view *view)
{
    CLEANUP(buffer_deinit) struct buffer when = {0}, where = {0};
    struct row *row = APPEND(list->rows, list->count, list->capacity);
    job_text_when(&view->signed_.definition,
                  &(struct job_text_viewer){list->zone.zone, list->zone.name, clock_wall_ms(), false}, &when);
    job_text_where(&view->signed_.definition, &where);
    *row = (struct row){
        .job = *view->row,
        .when = copy_text(list, (const char *)when.data),
        .where = copy_text(list, (const char *)where.data),
        .reason = view->row->last_task_count ? copy_text(list, reason_text(view->row->last_reason).text) : "",
        .rank = rank_of(view->row),
        .index = list->count};
    row->job.job = copy_text(list, view->job);
    row->job.owner = copy_text(list, view->row->owner);
    row->job.problem = copy_text(list, view->row->problem);
}

static int add_job(void *context, const struct job_view *view)
{
    struct list *list = context;
    if (list->line->argument_count && !job_selection_has(list->line, view->job))
        return COMMAND_DONE;
    list->has_unknown |= view->row->is_unknown;
    json_object_set_new(list->indexes, view->job, document_number(json_object_size(list->indexes)));
    RESULT_ADD(list->documents, reply_json(&view->reply, NULL), add_row(list, view));
    return COMMAND_DONE;
}

static void mark_row(struct row *row, const struct control_queue_entry *entry)
{
    if (entry->state == CONTROL_RUNNING)
        row->has_running = true;
    else if (!row->waiting)
        row->waiting = entry;
}

static void add_entry(struct list *list, const struct control_queue_entry *entry)
{
    const json_t *number = json_object_get(list->indexes, entry->job);
    const size_t index = (size_t)json_integer_value(number);
    if (number)
        RESULT_ADD(json_object_get(json_array_get(list->documents, index), "queue"), reply_json_entry(entry),
                   mark_row(&list->rows[index], entry));
}

// Attaches each queued run to its job in the list. The agent's data about a job does not say on which node
// its runs are waiting, so all nodes are queried, once for the whole list.
static void add_queue_state(const struct client *client, struct list *list)
{
    queues_fetch_extra(client, "", NULL, 0, &list->queues);
    for (size_t i = 0; i < json_array_size(list->documents); i++)
        json_object_set_new(json_array_get(list->documents, i), "queue", json_array());
    for (size_t i = 0; i < list->queues.entry_count; i++)
        add_entry(list, &list->queues.entries[i]);
}

// Fetches why the failed jobs failed, where the agent has not said so.
static void add_reasons(struct client *client, struct list *list)
{
    uint64_t until_ms = clock_now_ms() + LAST_RUN_TIMEOUT_MS;
    for (size_t i = 0; i < list->count; i++) {
        struct row *row = &list->rows[i];
        if (row->rank != RANK_FAILED || row->job.problem[0] || row->reason[0])
            continue;
        const struct last_run last = last_run_fetch(client, row->job.job, row->job.last_status, until_ms);
        if (last.status == row->job.last_status)
            row->reason = copy_text(list, reason_text(last.reason.packed).text);
    }
}

// Returns true if the job's last result may be out of date, because the node that schedules the job did not
// reply, or no node schedules it while one is offline.
static bool is_unknown(const struct list *list, const struct control_job *job)
{
    if (job->owner[0])
        return job->is_unknown;
    return list->has_unreachable && reason_find(job->problem, REASON_NODE_OFFLINE);
}

static void add_last(const struct list *list, const struct row *row, struct grid *grid)
{
    const struct control_job *job = &row->job;
    bool has_reason = row->reason[0] && strlen(row->reason) <= REASON_BESIDE_SIZE_MAX;
    if (row->has_running || (job->running && !row->waiting))
        grid_add_colour(grid, "running", TERMINAL_BLUE);
    else if (row->waiting)
        grid_add_colour(grid, queue_row_state(row->waiting), queue_row_colour(row->waiting));
    else if (job->health == HEALTH_RETRYING)
        grid_add_colour(grid, "retry pending", TERMINAL_YELLOW);
    else if (is_unknown(list, job))
        grid_add_colour(grid, "?", TERMINAL_YELLOW);
    else if (job->last_due_ms)
        grid_add_colour(
            grid,
            print_format("%s %s%s%s%s", ledger_status_text(job->last_status),
                         print_relative(MIN_OF(job->last_due_ms, clock_wall_ms()), clock_wall_ms()).text,
                         job->is_last_incomplete ? " on one node" : "", has_reason ? ", " : "",
                         has_reason ? row->reason : "")
                .text,
            job->is_last_incomplete && job->last_status == LEDGER_OK ? TERMINAL_YELLOW
                                                                     : terminal_colour_of(job->last_status));
    else
        grid_add(grid, "-");
}

static void add_cells(const struct list *list, const struct row *row, struct grid *grid)
{
    const struct control_job *job = &row->job;
    grid_add(grid, name_short_job(job->job));
    grid_add(grid, row->when);
    grid_add(grid, row->where);
    add_last(list, row, grid);
    if (job->paused)
        grid_add_colour(grid, "paused", TERMINAL_YELLOW);
    else if (job->health == HEALTH_ASLEEP)
        grid_add(grid, "node asleep");
    else if (job->retry_ms > clock_wall_ms() && (!job->next_ms || job->retry_ms <= job->next_ms))
        grid_add(grid, print_format("retry %s", print_relative(job->retry_ms, clock_wall_ms()).text).text);
    else
        grid_add(grid, job->next_ms ? print_relative(job->next_ms, clock_wall_ms()).text : "-");
    if (job->problem[0])
        grid_add_colour(grid, reason_text(job->problem).text, TERMINAL_RED);
    else if (row->waiting)
        grid_add(grid, queue_row_sentence(row->waiting, clock_wall_ms()).text);
    else
        grid_add(grid, strlen(row->reason) > REASON_BESIDE_SIZE_MAX ? row->reason : "");
}

static int compare_rows(const void *left, const void *right)
{
    const struct row *a = left, *b = right;
    return a->rank != b->rank ? (int)a->rank - (int)b->rank : (a->index > b->index) - (a->index < b->index);
}

static void print_rows(struct list *list)
{
    static const char *const HEADINGS[] = {"~JOB", "~?WHEN", "~?WHERE", "LAST", "NEXT", ""};
    CLEANUP(grid_deinit) struct grid grid = {0};
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    grid.is_last_below = true;
    qsort(list->rows, list->count, sizeof *list->rows, compare_rows);
    for (size_t i = 0; i < list->count; i++)
        add_cells(list, &list->rows[i], &grid);
    grid_print(&grid, stdout);
}

static int fetch_jobs(struct session *session, struct list *list)
{
    const struct control_reply *end = &session->client.end;
    session->client.folds_last = true;
    int status = job_view_each(&session->client, &session->trust, add_job, list);
    if ((status != COMMAND_DONE && status != COMMAND_PARTIAL) || !json_object_size(list->indexes))
        return status;
    list->has_unreachable = end->unreachable_count > 0;
    if (list->has_unknown)
        client_notice_unreachable(end);
    add_queue_state(&session->client, list);
    add_reasons(&session->client, list);
    return status;
}

int commands_jobs(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    struct list list = {.line = line,
                        .zone = zone_file_local(),
                        .texts.ceiling = SIZE_MAX,
                        .indexes = json_object(),
                        .documents = json_array()};
    int status = session_open(line, &session);
    if (status == COMMAND_DONE)
        status = fetch_jobs(&session, &list);
    if (status == COMMAND_DONE && line->argument_count && !json_object_size(list.indexes))
        status = job_selection_refuse(line->arguments[0]);
    if (status == COMMAND_DONE || status == COMMAND_PARTIAL || list.count)
        RESULT_SHOW(json_incref(list.documents), list.count ? print_rows(&list) : (void)0);
    if (status == COMMAND_DONE && !list.count && !session.client.skipped_count)
        RESULT_HINT(print_notice("no jobs yet; `katydid help add` shows how to create one"));
    json_decref(list.indexes);
    json_decref(list.documents);
    queues_deinit(&list.queues);
    arena_deinit(&list.texts);
    free(list.rows);
    return session.client.skipped_count ? COMMAND_FAILED : status;
}
