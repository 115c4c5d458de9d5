// restore.h - `init --from`: restores a fleet from a backup, with this machine as a new node.
#ifndef NODE_CLI_COMMANDS_FLEET_RESTORE_H
#define NODE_CLI_COMMANDS_FLEET_RESTORE_H

#include "node/cli/command_line_parser.h"
#include "proto/base/base.h"

// Runs the restore. Prints errors to stderr and returns a command_status.
int restore_fleet(const struct command_line *line) WARN_UNUSED;

#endif
