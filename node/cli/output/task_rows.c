#include "node/cli/output/task_rows.h"

#include <stdlib.h>

#include "node/cli/output/print.h"
#include "node/cli/output/table_grid.h"
#include "node/io/json/reply_json.h"
#include "node/ledger/run_outcome.h"
#include "proto/reason/reason.h"

enum { SHOWN_ID_SIZE = 4 };

void task_rows_add(struct task_rows *tasks, const struct control_run *row)
{
    struct control_run *copy = APPEND(tasks->rows, tasks->count, tasks->capacity);
    tasks->texts.ceiling = SIZE_MAX;
    *copy = *row;
    const char **texts[] = {&copy->job,    &copy->owner,        &copy->node,
                            &copy->reason, &copy->trigger_text, &copy->task_text};
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        *texts[i] = arena_text(&tasks->texts, bytes_of_text(*texts[i]));
}

void task_rows_deinit(struct task_rows *tasks)
{
    free(tasks->rows);
    arena_deinit(&tasks->texts);
    *tasks = (struct task_rows){0};
}

void task_rows_add_outcome(struct grid *grid, const struct control_run *row)
{
    grid_add_colour(grid, run_text_of_reply(row),
                    run_reply_is_retrying(row) ? TERMINAL_YELLOW : terminal_colour_of(row->status));
}

static void add_row(struct grid *grid, const struct control_run *row)
{
    bool has_duration = row->started_ms && row->ended_ms;
    grid_add(grid, row->task_text);
    task_rows_add_outcome(grid, row);
    grid_add(grid, row->node[0] ? row->node : "-");
    grid_add(grid, row->has_run ? print_format("%u", (unsigned)row->attempt).text : "-");
    grid_add(grid, has_duration ? print_duration(MAX_OF(row->ended_ms - row->started_ms, 0)).text : "-");
    grid_add(grid, row->has_run ? print_hex(&row->run, SHOWN_ID_SIZE).text : "-");
    grid_add(grid, reason_text(row->reason).text);
}

void task_rows_print(const struct task_rows *tasks)
{
    static const char *const HEADINGS[] = {"TASK", "OUTCOME", "NODE", "ATTEMPT", "TOOK", "RUN", "REASON"};
    CLEANUP(grid_deinit) struct grid grid = {0};
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    for (size_t i = 0; i < tasks->count; i++)
        add_row(&grid, &tasks->rows[i]);
    grid_print_or(&grid, NULL);
}

json_t *task_rows_document(const struct task_rows *tasks)
{
    json_t *list = json_array();
    for (size_t i = 0; i < tasks->count; i++)
        json_array_append_new(list, reply_json_run(&tasks->rows[i]));
    return list;
}

json_t *task_rows_result_document(const struct control_run *run, const struct task_rows *tasks)
{
    json_t *object = reply_json(&(struct control_reply){.kind = CONTROL_REPLY_RUN, .is.run = *run},
                                "run,outcome,reason,reason_code,reason_clauses,node,exit_code");
    if (tasks->count)
        json_object_set_new(object, "tasks", task_rows_document(tasks));
    return object;
}
