// task_rows.h - collects the tasks of one fan-out run (proto/record/spread_settings.h) and prints them as a
// table or as JSON.
#ifndef NODE_CLI_OUTPUT_TASK_ROWS_H
#define NODE_CLI_OUTPUT_TASK_ROWS_H

#include "node/cli/output/result.h"
#include "proto/local/control_protocol.h"

struct grid;

struct task_rows {            // a zeroed struct is empty
    struct control_run *rows; // owned; their strings are in `texts`
    size_t count, capacity;
    struct arena texts;
};

void task_rows_add(struct task_rows *tasks, const struct control_run *row);
void task_rows_deinit(struct task_rows *tasks);

// Adds a table cell with the outcome of a run or task. A failed attempt that another one follows is
// "retrying".
void task_rows_add_outcome(struct grid *grid, const struct control_run *row);
// Prints the tasks as a table, or nothing if there are none.
void task_rows_print(const struct task_rows *tasks);
json_t *task_rows_document(const struct task_rows *tasks);
// Returns the outcome of a run that a command has waited for, with its tasks if it has any.
json_t *task_rows_result_document(const struct control_run *run, const struct task_rows *tasks);

#endif
