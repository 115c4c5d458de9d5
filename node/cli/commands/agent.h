// agent.h - what `restart` needs of `agent`.
#ifndef NODE_CLI_COMMANDS_AGENT_H
#define NODE_CLI_COMMANDS_AGENT_H

#include "node/cli/command_line.h"
#include "proto/base.h"

// Would an agent take these options? A command_status, said on stderr.
int agent_check_options(const struct command_line *line) WARN_UNUSED;

#endif
