// leave.h - removes the node in a data directory. Used by `leave`, and by `join --new-identity` before it
// creates a new node.
#ifndef NODE_CLI_COMMANDS_FLEET_LEAVE_H
#define NODE_CLI_COMMANDS_FLEET_LEAVE_H

#include "node/cli/command_line_parser.h"
#include "proto/base/name_validation.h"

// Returns true if the agent in `directory` reports that it is a clone (a second machine running with another
// node's key), and copies the node's name to `ret_name`.
bool leave_is_clone(const struct command_line *line, const char *directory, char ret_name[NAME_SIZE]);
// Clears `directory` for a new node. If its agent is running, the node leaves the fleet and is erased; as
// with `leave --erase`, that fails if it may have the only copy of something, unless it is a clone. Otherwise
// the directory is renamed, or erased if that fails. *ret_former is the new path, which the caller must pass
// to leave_finish() and free, or NULL if nothing was renamed.
int leave_clear_dir(const struct command_line *line, const char *directory, char **ret_former) WARN_UNUSED;
// Erases the renamed directory `former` if a new node was created (`is_replaced`); otherwise moves it back.
void leave_finish(const char *directory, const char *former, bool is_replaced);

#endif
