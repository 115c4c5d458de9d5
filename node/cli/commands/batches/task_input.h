// task_input.h - reads the tasks of `katydid submit`: one from the command line, or one per line of a file.
#ifndef NODE_CLI_COMMANDS_BATCHES_TASK_INPUT_H
#define NODE_CLI_COMMANDS_BATCHES_TASK_INPUT_H

#include "node/cli/command_line_parser.h"
#include "proto/record/definition.h"

struct input_task {
    struct task_list_item item; // numbered from 1
    bool has_priority;          // if false, the priority is still to be taken from the definition
    struct resources demand;    // sorted by name
};

struct input_tasks {
    struct input_task *items;
    size_t count;
};

// Reads at least one task into `arena`, which must have no size limit. `defaults` supplies the length and
// demand that a line leaves out. Returns a command_status, and prints an error that names the line.
int task_input_read(const struct command_line *line, const struct definition *defaults, struct arena *arena,
                    struct input_tasks *ret_tasks) WARN_UNUSED;
// Prints a notice if the tasks' arguments seem not to reach the command as the user meant.
void task_input_notice_unused(const struct command_line *line, const struct definition *definition,
                              struct input_tasks tasks);

#endif
