// runs_chain.h - `runs --chain`: prints the chain runs of a job, or the steps of one.
#ifndef NODE_CLI_COMMANDS_HISTORY_RUNS_CHAIN_H
#define NODE_CLI_COMMANDS_HISTORY_RUNS_CHAIN_H

#include "node/cli/command_line_parser.h"

int runs_chain(const struct command_line *line); // returns a command_status and prints errors

#endif
