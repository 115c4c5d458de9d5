// restore.h - `init --from`: a fleet comes back from a backup, with this machine as a new node of it.
#ifndef NODE_CLI_COMMANDS_RESTORE_H
#define NODE_CLI_COMMANDS_RESTORE_H

#include "node/cli/command_line.h"
#include "proto/base.h"

// A command_status, said on stderr.
int restore_fleet(const struct command_line *line) WARN_UNUSED;

#endif
