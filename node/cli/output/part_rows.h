// part_rows.h - the parts of one due time (proto/parts.h) as the agent told them: a line or an object each.
#ifndef NODE_CLI_OUTPUT_PART_ROWS_H
#define NODE_CLI_OUTPUT_PART_ROWS_H

#include "node/cli/output/document.h"
#include "proto/control.h"

struct part_rows {            // zeroed at first
    struct control_run *rows; // owned; their strings are in `texts`
    size_t count, capacity;
    struct arena texts;
};

void part_rows_add(struct part_rows *parts, const struct control_run *row);
void part_rows_sort(struct part_rows *parts); // by the names of their nodes
void part_rows_deinit(struct part_rows *parts);

void part_rows_print(const struct part_rows *parts); // a table; without parts nothing
json_t *part_rows_document(const struct part_rows *parts);

#endif
