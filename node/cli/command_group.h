// command_group.h - the parts of the table of commands: one file for each heading of `katydid help`.
//
// `katydid help` lists commands in table order. Help lines contain no tab, newline or backslash, because
// completion passes them to the shell unchanged.
#ifndef NODE_CLI_COMMAND_GROUP_H
#define NODE_CLI_COMMAND_GROUP_H

#include "node/cli/command.h"
#include "proto/base/base.h"

// Defines one command of the table. `min` and `max` bound the number of arguments. Other members of struct
// command may follow as designated initializers.
#define COMMAND(word, handler, usage, min, max, summary, ...)                                                \
    {                                                                                                        \
        .name = word, .run = handler, .arguments = {usage, min, max}, .help = summary, __VA_ARGS__           \
    }
#define COMMAND_OPTIONS(list) .options = list, .option_count = COUNT_OF(list)

struct command_group {
    const char *heading;
    const struct command *commands;
    size_t count;
};

extern const struct command_group command_fleet, command_jobs, command_batches, command_history,
    command_program;

// The option of every command that can meet the gate (client/sign_gate.h).
#define COMMAND_ACCEPT                                                                                       \
    {                                                                                                        \
        "accept", "RECORD|all",                                                                              \
            .help =                                                                                          \
                "sign what this record holds without asking, even if it is outdated or its key is revoked",  \
            .is_repeatable = true                                                                            \
    }

#define COMMAND_PATTERNS                                                                                     \
    "JOB may be a pattern with * and ?, such as 'backup-*', 'lab/*' or '*/*'; quote it for the shell."

#endif
