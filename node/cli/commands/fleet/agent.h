// agent.h - option validation of the `agent` command, shared with `restart`.
#ifndef NODE_CLI_COMMANDS_FLEET_AGENT_H
#define NODE_CLI_COMMANDS_FLEET_AGENT_H

#include "node/cli/command_line_parser.h"
#include "proto/base/base.h"

// Checks that an agent would accept these options. Prints errors to stderr and returns a command_status.
int agent_check_options(const struct command_line *line) WARN_UNUSED;
// The same for the value of --profile, which is NULL if the option was not given.
int agent_check_profile(const char *name) WARN_UNUSED;

#endif
