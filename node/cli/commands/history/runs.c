// the `runs` command: prints run history. Each row is one scheduled run, or several consecutive ones with the
// same outcome. If a run consists of several tasks, they follow its row; when all jobs are listed, only the
// tasks that are not ok are shown.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/client/job_selection.h"
#include "node/cli/client/job_view.h"
#include "node/cli/client/queues.h"
#include "node/cli/client/run_ref.h"
#include "node/cli/client/session.h"
#include "node/cli/commands.h"
#include "node/cli/commands/history/runs_chain.h"
#include "node/cli/jobfile/job_time.h"
#include "node/cli/options/option.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/print.h"
#include "node/cli/output/queue_row.h"
#include "node/cli/output/table_grid.h"
#include "node/cli/output/task_rows.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/io/json/reply_json.h"
#include "node/ledger/occurrence_id.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

enum {
    LIMIT_DEFAULT = 20,
    LIMIT_MAX = 10000,
};

struct list {
    struct zone_file zone;
    struct job_view_names matches; // the jobs that match the argument, if it is a pattern
    struct task_rows runs;
    struct queues queues; // queues of the nodes that have unfinished runs
    bool is_long;
    size_t id_size;      // hex digits needed to make all run ids distinct
    bool has_job;        // only one job is listed, so the JOB column is omitted
    bool has_seconds;    // some due time has nonzero seconds, so all rows show seconds
    bool has_triggers;   // a job has several triggers, so each row names its trigger
    const char *problem; // why the listed job cannot run, or NULL if nothing is wrong
};

static const struct control_queue_entry *find_entry(const struct list *list, const struct control_run *row)
{
    return row->status == LEDGER_OPEN && row->has_run ? queues_find_run(&list->queues, row->node, &row->run)
                                                      : NULL;
}

// Fetches the queue positions of the unfinished runs. Only the node on which a run is queued knows its
// position, so those nodes are queried.
static void add_queue_state(const struct client *client, const char *job, struct list *list)
{
    const char **nodes = base_alloc(list->runs.count + 1, sizeof *nodes);
    size_t count = 0;
    for (size_t i = 0; i < list->runs.count; i++)
        if (list->runs.rows[i].status == LEDGER_OPEN && list->runs.rows[i].has_run &&
            !list->runs.rows[i].task_count)
            nodes[count++] = list->runs.rows[i].node;
    if (count)
        queues_fetch_extra(client, job, nodes, count, &list->queues);
    free(nodes);
    for (struct control_run *row = list->runs.rows; count && row < list->runs.rows + list->runs.count;
         row++) {
        const struct control_queue_entry *entry = find_entry(list, row);
        if (!entry)
            continue;
        row->usage.waited_ms = entry->waited_ms;
        row->usage.frozen_ms = entry->frozen_ms;
        if (entry->state != CONTROL_RUNNING)
            row->reason = arena_text(
                &list->runs.texts,
                bytes_of_text(
                    reason_make(REASON_QUEUED, queue_row_sentence(entry, clock_wall_ms()).text).packed));
    }
}

// Returns the number of leading hex digits that two ids share.
static size_t shared_digits(const struct run_id *a, const struct run_id *b)
{
    size_t i = 0;
    while (i < RUN_ID_SIZE && a->b[i] == b->b[i])
        i++;
    return i == RUN_ID_SIZE ? 2 * i : 2 * i + ((a->b[i] ^ b->b[i]) < 0x10);
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, RUN_ID_SIZE);
}

static size_t distinct_size(const struct list *list)
{
    size_t size = RUN_REF_SHOWN_SIZE, count = 0;
    struct run_id *ids = base_alloc(MAX_OF(list->runs.count, (size_t)1), sizeof *ids);
    for (size_t i = 0; i < list->runs.count; i++) {
        if (list->runs.rows[i].has_run)
            ids[count++] = list->runs.rows[i].run;
    }
    qsort(ids, count, sizeof *ids, compare_ids);
    for (size_t i = 1; i < count; i++) {
        if (!run_id_equal(&ids[i - 1], &ids[i]))
            size = MAX_OF(size, shared_digits(&ids[i - 1], &ids[i]) + 1);
    }
    free(ids);
    return MIN_OF(size, (size_t)2 * RUN_ID_SIZE);
}

static struct print_text describe_time(const struct list *list, int64_t at_ms)
{
    return (list->has_seconds ? local_time_exact : local_time_short)(list->zone.zone, at_ms, clock_wall_ms());
}

// Formats the difference between an actual time and the predicted one. A positive value means later than
// predicted.
static struct print_text describe_error(int64_t at_ms, int64_t predicted_ms)
{
    if (!at_ms || !predicted_ms)
        return print_format("-");
    return print_format("%s%s", at_ms < predicted_ms ? "" : "+", print_duration(at_ms - predicted_ms).text);
}

static void add_usage(const struct control_run *row, struct grid *grid)
{
    const struct ledger_usage *usage = &row->usage;
    grid_add(grid, queue_row_span(usage->waited_ms).text);
    grid_add(grid, queue_row_span(usage->frozen_ms).text);
    grid_add(grid, queue_row_span(usage->cpu_ms).text);
    grid_add(grid, usage->memory_bytes ? print_size(usage->memory_bytes).text : "-");
    grid_add(grid, usage->written_bytes ? print_size(usage->written_bytes).text : "-");
    grid_add(grid, describe_error(row->started_ms, usage->predicted_start_ms).text);
    grid_add(grid, describe_error(row->ended_ms, usage->predicted_end_ms).text);
}

static void add_row(const struct list *list, const struct control_run *row, struct grid *grid)
{
    struct print_text due = describe_time(list, row->triggered_ms), late = {"-"}, took = {"-"};
    int64_t late_ms =
        row->started_ms - row->triggered_ms - (int64_t)row->jitter_ms; // jitter does not count as lateness
    if (row->started_ms && row->due_ms && row->round <= 1)
        late = print_format("+%s", print_duration(MAX_OF(late_ms, 0)).text);
    if (control_run_took_ms(row) >= 0)
        took = print_duration(control_run_took_ms(row));
    if (!list->has_job)
        grid_add(grid, row->is_task ? "" : print_job_name(row->job).text);
    if (row->is_task)
        grid_add_format(grid, "  %s%s", row->task_text,
                        row->round > 1 ? print_format(" (round %u)", row->round).text : "");
    else if (row->count > 1)
        grid_add_format(grid, "%s to %s (%llu)", due.text, describe_time(list, row->last_due_ms).text,
                        (unsigned long long)row->count);
    else
        grid_add_format(grid, "%s%s%s%s", due.text,
                        row->round > 1              ? print_format(" (round %u)", row->round).text
                        : control_run_is_retry(row) ? " (retry)"
                        : row->trigger == OCCURRENCE_RUN_REQUEST ? " (manual)"
                                                                 : "",
                        row->task_text[0] ? ", " : "", row->task_text);
    task_rows_add_outcome(grid, row);
    if (row->task_count)
        grid_add_format(grid, "%u task%s", (unsigned)row->task_count, row->task_count == 1 ? "" : "s");
    else
        grid_add(grid, row->node[0] ? row->node : "-");
    grid_add(grid, late.text);
    grid_add(grid, took.text);
    if (list->is_long)
        add_usage(row, grid);
    grid_add_format(grid, "%.*s", (int)list->id_size,
                    row->has_run ? print_hex(&row->run, RUN_ID_SIZE).text : "-");
    if (list->has_triggers)
        grid_add(grid, row->trigger_text[0] ? row->trigger_text : "-");
    const struct reason_text reason = local_time_reason(list->zone.zone, row->reason, clock_wall_ms());
    // For a successful run that consists of several tasks, omit the reason, which would only say that all
    // tasks are ok.
    if (row->task_count && row->status == LEDGER_OK)
        grid_add(grid, "");
    else if (!reason.text[0] && row->attempt > 1)
        grid_add_format(grid, "attempt %u", row->attempt);
    else
        grid_add(grid, reason.text);
}

static bool triggers_differ(const struct control_run *a, const struct control_run *b)
{
    return a->trigger != b->trigger && a->trigger != OCCURRENCE_RUN_REQUEST &&
           b->trigger != OCCURRENCE_RUN_REQUEST && strcmp(a->job, b->job) == 0;
}

static bool has_several_triggers(const struct list *list)
{
    for (size_t i = 0; i < list->runs.count; i++)
        for (size_t k = 0; !list->runs.rows[i].is_task && k < i; k++)
            if (triggers_differ(&list->runs.rows[i], &list->runs.rows[k]))
                return true;
    return false;
}

static void print_grid(struct list *list)
{
    const struct print_text due = print_format("DUE (%s)", zone_file_city(&list->zone));
    static const char *const USAGE[] = {"WAITED",  "FROZEN",    "CPU",    "MEMORY",
                                        "WRITTEN", "START-OFF", "END-OFF"};
    const char *headings[GRID_COLUMN_COUNT_MAX] = {
        list->is_long ? "JOB" : "~JOB",  due.text, "OUTCOME", "NODE", list->is_long ? "LATE" : "?LATE",
        list->is_long ? "TOOK" : "?TOOK"};
    size_t count = 0;
    CLEANUP(grid_deinit) struct grid grid = {0};
    while (headings[count])
        count++;
    for (size_t i = 0; list->is_long && i < COUNT_OF(USAGE); i++)
        headings[count++] = USAGE[i];
    headings[count++] = "RUN";
    list->has_triggers = has_several_triggers(list);
    if (list->has_triggers)
        headings[count++] = "~TRIGGER";
    headings[count++] = "REASON";
    grid_init(&grid, headings + list->has_job, count - list->has_job);
    list->id_size = distinct_size(list);
    for (size_t i = 0; i < list->runs.count; i++)
        list->has_seconds |=
            list->runs.rows[i].triggered_ms / 1000 % 60 || list->runs.rows[i].last_due_ms / 1000 % 60;
    for (size_t i = 0; i < list->runs.count; i++)
        if (list->has_job || !list->runs.rows[i].is_task || list->runs.rows[i].status != LEDGER_OK)
            add_row(list, &list->runs.rows[i], &grid);
    grid_print_or(&grid, NULL);
}

static void print_list(struct list *list, const struct control_request *request,
                       const struct control_reply *end)
{
    print_grid(list);
    bool is_empty = list->runs.count == 0 && end->exit_status == COMMAND_DONE;
    if (reason_code(end->history_end))
        print_notice("%s%s", is_empty ? "nothing found, but " : "",
                     local_time_reason(list->zone.zone, end->history_end, clock_wall_ms()).text);
    else if (is_empty && list->problem)
        print_notice("nothing has run: %s", reason_text(list->problem).text);
    else if (is_empty)
        print_notice("nothing %s", request->failed       ? "failed"
                                   : request->duplicates ? "ran twice"
                                   : request->node       ? "ran on that node"
                                   : request->since_ms   ? "was due in that period"
                                                         : "has been due yet");
}

static json_t *list_document(const struct list *list, const struct control_reply *end)
{
    json_t *items = json_array(), *tasks = items;
    for (const struct control_run *row = list->runs.rows;
         list->runs.count && row < list->runs.rows + list->runs.count; row++) {
        json_t *object = reply_json_run(row);
        json_object_set_new(object, "queue", reply_json_entry(find_entry(list, row)));
        json_array_append_new(row->is_task ? tasks : items, object);
        if (!row->is_task)
            tasks = json_object_get(object, "tasks");
    }
    json_t *document = result_list(items, end->complete, end);
    json_t *last = reply_json(end, NULL);
    static const char *const KEYS[] = {"history_end", "history_end_code", "history_end_clauses"};
    for (size_t i = 0; i < COUNT_OF(KEYS); i++)
        json_object_set(document, KEYS[i], json_object_get(last, KEYS[i]));
    json_decref(last);
    return document;
}

static int read_request(const struct command_line *line, const struct list *list,
                        struct control_request *request)
{
    struct typed_time_context context = {list->zone.zone, clock_wall_ms(), TYPED_TIME_PAST};
    request->failed = command_line_has(line, "failed");
    request->node = command_line_find(line, "node");
    request->duplicates = command_line_has(line, "duplicates");
    RETURN_IF_ERROR(option_time(line, "since", &context, &request->since_ms));
    return option_count(line, "limit", LIMIT_MAX, &request->limit);
}

static void fetch(struct client *client, const struct control_request *request, struct task_rows *runs)
{
    struct control_reply reply;
    client_send(client, request);
    while (client_next(client, CONTROL_REPLY_RUN, &reply))
        task_rows_add(runs, &reply.is.run);
}

// Merges the rows before and from `split`, each newest first, and keeps `limit` runs with their tasks.
static void merge_newest(struct task_rows *runs, size_t split, size_t limit)
{
    const struct control_run *rows = runs->rows;
    struct control_run *merged = base_alloc(runs->capacity + 1, sizeof *merged);
    size_t count = 0;
    for (size_t left = 0, right = split; limit && count < runs->count; limit--) {
        const bool is_left =
            right == runs->count || (left < split && rows[left].due_ms >= rows[right].due_ms);
        size_t *at = is_left ? &left : &right;
        do
            merged[count++] = rows[(*at)++];
        while (*at < (is_left ? split : runs->count) && rows[*at].is_task);
    }
    free(runs->rows);
    runs->rows = merged;
    runs->count = count;
}

// Adds what `end` says about gaps in one job's history to `sum`, whose texts are kept in `arena`.
static void merge_end(struct control_reply *sum, const struct control_reply *end, struct arena *arena)
{
    const char **names = arena_alloc(arena, sum->unreachable_count + end->unreachable_count, sizeof *names);
    for (size_t i = 0; i < sum->unreachable_count; i++)
        names[i] = sum->unreachable[i];
    for (size_t i = 0; i < end->unreachable_count; i++) {
        size_t at = 0;
        while (at < sum->unreachable_count && strcmp(names[at], end->unreachable[i]) != 0)
            at++;
        if (at == sum->unreachable_count)
            names[sum->unreachable_count++] = arena_text(arena, bytes_of_text(end->unreachable[i]));
    }
    sum->unreachable = names;
    sum->complete &= end->complete;
    sum->exit_status = MAX_OF(sum->exit_status, end->exit_status);
    if (end->text[0])
        sum->text = arena_text(arena, bytes_of_text(end->text));
    if (reason_code(end->history_end))
        sum->history_end = arena_text(arena, bytes_of_text(end->history_end));
}

// Asks job by job, because in the history of all jobs a busy one would crowd out those that match.
static void fetch_matches(struct client *client, struct control_request request, struct list *list)
{
    struct control_reply sum = {.kind = CONTROL_REPLY_END, .complete = true, .text = "", .history_end = ""};
    const size_t limit = request.duplicates ? SIZE_MAX : request.limit ? request.limit : LIMIT_DEFAULT;
    for (size_t i = 0; i < list->matches.count; i++) {
        const size_t split = list->runs.count;
        request.job = list->matches.list[i];
        fetch(client, &request, &list->runs);
        if (!client_has_answer(client))
            return;
        merge_newest(&list->runs, split, limit);
        merge_end(&sum, &client->end, &list->runs.texts);
    }
    client->end = sum;
}

static int show(struct client *client, struct control_request *request, struct list *list)
{
    if (list->matches.count)
        fetch_matches(client, *request, list);
    else
        fetch(client, request, &list->runs);
    if (!client_has_answer(client))
        return client_end(client);
    add_queue_state(client, request->job, list);
    RESULT_SHOW(list_document(list, &client->end), print_list(list, request, &client->end));
    return client_end(client);
}

// Selects the time zone for display. If only one job is listed, its times are shown in the job's zone,
// because `katydid why` interprets typed times in that zone too.
static int open_zone(const struct command_line *line, struct session *session, const char *job,
                     struct list *list)
{
    const struct job_view *view = &session->view;
    int status = list->has_job ? session_find_job(session, job) : COMMAND_DONE;
    if (status == COMMAND_DONE)
        status = job_time_open_zone(line, view->row ? &view->signed_.definition : NULL, &list->zone);
    if (view->row && view->row->problem[0])
        list->problem = arena_text(&list->runs.texts, bytes_of_text(view->row->problem));
    return status;
}

int commands_runs(const struct command_line *line)
{
    if (command_line_has(line, "chain"))
        return runs_chain(line);
    const char *typed = command_line_argument(line, 0);
    struct session session = {0};
    struct list list = {.has_job = typed && !job_selection_is_pattern(typed),
                        .is_long = command_line_has(line, "long"),
                        .runs.texts.ceiling = SIZE_MAX};
    char name[NAME_JOB_SIZE] = "";
    struct control_request request = {.kind = CONTROL_RUNS, .job = name};
    int status = list.has_job ? job_view_name(typed, name) : COMMAND_DONE;
    if (status == COMMAND_DONE)
        status = session_open(line, &session);
    if (status == COMMAND_DONE && !list.has_job)
        status = job_selection_list(line, &session, &list.matches);
    if (status == COMMAND_DONE)
        status = open_zone(line, &session, name, &list);
    if (status == COMMAND_DONE)
        status = read_request(line, &list, &request);
    if (status == COMMAND_DONE)
        status = show(&session.client, &request, &list);
    session_close(&session);
    job_selection_deinit(&list.matches);
    queues_deinit(&list.queues);
    task_rows_deinit(&list.runs);
    return status;
}
