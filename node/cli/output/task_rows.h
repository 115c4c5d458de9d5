// task_rows.h - collects the tasks of one fan-out run (proto/record/spread.h) and prints them as a table or as JSON.
#ifndef NODE_CLI_OUTPUT_TASK_ROWS_H
#define NODE_CLI_OUTPUT_TASK_ROWS_H

#include "node/cli/output/json_output.h"
#include "proto/local/control.h"

struct part_rows {            // a zeroed struct is empty
    struct control_run *rows; // owned; their strings are in `texts`
    size_t count, capacity;
    struct arena texts;
};

void part_rows_add(struct part_rows *parts, const struct control_run *row);
void part_rows_sort(struct part_rows *parts); // Sorts the tasks by node name.
void part_rows_deinit(struct part_rows *parts);

// Prints the tasks as a table, or nothing if there are none.
void part_rows_print(const struct part_rows *parts);
json_t *part_rows_document(const struct part_rows *parts);

#endif
